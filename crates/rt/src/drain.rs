//! How a service shuts down: it is no longer ready, accepts nothing new, finishes its work, and is stopped by
//! force if that takes too long.

use std::fmt;
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::admin::Latch;
use crate::clock;
pub use crate::compat::drain_names::*;
use crate::tasks::{TaskGroup, TaskPanicked};

/// SIGTERM and SIGINT. Once this exists, they no longer kill the process. So create it when the service is
/// ready: a service that hangs while it starts must die from the first signal.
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
    /// If the system refuses.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn new() -> std::io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Returns at the next signal.
    #[doc(hidden)]
    pub async fn recv(&mut self) -> ShutdownSignal {
        tokio::select! {
            _ = self.terminate.recv() => ShutdownSignal::Terminate,
            _ = self.interrupt.recv() => ShutdownSignal::Interrupt,
        }
    }
}

/// Tells a new signal from a copy of the last one. Wrappers such as `timeout` and `sudo` pass on a signal that the
/// terminal has already sent.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct SignalDebouncer(Option<tokio::time::Instant>);

impl SignalDebouncer {
    /// Signals within this time count as one. Nobody reads a message and reacts any faster.
    const WINDOW: Duration = Duration::from_millis(500);

    /// Whether a signal that has come just now counts.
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
    /// A second signal came.
    Hurried,
}

/// Shuts down a service after a signal: `latch` becomes unready, and the tasks are asked to drain (servers
/// close their port and answer open calls). What is left after `grace`, or at the second signal, is aborted.
/// One line in the log says how it went.
///
/// # Errors
/// If a task has panicked, during the shutdown or before. All tasks have ended then, too.
pub async fn drain(
    asked: ShutdownSignal,
    signals: &mut Signals,
    latch: &Latch,
    tasks: TaskGroup,
    grace: Duration,
) -> Result<DrainOutcome, TaskPanicked> {
    let started_us = clock::now_us();
    latch.unready(format!("draining after {asked}"));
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
