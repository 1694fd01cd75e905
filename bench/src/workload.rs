//! The operations that can be measured.

use clap::ValueEnum;

use crate::documents::{KEYS, SCATTERED_KEYS};

/// The number of documents that a range query returns.
pub const RANGE: u32 = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    /// Replace a document by _id, or insert it if it is missing
    Put,
    /// A put with a number in a session, as the Rust client and MongoDB's drivers send it
    RetryablePut,
    /// Insert a document with a new, ascending _id
    Insert,
    /// $inc on one document that all clients share
    IncHot,
    /// $inc by _id, over all documents
    IncSpread,
    /// Claim the new job with the lowest priority value, with findOneAndUpdate
    Queue,
    /// Read a document by _id with the system's default consistency
    Get,
    /// Read a document by _id without consulting other nodes
    LocalGet,
    /// Read a random one of 300,000 documents by _id
    ScatteredGet,
    /// Find one document through a secondary index
    Find,
    /// Find 100 consecutive documents through a secondary index
    Range,
}

impl Workload {
    /// Reads have a collection that no workload changes, so their results do not depend on the order of the workloads.
    pub fn collection(self) -> &'static str {
        match self {
            Workload::Put | Workload::RetryablePut => "puts",
            Workload::Insert => "inserts",
            Workload::IncHot | Workload::IncSpread => "counters",
            Workload::Queue => "jobs",
            Workload::Get | Workload::LocalGet | Workload::Find | Workload::Range => "docs",
            Workload::ScatteredGet => "scattered",
        }
    }

    /// The number of documents in a collection of fixed size.
    pub fn documents(self) -> u32 {
        if self == Workload::ScatteredGet { SCATTERED_KEYS } else { KEYS }
    }

    pub fn is_read(self) -> bool {
        matches!(self, Workload::Get | Workload::LocalGet | Workload::ScatteredGet | Workload::Find | Workload::Range)
    }
}
