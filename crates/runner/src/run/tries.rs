//! `--confirm-failures` on services. The tries are a run of their own there, with an id that
//! follows from that of their run. So the coordinator and each program that waits for them may
//! start them, they start once, and their findings can be read from the ledger at any time.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_model::event::What;
use multibeam_probe::Mode as ProbeMode;
use multibeam_proto::aggregator::v1::{RunState, Verdict};
use multibeam_proto::coordinator::v1::{ListRunsRequest, SubmitRequest};
use multibeam_reader::RunResults;
use multibeam_results::RunJson;
use multibeam_results::run_json::timestamp;
use multibeam_results::triage::Tally;
use multibeam_rt::backoff::{Backoff, random, retry};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use tonic::Code;

use super::adapt;
use super::again::{Again, CutShort};
use super::confirm::{Plan, has_suspects};
use super::control::Control;
use super::follow::watch;
use super::handle::Event;
use super::options::{Options, Probe};
use super::request::Request;
use crate::addons::triage::examine::examine;
use crate::results::runs::fetch::{self, FetchError, fetch_all};
use crate::results::runs::files;
use crate::services::served::Served;
use crate::support::clock::now;
use crate::support::error::{Error, ErrorKind};
use crate::support::files::private_scratch;
use crate::support::notice::Notices;

/// How long after the end of a run its tries may still start. Later, its clusters are other ones.
const MAX_DELAY: Duration = Duration::from_secs(60 * 60);

/// The longest pause after an error. Each attempt fetches the reports of the run.
const MAX_PAUSE: Duration = Duration::from_secs(60);

/// How many of the newest runs a coordinator looks at when it becomes active.
const RECENT_RUNS: usize = 32;

/// Starts the tries of runs when they end, until this coordinator is no longer the active one.
/// `served` are clients of it.
pub async fn confirm_ended_runs(served: Served, mut ends: Receiver<RunId>) {
    let list = || async { served.coordinator.clone().list_runs(ListRunsRequest {}).await };
    let listed = retry(Backoff::SERVICE, random, list).await;
    let rows = listed.map(|listed| listed.into_inner().runs).unwrap_or_default();
    let recent = rows.into_iter().rev().take(RECENT_RUNS);
    let recent =
        recent.filter(|row| row.state() == RunState::Ended && row.verdict() != Verdict::Passed);
    let confirm = |run| {
        let served = served.with_run(run);
        async move {
            let notices = Notices::default();
            if let Err(error) = through_outages(|| await_tries(&served, &notices)).await {
                tracing::warn!(run = served.run, %error, "cannot confirm the failures of a run");
            }
        }
    };
    let mut tasks = JoinSet::from_iter(recent.map(|row| confirm(row.run)));
    loop {
        match ends.recv().await {
            Ok(run) => drop(tasks.spawn(confirm(run.0))),
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
        while tasks.try_join_next().is_some() {}
    }
}

/// Repeats `work` while it fails because of its environment, as long as tries may still start.
async fn through_outages<F>(work: impl Fn() -> F) -> Result<(), Error>
where
    F: Future<Output = Result<(), Error>>,
{
    let mut waited = Duration::ZERO;
    loop {
        match work().await {
            Err(error) if error.kind() != ErrorKind::Input && waited < MAX_DELAY => {
                tracing::info!(%error, "the retries of failed specs have to wait");
            }
            result => return result,
        }
        let pause = waited.clamp(Duration::from_secs(1), MAX_PAUSE);
        tokio::time::sleep(pause).await;
        waited += pause;
    }
}

/// Waits for the tries of a run that has ended, if it was submitted with `--confirm-failures`.
///
/// # Errors
/// When they cannot be started or followed.
pub async fn await_tries(served: &Served, notices: &Notices) -> Result<(), Error> {
    let request = Request::fetch(served).await?;
    let Some(request) = request.filter(|request| request.options.confirm_failures) else {
        return Ok(());
    };
    let summary = fetch::summary(&served.results, &served.run).await?;
    if !has_suspects(&summary) || !are_open(&tries_of(served, &summary), &summary).await? {
        return Ok(());
    }
    let scratch = private_scratch(&std::env::temp_dir())?;
    let directory = scratch.path().to_owned();
    let summary = fetch_all(&served.results, &served.run, &directory).await?;
    let found = RunResults { directory, summary };
    Tries { served, first: &found, request: &request }.drive(&Control::default(), notices).await
}

/// The tries of a run on services.
pub(crate) struct Tries<'a> {
    pub(crate) served: &'a Served,
    /// The run, with its files on this host.
    pub(crate) first: &'a RunResults,
    /// What decides which specs run again. All programs that start or read them need the same.
    pub(crate) request: &'a Request,
}

impl<'a> Tries<'a> {
    /// Starts them unless somebody has, and waits for their end. They go on if this is left.
    pub(super) async fn drive(&self, control: &Control, notices: &Notices) -> Result<(), Error> {
        let mut tries = tries_of(self.served, &self.first.summary);
        let (again, plan) = self.plan(control, notices).await?;
        if plan.is_empty() || !are_open(&tries, &self.first.summary).await? {
            return Ok(());
        }
        plan.announce(notices);
        let submitted = tries.coordinator.submit(self.submission(&again, &plan, &tries.run)?).await;
        if let Some(error) = submitted.err().filter(|error| error.code() != Code::AlreadyExists) {
            return Err(error.into());
        }
        let mut handle = watch(tries.clone());
        let end = tokio::time::timeout(plan.limit, control.end_requested());
        tokio::pin!(end);
        let mut is_cancelled = false;
        loop {
            tokio::select! {
                asked = &mut end, if !is_cancelled => {
                    if asked.is_ok() && !control.is_cancelled() {
                        return Ok(());
                    }
                    let why =
                        if asked.is_ok() { CutShort::Interrupted } else { CutShort::OutOfTime };
                    notices.info(format_args!("{why}: the specs that run again are stopped"));
                    is_cancelled = true;
                    match asked {
                        Ok(()) => tries.cancel(false).await?,
                        Err(_) => tries.cancel_as("--confirm-timeout".to_owned(), false).await?,
                    };
                }
                () = control.next_request(), if is_cancelled => return Ok(()),
                event = handle.next_event() => match event {
                    Some(Event::Run(event)) if !is_cancelled => {
                        if let What::TargetEnded { target, verdict, .. } = event.what {
                            plan.say(target.0 as usize, verdict, notices);
                        }
                    }
                    Some(_) => {}
                    None => return handle.finish().await.map(drop),
                },
            }
        }
    }

    /// What they have found so far. The logs of failed ones are added to the files of the run.
    pub(crate) async fn findings(&self, notices: &Notices) -> Result<Vec<Tally>, Error> {
        if !(self.request.options.confirm_failures && has_suspects(&self.first.summary)) {
            return Ok(Vec::new());
        }
        let control = Control::default();
        let (again, plan) = self.plan(&control, notices).await?;
        if plan.is_empty() {
            return Ok(plan.tallies(None));
        }
        let tries = tries_of(self.served, &self.first.summary);
        let summary = summary_of(&tries).await?;
        let Some((summary, ended)) = summary.as_ref().and_then(|run| Some((run, run.ended?)))
        else {
            let is_open = summary.is_some() || is_recent(&self.first.summary);
            return Ok(plan.tallies(is_open.then_some(CutShort::UnderWay)));
        };
        if summary.targets.len() != plan.targets().len() {
            return Err(Error::input(format!("run {} has tried other specs", tries.run)));
        }
        let took = timestamp(&ended).0.abs_diff(timestamp(&summary.started).0);
        let is_late = Duration::from_nanos(took) >= plan.limit;
        let cut_short = if is_late { CutShort::OutOfTime } else { CutShort::Interrupted };
        let cut_short = summary.cancelled_by.as_ref().map(|_| cut_short);
        let directory = again.scratch.clone();
        let summary = fetch_all(&tries.results, &tries.run, &directory).await?;
        files::fetch(&tries, &summary, &directory, notices).await;
        Ok(plan.conclude(&again, Ok(RunResults { directory, summary }), cut_short))
    }

    async fn plan(
        &self,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<(Again<'a>, Plan), Error> {
        let spec = fetch::submitted(&self.served.results, &self.served.run).await?;
        let mut again = Again::at(Some(self.served), spec, self.first, control, notices)?;
        let noted = examine(self.first, &self.request.criteria, &Notices::default())?.notes;
        let known = noted.unwrap_or_default().known;
        let plan = Plan::new(&mut again, &self.request.options, &known).await?;
        Ok((again, plan))
    }

    fn submission(&self, again: &Again<'_>, plan: &Plan, id: &str) -> Result<SubmitRequest, Error> {
        let mut spec = again.spec_of(&plan.targets());
        spec.name = format!("{} (tries)", spec.name);
        let seed = Some(self.first.summary.seed);
        let options = Options { seed, probe: Some(Probe(ProbeMode::Off)), ..Options::default() };
        adapt::apply(&options, &mut spec);
        let mut request = Request::new(options);
        request.tries_of = Some(self.served.run.clone());
        let spec_json = request.submission(&spec)?.into();
        Ok(SubmitRequest { spec_json, run: id.to_owned(), ..SubmitRequest::default() })
    }
}

/// The run with the tries. One that was resumed has others for each of its ends.
fn tries_of(served: &Served, first: &RunJson) -> Served {
    served.with_run(format!("{}-tries{}", served.run, first.resumed.len() + 1))
}

/// Whether tries are in progress, or may still start.
async fn are_open(tries: &Served, first: &RunJson) -> Result<bool, Error> {
    Ok(summary_of(tries).await?.map_or_else(|| is_recent(first), |run| run.ended.is_none()))
}

fn is_recent(first: &RunJson) -> bool {
    let since = first.ended.map(|ended| now().0.saturating_sub(timestamp(&ended).0));
    since.is_some_and(|nanos| i128::from(nanos) < MAX_DELAY.as_nanos().cast_signed())
}

async fn summary_of(tries: &Served) -> Result<Option<RunJson>, Error> {
    match fetch::summary(&tries.results, &tries.run).await {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::NotFound => Ok(None),
        summary => Ok(Some(summary?)),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Whether work that fails so often succeeds in the end, and how many attempts were made.
    async fn after_failures(kind: ErrorKind, failures: u32) -> (bool, u32) {
        let attempts = Cell::new(0);
        let work = || async {
            attempts.set(attempts.get() + 1);
            if attempts.get() > failures { Ok(()) } else { Err(Error::new(kind, "no")) }
        };
        (through_outages(work).await.is_ok(), attempts.get())
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_delays_the_tries_for_up_to_an_hour() {
        assert_eq!(after_failures(ErrorKind::Environment, 20).await, (true, 21));
        assert_eq!(after_failures(ErrorKind::Environment, 100).await, (false, 67));
        assert_eq!(after_failures(ErrorKind::Input, 1).await, (false, 1));
    }
}
