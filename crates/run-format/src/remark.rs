//! The entries of `notCertifiable` and `notes` in `run.json`.

use std::fmt;

use multibeam_model::idle_waits;
use multibeam_model::outcome::Verdict;
use multibeam_text::with_hint;
use serde::{Deserialize, Serialize};

use crate::run_json::{RunJson, TargetJson};

/// A reason why results cannot be certified, or a note for a reviewer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    /// The name of the target that the remark is about; `None` if it is about the whole run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// What the remark says.
    pub kind: RemarkKind,
    /// The sentence, without the target's name.
    pub text: String,
}

/// What a [`Remark`] says, where an answer depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RemarkKind {
    /// The run has no `--mode`, and did not request certification.
    NotRequested,
    /// There is no suite, but only plugins.
    OnlyPlugins,
    /// The target had `--skip-idle-waits`.
    IdleWaits,
    /// The target has not passed.
    NotPassed,
    /// The target is one shard.
    Shard,
    /// The target's release has no known list of required tests.
    RequiredTestsUnknown,
    /// The run is incomplete for a reason that none of its targets shows, such as a target that a merge lacks.
    Incomplete,
    /// Something that only people read, or that a later release has added.
    #[serde(other)]
    Other,
}

impl Remark {
    /// A remark that only people read.
    pub fn new(text: impl Into<String>) -> Self {
        Self::of_kind(RemarkKind::Other, text)
    }

    fn of_kind(kind: RemarkKind, text: impl Into<String>) -> Self {
        Self { target: None, kind, text: text.into() }
    }

    /// See [`RemarkKind::NotRequested`].
    pub fn not_requested() -> Self {
        Self::of_kind(RemarkKind::NotRequested, "it does not ask for a certified run")
    }

    /// See [`RemarkKind::OnlyPlugins`].
    pub fn only_plugins() -> Self {
        Self::of_kind(RemarkKind::OnlyPlugins, "only plugins ran")
    }

    /// See [`RemarkKind::IdleWaits`].
    pub fn idle_waits() -> Self {
        Self::of_kind(RemarkKind::IdleWaits, idle_waits::NOT_CERTIFIABLE)
    }

    /// See [`RemarkKind::NotPassed`]. A target without a verdict has not ended.
    pub fn not_passed(verdict: Option<Verdict>) -> Self {
        let text = verdict.map_or("has not ended".to_owned(), |verdict| verdict.to_string());
        Self::of_kind(RemarkKind::NotPassed, text)
    }

    /// See [`RemarkKind::Shard`].
    pub fn shard(shard: impl fmt::Display) -> Self {
        let hint = "`multibeam merge` makes one run of all shards";
        Self::of_kind(RemarkKind::Shard, with_hint(format!("it is only shard {shard}"), hint))
    }

    /// See [`RemarkKind::RequiredTestsUnknown`].
    pub fn required_tests_unknown(hint: &str) -> Self {
        let text = with_hint(
            "the required tests of its release are not known, so its suite's own list counts",
            hint,
        );
        Self::of_kind(RemarkKind::RequiredTestsUnknown, text)
    }

    /// See [`RemarkKind::Incomplete`].
    pub fn incomplete(text: impl Into<String>) -> Self {
        Self::of_kind(RemarkKind::Incomplete, text)
    }

    /// Makes this a remark about the target with this name.
    #[must_use]
    pub fn about(self, target: &str) -> Self {
        Self { target: Some(target.to_owned()), ..self }
    }

    /// Whether the remark is about this target alone.
    pub fn is_about(&self, target: &TargetJson) -> bool {
        self.target.as_ref() == Some(&target.name)
    }
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.target.iter().try_for_each(|target| write!(f, "{target}: "))?;
        f.write_str(&self.text)
    }
}

impl RunJson {
    fn obstacles(&self, kind: RemarkKind) -> impl Iterator<Item = &Remark> {
        self.not_certifiable.iter().filter(move |remark| remark.kind == kind)
    }

    /// Whether any target had `--skip-idle-waits`, which cuts short specs' waits and so prevents certification.
    pub fn skips_idle_waits(&self) -> bool {
        self.obstacles(RemarkKind::IdleWaits).next().is_some()
    }

    /// Whether this target had `--skip-idle-waits`.
    pub fn skips_idle_waits_in(&self, target: &TargetJson) -> bool {
        self.obstacles(RemarkKind::IdleWaits).any(|remark| remark.is_about(target))
    }

    /// Whether the run is meant for certification: neither its mode nor its settings say otherwise.
    pub fn requests_certification(&self) -> bool {
        let mut remarks = self.not_certifiable.iter().chain(&self.notes);
        self.mode.as_ref().is_none_or(|mode| mode.cannot_certify.is_none())
            && remarks.all(|remark| remark.kind != RemarkKind::NotRequested)
    }

    /// Moves [`RemarkKind::NotRequested`] to `not_certifiable` if `is_required`, where it blocks certification, or else
    /// to `notes`, where it does not.
    pub fn require_certification_request(&mut self, is_required: bool) {
        let mut from = &mut self.not_certifiable;
        let mut to = &mut self.notes;
        if is_required {
            std::mem::swap(&mut from, &mut to);
        }
        for remark in from.extract_if(.., |remark| remark.kind == RemarkKind::NotRequested) {
            if !to.contains(&remark) {
                to.push(remark);
            }
        }
    }

    /// Whether certification is blocked for a reason that is not specific to a listed target, such as a missing target.
    pub fn has_run_level_blocker(&self) -> bool {
        self.not_certifiable.iter().any(|remark| {
            remark.kind != RemarkKind::NotRequested
                && !self.targets.iter().any(|target| remark.is_about(target))
        })
    }

    /// Whether a target was configured to run only Sonobuoy-style plugins, and no suite.
    pub fn has_only_plugins(&self, target: &TargetJson) -> bool {
        let applies = |remark: &Remark| remark.target.is_none() || remark.is_about(target);
        target.suite.is_none() && self.obstacles(RemarkKind::OnlyPlugins).any(applies)
    }

    /// The part of the run that matters for certification: it omits plugin-only targets, unless there are no others.
    pub fn for_certificate(&self) -> Self {
        let (plugin_targets, targets): (Vec<_>, Vec<_>) =
            self.targets.iter().cloned().partition(|target| self.has_only_plugins(target));
        let mut run = self.clone();
        if !targets.is_empty() {
            run.not_certifiable
                .retain(|remark| !plugin_targets.iter().any(|target| remark.is_about(target)));
            run.targets = targets;
        }
        run
    }

    /// Why the run is incomplete, where none of its targets shows that.
    pub fn own_problems(&self) -> impl Iterator<Item = &Remark> {
        let is_incomplete = self.verdict >= Some(Verdict::Incomplete);
        self.notes.iter().filter(move |note| is_incomplete && note.kind == RemarkKind::Incomplete)
    }
}
