//! Runs a suite in several processes, and connects each of them to the [`Session`].

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, SeekFrom, Write as _};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::stream::FuturesUnordered;
use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::protocol::rpc::{Call, Codec, NewerFields};
use multibeam_ginkgo::protocol::{Answer, Message, MessageError, Peer, Request, carries_report};
use multibeam_ginkgo::render::ReportSource as _;
use multibeam_ginkgo::report::GoTime;
use multibeam_redact::Cleaner;
use multibeam_runner::error::OrFail as _;
use multibeam_runner::{Error, ErrorKind, clock};
use multibeam_worker::internal::{Connection, ErrorPipe, godebug};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::filter::Filter;
use super::memory::Memory;
use super::session::{Exit, Outcome, Session};
use super::single::whole_suite;
use crate::children::Children;
use crate::suite::{Ended, NO_TESTS, Suite, take_console};
use crate::surroundings::{Surroundings, palette};

/// How often the console is brought up to date.
const REFRESH: Duration = Duration::from_millis(25);

/// The report of a spec is cut beyond this size, and that of a whole process beyond a quarter of it.
const MAX_REPORT_BYTES: usize = 2 << 30;

/// How much is read of what a process prints outside of its reports, from the end.
const MAX_OUTPUT_BYTES: u64 = 1 << 20;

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
    let (memory, began) = (Memory::new(suite, &around.notices), Instant::now());
    let settings = take_console(&mut suite.args.clone())?;
    let session =
        Session::new(suite.processes, settings, palette(&suite.args), memory.load(TIMINGS));
    let (progress, filter) = (watch::Sender::new(()), Filter::new(suite));
    let shared = Arc::new(Shared { session: Mutex::new(session), progress, filter });
    let exits = run_processes(suite, &shared, around).await?;
    let outcome = shared.session().finish().or_fail(ErrorKind::Environment)?;
    around.print(shared.session().take_text());

    let has_succeeded = outcome.as_ref().map(|outcome| outcome.report.suite().suite_succeeded);
    print_outputs(&exits, has_succeeded, &shared.filter);
    let failed = exits.iter().find(|exit| !exit.ended().has_passed);
    if let Some(Outcome { report, dialect, lacks_files, timings }) = &outcome {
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
    let profile = |number: u32| Some(suite.profile.as_ref()?.with_extension(number.to_string()));
    (1..=suite.processes).filter_map(profile).collect()
}

/// Starts the processes, and shows their console until all have ended.
async fn run_processes(
    suite: &Suite<'_>,
    shared: &Arc<Shared>,
    around: &mut Surroundings<'_>,
) -> Result<Vec<Exit>, Error> {
    let (mut commands, mut ends) = (Vec::new(), Vec::new());
    let only_specs = only_specs_argument(suite);
    for number in 1..=suite.processes {
        let prepared = prepare(suite, number, only_specs.clone().filter(|_| number > 1)).await;
        let (command, listener, output) = prepared.or_fail(ErrorKind::Environment)?;
        commands.push(command);
        ends.push((listener, output));
    }
    let (mut server, mut processes, mut statuses) = (JoinSet::new(), Vec::new(), Vec::new());
    let mut children = Children::start(commands, around.interrupts.clone())?;
    for (index, (pid, (listener, output))) in children.pids().zip(ends).enumerate() {
        let (sender, status) = watch::channel(None);
        statuses.push(sender);
        let (shared, pid) = (Arc::clone(shared), pid.as_raw());
        let process =
            Process { index, pid, shared, peer: Peer::default(), errors: ErrorPipe::default() };
        processes.push(process.attend(listener, output, status));
    }
    // One task serves all processes, so that no call has to wake a second thread.
    server.spawn(FuturesUnordered::from_iter(processes).try_collect());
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

/// The command of a process, the port that it connects to, and the nameless file that gets its output.
async fn prepare(
    suite: &Suite<'_>,
    number: u32,
    more: Option<String>,
) -> io::Result<(Command, TcpListener, File)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let output = tempfile::tempfile_in(suite.scratch)?;
    let mut own = vec![
        format!("--ginkgo.parallel.process={number}"),
        format!("--ginkgo.parallel.total={}", suite.processes),
        format!("--ginkgo.parallel.host={}", listener.local_addr()?),
    ];
    own.extend(suite.profile_argument(&format!(".{number}")).into_iter().chain(more));
    let mut command = suite.command(own);
    command.stdout(output.try_clone()?).stderr(output.try_clone()?);
    command
        .env_remove("GINKGO_PARALLEL_PROTOCOL")
        .env("GODEBUG", godebug(std::env::var_os("GODEBUG")));
    Ok((command, listener, output))
}

/// The argument that leaves the plain Go tests of a package to process 1, where the project's `ginkgo` would do so.
fn only_specs_argument(suite: &Suite<'_>) -> Option<String> {
    let filters =
        take(&mut suite.args.clone(), &["test.run", "test.skip", "test.bench", "test.fuzz"]);
    let wants_all =
        std::env::var_os("GINKGO_RUN_GO_TESTS_ON_ALL_PROCS").is_some_and(|value| !value.is_empty());
    let test = (filters.is_empty() && !wants_all).then(|| suite.package.test_with_specs())??;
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
            // A reader that is gone does not stop the tests.
            let _ = io::stderr().write_all(&filter.output(text.as_bytes()));
        }
    }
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
        listener: TcpListener,
        output: File,
        mut status: watch::Receiver<Option<ExitStatus>>,
    ) -> Result<Exit, Error> {
        let codec = Codec::new(MAX_REPORT_BYTES, NewerFields::Always);
        let has_no_tests = tokio::select! {
            connection = Connection::accept(listener, codec) => {
                self.serve(connection).await?;
                false
            }
            _ = status.changed() => warns_of_no_tests(&output).or_fail(ErrorKind::Environment)?,
        };
        let status = *status.wait_for(Option::is_some).await.or_fail(ErrorKind::Environment)?;
        let output = read_end(output).or_fail(ErrorKind::Environment)? + &self.errors.take_rest();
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
    async fn serve(&mut self, mut connection: Connection) -> Result<(), Error> {
        let (mut progress, mut held) = (self.shared.progress.subscribe(), None);
        connection.codec.omit_specs(true);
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
            path if carries_report(path) && !cleaner.is_idle() => {
                cleaner.report(&body).into_owned().into()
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
    Error::input(format!("a suite process cannot go on: {why}"))
}

/// Whether a process that has ended printed Go's warning that it has no tests.
fn warns_of_no_tests(mut output: &File) -> io::Result<bool> {
    output.rewind()?;
    for line in BufReader::new(output).split(b'\n') {
        if line?.ends_with(NO_TESTS.as_bytes()) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn read_end(mut file: File) -> io::Result<String> {
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(MAX_OUTPUT_BYTES)))?;
    let bytes = multibeam_files::read_head(file, MAX_OUTPUT_BYTES)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
