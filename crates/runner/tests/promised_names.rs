//! Compiles the names that docs/library.md and the front pages of its four crates promise. The pages' examples are
//! compiled as documentation tests.
#![allow(unused_imports, reason = "importing a name is the check")]

use multibeam_conformance::{
    Evidence, Request, catalog, input::collect, limits, report, rules, verify,
};
use multibeam_coverage::{Store, answers, events, live, matching::Router, operations, schedule};
use multibeam_reader::{
    RunLocation, TargetRun, TargetRunStatus, Test, TestRole, discover_runs, formats, order, read,
    trend,
};
use multibeam_runner::{
    Conclusion, Control, Error, ErrorKind, Event, Handle, Notice, Outcome, Run, coverage, doctor,
    error, files, history, notice, page, plugins, run_as_guard, run_file, runs, services, shards,
    snapshot, suites,
};

#[test]
fn the_promised_methods_exist() {
    let _ =
        (Run::from_selection, Run::from_spec, Run::at, Run::start, Run::in_cluster, Run::plugins);
    let _ = (Run::notes, Run::repeat, Run::confirm_failures, |run: Run| {
        run.notices(multibeam_runner::Notices::default())
    });
    let _ = (Run::resume(None, false), Run::failures_of("run", None));
    let _ = (Handle::<Outcome>::status, Handle::<Outcome>::finish, Control::stop, Control::cancel);
    let _ = (|test: Test| test.outcome, |status| TargetRunStatus::from_outcomes(status, []));
}
