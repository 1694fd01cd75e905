//! The clients of the workload, one kind per file.
//!
//! A client makes its calls sequentially and records each with its outcome. To add a kind, implement [`Client`]
//! in a new file.

pub mod counter;
pub mod groups;
pub mod indexed;
pub mod keyed;
pub mod local;
pub mod plain;
pub mod queue;
pub mod readers;
pub mod retry;
mod scenario;
pub mod transactions;
pub mod wire;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use reqwest::Method;
use serde_json::json;

pub use counter::final_counters;
pub use groups::{MEMBERS, member_id};
pub use queue::final_jobs;
pub use transactions::find_receipts;
pub use wire::{Http, LIMIT_TIME, Sent, document, send};

use crate::workload::directory::Target;
use crate::workload::history::{
    Call, Key, Name, Op, Outcome, ReadLevel, Repeat, Scenario, SendMode, TransactionRecord,
};
use crate::workload::seed::Seed;
use crate::workload::updates::{Claim, Increment, Submission};
use crate::workload::work::Work;

/// A generator of calls.
pub trait Client: Send + 'static {
    /// Makes and records one call, or a few related ones. It must return in bounded time even if nodes fail.
    fn step(&mut self, desk: &mut ClientContext) -> impl Future<Output = ()> + Send;
}

/// The context of one client: the shared state, its random generator, its connections and its records.
pub struct ClientContext {
    pub work: Arc<Work>,
    pub seed: Seed,
    pub http: Http,
    pub number: u32,
    pub book: ClientHistory,
    /// The result of the next call of [`ClientContext::node`].
    pub next_node: Option<Target>,
}

/// The part of the history that one client recorded.
#[derive(Default)]
pub struct ClientHistory {
    pub calls: Vec<Call>,
    pub repeats: Vec<Repeat>,
    pub transactions: Vec<TransactionRecord>,
    pub scenarios: Vec<Scenario>,
    pub increments: Vec<Increment>,
    pub submissions: Vec<Submission>,
    pub claims: Vec<Claim>,
}

/// A call in progress.
pub struct PendingCall {
    key: Key,
    way: SendMode,
    op: Op,
    start: u64,
}

impl ClientContext {
    pub fn new(work: &Arc<Work>, seed: &Seed, number: u32) -> Self {
        let seed = seed.fork(&format!("client {number}"));
        ClientContext {
            work: work.clone(),
            seed,
            http: Http::new(&work.directory),
            number,
            book: ClientHistory::default(),
            next_node: None,
        }
    }

    /// Starts a call. Use this before sending anything, so that the recorded interval covers the call's effect.
    pub fn begin(&self, key: Key, way: SendMode, op: Op) -> PendingCall {
        PendingCall { key, way, op, start: self.work.now() }
    }

    /// Ends a call and records it.
    pub fn end(&mut self, begun: PendingCall, node: &str, outcome: Outcome) {
        self.end_on(begun, node, 0, outcome);
    }

    /// Ends and records a call that used the dedicated connection with the number `connection`.
    pub fn end_on(&mut self, begun: PendingCall, node: &str, connection: u32, outcome: Outcome) {
        let call = Call {
            client: self.number,
            key: begun.key,
            node: node.into(),
            way: begun.way,
            connection,
            op: begun.op,
            start: begun.start,
            end: self.work.now(),
            outcome,
        };
        self.work.operations.fetch_add(1, Ordering::Relaxed);
        match &call.outcome {
            Outcome::Unknown(_) => drop(self.work.unknown.fetch_add(1, Ordering::Relaxed)),
            Outcome::Refused(_) => drop(self.work.refused.fetch_add(1, Ordering::Relaxed)),
            Outcome::Written { rev, index } => {
                rev.iter().for_each(|rev| self.work.heard(call.key, *rev));
                index.iter().chain(rev).for_each(|index| self.work.reached(*index));
            }
            Outcome::Seen { rev: Some(rev), .. } if !matches!(call.op, Op::Version { .. }) => {
                self.work.heard(call.key, *rev);
            }
            Outcome::Conflict { rev } => self.work.heard(call.key, *rev),
            Outcome::Seen { .. } | Outcome::Missing | Outcome::Wrong(_) => {}
        }
        self.book.calls.push(call);
    }

    /// Returns the most recently recorded call.
    pub fn last(&self) -> Option<Call> {
        self.book.calls.last().cloned()
    }

    /// Records both responses to a request that was sent again.
    pub fn repeated(&mut self, call: Call, first: &str, again: &str) {
        self.book.repeats.push(Repeat { call, first: first.to_owned(), again: again.to_owned() });
    }

    /// Picks a random node, or returns `None` if the directory is empty.
    pub fn node(&mut self) -> Option<Target> {
        if let Some(node) = self.next_node.take() {
            return Some(node);
        }
        let targets = self.work.directory.targets();
        (!targets.is_empty()).then(|| self.seed.pick(&targets).clone())
    }

    /// Whether to give up a write that the cluster has only rejected so far. A retry would hide a rejected attempt that was
    /// applied after all.
    pub fn trusts_rejection(&mut self) -> bool {
        self.seed.chance(50)
    }

    /// Returns the node that follows `name` in the directory, wrapping around.
    pub fn node_after(&mut self, name: &str) -> Option<Target> {
        let targets = self.work.directory.targets();
        let at = targets.iter().position(|target| target.name == name).map_or(0, |at| at + 1);
        (!targets.is_empty()).then(|| targets[at % targets.len()].clone())
    }

    /// Returns the hot document of `lane`, or a random cold document if there is no lane.
    pub fn document(&mut self, lane: Option<usize>) -> Key {
        match lane {
            Some(lane) => self.hot(lane),
            None => self.cold(),
        }
    }

    /// Returns the document that is currently hot in a lane. The clients of a lane contend for it.
    pub fn hot(&self, lane: usize) -> Key {
        let id = format!("hot-{lane}-{}", self.work.turn());
        self.work.key(&Name { collection: "documents".to_owned(), id, members: 0 })
    }

    /// Any cold document.
    pub fn cold(&mut self) -> Key {
        let id = format!("cold-{}", self.seed.below(self.work.options.cold.max(1)));
        self.work.key(&Name { collection: "documents".to_owned(), id, members: 0 })
    }

    /// Picks a random write. Conditional writes are frequent, so that concurrent clients conflict.
    pub fn write(&mut self, key: Key) -> Op {
        let tag = self.work.tag();
        match self.seed.below(10) {
            0..3 => Op::Save { tag },
            3 | 4 => Op::Create { tag },
            5 | 6 => Op::Swap { tag, rev: self.work.rev(key) },
            7 | 8 => Op::Patch { tag },
            _ => Op::Delete,
        }
    }

    /// Picks a linearizable or lease read. Both must reflect all acknowledged writes.
    pub fn read(&mut self) -> Op {
        let fresh = if self.seed.chance(70) { ReadLevel::Linearizable } else { ReadLevel::Lease };
        let min_index = self.seed.chance(15).then(|| self.work.newest());
        Op::Read { fresh, min_index }
    }
}

/// Makes the final write, which marks the end of the history, and returns its revision. Retries for up to a minute.
pub async fn last_write(work: &Arc<Work>) -> Option<u64> {
    let http = Http::new(&work.directory);
    let body = json!({ "_id": "last", "v": 0, "pad": "" }).to_string();
    let end = tokio::time::Instant::now() + Duration::from_secs(60);
    let key = format!("{}-last", work.run);
    while tokio::time::Instant::now() < end {
        for target in work.directory.targets() {
            let url = format!("{}/api/doc?db={}&col=last&timeout=5s", target.url, work.options.database);
            let request = http.request(&work.directory, Method::POST, &url).header("Idempotency-Key", &key);
            if let Sent::Answer(answer) = wire::send(request.body(body.clone())).await
                && let Ok(saved) = answer.success()
            {
                return saved["rev"].as_u64();
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    None
}
