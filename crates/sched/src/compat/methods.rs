//! Keeps the released names of renamed methods working.

use std::collections::BTreeMap;

use multibeam_model::GroupId;
use multibeam_model::TargetId;

use crate::Scheduler;

impl Scheduler {
    /// Sets the priorities of a target's parallel groups: a group does not start while one with a lower number could
    /// start instead. Groups that are not listed have 0. This has no effect after [`crate::Input::TargetPrepared`].
    pub fn set_turns(&mut self, target: TargetId, priorities: BTreeMap<GroupId, u32>) {
        self.set_priorities(target, priorities)
    }
}
