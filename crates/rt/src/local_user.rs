//! Tells which user is at the other end of a loopback connection. Every user of a host can connect to a loopback port,
//! so the address proves nothing.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};

use tokio::net::TcpStream;

/// The kernel's lists of the TCP sockets in this network namespace.
const SOCKET_TABLES: [&str; 2] = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];

/// How often the lists are searched. They can skip a socket while others open and close.
const SEARCHES: usize = 3;

/// A connection that is neither from this process's user nor from root.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stranger {
    /// It is from the user with this id.
    #[error("it comes from another user of this host, uid {0}")]
    User(u32),
    /// Its user cannot be found, for this reason.
    #[error("its user is unknown: {0}")]
    Unknown(String),
}

/// Checks that an accepted connection comes from this process's user, or from root, who can act as any user.
///
/// # Errors
/// If it does not, or if that cannot be told.
pub async fn require_same_user(stream: &TcpStream) -> Result<(), Stranger> {
    let find = async {
        let client = stream.peer_addr()?;
        let server = stream.local_addr()?;
        tokio::task::spawn_blocking(move || find_owner(client, server)).await?
    };
    match find.await.map_err(|error| Stranger::Unknown(error.to_string()))? {
        user if user == 0 || user == nix::unistd::geteuid().as_raw() => Ok(()),
        user => Err(Stranger::User(user)),
    }
}

fn find_owner(client: SocketAddr, server: SocketAddr) -> io::Result<u32> {
    let ends = [client, server].map(|end| (end.ip().to_canonical(), end.port()));
    for table in SOCKET_TABLES.repeat(SEARCHES) {
        let table = match File::open(table) {
            // A kernel without IPv6 has no second list.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            table => table?,
        };
        for row in BufReader::new(table).lines() {
            if let Some(user) = owner_in_row(&row?, ends) {
                return Ok(user);
            }
        }
    }
    Err(io::Error::other("no process of this host has it open"))
}

/// The user in a row of the kernel's list, if that is the open socket with these ends.
fn owner_in_row(row: &str, ends: [(IpAddr, u16); 2]) -> Option<u32> {
    let mut columns = row.split_ascii_whitespace().skip(1);
    if parse_end(columns.next()?)? != ends[0] || parse_end(columns.next()?)? != ends[1] {
        return None;
    }
    let user = columns.nth(4)?;
    let inode = columns.nth(1)?;
    // A socket that its process has closed has no inode, and is listed as root's.
    if inode == "0" { None } else { user.parse().ok() }
}

/// Parses `0100007F:1F90`. The address consists of 32-bit words in the byte order of the host.
fn parse_end(text: &str) -> Option<(IpAddr, u16)> {
    let (address, port) = text.split_once(':')?;
    let number = u128::from_str_radix(address, 16).ok()?;
    let words = [96, 64, 32, 0].map(|shift| ((number >> shift) as u32).to_ne_bytes());
    let address = if address.len() == 8 {
        IpAddr::from(words[3])
    } else {
        IpAddr::from(<[u8; 16]>::try_from(words.as_flattened()).ok()?)
    };
    Some((address.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_connection_has_a_user_only_while_it_is_open() {
        for (listen, connect) in
            [("127.0.0.1", "127.0.0.1"), ("127.0.0.1", "::ffff:127.0.0.1"), ("::1", "::1")]
        {
            // The host may have no IPv6.
            if connect.contains(':') && TcpListener::bind("[::1]:0").await.is_err() {
                continue;
            }
            let listener = TcpListener::bind((listen, 0)).await.unwrap();
            let client =
                TcpStream::connect((connect, listener.local_addr().unwrap().port())).await.unwrap();
            let (accepted, _) = listener.accept().await.unwrap();
            assert_eq!(require_same_user(&accepted).await, Ok(()), "{connect}");
            drop(client);
            // This waits until the connection is closed, which a child of another test can delay.
            accepted.readable().await.unwrap();
            assert!(
                matches!(require_same_user(&accepted).await, Err(Stranger::Unknown(_))),
                "{connect}"
            );
        }
    }
}
