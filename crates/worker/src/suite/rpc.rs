//! The connection of a suite process that speaks Ginkgo's default parallel protocol, Go's `net/rpc`.
//!
//! That protocol cannot carry a token or a process number. So a worker gives each process its own port, which accepts
//! one client of this user and then closes.

use std::io;

use bytes::BytesMut;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use multibeam_ginkgo::protocol::rpc::{CONNECT_REQUEST, CONNECT_RESPONSE, Call, Codec};
use multibeam_ginkgo::protocol::{Answer, MessageError, ReceivedBody};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::socket::own_connections;
use crate::blocking;

/// The free space of the input buffer before each read.
const READ_BYTES: usize = 16 << 10;

/// A connected suite process.
#[derive(Debug)]
pub struct RpcConnection {
    stream: TcpStream,
    input: BytesMut,
    /// Translates the process's messages.
    pub codec: Codec,
}

impl RpcConnection {
    /// The clients that complete Go's RPC handshake. Other connections are ignored.
    pub fn clients(listener: TcpListener) -> BoxStream<'static, TcpStream> {
        own_connections(listener)
            .map(handshake)
            .buffer_unordered(usize::MAX)
            .flat_map(stream::iter)
            .boxed()
    }

    /// Wraps a stream from [`Self::clients`].
    pub fn new(stream: TcpStream, codec: Codec) -> Self {
        Self { stream, input: BytesMut::new(), codec }
    }

    /// Waits for the first client, and closes the port.
    pub(crate) async fn accept(listener: TcpListener, codec: Codec) -> Self {
        Self::new(Self::clients(listener).next().await.expect("the stream has no end"), codec)
    }

    /// The next call and its body, or `None` once the process has closed the connection. Nothing is lost if the future is
    /// dropped.
    ///
    /// # Errors
    /// [`MessageError`] if the message is not one that any known Ginkgo version sends.
    pub async fn next_call(&mut self) -> Result<Option<(Call, ReceivedBody)>, MessageError> {
        loop {
            let bytes = self.input.len();
            if !Codec::needs_more(&self.input)
                && let Some(call) =
                    blocking::compute(bytes, || self.codec.decode_call(&mut self.input))?
            {
                return Ok(Some(call));
            }
            self.input.reserve(READ_BYTES);
            if self.input.is_empty() && self.input.capacity() > 64 * READ_BYTES {
                // Give back the memory of a large message.
                self.input = BytesMut::with_capacity(READ_BYTES);
            }
            if !matches!(self.stream.read_buf(&mut self.input).await, Ok(1..)) {
                return Ok(None);
            }
        }
    }

    /// Answers a call.
    ///
    /// # Errors
    /// [`MessageError`] if the answer cannot be encoded in the Go types that the process uses.
    pub async fn answer(&mut self, call: Call, answer: Answer) -> Result<(), MessageError> {
        let bytes = self.codec.encode_answer(call, answer)?;
        // If the process has exited, the next read shows that.
        let _ = self.stream.write_all(&bytes).await;
        Ok(())
    }
}

async fn handshake(mut stream: TcpStream) -> io::Result<TcpStream> {
    let mut greeting = [0; CONNECT_REQUEST.len()];
    stream.read_exact(&mut greeting).await?;
    if greeting != CONNECT_REQUEST {
        return Err(io::ErrorKind::InvalidData.into());
    }
    stream.write_all(CONNECT_RESPONSE).await?;
    Ok(stream)
}
