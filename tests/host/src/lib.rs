//! What the tests of several crates need of the machine: addresses, built suites, small disks, and a registry of
//! images. A test that this machine cannot run calls [`skip`].
#![allow(clippy::unwrap_used, reason = "tests")]

mod loopback;
pub mod suites;
mod wait;

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

pub use loopback::loopback;
pub use wait::{WAIT_TIMEOUT, wait_for};

/// If this variable is `required`, a test that cannot mount a small disk fails.
const DISKS: &str = "MULTIBEAM_DISK_TESTS";

/// Reports that the current test is skipped, and why. The test then has to return.
///
/// # Panics
/// When `variable` is set to `required`: a machine that is there to run such tests must not skip them.
pub fn skip(obstacle: &str, variable: &str) {
    let required = std::env::var_os(variable).is_some_and(|value| value == "required");
    assert!(!required, "{obstacle} (hint: {variable} is set to `required`)");
    let test = std::thread::current().name().unwrap_or_default().to_owned();
    let line = format!("SKIPPED {test}: {obstacle}\n");
    // `cargo test` hides what a test that passes prints with `eprintln`.
    let _ = std::io::stderr().write_all(line.as_bytes());
    // nextest hides all its output, so tests/nextest shows this file at the end.
    if let Some(list) = std::env::var_os("SKIPPED_TESTS_FILE") {
        File::options().append(true).open(list).unwrap().write_all(line.as_bytes()).unwrap();
    }
}

/// A small file system in memory, which is soon full. It is unmounted when this is dropped.
#[derive(Debug)]
pub struct SmallDisk {
    at: PathBuf,
}

impl SmallDisk {
    /// Mounts a disk of a size such as `3m` on a directory. If that is not permitted, calls [`skip`] and gives `None`.
    #[must_use]
    pub fn mount(at: &Path, size: &str) -> Option<Self> {
        let options = format!("size={size}");
        let mount =
            Command::new("mount").args(["-t", "tmpfs", "-o", &options, "tmpfs"]).arg(at).output();
        let obstacle = match mount {
            Ok(done) if done.status.success() => return Some(Self { at: at.to_owned() }),
            Ok(done) => String::from_utf8_lossy(&done.stderr).trim().to_owned(),
            Err(error) => format!("mount: {error}"),
        };
        skip(&format!("no small file systems here: {obstacle}"), DISKS);
        None
    }

    /// Gives the disk another size.
    ///
    /// # Panics
    /// When that fails.
    pub fn resize(&self, size: &str) {
        let options = format!("remount,size={size}");
        let mount = Command::new("mount").args(["-o", &options]).arg(&self.at).status();
        assert!(mount.unwrap().success(), "{} cannot be resized to {size}", self.at.display());
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Somebody may still have a file open there; it goes when they have let go of it.
        let _ = Command::new("umount").arg("-l").arg(&self.at).status();
    }
}

/// A port on the loopback interface that refuses connections for as long as it is held: one end of a
/// connection has it, so that nobody can listen there.
#[derive(Debug)]
pub struct ClosedPort {
    held: TcpStream,
    _by: TcpListener,
}

impl ClosedPort {
    /// Takes a free port.
    ///
    /// # Panics
    /// When the system has none.
    #[must_use]
    #[allow(clippy::new_without_default, reason = "it takes something")]
    pub fn new() -> Self {
        let other_end = TcpListener::bind("127.0.0.1:0").unwrap();
        let held = TcpStream::connect(other_end.local_addr().unwrap()).unwrap();
        Self { held, _by: other_end }
    }

    /// Its address.
    ///
    /// # Panics
    /// When the system does not say.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.held.local_addr().unwrap()
    }
}

/// If this variable is `required`, a test that cannot start a registry fails.
const REGISTRIES: &str = "MULTIBEAM_REGISTRY_TESTS";

/// A real registry of images on the loopback interface. It is killed when this is dropped.
#[derive(Debug)]
pub struct ImageRegistry {
    process: Child,
    address: String,
}

impl ImageRegistry {
    /// Starts a registry that keeps its images in a directory. If none is installed, calls [`skip`] and gives `None`.
    ///
    /// # Panics
    /// When it does not start.
    #[must_use]
    pub fn start(directory: &Path) -> Option<Self> {
        Self::configured(directory, "", "")
    }

    /// Starts a registry that only lets in the user `kim` with the password `sesame`.
    ///
    /// # Panics
    /// When it does not start.
    #[must_use]
    pub fn start_private(directory: &Path) -> Option<Self> {
        let users = directory.join("users");
        let user = "kim:$2b$05$abcdefghijklmnopqrstuuKcS.CYWVYVaLiiCKrrc0A5s3mGesJ9O\n";
        std::fs::write(&users, user).unwrap();
        Self::configured(
            directory,
            "",
            &format!("auth: {{htpasswd: {{realm: r, path: {users:?}}}}}\n"),
        )
    }

    /// Starts a registry with TLS. With `client`, it only lets in those who present that certificate. All are PEM.
    ///
    /// # Panics
    /// When it does not start.
    #[must_use]
    pub fn start_with_tls(
        directory: &Path,
        certificate: &str,
        key: &str,
        client: Option<&str>,
    ) -> Option<Self> {
        let file = |name: &str, pem: &str| {
            let path = directory.join(name);
            std::fs::write(&path, pem).unwrap();
            format!("{path:?}")
        };
        let (certificate, key) = (file("server.crt", certificate), file("server.key", key));
        let clients = client.map(|pem| file("client.crt", pem)).unwrap_or_default();
        let tls =
            format!(", tls: {{certificate: {certificate}, key: {key}, clientcas: [{clients}]}}");
        Self::configured(directory, &tls, "")
    }

    fn configured(directory: &Path, http: &str, more: &str) -> Option<Self> {
        let config = directory.join("registry.yml");
        let storage = directory.join("images");
        let text = format!(
            "version: 0.1\nstorage: {{filesystem: {{rootdirectory: {storage:?}}}}}\nhttp: {{addr: \"127.0.0.1:0\"{http}}}\n{more}"
        );
        std::fs::write(&config, text).unwrap();
        let mut command = Command::new("docker-registry");
        command.arg("serve").arg(&config).stdin(Stdio::null()).stdout(Stdio::null());
        let mut process = match command.stderr(Stdio::piped()).spawn() {
            Ok(process) => process,
            Err(error) => {
                skip(&format!("no registry here: docker-registry: {error}"), REGISTRIES);
                return None;
            }
        };
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines().map_while(Result::ok);
        let address = log.find_map(|line| {
            let (_, address) = line.split_once("listening on ")?;
            Some(address.split(['"', ' ', ',']).next()?.to_owned())
        });
        // A registry whose log nobody reads stops.
        std::thread::spawn(move || log.for_each(drop));
        Some(Self { process, address: address.expect("the registry ended") })
    }

    /// Its host and port.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for ImageRegistry {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
