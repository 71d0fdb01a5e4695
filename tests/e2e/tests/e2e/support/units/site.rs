//! Hosts that are set up as docs/operations.md says. Each has its own directory and address.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use multibeam_e2e::{Program, Scratch, loopback, program_path};
use nix::sys::signal::Signal;

use super::unit::Unit;
use crate::support::admin;

/// The service of a host.
pub(crate) struct Service<'a> {
    role: &'static str,
    /// The name of its file in deploy/systemd.
    unit: &'static str,
    /// The instance: the part after the `@`.
    instance: String,
    /// The name in its certificate.
    holder: String,
    /// The prefix of its files in /etc/multibeam.
    file_prefix: String,
    /// The suite of a worker.
    suite: Option<&'a Path>,
    /// Further files for /etc/multibeam.
    extra_files: &'a [(String, PathBuf)],
}

impl<'a> Service<'a> {
    /// The member of the ledger with this number.
    pub(crate) fn aggregator(node: u64) -> Self {
        Self {
            role: "aggregator",
            unit: "multibeam-aggregator@.service",
            instance: node.to_string(),
            holder: node.to_string(),
            file_prefix: "aggregator".to_owned(),
            suite: None,
            extra_files: &[],
        }
    }

    /// The coordinator with this name.
    pub(crate) fn coordinator(name: &str) -> Self {
        Self {
            role: "coordinator",
            unit: "multibeam-coordinator.service",
            instance: String::new(),
            holder: name.to_owned(),
            file_prefix: "coordinator".to_owned(),
            suite: None,
            extra_files: &[],
        }
    }

    /// The nightly job, which the timer starts. `extra_files` contains its run file.
    pub(crate) fn nightly(extra_files: &'a [(String, PathBuf)]) -> Self {
        Self {
            role: "user",
            unit: "multibeam-nightly.service",
            instance: String::new(),
            holder: "nightly".to_owned(),
            file_prefix: "nightly".to_owned(),
            suite: None,
            extra_files,
        }
    }

    /// A worker of a cluster.
    pub(crate) fn worker(
        cluster: &str,
        suite: &'a Path,
        extra_files: &'a [(String, PathBuf)],
    ) -> Self {
        Self {
            role: "worker",
            unit: "multibeam-worker@.service",
            instance: cluster.to_owned(),
            holder: cluster.to_owned(),
            file_prefix: format!("worker-{cluster}"),
            suite: Some(suite),
            extra_files,
        }
    }
}

/// A unit on a host.
pub(crate) struct InstalledUnit {
    unit: Unit,
    /// The address of its admin endpoints.
    admin: String,
    /// The suite of a worker.
    pub(crate) suite: Option<PathBuf>,
    program: Option<Program>,
}

/// All hosts.
pub(crate) struct Site {
    pub(crate) scratch: Scratch,
    /// The addresses that replace the host names in the examples.
    addresses: BTreeMap<String, String>,
    host_count: u32,
}

impl Site {
    /// A site with these hosts, whose names are in the example environment files.
    pub(crate) fn new(names: &[&str]) -> Self {
        let scratch = Scratch::new();
        let _ = scratch.run(["pki", "ca"]).expect(0);
        let addresses = names.iter().map(|name| ((*name).to_owned(), loopback())).collect();
        Self { scratch, addresses, host_count: 0 }
    }

    /// The address of a named host.
    pub(crate) fn address(&self, name: &str) -> &str {
        &self.addresses[name]
    }

    /// Installs a service on a host, with its binary, unit, environment, certificate, and other files. The files from
    /// deploy/systemd are unchanged except for addresses, and for names that must be unique to a host.
    pub(crate) fn install(&mut self, name: Option<&str>, service: &Service<'_>) -> InstalledUnit {
        let address = name.map_or_else(loopback, |name| self.addresses[name].clone());
        self.host_count += 1;
        let host = self.scratch.path().join(format!("host-{}", self.host_count));
        link(&program_path(), &host.join("usr/local/bin/multibeam"));
        let (etc, units) = (host.join("etc/multibeam"), host.join("etc/systemd/system"));
        fs::create_dir_all(&etc).unwrap();
        fs::create_dir_all(&units).unwrap();

        let Service { role, holder, file_prefix: files, .. } = service;
        let issue = ["pki", "issue", role, "--name", holder, "--host", &address];
        let _ = self.scratch.run(issue).expect(0);
        let pki = self.scratch.path().join("pki");
        fs::copy(pki.join("ca.pem"), etc.join("ca.pem")).unwrap();
        for kind in ["pem", "key"] {
            let issued = pki.join(format!("{role}-{holder}.{kind}"));
            fs::copy(issued, etc.join(format!("{files}.{kind}"))).unwrap();
        }
        let environment = self.environment(service, &address);
        fs::write(etc.join(format!("{files}.env")), &environment).unwrap();
        let suite = service.suite.map(|suite| {
            let path = host.join(variable(&environment, "SUITE").unwrap().trim_start_matches('/'));
            link(suite, &path);
            path
        });
        for (name, from) in service.extra_files {
            fs::copy(from, etc.join(name)).unwrap();
        }

        let unit = units.join(service.unit);
        fs::copy(systemd_dir().join(service.unit), &unit).unwrap();
        let admin = variable(&environment, "ADMIN").unwrap_or_default().to_owned();
        let unit = Unit::read(&host, &unit, &service.instance);
        InstalledUnit { unit, admin, suite, program: None }
    }

    /// The example environment of a service, with the addresses of this site.
    fn environment(&self, service: &Service<'_>, address: &str) -> String {
        let stem = service.unit.trim_start_matches("multibeam-").split(['@', '.']).next().unwrap();
        let example = systemd_dir().join(format!("{stem}.env"));
        let mut text = fs::read_to_string(example).unwrap();
        for (name, address) in &self.addresses {
            text = text.replace(&format!("{name}.example.com"), address);
        }
        assert!(!text.contains("example.com"), "a host is not of this site: {text}");
        // All hosts are this machine.
        text = text.replace("0.0.0.0", address).replace("=127.0.0.1:", &format!("={address}:"));
        text.replace("NAME=coordinator-1", &format!("NAME={}", service.holder))
    }
}

impl InstalledUnit {
    /// `systemctl start`.
    pub(crate) fn start(&mut self) {
        assert!(self.program.is_none());
        self.program = Some(Program::start(self.unit.start()));
    }

    /// `systemctl start` of a unit that ends by itself. Returns what it has printed.
    pub(crate) fn run(&self) -> String {
        Program::start(self.unit.start()).wait().expect(0).stdout
    }

    /// `systemctl reload`.
    pub(crate) fn reload(&self) {
        self.program.as_ref().unwrap().signal(Signal::SIGHUP);
    }

    /// `systemctl stop`. The service must end by itself, with a status that means that it need not be
    /// restarted.
    pub(crate) fn stop(&mut self) {
        let program = self.program.take().unwrap();
        program.signal(Signal::SIGTERM);
        let _ = program.wait().expect(0);
    }

    /// Whether the service's `/ready` endpoint succeeds.
    pub(crate) fn is_ready(&self) -> bool {
        self.admin_get("/ready").is_ok()
    }

    /// Fetches an admin endpoint. Returns the body if the status is 200.
    pub(crate) fn admin_get(&self, path: &str) -> Result<String, String> {
        admin::get(&self.admin, path)
    }

    /// Waits until the service reports that it is not ready because of `reason`.
    pub(crate) fn wait_until_unready(&self, reason: &str) {
        admin::wait_until_unready(&self.admin, reason);
    }

    /// Waits until it is ready.
    pub(crate) fn wait_until_ready(&self) {
        admin::wait_until_ready(&self.admin);
    }
}

fn systemd_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/systemd")
}

fn link(from: &Path, to: &Path) {
    fs::create_dir_all(to.parent().unwrap()).unwrap();
    symlink(from, to).unwrap();
}

fn variable<'a>(environment: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = environment.lines();
    lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}
