//! Showing the events of a run, and turning signals into requests to it.

use std::io;
use std::time::Duration;

use multibeam_files::READER_GONE;
use multibeam_model::status::RunStatus;
use multibeam_pages::short;
use multibeam_rt::drain::Debounce;
use multibeam_runner::{Control, Event, Handle};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::cancels::{Cancels, Heard};
use super::last_line::LastLine;
use crate::error::{CliError, Exit};
use crate::terminal::{OutputError, Style, now};
use crate::view::{Look, PlainView, View};

/// How often the view is drawn.
const TICK: Duration = Duration::from_millis(200);

/// After how many seconds the clean-up after a stop is first mentioned, and how often from then on.
const TEARDOWN_NOTE_FIRST: u64 = 2;
const TEARDOWN_NOTE_EVERY: u64 = 10;

/// The end of a command that nobody reads any more, while its run goes on. Success would be taken for the verdict.
const UNWATCHED: CliError = CliError::Printed(Exit(READER_GONE));

/// What Ctrl-C does.
#[derive(Debug)]
enum CtrlC {
    /// It ends a run that has not started.
    Aborts,
    /// It stops the run, which this command resumes. A second one cancels the run, and a third one kills what is left.
    Stops(String),
    /// It cancels the run; a second one kills what is left.
    Cancels,
    /// It stops watching; the run goes on.
    Leaves,
}

/// Waits for a step before the start of a run. A signal stops that run.
pub(crate) async fn stop_on_signal<T>(
    signals: &mut Option<Signals>,
    control: &Control,
    step: impl Future<Output = T>,
) -> T {
    let mut step = Box::pin(step);
    loop {
        tokio::select! {
            biased;
            Some(_) = async { Some(signals.as_mut()?.next().await) } => control.stop(),
            done = &mut step => return done,
        }
    }
}

/// Shows a run that this program has started, and gives what comes of it.
///
/// # Errors
/// When the run fails, or the output cannot be written.
pub(crate) async fn follow<T>(
    mut handle: Handle<T>,
    signals: Option<Signals>,
    look: Look,
    last: &mut LastLine,
) -> Result<T, CliError> {
    if let Err(error) = show(&mut handle, signals, look, CtrlC::Aborts, last).await {
        let error = error.print_now();
        handle.control().leave();
        let _ = handle.finish().await;
        return Err(error);
    }
    Ok(handle.finish().await?)
}

/// Shows a run of another program until it ends or the user leaves, and gives its last status.
///
/// # Errors
/// When the run cannot be watched, or the output cannot be written.
pub(super) async fn look_on(
    mut handle: Handle<RunStatus>,
    look: Look,
    last: &mut LastLine,
) -> Result<RunStatus, CliError> {
    match show(&mut handle, None, look, CtrlC::Leaves, last).await? {
        Shown::ToTheEnd => Ok(handle.finish().await?),
        Shown::UntilLeft => Ok(handle.status().clone()),
    }
}

enum Shown {
    ToTheEnd,
    UntilLeft,
}

/// Without `signals`, they end the program as usual until something has started.
async fn show<T>(
    handle: &mut Handle<T>,
    mut signals: Option<Signals>,
    look: Look,
    mut ctrl_c: CtrlC,
    last: &mut LastLine,
) -> Result<Shown, CliError> {
    let nowhere = || -> Box<dyn View> { Box::new(PlainView::new(io::sink(), Style::PLAIN)) };
    let output = |error: io::Error| CliError::from(OutputError(error));
    let (control, mut view) = (handle.control(), nowhere());
    // Ctrl-C also ends a reader such as `tee`, so a run may be stopping before its first signal is seen.
    let (mut is_stopping, mut has_had_signal, mut has_ended) = (false, false, false);
    let mut stopping_for = Duration::ZERO;
    let mut debounce = Debounce::default();
    let mut cancels = Cancels::new(control.clone());
    let mut tick = tokio::time::interval(TICK);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let shown = tokio::select! {
            event = handle.next_event() => match event {
                None => return Ok(Shown::ToTheEnd),
                Some(Event::Starting { resume }) => {
                    ctrl_c = CtrlC::Stops(resume);
                    Ok(())
                }
                Some(Event::Following) => {
                    signals = Some(signals.map_or_else(Signals::new, Ok)?);
                    view = look.view();
                    if let CtrlC::Aborts = ctrl_c {
                        ctrl_c = CtrlC::Cancels;
                    }
                    match &ctrl_c {
                        CtrlC::Stops(resume) if is_stopping => view.stopping(resume),
                        _ => Ok(()),
                    }
                }
                Some(event) if look.json && last.takes(&event) => Ok(()),
                Some(Event::Snapshot(_)) => view.update(handle.status(), None),
                Some(Event::Run(event)) => view.update(handle.status(), Some(&event)),
                Some(Event::Reconnecting) => {
                    view.note("lost the coordinator; looking for the active one")
                }
                Some(Event::Stopping { elapsed, limit }) => {
                    stopping_for = elapsed;
                    match &ctrl_c {
                        CtrlC::Stops(resume) if !std::mem::replace(&mut is_stopping, true) => view.stopping(resume),
                        _ if elapsed.as_secs() % TEARDOWN_NOTE_EVERY == TEARDOWN_NOTE_FIRST => {
                            view.note(&format!("the suite is cleaning up: {} of at most {}", short(elapsed), short(limit)))
                        }
                        _ => Ok(()),
                    }
                }
                Some(Event::Stopped) => view.stopped(handle.status(), now()),
                Some(Event::Ended) => {
                    has_ended = true;
                    std::mem::replace(&mut view, nowhere()).finish(handle.status())
                }
                Some(_) => Ok(()),
            },
            _ = tick.tick() => view.tick(handle.status(), now()),
            Some(asked) = async { Some(signals.as_mut()?.next().await) } => {
                if asked == Asked::Hangup {
                    // Writing to the terminal would fail.
                    view = nowhere();
                }
                match &ctrl_c {
                    _ if !debounce.counts() => Ok(()),
                    // The results are written, but nothing more is waited for.
                    _ if has_ended => {
                        control.stop();
                        Ok(())
                    }
                    CtrlC::Aborts => {
                        (is_stopping, has_had_signal) = (true, true);
                        control.stop();
                        Ok(())
                    }
                    CtrlC::Leaves => {
                        view.finish(handle.status()).map_err(output)?;
                        return Ok(Shown::UntilLeft);
                    }
                    // The run continues without this program.
                    CtrlC::Cancels if asked == Asked::Hangup => return Err(UNWATCHED),
                    CtrlC::Stops(resume) if !has_had_signal && (stopping_for.is_zero() || asked != Asked::Terminate) => {
                        (is_stopping, has_had_signal) = (true, true);
                        control.stop();
                        view.stopping(resume)
                    }
                    CtrlC::Stops(_) if asked == Asked::Hangup => Ok(()),
                    // CI systems send SIGKILL next, and the reports have to be written before that.
                    CtrlC::Stops(_) if asked == Asked::Terminate => {
                        control.cut_short();
                        view.note("killing the suite without waiting for its clean-up")
                    }
                    CtrlC::Stops(_) | CtrlC::Cancels => view.note(cancels.press()),
                }
            }
            heard = cancels.next(), if !has_ended => match heard {
                Heard::Note(text) => view.note(&text),
                Heard::End(error) => {
                    // The error matters more than the view.
                    let _ = view.finish(handle.status());
                    return Err(error.into());
                }
            }
        };
        match shown.map_err(output) {
            Err(CliError::Unread) if has_ended => {}
            Err(CliError::Unread) if matches!(ctrl_c, CtrlC::Stops(_)) => {
                view = nowhere();
                if !std::mem::replace(&mut is_stopping, true) {
                    control.stop();
                }
            }
            Err(CliError::Unread) => return Err(UNWATCHED),
            shown => shown?,
        }
    }
}

/// What asks this program to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM, from a service manager or a CI system.
    Terminate,
    /// The terminal is gone.
    Hangup,
}

/// Everything that asks this program to end.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// Missing if the program was started with `nohup`.
    hangup: Option<Signal>,
}

/// The field of a process's status with the signals that it ignores.
const IGNORED: &str = "SigIgn:";

impl Signals {
    pub(crate) fn new() -> Result<Self, CliError> {
        let listen = |kind| {
            signal(kind).map_err(|error| {
                CliError::environment(format!("cannot listen for signals: {error}"))
            })
        };
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let hangup = (!ignores_hangup(&status)).then(|| listen(SignalKind::hangup()));
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            hangup: hangup.transpose()?,
        })
    }

    async fn next(&mut self) -> Asked {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => Asked::Interrupt,
            _ = self.terminate.recv() => Asked::Terminate,
            _ = hangup => Asked::Hangup,
        }
    }
}

/// Whether a process ignores the end of its terminal, according to its status.
fn ignores_hangup(status: &str) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix(IGNORED));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    // SIGHUP is the first signal.
    mask.is_some_and(|mask| mask & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nohup_is_respected() {
        assert!(ignores_hangup("Name:\tmultibeam\nSigIgn:\t0000000000001001\nSigCgt:\t0\n"));
        assert!(!ignores_hangup("SigIgn:\t0000000000001000\nSigCgt:\t0000000000000001\n"));
        assert!(!ignores_hangup(""));
    }
}
