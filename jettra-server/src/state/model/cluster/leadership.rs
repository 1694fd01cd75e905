//! The identity of a leader's term.

use serde::{Deserialize, Serialize};

/// One process's time as the leader. Two histories that start from one disk snapshot elect the same terms, but draw
/// different ids.
///
/// It is stored and sent as an array of its fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u64; 4]", into = "[u64; 4]")]
pub struct Leadership {
    pub term: u64,
    /// The log index of the term's first entry.
    pub index: u64,
    /// The term of the entry before that.
    pub previous_term: u64,
    /// A random number.
    pub id: u64,
}

impl From<[u64; 4]> for Leadership {
    fn from([term, index, previous_term, id]: [u64; 4]) -> Self {
        Leadership { term, index, previous_term, id }
    }
}

impl From<Leadership> for [u64; 4] {
    fn from(leadership: Leadership) -> Self {
        [leadership.term, leadership.index, leadership.previous_term, leadership.id]
    }
}

impl Leadership {
    /// The id of its document, which sorts by index.
    pub(in crate::state) fn document_id(&self) -> String {
        format!("{:016x}", self.index)
    }
}

/// A document of [`crate::state::model::system::LEADERSHIPS`].
#[derive(Serialize, Deserialize)]
pub struct LeadershipDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub leadership: Leadership,
}
