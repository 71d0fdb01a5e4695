//! gRPC over a Unix socket that only its owner can use.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use multibeam_text::Hinted;
use tokio::net::{UnixListener, UnixStream};
use tokio_stream::wrappers::UnixListenerStream;
use tonic::transport::{Channel, Endpoint, Server, Uri};

use crate::transport;

/// The longest path that fits into a socket address, without the final NUL (`unix(7)`).
const MAX_SOCKET_PATH_BYTES: usize = 107;

/// How long a server may leave pings unanswered. This is very long, because the kernel closes the socket as soon as a
/// server exits. So a server that does not answer is merely suspended, as after Ctrl-Z.
const SUSPENSION_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// A listening socket. Dropping it removes the socket's file.
#[derive(Debug)]
pub struct Listener {
    listener: Option<UnixListener>,
    guard: SocketFile,
}

/// A guard that removes the socket's file on drop, unless another socket has replaced that file.
#[derive(Debug)]
pub struct SocketFile {
    path: PathBuf,
    inode: u64,
}

/// A socket cannot be used.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum SocketError {
    /// Another process is listening on the socket.
    #[message("another process is listening on {}", path.display())]
    #[hint("the same run may be in progress")]
    InUse {
        /// The socket.
        path: PathBuf,
    },
    /// There is a file that is not a socket.
    #[message("{} exists and is not a socket", path.display())]
    #[hint("move it away")]
    NotASocket {
        /// The file.
        path: PathBuf,
    },
    /// The path has no directory or file name.
    #[message(
        "{} is not a valid path for a socket, expected a file name in a directory",
        path.display()
    )]
    BadPath {
        /// The path.
        path: PathBuf,
    },
    /// There is no socket, or nothing is listening on it.
    #[message("nothing is listening on {}", path.display())]
    #[hint("has the run ended, or is this another run?")]
    NotServed {
        /// The socket.
        path: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
    /// Another I/O error.
    #[message("cannot use the socket {}", path.display())]
    Io {
        /// The socket.
        path: PathBuf,
        /// The OS error.
        #[source]
        source: io::Error,
    },
}

/// Listens on `path` with mode 0600. A stale socket is replaced.
///
/// # Errors
/// If another process is listening on it, the path is not a socket, or on an I/O error.
///
/// # Panics
/// Outside of a tokio runtime.
pub async fn listen(path: &Path) -> Result<Listener, SocketError> {
    let io_error = |source| SocketError::Io { path: path.to_owned(), source };
    let (dir, name) = split_dir_and_name(path)?;
    match fs::symlink_metadata(path) {
        Ok(metadata) if !metadata.file_type().is_socket() => {
            return Err(SocketError::NotASocket { path: path.to_owned() });
        }
        Ok(_) => match connect_stream(path).await {
            Ok(_) => {
                return Err(SocketError::InUse { path: path.to_owned() });
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                tracing::debug!(path = %path.display(), "replacing a socket that nobody is listening on");
            }
            Err(error) => return Err(io_error(error)),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(io_error(error)),
    }
    // Create the socket in a private directory, and move it into place once its mode is set, so that another user can
    // never connect.
    let private = dir.join(format!(".{name}.{}", std::process::id()));
    fs::DirBuilder::new().mode(0o700).create(&private).map_err(io_error)?;
    let bound = bind_in(&private, path);
    let removed = fs::remove_dir_all(&private);
    let listener = bound.map_err(io_error)?;
    removed.map_err(io_error)?;
    let inode = fs::symlink_metadata(path).map_err(io_error)?.ino();
    Ok(Listener { listener: Some(listener), guard: SocketFile { path: path.to_owned(), inode } })
}

fn bind_in(private: &Path, path: &Path) -> io::Result<UnixListener> {
    let temporary = private.join("s");
    let listener = {
        let (short, _dir) = short_socket_path(&temporary)?;
        UnixListener::bind(short)?
    };
    fs::set_permissions(&temporary, Permissions::from_mode(0o600))?;
    fs::rename(&temporary, path)?;
    Ok(listener)
}

impl Listener {
    /// Returns the stream of connections for `serve_with_incoming`, and the guard of the socket's file. Keep the guard
    /// for as long as the server runs.
    pub fn into_incoming(mut self) -> (UnixListenerStream, SocketFile) {
        let listener = self.listener.take().expect("taken only here, by value");
        (UnixListenerStream::new(listener), self.guard)
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        if fs::symlink_metadata(&self.path).is_ok_and(|metadata| metadata.ino() == self.inode)
            && let Err(error) = fs::remove_file(&self.path)
        {
            tracing::warn!(path = %self.path.display(), %error, "cannot remove the socket");
        }
    }
}

/// A server with the settings that fit this transport.
pub fn server() -> Server {
    transport::server_builder().http2_keepalive_interval(None)
}

/// Connects to the socket at `path`, and again whenever the connection has ended.
///
/// # Errors
/// If no process is listening on it, or on an I/O error.
pub async fn connect(path: &Path) -> Result<Channel, SocketError> {
    // Make a plain test connection first, because tonic's errors do not say what is wrong with the socket.
    connect_stream(path).await.map_err(|source| connect_error(path, source))?;
    let path = path.to_owned();
    let connect = tower::service_fn(move |_: Uri| {
        let path = path.clone();
        async move { connect_stream(&path).await.map(TokioIo::new) }
    });
    Ok(transport::configure_endpoint(Endpoint::from_static("http://unix-socket"))
        .keep_alive_timeout(SUSPENSION_TIMEOUT)
        .connect_with_connector_lazy(connect))
}

/// The id of the process that listens on a socket. `None` if it runs in another container.
///
/// # Errors
/// As [`connect`].
pub async fn listener_pid(path: &Path) -> Result<Option<i32>, SocketError> {
    let peer = connect_stream(path).await.and_then(|stream| stream.peer_cred());
    Ok(peer.map_err(|source| connect_error(path, source))?.pid().filter(|pid| *pid > 0))
}

fn connect_error(path: &Path, source: io::Error) -> SocketError {
    let path = path.to_owned();
    match source.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
            SocketError::NotServed { path, source }
        }
        _ => SocketError::Io { path, source },
    }
}

async fn connect_stream(path: &Path) -> io::Result<UnixStream> {
    let (short, _dir) = short_socket_path(path)?;
    UnixStream::connect(short).await
}

fn split_dir_and_name(path: &Path) -> Result<(&Path, &str), SocketError> {
    let bad = || SocketError::BadPath { path: path.to_owned() };
    let name = path.file_name().and_then(|name| name.to_str());
    let dir = path.parent().ok_or_else(bad)?;
    let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
    Ok((dir, name.ok_or_else(bad)?))
}

/// A path to the same socket that fits into a socket address. A long path is shortened through `/proc/self/fd`. The
/// short path is valid only while the returned directory handle stays open.
fn short_socket_path(path: &Path) -> io::Result<(PathBuf, Option<File>)> {
    if path.as_os_str().len() <= MAX_SOCKET_PATH_BYTES {
        return Ok((path.to_owned(), None));
    }
    let (Some(dir), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let dir = File::open(dir)?;
    let fd_path = format!("/proc/self/fd/{}", dir.as_raw_fd());
    Ok((Path::new(&fd_path).join(name), Some(dir)))
}
