//! What a log entry came to: the same on every replica.

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};

/// What a log entry came to. It is kept for a repeat of the request and travels between nodes, as compact JSON.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// The revision of the entry that decided it; of the first one where this is a repeat.
    pub rev: u64,
    /// Whether it was decided by an earlier entry with the same request key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replayed: bool,
    /// The answer, or the error for the caller. An error has left nothing written.
    pub result: Result<Answer>,
}

/// What a command answers when it is carried out.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The entry was no command.
    None,
    /// A save, update, delete, restore or a batch of these: one result for each, in order.
    Written(Vec<WriteResult>),
    /// An update or a delete of many documents.
    Amended {
        /// How many were meant.
        matched: u64,
        /// One result for each that was written.
        written: Vec<WriteResult>,
        /// The JSON of the document that the request asked to get back.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        document: Option<String>,
    },
    /// The outcomes of the first commands of a `sequence`; the others did not run. Empty if the first was declined.
    Sequence(Vec<Outcome>),
    /// A command on the catalog, users or settings; `changed` is false where everything was so already.
    Done {
        /// Whether anything was written.
        changed: bool,
    },
    /// A `load`, from [`crate::feature::LOAD_COUNTS`] on.
    Loaded {
        /// The number of documents that replaced an existing one.
        replaced: u64,
    },
    /// A member was registered, or was so already.
    Member {
        /// Its id in Raft.
        raft_id: u64,
        /// Whether it was registered already.
        existed: bool,
    },
}

/// What one write of a batch came to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteResult {
    /// The document's id, as clients write it.
    pub id: String,
    /// The document's revision: this entry's, or for a delete of an absent one the last it had (0: never).
    pub rev: u64,
    /// Whether the document was there before.
    pub existed: bool,
}

impl Outcome {
    /// The answer or the error.
    pub fn into_result(self) -> Result<Answer> {
        self.result
    }

    /// Whether any command of the entry succeeded.
    pub(crate) fn has_success(&self) -> bool {
        match &self.result {
            Ok(Answer::Sequence(outcomes)) => outcomes.iter().any(Outcome::has_success),
            result => result.is_ok(),
        }
    }

    /// The approximate size of its variable parts.
    pub(in crate::state) fn memory_bytes(&self) -> usize {
        let of_writes =
            |written: &[WriteResult]| size_of_val(written) + written.iter().map(|one| one.id.len()).sum::<usize>();
        match &self.result {
            Ok(Answer::Written(written)) => of_writes(written),
            Ok(Answer::Amended { written, document, .. }) => {
                of_writes(written) + document.as_ref().map_or(0, String::len)
            }
            Ok(Answer::Sequence(outcomes)) => outcomes.iter().map(|one| size_of_val(one) + one.memory_bytes()).sum(),
            Ok(_) => 0,
            Err(error) => error.message().len(),
        }
    }

    pub(in crate::state) fn of(rev: u64, result: Result<Answer, Error>) -> Self {
        Outcome { rev, replayed: false, result }
    }
}
