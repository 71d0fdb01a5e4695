//! Graceful service shutdown: the service becomes unready, accepts nothing new, finishes its work, and is stopped by
//! force if that takes too long.

use std::fmt;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::admin::ReadinessLatch;
use crate::clock;
use crate::tasks::{TaskGroup, TaskPanicked};

/// Handlers for SIGTERM and SIGINT. Install them first, because process 1 of a container loses the signals for which it
/// has no handler. These signals then no longer kill the process, so a slow start has to watch for them.
#[derive(Debug)]
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

/// The signal that asked a service to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShutdownSignal {
    /// Sent by service managers.
    Terminate,
    /// Ctrl-C.
    Interrupt,
}

impl fmt::Display for ShutdownSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Terminate => "SIGTERM",
            Self::Interrupt => "SIGINT",
        })
    }
}

impl Signals {
    /// Starts to handle the signals.
    ///
    /// # Errors
    /// If the signal handlers cannot be installed.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn new() -> std::io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for the next signal.
    pub async fn recv(&mut self) -> ShutdownSignal {
        tokio::select! {
            _ = self.terminate.recv() => ShutdownSignal::Terminate,
            _ = self.interrupt.recv() => ShutdownSignal::Interrupt,
        }
    }
}

/// Filters out duplicate signals. Wrappers such as `timeout` and `sudo` forward a signal that the terminal has already
/// sent.
#[derive(Debug, Default)]
pub struct SignalDebouncer(Option<tokio::time::Instant>);

impl SignalDebouncer {
    /// Signals within this time count as one. A user cannot read a message and react any faster.
    const WINDOW: Duration = Duration::from_millis(500);

    /// Records a signal, and returns false if it is a duplicate.
    pub fn is_new_signal(&mut self) -> bool {
        let is_new = self.0.is_none_or(|last| last.elapsed() >= Self::WINDOW);
        if is_new {
            self.0 = Some(tokio::time::Instant::now());
        }
        is_new
    }
}

/// How a service ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainOutcome {
    /// Everything finished in time.
    InTime,
    /// The grace period was over. These tasks were aborted.
    Forced(Vec<String>),
    /// A second signal forced the shutdown.
    Hurried,
}

/// Shuts down a service. `asked` is the signal that requested it. `latch` becomes unready, and the tasks drain (servers
/// close their port and answer open calls). Tasks still running after `grace`, or at a second signal, are aborted. The
/// outcome is logged.
///
/// # Errors
/// If a task has panicked, during the shutdown or before. Even in that case, all tasks have ended when this returns.
pub async fn drain(
    asked: ShutdownSignal,
    signals: &mut Signals,
    latch: &ReadinessLatch,
    tasks: TaskGroup,
    grace: Duration,
) -> Result<DrainOutcome, TaskPanicked> {
    let started_us = clock::now_us();
    latch.set_unready(format!("draining after {asked}"));
    // At the second signal the group is dropped, which aborts its tasks.
    let outcome = tokio::select! {
        result = tasks.shutdown(grace) => match result? {
            aborted if aborted.is_empty() => DrainOutcome::InTime,
            aborted => DrainOutcome::Forced(aborted),
        },
        _ = signals.recv() => DrainOutcome::Hurried,
    };
    let took_ms = (clock::now_us() - started_us) / 1000;
    match &outcome {
        DrainOutcome::InTime => tracing::info!(%asked, took_ms, "ended: drained in time"),
        DrainOutcome::Forced(tasks) => {
            tracing::warn!(%asked, took_ms, ?tasks, "ended: forced after the grace period");
        }
        DrainOutcome::Hurried => {
            tracing::warn!(%asked, took_ms, "ended: forced by a second signal")
        }
    }
    Ok(outcome)
}
