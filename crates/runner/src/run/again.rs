//! Runs specs once more after their run has ended: as a run of its own in the hidden directory, with the same targets.
//!
//! Only the logs and the evidence of its failures are kept, under names that no tool takes for results.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use multibeam_evidence::record::FOLDER;
use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::argv::{SuiteOptions, skip_exactly};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::compat::{Round, repeat_mode};
use multibeam_model::event::What;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::{RunSpec, SuiteSpec, TargetSpec};
use multibeam_probe::Mode as ProbeMode;
use multibeam_reader::RunResults;
use multibeam_results::TargetJson;
use multibeam_results::layout::{LOG, RunDirectory};
use multibeam_results::triage::CONFIRMED;

use super::control::Control;
use super::describe::Run;
use super::handle::Event;
use super::own_files::OwnFiles;
use crate::results::runs::earlier::join_rounds;
use crate::results::runs::fetch;
use crate::services::directory;
use crate::services::served::Served;
use crate::setup::run_file::origin::Origin;
use crate::setup::suites::discovery::catalogs;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::{private_scratch, unwritten};
use crate::support::location::Location;
use crate::support::notice::{Notice, Notices};

/// The name of a log that is kept. `verify` would take an `e2e.log` for the results of a target.
const KEPT_LOG: &str = "spec.log";

/// A run whose specs run again. Dropping this removes what is not kept, and puts the suite's own files back.
pub(super) struct Again<'a> {
    /// The run as it was submitted, without rounds.
    pub(super) spec: RunSpec,
    pub(super) first: &'a RunResults,
    pub(super) control: &'a Control,
    pub(super) notices: &'a Notices,
    /// The directory for the results of the specs that run again.
    pub(super) scratch: PathBuf,
    own_files: OwnFiles,
    /// The coordinator service that has the first run.
    service: Option<&'a Served>,
}

/// Why specs that ran again did not come to their end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum CutShort {
    #[error("interrupted")]
    Interrupted,
    #[error("out of time")]
    OutOfTime,
    #[error("still running")]
    UnderWay,
}

impl<'a> Again<'a> {
    pub(super) fn new(
        spec: RunSpec,
        first: &'a RunResults,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<Self, Error> {
        Self::at(None, spec, first, control, notices)
    }

    /// With a service, [`Self::run`] is not for use: the specs have to run there.
    pub(super) fn at(
        service: Option<&'a Served>,
        mut spec: RunSpec,
        first: &'a RunResults,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<Self, Error> {
        join_rounds(&mut spec);
        spec.certified = false;
        spec.fail_fast = false;
        spec.matrix_junit = false;
        for target in &mut spec.targets {
            take(&mut target.suite.args, &SuiteOptions::PROFILE_FLAGS);
        }
        let (scratch, own_files) = match service {
            Some(_) => (private_scratch(&first.directory)?.keep(), OwnFiles::default()),
            None => (
                directory::tries(&RunDirectory::at(&first.directory)),
                OwnFiles::remember(&spec, first)?,
            ),
        };
        Ok(Self { spec, first, control, notices, scratch, own_files, service })
    }

    /// The settings of a target of the first run.
    pub(super) fn target(&self, result: &TargetJson) -> Result<&TargetSpec, Error> {
        let name = self.first.summary.round(result).target;
        let found = self.spec.targets.iter().find(|target| target.name == name);
        found.ok_or_else(|| Error::environment(format!("the run has no target {name}")))
    }

    /// The specs that the suite of a target has now; `None` if it is in pods. On services, those
    /// that it had in the first run.
    pub(super) async fn catalog(&self, target: &TargetSpec) -> Result<Option<Catalog>, Error> {
        if let Some(served) = self.service {
            let summary = &self.first.summary;
            let mut results = (0..).zip(&summary.targets);
            let index = results.find(|(_, result)| summary.round(result).target == target.name);
            return fetch::catalog(served, index.map_or(0, |(index, _)| index)).await;
        }
        if self.spec.pods.is_some() {
            return Ok(None);
        }
        let alone = RunSpec { targets: vec![target.clone()], ..self.spec.clone() };
        let mut found =
            catalogs(&alone, self.first.summary.seed, Origin::EarlierRun, &Notices::default())
                .await?;
        Ok(found.pop().map(|(_, catalog)| catalog))
    }

    /// The run of these targets, which may be the same one several times.
    pub(super) fn spec_of(&self, targets: &[TargetSpec]) -> RunSpec {
        let targets =
            targets.iter().zip(1..).map(|(target, number)| Round::store(target, number)).collect();
        RunSpec { targets, mode: Some(repeat_mode(1)), ..self.spec.clone() }
    }

    /// Runs targets, which may be the same one several times. `ended` gets the position and the verdict of each.
    pub(super) async fn run(
        &self,
        targets: &[TargetSpec],
        limit: Duration,
        ended: impl Fn(usize, Verdict),
    ) -> (Result<RunResults, Error>, Option<CutShort>) {
        let Self { control, notices, .. } = self;
        let outer = Notices::clone(notices);
        let stalls = Notices::new(move |notice| {
            if let Notice::Stall(_) = notice {
                outer.send(notice);
            }
        });
        let mut handle = Run::from_tries(self.spec_of(targets))
            .notices(stalls)
            .at(Location { results: Some(self.scratch.clone()), ..Location::default() })
            .probe(Some(ProbeMode::Off))
            .start();
        let end = async {
            let asked = tokio::time::timeout(limit, control.end_requested()).await;
            if asked.is_ok() { CutShort::Interrupted } else { CutShort::OutOfTime }
        };
        tokio::pin!(end);
        let mut cut_short = None;
        let mut has_started = false;
        loop {
            tokio::select! {
                why = &mut end, if cut_short.is_none() => {
                    if !has_started {
                        // Discovery would not notice a stop, and has nothing to clean up.
                        return (Err(Error::from_source(ErrorKind::Interrupted, why)), Some(why));
                    }
                    notices.info(format_args!("{why}: the specs that run again are stopped"));
                    cut_short = Some(why);
                    handle.control().stop();
                    if control.is_cut_short() {
                        handle.control().cut_short();
                    }
                }
                () = control.next_request(), if cut_short.is_some() => handle.control().leave(),
                event = handle.next_event() => match event {
                    Some(Event::Run(event)) => {
                        if let What::TargetEnded { target, verdict, .. } = event.what {
                            ended(target.0 as usize, verdict);
                        }
                    }
                    Some(Event::Stopping { elapsed, limit }) if elapsed.as_secs() == 2 => {
                        notices.info(format_args!("the suite is cleaning up, for at most {} s", limit.as_secs()));
                    }
                    Some(_) => has_started = true,
                    None => break,
                },
            }
        }
        let found = handle.finish().await.map(|outcome| RunResults {
            directory: outcome.directory.path().to_owned(),
            summary: outcome.summary,
        });
        (found, cut_short)
    }

    /// Moves the log and the evidence of a target into the first run, and gives their directory there.
    pub(super) fn keep(
        &self,
        tried: &RunResults,
        target: &TargetJson,
        name: &str,
    ) -> Result<String, Error> {
        let kept = format!("{CONFIRMED}/{name}");
        let from = tried.directory.join(&target.dir);
        let to = self.first.directory.join(&kept);
        // A run that was resumed may have earlier tries.
        let _ = fs::remove_dir_all(&to);
        fs::create_dir_all(&to).map_err(|error| unwritten(&to, error))?;
        for (old, new) in [(LOG, KEPT_LOG), (FOLDER, FOLDER)] {
            if from.join(old).exists() {
                fs::rename(from.join(old), to.join(new)).map_err(|error| unwritten(&to, error))?;
            }
        }
        Ok(kept)
    }
}

impl Drop for Again<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.scratch);
        self.own_files.restore(self.notices);
    }
}

/// Makes a suite with this description select exactly the specs with these texts.
pub(super) fn focus_on<'a>(
    suite: &mut SuiteSpec,
    description: &str,
    specs: impl IntoIterator<Item = &'a str>,
) -> Result<(), Error> {
    take(&mut suite.args, &["ginkgo.focus"]);
    suite.focus = skip_exactly(description, specs).or_fail(ErrorKind::Input)?;
    Ok(())
}
