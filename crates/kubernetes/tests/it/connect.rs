//! Tests connecting to an API server, and each way in which it can fail.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::fake_server::{
    FakeApiServer, FakeServerAccess, Options, Reply, connect_error, long_timeouts,
};
use multibeam_kubernetes::{Cluster, ClusterError, Readiness, Timeouts, UnreachableReason};
use serde_json::json;

const TOKEN: &str = "{token: sesame-open}";

/// A socket that is bound but not listening: it refuses connections, and no other test can get its port.
fn closed_port() -> tokio::net::TcpSocket {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    socket
}

fn unreachable_reason(error: &ClusterError) -> &UnreachableReason {
    match error {
        ClusterError::Unreachable { obstacle, .. } => obstacle,
        other => panic!("not unreachable: {other}"),
    }
}

#[tokio::test]
async fn a_cluster_reports_its_identity() {
    let server = FakeApiServer::start().await;
    let cluster = Cluster::connect(&server.access(TOKEN), long_timeouts()).await.unwrap();
    let identity = cluster.identify().await.unwrap();
    assert_eq!(identity.uid, "uid-of-kube-system");
    assert_eq!(identity.git_version, "v1.36.2");
    assert_eq!(identity.platform, "linux/amd64");
    assert_eq!(identity.major_minor(), Some((1, 36)));
    assert!(
        server
            .log()
            .iter()
            .all(|request| request.authorization.as_deref() == Some("Bearer sesame-open"))
    );
    assert!(!format!("{cluster:?}").contains("sesame"));
}

#[tokio::test]
async fn one_cluster_under_two_names_has_one_uid() {
    let server = FakeApiServer::start().await;
    let by_address = Cluster::connect(&server.access(TOKEN), long_timeouts()).await.unwrap();
    let name = format!("https://localhost:{}", server.address.port());
    let by_name = Cluster::connect(&server.access_to(&name, TOKEN), long_timeouts()).await.unwrap();
    assert_ne!(by_address.server(), by_name.server());
    assert_eq!(by_address.identify().await.unwrap().uid, by_name.identify().await.unwrap().uid);
}

#[tokio::test]
async fn a_refused_token_says_so() {
    let server = FakeApiServer::start().await;
    server.on(|_, _| Some(Reply::failure(401, "Unauthorized", "Unauthorized")));
    let error = connect_error(&server.access(TOKEN), long_timeouts()).await;
    assert!(matches!(error, ClusterError::Unauthorized { .. }), "{error}");
    assert!(!error.is_transient());
}

#[tokio::test]
async fn a_cluster_that_hides_kube_system_is_known_by_its_address() {
    let server = FakeApiServer::start().await;
    server.on(|request, _| {
        let forbidden = "namespaces \"kube-system\" is forbidden";
        (request.path != "/version").then(|| Reply::failure(403, "Forbidden", forbidden))
    });
    let cluster = Cluster::open(&server.access(TOKEN), long_timeouts()).await.unwrap();
    assert_eq!(cluster.identify().await.unwrap().uid, cluster.server());
}

#[tokio::test]
async fn an_expired_certificate_gets_a_specific_error() {
    let server = FakeApiServer::start().await;
    server.on(|_, _| Some(Reply::failure(401, "Unauthorized", "Unauthorized")));
    let error = connect_error(&server.access_with_certificate(2020), long_timeouts()).await;
    assert!(error.to_string().contains("expired at 2020-06-07T00:00:00Z"), "{error}");
    let error = connect_error(&server.access_with_certificate(2090), long_timeouts()).await;
    assert!(matches!(error, ClusterError::Unauthorized { .. }), "{error}");
}

#[tokio::test]
async fn an_expired_certificate_refused_in_the_handshake_is_explained_too() {
    let server =
        FakeApiServer::start_with(Options { verify_clients: true, ..Options::default() }).await;
    Cluster::connect(&server.access_with_certificate(2090), long_timeouts()).await.unwrap();
    let error = connect_error(&server.access_with_certificate(2020), long_timeouts()).await;
    assert!(matches!(error, ClusterError::ExpiredCertificate { .. }), "{error}");
    let error = connect_error(&server.access(TOKEN), long_timeouts()).await;
    assert!(matches!(error, ClusterError::Unauthorized { .. }), "{error}");
}

/// A user with an exec plugin that runs `script`. The shell reads it as data: a file that is
/// executed must not be open for writing anywhere, and another test may just be forking.
fn plugin(server: &FakeApiServer, script: &str) -> String {
    let path = server.dir.path().join("login");
    std::fs::write(&path, script).unwrap();
    format!(
        "{{exec: {{apiVersion: client.authentication.k8s.io/v1, command: /bin/sh, interactiveMode: IfAvailable, \
         args: ['{}', get-token, --secret=sesame-in-argument], env: [{{name: PASS, value: sesame-in-environment}}]}}}}",
        path.display()
    )
}

#[tokio::test]
async fn an_exec_plugin_gives_the_token() {
    let server = FakeApiServer::start().await;
    let script = r#"[ "$1" = get-token ] && [ "$PASS" = sesame-in-environment ] || exit 1
cat <<C
{"kind": "ExecCredential", "apiVersion": "client.authentication.k8s.io/v1", "status": {"token": "from-plugin"}}
C"#;
    let access = server.access(&plugin(&server, script));
    Cluster::connect(&access, long_timeouts()).await.unwrap();
    assert!(
        server
            .log()
            .iter()
            .all(|request| request.authorization.as_deref() == Some("Bearer from-plugin"))
    );
}

#[tokio::test]
async fn a_failing_exec_plugin_is_quoted_without_secrets() {
    let server = FakeApiServer::start().await;
    let script = r#"echo '{"status": {"token": "sesame-on-stdout"}}'
echo "session for $PASS expired ($2), eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJtZSJ9.c2ln is stale: run login" >&2; exit 3"#;
    let error = connect_error(&server.access(&plugin(&server, script)), long_timeouts()).await;
    let text = error.to_string();
    assert!(matches!(error, ClusterError::ExecPlugin { .. }), "{text}");
    assert!(
        text.contains("the exec plugin `/bin/sh` of the kubeconfig failed (exit status: 3)"),
        "{text}"
    );
    assert!(text.contains("is stale: run login"), "{text}");
    assert!(server.log().is_empty());
}

#[tokio::test]
async fn a_message_that_arrives_after_the_exit_of_a_plugin_is_quoted() {
    let server = FakeApiServer::start().await;
    let script =
        "(while kill -0 $$ 2>/dev/null; do :; done; echo 'run login' >&2) >/dev/null & exit 3";
    let text =
        connect_error(&server.access(&plugin(&server, script)), long_timeouts()).await.to_string();
    assert!(text.contains("run login"), "{text}");
}

const EXPIRED: &str = "2020-01-01T00:00:00Z";

#[tokio::test]
async fn a_plugin_is_not_asked_again_in_the_last_minute_of_its_token() {
    let server = FakeApiServer::start().await;
    let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(59);
    let script =
        format!(r#"echo "{{'status': {{'token': 'cached', 'expirationTimestamp': '{soon}'}}}}""#);
    let cluster =
        Cluster::connect(&server.access(&plugin(&server, &script)), long_timeouts()).await.unwrap();
    plugin(&server, "exit 1");
    let identified = cluster.identify().await;
    assert!(identified.is_ok() || jiff::Timestamp::now() >= soon, "{identified:?}");
}

#[tokio::test]
async fn an_expired_token_is_renewed_and_a_failed_renewal_is_explained() {
    let server = FakeApiServer::start().await;
    let script = format!(
        r#"echo "{{'status': {{'token': '$(date +%N)', 'expirationTimestamp': '{}'}}}}""#,
        EXPIRED
    );
    let access = server.access(&plugin(&server, &script));
    let cluster = Cluster::connect(&access, long_timeouts()).await.unwrap();
    let tokens: BTreeSet<_> =
        server.log().into_iter().map(|request| request.authorization).collect();
    assert_eq!(tokens.len(), 2, "one for each request: {tokens:?}");

    plugin(&server, "echo 'your session has ended' >&2; exit 1");
    let error = cluster.identify().await.unwrap_err();
    assert!(matches!(error, ClusterError::ExecPlugin { .. }), "{error}");
    assert!(error.to_string().contains("your session has ended"), "{error}");
    let denied = cluster.check_readiness(Duration::from_secs(30)).await;
    assert!(matches!(denied, Readiness::Denied { .. }), "{denied:?}");
}

#[tokio::test]
async fn a_certificate_from_an_exec_plugin_is_renewed_when_it_expires() {
    let options = Options { verify_clients: true, ..Options::default() };
    let server = FakeApiServer::start_with(options).await;
    let (certificate, key) = server.client_certificate(2090);
    let credential = json!({"status": {"clientCertificateData": certificate, "clientKeyData": key,
        "expirationTimestamp": EXPIRED}});
    std::fs::write(server.dir.path().join("credential"), credential.to_string()).unwrap();
    let script = "cd \"$(dirname \"$0\")\" && echo x >>calls && cat credential";
    let access = server.access(&plugin(&server, script));
    let cluster = Cluster::connect(&access, long_timeouts()).await.unwrap();
    cluster.identify().await.unwrap();
    let calls = std::fs::read_to_string(server.dir.path().join("calls")).unwrap();
    assert!(calls.lines().count() > 1, "the plugin ran once only");
}

#[tokio::test]
async fn misbehaving_exec_plugins_get_specific_errors() {
    let server = FakeApiServer::start().await;
    let error =
        connect_error(&server.access(&plugin(&server, "echo sesame [")), long_timeouts()).await;
    assert!(error.to_string().contains("printed no ExecCredential"), "{error}");

    let access = server.access(&plugin(&server, "exit 0").replace("/bin/sh", "./gone"));
    let error = connect_error(&access, long_timeouts()).await;
    assert!(error.to_string().contains("cannot be started"), "{error}");

    let short = Timeouts { exec_plugin: Duration::from_millis(200), ..long_timeouts() };
    let error = connect_error(&server.access(&plugin(&server, "exec sleep 5")), short).await;
    assert!(error.to_string().contains("gave no credentials within 0.2 s"), "{error}");

    let always = plugin(&server, "exit 0").replace("IfAvailable", "Always");
    let error = connect_error(&server.access(&always), long_timeouts()).await;
    assert!(error.to_string().contains("needs a terminal"), "{error}");
}

#[tokio::test]
async fn credentials_that_cannot_be_read_are_named() {
    let server = FakeApiServer::start().await;
    let error = connect_error(
        &server.access("{client-certificate: gone.crt, client-key: gone.key}"),
        long_timeouts(),
    )
    .await;
    assert!(error.to_string().contains("gone.crt"), "{error}");
    let error = connect_error(&server.access("{tokenFile: gone.token}"), long_timeouts()).await;
    assert!(error.to_string().contains("gone.token"), "{error}");
}

#[tokio::test]
async fn a_server_that_is_not_kubernetes_is_detected() {
    let server = FakeApiServer::start().await;
    server.on(|_, _| Some(Reply::text(200, "<html>Welcome</html>")));
    let error = connect_error(&server.access(TOKEN), long_timeouts()).await;
    assert!(matches!(error, ClusterError::NotKubernetes { .. }), "{error}");

    server.on(|request, _| {
        (request.path == "/version").then(|| Reply::json(200, &json!({"gitVersion": ""})))
    });
    let error = connect_error(&server.access(TOKEN), long_timeouts()).await;
    assert!(matches!(error, ClusterError::NotKubernetes { .. }), "{error}");

    server.on(|request, _| {
        (request.path != "/version").then(|| Reply::failure(404, "NotFound", "no"))
    });
    let brief = Timeouts { request: Duration::from_secs(3), ..long_timeouts() };
    let error = connect_error(&server.access(TOKEN), brief).await;
    assert!(error.to_string().contains("no namespace kube-system"), "{error}");
}

#[tokio::test]
async fn a_new_cluster_may_not_have_its_namespaces_yet() {
    let server = FakeApiServer::start().await;
    let mut attempts = 0;
    server.on(move |request, _| {
        attempts += u32::from(request.path.ends_with("/kube-system"));
        (request.path.ends_with("/kube-system") && attempts < 3)
            .then(|| Reply::failure(404, "NotFound", "namespaces \"kube-system\" not found"))
    });
    let cluster = Cluster::connect(&server.access(TOKEN), long_timeouts()).await.unwrap();
    assert_eq!(cluster.identify().await.unwrap().uid, "uid-of-kube-system");
}

#[tokio::test]
async fn a_slow_server_times_out() {
    let server = FakeApiServer::start().await;
    server.on(|_, _| Some(Reply::text(200, "{}").with_delay(Duration::from_secs(60))));
    let limit = Duration::from_millis(300);
    let error =
        connect_error(&server.access(TOKEN), Timeouts { request: limit, ..long_timeouts() }).await;
    assert_eq!(unreachable_reason(&error), &UnreachableReason::Timeout(limit));
    assert!(error.is_transient());
    assert!(error.to_string().contains(&server.url()), "{error}");
}

#[tokio::test]
async fn slow_an_unreachable_server_is_reported_with_the_cause() {
    let server = FakeApiServer::start().await;
    let socket = closed_port();
    let closed = socket.local_addr().unwrap();
    let brief = Timeouts { request: Duration::from_secs(3), ..long_timeouts() };
    let error = connect_error(&server.access_to(&format!("https://{closed}"), TOKEN), brief).await;
    assert_eq!(unreachable_reason(&error), &UnreachableReason::Refused);
    assert!(error.is_transient() && error.to_string().contains(&closed.to_string()), "{error}");

    // RFC 6761 keeps .invalid free of addresses; without any DNS server the answer may not come.
    let error =
        connect_error(&server.access_to("https://nowhere.invalid:6443", TOKEN), brief).await;
    assert!(
        matches!(
            unreachable_reason(&error),
            UnreachableReason::Dns | UnreachableReason::Timeout(_)
        ),
        "{error}"
    );
}

#[tokio::test]
async fn a_certificate_from_another_ca_is_refused() {
    let (server, other) = (FakeApiServer::start().await, FakeApiServer::start().await);
    let error = connect_error(&other.access_to(&server.url(), TOKEN), long_timeouts()).await;
    assert_eq!(unreachable_reason(&error), &UnreachableReason::UnknownAuthority);
    assert!(!error.is_transient());
    assert!(server.log().is_empty(), "the token must not go to an unknown server");
}

#[tokio::test]
async fn a_certificate_for_another_name_or_time_is_refused() {
    let names = vec!["elsewhere.example".to_owned()];
    let server = FakeApiServer::start_with(Options { names, ..Options::default() }).await;
    let error = connect_error(&server.access(TOKEN), long_timeouts()).await;
    assert_eq!(unreachable_reason(&error), &UnreachableReason::WrongName);

    let server =
        FakeApiServer::start_with(Options { server_expired: true, ..Options::default() }).await;
    let error = connect_error(&server.access(TOKEN), long_timeouts()).await;
    assert_eq!(unreachable_reason(&error), &UnreachableReason::ServerCertificateExpired);
}

#[tokio::test]
async fn readiness_tells_not_ready_from_unreachable() {
    let limit = Duration::from_secs(30);
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    assert_eq!(cluster.check_readiness(limit).await, Readiness::Ready);

    server.on(|request, _| {
        (request.path == "/readyz")
            .then(|| Reply::text(500, "[+]ping ok\n[-]etcd failed: reason withheld\n"))
    });
    let failing = vec!["etcd".to_owned()];
    assert_eq!(cluster.check_readiness(limit).await, Readiness::NotReady { status: 500, failing });

    server.on(|request, _| {
        (request.path == "/readyz").then(|| Reply::failure(403, "Forbidden", "no"))
    });
    assert_eq!(cluster.check_readiness(limit).await, Readiness::Ready, "/version answers");

    server.on(|_, _| Some(Reply::failure(401, "Unauthorized", "Unauthorized")));
    assert!(matches!(cluster.check_readiness(limit).await, Readiness::Denied { .. }));

    server.on(|_, _| Some(Reply::text(200, "ok").with_delay(Duration::from_secs(60))));
    let slow = cluster.check_readiness(Duration::from_millis(300)).await;
    assert!(
        matches!(&slow, Readiness::Unreachable { reason } if reason.contains("0.3 s")),
        "{slow:?}"
    );

    let socket = closed_port();
    let closed = socket.local_addr().unwrap();
    let access = server.access_to(&format!("https://{closed}"), TOKEN);
    let offline = Cluster::open(&access, long_timeouts()).await.unwrap();
    let offline = offline.check_readiness(limit).await;
    assert!(
        matches!(&offline, Readiness::Unreachable { reason } if reason.contains("refused")),
        "{offline:?}"
    );
}
