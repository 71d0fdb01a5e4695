//! The processes of one test, according to /proc.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use multibeam_e2e::{Program, Scratch, send_signal, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// A process that belongs to a test, because its environment contains the test's directory.
#[derive(Clone, Debug)]
pub(crate) struct Process {
    /// Its id.
    pub(crate) pid: i32,
    /// Its arguments.
    pub(crate) args: Vec<String>,
    environment: Vec<u8>,
}

impl Process {
    /// Sends it a signal. It may have ended already.
    pub(crate) fn signal(&self, signal: Signal) {
        let _ = send_signal(self.pid, signal);
    }

    /// Whether it belongs to a cluster.
    pub(crate) fn belongs_to(&self, cluster: &str) -> bool {
        self.has(&format!("MULTIBEAM_CLUSTER={cluster}"))
    }

    /// Whether it takes part in a run, and not in a discovery.
    fn takes_part(&self) -> bool {
        self.args.iter().any(|arg| arg.starts_with("--ginkgo.parallel.process="))
            && !self.has("MULTIBEAM_DISCOVERY=1")
    }

    fn has(&self, variable: &str) -> bool {
        self.environment.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes())
    }
}

/// The ids of all processes of this machine.
pub(crate) fn ids() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").unwrap().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn all(directory: &Path) -> Vec<Process> {
    let needle = directory.as_os_str().as_bytes();
    let mut matching = Vec::new();
    for pid in ids() {
        // Processes that have just ended or belong to other users cannot be read.
        let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        if !environment.windows(needle.len()).any(|window| window == needle) {
            continue;
        }
        let args = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        let args = args.split(|byte| *byte == 0);
        let args = args.map(|arg| String::from_utf8_lossy(arg).into_owned()).collect();
        matching.push(Process { pid, args, environment });
    }
    matching
}

/// The suite processes that take part in a run, without those of a discovery.
pub(crate) fn suites(directory: &Path) -> Vec<Process> {
    let takes_part = |process: &Process| {
        let is_suite = process.args.first().is_some_and(|name| name.contains(".test"));
        is_suite && process.takes_part()
    };
    all(directory).into_iter().filter(takes_part).collect()
}

/// The guards of suite processes that take part in a run.
pub(crate) fn guards(directory: &Path) -> Vec<Process> {
    let guards = |process: &Process| {
        process.args.get(1).is_some_and(|arg| arg == "guard") && process.takes_part()
    };
    all(directory).into_iter().filter(guards).collect()
}

/// Terminates a detached run that a failed test has left behind.
pub(crate) struct DetachedRunGuard<'a>(pub(crate) &'a Scratch);

impl Drop for DetachedRunGuard<'_> {
    fn drop(&mut self) {
        if let Some(process) = background(self.0.path()) {
            process.signal(Signal::SIGKILL);
        }
    }
}

/// The process of a detached run.
pub(crate) fn background(directory: &Path) -> Option<Process> {
    let mut all = all(directory).into_iter();
    all.find(|process| process.args.get(1).is_some_and(|arg| arg == "in-background"))
}

/// Waits until no suite process of a test is alive.
pub(crate) fn wait_for_suites_to_exit(directory: &Path) {
    wait_for("the end of all suite processes", || suites(directory).is_empty().then_some(()));
}

/// The processes that receive a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignalScope {
    Process,
    /// The process group, as from a terminal.
    Group,
    /// The process and all its descendants, as from systemd.
    Tree,
    /// The process and all its descendants, children first, as from Jenkins.
    TreeFromBelow,
}

impl SignalScope {
    /// Sends a signal to a program, which leads its process group.
    pub(crate) fn send(self, program: &Program, signal: Signal) {
        let pids = match self {
            Self::Process => vec![program.pid()],
            Self::Group => vec![-program.pid()],
            Self::Tree => tree(program.pid()),
            Self::TreeFromBelow => tree(program.pid()).into_iter().rev().collect(),
        };
        for pid in pids {
            // It may have ended already.
            let _ = kill(Pid::from_raw(pid), signal);
        }
    }
}

/// A process and all its descendants, parents first.
pub(crate) fn tree(pid: i32) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let children: String = threads
        .filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok())
        .collect();
    let descendants = children.split_whitespace().flat_map(|child| tree(child.parse().unwrap()));
    [pid].into_iter().chain(descendants).collect()
}
