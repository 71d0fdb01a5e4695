//! Hosts and a router between them, each in a network namespace. Nothing leaves this machine, and the
//! addresses, links, and rules only exist within the namespaces.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, Stdio};
use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering};

use multibeam_e2e::wait_for;
use multibeam_fixtures::skip;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::availability::{run, why_unavailable};
use super::fault::{self, Fault};
use crate::support::processes::ids;

/// The names of all namespaces start with this, followed by the id of the process that created them.
const PREFIX: &str = "mblab-";

/// A test locks this file while it creates its network. `ip netns` creates its directory when it is first used, and
/// that fails if two processes do it at once.
const LOCK_FILE: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/netns.lock");

/// If this variable is `required`, a test that cannot create networks fails instead of being skipped, so that
/// a machine that should run these tests does not silently skip them.
const REQUIRED_VARIABLE: &str = "MULTIBEAM_NETWORK_TESTS";

/// A network for one test. When this is dropped, it is removed, and everything that runs in it is killed.
#[derive(Debug)]
pub(crate) struct Lab {
    name: String,
    hosts: Vec<&'static str>,
}

/// The prefix for the namespaces of this process.
pub(super) fn own_prefix() -> String {
    format!("{PREFIX}{}-", std::process::id())
}

impl Lab {
    /// A network with these hosts. If networks cannot be created here, returns `None` and prints why.
    ///
    /// # Panics
    /// If networks are required, but cannot be created.
    pub(crate) fn new(hosts: &[&'static str]) -> Option<Self> {
        static LABS: AtomicU32 = AtomicU32::new(1);
        static LEFTOVERS: Once = Once::new();
        let lock = File::create(LOCK_FILE).unwrap();
        lock.lock().unwrap();
        if let Some(obstacle) = why_unavailable() {
            skip(&format!("network namespaces cannot be used here: {obstacle}"), REQUIRED_VARIABLE);
            return None;
        }
        LEFTOVERS.call_once(remove_leftovers);
        let name = format!("{}{}-", own_prefix(), LABS.fetch_add(1, Ordering::Relaxed));
        let lab = Self { name, hosts: hosts.to_vec() };
        lab.build();
        Some(lab)
    }

    fn build(&self) {
        let router = self.namespace("router");
        let names =
            [router.clone()].into_iter().chain(self.hosts.iter().map(|h| self.namespace(h)));
        let add: String = names.map(|name| format!("netns add {name}\n")).collect();
        run_or_panic(&["ip", "-batch", "-"], &add);
        let mut links = String::new();
        for (subnet, host) in (1..).zip(&self.hosts) {
            let namespace = self.namespace(host);
            links += &format!("link add to{subnet} type veth peer name wire netns {namespace}\n");
            links += &format!("addr add 10.99.{subnet}.1/30 dev to{subnet}\n");
            links += &format!("link set to{subnet} up\n");
        }
        run_or_panic(&["ip", "-n", &router, "-batch", "-"], &links);
        for (subnet, host) in (1..).zip(&self.hosts) {
            let link = format!(
                "link set lo up\naddr add 10.99.{subnet}.2/30 dev wire\nlink set wire up\n\
                 route add default via 10.99.{subnet}.1\n"
            );
            run_or_panic(&["ip", "-n", &self.namespace(host), "-batch", "-"], &link);
        }
        let forward = "echo 1 > /proc/sys/net/ipv4/ip_forward";
        run_or_panic(&["ip", "netns", "exec", &router, "sh", "-c", forward], "");
        self.set_faults(&[]);
    }

    fn namespace(&self, host: &str) -> String {
        format!("{}{host}", self.name)
    }

    /// The address of a host.
    pub(crate) fn address(&self, host: &str) -> String {
        format!("10.99.{}.2", self.subnet(host))
    }

    fn subnet(&self, host: &str) -> usize {
        let index = self.hosts.iter().position(|name| *name == host);
        index.unwrap_or_else(|| panic!("no host {host}")) + 1
    }

    /// Wraps a command so that it runs in the namespace of a host.
    pub(crate) fn on_host(&self, host: &str, command: &Command) -> Command {
        self.wrap(host, &[], command)
    }

    /// Wraps a command so that it runs on a host as in a pod: as process 1, and with the name of the host. It becomes
    /// the only child of the process that is started.
    pub(crate) fn in_pod(&self, host: &str, command: &Command) -> Command {
        let unshare = ["unshare", "--pid", "--uts", "--mount-proc", "--kill-child"];
        let set_name = ["sh", "-c", r#"hostname "$0" && exec "$@""#, host];
        self.wrap(host, &[&unshare[..], &set_name].concat(), command)
    }

    fn wrap(&self, host: &str, wrapper: &[&str], command: &Command) -> Command {
        let mut wrapped = Command::new("ip");
        wrapped.args(["netns", "exec", &self.namespace(host)]).args(wrapper).stdin(Stdio::null());
        wrapped.arg(command.get_program()).args(command.get_args());
        if let Some(directory) = command.get_current_dir() {
            wrapped.current_dir(directory);
        }
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => wrapped.env(name, value),
                None => wrapped.env_remove(name),
            };
        }
        wrapped
    }

    /// Sets exactly these faults.
    pub(crate) fn set_faults(&self, faults: &[Fault<'_>]) {
        let script = fault::script(faults, &|host| self.address(host));
        run_or_panic(
            &["ip", "netns", "exec", &self.namespace("router"), "nft", "-f", "-"],
            &script,
        );
    }

    /// Limits what a host receives to a rate such as `1mbit`. The router queues the rest, and loses nothing.
    pub(crate) fn limit_download(&self, host: &str, rate: &str) {
        let link = self.subnet(host);
        let queue =
            format!("qdisc replace dev to{link} root tbf rate {rate} burst 32k limit 16m\n");
        run_or_panic(&["tc", "-n", &self.namespace("router"), "-batch", "-"], &queue);
    }

    /// The processes on a host.
    pub(crate) fn processes(&self, host: &str) -> Vec<i32> {
        processes(&self.namespace(host))
    }

    /// Kills everything on a host.
    pub(crate) fn kill_all(&self, host: &str) {
        kill_all(&self.namespace(host));
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        for host in &self.hosts {
            remove(&self.namespace(host));
        }
        remove(&self.namespace("router"));
    }
}

/// Runs a command, and panics if it fails.
fn run_or_panic(args: &[&str], input: &str) {
    if let Err(error) = run(args, input) {
        panic!("{error}\n{input}");
    }
}

/// The processes in a namespace, like `ip netns pids`. Tests poll this, so it spawns no command.
fn processes(namespace: &str) -> Vec<i32> {
    let identity = |path: String| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let Some(namespace_id) = identity(format!("/run/netns/{namespace}")) else { return Vec::new() };
    ids().filter(|pid| identity(format!("/proc/{pid}/ns/net")) == Some(namespace_id)).collect()
}

fn kill_all(namespace: &str) {
    // Killed processes may have started others just before.
    wait_for("the end of all processes on a host", || {
        let left = processes(namespace);
        for pid in &left {
            let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
        }
        left.is_empty().then_some(())
    });
}

/// Removes a namespace. Its processes have to be killed first, or it would continue to exist without a name.
fn remove(namespace: &str) {
    for pid in processes(namespace) {
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
    let _ = run(&["ip", "netns", "del", namespace], "");
}

/// Removes the namespaces of test programs that were killed.
fn remove_leftovers() {
    let listed = run(&["ip", "netns", "list"], "").unwrap_or_default();
    // Some names are followed by a number.
    for name in listed.lines().filter_map(|line| line.split(' ').next()) {
        let creator = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
        let creator = creator.and_then(|creator| creator.parse::<i32>().ok());
        if creator.is_some_and(|creator| kill(Pid::from_raw(creator), None).is_err()) {
            remove(name);
        }
    }
}
