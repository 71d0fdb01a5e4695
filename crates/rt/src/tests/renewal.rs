//! Tests certificate rotation without a restart.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use tokio::net::TcpListener;
use tonic::Status;
use tonic::transport::Channel;

use crate::admin::Readiness;
use crate::identity::{Identity, Role};
use crate::metrics::Metrics;
use crate::tasks::TaskGroup;
use crate::tests::echo::Echo;
use crate::tls::{Credentials, PemFiles, Security, TlsError};
use crate::{limits, pki};

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// Two CAs, and the directory with the files in use.
struct CertificateDir {
    _dir: tempfile::TempDir,
    old: PathBuf,
    new: PathBuf,
    live: PathBuf,
}

impl CertificateDir {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let [old, new, live] = ["old", "new", "live"].map(|name| dir.path().join(name));
        pki::make_ca(&old, YEAR).unwrap();
        pki::make_ca(&new, YEAR).unwrap();
        fs::create_dir(&live).unwrap();
        Self { _dir: dir, old, new, live }
    }

    /// The paths from which `party` loads its credentials.
    fn files(&self, party: &str) -> PemFiles {
        let file = |kind| self.live.join(format!("{party}.{kind}"));
        PemFiles { authority: file("ca"), certificate: file("pem"), key: file("key") }
    }

    /// Gives `party` a new certificate from the CA in `ca_dir`.
    fn issue(&self, party: &str, ca_dir: &Path, role: Role, name: &str) {
        let identity = Identity { role, name: name.to_owned() };
        for extension in ["pem", "key"] {
            let _ = fs::remove_file(ca_dir.join(format!("{role}-{name}.{extension}")));
        }
        let hosts = ["localhost".to_owned()];
        let issued = pki::issue(ca_dir, &identity, &hosts, YEAR).unwrap();
        let files = self.files(party);
        fs::copy(issued.certificate, files.certificate).unwrap();
        fs::copy(issued.key, files.key).unwrap();
    }

    /// Makes `party` trust these CAs.
    fn trust(&self, party: &str, ca_dirs: &[&Path]) {
        let read = |dir: &&Path| fs::read_to_string(dir.join(pki::AUTHORITY_CERTIFICATE)).unwrap();
        let bundle: String = ca_dirs.iter().map(read).collect();
        fs::write(self.files(party).authority, bundle).unwrap();
    }

    fn credentials(&self, party: &str) -> Credentials {
        Credentials::read(&self.files(party)).unwrap()
    }
}

async fn serve(group: &TaskGroup, credentials: &Credentials) -> SocketAddr {
    let security = Security::MutualTls(credentials.clone());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = security
        .server()
        .layer(crate::tests::echo::rules())
        .add_service(Echo::default().server())
        .serve_with_incoming(security.incoming(listener));
    group.spawner().spawn("server", async move { server.await.unwrap() });
    address
}

/// A client whose first call makes a new connection.
fn connect(credentials: &Credentials, address: SocketAddr) -> LedgerClient<Channel> {
    let security = Security::MutualTls(credentials.clone());
    let url = format!("https://localhost:{}", address.port());
    LedgerClient::new(security.channel(&url).unwrap())
}

async fn report(client: &mut LedgerClient<Channel>) -> Result<(), Status> {
    client.report(wire::ReportRequest::default()).await.map(|_| ())
}

#[tokio::test]
async fn a_ca_is_replaced_without_a_restart() {
    let certs = CertificateDir::new();
    let (old, new) = (certs.old.as_path(), certs.new.as_path());
    certs.issue("server", old, Role::Aggregator, "a");
    certs.issue("early", old, Role::Worker, "blue");
    certs.issue("late", old, Role::Worker, "blue");
    for party in ["server", "early", "late"] {
        certs.trust(party, &[old]);
    }
    let [server, early, late] = ["server", "early", "late"].map(|party| certs.credentials(party));
    let group = TaskGroup::new();
    let address = serve(&group, &server).await;
    let mut long_lived = connect(&late, address);
    report(&mut long_lived).await.unwrap();

    // First, all parties trust both CAs.
    for (party, credentials) in [("server", &server), ("early", &early), ("late", &late)] {
        certs.trust(party, &[old, new]);
        assert!(credentials.renew().unwrap());
    }
    report(&mut connect(&late, address)).await.unwrap();
    // Then certificates are replaced one by one, servers and clients in any order.
    certs.issue("early", new, Role::Worker, "blue");
    assert!(early.renew().unwrap());
    report(&mut connect(&early, address)).await.unwrap();
    certs.issue("server", new, Role::Aggregator, "a");
    assert!(server.renew().unwrap());
    for credentials in [&early, &late] {
        report(&mut connect(credentials, address)).await.unwrap();
    }
    // Finally, the old CA is removed.
    let mut trusted = connect(&early, address);
    report(&mut trusted).await.unwrap();
    certs.trust("server", &[new]);
    assert!(server.renew().unwrap());
    report(&mut connect(&early, address)).await.unwrap();
    // The client of the old CA is refused, even when it tries to resume a TLS session, and its open connections are
    // closed.
    report(&mut connect(&late, address)).await.unwrap_err();
    report(&mut long_lived).await.unwrap_err();
    report(&mut trusted).await.unwrap();
    assert_eq!((server.renewals(), early.renewals(), late.renewals()), (3, 2, 1));
}

#[tokio::test]
async fn mismatched_files_are_ignored_until_they_match() {
    let certs = CertificateDir::new();
    let (old, new) = (certs.old.as_path(), certs.new.as_path());
    for (party, role) in [("server", Role::Aggregator), ("client", Role::Worker)] {
        certs.issue(party, old, role, "a");
        certs.trust(party, &[old]);
    }
    let (server, client) = (certs.credentials("server"), certs.credentials("client"));
    let metrics = Metrics::new("multibeam-test", "1.2.3");
    metrics.register(|registry| server.register(registry));
    let counts = || {
        let samples = crate::tests::openmetrics::parse(&metrics.encode());
        assert!(samples["multibeam_tls_certificate_not_after_timestamp_seconds"] > 1.7e9);
        ["renewals", "renewal_errors"]
            .map(|counter| samples[&format!("multibeam_tls_{counter}_total")])
    };
    let group = TaskGroup::new();
    let address = serve(&group, &server).await;
    let files = certs.files("server");
    let original_key = fs::read(&files.key).unwrap();

    fs::write(&files.key, "half a k").unwrap();
    for _ in 0..3 {
        assert!(matches!(server.renew(), Err(TlsError::Pem { .. })));
        report(&mut connect(&client, address)).await.unwrap();
    }
    assert_eq!(counts(), [0.0, 1.0], "one mistake is counted once");
    fs::remove_file(&files.key).unwrap();
    assert!(matches!(server.renew(), Err(TlsError::Read { .. })));
    // A certificate and matching key from an untrusted CA.
    certs.issue("server", new, Role::Aggregator, "a");
    assert!(matches!(server.renew(), Err(TlsError::NotValid { .. })));
    // A certificate for another identity.
    certs.issue("server", old, Role::Aggregator, "b");
    let error = server.renew().unwrap_err();
    assert!(matches!(error, TlsError::OtherHolder { .. }));
    assert!(error.to_string().contains("now that of aggregator b, expected aggregator a"));
    report(&mut connect(&client, address)).await.unwrap();
    assert_eq!(counts(), [0.0, 4.0]);

    // The certificate arrives before its key.
    certs.issue("server", old, Role::Aggregator, "a");
    let key = fs::read(&files.key).unwrap();
    fs::write(&files.key, original_key).unwrap();
    assert!(matches!(server.renew(), Err(TlsError::KeyMismatch { .. })));
    fs::write(&files.key, key).unwrap();
    assert!(server.renew().unwrap());
    assert!(!server.renew().unwrap(), "nothing has changed since");
    report(&mut connect(&client, address)).await.unwrap();
    assert_eq!(counts(), [1.0, 5.0]);
}

#[tokio::test(start_paused = true)]
async fn changed_files_are_reloaded_automatically() {
    let certs = CertificateDir::new();
    let old = certs.old.as_path();
    certs.issue("server", old, Role::Aggregator, "a");
    certs.trust("server", &[old]);
    let server = certs.credentials("server");
    let group = TaskGroup::new();
    server.spawn_reloader(&group.spawner());
    tokio::time::sleep(limits::CERTIFICATE_INTERVAL * 2).await;
    assert_eq!(server.renewals(), 0);
    certs.issue("server", old, Role::Aggregator, "a");
    tokio::time::sleep(limits::CERTIFICATE_INTERVAL * 2).await;
    assert_eq!(server.renewals(), 1);
    assert_eq!(group.shutdown(limits::DRAIN_GRACE).await, Ok(Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn the_holder_of_an_expired_certificate_is_not_ready_until_it_is_replaced() {
    let certs = CertificateDir::new();
    let old = certs.old.as_path();
    let identity = Identity { role: Role::Worker, name: "w".to_owned() };
    let files = pki::issue(old, &identity, &[], YEAR / 4).unwrap();
    let worker = Credentials::read(&files).unwrap();
    let (group, readiness) = (TaskGroup::new(), Readiness::new());
    let in_half_a_year = || SystemTime::now() + YEAR / 2;
    worker.spawn_reloader(&group.spawner());
    worker.watch_expiry(&group.spawner(), readiness.latch("certificate"), in_half_a_year);
    tokio::time::sleep(limits::CERTIFICATE_INTERVAL * 2).await;
    let reasons: Vec<_> = readiness.unready().into_iter().map(|part| part.reason).collect();
    assert_eq!(reasons, [format!("a certificate in {} has expired", files.certificate.display())]);

    certs.issue("worker", old, Role::Worker, "w");
    tokio::time::sleep(limits::CERTIFICATE_INTERVAL * 3).await;
    assert!(readiness.unready().is_empty());
    assert_eq!(group.shutdown(limits::DRAIN_GRACE).await, Ok(Vec::new()));
}

#[test]
fn a_chain_expires_with_the_first_certificate_that_peers_need() {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};

    let params = |name: &str, last_year| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
    };
    let [root_key, middle_key, key] = [(); 3].map(|()| KeyPair::generate().unwrap());
    let (root, mut leaf) = (params("root", 4000), params("leaf", 3003));
    leaf.is_ca = IsCa::NoCa;
    leaf.subject_alt_names = vec![SanType::URI("multibeam://role/user/name/a".try_into().unwrap())];
    let leaf = leaf.signed_by(&key, &Issuer::new(params("middle", 4000), &middle_key)).unwrap();
    let files_dir = CertificateDir::new();
    let files = files_dir.files("user");
    fs::write(&files.authority, root.self_signed(&root_key).unwrap().pem()).unwrap();
    fs::write(&files.key, key.serialize_pem()).unwrap();
    let root = Issuer::new(root, root_key);
    let middle = |year: &i32| params("middle", *year).signed_by(&middle_key, &root).unwrap().pem();
    for (middle_years, expected) in
        [(&[3001][..], 3001), (&[3004], 3003), (&[3001, 3002], 3002), (&[3002, 3001], 3002)]
    {
        let middles: String = middle_years.iter().map(middle).collect();
        fs::write(&files.certificate, leaf.pem() + &middles).unwrap();
        let expected = rcgen::date_time_ymd(expected, 1, 1).unix_timestamp().unsigned_abs();
        assert_eq!(files_dir.credentials("user").not_after(), expected, "{middle_years:?}");
    }
}

#[test]
fn an_oversized_pem_file_is_rejected() {
    let certs = CertificateDir::new();
    let old = certs.old.as_path();
    certs.issue("server", old, Role::Aggregator, "a");
    certs.trust("server", &[old]);
    let files = PemFiles { key: "/dev/zero".into(), ..certs.files("server") };
    assert!(matches!(Credentials::read(&files), Err(TlsError::TooLarge { .. })));
}
