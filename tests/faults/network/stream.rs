//! Proxies one TCP connection between two nodes according to the state of their links.
//!
//! TCP retransmits lost packets, so loss appears as delay: a dropped chunk and all data after it wait until the link lets
//! the chunk through.

use std::io::Result;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, Interest};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::mpsc;

use super::links::{Fate, Links, Pair};
use super::space::MTU;
use crate::workload::seed::Seed;

/// The simulated retransmission timeout, which is the minimum that Linux uses.
pub const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);

/// The maximum number of chunks in flight in one direction. Beyond it, the proxy stops reading from the sender.
const MAX_CHUNKS_IN_FLIGHT: usize = 64;

/// One direction of a proxied connection.
pub struct Direction {
    pub links: Links,
    pub pair: Pair,
    pub chance: Seed,
}

impl Direction {
    /// Retransmits a chunk of `bytes` bytes until the link accepts it, and returns its arrival time.
    async fn takes(&mut self, bytes: usize) -> Instant {
        loop {
            match self.links.fate(self.pair, bytes, &mut self.chance) {
                Fate::Lost => tokio::time::sleep(RETRANSMISSION_TIMEOUT).await,
                Fate::Now => return Instant::now(),
                Fate::At(at) => return at,
            }
        }
    }

    /// Waits until an empty packet has crossed the link.
    async fn passes(&mut self) {
        let at = self.takes(0).await;
        reached(at).await;
    }
}

/// Proxies a connection until both ends have closed it. `near` is the initiator's socket, and `there` carries its data.
pub async fn carry(mut near: TcpStream, mut far: TcpStream, mut there: Direction, mut back: Direction) -> Result<()> {
    // Simulate the handshake. The initiator's kernel already considers itself connected and buffers its data, which is close
    // enough to waiting in `connect`.
    let answered = async {
        there.passes().await;
        back.passes().await;
    };
    tokio::select! {
        () = answered => {}
        // The initiator gave up during the handshake, so none of its data may arrive.
        () = is_given_up(&near) => return Ok(()),
    }
    let ((from_near, to_near), (from_far, to_far)) = (near.split(), far.split());
    let carried = tokio::try_join!(pass_on(from_near, to_far, &mut there), pass_on(from_far, to_near, &mut back));
    if carried.is_err() {
        // One end failed. The reset that informs the other end must cross the link too.
        there.passes().await;
        back.passes().await;
    }
    carried.map(drop)
}

/// Forwards one direction of a connection, including its final shutdown.
async fn pass_on(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, way: &mut Direction) -> Result<()> {
    let (sent, mut under_way) = mpsc::channel(MAX_CHUNKS_IN_FLIGHT);
    let takes = async move {
        loop {
            // Chunks have the size of packets, so that loss rates match those of the packet network.
            let mut piece = Vec::with_capacity(MTU.into());
            let is_last = from.read_buf(&mut piece).await? == 0;
            let at = way.takes(piece.len()).await;
            if sent.send((at, piece)).await.is_err() || is_last {
                return Ok(());
            }
        }
    };
    let gives = async move {
        while let Some((at, piece)) = under_way.recv().await {
            reached(at).await;
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(takes, gives).map(drop)
}

/// Sleeps until `at`. Skips the timer if that time has passed, because even an expired timer can cost a millisecond.
async fn reached(at: Instant) {
    if at > Instant::now() {
        tokio::time::sleep_until(at.into()).await;
    }
}

/// Waits until the initiator has closed the connection. It polls readiness, because a read could reach the end of the
/// stream only by consuming the buffered data.
async fn is_given_up(stream: &TcpStream) {
    while stream.ready(Interest::READABLE).await.is_ok_and(|ready| !ready.is_read_closed()) {
        tokio::time::sleep(RETRANSMISSION_TIMEOUT).await;
    }
}
