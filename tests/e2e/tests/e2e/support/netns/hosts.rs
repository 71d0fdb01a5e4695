//! The hosts of a system, their certificates, and the commands that run on them.

use std::process::Command;

use multibeam_e2e::Scratch;

use super::lab::Lab;

/// The hosts of the aggregators.
pub(crate) const AGGREGATORS: [&str; 3] = ["keep1", "keep2", "keep3"];
/// The host of an aggregator that waits to be added, as member 4.
pub(crate) const SPARE_AGGREGATOR: &str = "keep4";
/// The hosts of the coordinators. At first, the first one is active.
pub(crate) const COORDINATORS: [&str; 2] = ["serve1", "serve2"];
/// The hosts of the workers: two for each cluster. Their names start with that of the cluster.
pub(crate) const WORKERS: [&str; 4] = ["a1", "a2", "b1", "b2"];
/// The host on which users' commands run.
pub(crate) const USER: &str = "user";
/// A second such host, whose link a test can slow down.
pub(crate) const REMOTE_USER: &str = "remote";

/// What a coordinator logs when it becomes active.
pub(crate) const BECAME_ACTIVE: &str = "became the active coordinator";

/// A host for each service and user, and the directory that they share.
pub(crate) struct Hosts {
    pub(crate) lab: Lab,
    pub(crate) scratch: Scratch,
}

impl Hosts {
    /// Creates the network and the certificates; `None` if networks cannot be created here.
    pub(crate) fn new() -> Option<Self> {
        let all =
            [&AGGREGATORS[..], &COORDINATORS, &WORKERS, &[USER, REMOTE_USER, SPARE_AGGREGATOR]]
                .concat();
        let this = Self { lab: Lab::new(&all)?, scratch: Scratch::new() };
        let _ = this.scratch.run(["pki", "ca"]).expect(0);
        for host in AGGREGATORS.into_iter().chain(COORDINATORS).chain(["a1", "b1", USER]) {
            this.issue_certificate(host, &this.lab.address(host));
        }
        Some(this)
    }

    /// Gives a host a new certificate, which is valid for this address.
    pub(crate) fn issue_certificate(&self, host: &str, address: &str) {
        let (role, name) = holder(host);
        for file in certificate_files(host) {
            // There is none at first.
            let _ = std::fs::remove_file(self.scratch.path().join(file));
        }
        let mut args = vec!["pki", "issue", role, "--name", name];
        if matches!(role, "aggregator" | "coordinator") {
            args.extend(["--host", address]);
        }
        let _ = self.scratch.run(args).expect(0);
    }

    /// The URL of the service on a host.
    pub(crate) fn url(&self, host: &str) -> String {
        format!("https://{}:7400", self.lab.address(host))
    }

    /// `--FLAG URL` for each of the hosts.
    pub(crate) fn flags(&self, flag: &str, hosts: &[&str]) -> Vec<String> {
        hosts.iter().flat_map(|host| [flag.to_owned(), self.url(host)]).collect()
    }

    /// The directory in which the service of a host keeps its data.
    pub(crate) fn data_dir(&self, host: &str) -> std::path::PathBuf {
        self.scratch.path().join(format!("data-{host}"))
    }

    /// The service of a host, still to be wrapped by [`Lab`]. A worker offers this many processes.
    pub(crate) fn service(&self, host: &str, processes: u32) -> Command {
        let (role, name) = holder(host);
        let listen = format!("{}:7400", self.lab.address(host));
        let mut command = self.command(host, &[role]);
        if role == "aggregator" {
            command.args(["--node", member_number(host), "--listen", &listen]);
            command.arg("--data").arg(self.data_dir(host));
            if host == SPARE_AGGREGATOR {
                command.args(["--join", "--address", &self.url(host)]);
                return command;
            }
            for (index, member) in (1..).zip(AGGREGATORS) {
                command.args(["--member", &format!("{index}={}", self.url(member))]);
            }
            return command;
        }
        if COORDINATORS.contains(&host) {
            command.args(["--name", host, "--listen", &listen]);
        } else {
            command.args(["--cluster", name, "--processes", &processes.to_string()]);
            command.arg("--data").arg(self.data_dir(host));
            command.args(self.flags("--coordinator", &COORDINATORS));
        }
        command.args(self.flags("--aggregator", &AGGREGATORS));
        command
    }

    /// A user's command that talks to the coordinators from a host.
    pub(crate) fn client(&self, host: &str, args: &[&str]) -> Command {
        let mut command = self.command(USER, args);
        self.lab.on_host(host, command.args(self.flags("--endpoint", &COORDINATORS)))
    }

    /// An operator's command that talks to these aggregators, with the certificate of one of them.
    pub(crate) fn operator(&self, aggregators: &[&str], args: &[&str]) -> Command {
        let mut command = self.command(SPARE_AGGREGATOR, args);
        self.lab.on_host(USER, command.args(self.flags("--aggregator", aggregators)))
    }

    /// A command with the certificate of a host.
    pub(super) fn command(&self, host: &str, args: &[&str]) -> Command {
        let [cert, key] = certificate_files(host);
        let mut command = self.scratch.multibeam(args);
        command.args(["--ca", "pki/ca.pem", "--cert", &cert, "--key", &key]);
        command
    }
}

/// The number of the aggregator on a host.
pub(crate) fn member_number(host: &str) -> &str {
    &host[host.len() - 1..]
}

/// The role and the name in the certificate of a host. The workers of a cluster share one.
fn holder(host: &str) -> (&'static str, &str) {
    match host {
        _ if AGGREGATORS.contains(&host) || host == SPARE_AGGREGATOR => ("aggregator", host),
        _ if COORDINATORS.contains(&host) => ("coordinator", host),
        _ if WORKERS.contains(&host) => ("worker", &host[..1]),
        _ => ("user", host),
    }
}

fn certificate_files(host: &str) -> [String; 2] {
    let (role, name) = holder(host);
    ["pem", "key"].map(|extension| format!("pki/{role}-{name}.{extension}"))
}
