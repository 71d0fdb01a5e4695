//! Keeps the released names of renamed methods working.

use std::collections::BTreeMap;

use multibeam_model::GroupId;
use multibeam_model::TargetId;

use crate::Scheduler;

impl Scheduler {
    /// Gives a target's parallel groups their turns: a group does not begin while one with a lower number waits
    /// and could begin instead. Groups that are not listed have 0. This has no effect after
    /// [`Input::TargetPrepared`].
    pub fn set_turns(&mut self, target: TargetId, priorities: BTreeMap<GroupId, u32>) {
        self.set_priorities(target, priorities)
    }
}
