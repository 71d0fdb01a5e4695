//! Tests the credentials and CA settings that kubectl accepts, against a fake API server with real TLS.

use std::fs;
use std::time::Duration;

use crate::fake_server::{
    FakeApiServer, FakeServerAccess, Options, Proxy, ProxyProtocol, Reply, connect_error,
    long_timeouts,
};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::{SignedDuration, Timestamp};
use multibeam_kubernetes::{Cluster, ClusterAccess, ClusterError, Readiness, UnreachableReason};
use rcgen::SignatureAlgorithm;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

/// Accepts only requests with this token.
fn require_token(server: &FakeApiServer, token: &str) {
    let expected = format!("Bearer {token}");
    server.on(move |request, _| {
        (request.authorization.as_deref() != Some(&expected))
            .then(|| Reply::failure(401, "Unauthorized", "Unauthorized"))
    });
}

async fn connect(access: &ClusterAccess) -> Cluster {
    Cluster::connect(access, long_timeouts()).await.unwrap()
}

/// Changes the one cluster of a kubeconfig.
fn with_cluster(access: &ClusterAccess, change: impl FnOnce(&str) -> String) {
    let path = access.kubeconfig.as_ref().unwrap();
    let text = fs::read_to_string(path).unwrap();
    let (head, rest) = text.split_once("cluster: {server").unwrap();
    let (cluster, tail) = rest.split_once("}}]").unwrap();
    let changed = change(&format!("server{cluster}"));
    fs::write(path, format!("{head}cluster: {{{changed}}}}}]{tail}")).unwrap();
}

fn plugin(server: &FakeApiServer, script: &str) -> String {
    let path = server.dir.path().join("login");
    fs::write(&path, script).unwrap();
    format!(
        "{{exec: {{apiVersion: client.authentication.k8s.io/v1, command: /bin/sh, interactiveMode: Never, args: ['{}']}}}}",
        path.display()
    )
}

#[tokio::test]
async fn a_refused_token_of_a_plugin_is_replaced() {
    let server = FakeApiServer::start().await;
    let token = server.dir.path().join("token");
    fs::write(&token, "first").unwrap();
    // No `expirationTimestamp`: only the server can tell that it has expired.
    let script = format!("echo \"{{'status': {{'token': '$(cat {})'}}}}\"", token.display());
    require_token(&server, "first");
    let cluster = connect(&server.access(&plugin(&server, &script))).await;

    require_token(&server, "second");
    fs::write(&token, "second").unwrap();
    cluster.identify().await.unwrap();
    assert_eq!(cluster.check_readiness(Duration::from_secs(30)).await, Readiness::Ready);

    // A plugin that has no new token is not run for every request.
    require_token(&server, "third");
    let counted = format!("echo x >>{}.calls; {script}", token.display());
    plugin(&server, &counted);
    for _ in 0..3 {
        let error = cluster.identify().await.unwrap_err();
        assert!(matches!(error, ClusterError::Unauthorized { .. }), "{error}");
    }
    let calls = fs::read_to_string(format!("{}.calls", token.display())).unwrap();
    assert_eq!(calls.lines().count(), 1);
}

#[tokio::test]
async fn a_token_file_may_end_in_a_newline_and_change() {
    let server = FakeApiServer::start().await;
    let file = server.dir.path().join("token");
    fs::write(&file, "first\n").unwrap();
    require_token(&server, "first");
    // The token file takes precedence over the inline token.
    let cluster = connect(&server.access("{tokenFile: token, token: older}")).await;
    fs::write(&file, "second\n").unwrap();
    require_token(&server, "second");
    cluster.identify().await.unwrap();
    assert_eq!(cluster.secrets(), ["first", "second", "older"]);
}

#[tokio::test]
async fn a_new_login_is_used() {
    let server = FakeApiServer::start().await;
    require_token(&server, "first");
    let cluster = connect(&server.access("{token: first}")).await;
    require_token(&server, "second");
    let _ = server.access("{token: second}");
    cluster.identify().await.unwrap();

    // A kubeconfig that leads to another server in the meantime is ignored.
    require_token(&server, "third");
    let _ = server.access_to("https://127.0.0.1:1", "{token: third}");
    let error = cluster.identify().await.unwrap_err();
    assert!(matches!(error, ClusterError::Unauthorized { .. }), "{error}");
}

fn id_token(name: &str, life: SignedDuration) -> String {
    let claims = json!({"sub": name, "exp": (Timestamp::now() + life).as_second()});
    format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(claims.to_string()))
}

#[tokio::test]
async fn a_token_of_an_identity_provider_is_renewed_and_kept() {
    let (server, provider) = (FakeApiServer::start().await, FakeApiServer::start().await);
    let hour = SignedDuration::from_hours(1);
    let (old, new) = (id_token("old", -hour), id_token("new", hour));
    let (url, issued) = (provider.url(), new.clone());
    provider.on(move |request, _| {
        Some(match request.path.as_str() {
            "/realm/.well-known/openid-configuration" => {
                Reply::json(200, &json!({"token_endpoint": format!("{url}/token")}))
            }
            // This provider requires the secret in the form, and accepts each refresh token only once.
            "/token" if request.authorization.is_some() => {
                Reply::json(401, &json!({"error": "invalid_client"}))
            }
            "/token"
                if request.text.contains("refresh_token=once%2F1")
                    && request.text.contains("client_secret=s+s") =>
            {
                Reply::json(200, &json!({"id_token": issued, "refresh_token": "once/2"}))
            }
            _ => Reply::json(400, &json!({"error": "invalid_grant"})),
        })
    });
    require_token(&server, &new);
    let ca_data = STANDARD.encode(provider.ca_pem());
    let user = |id: &str, refresh: &str| {
        json!({"auth-provider": {"name": "oidc", "config": {
            "idp-issuer-url": format!("{}/realm", provider.url()), "idp-certificate-authority-data": ca_data,
            "client-id": "kubectl", "client-secret": "s s", "id-token": id, "refresh-token": refresh}}})
        .to_string()
    };
    let access = server.access(&user(&old, "once/1"));
    let cluster = connect(&access).await;
    let text = fs::read_to_string(access.kubeconfig.as_ref().unwrap()).unwrap();
    assert!(text.contains(&new) && text.contains("once/2") && !text.contains("once/1"), "{text}");

    // The suite's processes get the token itself, and leave renewals to us.
    let dir = tempfile::tempdir().unwrap();
    let copy =
        fs::read_to_string(cluster.write_suite_kubeconfig(dir.path()).await.unwrap()).unwrap();
    let copy: Value = serde_json::from_str(&copy).unwrap();
    let user_copy = &copy["users"][0]["user"];
    assert_eq!(user_copy["auth-provider"], Value::Null);
    assert_eq!(fs::read_to_string(user_copy["tokenFile"].as_str().unwrap()).unwrap(), new);

    let error = connect_error(&server.access(&user(&old, "sesame-lost")), long_timeouts()).await;
    assert!(
        error.to_string().contains("invalid_grant") && error.to_string().contains("log in again"),
        "{error}"
    );
    let error =
        connect_error(&server.access("{auth-provider: {name: gcp}}"), long_timeouts()).await;
    assert!(error.to_string().contains("gke-gcloud-auth-plugin"), "{error}");
}

#[tokio::test]
async fn a_proxy_of_the_kubeconfig_is_used_with_its_login() {
    let server = FakeApiServer::start().await;
    let port = server.address.port();
    for (protocol, scheme) in [(ProxyProtocol::Http, "http"), (ProxyProtocol::Socks5, "socks5")] {
        let proxy = Proxy::start(protocol, server.address).await;
        // The proxy resolves the name: here it has no address.
        let access = server.access_to(&format!("https://cluster.invalid:{port}"), "{token: t}");
        let url = format!("{scheme}://me:p%40ss@{}", proxy.address);
        with_cluster(&access, |cluster| {
            format!("{cluster}, proxy-url: '{url}', tls-server-name: localhost")
        });
        connect(&access).await;
        let login = match protocol {
            ProxyProtocol::Http => format!("Basic {}", STANDARD.encode("me:p@ss")),
            ProxyProtocol::Socks5 => "me:p@ss".to_owned(),
        };
        assert_eq!(proxy.requests()[0], format!("{login} cluster.invalid:{port}"));
    }
    let access = server.access("{token: t}");
    with_cluster(&access, |cluster| format!("{cluster}, proxy-url: 'ftp://me:sesame@proxy'"));
    let error = connect_error(&access, long_timeouts()).await;
    assert!(
        error.to_string().contains("it speaks ftp, expected http, https, or socks5"),
        "{error}"
    );
}

#[tokio::test]
async fn keys_and_cas_of_every_kind_are_trusted() {
    let kinds: [&'static SignatureAlgorithm; 4] = [
        &rcgen::PKCS_ECDSA_P384_SHA384,
        &rcgen::PKCS_ECDSA_P521_SHA512,
        &rcgen::PKCS_ED25519,
        &rcgen::PKCS_RSA_SHA512,
    ];
    for keys in kinds {
        for own_authority in [false, true] {
            let options = Options {
                keys,
                serves_ca_certificate: own_authority,
                verify_clients: true,
                ..Options::default()
            };
            let server = FakeApiServer::start_with(options).await;
            connect(&server.access_with_certificate(2090)).await;
        }
    }
    // The name and the validity of a self-signed certificate are checked as well.
    let names = vec!["elsewhere.example".to_owned()];
    let server = FakeApiServer::start_with(Options {
        names,
        serves_ca_certificate: true,
        ..Options::default()
    })
    .await;
    let error = connect_error(&server.access("{token: t}"), long_timeouts()).await;
    assert!(
        matches!(error, ClusterError::Unreachable { obstacle: UnreachableReason::WrongName, .. }),
        "{error}"
    );
    with_cluster(&server.access("{token: t}"), |cluster| {
        format!("{cluster}, tls-server-name: elsewhere.example")
    });
    let access = ClusterAccess {
        cluster: "lab-a".into(),
        kubeconfig: Some(server.dir.path().join("kubeconfig")),
        context: None,
    };
    connect(&access).await;
}

#[tokio::test]
async fn no_ca_is_needed_without_verification() {
    let server = FakeApiServer::start().await;
    let access = server.access("{token: t}");
    with_cluster(&access, |cluster| format!("{cluster}, insecure-skip-tls-verify: true"));
    let error = connect_error(&access, long_timeouts()).await;
    assert!(error.to_string().contains("cannot be combined"), "{error}");
    with_cluster(&access, |cluster| cluster.replace("certificate-authority: ca.crt, ", ""));
    connect(&access).await;
}

#[tokio::test]
async fn impersonation_is_sent_in_headers() {
    let server = FakeApiServer::start().await;
    let user =
        "{token: t, as: ann, as-uid: u-1, as-groups: [ops, dev], as-user-extra: {scopes: [a]}}";
    connect(&server.access(user)).await;
    let request = server.log().remove(0);
    let header = |name: &str| {
        let all = request.headers.get_all(name).iter();
        all.map(|value| value.to_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(header("impersonate-user"), ["ann"]);
    assert_eq!(header("impersonate-uid"), ["u-1"]);
    assert_eq!(header("impersonate-group"), ["ops", "dev"]);
    assert_eq!(header("impersonate-extra-scopes"), ["a"]);
}

/// The older form of the same key, which a PKCS#8 key wraps (RFC 5208: version, algorithm, key).
fn unwrap_pkcs8(pem: &str) -> Vec<u8> {
    fn content(der: &[u8]) -> (&[u8], &[u8]) {
        let long = usize::from(der[1]).checked_sub(0x80);
        let (length, head) = match long {
            None => (usize::from(der[1]), 2),
            Some(bytes) => (
                der[2..2 + bytes].iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)),
                2 + bytes,
            ),
        };
        der[head..].split_at(length)
    }
    let der = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).unwrap();
    let (all, _) = content(der.secret_pkcs8_der());
    let (_, rest) = content(all);
    let (_, rest) = content(rest);
    content(rest).0.to_vec()
}

fn pem(label: &str, der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let lines: Vec<&str> =
        text.as_bytes().chunks(64).map(|line| std::str::from_utf8(line).unwrap()).collect();
    format!("-----BEGIN {label}-----\r\n{}\r\n-----END {label}-----\r\n", lines.join("\r\n"))
}

#[tokio::test]
async fn client_certificates_come_in_all_forms() {
    for (keys, label) in [
        (&rcgen::PKCS_RSA_SHA256, "RSA PRIVATE KEY"),
        (&rcgen::PKCS_ECDSA_P256_SHA256, "EC PRIVATE KEY"),
        (&rcgen::PKCS_ECDSA_P521_SHA512, "EC PRIVATE KEY"),
    ] {
        let options = Options { keys, verify_clients: true, ..Options::default() };
        let server = FakeApiServer::start_with(options).await;
        let (certificate, key) = server.client_certificate(2090);
        let older = pem(label, &unwrap_pkcs8(&key));
        // As `openssl ecparam -genkey` and `openssl x509 -text` write them.
        let key = format!("{}{older}", pem("EC PARAMETERS", &[6, 0]));
        let certificate = format!("Certificate:\n    Data: ...\n{certificate}");
        fs::write(server.dir.path().join("me.key"), &key).unwrap();
        fs::write(server.dir.path().join("me.crt"), &certificate).unwrap();
        connect(&server.access("{client-certificate: me.crt, client-key: me.key}")).await;

        // Folded into lines, as people copy it.
        let data = |text: &str| {
            let text = STANDARD.encode(text);
            let (first, second) = text.split_at(text.len() / 2);
            format!("\"{first}\\n{second}\\n\"")
        };
        let user = format!(
            "{{client-certificate-data: {}, client-key-data: {}}}",
            data(&certificate),
            data(&key)
        );
        connect(&server.access(&user)).await;
    }
    let server = FakeApiServer::start().await;
    let (_, key) = server.client_certificate(2090);
    let (certificate, _) = server.client_certificate(2090);
    fs::write(server.dir.path().join("me.crt"), certificate).unwrap();
    for (key, expected) in
        [(key, "do not match"), (pem("ENCRYPTED PRIVATE KEY", b"x"), "openssl pkey")]
    {
        fs::write(server.dir.path().join("me.key"), key).unwrap();
        let access = server.access("{client-certificate: me.crt, client-key: me.key}");
        let error = connect_error(&access, long_timeouts()).await;
        assert!(error.to_string().contains(expected), "{error}");
    }
}
