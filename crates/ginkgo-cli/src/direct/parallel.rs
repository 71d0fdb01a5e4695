//! Runs a Ginkgo suite in several processes, as `ginkgo -p` does. This module handles the processes and their RPC
//! connections. The [`ParallelSession`] decides the answers to their requests, and merges their reports.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, TryStreamExt as _};
use multibeam_files::output::Stderr;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::protocol::rpc::{Call, Codec, NewerFieldsPolicy};
use multibeam_ginkgo::protocol::{
    Answer, Message, MessageError, PeerProtocol, Request, carries_report,
};
use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::report::GoTime;
use multibeam_redact::SecretCleaner;
use multibeam_support::clock;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_worker::{RpcConnection, StderrPipe};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use super::filter::OutputFilter;
use super::output::LATE_OUTPUT_TIMEOUT;
use super::session::{ParallelSession, ProcessExit, SessionResult};
use super::single::single_entry_report;
use super::suite_cache::SuiteCache;
use crate::binary::read_stamped_entrypoint;
use crate::children::ChildProcesses;
use crate::context::{GinkgoCliContext, palette_from_args};
use crate::suite::{NO_TESTS_WARNING, SuiteExit, SuiteInvocation, take_console_settings};

/// How often the console is updated.
const REFRESH_INTERVAL: Duration = Duration::from_millis(25);

/// A spec's report is truncated beyond this size, and a process's final report beyond a quarter of it.
const MAX_REPORT_BYTES: usize = 2 << 30;

/// How much of a process's uncaptured output (output that is in no spec report) is kept, counted from the end.
const MAX_OUTPUT_BYTES: usize = 1 << 20;

/// The file with the durations of the last run.
const TIMINGS_FILE: &str = "timings.json";

/// State shared by the console and the connections of all processes.
struct ServerState {
    session: Mutex<ParallelSession>,
    /// Wakes held requests when a process has made progress.
    progress: watch::Sender<()>,
    filter: OutputFilter,
}

impl ServerState {
    fn session(&self) -> MutexGuard<'_, ParallelSession> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs a suite. As under `ginkgo`, its process 1 writes the report files.
pub(crate) async fn run(
    suite: &SuiteInvocation<'_>,
    context: &mut GinkgoCliContext<'_>,
) -> Result<SuiteExit, Error> {
    let started_at = Instant::now();
    let filter = OutputFilter::new(suite);
    let cache = SuiteCache::new(suite, &filter, &context.notices);
    let settings = take_console_settings(&mut suite.args.clone())?;
    let session = ParallelSession::new(
        suite.processes,
        settings,
        palette_from_args(&suite.args),
        cache.load(TIMINGS_FILE),
    );
    let progress = watch::Sender::new(());
    let shared =
        Arc::new(ServerState { session: Mutex::new(session), progress, filter: filter.clone() });
    let exits = run_processes(suite, &shared, context).await?;
    let session_result = shared.session().finish().or_fail(ErrorKind::Environment)?;
    context.print(shared.session().take_console_output());

    let has_succeeded =
        session_result.as_ref().map(|session_result| session_result.report.suite().suite_succeeded);
    print_outputs(&exits, has_succeeded, &shared.filter);
    let failed_exit = exits.iter().find(|exit| !exit.outcome().has_passed);
    if let Some(SessionResult {
        report,
        dialect,
        needs_report_files,
        lost_process_messages,
        timings,
    }) = &session_result
    {
        print_error(lost_process_messages.as_bytes());
        if *needs_report_files {
            for (format, path) in &suite.report_paths() {
                format.write(path, report, *dialect)?;
            }
        }
        shared.filter.redact_reports(suite)?;
        timings.iter().for_each(|timings| cache.save(TIMINGS_FILE, timings));
    }
    if let Some(exit) = failed_exit
        && has_succeeded != Some(false)
    {
        cache.write_and_announce_html(
            &single_entry_report(false, exit.status, &exit.output, started_at.elapsed()),
            context,
        );
    } else if let Some(session_result) = &session_result {
        cache.write_and_announce_html(&session_result.report, context);
    }
    Ok(SuiteExit {
        has_passed: failed_exit.is_none() && has_succeeded != Some(false),
        has_programmatic_focus: exits.iter().any(|exit| exit.outcome().has_programmatic_focus),
        has_no_tests: exits.iter().any(|exit| exit.has_no_tests),
    })
}

/// The coverage profiles that the processes of a suite write.
pub(crate) fn coverage_profile_paths(suite: &SuiteInvocation<'_>) -> Vec<PathBuf> {
    let profile = |number: u32| {
        Some(suite.coverage_profile.as_ref()?.with_added_extension(number.to_string()))
    };
    (1..=suite.processes).filter_map(profile).collect()
}

/// Starts the processes, and shows their console until all have ended.
async fn run_processes(
    suite: &SuiteInvocation<'_>,
    shared: &Arc<ServerState>,
    context: &mut GinkgoCliContext<'_>,
) -> Result<Vec<ProcessExit>, Error> {
    let mut commands = Vec::new();
    let mut output_pipes = Vec::new();
    let listener =
        TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.or_fail(ErrorKind::Environment)?;
    let host = listener.local_addr().or_fail(ErrorKind::Environment)?;
    let skip_go_tests = skip_go_tests_argument(suite);
    for number in 1..=suite.processes {
        let skip_go_tests = if number > 1 { skip_go_tests.clone() } else { None };
        let prepared = prepare_command(suite, number, host, skip_go_tests);
        let (command, output) = prepared.or_fail(ErrorKind::Environment)?;
        commands.push(command);
        output_pipes.push(output);
    }
    let mut server = JoinSet::new();
    let mut processes = Vec::new();
    let mut statuses = Vec::new();
    let mut children = ChildProcesses::start(commands, context.interrupts.clone())?;
    let mut awaited_processes = BTreeMap::new();
    for (index, (pid, output)) in children.pids().zip(output_pipes).enumerate() {
        let (sender, status) = watch::channel(None);
        statuses.push(sender);
        let shared = Arc::clone(shared);
        let pid = pid.as_raw();
        let process = ProcessHandler {
            index,
            pid,
            shared,
            protocol: PeerProtocol::default(),
            stderr_pipe: StderrPipe::default(),
        };
        let (sender, new_client) = oneshot::channel();
        awaited_processes.insert(index as i64 + 1, sender);
        processes.push(process.serve_until_exit(new_client, output, status));
    }
    // One task serves all processes, so that no call has to wake a second thread.
    server.spawn(FuturesUnordered::from_iter(processes).try_collect());
    server.spawn(async { Err(route_connections(listener, awaited_processes).await) });
    let mut refresh = tokio::time::interval(REFRESH_INTERVAL);
    loop {
        tokio::select! {
            exit = children.next_exit() => {
                let (index, status) = exit?;
                statuses[index].send_replace(Some(status));
            }
            Some(exits) = server.join_next() => return exits.or_fail(ErrorKind::Environment)?,
            _ = refresh.tick() => {
                let text = shared.session().take_console_output();
                context.print(text);
            }
        }
    }
}

/// The command of a process, and the pipe with its output.
fn prepare_command(
    suite: &SuiteInvocation<'_>,
    number: u32,
    host: SocketAddr,
    extra_arg: Option<String>,
) -> io::Result<(Command, pipe::Receiver)> {
    let (reader, writer) = io::pipe()?;
    let mut process_args = vec![format!("--ginkgo.parallel.host={host}")];
    process_args
        .extend(suite.coverage_argument(&format!(".{number}")).into_iter().chain(extra_arg));
    let mut command = suite.command(number, process_args);
    command.stdout(writer.try_clone()?).stderr(writer);
    if std::env::var_os("GINKGO_PARALLEL_PROTOCOL").is_some_and(|protocol| protocol == "HTTP") {
        command.env_remove("GINKGO_PARALLEL_PROTOCOL");
    }
    Ok((command, pipe::Receiver::from_owned_fd(reader.into())?))
}

/// A connection, and its unanswered `SuiteWillBegin` call with that call's body.
struct NewClient(RpcConnection, Call, Bytes);

/// Routes each connection to the handler for its process number. Routing is needed because all processes must connect
/// to the same port: some suites use the server's address as the ID of their run. Returns only on error.
async fn route_connections(
    listener: TcpListener,
    mut awaited_processes: BTreeMap<i64, oneshot::Sender<NewClient>>,
) -> Error {
    let mut clients =
        RpcConnection::clients(listener).map(await_process_number).buffer_unordered(usize::MAX);
    while !awaited_processes.is_empty() {
        match clients.next().await {
            Some(Ok(Some((number, new_client)))) => {
                // The process may have ended.
                let _ = awaited_processes
                    .remove(&number)
                    .map(|process| process.send(new_client).is_ok());
            }
            Some(Err(error)) => return unknown_protocol_error(error),
            _ => {}
        }
    }
    drop(clients);
    std::future::pending().await
}

/// Waits for a client's `SuiteWillBegin` call, which has its process number. Earlier calls can only be abort polls, and
/// are acknowledged.
async fn await_process_number(client: TcpStream) -> Result<Option<(i64, NewClient)>, MessageError> {
    let mut connection =
        RpcConnection::new(client, Codec::new(MAX_REPORT_BYTES, NewerFieldsPolicy::Always));
    while let Some((call, body)) = connection.next_call().await? {
        let message = PeerProtocol::default().read(call.method, call.path, body.bytes.clone())?;
        if let Message::Request(Request::SuiteWillBegin(suite)) = message {
            return Ok(Some((
                suite.header.suite_config.parallel_process,
                NewClient(connection, call, body.bytes),
            )));
        }
        connection.answer(call, Answer::Ok).await?;
    }
    Ok(None)
}

/// The `--test.run` argument that makes a process skip plain Go tests, leaving them to process 1, if the project's
/// `ginkgo` would do so.
fn skip_go_tests_argument(suite: &SuiteInvocation<'_>) -> Option<String> {
    let filters = take_flag_values(
        &mut suite.args.clone(),
        &["test.run", "test.skip", "test.bench", "test.fuzz"],
    );
    let runs_go_tests_everywhere =
        std::env::var_os("GINKGO_RUN_GO_TESTS_ON_ALL_PROCS").is_some_and(|value| !value.is_empty());
    let find_entrypoint = || {
        if suite.package.binary.is_some() {
            read_stamped_entrypoint(suite.binary)
        } else {
            suite.package.entrypoint_test()
        }
    };
    let test = (filters.is_empty() && !runs_go_tests_everywhere).then(find_entrypoint)??;
    Some(format!("--test.run=^{test}$"))
}

/// Prints a process's uncaptured output on standard error if the process failed without a reported failure, if the
/// output has a deprecation or data race warning, or if there are no reports. `has_succeeded` is the verdict of the
/// reports, or `None` if there are none.
fn print_outputs(exits: &[ProcessExit], has_succeeded: Option<bool>, filter: &OutputFilter) {
    let mut shown = Vec::new();
    for exit @ ProcessExit { status, output, .. } in exits {
        let is_unexplained = has_succeeded != Some(false) && !exit.outcome().has_passed;
        let has_warning = ["deprecated Ginkgo functionality", "WARNING: DATA RACE"]
            .iter()
            .any(|warning| output.contains(warning));
        if (is_unexplained || has_warning || has_succeeded.is_none()) && !shown.contains(&output) {
            shown.push(output);
            let title = is_unexplained
                .then(|| format!("A parallel process failed outside of its specs ({status}):\n"));
            let text = title.unwrap_or_default() + output;
            print_error(&filter.sanitize(text.as_bytes()));
        }
    }
}

fn print_error(text: &[u8]) {
    // A failure to write to standard error must not affect the run.
    let _ = Stderr.write_all(text);
}

/// The server's side of one process.
struct ProcessHandler {
    index: usize,
    pid: i32,
    shared: Arc<ServerState>,
    protocol: PeerProtocol,
    stderr_pipe: StderrPipe,
}

impl ProcessHandler {
    /// Serves the process until it has exited and all its calls are read.
    async fn serve_until_exit(
        mut self,
        new_client: oneshot::Receiver<NewClient>,
        mut pipe: pipe::Receiver,
        mut status: watch::Receiver<Option<ExitStatus>>,
    ) -> Result<ProcessExit, Error> {
        let mut uncaptured = UncapturedOutput::default();
        let (status, has_started) = {
            let mut serving = std::pin::pin!(async {
                let has_started = tokio::select! {
                    Ok(new_client) = new_client => self.serve(new_client).await.map(|()| true)?,
                    _ = status.changed() => false,
                };
                let status =
                    *status.wait_for(Option::is_some).await.or_fail(ErrorKind::Environment)?;
                Ok::<_, Error>((status, has_started))
            });
            tokio::select! {
                serving = &mut serving => serving?,
                () = uncaptured.read(&mut pipe) => serving.await?,
            }
        };
        let _ = tokio::time::timeout(LATE_OUTPUT_TIMEOUT, uncaptured.read(&mut pipe)).await;
        let has_no_tests = uncaptured.has_warned_of_no_tests && !has_started;
        let output = String::from_utf8_lossy(&uncaptured.tail).into_owned()
            + &self.stderr_pipe.take_unread();
        self.shared.filter.ci_masks().read_text(output.as_bytes());
        let exit = ProcessExit {
            status: status.expect("it was waited for"),
            output: self.shared.filter.redactor.redact(&output).into_owned(),
            has_no_tests,
            time: GoTime::from_unix_nanos(clock::now().0),
        };
        self.shared.session().on_exit(self.index, exit.clone()).or_fail(ErrorKind::Environment)?;
        self.shared.progress.send_replace(());
        Ok(exit)
    }

    /// Answers the process's calls until it disconnects. If an answer is not ready, the call is held until another
    /// process makes progress, which is faster than letting the caller poll every 50 ms.
    async fn serve(
        &mut self,
        NewClient(mut connection, call, body): NewClient,
    ) -> Result<(), Error> {
        let mut progress = self.shared.progress.subscribe();
        let mut held_call = None;
        connection.codec.omit_specs(true);
        connection.answer(call, self.answer(call, body)?).await.map_err(unknown_protocol_error)?;
        loop {
            let (call, body) = tokio::select! {
                next = connection.next_call() => match next.map_err(unknown_protocol_error)? {
                    Some((call, body)) => (call, body.bytes),
                    None => return Ok(()),
                },
                Some(call) = async { let call = held_call?; progress.changed().await.ok().map(|()| call) } => {
                    held_call = None;
                    (call, Bytes::new())
                }
            };
            // A report entry's value can be a pointer, whose target may change after the spec has ended. Only the
            // process's final report has the final value. So once a spec has report entries, stop omitting the specs
            // from that report.
            if call.path == "/did-run"
                && memchr::memmem::find(&body, b"\"ReportEntries\":").is_some()
            {
                connection.codec.omit_specs(false);
            }
            match self.answer(call, body)? {
                Answer::TooEarly => held_call = Some(call),
                answer => connection.answer(call, answer).await.map_err(unknown_protocol_error)?,
            }
        }
    }

    /// Redacts secrets from a call's body, and asks the session for the answer.
    fn answer(&mut self, call: Call, body: Bytes) -> Result<Answer, Error> {
        let filter = &self.shared.filter;
        let cleaner = SecretCleaner::new(&filter.redactor);
        let body = match call.path {
            "/emit-output" => filter.sanitize(&body).into_owned().into(),
            path if carries_report(path) => {
                filter.ci_masks().read_report(&body);
                if cleaner.has_no_secrets() {
                    body
                } else {
                    cleaner.redact_ginkgo_report(&body).into_owned().into()
                }
            }
            _ => body,
        };
        let message = self
            .protocol
            .read(call.method, call.path, body.clone())
            .map_err(unknown_protocol_error)?;
        let Message::Request(request) = message else {
            self.shared.session().on_spec_will_run(self.index, body);
            return Ok(Answer::Ok);
        };
        if matches!(request, Request::ShouldAbort) {
            // Ginkgo polls for an abort before each node. Use that moment to attach to the pipe that captures the
            // process's standard error, so that the output can be recovered if the node crashes the process.
            self.stderr_pipe.attach_to(self.pid);
        }
        let is_progress = !request.is_polled() && !matches!(request, Request::DidRun(_));
        let answer = self.shared.session().answer(self.index, request);
        if is_progress {
            self.shared.progress.send_replace(());
        }
        answer.or_fail(ErrorKind::Environment)
    }
}

fn unknown_protocol_error(error: MessageError) -> Error {
    let reason = error.explain(None);
    Error::input(format!("a suite process cannot continue: {reason}"))
}

/// A process's output outside of its reports.
#[derive(Default)]
struct UncapturedOutput {
    tail: Vec<u8>,
    has_warned_of_no_tests: bool,
}

impl UncapturedOutput {
    /// Reads until the pipe is closed. Cancel-safe.
    async fn read(&mut self, pipe: &mut pipe::Receiver) {
        while let Ok(length @ 1..) = pipe.read_buf(&mut self.tail).await {
            let recent =
                &self.tail[self.tail.len().saturating_sub(length + NO_TESTS_WARNING.len())..];
            self.has_warned_of_no_tests |=
                memchr::memmem::find(recent, NO_TESTS_WARNING.as_bytes()).is_some();
            if self.tail.len() > 2 * MAX_OUTPUT_BYTES {
                self.tail.drain(..self.tail.len() - MAX_OUTPUT_BYTES);
            }
        }
    }
}
