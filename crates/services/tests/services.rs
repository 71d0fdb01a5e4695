//! An aggregator, a coordinator, and a worker start, find each other, and stop at a signal.
//!
//! A signal reaches a whole process, so each service runs in a copy of this test binary, which has its own `main`.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, ExitCode};

use libtest_mimic::{Arguments, Trial};
use multibeam_fixtures::{WAIT_TIMEOUT, loopback, wait_for};
use multibeam_proto::aggregator::v1::ListMembersRequest;
use multibeam_proto::aggregator::v1::group_client::GroupClient;
use multibeam_rt::position::{MISMATCH_HEADER, Position};
use multibeam_rt::tls::Security;
use multibeam_runs::grpc::connect;
use multibeam_services::group::AggregatorGroup;
use multibeam_services::{Addresses, aggregator, coordinator, worker};
use multibeam_support::error::Error;
use multibeam_support::location::Tls;
use multibeam_support::notice::Notices;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use tokio::runtime::Runtime;

const AGGREGATOR_PORT: u16 = 17001;
const COORDINATOR_PORT: u16 = 17002;
const ADMIN_PORT: u16 = 17003;

fn main() -> ExitCode {
    if let [_, command, role, host, admin] = &Vec::from_iter(std::env::args())[..]
        && command == "serve"
    {
        Runtime::new().unwrap().block_on(serve(role, host, admin.parse().unwrap())).unwrap();
        return ExitCode::SUCCESS;
    }
    let tests = vec![
        test("services_start_in_any_order_and_stop", services_start_in_any_order_and_stop),
        test("a_killed_aggregator_leads_again", a_killed_aggregator_leads_again),
        test(
            "an_older_copy_lacks_an_entry_at_the_same_index",
            an_older_copy_lacks_an_entry_at_the_same_index,
        ),
        test("two_workers_cannot_share_a_directory", two_workers_cannot_share_a_directory),
    ];
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

fn services_start_in_any_order_and_stop(host: &Host) {
    let mut worker = host.start("worker");
    worker.wait_for_response("/ready", "no coordinator");
    let mut services = [worker, host.start("coordinator"), host.start("aggregator")];
    for service in services.iter_mut().rev() {
        service.wait_until_ready();
        service.wait_for_response("/metrics", "multibeam_");
    }
    services.into_iter().for_each(Service::stop);
}

fn a_killed_aggregator_leads_again(host: &Host) {
    let mut killed = host.start("aggregator");
    killed.wait_until_ready();
    drop(killed);

    let mut aggregator = host.start("aggregator");
    aggregator.wait_until_ready();
    let urls = urls(&host.address, AGGREGATOR_PORT);
    let members = async { AggregatorGroup::at(&urls, &plaintext()).await?.members().await };
    let listed = Runtime::new().unwrap().block_on(members).unwrap().expect("a leader answers");
    let members = listed.members.iter().map(|member| (member.node, member.votes));
    assert_eq!(Vec::from_iter(members), [(1, true)]);
    aggregator.stop();
}

fn an_older_copy_lacks_an_entry_at_the_same_index(host: &Host) {
    let runtime = Runtime::new().unwrap();
    // The aggregator's position, for a client that relies on `known`.
    let ask = |known: Position| {
        runtime.block_on(async {
            let server = connect::endpoints(&urls(&host.address, AGGREGATOR_PORT), &plaintext());
            let mut request = tonic::Request::new(ListMembersRequest { stale: false });
            known.write(request.metadata_mut().as_mut());
            let answer = GroupClient::new(server.unwrap()).list_members(request).await?;
            Ok::<_, tonic::Status>(Position::read(answer.metadata().as_ref()).unwrap())
        })
    };
    let start_beyond = |index| {
        let aggregator = host.start("aggregator");
        let is_beyond = |now: &Position| now.ledger.is_some() && now.index > index;
        (aggregator, wait_for("a new entry", || ask(Position::default()).ok().filter(is_beyond)))
    };
    let shell = |script| {
        let status = Command::new("sh").args(["-ec", script]).current_dir(&host.dir).status();
        assert!(status.unwrap().success());
    };
    let (aggregator, copied) = start_beyond(0);
    drop(aggregator);
    shell("cp -a ledger older");
    let (aggregator, lost) = start_beyond(copied.index);
    drop(aggregator);
    shell("rm -r ledger; mv older ledger");

    let (_aggregator, now) = start_beyond(lost.index - 1);
    assert_eq!(now.ledger, lost.ledger);
    ask(copied).unwrap();
    assert!(ask(lost).unwrap_err().metadata().contains_key(MISMATCH_HEADER));
}

fn two_workers_cannot_share_a_directory(host: &Host) {
    let mut first = host.start("worker");
    first.wait_for_response("/ready", "no coordinator");
    let second = host.command("worker", "127.0.0.1:0").output().unwrap();
    assert!(!second.status.success());
    let stderr = String::from_utf8_lossy(&second.stderr);
    assert!(stderr.contains("another worker uses the directory"), "{stderr}");
}

/// A test that gets a host of its own.
fn test(name: &str, body: fn(&Host)) -> Trial {
    Trial::test(name, move || {
        body(&Host { address: loopback(), dir: tempfile::tempdir()? });
        Ok(())
    })
}

/// The loopback address and the working directory that the services of one test share.
struct Host {
    address: String,
    dir: TempDir,
}

impl Host {
    fn start(&self, role: &'static str) -> Service {
        let admin = format!("{}:{ADMIN_PORT}", loopback());
        Service { role, process: self.command(role, &admin).spawn().unwrap(), admin }
    }

    fn command(&self, role: &str, admin: &str) -> Command {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["serve", role, &self.address, admin]).current_dir(&self.dir);
        command.env("XDG_CACHE_HOME", self.dir.path());
        command
    }
}

/// The process of a service. It is killed when this is dropped.
struct Service {
    role: &'static str,
    process: Child,
    /// The address of the admin endpoints.
    admin: String,
}

impl Service {
    fn wait_until_ready(&mut self) {
        self.wait_for_response("/ready", "HTTP/1.0 200");
    }

    /// Polls an admin endpoint until the response's head or body contains `text`.
    fn wait_for_response(&mut self, path: &str, text: &str) {
        wait_for(&format!("{text:?} in {path} of the {}", self.role), || {
            assert_eq!(self.process.try_wait().unwrap(), None, "the {} has ended", self.role);
            let mut stream = TcpStream::connect(&self.admin).ok()?;
            stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).ok()?;
            let mut response = String::new();
            stream.read_to_string(&mut response).ok()?;
            response.contains(text).then_some(())
        });
    }

    /// Sends SIGTERM, and panics unless the service ends without an error.
    fn stop(mut self) {
        kill(Pid::from_raw(self.process.id().cast_signed()), Signal::SIGTERM).unwrap();
        let status = wait_for("the end of a service", || self.process.try_wait().unwrap());
        assert!(status.success(), "{}: {status}", self.role);
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Runs a service in this process, with its data in the working directory.
async fn serve(role: &str, host: &str, admin: SocketAddr) -> Result<(), Error> {
    let notices = Notices::default();
    let addresses = |port| Addresses {
        listen: SocketAddr::new(host.parse().unwrap(), port),
        file: None,
        admin: Some(admin),
    };
    match role {
        "aggregator" => {
            let settings = aggregator::Settings {
                addresses: addresses(AGGREGATOR_PORT),
                data: "ledger".into(),
                node: Some(1),
                members: Vec::new(),
                join: false,
                address: None,
                group: "test".to_owned(),
                keep_days: 0,
                tls: plaintext(),
            };
            aggregator::serve(settings, &notices, std::process::abort).await
        }
        "coordinator" => {
            let settings = coordinator::Settings {
                addresses: addresses(COORDINATOR_PORT),
                aggregator: urls(host, AGGREGATOR_PORT),
                name: None,
                take_over: false,
            };
            let signals = multibeam_services::install_signal_handlers().unwrap();
            coordinator::serve(settings, Security::Plaintext, signals, &notices, |_, _, _| {}).await
        }
        "worker" => {
            let settings = worker::Settings {
                cluster: "a".to_owned(),
                kubeconfig: None,
                context: None,
                service_account: None,
                suite: None,
                processes: 1,
                data: None,
                keep_days: 0,
                keep_gib: 0,
                coordinator: urls(host, COORDINATOR_PORT),
                aggregator: urls(host, AGGREGATOR_PORT),
                accept: None,
                patience: WAIT_TIMEOUT,
                pod: None,
                admin: Some(admin),
                tls: plaintext(),
            };
            worker::serve(settings, None, &notices).await
        }
        _ => panic!("there is no service {role}"),
    }
}

fn urls(host: &str, port: u16) -> Vec<String> {
    vec![format!("http://{host}:{port}")]
}

fn plaintext() -> Tls {
    Tls { plaintext: true, ..Tls::default() }
}
