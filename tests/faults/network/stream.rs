//! A connection between two nodes, carried as their links are.
//!
//! What a link loses of a stream is not lost, since TCP repeats it: it waits, and all that comes behind it, until the link
//! lets it through.

use std::io::Result;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, Interest};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::mpsc;

use super::links::{Fate, Links, Pair};
use super::space::MTU;
use crate::workload::seed::Seed;

/// After this time Linux repeats what was not acknowledged.
pub const REPEATED: Duration = Duration::from_millis(200);

/// So many pieces are under way in one direction at most; then no more is taken from the sender.
const UNDER_WAY: usize = 64;

/// One direction of a connection.
pub struct Way {
    pub links: Links,
    pub pair: Pair,
    pub chance: Seed,
}

impl Way {
    /// Waits until the link takes so many bytes, and says when they arrive.
    async fn takes(&mut self, bytes: usize) -> Instant {
        loop {
            match self.links.fate(self.pair, bytes, &mut self.chance) {
                Fate::Lost => tokio::time::sleep(REPEATED).await,
                Fate::Now => return Instant::now(),
                Fate::At(at) => return at,
            }
        }
    }

    /// Waits until a packet without content has arrived.
    async fn passes(&mut self) {
        let at = self.takes(0).await;
        reached(at).await;
    }
}

/// Carries a connection until both ends have closed it. `near` leads to who made it and sends by `there`.
pub async fn carry(mut near: TcpStream, mut far: TcpStream, mut there: Way, mut back: Way) -> Result<()> {
    // Its first packet and the answer to it. The caller's system has told it already that it is connected, and takes what
    // it sends: near enough to one that waits for that.
    let answered = async {
        there.passes().await;
        back.passes().await;
    };
    tokio::select! {
        () = answered => {}
        // Then there never was a connection.
        () = is_given_up(&near) => return Ok(()),
    }
    let ((from_near, to_near), (from_far, to_far)) = (near.split(), far.split());
    let carried = tokio::try_join!(pass_on(from_near, to_far, &mut there), pass_on(from_far, to_near, &mut back));
    if carried.is_err() {
        // One end is gone. The other one is told by a packet, too.
        there.passes().await;
        back.passes().await;
    }
    carried.map(drop)
}

/// Passes on what one end sends until it has closed its half, and that.
async fn pass_on(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, way: &mut Way) -> Result<()> {
    let (sent, mut under_way) = mpsc::channel(UNDER_WAY);
    let takes = async move {
        loop {
            // As much as a packet has, so that as much is lost.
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

/// A timer would take a millisecond for what is not late.
async fn reached(at: Instant) {
    if at > Instant::now() {
        tokio::time::sleep_until(at.into()).await;
    }
}

/// Waits until whoever made the connection has closed it. What it has sent before is not taken, and so hides its end from
/// all but a look.
async fn is_given_up(stream: &TcpStream) {
    while stream.ready(Interest::READABLE).await.is_ok_and(|ready| !ready.is_read_closed()) {
        tokio::time::sleep(REPEATED).await;
    }
}
