//! Displays a run's events, and turns signals into stop or cancel requests. A stopped run can be resumed; a cancelled
//! run is over.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use multibeam_files::{BROKEN_PIPE_EXIT_STATUS, output};
use multibeam_html::short_duration;
use multibeam_live_view::narrator::ending_activity;
use multibeam_model::status::RunStatus;
use multibeam_rt::drain::SignalDebouncer;
use multibeam_runner::{Control, Event, Handle};
use multibeam_support::notice::{Notice, Notices};
use multibeam_text::with_hint;
use procfs::process::Process;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::cancel_requests::{CancelProblem, Canceller};
use super::last_json_line::LastJsonLine;
use crate::error::{CliError, Exit};
use crate::terminal::{OutputError, Style, now, print_message};
use crate::view::{DisplayOptions, PlainView, View};

const REDRAW_INTERVAL: Duration = Duration::from_millis(200);

/// After a stop, the first note about the suite's teardown appears this many seconds later.
const TEARDOWN_NOTE_DELAY_SECS: u64 = 2;
const TEARDOWN_NOTE_INTERVAL_SECS: u64 = 10;

/// For a run on services, because Ctrl-C only stops a local run.
const CANCEL_NOTICE: &str = "Ctrl-C cancels this run, in a terminal at the second press";
const DETACH_HINT: &str =
    "to keep a run going, start it with --detach, and follow it with `multibeam attach`";

/// The error for output that is closed while the run continues. Other commands exit with 0 on a closed pipe, but here 0
/// would be mistaken for a passed run.
const OUTPUT_CLOSED: CliError = CliError::Printed(Exit(BROKEN_PIPE_EXIT_STATUS));

#[derive(Debug)]
enum CtrlCAction {
    /// Aborts a run that has not started.
    Abort,
    /// Stops the run. A second press cancels it, and a third kills the remaining specs. Holds the command that resumes
    /// the run.
    Stop(String),
    /// Cancels the run, in a terminal at the second press. A further press kills the remaining specs.
    Cancel,
    /// Closes the view. The run continues.
    Detach,
}

/// Awaits a step that precedes the start of a run. A signal during the step stops the run.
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
            output = &mut step => return output,
        }
    }
}

/// Displays a run that this process started, and returns its outcome.
///
/// # Errors
/// When the run fails, or the output cannot be written.
pub(crate) async fn follow_own_run<T>(
    mut handle: Handle<T>,
    signals: Option<Signals>,
    display: DisplayOptions,
    last_line: &mut LastJsonLine,
) -> Result<T, CliError> {
    if let Err(error) =
        event_loop(&mut handle, signals, display, CtrlCAction::Abort, last_line).await
    {
        let error = error.print_now();
        handle.control().stop_following();
        let _ = handle.finish().await;
        return Err(error);
    }
    Ok(handle.finish().await?)
}

/// Displays a run of another process until it ends or the user detaches, and returns its last status.
///
/// # Errors
/// When the run cannot be watched, or the output cannot be written.
pub(super) async fn follow_read_only(
    mut handle: Handle<RunStatus>,
    display: DisplayOptions,
    last_line: &mut LastJsonLine,
) -> Result<RunStatus, CliError> {
    match event_loop(&mut handle, None, display, CtrlCAction::Detach, last_line).await? {
        ViewExit::RunEnded => Ok(handle.finish().await?),
        ViewExit::UserDetached => Ok(handle.status().clone()),
    }
}

enum ViewExit {
    RunEnded,
    UserDetached,
}

/// Displays events and handles signals, until the run ends or the user detaches. `ctrl_c` is the initial meaning of
/// Ctrl-C, which changes once the run starts. If `signals` is `None`, signals keep their default action until the view
/// opens.
///
/// A closed output pipe (`CliError::Unread`) stops the run if Ctrl-C would stop it, and otherwise only ends the view.
async fn event_loop<T>(
    handle: &mut Handle<T>,
    mut signals: Option<Signals>,
    display: DisplayOptions,
    mut ctrl_c: CtrlCAction,
    last_line: &mut LastJsonLine,
) -> Result<ViewExit, CliError> {
    let null_view = || -> Box<dyn View> { Box::new(PlainView::new(io::sink(), Style::PLAIN)) };
    let output_error = |error: io::Error| CliError::from(OutputError(error));
    let control = handle.control();
    let mut view = null_view();
    // `is_stopping` can be true before `has_had_signal`: Ctrl-C also kills a pipe reader such as `tee`, and the closed
    // pipe may stop the run before this process sees the signal.
    let mut is_stopping = false;
    let mut has_had_signal = false;
    let mut has_ended = false;
    let mut stopping_for = Duration::ZERO;
    let mut debounce = SignalDebouncer::default();
    let mut canceller = Canceller::new(control.clone());
    let mut tick = tokio::time::interval(REDRAW_INTERVAL);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    // While the view is open, only the view may print.
    let (step_sender, mut steps) = tokio::sync::mpsc::unbounded_channel();
    let view_notices = Notices::new(move |notice| {
        if let Notice::Step(text) = notice {
            let _ = step_sender.send(text.to_owned());
        }
    });
    let mut ending = None;
    loop {
        let activity =
            if is_stopping || has_ended { None } else { ending_activity(handle.status()) };
        ending = activity.map(|text| ending.take().unwrap_or_else(|| view_notices.slow_step(text)));
        let draw_result = tokio::select! {
            Some(text) = steps.recv() => view.note(&text),
            event = handle.next_event() => match event {
                None => return Ok(ViewExit::RunEnded),
                Some(Event::Starting { resume: resume_command }) => {
                    ctrl_c = CtrlCAction::Stop(resume_command);
                    Ok(())
                }
                Some(Event::Following) => {
                    signals = Some(signals.map_or_else(Signals::new, Ok)?);
                    if let CtrlCAction::Abort = ctrl_c {
                        ctrl_c = CtrlCAction::Cancel;
                        print_message(with_hint(CANCEL_NOTICE, DETACH_HINT));
                    }
                    view = display.open_view();
                    match &ctrl_c {
                        CtrlCAction::Stop(resume_command) if is_stopping => view.stopping(resume_command),
                        _ => Ok(()),
                    }
                }
                Some(event) if display.json && last_line.hold_if_final(&event) => Ok(()),
                Some(Event::Snapshot(_)) => view.update(handle.status(), None),
                Some(Event::Run(event)) => view.update(handle.status(), Some(&event)),
                Some(Event::Reconnecting) => {
                    view.note("lost the coordinator; looking for the active one")
                }
                Some(Event::Stopping { elapsed, limit }) => {
                    stopping_for = elapsed;
                    match &ctrl_c {
                        CtrlCAction::Stop(resume_command) if !std::mem::replace(&mut is_stopping, true) => view.stopping(resume_command),
                        _ if elapsed.as_secs() % TEARDOWN_NOTE_INTERVAL_SECS == TEARDOWN_NOTE_DELAY_SECS => {
                            view.note(&format!("the suite is cleaning up: {} of at most {}", short_duration(elapsed), short_duration(limit)))
                        }
                        _ => Ok(()),
                    }
                }
                Some(Event::Stopped) => view.stopped(handle.status(), now()),
                Some(Event::Ended) => {
                    has_ended = true;
                    std::mem::replace(&mut view, null_view()).finish(handle.status())
                }
                Some(_) => Ok(()),
            },
            _ = tick.tick() => view.tick(handle.status(), now()),
            Some(received) = async { Some(signals.as_mut()?.next().await) } => {
                if received == ShutdownSignal::Hangup {
                    // The terminal was closed, so writing to it would fail.
                    view = null_view();
                }
                match &ctrl_c {
                    _ if !debounce.is_new_signal() => Ok(()),
                    // The specs have finished. Stopping now still writes the results, but skips any other waiting.
                    _ if has_ended => {
                        control.stop();
                        Ok(())
                    }
                    CtrlCAction::Abort => {
                        is_stopping = true;
                        has_had_signal = true;
                        control.stop();
                        Ok(())
                    }
                    CtrlCAction::Detach => {
                        view.finish(handle.status()).map_err(output_error)?;
                        return Ok(ViewExit::UserDetached);
                    }
                    // The run continues without this process.
                    CtrlCAction::Cancel if received == ShutdownSignal::Hangup => return Err(OUTPUT_CLOSED),
                    // A cancel cannot be undone, so a person must confirm it, as for a local run.
                    CtrlCAction::Cancel if received == ShutdownSignal::Interrupt && !has_had_signal && io::stdin().is_terminal() => {
                        has_had_signal = true;
                        view.note("the run continues; a second Ctrl-C cancels it permanently")
                    }
                    CtrlCAction::Stop(resume_command) if !has_had_signal && (stopping_for.is_zero() || received != ShutdownSignal::Terminate) => {
                        is_stopping = true;
                        has_had_signal = true;
                        control.stop();
                        view.stopping(resume_command)
                    }
                    CtrlCAction::Stop(_) if received == ShutdownSignal::Hangup => Ok(()),
                    // CI systems send SIGKILL next, and the reports have to be written before that.
                    CtrlCAction::Stop(_) if received == ShutdownSignal::Terminate => {
                        control.abort_teardown();
                        view.note("killing the suite without waiting for its clean-up")
                    }
                    CtrlCAction::Stop(_) | CtrlCAction::Cancel => view.note(canceller.handle_ctrl_c()),
                }
            }
            problem = canceller.next_problem(), if !has_ended => match problem {
                CancelProblem::Note(text) => view.note(&text),
                CancelProblem::Fatal(error) => {
                    // Ignore a failure to close the view, so that it does not hide the failed kill request.
                    let _ = view.finish(handle.status());
                    return Err(error.into());
                }
            }
        };
        match draw_result.map_err(output_error) {
            Err(CliError::Unread) if has_ended => {}
            Err(CliError::Unread) if matches!(ctrl_c, CtrlCAction::Stop(_)) => {
                view = null_view();
                if !std::mem::replace(&mut is_stopping, true) {
                    control.stop();
                }
            }
            Err(CliError::Unread) => return Err(OUTPUT_CLOSED),
            draw_result => draw_result?,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ShutdownSignal {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM, from a service manager or a CI system.
    Terminate,
    /// SIGHUP: the terminal was closed.
    Hangup,
}

/// Listeners for the shutdown signals.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// `None` if the process was started with `nohup`.
    hangup: Option<Signal>,
}

impl Signals {
    /// Starts to listen. After the first signal, the process no longer waits for an output that is stalled.
    pub(crate) fn new() -> Result<Self, CliError> {
        let mut signals = Self::listen()?;
        // This is a task, because the caller's thread may be the one that waits.
        #[allow(
            clippy::disallowed_methods,
            reason = "it has to outlive the run, and cannot panic"
        )]
        tokio::spawn(async move {
            signals.next().await;
            output::limit_waits();
        });
        Self::listen()
    }

    fn listen() -> Result<Self, CliError> {
        let listen = |kind| {
            signal(kind).map_err(|error| {
                CliError::environment(format!("cannot listen for signals: {error}"))
            })
        };
        // `nohup` makes the process ignore SIGHUP, which is the lowest bit of the mask.
        let ignored = Process::myself()
            .and_then(|process| process.status())
            .map_or(0, |status| status.sigign);
        let hangup = (ignored & 1 == 0).then(|| listen(SignalKind::hangup()));
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            hangup: hangup.transpose()?,
        })
    }

    async fn next(&mut self) -> ShutdownSignal {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => ShutdownSignal::Interrupt,
            _ = self.terminate.recv() => ShutdownSignal::Terminate,
            _ = hangup => ShutdownSignal::Hangup,
        }
    }
}
