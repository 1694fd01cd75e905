//! A TCP proxy that adds latency without limiting throughput. It needs neither root nor a kernel module.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use crate::Result;

const CHUNK_BYTES: usize = 64 << 10;
/// The maximum number of chunks in transit in one direction of a connection.
const MAX_CHUNKS: usize = 4096;

/// Forwards connections until the process is stopped. Timers add about a millisecond to `delay`.
pub async fn serve(listen: SocketAddr, destination: SocketAddr, delay: Duration) -> Result<()> {
    let listener = TcpListener::bind(listen).await?;
    loop {
        let (caller, _) = listener.accept().await?;
        // A failure closes the caller's connection, which is all that the caller needs to know.
        tokio::spawn(connect(caller, destination, delay));
    }
}

async fn connect(caller: TcpStream, destination: SocketAddr, delay: Duration) -> Result<()> {
    let callee = TcpStream::connect(destination).await?;
    caller.set_nodelay(true)?;
    callee.set_nodelay(true)?;
    let (from_caller, to_caller) = caller.into_split();
    let (from_callee, to_callee) = callee.into_split();
    tokio::try_join!(forward(from_caller, to_callee, delay), forward(from_callee, to_caller, delay))?;
    Ok(())
}

async fn forward(mut source: OwnedReadHalf, mut sink: OwnedWriteHalf, delay: Duration) -> Result<()> {
    let (sender, mut in_transit) = mpsc::channel(MAX_CHUNKS);
    let receive = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let length @ 1.. = source.read(&mut buffer).await? {
            sender.send((Instant::now() + delay, buffer[..length].to_vec())).await?;
        }
        Result::Ok(())
    };
    let deliver = async move {
        while let Some((due, chunk)) = in_transit.recv().await {
            sleep_until(due).await;
            sink.write_all(&chunk).await?;
        }
        Result::Ok(())
    };
    tokio::try_join!(receive, deliver)?;
    Ok(())
}
