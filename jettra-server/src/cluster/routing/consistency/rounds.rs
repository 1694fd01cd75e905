//! Shares one confirmation of leadership among concurrent reads.
//!
//! A read may use only a confirmation that was requested after the read arrived: an earlier one could miss a write that was
//! acknowledged in between. Reads that arrive during a round therefore share the next one.

use std::future::Future;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::error::Result;
use crate::sys::supervise::DropGuard;
use crate::sys::task;

type Answer = Option<Result<u64>>;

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
    rounds: Arc<Mutex<Rounds>>,
}

impl ReadRounds {
    /// Returns the read index of a round that begins after this call. `round` performs one round.
    ///
    /// # Errors
    /// The error of the round, which all its reads share.
    pub async fn join<F, Fut>(&self, round: F) -> Result<u64>
    where
        F: Fn() -> Fut + Send + 'static,
        Fut: Future<Output = Result<u64>> + Send + 'static,
    {
        let mut answer = {
            let mut rounds = self.rounds.lock();
            debug_assert!(rounds.running || rounds.next.is_none(), "no read waits without a task that serves it");
            let earlier = rounds.earlier();
            let own = || {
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
        F: Fn() -> Fut,
        Fut: Future<Output = Result<u64>>,
    {
        // If a round panics, the reset fails the reads that wait for the next one, and lets a later read start a new task.
        let ended = DropGuard::new(|| *self.rounds.lock() = Rounds::default());
        loop {
            let waiting = {
                let mut rounds = self.rounds.lock();
                debug_assert!(rounds.running, "one task runs the rounds");
                // Taking `next` closes the round before its request is sent, so later reads join the following one.
                let Some(waiting) = rounds.next.take() else {
                    rounds.running = false;
                    break;
                };
                waiting
            };
            debug_assert!(waiting.borrow().is_none(), "a read never gets the result of an earlier round");
            #[cfg(feature = "planted-bugs")]
            {
                self.rounds.lock().under_way = Some(waiting.clone());
            }
            let is_shared = waiting.receiver_count() > 1;
            waiting.send_replace(Some(round().await));

            // A round costs as much as several reads. On a busy node, the requests that are ready to run join the next one.
            if is_shared {
                tokio::task::yield_now().await;
            }
        }
        ended.done();
    }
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
        let first = tokio::spawn(async move { own.join(dies).await });
        while !reads.rounds.lock().running || reads.rounds.lock().next.is_some() {
            tokio::task::yield_now().await;
        }
        let own = reads.clone();
        let second = tokio::spawn(async move { own.join(|| async { Ok(1) }).await });
        while reads.rounds.lock().next.is_none() {
            tokio::task::yield_now().await;
        }
        opened.add_permits(1);
        for broken in [first, second] {
            assert_eq!(broken.await.unwrap().unwrap_err().code(), ErrorCode::Unavailable);
        }
        assert_eq!(reads.join(|| async { Ok(7) }).await, Ok(7));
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
                reads.join(round).await
            })
        };
        let first = read();
        while rounds.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        let late: Vec<_> = (0..10).map(|_| read()).collect();
        while reads.rounds.lock().next.as_ref().map_or(0, watch::Sender::receiver_count) < 10 {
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
