//! Accepts connections within the limits on their number and on open files.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::listener::Listener;
use super::slots::{ConnectionSlots, Slot};
use crate::sys::environment::{BoxSocket, SocketOptions};
use crate::sys::fd_limit;
use crate::sys::log_limiter::LogLimiter;

/// The unsent bytes of a response that the kernel buffers. With more, a slow client would seem to read nothing for a long
/// time, and then much at once.
const UNSENT_BYTES: u32 = 32 << 10;
/// The idle time after which the kernel probes a client, so that a query does not outlive the machine that sent it.
const KEEPALIVE: Duration = Duration::from_secs(120);
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(50);

/// A listener, and the connection slots that it shares with the node's other listeners.
pub struct Acceptor {
    listener: Listener,
    slots: Arc<ConnectionSlots>,
    send_timeout: Duration,
    max_descriptor: usize,
    failures: LogLimiter,
    rejections: LogLimiter,
}

/// A new connection.
pub struct Accepted {
    pub stream: BoxSocket,
    pub peer: SocketAddr,
    pub local: SocketAddr,
    pub slot: Slot,
}

impl Acceptor {
    pub fn new(listener: Listener, slots: Arc<ConnectionSlots>, send_timeout: Duration, file_limit: usize) -> Self {
        let max_descriptor = file_limit.saturating_sub(fd_limit::SPARE);
        Acceptor {
            listener,
            slots,
            send_timeout,
            max_descriptor,
            failures: LogLimiter::default(),
            rejections: LogLimiter::default(),
        }
    }

    pub fn slots(&self) -> &Arc<ConnectionSlots> {
        &self.slots
    }

    /// Waits for the next connection that is admitted. At the limit, new ones wait in the kernel's queue.
    pub async fn next(&self) -> Accepted {
        loop {
            self.slots.room().await;
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    if let Some(accepted) = self.admit(stream, peer) {
                        return accepted;
                    }
                }
                Err(e)
                    if matches!(
                        e.kind(),
                        ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset | ErrorKind::Interrupted
                    ) => {}
                Err(e) => {
                    // Most likely the system has no file descriptor left.
                    self.failures.log(move |times| tracing::warn!(times, error = %e, "failed to accept a connection"));
                    self.slots.cut_one();
                    tokio::time::sleep(PAUSE_AFTER_ERROR).await;
                }
            }
        }
    }

    fn admit(&self, stream: BoxSocket, peer: SocketAddr) -> Option<Accepted> {
        // The system assigns the lowest free number, so all descriptors below this one are open.
        if let Some(open) = stream.descriptor()
            && open >= self.max_descriptor
        {
            self.failures.log(move |times| {
                tracing::warn!(
                    times,
                    open,
                    "rejected a connection: the remaining file descriptors are reserved for the log and the store"
                );
            });
            self.slots.cut_one();
            return None;
        }
        let Some(slot) = self.slots.take(peer) else {
            self.rejections.log(move |times| {
                tracing::warn!(times, from = %peer.ip(), "rejected connections from an address that has reached MaxConnectionsPerAddress");
            });
            return None;
        };

        let options = SocketOptions {
            keepalive_idle: KEEPALIVE,
            keepalive_interval: None,
            user_timeout: self.send_timeout,
            max_unsent_bytes: Some(UNSENT_BYTES),
        };
        if let Err(e) = stream.configure(options) {
            tracing::debug!(error = %e, "failed to set the options of a connection");
        }
        Some(Accepted { local: stream.local_addr().ok()?, stream, peer, slot })
    }
}
