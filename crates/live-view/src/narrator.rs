//! Turns a run's events into one-line notes, which are printed in plain output and above the live terminal view.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_html::{precise_duration, short_duration};
use multibeam_model::cleanup;
use multibeam_model::event::{Event, EventKind, Phase};
use multibeam_model::ids::{ClusterId, GroupId, SessionId, TargetId};
use multibeam_model::outcome::{ProcessEnd, SpecState, Verdict};
use multibeam_model::status::{QueueReason, RunStatus, UnresponsivePeriod};
use multibeam_model::time::Timestamp;
use multibeam_run_format::summary::{Interruption, TargetSummary};
use multibeam_text::Role;
use multibeam_text::{count, without_colours};

use crate::time::elapsed_between;

/// The line limit for a failure message.
const MESSAGE_LINES: usize = 12;

/// A line about an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Whether the live view prints this note into the terminal's scrollback. If false, only the plain view prints it.
    pub lasting: bool,
    /// The severity, which sets the colour.
    pub role: Role,
    /// The target or cluster that the note is about; empty if it is about the whole run.
    pub subject: String,
    /// The first line.
    pub text: String,
    /// Further lines.
    pub more: Vec<String>,
}

/// Describes events. It remembers the target and cluster of each session (one Ginkgo run on one cluster), because the
/// status drops finished sessions.
#[derive(Debug, Default)]
pub struct Narrator {
    sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    /// The workers that were already announced. Workers rejoin when another coordinator takes over, which needs no
    /// second note.
    joined: BTreeSet<String>,
    /// How often each group (a spec or an `Ordered` container) was lost, that is, ended without a result. Notes show
    /// this count instead of `AttemptId::number`, which also counts attempts that never started.
    losses: BTreeMap<(TargetId, GroupId), u32>,
    /// The warnings that have had a note.
    warnings: BTreeSet<String>,
    /// Whether the run is being stopped. Workers and processes are then expected to leave, and get no notes.
    pub stopping: bool,
}

impl Narrator {
    /// The notes about an event. `status` must already reflect the event.
    pub fn notes_for(&mut self, status: &RunStatus, event: &Event) -> Vec<Note> {
        for (id, session) in &status.sessions {
            self.sessions.entry(*id).or_insert((session.target, session.cluster));
        }
        if let EventKind::AttemptLost { attempt, .. } = &event.what {
            *self.losses.entry((attempt.target, attempt.group)).or_default() += 1;
        }
        match &event.what {
            EventKind::WorkerLeft { .. }
            | EventKind::AttemptLost { .. }
            | EventKind::ProcessEnded { .. }
            | EventKind::SessionClosed { .. }
                if self.stopping =>
            {
                return Vec::new();
            }
            EventKind::WorkerJoined { worker, .. } if !self.joined.insert(worker.clone()) => {
                return Vec::new();
            }
            EventKind::WorkerLeft { worker, .. } => {
                self.joined.remove(worker);
            }
            EventKind::Warning { message, .. } => {
                self.warnings.insert(message.clone());
            }
            _ => {}
        }
        self.note(status, &event.what).into_iter().collect()
    }

    /// Notes on the clusters that were already unavailable, or that the run had abandoned, when the user attached.
    pub fn catch_up_notes(&self, status: &RunStatus) -> Vec<Note> {
        let clusters = (0..).map(ClusterId).zip(&status.clusters);
        let events = clusters.flat_map(|(cluster, current)| {
            let detail = current.detail.clone();
            let unavailable = current.unready.then_some(EventKind::ClusterReady {
                cluster,
                ready: false,
                detail,
            });
            let reason = current.given_up.clone();
            unavailable
                .into_iter()
                .chain(reason.map(|reason| EventKind::ClusterGivenUp { cluster, reason }))
        });
        events.filter_map(|kind| self.note(status, &kind)).collect()
    }

    /// Notes on the warnings that a run had before the user attached or reconnected. They may say what it waits for.
    pub fn unseen_warnings(&mut self, status: &RunStatus) -> Vec<Note> {
        let mut unseen = status.warnings.clone();
        unseen.retain(|message| status.verdict.is_none() && self.warnings.insert(message.clone()));
        unseen
            .into_iter()
            .filter_map(|message| self.note(status, &EventKind::warning(message)))
            .collect()
    }

    /// The note for one event. Returns `None` for events that only update the progress, the forecast, or internal
    /// state.
    fn note(&self, status: &RunStatus, kind: &EventKind) -> Option<Note> {
        match kind {
            EventKind::RunStarted { .. }
            | EventKind::Queued { .. }
            | EventKind::Dequeued
            | EventKind::Cancelling { .. }
            | EventKind::Warning { .. }
            | EventKind::RunEnded { .. } => Self::run_note(status, kind),
            EventKind::WorkerSilent { .. }
            | EventKind::WorkerHeard { .. }
            | EventKind::WorkerAccepted { .. }
            | EventKind::WorkerJoined { .. }
            | EventKind::WorkerLeft { .. } => Self::worker_note(status, kind),
            EventKind::TargetPrepared { .. }
            | EventKind::TargetPlanned { .. }
            | EventKind::TargetEnded { .. } => Self::target_note(status, kind),
            EventKind::ClusterReady { .. }
            | EventKind::ClusterGivenUp { .. }
            | EventKind::CleanedUp { .. } => Self::cluster_note(status, kind),
            EventKind::SessionOpened { .. }
            | EventKind::PhaseBegan { .. }
            | EventKind::SessionClosed { .. }
            | EventKind::ProcessEnded { .. }
            | EventKind::SuiteNodeDone { .. } => self.session_note(status, kind),
            EventKind::SpecDone { .. }
            | EventKind::SpecWaiting(_)
            | EventKind::AttemptLost { .. } => self.spec_note(status, kind),
            // A separate `Warning` event already reports the refusal.
            EventKind::WorkerRefused { .. } => None,
            // The summary names all of them in one line.
            EventKind::VariableRedacted { .. } => None,
            EventKind::SpecStarted { .. }
            | EventKind::TargetCounted { .. }
            | EventKind::AttemptSealed { .. }
            | EventKind::SerialShare { .. }
            | EventKind::Outlook { .. } => None,
        }
    }

    /// The note for an event about the run as a whole.
    fn run_note(status: &RunStatus, kind: &EventKind) -> Option<Note> {
        Some(match kind {
            EventKind::RunStarted { .. } => routine_note("", run_started(status)),
            EventKind::Queued { .. } => important_note(Role::Warn, "", queue_wait_text(status)?),
            EventKind::Dequeued => {
                routine_note("", "no longer queued: its clusters are free".to_owned())
            }
            EventKind::Cancelling { force: false } => {
                let text =
                    "the run is being cancelled: running specs are interrupted and can clean up";
                important_note(Role::Warn, "", text.to_owned())
            }
            EventKind::Cancelling { force: true } => important_note(
                Role::Warn,
                "",
                "the run is being stopped by force: running specs are killed".to_owned(),
            ),
            EventKind::Warning { message, .. } => {
                important_note(Role::Warn, "", "warning".to_owned()).with_message(message)
            }
            EventKind::RunEnded { verdict } => routine_note("", format!("run ended: {verdict}")),
            _ => return None,
        })
    }

    /// The note for an event about a worker.
    fn worker_note(status: &RunStatus, kind: &EventKind) -> Option<Note> {
        Some(match kind {
            EventKind::WorkerSilent { worker, cluster, since, until } => {
                let silence = describe_unresponsiveness(
                    &UnresponsivePeriod { since: *since, until: *until },
                    status.updated,
                );
                let text = format!("worker {worker} {silence}");
                important_note(Role::Warn, &cluster_name(status, *cluster), text)
            }
            EventKind::WorkerHeard { worker, cluster } => {
                let text = format!("worker {worker} is responding again");
                important_note(Role::Good, &cluster_name(status, *cluster), text)
            }
            EventKind::WorkerAccepted { worker, target } => {
                let text = format!("worker {worker} is no longer refused");
                important_note(Role::Good, &status.target_name(*target), text)
            }
            EventKind::WorkerJoined { worker, cluster, slots } => {
                let text = format!(
                    "worker {worker} joined, for up to {}",
                    count(*slots as usize, "process")
                );
                routine_note(&cluster_name(status, *cluster), text)
            }
            EventKind::WorkerLeft { worker, cluster, reason } => {
                let subject = cluster_name(status, *cluster);
                let text = format!("worker {worker} left: {reason}");
                // At the end of a run, all workers leave.
                if status.targets.iter().all(|target| target.verdict.is_some()) {
                    routine_note(&subject, text)
                } else {
                    important_note(Role::Warn, &subject, text)
                }
            }
            _ => return None,
        })
    }

    /// The note for an event about a target.
    fn target_note(status: &RunStatus, kind: &EventKind) -> Option<Note> {
        Some(match kind {
            EventKind::TargetPrepared { target, selected, total, serial, done, .. } => {
                let mut text = format!("{selected} of {} selected", count(*total as usize, "spec"));
                if *serial > 0 {
                    text += &format!(", {serial} serial");
                }
                if *done > 0 {
                    text += &format!(", {done} done before");
                }
                routine_note(&status.target_name(*target), text)
            }
            EventKind::TargetPlanned { target, planned, .. } if planned.is_guess() => {
                let text = "no time estimate: most specs have no timing history yet";
                routine_note(&status.target_name(*target), text.to_owned())
            }
            EventKind::TargetPlanned { target, planned, idle_waits: Some(saved) } => {
                let [expected, saved] = [planned.expected, *saved].map(short_duration);
                let text =
                    format!("estimated time: {expected}; --skip-idle-waits would save {saved}");
                important_note(Role::Plain, &status.target_name(*target), text)
            }
            EventKind::TargetPlanned { target, planned, .. } => {
                let expected = short_duration(planned.expected);
                let text = format!("estimated time: {expected}, longer on a busy host");
                routine_note(&status.target_name(*target), text)
            }
            EventKind::TargetEnded { target, verdict, cause } => {
                let subject = status.target_name(*target);
                let mut text = verdict.to_string();
                if let Some(target) = status.targets.get(target.0 as usize) {
                    text += &format!(
                        ": {}",
                        TargetSummary::from_live_status(status, target).describe_counts()
                    );
                }
                let note = important_note(verdict_role(*verdict), &subject, text);
                // Omit the cause for the last target, because the final summary follows immediately and includes it.
                let run_continues = status.targets.iter().any(|target| target.verdict.is_none());
                match cause {
                    Some(cause) if run_continues => note.with_details(&cause.to_string()),
                    _ => note,
                }
            }
            _ => return None,
        })
    }

    /// The note for an event about a cluster.
    fn cluster_note(status: &RunStatus, kind: &EventKind) -> Option<Note> {
        Some(match kind {
            EventKind::ClusterReady { cluster, ready, detail } => {
                let subject = cluster_name(status, *cluster);
                let (role, text) = if *ready {
                    (Role::Good, "is available again")
                } else {
                    (Role::Warn, "is unavailable")
                };
                let text = match detail.trim() {
                    "" => text.to_owned(),
                    detail => format!("{text}: {detail}"),
                };
                important_note(role, &subject, text)
            }
            EventKind::ClusterGivenUp { cluster, reason } => {
                let subject = cluster_name(status, *cluster);
                important_note(Role::Bad, &subject, format!("given up: {reason}"))
            }
            EventKind::CleanedUp { cluster, removed, not_removed } => {
                cleanup_note(&cluster_name(status, *cluster), removed, *not_removed)
            }
            _ => return None,
        })
    }

    /// The note for an event about a session, one of its processes, or one of its suite nodes.
    fn session_note(&self, status: &RunStatus, kind: &EventKind) -> Option<Note> {
        Some(match kind {
            EventKind::SessionOpened { target, cluster, processes, .. } => {
                let cluster = cluster_name(status, *cluster);
                let processes = count(*processes as usize, "process");
                routine_note(
                    &status.target_name(*target),
                    format!("starting {processes} on {cluster}"),
                )
            }
            EventKind::PhaseBegan { session, phase } => {
                let (target, cluster) = self.session_names(status, *session);
                let text = match status.is_side_session(*session) {
                    true => (*phase == Phase::Serial)
                        .then_some("a waiting spec, beside the parallel ones,")?,
                    false => phase_text(*phase)?,
                };
                routine_note(&target, format!("{text} on {cluster}"))
            }
            EventKind::SessionClosed { session, lost: true } => {
                let (target, cluster) = self.session_names(status, *session);
                let text = format!("the session on {cluster} was lost");
                important_note(Role::Warn, &target, text)
            }
            EventKind::ProcessEnded { process, end, complete: false } => {
                let (target, cluster) = self.session_names(status, process.session);
                let number = process.number;
                let end_text = match *end {
                    ProcessEnd::INTERRUPTED => "was interrupted".to_owned(),
                    end => format!("ended early: {end}"),
                };
                routine_note(&target, format!("process {number} on {cluster} {end_text}"))
            }
            EventKind::SuiteNodeDone { session, node, state, message, .. }
                if state.is_failure() =>
            {
                let (target, cluster) = self.session_names(status, *session);
                important_note(Role::Bad, &target, format!("{state}: {node} ({cluster})"))
                    .with_details(message)
            }
            _ => return None,
        })
    }

    /// The note for an event about a spec.
    fn spec_note(&self, status: &RunStatus, kind: &EventKind) -> Option<Note> {
        Some(match kind {
            EventKind::SpecDone {
                attempt,
                cluster,
                spec,
                state,
                run_time,
                message,
                selected: true,
                ..
            } if state.is_failure() => {
                let cluster = cluster_name(status, *cluster);
                let text = format!("{state}: {spec} ({cluster}, {})", precise_duration(*run_time));
                let subject = status.target_name(attempt.target);
                let target = status.targets.get(attempt.target.0 as usize);
                if *state == SpecState::Interrupted
                    && let Some(target) = target
                    && Interruption::from_live_status(status, target)
                        .was_merely_interrupted(spec, *state)
                {
                    routine_note(&subject, text)
                } else {
                    important_note(Role::Bad, &subject, text).with_details(message)
                }
            }
            EventKind::SpecWaiting(wait) if wait.note.is_empty() => return None,
            EventKind::SpecWaiting(wait) => {
                let text = format!("waiting: {}", status.running(wait.process, wait.attempt)?.spec);
                routine_note(&status.target_name(wait.attempt.target), text)
                    .with_details(&wait.note)
            }
            EventKind::AttemptLost { attempt, spec, cause, given_up } => {
                let subject = status.target_name(attempt.target);
                let rerun_note = if status.cancelling { "" } else { ", will be run again" };
                let (role, consequence) =
                    if *given_up { (Role::Bad, ", given up") } else { (Role::Warn, rerun_note) };
                let number = self.losses.get(&(attempt.target, attempt.group)).unwrap_or(&1);
                let text = format!("lost: {spec} (attempt {number}{consequence})");
                important_note(role, &subject, text).with_details(&cause.to_string())
            }
            _ => return None,
        })
    }

    /// The names of a session's target and cluster, or placeholders if the session is unknown.
    fn session_names(&self, status: &RunStatus, session: SessionId) -> (String, String) {
        match self.sessions.get(&session) {
            Some((target, cluster)) => {
                (status.target_name(*target), cluster_name(status, *cluster))
            }
            None => (String::new(), "?".to_owned()),
        }
    }
}

impl Note {
    fn with_details(mut self, text: &str) -> Self {
        let text = without_colours(text);
        let lines: Vec<&str> = text.trim_end().lines().collect();
        let shown = lines.iter().take(MESSAGE_LINES).map(|line| (*line).to_owned());
        self.more.extend(shown);
        if lines.len() > MESSAGE_LINES {
            let omitted_count = lines.len() - MESSAGE_LINES;
            self.more.push(format!("… and {}", count(omitted_count, "more line")));
        }
        self
    }

    /// Appends the first line of `text` to the note's text, and adds the rest as detail lines.
    fn with_message(mut self, text: &str) -> Self {
        let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
        self.text = format!("{}: {first}", self.text);
        self.with_details(rest)
    }
}

/// The note for a clean-up, with a line for each object that was or could not be removed.
fn cleanup_note(subject: &str, lines: &[String], not_removed: Option<u32>) -> Note {
    let failures = match not_removed {
        Some(failures) => failures as usize,
        None => cleanup::stored::count_failures(lines),
    };
    let (removed, failed) = lines.split_at(lines.len().saturating_sub(failures));
    if failed.is_empty() {
        let objects = count(removed.len(), "object");
        let text = format!("removed {objects} that lost specs left behind");
        return routine_note(subject, text).with_details(&removed.join("\n"));
    }
    let mut text = "could not remove everything that lost specs left behind".to_owned();
    if !removed.is_empty() {
        text += &format!(" ({} removed, {} not)", removed.len(), failed.len());
    }
    important_note(Role::Warn, subject, text).with_details(&[failed, removed].concat().join("\n"))
}

/// A note that only the plain view prints.
fn routine_note(subject: &str, text: String) -> Note {
    Note { lasting: false, ..important_note(Role::Plain, subject, text) }
}

/// A note that the live view prints too.
fn important_note(role: Role, subject: &str, text: String) -> Note {
    Note { lasting: true, role, subject: subject.to_owned(), text, more: Vec::new() }
}

/// Describes what a queued run is waiting for.
pub fn queue_wait_text(status: &RunStatus) -> Option<String> {
    let QueueReason { behind, cluster } = status.queued.as_ref()?;
    let cluster = cluster_name(status, *cluster);
    Some(format!("queued: waits for run {behind}, which also needs cluster {cluster}"))
}

/// Describes what a run is waiting for between its last spec and its verdict.
pub fn ending_activity(status: &RunStatus) -> Option<&'static str> {
    let mut open = status.targets.iter().filter(|target| target.verdict.is_none()).peekable();
    let is_ending = open.peek().is_some()
        && open.all(|target| {
            target.prepared && TargetSummary::from_live_status(status, target).counts.not_run == 0
        });
    is_ending.then_some("waiting for the suite's teardown, and for any evidence of failures")
}

/// Describes how long a worker has been unresponsive, and when it times out.
pub(crate) fn describe_unresponsiveness(silence: &UnresponsivePeriod, now: Timestamp) -> String {
    let since = elapsed_between(silence.since, now);
    let until = elapsed_between(now, silence.until);
    format!("unresponsive for {}, times out in {}", short_duration(since), short_duration(until))
}

fn run_started(status: &RunStatus) -> String {
    let certified = if status.certified { " (for certification)" } else { "" };
    let resumed = if status.resumed { " (resumed)" } else { "" };
    format!(
        "run {} of {}{certified}{resumed}: {}, {}",
        status.run,
        status.name,
        count(status.targets.len(), "target"),
        count(status.clusters.len(), "cluster"),
    )
}

/// The colour of a verdict.
pub(crate) fn verdict_role(verdict: Verdict) -> Role {
    match verdict {
        Verdict::Passed => Role::Good,
        Verdict::Failed => Role::Bad,
        Verdict::Incomplete | Verdict::Environment => Role::Warn,
    }
}

fn phase_text(phase: Phase) -> Option<&'static str> {
    match phase {
        Phase::Parallel => Some("parallel specs"),
        Phase::Serial => Some("serial specs, one at a time,"),
        Phase::Starting | Phase::Draining | Phase::Done => None,
    }
}

/// A cluster's name, or `cluster N` if the status has no such cluster.
pub fn cluster_name(status: &RunStatus, id: ClusterId) -> String {
    let cluster = status.clusters.get(id.0 as usize);
    cluster.map_or_else(|| format!("cluster {id}"), |cluster| cluster.name.clone())
}

#[cfg(test)]
mod tests;
