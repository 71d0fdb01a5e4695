//! Writes a run's result files on demand. A command either asks the run's process to write them, or locks the directory
//! and writes them itself.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_files::files_below;
use multibeam_proto::control::Empty;
use multibeam_reader::checksums::CHECKSUMS_FILE;
use multibeam_reader::own::read_triage;
use multibeam_reader::own::{determine_run_state, is_from_other_tool};
use multibeam_reader::{OwnRun, RunResults};
use multibeam_run_dir::{Activity, Phase, RunDirOwner};
use multibeam_run_format::layout::{HTML_REPORT, RunDirectory};
use multibeam_support::error::Error;
use multibeam_support::files::copy_file;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use crate::access::{RunAccess, lock_run_directory, lock_run_for_reading, still_starting_error};
use crate::checksums::clear_checksums_and_error_marker;
use crate::conclusion::update_triage_file;
use crate::control_socket::call_control_service;
use crate::coverage::collect::collect_api_coverage;
use crate::destination::Destination;
use crate::fetch::fetch_into_run_dir;
use crate::grpc::served::RunClient;
use crate::open::open_fetched;
use crate::page::HtmlReport;
use crate::paste::RunAt;
use crate::stored::{OfflineLedger, is_writable};
use crate::{fetch, files, page, timeline};

/// The files of a run, as they were just written.
#[derive(Debug)]
pub struct ResultFiles {
    /// The run.
    pub own: OwnRun,
    /// The HTML report, and why specs failed.
    pub report: HtmlReport,
}

/// Writes result files, the classification of failures, API coverage, and the HTML report.
#[derive(Clone, Copy, Debug)]
pub struct ResultsWriter<'a> {
    /// Where the run is stored: in a results directory, or on a coordinator service.
    pub location: &'a Location,
    /// Receives warnings.
    pub notices: &'a Notices,
}

impl ResultsWriter<'_> {
    /// Writes the files of a run into `destination`, which defaults to the run's own directory.
    ///
    /// # Errors
    /// When there is no such run, or the files cannot be generated or written.
    pub async fn write_results(
        self,
        run: Option<&str>,
        destination: Option<&Path>,
    ) -> Result<ResultFiles, Error> {
        let Self { location, notices } = self;
        let access = RunAccess::find(location, run, notices).await?;
        let default_dir = access.directory().and_then(|run| run.path().canonicalize().ok());
        let destination = destination.filter(|destination| {
            default_dir.is_none() || destination.canonicalize().ok() != default_dir
        });
        let destination = match destination {
            Some(path) => Some(Destination::new(path, &access, self).await?),
            None => None,
        };
        let destination = destination.as_ref();
        let write = |access| async move {
            match (access, destination) {
                (RunAccess::Starting(run), _) => Err(still_starting_error(&run)),
                (RunAccess::Service(client), destination)
                | (RunAccess::Running(_, client), destination @ Some(_)) => {
                    // Check that the run exists before creating its directory.
                    let summary = fetch::fetch_summary(&client.results, &client.run).await?;
                    let dir_lock = match destination {
                        Some(destination) => destination.lock(&summary).await?,
                        None => {
                            lock_output_dir(&location.results_dir().join(&client.run), notices)
                                .await?
                        }
                    };
                    self.fetch_result_files(&client, &dir_lock).await
                }
                (RunAccess::Running(run, _) | RunAccess::Finishing(run, _), None) => {
                    self.request_write(&run).await.and_then(|()| read_result_files(&run))
                }
                (RunAccess::Finishing(run, _), Some(destination)) => {
                    self.copy(&run, destination).await
                }
                (RunAccess::Idle(run), None) => {
                    self.regenerate(&lock_run_directory(&run, notices).await?, None).await
                }
                (RunAccess::Idle(run), destination) => {
                    self.regenerate(&lock_run_for_reading(&run, notices).await?, destination).await
                }
            }
        };
        let files = access.retry_on_phase_change(notices, write).await?;
        destination.into_iter().for_each(Destination::finish);
        Ok(files)
    }

    /// Writes only the HTML report, respecting the lock on the run's directory. Returns the report's path.
    ///
    /// # Errors
    /// When the results are missing or unreadable, or the report cannot be written.
    pub async fn write_html_report(
        self,
        run: Option<&str>,
        output: Option<&Path>,
    ) -> Result<PathBuf, Error> {
        let results = self.location.results_dir();
        let notices = self.notices;
        if output.is_some() || run.is_some_and(|run| is_from_other_tool(results, Path::new(run))) {
            return page::write_html_report(results, run, output, notices);
        }
        let run = &RunDirectory::at(&RunResults::open(results, run)?.directory);
        let write = |access| async move {
            match access {
                RunAccess::Starting(_) => Err(still_starting_error(run)),
                RunAccess::Running(..) | RunAccess::Finishing(..) => self.request_write(run).await,
                RunAccess::Service(_) | RunAccess::Idle(_) => {
                    page::rewrite_html_report(&lock_run_directory(run, notices).await?)
                }
            }
        };
        RunAccess::in_directory(run.clone(), notices)
            .await?
            .retry_on_phase_change(notices, write)
            .await?;
        Ok(run.path().join(HTML_REPORT))
    }

    /// Asks the run's process to write its files.
    async fn request_write(self, run: &RunDirectory) -> Result<(), Error> {
        let response = call_control_service(run, async |mut client| client.write(Empty {}).await);
        self.notices
            .with_progress("waiting for the run to write its files", response)
            .await
            .map(drop)
    }

    /// Gets the files from a coordinator.
    pub async fn fetch_result_files(
        self,
        client: &RunClient,
        destination: &RunDirOwner,
    ) -> Result<ResultFiles, Error> {
        timeline::fetch(client, destination.path()).await;
        let summary = fetch_into_run_dir(
            &client.results,
            &client.run,
            &Phase::Active(Activity::Running),
            destination,
        )
        .await?
        .full;
        files::fetch_worker_files(client, &summary, destination.path(), self.notices).await;
        let results = RunResults { directory: destination.path().to_owned(), summary };
        let open = |results: RunResults| open_fetched(&results.directory, results.summary);
        self.add_derived_files(results, Some(client), destination, open).await
    }

    /// Regenerates the files from a run's ledger (its database). Without a ledger, the existing files are kept. If the
    /// run's directory is read-only and there is no `destination`, only the summary is read from the ledger.
    async fn regenerate(
        self,
        source_lock: &RunDirOwner,
        destination: Option<&Destination<'_>>,
    ) -> Result<ResultFiles, Error> {
        if destination.is_none() && !source_lock.directory().ledger().is_dir() {
            let results = RunResults::in_directory(source_lock.path().to_owned())?;
            let open = |results| Ok(OwnRun::in_place(results)?);
            return self.add_derived_files(results, None, source_lock, open).await;
        }
        // The ledger cannot restore this file, so its damage must show before anything is rewritten.
        read_triage(source_lock.path())?;
        let ledger = OfflineLedger::open_with_lock(source_lock, self.notices).await?;
        let write_outcome = async {
            let destination_lock = match destination {
                Some(destination) => destination.lock(&ledger.summary().await?).await?,
                None if is_writable(source_lock.path()) => source_lock.clone(),
                None => return Ok((ledger.summary().await?, source_lock.clone())),
            };
            Ok::<_, Error>((ledger.write_result_files(&destination_lock).await?, destination_lock))
        };
        let write_outcome = write_outcome.await;
        ledger.close().await;
        let (summary, destination) = write_outcome?;
        let state = determine_run_state(source_lock.directory(), Some(&summary));
        let results = RunResults { directory: destination.path().to_owned(), summary };
        self.add_derived_files(results, None, &destination, |results| {
            Ok(OwnRun::new(results, state)?)
        })
        .await
    }

    /// Copies the existing files of a run that is finishing. They cannot be regenerated, because the run's process has
    /// the ledger open. The summary is read first, so that it is never newer than the other files.
    async fn copy(
        self,
        run: &RunDirectory,
        destination: &Destination<'_>,
    ) -> Result<ResultFiles, Error> {
        let summary = RunResults::in_directory(run.path().to_owned())?.summary;
        let destination = &destination.lock(&summary).await?;
        clear_checksums_and_error_marker(destination);
        let is_visible =
            |name: &PathBuf| !name.iter().any(|part| part.as_encoded_bytes().starts_with(b"."));
        for name in files_below(run.path()).filter(is_visible).collect::<Vec<_>>() {
            if name != Path::new(CHECKSUMS_FILE) {
                copy_file(&run.path().join(&name), &destination.path().join(&name))?;
            }
        }
        crate::run_json::write_run_json(destination, &summary)?;
        let results = RunResults { directory: destination.path().to_owned(), summary };
        self.add_derived_files(results, None, destination, |results| Ok(OwnRun::in_place(results)?))
            .await
    }

    /// Adds the outputs that are computed from the reports: the failure classification, API coverage, HTML report, and
    /// checksums. `open` opens the run once its failures are classified.
    async fn add_derived_files(
        self,
        results: RunResults,
        client: Option<&RunClient>,
        dir_lock: &RunDirOwner,
        open: impl FnOnce(RunResults) -> Result<OwnRun, Error>,
    ) -> Result<ResultFiles, Error> {
        let Self { location, notices } = self;
        let service = client.filter(|client| client.is_service());
        let triage_result = update_triage_file(dir_lock, &results, service).await;
        let is_running = client.is_some() && results.summary.ended.is_none();
        let own = open(results)?;
        if let Err(error) = triage_result {
            notices.warn(error);
        }
        // An audit event is attributed to a spec when it is first imported, and never again. So collect API coverage
        // only after all specs have finished.
        if !is_running {
            collect_api_coverage(dir_lock.path(), notices);
        }
        let run_at = RunAt::from_location(location);
        let report = page::write_report_of(&own, dir_lock, location.results_dir(), run_at, notices);
        Ok(ResultFiles { own, report })
    }
}

/// Creates and locks a directory for the files of a run whose ledger is elsewhere.
pub async fn lock_output_dir(path: &Path, notices: &Notices) -> Result<RunDirOwner, Error> {
    // An error here is reported later, when the files are written.
    let _ = fs::create_dir_all(path);
    lock_run_directory(&RunDirectory::at(path), notices).await
}

fn read_result_files(run: &RunDirectory) -> Result<ResultFiles, Error> {
    let own = OwnRun::in_directory(run.path())?;
    Ok(ResultFiles { report: page::read_report(&own), own })
}
