//! The result of a log entry, which is the same on every replica.

use serde::{Deserialize, Serialize};

use super::history::erasure::ErasureCounts;
use crate::error::{Error, Result};

/// The result of a log entry. It is stored for retries and sent between nodes as JSON.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// The revision that decided the result; for a retry, that of the first attempt.
    pub rev: u64,
    /// Whether this is the stored outcome of an earlier entry with the same request key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replayed: bool,
    /// A command that fails has written nothing.
    pub result: Result<CommandResult>,
}

/// The result of a successful command.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename = "Answer", expecting = "enum Answer", rename_all = "snake_case")]
pub enum CommandResult {
    /// The entry was not a command.
    None,
    /// The result of each write of a save, update, delete, restore or batch, in order.
    Written(Vec<WriteResult>),
    /// An `insert_slice` whose writes have all succeeded.
    Inserted {
        count: u64,
        /// As in the command.
        step_len: u64,
        /// Empty unless the command asked for them.
        ids: Vec<String>,
    },
    /// The result of a multi-document update or delete.
    Amended {
        /// The number of documents that matched.
        matched: u64,
        /// The result for each document that was written.
        written: Vec<WriteResult>,
        /// The JSON of the document that the request asked to get back.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        document: Option<String>,
    },
    /// The outcomes of the first commands of a `sequence`; the others did not run. Empty if the first was declined.
    /// Also those of the first writes of an `unordered_batch` that were applied one by one.
    Sequence(Vec<Outcome>),
    /// A command without per-document results.
    Done {
        /// Whether anything was written.
        changed: bool,
    },
    /// A `load`.
    Loaded {
        /// The number of documents that replaced an existing one.
        replaced: u64,
    },
    /// The last step of an erasure.
    Erased(ErasureCounts),
    /// A member is registered.
    Member {
        raft_id: u64,
        /// Whether the member was already registered.
        existed: bool,
    },
}

/// The result of one write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteResult {
    /// The document's id, as clients write it.
    pub id: String,
    /// This entry's revision if it wrote the document. Otherwise that of the checked document or the tombstone, or 0.
    pub rev: u64,
    /// Whether the document existed before the write.
    pub existed: bool,
}

impl Outcome {
    pub fn into_result(self) -> Result<CommandResult> {
        self.result
    }

    /// Whether any command of the entry succeeded.
    pub(crate) fn has_success(&self) -> bool {
        match &self.result {
            Ok(CommandResult::Sequence(outcomes)) => outcomes.iter().any(Outcome::has_success),
            result => result.is_ok(),
        }
    }

    /// The error of the last command of the entry, if that has failed.
    pub(crate) fn last_error(&self) -> Option<&Error> {
        match &self.result {
            Ok(CommandResult::Sequence(outcomes)) => outcomes.last()?.last_error(),
            result => result.as_ref().err(),
        }
    }

    /// The approximate size of its variable parts.
    pub(in crate::state) fn memory_bytes(&self) -> usize {
        let of_writes =
            |written: &[WriteResult]| size_of_val(written) + written.iter().map(|one| one.id.len()).sum::<usize>();
        match &self.result {
            Ok(CommandResult::Written(written)) => of_writes(written),
            Ok(CommandResult::Amended { written, document, .. }) => {
                of_writes(written) + document.as_ref().map_or(0, String::len)
            }
            Ok(CommandResult::Sequence(outcomes)) => {
                outcomes.iter().map(|one| size_of_val(one) + one.memory_bytes()).sum()
            }
            Ok(CommandResult::Inserted { ids, .. }) => ids.iter().map(|id| size_of::<String>() + id.len()).sum(),
            Ok(_) => 0,
            Err(error) => error.message().len(),
        }
    }

    pub(in crate::state) fn of(rev: u64, result: Result<CommandResult, Error>) -> Self {
        Outcome { rev, replayed: false, result }
    }
}
