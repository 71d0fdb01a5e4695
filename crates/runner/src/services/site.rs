//! A directory of `multibeam deploy` as an endpoint. Its coordinators are reached through the API
//! server of their cluster, with the certificate in the directory.

use std::io;
use std::path::{Path, PathBuf};

use multibeam_kubernetes::pods::forward::Replicas;
use multibeam_kubernetes::{Access, Cluster, Timeouts};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::pki::AUTHORITY_CERTIFICATE;
use multibeam_rt::tls::{Credentials, PemFiles};
use serde::Deserialize;

use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::read_text;
use crate::support::location::Tls;

/// The file that marks such a directory, and says where its services run.
pub const ENDPOINT_FILE: &str = "endpoint.yaml";

/// The folder with the certificates.
pub const PKI: &str = "pki";

/// The name in the certificate that is used unless another one is given.
pub const USER: &str = "default";

/// The name in the coordinators' certificate.
pub const COORDINATOR_HOST: &str = "coordinator";

/// The labels and the port of the pods in `deploy/kubernetes/coordinator.yaml`.
const LABELS: &str = "app.kubernetes.io/name=coordinator,app.kubernetes.io/part-of=multibeam";
const PORT: u16 = 7400;

/// What to do if the pods are there, but none answers.
pub(super) const HINT: &str = "`kubectl get pods` in their namespace shows whether they run";

/// The content of [`ENDPOINT_FILE`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Place {
    namespace: String,
    kubeconfig: Option<PathBuf>,
    context: Option<String>,
}

/// The directory that an endpoint names, if it is not made of URLs.
pub(crate) fn directory(urls: &[String]) -> Option<&Path> {
    let [only] = urls else { return None };
    Some(Path::new(only)).filter(|path| !only.contains("://") && path.is_dir())
}

/// A client for the coordinators. Each of its connections looks for the active one.
pub(super) async fn endpoints(site: &Path, tls: &Tls) -> Result<Endpoints, Error> {
    let file = site.join(ENDPOINT_FILE);
    let text = read_text(&file).map_err(|error| {
        error.hint("--endpoint takes URLs, or a directory that `multibeam deploy` has written")
    })?;
    let Place { namespace, kubeconfig, context } = serde_saphyr::from_str(&text).map_err(|_| {
        let keys = "`namespace`, and at most `kubeconfig` and `context`";
        Error::input(format!("expected {keys} in {}", file.display()))
    })?;
    let credentials = credentials(site, tls)?;
    let kubeconfig = kubeconfig.map(|path| site.join(path));
    let access = Access { cluster: "services".to_owned(), kubeconfig, context };
    let elsewhere =
        format!("if the services run in another cluster, name it in {}", file.display());
    let cluster = Cluster::open(&access, Timeouts::default()).await.or_fail(ErrorKind::Input);
    let cluster = cluster.map_err(|error| error.hint(&elsewhere))?;
    let missing = format!("no coordinator in the namespace {namespace} at {}", cluster.server());
    let pods = Replicas::new(cluster, namespace, LABELS);
    let exist = pods.exist().await.or_fail(ErrorKind::Environment);
    if !exist.map_err(|error| error.hint(&elsewhere))? {
        let apply = multibeam_text::shell::with_value("kubectl apply -k", &site.to_string_lossy());
        return Err(Error::environment(missing).hint(format!("`{apply}` starts them; {elsewhere}")));
    }
    let dial = credentials.dial_through(COORDINATOR_HOST, move || {
        let pods = pods.clone();
        async move {
            let stream = pods.connect(PORT).await;
            let stream = stream.map_err(|error| io::Error::other(error.to_string()))?;
            stream.ok_or_else(|| io::Error::other("no coordinator pod is running"))
        }
    });
    // What is cached of the runs goes by this name.
    let name = std::path::absolute(site).or_fail(ErrorKind::Environment)?;
    Ok(Endpoints::dialling([(name.display().to_string(), dial)]))
}

fn credentials(site: &Path, tls: &Tls) -> Result<Credentials, Error> {
    if tls.plaintext {
        return Err(Error::input("the services of `multibeam deploy` need TLS")
            .hint("leave out --plaintext"));
    }
    let or = |given: &Option<PathBuf>, usual: &str| {
        given.clone().unwrap_or_else(|| site.join(PKI).join(usual))
    };
    let files = PemFiles {
        authority: or(&tls.ca, AUTHORITY_CERTIFICATE),
        certificate: or(&tls.cert, &format!("user-{USER}.pem")),
        key: or(&tls.key, &format!("user-{USER}.key")),
    };
    Credentials::read(&files).or_fail(ErrorKind::Input)
}
