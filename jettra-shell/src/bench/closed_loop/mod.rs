//! A closed loop: each client sends its next request when it has the answer to the one before.
//!
//! It knows nothing of the shell, nor of what is measured: the program in the repository's `bench/` measures etcd with
//! these same files, so that the figures of both mean the same.

mod histogram;
mod progress;
mod tally;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::ValueEnum;
use tokio::task::{JoinError, JoinHandle};

pub use tally::{Row, Tally};

/// After an error a client rests, so that a node that is down is not asked without end.
pub const REST: Duration = Duration::from_millis(50);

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

/// Sends one request at a time and waits for its answer; connects when it has to.
pub trait Client: Send + 'static {
    /// Saves document number `number`. An error says what went wrong, as an example for people.
    fn put(&mut self, number: u32) -> impl Future<Output = Result<(), String>> + Send;

    /// Reads it.
    fn get(&mut self, number: u32) -> impl Future<Output = Result<(), String>> + Send;
}

/// One measurement.
#[derive(Debug, Clone)]
pub struct Plan {
    /// What it is, for people: `puts`, `local gets`.
    pub what: String,
    pub mode: Mode,
    /// How many different documents there are.
    pub keys: u32,
    /// For how many seconds the load runs before anything counts: connections are made, caches fill.
    pub warm_up: u64,
    /// For how many seconds requests that begin are counted.
    pub seconds: u64,
}

/// Lets clients work, and gives a row for each kind of request.
///
/// # Errors
/// If a client's task failed.
pub async fn measure<C: Client>(plan: &Plan, clients: Vec<C>) -> Result<Vec<Row>, JoinError> {
    let count = clients.len();
    let from = Instant::now() + Duration::from_secs(plan.warm_up);
    let done = Arc::new(AtomicU64::new(0));
    let tasks: Vec<JoinHandle<_>> = clients
        .into_iter()
        .enumerate()
        .map(|(place, client)| {
            // Clients begin apart, so that they rarely write the same document at once.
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
    /// The document of the next request.
    key: u32,
    /// Requests that all clients have done, for who watches.
    done: Arc<AtomicU64>,
    tallies: Tallies,
}

impl<C: Client> Worker<C> {
    /// Requests that begin between the two times count, however long they take: what stalls is not left out.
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
                tokio::time::sleep(REST).await;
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
