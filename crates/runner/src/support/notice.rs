//! What the user should know while something is done. This crate prints nothing: the front end decides what to show.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::{Duration, Instant};

use multibeam_kubernetes::Diagnosis;

use crate::support::error::{Error, Findings};

/// Work that takes less time than this, for example because of a cache, shows no progress.
const PROGRESS_DELAY: Duration = Duration::from_millis(800);

/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// Something for the user. Texts may repeat what a server or a suite has said, control characters included.
#[derive(Debug)]
#[non_exhaustive]
pub enum Notice<'a> {
    /// What is being done, or was done.
    Info(&'a str),
    /// Something that the user should know.
    Note(&'a str),
    /// Something is probably not as the user wants it.
    Warning(&'a str),
    /// The beginning or the end of slow work, for front ends that cannot show its progress.
    Step(&'a str),
    /// How far slow work is. This replaces the last one.
    Progress(&'a str),
    /// The slow work is over.
    ProgressEnded,
    /// Warnings about a file that the user wrote.
    Findings(&'a Findings),
    /// What is wrong with clusters before a certified run, by their names.
    Clusters(Vec<(String, Diagnosis)>),
    /// An error that the work goes on after, or that is followed by a clean-up that may take long.
    Failure(&'a Error),
    /// The work waits for a disk that does not respond.
    Stall(&'a str),
}

/// Takes notices. By default they are dropped.
#[derive(Clone)]
pub struct Notices(Arc<dyn Fn(Notice<'_>) + Send + Sync>);

// === impl Notices ===

impl Notices {
    /// Gives each notice to a function, at once and on whichever thread does the work.
    pub fn new(callback: impl Fn(Notice<'_>) + Send + Sync + 'static) -> Self {
        Self(Arc::new(callback))
    }

    /// Passes a notice to the front end.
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

    /// Sends a [`Notice::Failure`], unless that was done before, and gives the error back.
    #[must_use]
    pub fn announce(&self, error: Error) -> Error {
        if !error.is_announced() {
            self.send(Notice::Failure(&error));
        }
        error.mark_announced()
    }

    /// Waits for some work. If it is slow, its progress says what it is and how long it has taken.
    pub async fn while_waiting<T>(&self, activity: &str, work: impl Future<Output = T>) -> T {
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
