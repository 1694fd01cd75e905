//! Shares one confirmation of leadership among concurrent reads.
//!
//! A read may use only a confirmation that was requested after the read arrived: an earlier one could miss a write that was
//! acknowledged in between. Reads that arrive during a round therefore share the next one.
//!
//! On short links, that round starts when the previous one has ended. On long links, rounds overlap.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::error::Result;
use crate::sys::supervise::DropGuard;
use crate::sys::task;

/// The rounds that start within the duration of one. A read waits for at most this fraction of a round before its own starts.
const ROUNDS_PER_LATENCY: u32 = 8;
/// If responses are late, the rounds grow instead.
const MAX_IN_FLIGHT: usize = 12;

type Answer = Option<Result<u64>>;

/// One request for a read index.
pub struct Round<Fut> {
    pub index: Fut,
    /// Its expected duration, if the next round should not wait for its end.
    pub latency: Option<Duration>,
}

#[derive(Default)]
struct Rounds {
    running: bool,
    next: Option<watch::Sender<Answer>>,
    #[cfg(feature = "planted-bugs")]
    under_way: Option<watch::Sender<Answer>>,
}

impl Rounds {
    /// For the injected bug `ShareAnEarlierRound`: lets a read use the round that is already in progress.
    #[cfg(feature = "planted-bugs")]
    fn earlier(&self) -> Option<watch::Receiver<Answer>> {
        use crate::planted::{Bug, has};
        let under_way = self.under_way.as_ref().filter(|_| self.running && has(Bug::ShareAnEarlierRound));
        under_way.map(watch::Sender::subscribe)
    }

    #[cfg(not(feature = "planted-bugs"))]
    fn earlier(&self) -> Option<watch::Receiver<Answer>> {
        None
    }
}

/// Joins reads into rounds.
#[derive(Clone, Default)]
pub struct ReadRounds {
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    rounds: Mutex<Rounds>,
    /// Signals the first read of the next round.
    arrival: Notify,
}

impl ReadRounds {
    /// Returns the read index of a round that begins after this call. `round` performs one round.
    ///
    /// # Errors
    /// The error of the round, which all its reads share.
    pub async fn join<F, Fut>(&self, round: F) -> Result<u64>
    where
        F: Fn() -> Round<Fut> + Send + 'static,
        Fut: Future<Output = Result<u64>> + Send + 'static,
    {
        let mut answer = {
            let mut rounds = self.shared.rounds.lock();
            debug_assert!(rounds.running || rounds.next.is_none(), "no read waits without a task that serves it");
            let earlier = rounds.earlier();
            let own = || {
                if rounds.running && rounds.next.is_none() {
                    self.shared.arrival.notify_one();
                }
                let answer = rounds.next.get_or_insert_with(|| watch::Sender::new(None)).subscribe();
                if !rounds.running {
                    rounds.running = true;
                    task::spawn(self.clone().run(round));
                }
                answer
            };
            earlier.unwrap_or_else(own)
        };
        match answer.wait_for(Option::is_some).await {
            Ok(answer) => answer.clone().unwrap_or_else(|| Err(lost())),
            Err(_) => Err(lost()),
        }
    }

    async fn run<F, Fut>(self, round: F)
    where
        F: Fn() -> Round<Fut>,
        Fut: Future<Output = Result<u64>>,
    {
        // If a round panics, the reset fails the reads that wait for the next one, and lets a later read start a new task.
        let ended = DropGuard::new(|| *self.shared.rounds.lock() = Rounds::default());
        let mut in_flight = FuturesUnordered::new();

        while let Some(waiting) = self.close_next() {
            let Round { index, latency } = round();
            let next_start = latency.map(|latency| Instant::now() + latency / ROUNDS_PER_LATENCY);
            in_flight.push(complete(index, waiting));

            let mut was_shared = false;
            while !in_flight.is_empty() {
                let Some(start) = next_start.filter(|_| in_flight.len() < MAX_IN_FLIGHT) else {
                    was_shared = in_flight.next().await == Some(true);
                    continue;
                };
                tokio::select! {
                    biased;
                    is_shared = in_flight.next() => was_shared = is_shared == Some(true),
                    () = self.wait_for_read(start) => break,
                }
            }

            // A round costs as much as several reads. On a busy node, the requests that are ready to run join the next one.
            if was_shared && in_flight.is_empty() {
                tokio::task::yield_now().await;
            }
        }

        debug_assert!(in_flight.is_empty(), "a round overlaps others only if a read waits for it");
        ended.done();
    }

    /// Closes the next round before its request is sent, so later reads join the following one. Without one, the task ends.
    fn close_next(&self) -> Option<watch::Sender<Answer>> {
        let mut rounds = self.shared.rounds.lock();
        debug_assert!(rounds.running, "one task runs the rounds");
        let waiting = rounds.next.take();
        rounds.running = waiting.is_some();

        #[cfg(feature = "planted-bugs")]
        rounds.under_way.clone_from(&waiting);
        waiting
    }

    /// Completes when a read waits for the next round, but not before `start`.
    async fn wait_for_read(&self, start: Instant) {
        tokio::time::sleep_until(start).await;
        while self.shared.rounds.lock().next.is_none() {
            self.shared.arrival.notified().await;
        }
    }
}

/// Passes the result of a round to its reads. Returns whether they were several.
async fn complete(index: impl Future<Output = Result<u64>>, waiting: watch::Sender<Answer>) -> bool {
    debug_assert!(waiting.borrow().is_none(), "a read never gets the result of an earlier round");
    let is_shared = waiting.receiver_count() > 1;
    waiting.send_replace(Some(index.await));
    is_shared
}

fn lost() -> crate::error::Error {
    crate::error::Error::unavailable("the leadership check for this read was aborted: try again, or use another node")
}

#[cfg(test)]
mod tests {
    use super::*;
    use jettra_client::wire::ErrorCode;
    use std::sync::atomic::{AtomicU64, Ordering};
    use tokio::sync::Semaphore;

    fn alone<Fut>(index: Fut) -> Round<Fut> {
        Round { index, latency: None }
    }

    #[tokio::test]
    async fn rounds_overlap_up_to_their_limit_and_then_grow() {
        let reads = ReadRounds::default();
        let started = Arc::new(AtomicU64::new(0));
        let open = Arc::new(Semaphore::new(0));
        let read = || {
            let reads = reads.clone();
            let started = started.clone();
            let open = open.clone();
            let round = move || {
                let number = started.fetch_add(1, Ordering::SeqCst) + 1;
                let open = open.clone();
                let index = async move {
                    open.acquire().await.unwrap().forget();
                    Ok(number)
                };
                Round { index, latency: Some(Duration::from_millis(8)) }
            };
            tokio::spawn(async move { reads.join(round).await })
        };

        let limit = MAX_IN_FLIGHT as u64;
        let mut early = Vec::new();
        for number in 1..=limit {
            early.push((number, read()));
            while started.load(Ordering::SeqCst) < number {
                tokio::task::yield_now().await;
            }
        }

        // Each pause is longer than the interval between rounds.
        let mut late = Vec::new();
        for _ in 0..3 {
            late.push((limit + 1, read()));
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(started.load(Ordering::SeqCst), limit);

        open.add_permits(MAX_IN_FLIGHT + 1);
        for (number, read) in early.into_iter().chain(late) {
            assert_eq!(read.await.unwrap(), Ok(number));
        }
    }

    #[tokio::test]
    async fn a_round_that_panics_ends_its_readers_and_the_next_one_is_asked() {
        let reads = ReadRounds::default();
        let opened = Arc::new(Semaphore::new(0));
        let (own, open) = (reads.clone(), opened.clone());
        let dies = move || {
            let open = open.clone();
            async move {
                open.acquire().await.unwrap().forget();
                panic!("a bug")
            }
        };
        let first = tokio::spawn(async move { own.join(move || alone(dies())).await });
        while !reads.shared.rounds.lock().running || reads.shared.rounds.lock().next.is_some() {
            tokio::task::yield_now().await;
        }
        let own = reads.clone();
        let second = tokio::spawn(async move { own.join(|| alone(async { Ok(1) })).await });
        while reads.shared.rounds.lock().next.is_none() {
            tokio::task::yield_now().await;
        }
        opened.add_permits(1);
        for broken in [first, second] {
            assert_eq!(broken.await.unwrap().unwrap_err().code(), ErrorCode::Unavailable);
        }
        assert_eq!(reads.join(|| alone(async { Ok(7) })).await, Ok(7));
    }

    #[tokio::test]
    async fn reads_that_arrive_during_a_round_share_the_next_one() {
        let reads = ReadRounds::default();
        let (rounds, open) = (Arc::new(AtomicU64::new(0)), Arc::new(Semaphore::new(0)));
        let read = || {
            let (reads, rounds, open) = (reads.clone(), rounds.clone(), open.clone());
            tokio::spawn(async move {
                let round = move || {
                    let (rounds, open) = (rounds.clone(), open.clone());
                    async move {
                        let number = rounds.fetch_add(1, Ordering::SeqCst) + 1;
                        open.acquire().await.unwrap().forget();
                        Ok(number)
                    }
                };
                reads.join(move || alone(round())).await
            })
        };
        let first = read();
        while rounds.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        let late: Vec<_> = (0..10).map(|_| read()).collect();
        while reads.shared.rounds.lock().next.as_ref().map_or(0, watch::Sender::receiver_count) < 10 {
            tokio::task::yield_now().await;
        }
        open.add_permits(2);
        assert_eq!(first.await.unwrap(), Ok(1));
        for read in late {
            assert_eq!(read.await.unwrap(), Ok(2));
        }
        assert_eq!(rounds.load(Ordering::SeqCst), 2);
    }
}
