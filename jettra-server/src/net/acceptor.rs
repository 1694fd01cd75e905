//! Accepts connections within the limits on their number and on open files.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

use super::listener::Listener;
use super::slots::{ConnectionSlots, Slot};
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
    pub stream: TcpStream,
    pub peer: SocketAddr,
    pub local: SocketAddr,
    pub slot: Slot,
}

impl Acceptor {
    pub fn new(listener: Listener, slots: Arc<ConnectionSlots>, send_timeout: Duration) -> Self {
        let max_descriptor = fd_limit::limit().saturating_sub(fd_limit::SPARE);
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
                    self.failures.tell(move |times| tracing::warn!(times, error = %e, "failed to accept a connection"));
                    self.slots.cut_one();
                    tokio::time::sleep(PAUSE_AFTER_ERROR).await;
                }
            }
        }
    }

    fn admit(&self, stream: TcpStream, peer: SocketAddr) -> Option<Accepted> {
        // The system assigns the lowest free number, so all descriptors below this one are open.
        let open = usize::try_from(stream.as_raw_fd()).unwrap_or_default();
        if open >= self.max_descriptor {
            self.failures.tell(move |times| {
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
            self.rejections.tell(move |times| {
                tracing::warn!(times, from = %peer.ip(), "rejected connections from an address that has reached MaxConnectionsPerAddress");
            });
            return None;
        };
        let socket = SockRef::from(&stream);
        let options = stream.set_nodelay(true).and_then(|()| socket.set_tcp_notsent_lowat(UNSENT_BYTES));
        // A client that has vanished sends no reset.
        let options = options.and_then(|()| socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE)));
        if let Err(e) = options.and_then(|()| socket.set_tcp_user_timeout(Some(self.send_timeout))) {
            tracing::debug!(error = %e, "failed to set the options of a connection");
        }
        Some(Accepted { local: stream.local_addr().ok()?, stream, peer, slot })
    }
}
