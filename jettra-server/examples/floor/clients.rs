//! Just enough HTTP for the benchmarks: the body of each request is committed and then returned.

use bytes::Bytes;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::raft::types::proposal;
use crate::{MAX_MESSAGE_BYTES, Raft, Result};

pub async fn serve(raft: Raft, socket: TcpStream) -> Result<()> {
    let (mut socket, mut line, mut length) = (BufReader::new(socket), String::new(), 0_usize);
    while (&mut socket).take(MAX_MESSAGE_BYTES as u64).read_line(&mut line).await? > 0 {
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().ok().filter(|bytes| *bytes <= MAX_MESSAGE_BYTES).ok_or("invalid length")?;
        } else if line == "\r\n" {
            let mut body = vec![0; std::mem::take(&mut length)];
            socket.read_exact(&mut body).await?;
            let body = Bytes::from(body);
            raft.client_write(proposal(body.clone())).await?;
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
            socket.write_all(&[head.as_bytes(), &body].concat()).await?;
        }
        line.clear();
    }
    Ok(())
}
