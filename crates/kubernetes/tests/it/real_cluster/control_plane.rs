//! Starts a private Kubernetes control plane on loopback: etcd, kube-apiserver, and kube-controller-manager from the
//! directory in `KUBERNETES_BIN`. There are no nodes.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use multibeam_kubernetes::{Cluster, ClusterAccess, Readiness, Timeouts};
use tempfile::TempDir;

/// The token of an administrator. Suites get it from a plugin.
pub const TOKEN: &str = "sesame-one";

/// The token of a user without any rights at first.
pub const USER_TOKEN: &str = "sesame-user";

/// How long an API server may take to become ready on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(300);

pub struct ControlPlane {
    pub dir: TempDir,
    binaries: PathBuf,
    etcd: u16,
    port: u16,
    api_server: Option<Child>,
    others: Vec<Child>,
}

/// A port below those that the kernel hands out, so that no connection takes it before its server has started.
fn free_port() -> u16 {
    static TRIES: AtomicU32 = AtomicU32::new(0);
    loop {
        let number = std::process::id() * 64 + TRIES.fetch_add(1, Ordering::Relaxed);
        let port = 20_000 + u16::try_from(number % 10_000).unwrap();
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}

impl ControlPlane {
    pub async fn start() -> Self {
        let binaries = std::env::var_os("KUBERNETES_BIN").expect("KUBERNETES_BIN names a folder");
        let mut this = Self {
            dir: tempfile::tempdir().unwrap(),
            binaries: binaries.into(),
            etcd: free_port(),
            port: free_port(),
            api_server: None,
            others: Vec::new(),
        };
        let accounts = rcgen::KeyPair::generate().unwrap();
        fs::write(this.path("accounts.key"), accounts.serialize_pem()).unwrap();
        fs::write(this.path("accounts.pub"), accounts.public_key_pem()).unwrap();
        let (etcd, peers) = (this.etcd, free_port());
        let args = [
            format!("--data-dir={}", this.path("etcd").display()),
            format!("--listen-client-urls=http://127.0.0.1:{etcd}"),
            format!("--advertise-client-urls=http://127.0.0.1:{etcd}"),
            format!("--listen-peer-urls=http://127.0.0.1:{peers}"),
        ];
        let etcd = this.run("etcd", &args);
        this.others.push(etcd);
        this.serve(TOKEN);
        let started = Instant::now();
        // The server writes its certificate when it starts, and then its key.
        while !this.path("certificates/apiserver.key").exists() {
            this.pause(started).await;
        }
        let user = this.path("kubeconfig");
        fs::write(&user, this.kubeconfig(&format!("{{token: {TOKEN}}}"))).unwrap();
        let cluster = this.connect(&user).await;
        while cluster.check_readiness(Duration::from_secs(30)).await != Readiness::Ready {
            this.pause(started).await;
        }
        let args = [
            format!("--kubeconfig={}", user.display()),
            "--leader-elect=false".to_owned(),
            "--controllers=namespace-controller,garbage-collector-controller,serviceaccount-controller"
                .to_owned(),
            "--secure-port=0".to_owned(),
        ];
        let controllers = this.run("kube-controller-manager", &args);
        this.others.push(controllers);
        this
    }

    /// Waits a moment for the start of the API server, unless that has taken too long.
    async fn pause(&self, started: Instant) {
        assert!(started.elapsed() < START_TIMEOUT, "no API server:\n{}", self.last_log_lines());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    fn last_log_lines(&self) -> String {
        let log = fs::read_to_string(self.path("kube-apiserver.log")).unwrap();
        log.lines().rev().take(20).collect::<Vec<_>>().join("\n")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn run(&self, program: &str, args: &[String]) -> Child {
        let log = File::create(self.path(&format!("{program}.log"))).unwrap();
        let mut command = Command::new(self.binaries.join(program));
        command.args(args).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        command.spawn().unwrap_or_else(|error| panic!("cannot start {program}: {error}"))
    }

    /// Starts the API server, which accepts this token.
    pub fn serve(&mut self, token: &str) {
        self.serve_with(token, &[]);
    }

    /// Like `serve`, with extra flags.
    pub fn serve_with(&mut self, token: &str, extra_flags: &[&str]) {
        let tokens = self.path("tokens.csv");
        let users = format!("{token},admin,1,\"system:masters\"\n{USER_TOKEN},user,2,\"users\"\n");
        fs::write(&tokens, users).unwrap();
        let args = [
            format!("--etcd-servers=http://127.0.0.1:{}", self.etcd),
            "--bind-address=127.0.0.1".to_owned(),
            format!("--secure-port={}", self.port),
            format!("--cert-dir={}", self.path("certificates").display()),
            format!("--token-auth-file={}", tokens.display()),
            "--authorization-mode=RBAC".to_owned(),
            "--service-cluster-ip-range=10.0.0.0/24".to_owned(),
            "--service-account-issuer=https://kubernetes.default.svc".to_owned(),
            format!("--service-account-key-file={}", self.path("accounts.pub").display()),
            format!("--service-account-signing-key-file={}", self.path("accounts.key").display()),
            "--disable-admission-plugins=ServiceAccount".to_owned(),
        ];
        let args: Vec<String> =
            args.into_iter().chain(extra_flags.iter().map(|flag| (*flag).to_owned())).collect();
        self.api_server = Some(self.run("kube-apiserver", &args));
    }

    /// Kills the API server, as in a crash.
    pub fn crash(&mut self) {
        let mut server = self.api_server.take().unwrap();
        server.kill().unwrap();
        server.wait().unwrap();
    }

    /// A kubeconfig for this user (YAML flow mapping), with the server's own certificate as the CA.
    pub fn kubeconfig(&self, user: &str) -> String {
        format!(
            "{{apiVersion: v1, kind: Config, current-context: c, contexts: [{{name: c, context: {{cluster: c, user: u}}}}], \
             clusters: [{{name: c, cluster: {{server: 'https://127.0.0.1:{}', certificate-authority: '{}'}}}}], \
             users: [{{name: u, user: {user}}}]}}",
            self.port,
            self.path("certificates/apiserver.crt").display()
        )
    }

    pub fn access(kubeconfig: &Path) -> ClusterAccess {
        ClusterAccess {
            cluster: "real".into(),
            kubeconfig: Some(kubeconfig.to_owned()),
            context: None,
        }
    }

    /// Connects, and shows the log of the API server if that fails.
    pub async fn connect(&self, kubeconfig: &Path) -> Cluster {
        let cluster = Cluster::connect(&Self::access(kubeconfig), Timeouts::default()).await;
        cluster.unwrap_or_else(|error| panic!("{error}\n{}", self.last_log_lines()))
    }
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        for child in self.api_server.iter_mut().chain(&mut self.others).rev() {
            let _ = (child.kill(), child.wait());
        }
    }
}
