//! The possible outcomes of specs, suite processes, targets, and runs.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The name in reports for a suite process that failed outside of its specs and suite nodes.
pub const SUITE_PROCESS: &str = "suite process";

/// Ginkgo's final state of a spec or suite node (`types.SpecState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SpecState {
    /// The spec ran and passed.
    Passed,
    /// The spec was not selected, did not start, or called `Skip()`.
    Skipped,
    /// The spec's author marked it pending.
    Pending,
    /// An assertion failed.
    Failed,
    /// The spec panicked.
    Panicked,
    /// A signal, or the loss of its process, ended it.
    Interrupted,
    /// `AbortSuite()` or another process's fail-fast ended it.
    Aborted,
    /// A timeout ended the spec.
    TimedOut,
}

impl SpecState {
    /// Ginkgo's `SpecStateFailureStates`: every state that makes a suite fail.
    pub fn is_failure(self) -> bool {
        matches!(
            self,
            Self::Failed | Self::Panicked | Self::Interrupted | Self::Aborted | Self::TimedOut
        )
    }

    /// The word Ginkgo uses in its JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Skipped => "skipped",
            Self::Pending => "pending",
            Self::Failed => "failed",
            Self::Panicked => "panicked",
            Self::Interrupted => "interrupted",
            Self::Aborted => "aborted",
            Self::TimedOut => "timedout",
        }
    }

    /// Parses a state from Ginkgo's JSON. Returns `None` for the zero value and unknown states.
    pub fn from_word(word: &str) -> Option<Self> {
        Some(match word {
            "passed" => Self::Passed,
            "skipped" => Self::Skipped,
            "pending" => Self::Pending,
            "failed" => Self::Failed,
            "panicked" => Self::Panicked,
            "interrupted" => Self::Interrupted,
            "aborted" => Self::Aborted,
            "timedout" => Self::TimedOut,
            _ => return None,
        })
    }
}

impl fmt::Display for SpecState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// How a suite process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessEnd {
    /// The process exited by itself with this status.
    Exit(i32),
    /// This signal killed the process.
    Signal(i32),
    /// The guard process that supervises the suite killed it, because the worker had lost its lease.
    LeaseExpired,
    /// The process could not be started.
    NotStarted,
}

impl ProcessEnd {
    /// Termination by SIGINT, which is how processes end when their worker shuts down.
    pub const INTERRUPTED: Self = Self::Signal(2);
}

impl fmt::Display for ProcessEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exit(code) => write!(f, "exit status {code}"),
            Self::Signal(signal) => write!(f, "killed by signal {signal}"),
            Self::LeaseExpired => f.write_str("killed because its worker lost its lease"),
            Self::NotStarted => f.write_str("could not be started"),
        }
    }
}

/// Why an attempt (one execution of a group of specs) was lost. A loss is not a test result, so the group gets another
/// attempt, up to a limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", rename_all_fields = "camelCase")]
pub enum LossCause {
    /// The attempt's suite process died.
    ProcessDied {
        /// How the process ended.
        end: ProcessEnd,
        /// The last few lines that the process wrote, apart from output that Ginkgo captured for a spec.
        last_output: String,
    },
    /// The attempt's worker sent no heartbeat for longer than its lease plus a safety margin.
    WorkerLost {
        /// The worker.
        worker: String,
    },
    /// The attempt failed while the cluster's API server was unreachable or rejected the credentials.
    ClusterLost {
        /// The cluster's name.
        cluster: String,
    },
    /// The attempt ran longer than the run file's `specTimeout` allows and did not react to an interrupt.
    Hung {
        /// The limit that applied, in milliseconds.
        limit_ms: u64,
    },
    /// The run was stopped by force.
    Killed,
}

impl LossCause {
    /// Describes the cause without the suite's own output, which may contain anything, for logs and traces.
    pub fn summary(&self) -> String {
        match self {
            Self::ProcessDied { end, .. } => format!("its suite process died ({end})"),
            other => other.to_string(),
        }
    }
}

impl fmt::Display for LossCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ProcessDied { end, last_output } => {
                write!(f, "its suite process died ({end})")?;
                match last_output.trim() {
                    "" => Ok(()),
                    text => write!(f, "; last output: {text}"),
                }
            }
            Self::WorkerLost { worker } => write!(f, "its worker {worker} was lost"),
            Self::ClusterLost { cluster } => {
                write!(
                    f,
                    "the API server of cluster {cluster} did not answer, or refused the login"
                )
            }
            Self::Hung { limit_ms } => {
                let secs = limit_ms / 1000;
                write!(f, "it ran longer than {secs} s and did not react to an interrupt")
            }
            Self::Killed => f.write_str("the run was stopped by force"),
        }
    }
}

/// Why specs were not run. A later variant takes precedence over an earlier one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotRunCause {
    /// A spec failed and the run file says `failFast`.
    FailFast,
    /// The suite asked for the end of the run with `AbortSuite()`.
    Aborted,
    /// The before-suite failed on every cluster; the text names them.
    BeforeSuiteFailed(String),
    /// No worker, or no usable cluster, was left for longer than the limit; the text says more.
    NoCluster(String),
    /// The suite did something that Multibeam cannot shard. The text says what, and what to do.
    Refused(String),
    /// The run was cancelled.
    Cancelled,
}

impl fmt::Display for NotRunCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FailFast => f.write_str("a spec failed and failFast is set"),
            Self::Aborted => f.write_str("the suite aborted itself"),
            Self::BeforeSuiteFailed(text) => write!(f, "the before-suite failed: {text}"),
            Self::NoCluster(text) => write!(f, "no usable cluster: {text}"),
            Self::Refused(text) => f.write_str(text),
            Self::Cancelled => f.write_str("the run was cancelled"),
        }
    }
}

/// How a target or a whole run ended. Variants are ordered from best to worst, and a run has the worst verdict of its
/// targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Every selected spec and suite node passed or skipped itself.
    Passed,
    /// All ran; at least one failed.
    Failed,
    /// Not everything ran, because of a cancellation, fail-fast, or lost specs.
    Incomplete,
    /// Not everything ran, because there was no usable cluster.
    Environment,
}

impl Verdict {
    /// The documented exit status of `multibeam run`.
    pub fn exit_status(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Failed => 1,
            Self::Incomplete => 2,
            Self::Environment => 4,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Incomplete => "incomplete",
            Self::Environment => "incomplete (environment)",
        })
    }
}
