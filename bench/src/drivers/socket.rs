//! A buffered connection that needs one write and usually one read per request.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::Result;

const READ_BYTES: usize = 16 << 10;
const MAX_REPLY_BYTES: usize = 16 << 20;

pub struct Socket {
    stream: TcpStream,
    received: Vec<u8>,
}

impl Socket {
    pub async fn connect(address: SocketAddr) -> Result<Socket> {
        Ok(Socket { stream: connect(address).await?, received: Vec::new() })
    }

    /// Discards the previous reply and sends a request.
    pub async fn send(&mut self, request: &[u8]) -> Result<()> {
        self.received.clear();
        Ok(self.stream.write_all(request).await?)
    }

    /// Waits for at least `length` bytes of the reply, and returns all that have arrived.
    pub async fn receive(&mut self, length: usize) -> Result<&[u8]> {
        if length > MAX_REPLY_BYTES {
            return Err(format!("the reply is longer than {MAX_REPLY_BYTES} bytes").into());
        }
        while self.received.len() < length {
            self.received.reserve(READ_BYTES.max(length - self.received.len()));
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err("the server closed the connection".into());
            }
        }
        Ok(&self.received)
    }
}

pub async fn connect(address: SocketAddr) -> Result<TcpStream> {
    let stream = TcpStream::connect(address).await.map_err(|error| format!("cannot connect to {address}: {error}"))?;
    stream.set_nodelay(true)?;
    Ok(stream)
}
