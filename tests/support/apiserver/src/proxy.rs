//! Proxies on the loopback interface: HTTP with CONNECT, and SOCKS5, both with an optional login.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

/// The protocol of a proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProxyProtocol {
    /// `http://`
    Http,
    /// `socks5://`
    Socks5,
}

/// A running proxy. It always connects to the same address, whatever the client asks for.
pub struct Proxy {
    /// The address that it listens on.
    pub address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
    task: JoinHandle<()>,
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Proxy {
    /// Starts a proxy that connects to `to`.
    pub async fn start(protocol: ProxyProtocol, to: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&requests);
        #[expect(clippy::disallowed_methods, reason = "tests end their own tasks")]
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(relay(client, protocol, to, Arc::clone(&log)));
            }
        });
        Self { address, requests, task }
    }

    /// The requests so far: the login, if there was one, and the host with its port.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

async fn relay(
    client: TcpStream,
    protocol: ProxyProtocol,
    to: SocketAddr,
    log: Arc<Mutex<Vec<String>>>,
) -> io::Result<()> {
    let mut client = BufReader::new(client);
    let request = match protocol {
        ProxyProtocol::Http => http(&mut client).await?,
        ProxyProtocol::Socks5 => socks5(&mut client).await?,
    };
    log.lock().unwrap().push(request);
    let mut server = TcpStream::connect(to).await?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
}

async fn http(client: &mut BufReader<TcpStream>) -> io::Result<String> {
    let (mut host, mut login) = (String::new(), String::new());
    loop {
        let mut line = String::new();
        client.read_line(&mut line).await?;
        if let Some(rest) = line.strip_prefix("CONNECT ") {
            rest.split(' ').next().unwrap_or_default().clone_into(&mut host);
        } else if line.to_ascii_lowercase().starts_with("proxy-authorization:") {
            login = format!("{} ", line[20..].trim());
        } else if line.trim().is_empty() {
            break;
        }
    }
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    Ok(format!("{login}{host}"))
}

/// RFC 1928 and 1929.
async fn socks5(client: &mut BufReader<TcpStream>) -> io::Result<String> {
    let _version = client.read_u8().await?;
    let methods = read_length_prefixed(client).await?;
    let mut login = String::new();
    if methods.contains(&2) {
        client.write_all(&[5, 2]).await?;
        let _version = client.read_u8().await?;
        let (user, password) =
            (read_length_prefixed(client).await?, read_length_prefixed(client).await?);
        login =
            format!("{}:{} ", String::from_utf8_lossy(&user), String::from_utf8_lossy(&password));
        client.write_all(&[1, 0]).await?;
    } else {
        client.write_all(&[5, 0]).await?;
    }
    let mut head = [0; 4];
    client.read_exact(&mut head).await?;
    let host = match head[3] {
        1 => {
            let mut address = [0_u8; 4];
            client.read_exact(&mut address).await?;
            std::net::Ipv4Addr::from(address).to_string()
        }
        _ => String::from_utf8_lossy(&read_length_prefixed(client).await?).into_owned(),
    };
    let port = client.read_u16().await?;
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
    Ok(format!("{login}{host}:{port}"))
}

/// Reads a length byte, and then that many bytes.
async fn read_length_prefixed(client: &mut BufReader<TcpStream>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::from(client.read_u8().await?)];
    client.read_exact(&mut bytes).await?;
    Ok(bytes)
}
