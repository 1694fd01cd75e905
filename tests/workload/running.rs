//! Starts the clients and watchers, and collects their history.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::task::JoinHandle;

use super::clients::{self, Book};
use super::directory::Directory;
use super::history::{Call, History, Repeat};
use super::seed::Seed;
use super::updates::Updates;
use super::watchers::Watchers;
use super::work::{Options, Work};

/// What was done so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    pub operations: u64,
    /// Of these, whose outcome nobody knows.
    pub unknown: u64,
    /// Of these, surely not done: no leader, busy and others.
    pub refused: u64,
    /// Changes that watchers were told, of all nodes.
    pub told: u64,
}

/// The running clients and watchers.
pub struct Running {
    work: Arc<Work>,
    clients: Vec<JoinHandle<Book>>,
    watchers: Watchers,
}

impl Running {
    /// Sets all to work. Same seed, same calls, as far as answers let them be the same.
    pub fn start(
        directory: &Directory,
        seed: &Seed,
        options: Options,
        start_clients: impl FnOnce(&Arc<Work>, &Seed) -> Vec<JoinHandle<Book>>,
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

    /// Ends the clients, waits until each watcher was told everything (1 minute at most), and gives all that was
    /// remembered. Nodes should be well by then: what is not told in time is held against them.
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
        // A write that its client has given up may come behind the last one: then nodes that are asked one after the other
        // seem to differ, and hold what no watcher was told.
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
