//! Progress messages and warnings for the user. This crate prints nothing: the caller decides what to show.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use multibeam_kubernetes::Diagnosis;

use crate::error::{Error, Findings};

/// Work that takes less time than this, for example because of a cache, shows no progress.
const PROGRESS_DELAY: Duration = Duration::from_millis(800);

/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// When slow work is first named in a [`Notice::Step`], and how often that is repeated.
const STEP_DELAY: Duration = Duration::from_secs(5);
const STEP_INTERVAL: Duration = Duration::from_secs(30);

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
    /// The start, the continuation, or the end of slow work, for callers that cannot show live progress.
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
    /// Calls `callback` with each notice, immediately and on any thread.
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

    /// Awaits `work` as a [`Self::slow_step`].
    pub async fn with_progress<T>(&self, activity: &str, work: impl Future<Output = T>) -> T {
        let _step = self.slow_step(activity);
        work.await
    }

    /// Begins work that may be slow. If it is, notices name `activity` and the elapsed time, until the result is
    /// dropped. They come from another thread, so the work may block.
    pub fn slow_step(&self, activity: &str) -> SlowStep {
        let notices = self.clone();
        let activity = activity.to_owned();
        let started = Instant::now();
        let (end, ended) = mpsc::channel();
        let ticks = std::iter::from_fn(move || {
            let goes_on = ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout);
            goes_on.then(|| started.elapsed())
        });
        let thread = thread::Builder::new().spawn(move || notices.narrate(&activity, ticks));
        SlowStep { end, thread: thread.ok() }
    }

    /// Sends the notices of work that is still going on after each of the times in `ticks`.
    fn narrate(&self, activity: &str, ticks: impl Iterator<Item = Duration>) {
        let mut next_step = STEP_DELAY;
        for elapsed in ticks.filter(|elapsed| *elapsed >= PROGRESS_DELAY) {
            let text = format!("{activity} … {}s", elapsed.as_secs());
            self.send(Notice::Progress(&text));
            if elapsed >= next_step {
                next_step = elapsed + STEP_INTERVAL;
                self.step(text);
            }
        }
        self.send(Notice::ProgressEnded);
    }
}

/// Work that is going on. See [`Notices::slow_step`].
#[derive(Debug)]
#[must_use]
pub struct SlowStep {
    end: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Drop for SlowStep {
    fn drop(&mut self) {
        let _ = self.end.send(());
        // No notice may come after the output of the next step.
        let _ = self.thread.take().map(JoinHandle::join);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_names_slow_work_after_a_few_seconds_and_then_now_and_then() {
        let (sender, steps) = mpsc::channel();
        let notices = Notices::new(move |notice| {
            if let Notice::Step(text) = notice {
                sender.send(text.to_owned()).unwrap();
            }
        });
        notices.narrate("quick", (0..5).map(Duration::from_secs));
        notices.narrate("slow", (0..82).map(Duration::from_secs));
        assert_eq!(Vec::from_iter(steps.try_iter()), ["slow … 5s", "slow … 35s", "slow … 65s"]);
    }

    #[test]
    fn work_that_blocks_its_thread_has_progress_until_it_ends() {
        let (sender, has_ended) = mpsc::channel();
        let notices = Notices::new(move |notice| {
            sender.send(matches!(notice, Notice::ProgressEnded)).unwrap();
        });
        let step = notices.slow_step("blocking");
        assert_eq!(has_ended.recv(), Ok(false));
        drop(step);
        assert_eq!(has_ended.try_iter().last(), Some(true));
    }
}
