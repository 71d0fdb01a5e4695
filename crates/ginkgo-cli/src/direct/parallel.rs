//! Runs a suite in several processes, and connects each of them to the [`Session`].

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
use multibeam_files::Waiting;
use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::protocol::rpc::{Call, Codec, NewerFields};
use multibeam_ginkgo::protocol::{Answer, Message, MessageError, Peer, Request, carries_report};
use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::report::GoTime;
use multibeam_redact::Cleaner;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::{Error, ErrorKind, clock};
use multibeam_worker::internal::{Connection, ErrorPipe};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use super::filter::Filter;
use super::memory::Memory;
use super::output::LATE_OUTPUT_TIMEOUT;
use super::session::{Exit, Outcome, Session};
use super::single::whole_suite;
use crate::binary::stamped_test;
use crate::children::Children;
use crate::suite::{Ended, NO_TESTS, Suite, take_console};
use crate::surroundings::{Surroundings, palette};

/// How often the console is brought up to date.
const REFRESH: Duration = Duration::from_millis(25);

/// The report of a spec is cut beyond this size, and that of a whole process beyond a quarter of it.
const MAX_REPORT_BYTES: usize = 2 << 30;

/// How much is kept of what a process prints outside of its reports, from the end.
const MAX_OUTPUT_BYTES: usize = 1 << 20;

/// The file with the durations of the last run.
const TIMINGS: &str = "timings.json";

/// What the console and the connections of all processes share.
struct Shared {
    session: Mutex<Session>,
    /// Tells waiting requests that a process has got further.
    progress: watch::Sender<()>,
    filter: Filter,
}

impl Shared {
    fn session(&self) -> MutexGuard<'_, Session> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs a suite. As under `ginkgo`, its process 1 writes the report files.
pub(crate) async fn run(suite: &Suite<'_>, around: &mut Surroundings<'_>) -> Result<Ended, Error> {
    let began = Instant::now();
    let filter = Filter::new(suite);
    let memory = Memory::new(suite, &filter, &around.notices);
    let settings = take_console(&mut suite.args.clone())?;
    let session =
        Session::new(suite.processes, settings, palette(&suite.args), memory.load(TIMINGS));
    let progress = watch::Sender::new(());
    let shared =
        Arc::new(Shared { session: Mutex::new(session), progress, filter: filter.clone() });
    let exits = run_processes(suite, &shared, around).await?;
    let outcome = shared.session().finish().or_fail(ErrorKind::Environment)?;
    around.print(shared.session().take_text());

    let has_succeeded = outcome.as_ref().map(|outcome| outcome.report.suite().suite_succeeded);
    print_outputs(&exits, has_succeeded, &shared.filter);
    let failed = exits.iter().find(|exit| !exit.ended().has_passed);
    if let Some(Outcome { report, dialect, lacks_files, losses, timings }) = &outcome {
        print_error(losses.as_bytes());
        for (format, path) in suite.reports().iter().filter(|_| *lacks_files) {
            format.write(path, report, *dialect)?;
        }
        shared.filter.clean_reports(suite)?;
        timings.iter().for_each(|timings| memory.save(TIMINGS, timings));
    }
    match (failed.filter(|_| has_succeeded != Some(false)), &outcome) {
        (Some(exit), _) => memory
            .page_from(&whole_suite(false, exit.status, &exit.output, began.elapsed()), around),
        (None, Some(outcome)) => memory.page_from(&outcome.report, around),
        (None, None) => {}
    }
    Ok(Ended {
        has_passed: failed.is_none() && has_succeeded != Some(false),
        is_focused: exits.iter().any(|exit| exit.ended().is_focused),
        has_no_tests: exits.iter().any(|exit| exit.has_no_tests),
    })
}

/// The coverage profiles that the processes of a suite write.
pub(crate) fn profiles(suite: &Suite<'_>) -> Vec<PathBuf> {
    let profile =
        |number: u32| Some(suite.profile.as_ref()?.with_added_extension(number.to_string()));
    (1..=suite.processes).filter_map(profile).collect()
}

/// Starts the processes, and shows their console until all have ended.
async fn run_processes(
    suite: &Suite<'_>,
    shared: &Arc<Shared>,
    around: &mut Surroundings<'_>,
) -> Result<Vec<Exit>, Error> {
    let (mut commands, mut ends) = (Vec::new(), Vec::new());
    let listener =
        TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.or_fail(ErrorKind::Environment)?;
    let host = listener.local_addr().or_fail(ErrorKind::Environment)?;
    let only_specs = only_specs_argument(suite);
    for number in 1..=suite.processes {
        let prepared = prepare(suite, number, host, only_specs.clone().filter(|_| number > 1));
        let (command, output) = prepared.or_fail(ErrorKind::Environment)?;
        commands.push(command);
        ends.push(output);
    }
    let (mut server, mut processes, mut statuses) = (JoinSet::new(), Vec::new(), Vec::new());
    let mut children = Children::start(commands, around.interrupts.clone())?;
    let mut expected = BTreeMap::new();
    for (index, (pid, output)) in children.pids().zip(ends).enumerate() {
        let (sender, status) = watch::channel(None);
        statuses.push(sender);
        let (shared, pid) = (Arc::clone(shared), pid.as_raw());
        let process =
            Process { index, pid, shared, peer: Peer::default(), errors: ErrorPipe::default() };
        let (sender, arrival) = oneshot::channel();
        expected.insert(index as i64 + 1, sender);
        processes.push(process.attend(arrival, output, status));
    }
    // One task serves all processes, so that no call has to wake a second thread.
    server.spawn(FuturesUnordered::from_iter(processes).try_collect());
    server.spawn(async { Err(receive(listener, expected).await) });
    let mut refresh = tokio::time::interval(REFRESH);
    loop {
        tokio::select! {
            exit = children.next_exit() => {
                let (index, status) = exit?;
                statuses[index].send_replace(Some(status));
            }
            Some(exits) = server.join_next() => return exits.or_fail(ErrorKind::Environment)?,
            _ = refresh.tick() => {
                let text = shared.session().take_text();
                around.print(text);
            }
        }
    }
}

/// The command of a process, and the pipe with its output.
fn prepare(
    suite: &Suite<'_>,
    number: u32,
    host: SocketAddr,
    more: Option<String>,
) -> io::Result<(Command, pipe::Receiver)> {
    let (reader, writer) = io::pipe()?;
    let mut own = vec![format!("--ginkgo.parallel.host={host}")];
    own.extend(suite.profile_argument(&format!(".{number}")).into_iter().chain(more));
    let mut command = suite.command(number, own);
    command.stdout(writer.try_clone()?).stderr(writer);
    if std::env::var_os("GINKGO_PARALLEL_PROTOCOL").is_some_and(|protocol| protocol == "HTTP") {
        command.env_remove("GINKGO_PARALLEL_PROTOCOL");
    }
    Ok((command, pipe::Receiver::from_owned_fd(reader.into())?))
}

/// A connection, and the call with which its process begins the suite.
struct Arrival(Connection, Call, Bytes);

/// Hands each connection to the process with its number. All have one port, because suites take it as the name of their
/// run. This ends only with an error.
async fn receive(
    listener: TcpListener,
    mut expected: BTreeMap<i64, oneshot::Sender<Arrival>>,
) -> Error {
    let mut clients = Connection::clients(listener).map(identify).buffer_unordered(usize::MAX);
    while !expected.is_empty() {
        match clients.next().await {
            Some(Ok(Some((number, arrival)))) => {
                // The process may have ended.
                let _ = expected.remove(&number).map(|process| process.send(arrival).is_ok());
            }
            Some(Err(error)) => return unknown_protocol(error),
            _ => {}
        }
    }
    drop(clients);
    std::future::pending().await
}

/// Waits until a client tells its number. Before that, it only asks whether it has to abort.
async fn identify(client: TcpStream) -> Result<Option<(i64, Arrival)>, MessageError> {
    let mut connection = Connection::new(client, Codec::new(MAX_REPORT_BYTES, NewerFields::Always));
    while let Some((call, body)) = connection.next_call().await? {
        let message = Peer::default().read(call.method, call.path, body.bytes.clone())?;
        if let Message::Request(Request::SuiteWillBegin(suite)) = message {
            return Ok(Some((
                suite.header.suite_config.parallel_process,
                Arrival(connection, call, body.bytes),
            )));
        }
        connection.answer(call, Answer::Ok).await?;
    }
    Ok(None)
}

/// The argument that leaves the plain Go tests of a package to process 1, where the project's `ginkgo` would do so.
fn only_specs_argument(suite: &Suite<'_>) -> Option<String> {
    let filters =
        take(&mut suite.args.clone(), &["test.run", "test.skip", "test.bench", "test.fuzz"]);
    let wants_all =
        std::env::var_os("GINKGO_RUN_GO_TESTS_ON_ALL_PROCS").is_some_and(|value| !value.is_empty());
    let find = || {
        if suite.package.binary.is_some() {
            stamped_test(suite.binary)
        } else {
            suite.package.test_with_specs()
        }
    };
    let test = (filters.is_empty() && !wants_all).then(find)??;
    Some(format!("--test.run=^{test}$"))
}

/// Prints on standard error what processes have printed outside of their reports, if the console lacks something of it.
/// `has_succeeded` is the verdict of the reports, or `None` if there are none.
fn print_outputs(exits: &[Exit], has_succeeded: Option<bool>, filter: &Filter) {
    let mut shown = Vec::new();
    for exit @ Exit { status, output, .. } in exits {
        let is_unexplained = has_succeeded != Some(false) && !exit.ended().has_passed;
        let has_news = ["deprecated Ginkgo functionality", "WARNING: DATA RACE"]
            .iter()
            .any(|words| output.contains(words));
        if (is_unexplained || has_news || has_succeeded.is_none()) && !shown.contains(&output) {
            shown.push(output);
            let title = is_unexplained
                .then(|| format!("A parallel process failed outside of its specs ({status}):\n"));
            let text = title.unwrap_or_default() + output;
            print_error(&filter.output(text.as_bytes()));
        }
    }
}

fn print_error(text: &[u8]) {
    // Only the reader of the console matters.
    let _ = Waiting(io::stderr()).write_all(text);
}

/// The server's side of one process.
struct Process {
    index: usize,
    pid: i32,
    shared: Arc<Shared>,
    peer: Peer,
    errors: ErrorPipe,
}

impl Process {
    /// Serves the process until it has ended and all its calls are read.
    async fn attend(
        mut self,
        arrival: oneshot::Receiver<Arrival>,
        mut pipe: pipe::Receiver,
        mut status: watch::Receiver<Option<ExitStatus>>,
    ) -> Result<Exit, Error> {
        let mut printed = Printed::default();
        let (status, has_begun) = {
            let mut served = std::pin::pin!(async {
                let has_begun = tokio::select! {
                    Ok(arrival) = arrival => self.serve(arrival).await.map(|()| true)?,
                    _ = status.changed() => false,
                };
                let status =
                    *status.wait_for(Option::is_some).await.or_fail(ErrorKind::Environment)?;
                Ok::<_, Error>((status, has_begun))
            });
            tokio::select! {
                served = &mut served => served?,
                () = printed.read(&mut pipe) => served.await?,
            }
        };
        let _ = tokio::time::timeout(LATE_OUTPUT_TIMEOUT, printed.read(&mut pipe)).await;
        let has_no_tests = printed.has_warned_of_no_tests && !has_begun;
        let output = String::from_utf8_lossy(&printed.tail).into_owned() + &self.errors.take_rest();
        self.shared.filter.masks().read_text(output.as_bytes());
        let exit = Exit {
            status: status.expect("it was waited for"),
            output: self.shared.filter.redactor.redact(&output).into_owned(),
            has_no_tests,
            time: GoTime::from_unix_nanos(clock::now().0),
        };
        self.shared.session().exited(self.index, exit.clone()).or_fail(ErrorKind::Environment)?;
        self.shared.progress.send_replace(());
        Ok(exit)
    }

    /// Answers calls. One that comes too early is held, which is faster than letting the process ask every 50 ms.
    async fn serve(&mut self, Arrival(mut connection, call, body): Arrival) -> Result<(), Error> {
        let (mut progress, mut held) = (self.shared.progress.subscribe(), None);
        connection.codec.omit_specs(true);
        connection.answer(call, self.answer(call, body)?).await.map_err(unknown_protocol)?;
        loop {
            let (call, body) = tokio::select! {
                next = connection.next_call() => match next.map_err(unknown_protocol)? {
                    Some((call, body)) => (call, body.bytes),
                    None => return Ok(()),
                },
                Some(call) = async { let call = held?; progress.changed().await.ok().map(|()| call) } => {
                    held = None;
                    (call, Bytes::new())
                }
            };
            // The value of a report entry can be a pointer, and change after its spec has ended.
            if call.path == "/did-run"
                && memchr::memmem::find(&body, b"\"ReportEntries\":").is_some()
            {
                connection.codec.omit_specs(false);
            }
            match self.answer(call, body)? {
                Answer::TooEarly => held = Some(call),
                answer => connection.answer(call, answer).await.map_err(unknown_protocol)?,
            }
        }
    }

    fn answer(&mut self, call: Call, body: Bytes) -> Result<Answer, Error> {
        let filter = &self.shared.filter;
        let cleaner = Cleaner::new(&filter.redactor);
        let body = match call.path {
            "/emit-output" => filter.output(&body).into_owned().into(),
            path if carries_report(path) => {
                filter.masks().read_report(&body);
                if cleaner.is_idle() { body } else { cleaner.report(&body).into_owned().into() }
            }
            _ => body,
        };
        let message =
            self.peer.read(call.method, call.path, body.clone()).map_err(unknown_protocol)?;
        let Message::Request(request) = message else {
            self.shared.session().will_run(self.index, body);
            return Ok(Answer::Ok);
        };
        if matches!(request, Request::ShouldAbort) {
            // Ginkgo asks before each node.
            self.errors.follow(self.pid);
        }
        let is_progress = !request.is_polled() && !matches!(request, Request::DidRun(_));
        let answer = self.shared.session().answer(self.index, request);
        if is_progress {
            self.shared.progress.send_replace(());
        }
        answer.or_fail(ErrorKind::Environment)
    }
}

fn unknown_protocol(error: MessageError) -> Error {
    let why = error.explain(None);
    Error::input(format!("a suite process cannot continue: {why}"))
}

/// What a process prints outside of its reports.
#[derive(Default)]
struct Printed {
    tail: Vec<u8>,
    has_warned_of_no_tests: bool,
}

impl Printed {
    /// Reads until the pipe is closed. Nothing is lost if the future is dropped.
    async fn read(&mut self, pipe: &mut pipe::Receiver) {
        while let Ok(length @ 1..) = pipe.read_buf(&mut self.tail).await {
            let new = &self.tail[self.tail.len().saturating_sub(length + NO_TESTS.len())..];
            self.has_warned_of_no_tests |= memchr::memmem::find(new, NO_TESTS.as_bytes()).is_some();
            if self.tail.len() > 2 * MAX_OUTPUT_BYTES {
                self.tail.drain(..self.tail.len() - MAX_OUTPUT_BYTES);
            }
        }
    }
}
