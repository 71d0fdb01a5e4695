//! The rounds of `--repeat`. Each is stored as a target of its own, with its number in the name.

use crate::run::{RunMode, TargetSpec};

/// The mode of a repeated run, which stores each round as a separate target.
const REPEAT_MODE: &str = "repeat";

/// The mode of a run that runs each target `rounds` times.
pub fn repeat_mode(rounds: u32) -> RunMode {
    let times = if rounds == 1 { "time" } else { "times" };
    let cannot_certify = Some(format!("it runs each spec {rounds} {times}"));
    RunMode { name: REPEAT_MODE.to_owned(), cannot_certify }
}

/// Whether this is the mode of a repeated run, whose stored targets are [`Round`]s.
pub fn is_repeat_mode(mode: Option<&RunMode>) -> bool {
    mode.is_some_and(|mode| mode.name == REPEAT_MODE)
}

/// One repetition of a target in a repeated run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Round<'a> {
    /// The user's name of the target.
    pub target: &'a str,
    /// The round's number, starting at 1.
    pub number: u32,
}

impl<'a> Round<'a> {
    /// Parses a stored target name such as `east#2`. In a run without rounds, every target is round 1.
    pub fn parse(mode: Option<&RunMode>, name: &'a str) -> Self {
        if is_repeat_mode(mode)
            && let Some((target, number)) = name.rsplit_once('#')
            && let Ok(number) = number.parse()
        {
            return Self { target, number };
        }
        Self { target: name, number: 1 }
    }

    /// The target that is stored for round `number` of `target`.
    pub fn stored_target(target: &TargetSpec, number: u32) -> TargetSpec {
        let name = format!("{}#{number}", target.name);
        TargetSpec {
            name,
            dir_name: format!("{}-round-{number}", target.dir_name),
            ..target.clone()
        }
    }

    /// Recovers the user's target from the target that is stored for this round.
    pub fn original_target(self, stored: &TargetSpec) -> TargetSpec {
        let dir = stored.dir_name.strip_suffix(&format!("-round-{}", self.number));
        let dir_name = dir.unwrap_or(&stored.dir_name).to_owned();
        TargetSpec { name: self.target.to_owned(), dir_name, ..stored.clone() }
    }
}
