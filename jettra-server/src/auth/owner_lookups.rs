//! Looks up the owners of connections in batches, because one lookup may list every socket of the machine.
//!
//! A batch is closed before its lookup begins, and no result is kept. A connection is therefore judged only by a listing that
//! began after it was accepted. An older listing could show the previous user of the same port.

use std::net::SocketAddr;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};

use crate::sys::task;

/// The client's address and this node's.
type Ends = (SocketAddr, SocketAddr);

pub struct OwnerLookups {
    /// The connections of the next batch. `MaxConnections` limits those that are still open.
    waiting: Mutex<Vec<(Ends, oneshot::Sender<bool>)>>,
    /// Each batch blocks a thread.
    threads: Semaphore,
}

impl OwnerLookups {
    pub const fn new(threads: usize) -> Self {
        OwnerLookups { waiting: Mutex::new(Vec::new()), threads: Semaphore::const_new(threads) }
    }

    /// The verdict on one connection. `look_up` may block, and yields a verdict for each connection of a batch, in order.
    #[allow(clippy::disallowed_methods, reason = "simulated nodes have no loopback connections")]
    pub async fn is_trusted<I: Iterator<Item = bool> + 'static>(
        &'static self,
        ends: Ends,
        look_up: impl FnOnce(Vec<Ends>) -> I + Send + 'static,
    ) -> bool {
        let mut verdict = self.join_next_batch(ends);
        let permit = tokio::select! {
            biased;
            is_trusted = &mut verdict => return is_trusted.unwrap_or(false),
            // The semaphore is never closed.
            permit = self.threads.acquire() => permit.ok(),
        };

        // The batch is empty if another caller has taken this connection along.
        let batch = std::mem::take(&mut *self.waiting.lock());
        if batch.is_empty() {
            drop(permit);
        } else {
            // The thread answers the whole batch, even if this caller gives up.
            task::spawn_blocking(move || {
                let _permit = permit;
                let (ends, senders): (Vec<_>, Vec<_>) =
                    batch.into_iter().filter(|(_, sender)| !sender.is_closed()).unzip();
                for (sender, is_trusted) in senders.into_iter().zip(look_up(ends)) {
                    sender.send(is_trusted).ok();
                }
            });
        }
        verdict.await.unwrap_or(false)
    }

    fn join_next_batch(&self, ends: Ends) -> oneshot::Receiver<bool> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.waiting.lock();

        // Callers that have given up must not make the list grow.
        if waiting.len() == waiting.capacity() {
            waiting.retain(|(_, sender)| !sender.is_closed());
        }
        waiting.push((ends, sender));
        receiver
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};
    use std::time::Duration;

    use futures_util::FutureExt as _;
    use futures_util::future::join_all;

    use super::*;

    fn ends(port: u16) -> Ends {
        (([127, 0, 0, 1], port).into(), ([127, 0, 0, 1], 80).into())
    }

    #[tokio::test]
    async fn waiting_connections_share_the_next_lookup_and_not_the_running_one() {
        static LOOKUPS: OwnerLookups = OwnerLookups::new(1);

        // The first lookup would trust everyone. Its caller gives up while it runs.
        let (release, released) = mpsc::channel::<()>();
        let stalled = move |_| {
            released.recv_timeout(Duration::from_secs(60)).ok();
            std::iter::repeat(true)
        };
        assert_eq!(LOOKUPS.is_trusted(ends(1), stalled).now_or_never(), None);

        let batches = Arc::new(Mutex::new(Vec::new()));
        let ask = |port| {
            let batches = batches.clone();
            Box::pin(LOOKUPS.is_trusted(ends(port), move |batch| {
                batches.lock().push(batch.len());
                batch.into_iter().map(|(far, _)| far.port().is_multiple_of(2))
            }))
        };
        for port in 1_000..2_000 {
            assert_eq!(ask(port).now_or_never(), None);
        }
        assert!(LOOKUPS.waiting.lock().len() < 10, "callers that gave up are kept");

        let mut callers: Vec<_> = (2..22).map(ask).collect();
        for caller in &mut callers {
            assert_eq!(caller.now_or_never(), None);
        }
        drop(release);

        assert_eq!(join_all(callers).await, [true, false].repeat(10));
        assert_eq!(*batches.lock(), [20]);
    }

    #[tokio::test]
    async fn a_connection_without_a_verdict_is_not_trusted() {
        static LOOKUPS: OwnerLookups = OwnerLookups::new(1);

        assert!(!LOOKUPS.is_trusted(ends(1), |_| std::iter::empty()).await);
        assert!(LOOKUPS.is_trusted(ends(1), |_| std::iter::once(true)).await);
    }
}
