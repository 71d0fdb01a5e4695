//! Tests the graceful shutdown of a service.

use std::time::Duration;

use multibeam_fixtures::process::ran_in_child;
use nix::sys::signal::{Signal, raise};

use crate::admin::Readiness;
use crate::drain::{DrainOutcome, ShutdownSignal, Signals, drain};
use crate::tasks::TaskGroup;

const HOUR: Duration = Duration::from_secs(3600);

#[tokio::test(start_paused = true)]
async fn a_service_ends_in_time_or_by_force() {
    if ran_in_child() {
        return;
    }
    let mut signals = Signals::new().unwrap();
    let readiness = Readiness::new();
    let latch = readiness.latch("serving");

    latch.set_ready();
    let group = TaskGroup::new();
    let (drain_signal, unready) = (group.spawner().drain_signal(), readiness.clone());
    group.spawner().spawn("drains", async move {
        drain_signal.requested().await;
        assert_eq!(unready.unready()[0].to_string(), "serving: draining after SIGTERM");
        tokio::time::sleep(HOUR / 2).await;
    });
    raise(Signal::SIGTERM).unwrap();
    let signal = signals.recv().await;
    assert_eq!(signal, ShutdownSignal::Terminate);
    let drained = drain(signal, &mut signals, &latch, group, HOUR).await;
    assert_eq!(drained, Ok(DrainOutcome::InTime));

    let group = TaskGroup::new();
    group.spawner().spawn("deaf", std::future::pending());
    let drained = drain(signal, &mut signals, &latch, group, HOUR).await;
    assert_eq!(drained, Ok(DrainOutcome::Forced(vec!["deaf".to_owned()])));

    let group = TaskGroup::new();
    let stuck_task = group.spawner().spawn("deaf", std::future::pending());
    raise(Signal::SIGINT).unwrap();
    let drained = drain(signal, &mut signals, &latch, group, HOUR).await;
    assert_eq!(drained, Ok(DrainOutcome::Hurried));
    stuck_task.join().await;

    let group = TaskGroup::new();
    group.spawner().spawn("bad", async { panic!("bad") });
    let panicked = drain(signal, &mut signals, &latch, group, HOUR).await.unwrap_err();
    assert_eq!(panicked.task, "bad");
}
