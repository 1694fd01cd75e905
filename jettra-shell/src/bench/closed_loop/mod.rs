//! A closed-loop benchmark: each client sends its next request when it has received the previous response.
//!
//! This module depends neither on the shell nor on the measured database. The program in the repository's `bench/` uses
//! the same files to measure etcd, so that the results are comparable.

mod progress;
mod tally;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::ValueEnum;
use tokio::task::{JoinError, JoinHandle};

pub use tally::{Row, Tally};

/// A client's pause after an error, so that it does not retry a failed node in a tight loop.
pub const ERROR_BACKOFF: Duration = Duration::from_millis(50);

/// What the clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Save documents
    Put,
    /// Read documents
    Get,
    /// Alternate between saving and reading
    Mixed,
}

/// A benchmark client, which has one request in flight and connects on demand.
pub trait Client: Send + 'static {
    /// Saves the document with this number. The error is a message that the report may show as an example.
    fn put(&mut self, number: u32) -> impl Future<Output = Result<(), String>> + Send;

    /// Reads the document with this number.
    fn get(&mut self, number: u32) -> impl Future<Output = Result<(), String>> + Send;
}

/// One measurement.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The label in progress messages, such as `puts` or `local gets`.
    pub what: String,
    pub mode: Mode,
    /// The number of distinct documents.
    pub keys: u32,
    /// The seconds of unmeasured load, in which connections are opened and caches fill.
    pub warm_up: u64,
    /// The length of the measurement in seconds. A request counts if it starts within that time.
    pub seconds: u64,
}

/// Runs the clients and returns one row per operation. Fails if a client's task panics.
pub async fn measure<C: Client>(plan: &Plan, clients: Vec<C>) -> Result<Vec<Row>, JoinError> {
    let count = clients.len();
    let from = Instant::now() + Duration::from_secs(plan.warm_up);
    let done = Arc::new(AtomicU64::new(0));
    let tasks: Vec<JoinHandle<_>> = clients
        .into_iter()
        .enumerate()
        .map(|(place, client)| {
            // Clients start at different keys, so that they rarely write the same document concurrently.
            let key = (place as u64 * u64::from(plan.keys) / count as u64) as u32;
            let worker = Worker { client, key, done: Arc::clone(&done), tallies: Tallies::default() };
            tokio::spawn(worker.work(plan.mode, plan.keys, from, from + Duration::from_secs(plan.seconds)))
        })
        .collect();
    progress::follow(plan, count, from, &done).await;
    let mut all = Tallies::default();
    for task in tasks {
        let one = task.await?;
        all.puts.merge(one.puts);
        all.gets.merge(one.gets);
    }
    let row = |operation, tally| Row { operation, clients: count, seconds: plan.seconds, tally };
    Ok(match plan.mode {
        Mode::Put => vec![row("put", all.puts)],
        Mode::Get => vec![row("get", all.gets)],
        Mode::Mixed => vec![row("put", all.puts), row("get", all.gets)],
    })
}

#[derive(Default)]
struct Tallies {
    puts: Tally,
    gets: Tally,
}

struct Worker<C> {
    client: C,
    /// The number of the document for the next request.
    key: u32,
    /// The number of requests that all clients have completed, for the progress display.
    done: Arc<AtomicU64>,
    tallies: Tallies,
}

impl<C: Client> Worker<C> {
    /// Records every request that starts between `from` and `until`, however late it ends, so that stalls are measured too.
    async fn work(mut self, mode: Mode, keys: u32, from: Instant, until: Instant) -> Tallies {
        let mut writes = mode == Mode::Put;
        let mut began = Instant::now();
        while began < until {
            let (outcome, tally) = if writes {
                (self.client.put(self.key).await, &mut self.tallies.puts)
            } else {
                (self.client.get(self.key).await, &mut self.tallies.gets)
            };
            let mut ended = Instant::now();
            let failed = outcome.is_err();
            if began >= from {
                tally.add(ended - began, outcome);
            }
            if failed {
                tokio::time::sleep(ERROR_BACKOFF).await;
                ended = Instant::now();
            }
            self.done.fetch_add(1, Ordering::Relaxed);
            self.key = (self.key + 1) % keys;
            writes ^= mode == Mode::Mixed;
            began = ended;
        }
        self.tallies
    }
}
