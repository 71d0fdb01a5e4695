//! Writes the files of a run on request. A command asks the run's process for that, or becomes the owner itself.

use std::fs;
use std::path::{Path, PathBuf};

use multibeam_proto::control::Empty;
use multibeam_reader::RunResults;
use multibeam_reader::checksums::CHECKSUMS;
use multibeam_reader::own::{is_foreign, state};
use multibeam_results::layout::{PAGE, RunDirectory};
use multibeam_results::summary::RunState;
use multibeam_rt::walk::files_below;
use multibeam_state::{Activity, Owner, Phase};

use super::access::{RunAccess, own, own_to_read, still_starting};
use super::checksums::reopen;
use super::compat::old_process;
use super::conclusion::add_findings;
use super::fetch::{self, write_all};
use super::paste::RunAt;
use super::process::call;
use super::stored::{Stored, is_writable};
use super::{files, timeline};
use crate::addons::coverage::collect::collect;
use crate::results::page::{self, Written};
use crate::services::served::Served;
use crate::support::error::Error;
use crate::support::files::copy_file;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// The files of a run, as they were just written.
#[derive(Debug)]
pub struct Files {
    /// The directory and the summary.
    pub found: RunResults,
    /// The HTML report, and why specs failed.
    pub page: Written,
    /// The state of the run.
    pub state: RunState,
}

/// Writes result files, findings, API coverage, and the HTML report.
#[derive(Clone, Copy, Debug)]
pub struct Writer<'a> {
    /// Where commands find the run.
    pub location: &'a Location,
    /// Takes the warnings.
    pub notices: &'a Notices,
}

impl Writer<'_> {
    /// Writes the files of a run into its own directory, unless `to` names another.
    ///
    /// # Errors
    /// When there is no such run, or the files cannot be made or written.
    pub async fn results(self, run: Option<&str>, to: Option<&Path>) -> Result<Files, Error> {
        let Self { location, notices } = self;
        let access = RunAccess::find(location, run, notices).await?;
        let usual = access.directory().and_then(|run| run.path().canonicalize().ok());
        let to = to.filter(|to| usual.is_none() || to.canonicalize().ok() != usual);
        let write = |access| async move {
            match (access, to) {
                (RunAccess::Starting(run), _) => Err(still_starting(&run)),
                (RunAccess::Service(served), to)
                | (RunAccess::Running(_, served), to @ Some(_)) => {
                    // An unknown run gets no directory.
                    fetch::summary(&served.results, &served.run).await?;
                    let usual = location.results().join(&served.run);
                    self.fetch(&served, &own_copy(to.unwrap_or(&usual), notices).await?).await
                }
                (RunAccess::Running(run, served), None) => {
                    if self.ask(&run).await? {
                        read(&run)
                    } else {
                        self.fetch(&served, &old_process::beside(&run)?).await
                    }
                }
                (RunAccess::Finishing(run, _), None) => {
                    self.ask(&run).await.and_then(|_| read(&run))
                }
                (RunAccess::Finishing(run, _), Some(to)) => {
                    self.copy(&run, &own_copy(to, notices).await?).await
                }
                (RunAccess::Idle(run), None) => {
                    self.restore(&own(&run, notices).await?, None).await
                }
                (RunAccess::Idle(run), to) => {
                    self.restore(&own_to_read(&run, notices).await?, to).await
                }
            }
        };
        access.visit(notices, write).await
    }

    /// Like [`page::write`], but only the owner of a run writes into its directory.
    ///
    /// # Errors
    /// As for that function.
    pub async fn page(self, run: Option<&str>, output: Option<&Path>) -> Result<PathBuf, Error> {
        let (results, notices) = (self.location.results(), self.notices);
        if output.is_some() || run.is_some_and(|run| is_foreign(results, Path::new(run))) {
            return page::write(results, run, output, notices);
        }
        let run = &RunDirectory::at(&RunResults::open(results, run)?.directory);
        let write = |access| async move {
            match access {
                RunAccess::Starting(_) => Err(still_starting(run)),
                RunAccess::Running(..) | RunAccess::Finishing(..) if self.ask(run).await? => Ok(()),
                RunAccess::Running(..) | RunAccess::Finishing(..) => {
                    page::refresh(&old_process::beside(run)?)
                }
                RunAccess::Service(_) | RunAccess::Idle(_) => {
                    page::refresh(&own(run, notices).await?)
                }
            }
        };
        RunAccess::at(run.clone(), notices).await?.visit(notices, write).await?;
        Ok(run.path().join(PAGE))
    }

    /// Asks the process of a run to write. Returns whether it has.
    async fn ask(self, run: &RunDirectory) -> Result<bool, Error> {
        let written = call(run, |mut process| async move { process.write(Empty {}).await });
        Ok(self.notices.while_waiting("waiting for the run to write its files", written).await?)
    }

    /// Gets the files from a coordinator.
    pub(crate) async fn fetch(self, served: &Served, to: &Owner) -> Result<Files, Error> {
        timeline::fetch(served, to.path()).await;
        let summary =
            write_all(&served.results, &served.run, &Phase::Active(Activity::Running), to)
                .await?
                .whole;
        files::fetch(served, &summary, to.path(), self.notices).await;
        Ok(self
            .complete(RunResults { directory: to.path().to_owned(), summary }, Some(served), to)
            .await)
    }

    /// Makes the files from the ledger of a run. Without one, the files that are there stay. A read-only run is only
    /// summed up.
    async fn restore(self, run: &Owner, to: Option<&Path>) -> Result<Files, Error> {
        if to.is_none() && !run.directory().ledger().is_dir() {
            return Ok(self
                .complete(RunResults::in_directory(run.path().to_owned())?, None, run)
                .await);
        }
        let stored = Stored::of(run, self.notices).await?;
        let written = async {
            let owner = match to {
                Some(to) => own_copy(to, self.notices).await?,
                None if is_writable(run.path()) => run.clone(),
                None => return Ok((stored.summary().await?, run.clone())),
            };
            Ok::<_, Error>((stored.write(&owner).await?, owner))
        };
        let written = written.await;
        stored.close().await;
        let (summary, to) = written?;
        let state = state(run.directory(), Some(&summary));
        let found = RunResults { directory: to.path().to_owned(), summary };
        Ok(Files { state, ..self.complete(found, None, &to).await })
    }

    /// Copies the files of a run whose process keeps the ledger. The summary is read first, so it is never ahead of them.
    async fn copy(self, run: &RunDirectory, to: &Owner) -> Result<Files, Error> {
        let summary = RunResults::in_directory(run.path().to_owned())?.summary;
        reopen(to);
        let is_visible =
            |name: &PathBuf| !name.iter().any(|part| part.as_encoded_bytes().starts_with(b"."));
        for name in Vec::from_iter(files_below(run.path()).filter(is_visible)) {
            if name != Path::new(CHECKSUMS) {
                copy_file(&run.path().join(&name), &to.path().join(&name))?;
            }
        }
        super::summary::write(to, &summary)?;
        Ok(self.complete(RunResults { directory: to.path().to_owned(), summary }, None, to).await)
    }

    async fn complete(self, found: RunResults, served: Option<&Served>, owner: &Owner) -> Files {
        let Self { location, notices } = self;
        if let Err(error) =
            add_findings(owner, &found, served.filter(|served| served.is_service())).await
        {
            notices.warn(error);
        }
        let is_running = served.is_some() && found.summary.ended.is_none();
        // API coverage counts a request once, so not while the spec that sent it may still be running.
        if !is_running {
            collect(owner.path(), notices);
        }
        Files {
            state: if is_running { RunState::Running } else { found.state() },
            found,
            page: page::finish(owner, location.results(), RunAt::of(location), notices),
        }
    }
}

/// Makes and owns a directory for the files of a run whose ledger is elsewhere.
pub(crate) async fn own_copy(path: &Path, notices: &Notices) -> Result<Owner, Error> {
    // Writing the files shows why it cannot be made.
    let _ = fs::create_dir_all(path);
    own(&RunDirectory::at(path), notices).await
}

fn read(run: &RunDirectory) -> Result<Files, Error> {
    let found = RunResults::in_directory(run.path().to_owned())?;
    let page = page::written(&found.clone().with_plugins());
    Ok(Files { state: found.state(), found, page })
}
