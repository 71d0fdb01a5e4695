//! The web UI's data source: the runs in a results directory or on a coordinator.

use axum::body::Body;
use futures::{StreamExt as _, TryStreamExt as _};
use multibeam_proto::aggregator::v1::results_client::ResultsClient;
use multibeam_proto::aggregator::v1::{FetchRequest, FollowRequest, FollowResponse};
use multibeam_reader::OwnRun;
use multibeam_reader::Run;
use multibeam_reader::own::determine_run_state;
use multibeam_rt::endpoints::Endpoints;
use multibeam_run_format::layout::{
    HTML_REPORT, RunDirectory, TARGET_FILES, is_single_path_component,
};
use multibeam_run_format::summary::RunState;
use multibeam_run_format::summary::Summary;
use multibeam_runs::access::{RunAccess, still_starting_error};
use multibeam_runs::fetch::fetch_summary;
use multibeam_runs::grpc::connect;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::list::{RunListEntry, list_remote_run_summaries, list_run_summaries};
use multibeam_runs::log::{SpecLogFilter, rebuild_log_from_files};
use multibeam_runs::open::{Depth, fetch_into, generate_into, open_run, with_resume_command};
use multibeam_runs::past;
use multibeam_runs::paste::RunAt;
use multibeam_runs::stored::OfflineLedger;
use multibeam_runs::{files as run_files, page};
use multibeam_support::cache;
use multibeam_support::error::Error;
use multibeam_support::files::{private_temp_dir, read_limited};
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use tokio_util::io::ReaderStream;
use tonic::Streaming;

use crate::pages::log::{LogPageFilter, LogTail};

/// The size limit for reading a stored HTML report. A larger one is regenerated.
const MAX_REPORT_BYTES: usize = 256 << 20;

/// The runs that the web UI shows.
#[derive(Clone, Debug)]
pub struct WebDataSource {
    /// The results directory or the coordinator's endpoint.
    pub location: Location,
    /// The coordinator of the runs, unless they are in a directory.
    pub coordinator: Option<RunClient>,
    /// Receives the web UI's URL, and warnings about results.
    pub notices: Notices,
}

impl WebDataSource {
    /// The runs of a location.
    ///
    /// # Errors
    /// When their coordinator cannot be reached.
    pub async fn at(location: Location, notices: Notices) -> Result<Self, Error> {
        let coordinator = match &location.endpoint {
            Some(urls) => Some(connect::coordinators(urls, &location.tls, &notices).await?),
            None => None,
        };
        let coordinator =
            coordinator.map(|endpoints| RunClient::from_endpoints(endpoints, String::new()));
        Ok(Self { location, coordinator, notices })
    }

    /// Where the commands that pages suggest should look for runs: on the coordinator (`There`) or in the local results
    /// directory (`Here`).
    pub(super) fn run_location(&self) -> RunAt<'_> {
        match self.coordinator {
            Some(_) => RunAt::There(&self.location),
            None => RunAt::Here(self.location.results_dir()),
        }
    }

    pub(super) async fn list_runs(&self) -> Result<Vec<RunListEntry>, Error> {
        match &self.coordinator {
            Some(client) => list_remote_run_summaries(client.endpoints.clone()).await,
            None => list_run_summaries(&self.location, &self.notices).await,
        }
    }

    pub(super) async fn find_run(&self, run: &str) -> Result<RunAccess, Error> {
        match &self.coordinator {
            Some(client) => Ok(RunAccess::Service(Box::new(RunClient {
                run: run.to_owned(),
                ..client.clone()
            }))),
            None if is_single_path_component(run) => {
                RunAccess::find(&self.location, Some(run), &self.notices).await
            }
            None => Err(Error::input(format!("{run:?} is not the id of a run"))),
        }
    }

    /// The summary of a run, for pages that poll it.
    pub(super) async fn summary(&self, run: &str) -> Result<Summary<'static>, Error> {
        Ok(open_run(self.find_run(run).await?, Depth::Glance, &self.notices).await?.summary)
    }

    /// The summary and the tests of a run that has ended. The tests are missing while its process still has them.
    pub(super) async fn results(&self, run: &str) -> Result<(Summary<'static>, Run), Error> {
        let access = self.find_run(run).await?;
        if let RunAccess::Service(client) = &access {
            let scratch = private_temp_dir(&cache::directory(&self.notices))?;
            let tests = past::fetch_run(client, scratch.path()).await?.0;
            return Ok((open_run(access, Depth::Full, &self.notices).await?.summary, tests));
        }
        if let RunAccess::Idle(directory) = &access
            && has_died(directory)
        {
            let scratch = private_temp_dir(&cache::directory(&self.notices))?;
            let own = generate_into(directory, scratch.path(), &self.notices).await?;
            let tests = tokio::task::block_in_place(|| own.files.read());
            return Ok((with_resume_command(own.summary(), directory), tests));
        }
        let opened = open_run(access, Depth::Glance, &self.notices).await?;
        let tests = tokio::task::block_in_place(|| opened.own.map(|own| own.files.read()));
        Ok((opened.summary, tests.unwrap_or_default()))
    }

    /// The log of a run up to now.
    pub(super) async fn log(&self, run: &str, log_filter: LogPageFilter) -> Result<LogTail, Error> {
        match self.find_run(run).await? {
            RunAccess::Service(client) | RunAccess::Running(_, client) => {
                read_log(&client.results, &client.run, log_filter).await
            }
            RunAccess::Starting(directory) => Err(still_starting_error(&directory)),
            RunAccess::Idle(directory) if directory.ledger().is_dir() => {
                let ledger = OfflineLedger::wait_and_open(&directory, &self.notices).await?;
                let tail = read_log(&ledger.results, &ledger.record.run.0, log_filter).await;
                ledger.close().await;
                tail
            }
            RunAccess::Finishing(directory, _) | RunAccess::Idle(directory) => {
                tokio::task::block_in_place(|| log_from_files(&directory, &log_filter))
            }
        }
    }

    /// The run's HTML report. If a coordinator has the run, the results so far are downloaded to a temporary directory
    /// and rendered. Otherwise the stored report is used, or regenerated if it cannot be read.
    pub(super) async fn report(&self, run: &str) -> Result<String, Error> {
        let render_report = |own: &OwnRun| {
            tokio::task::block_in_place(|| {
                page::render_html(own, self.location.results_dir(), self.run_location())
            })
        };
        match self.find_run(run).await? {
            RunAccess::Service(client) | RunAccess::Running(_, client) => {
                // Use the cache directory, because the files can be too large for an in-memory /tmp.
                let temp_dir = private_temp_dir(&cache::directory(&self.notices))?;
                render_report(&fetch_into(&client, temp_dir.path()).await?)
            }
            RunAccess::Idle(directory) if has_died(&directory) => {
                let temp_dir = private_temp_dir(&cache::directory(&self.notices))?;
                render_report(&generate_into(&directory, temp_dir.path(), &self.notices).await?)
            }
            RunAccess::Starting(directory)
            | RunAccess::Finishing(directory, _)
            | RunAccess::Idle(directory) => {
                let path = directory.path().join(HTML_REPORT);
                match tokio::task::spawn_blocking(move || read_limited(&path, MAX_REPORT_BYTES))
                    .await
                {
                    Ok(Ok(text)) => Ok(String::from_utf8_lossy(&text).into_owned()),
                    _ => render_report(&OwnRun::in_directory(directory.path())?),
                }
            }
        }
    }

    /// Opens a file in a target's `evidence` directory, which holds diagnostics collected for failures.
    pub(super) async fn open_evidence_file(
        &self,
        run: &str,
        target: &str,
        path: &str,
    ) -> Result<Body, Error> {
        let parts = || [run, target].into_iter().chain(path.split('/'));
        let is_evidence =
            path.split('/').take(2).any(|part| part == "evidence") && !target.starts_with('.');
        if is_evidence && let Some(client) = self.coordinator.as_ref() {
            let client = RunClient { run: run.to_owned(), ..client.clone() };
            if let Some(file) = run_files::fetch_worker_file(&client, target, path).await {
                return Ok(file.data.into());
            }
        }
        let open = async {
            let results = self.location.results_dir().canonicalize().ok()?;
            let file = parts().fold(results, |path, part| path.join(part));
            // Reject symlinks, which could lead out of the results directory.
            let is_safe = parts().all(is_single_path_component)
                && file.canonicalize().ok()? == file
                && file.is_file();
            tokio::fs::File::open((is_evidence && is_safe).then_some(file)?).await.ok()
        };
        let file = open.await.ok_or_else(|| Error::input("there is no page at this address"))?;
        Ok(Body::from_stream(ReaderStream::new(file)))
    }

    /// Opens one of a target's result files, such as `e2e.log`.
    pub(super) async fn open_result_file(
        &self,
        run: &str,
        target: u32,
        name: &str,
    ) -> Result<Body, Error> {
        let not_found = || Error::input(format!("run {run} has no such file"));
        if !TARGET_FILES.contains(&name) {
            return Err(not_found());
        }
        match self.find_run(run).await? {
            RunAccess::Service(mut client) | RunAccess::Running(_, mut client) => {
                let request =
                    FetchRequest { run: client.run, target: Some(target), file: name.to_owned() };
                let mut chunks = client.results.fetch(request).await?.into_inner();
                // Read the first chunk now: once the response has started, an error can no longer become an error page.
                let first = futures::stream::iter(chunks.message().await?.map(Ok));
                Ok(Body::from_stream(first.chain(chunks).map_ok(|chunk| chunk.data)))
            }
            RunAccess::Starting(directory)
            | RunAccess::Finishing(directory, _)
            | RunAccess::Idle(directory) => {
                let run_results = OwnRun::in_directory(directory.path())?.files;
                let target =
                    run_results.summary.targets.get(target as usize).ok_or_else(not_found)?;
                let (file, _) = run_results.open_target_file(target, name)?;
                Ok(Body::from_stream(ReaderStream::new(tokio::fs::File::from_std(file))))
            }
        }
    }
}

fn log_from_files(directory: &RunDirectory, log_filter: &LogPageFilter) -> Result<LogTail, Error> {
    let targets: Vec<_> = OwnRun::in_directory(directory.path())?
        .record
        .targets
        .into_iter()
        .map(|target| target.name)
        .collect();
    let target = log_filter.target.and_then(|index| targets.get(index as usize));
    let filter =
        SpecLogFilter { target: target.map(String::as_str), spec: log_filter.spec.as_deref() };
    let run = directory.name();
    let notices = Notices::default();
    let mut tail = LogTail::new(&run, targets.clone(), log_filter.clone());
    rebuild_log_from_files(directory.results(), Some(&run), filter, &notices, &mut |_, lines| {
        tail.add(lines)
    })?;
    Ok(tail)
}

/// Returns an empty [`LogTail`], and a stream of the log's lines from the start.
pub(super) async fn open_log(
    results: &ResultsClient<Endpoints>,
    run: &str,
    log_filter: LogPageFilter,
    until_now: bool,
) -> Result<(LogTail, Streaming<FollowResponse>), Error> {
    let targets = fetch_summary(results, run).await?.targets.into_iter().map(|target| target.name);
    let LogPageFilter { target, spec, .. } = log_filter.clone();
    let request = FollowRequest { run: run.to_owned(), target, spec, until_now };
    let lines = results.clone().follow(request).await?.into_inner();
    Ok((LogTail::new(run, targets.collect(), log_filter), lines))
}

async fn read_log(
    results: &ResultsClient<Endpoints>,
    run: &str,
    log_filter: LogPageFilter,
) -> Result<LogTail, Error> {
    let (mut tail, mut lines) = open_log(results, run, log_filter, true).await?;
    while let Some(part) = lines.message().await? {
        tail.add(part.lines);
    }
    Ok(tail)
}

/// A run that died has only its ledger, or files from before a resume.
fn has_died(directory: &RunDirectory) -> bool {
    determine_run_state(directory, None) == RunState::Died && directory.ledger().is_dir()
}
