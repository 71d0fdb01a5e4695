//! The scheduler's main loop: an input changes the state, then a *pass* performs all actions that are due. A session is
//! one Ginkgo run on one cluster. An attempt is one execution of a group (a single spec or an Ordered container).
//!
//! No step of a pass depends on which input arrived, so no trigger can be missed. A full pass repeats these steps until
//! none of them has anything to do:
//!
//! 1. the next serial attempt starts where one has ended (`sessions`);
//! 2. expired deadlines are handled (`timers`), and unassigned clean-ups get a worker (`ends`);
//! 3. cluster availability is updated (`health`), stalled suite nodes are detected (`suite_nodes`), and processes of
//!    stopped targets and abandoned clusters are stopped (`stops`);
//! 4. sessions advance: process 1 enters its serial phase or restarts, and empty sessions close (`sessions`);
//! 5. free clusters get a session, and open sessions get more processes (`openings`);
//! 6. serial groups are redistributed to idle clusters (`policy::recall`);
//! 7. groups are assigned and taken back, and processes without work are released (`assign`);
//! 8. targets end (`targets`), and then the run.

mod assign;
mod attempts;
mod ends;
mod health;
mod inputs;
mod loads;
mod openings;
pub(crate) mod passes;
mod process_events;
mod sessions;
mod stops;
mod suite_nodes;
mod takeover;
mod targets;
mod teardown;
mod timers;

use multibeam_model::SessionId;
use multibeam_model::link::StopMode;
use multibeam_model::outcome::Verdict;

use crate::messages::Output;
use crate::state::process::StopReason;
use crate::state::run::Run;

impl Run {
    fn run_full_pass(&mut self) {
        loop {
            let output_count = self.outputs.len();
            self.pass_schedule.changed = false;
            self.start_serial_attempts();
            self.expire_timers();
            self.assign_cleanups();
            self.update_health();
            self.give_up_targets();
            self.stop_obsolete_processes();
            for id in self.session_ids() {
                self.advance_teardown(id);
                self.advance_session(id);
            }
            self.return_to_pool();
            self.open_sessions();
            self.add_processes();
            self.recall_serial_groups();
            self.assign_groups();
            self.end_targets();
            if self.outputs.len() == output_count && !self.pass_schedule.changed {
                break;
            }
        }
        // The end of the run would cut short the clean-up after its last spec.
        let is_cleaning = self.cancelled.is_none()
            && self
                .clusters
                .values()
                .filter(|cluster| cluster.is_ready())
                .flat_map(|cluster| cluster.cleanups.values())
                .any(|job| job.assignee.is_some());
        if !self.is_over
            && !is_cleaning
            && self.targets.values().all(|target| target.ended.is_some())
        {
            self.is_over = true;
            let verdicts = self.targets.values().filter_map(|target| target.ended);
            let verdict = verdicts.max().unwrap_or(Verdict::Passed);
            self.outputs.push(Output::RunEnded { verdict });
        }
    }

    fn session_ids(&self) -> Vec<SessionId> {
        self.sessions.keys().copied().collect()
    }

    /// Lets sessions that had declined further parallel groups accept them again, if their serial groups are done or no
    /// other session runs parallel groups.
    fn return_to_pool(&mut self) {
        for id in self.sessions_to_return_to_pool() {
            self.pass_schedule.changed = true;
            if let Some(session) = self.sessions.get_mut(&id) {
                session.declines_parallel_groups = false;
            }
        }
    }

    /// Stops a process 1 after its current group if idle clusters should take over some of its serial groups.
    fn recall_serial_groups(&mut self) {
        for target in self.targets.keys().copied().collect::<Vec<_>>() {
            if let Some(process) = self.process_to_recall(target) {
                self.stop_process(process, StopMode::Recall, StopReason::Recalled);
            }
        }
    }
}
