//! What became of something. Colours only repeat what a sign and a word say.

use maud::{Markup, Render, html};

use crate::text::visible;

/// What became of a spec, a target, or a run. In markup, `(State::Failed)` is a badge with its word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// As it should be.
    Passed,
    /// Not as it should be.
    Failed,
    /// Sometimes this, sometimes that.
    Flaky,
    /// Left out on purpose.
    Skipped,
    /// Not at its end yet.
    Running,
    /// Nobody knows its end: the process, worker, or cluster was gone.
    Lost,
    /// Ended from outside, as by a cancel.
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

    /// The word for people.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Missing => "no result",
            other => other.class(),
        }
    }

    /// The class in the style sheet. An element of this class has the state's colours as `--tone` and
    /// `--ground`, and its sign as `--sign`.
    #[must_use]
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
        badge(*self, self.word())
    }
}

/// A badge with own words, which have to say what the state is: `badge(State::Failed, "3 failed")`.
#[must_use]
pub fn badge(state: State, label: &str) -> Markup {
    html! { span class={ "badge " (state.class()) } { (visible(label)) } }
}

/// The answer to the question of a page, in large letters: `verdict(State::Passed, "This run can be certified.")`.
#[must_use]
pub fn verdict(state: State, label: &str) -> Markup {
    html! { p class={ "verdict " (state.class()) } { (visible(label)) } }
}
