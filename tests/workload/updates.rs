//! The history of the counters and the job queue, whose updates the state machine evaluates.

use std::collections::BTreeMap;

use crate::workload::history::Protocol;

/// The result of a request after all its attempts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply<T> {
    Done(T),
    /// No attempt was applied.
    Rejected(String),
    /// The client gave up, and an attempt may be applied at any time or never.
    Unknown(String),
    /// A response that no correct server gives, such as a different result for a retry.
    Invalid(String),
}

/// A write and its retries.
#[derive(Debug, Clone)]
pub struct Request<T> {
    /// Identifies the write. Tags are unique within a run.
    pub tag: u64,
    /// Microseconds since the history began.
    pub start: u64,
    pub end: u64,
    pub reply: Reply<T>,
}

/// Adds 1 to a counter's total and to one of its series.
///
/// A series belongs to one client, which starts a new one after an unknown outcome. Otherwise increments that may or may
/// not have been applied would add up and hide a lost or doubled one.
#[derive(Debug, Clone)]
pub struct Increment {
    pub protocol: Protocol,
    pub series: u64,
    /// The result is the new total, if the command returns the document.
    pub request: Request<Option<u64>>,
}

/// A stored counter.
#[derive(Debug, Clone, Default, serde::Deserialize)]
pub struct Counter {
    pub total: u64,
    pub series: BTreeMap<u64, u64>,
}

/// Adds a job, whose number is the request's tag.
pub type Submission = Request<()>;

/// Takes the next job. The result is the job's number, or `None` if the queue was empty.
pub type Claim = Request<Option<u64>>;

/// A stored job.
#[derive(Debug, Clone, serde::Deserialize)]
pub struct Job {
    pub number: u64,
    /// The tag of the last claim that took it; 0 while it waits.
    pub claim: u64,
    /// How many claims took it.
    pub claims: u64,
}

#[derive(Debug, Clone, Default)]
pub struct Updates {
    pub increments: Vec<Increment>,
    pub submissions: Vec<Submission>,
    pub claims: Vec<Claim>,
    /// The counter of each protocol at the end, if a node returned it.
    pub counters: BTreeMap<Protocol, Counter>,
    /// All jobs at the end, if a node returned them.
    pub jobs: Option<Vec<Job>>,
}
