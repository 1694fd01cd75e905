//! Starts the clients and watchers, and collects their history.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::task::JoinHandle;

use super::clients::{self, ClientHistory};
use super::directory::Directory;
use super::history::{Call, History, Repeat};
use super::seed::Seed;
use super::updates::Updates;
use super::watchers::Watchers;
use super::work::{Options, Work};

/// The progress of a running workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    pub operations: u64,
    /// The operations with an unknown outcome.
    pub unknown: u64,
    /// The operations that certainly had no effect, for example because there was no leader or the node was busy.
    pub refused: u64,
    /// The number of changes received, summed over all watchers.
    pub told: u64,
}

/// The running clients and watchers.
pub struct Running {
    work: Arc<Work>,
    clients: Vec<JoinHandle<ClientHistory>>,
    watchers: Watchers,
}

impl Running {
    /// Starts the watchers and clients. The same seed gives the same calls as long as timing and responses are the same.
    pub fn start(
        directory: &Directory,
        seed: &Seed,
        options: Options,
        start_clients: impl FnOnce(&Arc<Work>, &Seed) -> Vec<JoinHandle<ClientHistory>>,
    ) -> Running {
        let work = Arc::new(Work::new(directory, seed, options));
        let watchers = Watchers::start(&work, seed);
        let clients = start_clients(&work, &seed.fork("clients"));
        Running { work, clients, watchers }
    }

    pub fn work(&self) -> &Arc<Work> {
        &self.work
    }

    pub fn counts(&self) -> Counts {
        let work = self.work();
        let get = |count: &AtomicU64| count.load(Ordering::Relaxed);
        Counts {
            operations: get(&work.operations),
            unknown: get(&work.unknown),
            refused: get(&work.refused),
            told: get(&work.told),
        }
    }

    /// Stops the clients, waits up to a minute for the watchers to catch up, and returns the history. The cluster must be
    /// healthy by then, because a watcher that does not catch up counts as a violation.
    pub async fn stop(self) -> History {
        self.work.stop.store(true, Ordering::Relaxed);
        let (mut calls, mut repeats): (Vec<Call>, Vec<Repeat>) = (Vec::new(), Vec::new());
        let (mut transactions, mut scenarios) = (Vec::new(), Vec::new());
        let mut updates = Updates::default();
        for client in self.clients {
            let book = client.await.expect("a client");
            calls.extend(book.calls);
            repeats.extend(book.repeats);
            transactions.extend(book.transactions);
            scenarios.extend(book.scenarios);
            updates.increments.extend(book.increments);
            updates.submissions.extend(book.submissions);
            updates.claims.extend(book.claims);
        }
        calls.sort_by_key(|call| call.start);
        // Wait for abandoned writes to time out. If one were applied after the final write, nodes read at different times
        // would seem to differ, and would contain a change that no watcher received.
        tokio::time::sleep(clients::LIMIT_TIME).await;
        let last = clients::last_write(&self.work).await;
        let feeds = self.watchers.stop(last).await;
        clients::find_receipts(&self.work, &mut transactions).await;
        if self.work.options.updates {
            updates.counters = clients::final_counters(&self.work).await;
            updates.jobs = clients::final_jobs(&self.work).await;
        }
        let updates = self.work.options.updates.then_some(updates);
        let names = self.work.names();
        let database = self.work.options.database.clone();
        History {
            database,
            names,
            calls,
            repeats,
            transactions,
            scenarios,
            updates,
            feeds,
            last,
            dishonest: Vec::new(),
        }
    }
}
