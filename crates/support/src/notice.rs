//! Progress messages and warnings for the user. This crate prints nothing: the caller decides what to show.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::{Duration, Instant};

use multibeam_kubernetes::Diagnosis;

use crate::error::{Error, Findings};

/// Work that takes less time than this, for example because of a cache, shows no progress.
const PROGRESS_DELAY: Duration = Duration::from_millis(800);

/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// A message for the user. Texts may quote a server or a suite, including control characters.
#[derive(Debug)]
#[non_exhaustive]
pub enum Notice<'a> {
    /// A status message about current or finished work.
    Info(&'a str),
    /// Something that the user should know.
    Note(&'a str),
    /// A warning about a likely problem.
    Warning(&'a str),
    /// The start or the end of slow work, for callers that cannot show live progress.
    Step(&'a str),
    /// The progress of slow work. It replaces the previous progress message.
    Progress(&'a str),
    /// The slow work is over.
    ProgressEnded,
    /// Warnings about a file that the user wrote.
    Findings(&'a Findings),
    /// Problems found before a certified run, by cluster name.
    Clusters(Vec<(String, Diagnosis)>),
    /// An error that is reported early, because the work continues or a slow cleanup follows.
    Failure(&'a Error),
    /// The work waits for a disk that does not respond.
    Stall(&'a str),
}

/// A receiver of notices. The default discards them.
#[derive(Clone)]
pub struct Notices(Arc<dyn Fn(Notice<'_>) + Send + Sync>);

impl Notices {
    /// Calls `callback` with each notice, immediately and on the thread that does the work.
    pub fn new(callback: impl Fn(Notice<'_>) + Send + Sync + 'static) -> Self {
        Self(Arc::new(callback))
    }

    /// Passes a notice to the callback.
    pub fn send(&self, notice: Notice<'_>) {
        self.0(notice);
    }

    /// Sends a [`Notice::Info`].
    pub fn info(&self, text: impl Display) {
        self.send(Notice::Info(&text.to_string()));
    }

    /// Sends a [`Notice::Note`].
    pub fn note(&self, text: impl Display) {
        self.send(Notice::Note(&text.to_string()));
    }

    /// Sends a [`Notice::Warning`].
    pub fn warn(&self, text: impl Display) {
        self.send(Notice::Warning(&text.to_string()));
    }

    /// Sends a [`Notice::Step`].
    pub fn step(&self, text: impl Display) {
        self.send(Notice::Step(&text.to_string()));
    }

    /// Sends a [`Notice::Failure`], unless the error was already announced, and returns the error.
    pub fn announce_error(&self, error: Error) -> Error {
        if !error.is_announced() {
            self.send(Notice::Failure(&error));
        }
        error.mark_announced()
    }

    /// Awaits `work`. If it is slow, sends progress messages with `activity` and the elapsed time.
    pub async fn with_progress<T>(&self, activity: &str, work: impl Future<Output = T>) -> T {
        let (started, mut ticks) = (Instant::now(), tokio::time::interval(PROGRESS_INTERVAL));
        tokio::pin!(work);
        let result = loop {
            tokio::select! {
                result = &mut work => break result,
                _ = ticks.tick() => if started.elapsed() >= PROGRESS_DELAY {
                    self.send(Notice::Progress(&format!("{activity} … {}s", started.elapsed().as_secs())));
                },
            }
        };
        self.send(Notice::ProgressEnded);
        result
    }
}

impl Default for Notices {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl fmt::Debug for Notices {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Notices")
    }
}
