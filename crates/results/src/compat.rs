//! What `run.json` and `triage.json` say only in sentences and names, in the wordings of all releases.

use multibeam_model::LossCause;
use multibeam_model::compat::{Round, has_rounds, idle_waits};
use multibeam_model::outcome::Cause;

use crate::conclusion::Conclusion;
use crate::plugins::ONLY_PLUGINS;
use crate::problem::{Kind, Problem};
use crate::run_json::{RunJson, TargetJson};
use crate::summary::{RunState, Summary};
use crate::triage::{Noted, Triage};

/// Why a run without a mode is not certifiable, if it was not meant to be.
pub const UNCERTIFIED: &str = "it does not ask for a certified run";

/// What all wordings of [`UNCERTIFIED`] have in common.
const NOT_ASKED: &str = "does not ask for a certified run";

/// The note on a target whose release has no known list of required tests.
#[doc(hidden)]
pub const OWN_LIST: &str =
    "the required tests of its release are not known, so its suite's own list counts";

/// The cause of a target whose run was stopped.
pub(crate) const STOPPED: &str = "the run was stopped";

/// The cause of a target as events have it. They report a stop as a cancel.
pub(crate) fn cause(text: &str) -> Cause {
    if text == STOPPED { Cause::Cancelled } else { Cause::of_text(text) }
}

/// Whether the cause of a target, which in a merged run joins those of its jobs, has a stop or a cancel.
pub(crate) fn names_stop_or_cancel(cause: &str) -> bool {
    cause.contains(STOPPED) || cause.contains(&Cause::Cancelled.to_string())
}

impl Summary<'_> {
    /// The `state` of `runs --json`. Scripts resume the runs that are `left`, also in a copy.
    #[must_use]
    pub fn listed_state(&self) -> &'static str {
        match self.state {
            RunState::Starting | RunState::Finishing => RunState::Running.word(),
            RunState::Cancelled | RunState::NotStarted => RunState::Ended.word(),
            state if state.is_resumable() || self.resume.is_some() => "left",
            state => state.word(),
        }
    }
}

/// Whether this cause of a lost attempt is [`LossCause::Killed`].
pub(crate) fn is_forced_stop(cause: &str) -> bool {
    cause == LossCause::Killed.to_string()
}

/// The problems of a `triage.json` that has them only as sentences.
#[must_use]
pub fn stated_problems(notes: Option<&Noted>) -> Vec<Problem> {
    let sentences = notes.iter().flat_map(|notes| &notes.not_covered);
    sentences.map(|why| Problem::new(Kind::Stated).about(why)).collect()
}

/// The notes of a conclusion, with the keys from which scripts read it.
pub(crate) fn stated_notes(conclusion: &Conclusion) -> Option<Noted> {
    conclusion.triage().notes.clone().map(|notes| Noted {
        only_known_failures: conclusion.has_only_known_failures(),
        not_covered: conclusion.reasons(),
        ..notes
    })
}

impl Triage {
    /// What the file says of the job. [`Conclusion`] decides it.
    #[must_use]
    pub fn has_only_known_failures(&self) -> bool {
        self.notes.as_ref().is_some_and(|notes| notes.only_known_failures)
    }
}

impl RunJson {
    /// Whether this is a run of `--repeat`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_repeated(&self) -> bool {
        has_rounds(self.mode.as_ref())
    }

    /// Whether the run only looks into failures. Histories and merges leave such runs out.
    #[doc(hidden)]
    #[must_use]
    pub fn is_extra(&self) -> bool {
        self.rerun_of.is_some() || self.is_repeated()
    }

    /// The user's target and the round that a target of this run stands for.
    #[doc(hidden)]
    #[must_use]
    pub fn round<'a>(&self, target: &'a TargetJson) -> Round<'a> {
        Round::read(self.mode.as_ref(), &target.name)
    }

    /// Whether a target of the run had `--skip-idle-waits`.
    #[doc(hidden)]
    #[must_use]
    pub fn skips_idle_waits(&self) -> bool {
        self.not_certifiable.iter().any(|why| why.ends_with(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether neither its mode nor its settings say that it is not meant for a certificate.
    #[doc(hidden)]
    #[must_use]
    pub fn asks_for_certificate(&self) -> bool {
        self.mode.as_ref().is_none_or(|mode| mode.cannot_certify.is_none())
            && !self.not_certifiable.iter().chain(&self.notes).any(|why| why.contains(NOT_ASKED))
    }

    /// Says whether it prevents certification that the run did not ask for it. If not, that is only a note.
    #[doc(hidden)]
    pub fn require_request(&mut self, is_required: bool) {
        let (mut from, mut to) = (&mut self.not_certifiable, &mut self.notes);
        if is_required {
            std::mem::swap(&mut from, &mut to);
        }
        for line in from.extract_if(.., |why| why.contains(NOT_ASKED)) {
            if !to.contains(&line) {
                to.push(line);
            }
        }
    }

    /// Whether this target had `--skip-idle-waits`.
    #[doc(hidden)]
    #[must_use]
    pub fn skips_idle_waits_in(&self, target: &TargetJson) -> bool {
        self.not_certifiable
            .iter()
            .any(|why| target.remark(why) == Some(idle_waits::NOT_CERTIFIABLE))
    }

    /// Whether something prevents certification that belongs to none of the targets, such as a missing one.
    #[doc(hidden)]
    #[must_use]
    pub fn has_general_obstacle(&self) -> bool {
        let is_general = |why: &String| self.targets.iter().all(|of| of.remark(why).is_none());
        self.not_certifiable.iter().any(|why| is_general(why) && !why.contains(NOT_ASKED))
    }

    /// Whether a target was meant to have no suite.
    #[must_use]
    pub fn has_only_plugins(&self, target: &TargetJson) -> bool {
        let of_merged = format!("{}: {ONLY_PLUGINS}", target.name);
        let says_so = |line: &String| line == ONLY_PLUGINS || *line == of_merged;
        target.suite.is_none() && self.not_certifiable.iter().any(says_so)
    }

    /// What matters for a certificate: a merged run without the targets that have only plugins, if it has others.
    #[must_use]
    pub fn for_certificate(&self) -> Self {
        let (plugins, targets): (Vec<_>, Vec<_>) =
            self.targets.iter().cloned().partition(|target| self.has_only_plugins(target));
        let mut run = self.clone();
        if !targets.is_empty() {
            let starts = Vec::from_iter(plugins.iter().map(|target| format!("{}: ", target.name)));
            run.not_certifiable.retain(|line| !starts.iter().any(|start| line.starts_with(start)));
            run.targets = targets;
        }
        run
    }
}

impl TargetJson {
    /// The text of a line of `notes` or `notCertifiable`, if that is about this target.
    #[doc(hidden)]
    #[must_use]
    pub fn remark<'a>(&self, line: &'a str) -> Option<&'a str> {
        line.strip_prefix(&self.name)?.strip_prefix(": ")
    }
}
