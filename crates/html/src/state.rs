//! Outcomes and their badges. Colour is never the only cue: each state also has a symbol and a label.

use maud::{Markup, Render, html};
use multibeam_text::escape_unprintable;

/// The outcome of a spec, target, or run. In markup, `(State::Failed)` renders a labelled badge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// Succeeded.
    Passed,
    /// Did not succeed.
    Failed,
    /// Sometimes passes and sometimes fails.
    Flaky,
    /// Left out on purpose.
    Skipped,
    /// Still in progress.
    Running,
    /// The result is unknown, because the process, worker, or cluster became unavailable.
    Lost,
    /// Stopped from outside, for example by a cancel.
    Interrupted,
    /// There is no result.
    Missing,
}

impl State {
    /// All states, the most usual ones first.
    pub const ALL: [Self; 8] = [
        Self::Passed,
        Self::Failed,
        Self::Flaky,
        Self::Skipped,
        Self::Running,
        Self::Lost,
        Self::Interrupted,
        Self::Missing,
    ];

    /// The human-readable label.
    pub fn label(self) -> &'static str {
        match self {
            Self::Missing => "no result",
            other => other.class(),
        }
    }

    /// The state's CSS class. It sets the variables `--tone` (text colour), `--ground` (background), and `--sign`
    /// (symbol).
    pub fn class(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Flaky => "flaky",
            Self::Skipped => "skipped",
            Self::Running => "running",
            Self::Lost => "lost",
            Self::Interrupted => "interrupted",
            Self::Missing => "missing",
        }
    }
}

impl Render for State {
    fn render(&self) -> Markup {
        badge(*self, self.label())
    }
}

/// A badge with a custom label, which must name the state: `badge(State::Failed, "3 failed")`.
pub fn badge(state: State, label: &str) -> Markup {
    html! { span class={ "badge " (state.class()) } { (escape_unprintable(label)) } }
}

/// A page's main result, in large type: `verdict_banner(State::Passed, "This run can be certified.")`.
pub fn verdict_banner(state: State, label: &str) -> Markup {
    html! { p class={ "verdict " (state.class()) } { (escape_unprintable(label)) } }
}
