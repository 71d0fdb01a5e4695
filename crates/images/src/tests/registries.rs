//! Tests with typical private and cloud registry setups, and with the failure modes of registry.k8s.io.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use multibeam_fixtures::{ClosedPort, ImageRegistry};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::fetch_suite_files_with;
use crate::cache::SuiteFiles;
use crate::error::ImageError;
use crate::mirror::{MirrorRequest, MirrorTarget, mirror_with};
use crate::registry::RegistryAccess;
use crate::source::SuiteSource;
use crate::tests::build::{Image, LayerCompression, architectures, archive, digest};
use crate::tests::server::{Fault, Server};
use crate::tests::suite::{RELEASE, assert_works, published};

const IMAGE: &str = "example.com/conformance:v1.36.2";

/// `kim:sesame` in Base64.
const LOGIN: &str = "a2ltOnNlc2FtZQ==";

/// A user with a temporary home directory. Pauses between retries are recorded instead of slept.
struct User {
    home: TempDir,
    variables: Vec<(&'static str, String)>,
    pauses: Arc<Mutex<Vec<Duration>>>,
}

impl User {
    fn new() -> Self {
        let home = tempdir().unwrap();
        let path_of = |name: &str| home.path().join(name).display().to_string();
        let variables = vec![("HOME", path_of("")), ("XDG_RUNTIME_DIR", path_of("run"))];
        Image::write_layout(&[(IMAGE, &published())], &home.path().join("layout"));
        Self { home, variables, pauses: Arc::default() }
    }

    fn write(&self, name: &str, content: &str) -> PathBuf {
        let path = self.home.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        path
    }

    fn access(&self) -> RegistryAccess {
        let value = |name: &str| self.variables.iter().find(|(key, _)| *key == name);
        let pauses = Arc::clone(&self.pauses);
        RegistryAccess::from_variables(|name| value(name).map(|(_, value)| value.into()))
            .pausing_with(move |pause| pauses.lock().unwrap().push(pause))
    }

    /// Fetches the suite into an empty cache.
    async fn pull(&self, registry: &str) -> Result<SuiteFiles, ImageError> {
        let cache = self.home.path().join("cache");
        let _ = fs::remove_dir_all(&cache);
        let source = SuiteSource::parse(registry).unwrap();
        fetch_suite_files_with(&self.access(), &source, RELEASE, &cache, |_| ()).await
    }

    async fn push(&self, to: &str) -> Result<u64, ImageError> {
        self.copy(IMAGE, Some(&self.home.path().join("layout")), to).await
    }

    async fn copy(&self, image: &str, from: Option<&Path>, to: &str) -> Result<u64, ImageError> {
        let (images, to) = (&[image.to_owned()], &MirrorTarget::parse(to).unwrap());
        let request = MirrorRequest { images, from, to, platforms: &[], cache: self.home.path() };
        mirror_with(&self.access(), &request, |_| ()).await?.remove(0).result
    }

    fn waited(&self) -> Duration {
        self.pauses.lock().unwrap().drain(..).sum()
    }
}

#[track_caller]
fn assert_error_contains<T: std::fmt::Debug>(
    result: Result<T, ImageError>,
    expected: &str,
) -> ImageError {
    let error = result.unwrap_err();
    assert!(error.to_string().contains(expected), "{expected}: {error}");
    error
}

/// Spells a loopback address so that the client treats it as remote.
fn as_remote(address: &str) -> String {
    address.replace("127.0.0.1", "127.1")
}

/// A self-signed certificate and its key. With `may_sign`, it is a CA, like one from `openssl req -x509`.
fn self_signed(name: &str, may_sign: bool) -> (String, String) {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    if may_sign {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    let key = KeyPair::generate().unwrap();
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
}

/// Like registry.k8s.io: no logins, and everything but `/v2/` is redirected, without its query.
fn redirecting_registry() -> (Server, Server) {
    let (front, store) = (Server::start(), Server::start());
    store.add(RELEASE, &published());
    front.redirect_to(&store.host());
    (front, store)
}

fn status(code: u16, body: &str) -> Fault {
    Fault::Answer(code, String::new(), body.to_owned())
}

#[tokio::test]
async fn plain_http_has_to_be_asked_for_by_host() {
    let mut user = User::new();
    let Some(registry) = ImageRegistry::start(user.home.path()) else { return };
    let host = as_remote(registry.address());
    let hint = format!("without TLS (hint: set MULTIBEAM_PLAIN_HTTP={host} ");
    user.variables.push(("MULTIBEAM_PLAIN_HTTP", "127.1:1".to_owned()));
    assert_error_contains(user.push(&host).await, &hint);
    assert_error_contains(user.pull(&host).await, &hint);
    assert_eq!(user.waited(), Duration::ZERO);
    user.variables.insert(0, ("MULTIBEAM_PLAIN_HTTP", format!("lab:5000,{host}")));
    user.push(&host).await.unwrap();
    assert_works(&user.pull(&host).await.unwrap());
}

#[tokio::test]
async fn a_self_signed_certificate_is_trusted_where_docker_and_podman_have_it() {
    let (certificate, key) = self_signed("127.0.0.1", true);
    let directory = tempdir().unwrap();
    let started = ImageRegistry::start_with_tls(directory.path(), &certificate, &key, None);
    let Some(registry) = started else { return };
    for host in [registry.address().to_owned(), as_remote(registry.address())] {
        let mut user = User::new();
        user.write(".docker/certs.d/other:5000/ca.crt", &certificate);
        assert_error_contains(
            user.push(&host).await,
            &format!("/etc/docker/certs.d/{host}/ca.crt)"),
        );
        assert_eq!(user.waited(), Duration::ZERO);
        let file = user.write("lab.pem", &certificate).display().to_string();
        user.variables.push(("MULTIBEAM_REGISTRY_CA", file));
        user.push(&host).await.unwrap();
        user.write("lab.pem", &key);
        assert_error_contains(
            user.push(&host).await,
            "lab.pem cannot be read: expected certificates",
        );
        for config_directory in [".docker", ".config/docker", ".config/containers"] {
            let user = User::new();
            user.write(&format!("{config_directory}/certs.d/{host}/lab.crt"), &certificate);
            assert_works(&user.pull(&host).await.unwrap());
        }
    }
    let (user, host) = (User::new(), registry.address().replace("127.0.0.1", "localhost"));
    user.write(&format!(".docker/certs.d/{host}/ca.crt"), &certificate);
    assert_error_contains(user.pull(&host).await, "subjectAltName");
}

#[tokio::test]
async fn a_client_certificate_is_presented() {
    let (user, (certificate, key)) = (User::new(), self_signed("127.0.0.1", true));
    let (client_certificate, client_key) = self_signed("kim", false);
    let started = ImageRegistry::start_with_tls(
        user.home.path(),
        &certificate,
        &key,
        Some(&client_certificate),
    );
    let Some(registry) = started else { return };
    let host = as_remote(registry.address());
    user.write(&format!(".docker/certs.d/{host}/ca.crt"), &certificate);
    user.push(&host).await.unwrap_err();
    user.write(&format!(".docker/certs.d/{host}/client.cert"), &client_certificate);
    user.write(&format!(".docker/certs.d/{host}/client.key"), &client_key);
    user.push(&host).await.unwrap();
}

#[tokio::test]
async fn the_logins_of_podman_are_used() {
    let directory = tempdir().unwrap();
    let Some(registry) = ImageRegistry::start_private(directory.path()) else { return };
    let (host, to) = (registry.address(), format!("{}/team/k8s", registry.address()));
    for (file, key) in [
        ("run/containers/auth.json", host.to_owned()),
        (".config/containers/auth.json", format!("{host}/team")),
        ("named.json", to.clone()),
    ] {
        let mut user = User::new();
        user.write(
            ".docker/config.json",
            &json!({"auths": {format!("{host}/te"): {"auth": LOGIN}}}).to_string(),
        );
        let named = user.home.path().join("named.json").display().to_string();
        user.variables.push(("REGISTRY_AUTH_FILE", named));
        assert_error_contains(user.push(&to).await, "without a login: status 401, UNAUTHORIZED");
        user.write(file, &json!({"auths": {key: {"auth": LOGIN}}}).to_string());
        user.push(&to).await.unwrap();
        assert_works(&user.pull(&to).await.unwrap());
    }
}

#[tokio::test]
async fn a_token_is_renewed_and_credentials_do_not_leak() {
    let (user, (front, store)) = (User::new(), redirecting_registry());
    user.write(
        ".docker/config.json",
        &json!({"auths": {front.host(): {"auth": LOGIN}}}).to_string(),
    );
    front.require_token("t0ken");
    let challenge = format!("WWW-Authenticate: Bearer realm=\"http://{}/token\"\r\n", front.host());
    front.fail("/blobs/", Fault::Answer(401, challenge, String::new()));
    assert_works(&user.pull(&front.registry()).await.unwrap());
    let basic = format!("Basic {LOGIN}");
    assert_eq!(front.authorizations().iter().filter(|header| **header == basic).count(), 2);
    assert_eq!(store.authorizations(), [""; 0]);
    front.fail("/manifests/", status(403, &format!("not with t0ken, sesame, or {LOGIN}")));
    assert_error_contains(
        user.pull(&front.registry()).await,
        "status 403, not with ***, ***, or *** (hint",
    );
}

#[tokio::test]
async fn a_403_without_logins_is_a_blocked_address() {
    let (user, (front, store)) = (User::new(), redirecting_registry());
    let page = "<html><title>403</title>403 Forbidden</html>";
    front.fail("/v2/", status(403, page));
    front.fail("/v2/", status(403, page));
    let error = assert_error_contains(user.pull(&front.registry()).await, ": status 403 (hint: ");
    assert!(matches!(error, ImageError::Blocked { .. }) && !error.is_input_error(), "{error}");
    store.fail("/blobs/", status(403, "Signature=secret"));
    let expected = format!("it redirects to {}: status 403 (hint: ", store.host());
    let error = assert_error_contains(user.pull(&front.registry()).await, &expected);
    assert!(matches!(error, ImageError::Blocked { .. }), "{error}");
}

#[tokio::test]
async fn failed_connections_are_retried_and_their_host_is_named() {
    let (user, (front, store)) = (User::new(), redirecting_registry());
    store.fail("/manifests/", Fault::Close);
    store.fail("/blobs/", Fault::Close);
    assert_works(&user.pull(&front.registry()).await.unwrap());
    assert_eq!(user.waited(), Duration::from_millis(500));
    let closed = ClosedPort::new();
    front.redirect_to(&closed.address().to_string());
    let expected = format!("it redirects to {}: Connection refused", closed.address());
    assert_error_contains(user.pull(&front.registry()).await, &expected);
    assert_eq!(user.waited(), Duration::from_millis(3750));
    front.redirect_to(&front.host());
    assert_error_contains(user.pull(&front.registry()).await, "more than 10 redirects");
}

#[tokio::test]
async fn a_429_is_waited_out() {
    let (user, (front, _store)) = (User::new(), redirecting_registry());
    for path in ["/v2/", "/manifests/", "/blobs/"] {
        (0..7).for_each(|_| front.fail(path, Fault::Status(429)));
        assert_works(&user.pull(&front.registry()).await.unwrap());
        assert!(user.waited() > Duration::from_secs(30), "{path}");
    }
    let retry_after =
        |seconds| Fault::Answer(429, format!("Retry-After: {seconds}\r\n"), String::new());
    front.fail("/blobs/", retry_after(45));
    assert_works(&user.pull(&front.registry()).await.unwrap());
    assert_eq!(user.waited(), Duration::from_secs(45));
    front.fail("/blobs/", retry_after(21600));
    assert_error_contains(
        user.pull(&front.registry()).await,
        "status 429 (it asks to wait 21600 s)",
    );
}

#[tokio::test]
async fn a_download_restarts_a_limited_number_of_times_after_a_rejected_range() {
    let (user, (front, store)) = (User::new(), redirecting_registry());
    let wrong_range = Fault::Answer(206, "Content-Range: bytes 0-0/9\r\n".into(), "x".into());
    for refusal in [Fault::Status(400), Fault::Status(416), Fault::Status(501), wrong_range] {
        store.fail("/blobs/", Fault::Truncate(100));
        store.fail("/blobs/", refusal);
        let before = store.requests().len();
        assert_works(&user.pull(&front.registry()).await.unwrap());
        let ranges = store.requests().split_off(before);
        assert_eq!(ranges.iter().filter(|range| range.contains(" from ")).count(), 1, "{ranges:?}");
    }
    for _ in 0..20 {
        store.fail("/blobs/", Fault::Truncate(100));
        store.fail("/blobs/", Fault::Status(400));
    }
    assert_error_contains(
        user.pull(&front.registry()).await,
        &format!("it redirects to {}", store.host()),
    );
}

#[tokio::test]
async fn a_refused_push_shows_what_the_registry_says() {
    let (user, server) = (User::new(), Server::start());
    let text = "The repository with name 'k8s/conformance' does not exist in the registry";
    let body = json!({"errors": [{"code": "NAME_UNKNOWN", "message": text}]}).to_string();
    for code in [404, 400, 403, 405] {
        let server = Server::start();
        (0..9).for_each(|_| server.fail("/blobs/uploads/", status(code, &body)));
        let expected = format!("/k8s/conformance:v1.36.2: status {code}, NAME_UNKNOWN: {text}");
        let error = assert_error_contains(user.push(&server.registry()).await, &expected);
        assert!(matches!(error, ImageError::Rejected { .. }), "{error}");
    }
    server.require_token("t0ken");
    (0..9).for_each(|_| server.fail("/blobs/sha256", Fault::Status(403)));
    (0..9).for_each(|_| server.fail("/blobs/uploads/", status(403, "the quota is used up")));
    assert_error_contains(user.push(&server.registry()).await, "status 403, the quota is used up");
}

#[tokio::test]
async fn a_foreign_layer_is_left_out_if_the_source_lacks_it() {
    let (user, server) = (User::new(), Server::start());
    let (base, top_layer) = (archive(&[("windows", b"")]), archive(&[("pause.exe", b"")]));
    let layers =
        [(LayerCompression::Plain, base.clone()), (LayerCompression::Plain, top_layer.clone())];
    let mut image = Image::new(architectures().0, &layers);
    image.parts.remove(&digest(&base));
    let path_of = |name: &str| user.home.path().join(name);
    let name = format!("{}/conformance:1", server.registry());
    server.add("1", &image);
    let lacking = user.copy(&name, None, path_of("none").to_str().unwrap()).await;
    assert_error_contains(lacking, &format!("it lacks the blob {}", digest(&base)));

    let mut manifest: Value = serde_json::from_slice(&image.manifest).unwrap();
    manifest["layers"][0]["mediaType"] =
        "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip".into();
    manifest["layers"][0]["urls"] = json!([format!("http://{}/base", server.host())]);
    image.manifest = manifest.to_string().into_bytes();
    let has = |directory: &str, blob: &[u8]| {
        path_of(directory).join("blobs").join(digest(blob).replace(':', "/")).exists()
    };
    server.add("1", &image);
    user.copy(&name, None, path_of("one").to_str().unwrap()).await.unwrap();
    user.copy(&name, Some(&path_of("one")), path_of("two").to_str().unwrap()).await.unwrap();
    assert!(has("two", &image.manifest) && has("two", &top_layer) && !has("two", &base));
    assert!(!server.requests().contains(&"/base".to_owned()));
    image.parts.insert(digest(&base), base.clone());
    server.add("1", &image);
    user.copy(&name, None, path_of("whole").to_str().unwrap()).await.unwrap();
    assert!(has("whole", &base));

    let Some(registry) = ImageRegistry::start(user.home.path()) else { return };
    user.copy(&name, Some(&path_of("two")), registry.address()).await.unwrap();
    // By default, this registry rejects URLs in Docker manifests.
    manifest["mediaType"] = "application/vnd.docker.distribution.manifest.v2+json".into();
    image.manifest = manifest.to_string().into_bytes();
    server.add("1", &image);
    let pushed = user.copy(&name, None, registry.address()).await;
    assert!(assert_error_contains(pushed, "does not accept").to_string().contains("--platform"));
}
