//! Tests calls to three scripted servers, in virtual time.

use std::sync::Mutex;

use super::*;

/// How a server treats a call.
#[derive(Clone, Copy, Debug)]
enum Behavior {
    Answers,
    Hangs,
    Fails(Code, &'static str),
    /// The connection fails after this many seconds.
    Unreachable(u64),
    BadCertificate,
}

use Behavior::{Answers, BadCertificate, Fails, Hangs, Unreachable};

const NO_LEADER: Behavior = Fails(Code::Unavailable, "no leader");

struct Group {
    replicas: Replicas,
    behaviors: Mutex<[Behavior; 3]>,
}

impl Group {
    fn new(behaviors: [Behavior; 3]) -> Self {
        let unused = tonic::transport::Endpoint::from_static("http://127.0.0.1:1");
        let servers = ["0", "1", "2"].map(|url| (url.to_owned(), unused.connect_lazy()));
        Self {
            replicas: Replicas::new("member", Endpoints::new(servers)),
            behaviors: behaviors.into(),
        }
    }

    /// Returns the number of the server that has answered.
    async fn answer(&self, server: Endpoints) -> Result<usize, Status> {
        let index: usize = server.current_url().parse().unwrap();
        let behavior = self.behaviors.lock().unwrap()[index];
        match behavior {
            Answers => Ok(index),
            Hangs => std::future::pending().await,
            Fails(code, message) => Err(Status::new(code, message)),
            Unreachable(seconds) => {
                sleep(Duration::from_secs(seconds)).await;
                Err(Status::from_error(Box::new(std::io::Error::other("no route"))))
            }
            BadCertificate => {
                let expired = rustls::Error::InvalidCertificate(rustls::CertificateError::Expired);
                Err(Status::from_error(Box::new(expired)))
            }
        }
    }

    async fn call(&self) -> Result<usize, Status> {
        self.replicas.call(|server| self.answer(server)).await
    }

    async fn try_call(&self) -> Result<usize, Status> {
        self.replicas.try_call(|server| self.answer(server)).await
    }
}

#[tokio::test(start_paused = true)]
async fn one_bad_member_costs_at_most_one_delay() {
    let refusing =
        [Code::Internal, Code::PermissionDenied, Code::Unimplemented, Code::ResourceExhausted];
    let refusing = refusing.map(|code| Fails(code, "no"));
    for bad in [Hangs, BadCertificate, Unreachable(0), Unreachable(9), NO_LEADER]
        .into_iter()
        .chain(refusing)
    {
        let (group, started) = (Group::new([bad, Answers, Answers]), Instant::now());
        assert_eq!(group.try_call().await.unwrap(), 1, "{bad:?}");
        assert_eq!(group.call().await.unwrap(), 1, "{bad:?}");
        assert!(started.elapsed() <= NEXT_SERVER_DELAY, "{bad:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_waits_for_an_election_while_the_old_leader_hangs() {
    let group = Group::new([Hangs, NO_LEADER, NO_LEADER]);
    let election = async {
        sleep(Duration::from_secs(4)).await;
        group.behaviors.lock().unwrap()[2] = Answers;
    };
    assert_eq!(tokio::join!(group.try_call(), election).0.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_outage_names_the_reason_of_each_member() {
    for (behaviors, expected) in [
        ([NO_LEADER, Hangs, NO_LEADER], "no member answers: 0, 2: no leader; 1: no answer"),
        ([Unreachable(3); 3], "no member answers: 0, 1, 2: no route"),
        ([BadCertificate; 3], "no member answers: 0, 1, 2: invalid peer certificate: Expired"),
        (
            [Fails(Code::ResourceExhausted, "full"), Unreachable(0), Unreachable(0)],
            "every member refuses: 0: full; 1, 2: no route",
        ),
    ] {
        let (group, started) = (Group::new(behaviors), Instant::now());
        assert_eq!(group.try_call().await.unwrap_err().message(), expected);
        assert!(started.elapsed() < Duration::from_secs(16), "{expected}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_outlasts_an_outage_and_shows_it_meanwhile() {
    let group = Group::new([BadCertificate; 3]);
    let repair = async {
        let outage = group.replicas.outage_changed(None).await;
        assert!(outage.unwrap().starts_with("no member answers: "));
        sleep(Duration::from_secs(3600)).await;
        group.behaviors.lock().unwrap()[1] = Answers;
    };
    assert_eq!(tokio::join!(group.call(), repair).0.unwrap(), 1);
    assert!(group.replicas.outage().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_check_ends_with_a_new_answer_or_with_an_outage_to_announce() {
    let group = Group::new([Answers; 3]);
    let checks = async {
        group.replicas.first_check().await;
        for (behavior, is_outage) in [(Answers, false), (NO_LEADER, true)] {
            *group.behaviors.lock().unwrap() = [behavior; 3];
            group.replicas.forget_checks();
            let started = Instant::now();
            group.replicas.first_check().await;
            assert!(started.elapsed() >= CHECK_INTERVAL, "{behavior:?}");
            assert_eq!(group.replicas.outage().is_some(), is_outage);
        }
    };
    tokio::select! {
        never = group.replicas.monitor(|server| group.answer(server)) => match never {},
        () = checks => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_fails_if_the_request_is_wrong_or_every_reachable_server_denies_it() {
    let missing = Group::new([Fails(Code::NotFound, "no such run"), Answers, Answers]);
    assert_eq!(missing.call().await.unwrap_err().message(), "no such run");
    let forbidden = Group::new([Fails(Code::PermissionDenied, "wrong role"); 3]);
    let error = forbidden.call().await.unwrap_err();
    assert_eq!((error.code(), error.message()), (Code::PermissionDenied, "0, 1, 2: wrong role"));

    let denies = Fails(Code::PermissionDenied, "wrong role");
    let one_down = Group::new([Unreachable(0), denies, denies]);
    assert_eq!(one_down.call().await.unwrap_err().code(), Code::PermissionDenied);
    let one_denies = Group::new([denies, NO_LEADER, NO_LEADER]);
    assert_eq!(one_denies.try_call().await.unwrap_err().code(), Code::Unavailable);
}

#[tokio::test(start_paused = true)]
async fn the_monitor_makes_any_lasting_failure_visible() {
    let group = Group::new([Fails(Code::Unimplemented, "not a member"); 3]);
    let readiness = crate::admin::Readiness::new();
    let reasons = || Vec::from_iter(readiness.unready().iter().map(ToString::to_string));
    let check = async {
        assert_eq!(reasons(), ["group: starting"]);
        sleep(Duration::from_secs(10)).await;
        assert_eq!(reasons(), ["group: no member answers: 0, 1, 2: not a member"]);
        group.behaviors.lock().unwrap()[0] = Answers;
        sleep(Duration::from_secs(10)).await;
        assert_eq!(reasons(), [""; 0]);
    };
    tokio::select! {
        never = group.replicas.monitor(|server| group.answer(server)) => match never {},
        never = group.replicas.update_readiness(readiness.latch("group")) => match never {},
        () = check => {}
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_on_a_slow_link_is_sent_once_and_is_no_outage() {
    let (group, copies) = (Group::new([Hangs, Answers, Answers]), AtomicU64::new(0));
    let upload = group.replicas.upload(2 << 20, |_| async {
        copies.fetch_add(1, Ordering::Relaxed);
        sleep(Duration::from_secs(17)).await;
        Ok(group.replicas.outage())
    });
    assert!(upload.await.unwrap().is_none());
    assert_eq!(copies.into_inner(), 1);
    let started = Instant::now();
    group.call().await.unwrap();
    assert_eq!(started.elapsed(), NEXT_SERVER_DELAY, "later calls are as impatient as before");
}
