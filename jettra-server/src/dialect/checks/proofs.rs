//! The results of recent searches for evidence.
//!
//! No entry is trusted by itself: a witness is read again, and an absence is brought up to the reader's revision.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::state::CollectionView;

const MAX_ENTRIES: usize = 8_192;
/// Under steady writes, every statement would sample again. A question therefore gets this many searches per period.
const SEARCHES_PER_PERIOD: usize = 8;
const PERIOD: Duration = Duration::from_secs(1);

/// The cache of a node.
#[derive(Default)]
pub struct Proofs(Mutex<HashMap<Key, Proof>>);

/// The digest of a collection's id and a question.
pub(super) type Key = blake3::Hash;

#[derive(Clone)]
pub(super) struct Proof {
    pub fact: Fact,
    /// The revision and the digest of the collection at the search.
    pub rev: u64,
    pub digest: u128,
    period_end: Instant,
    /// The searches in that period.
    searches: usize,
}

#[derive(Clone)]
pub(super) enum Fact {
    /// The id of a document that answered the question.
    Witness(Arc<str>),
    /// No document of the sample did, or none at all.
    Absence { is_complete: bool },
    /// The hashes of the top-level names in the sample.
    Names(Arc<BTreeSet<u16>>),
}

pub(super) fn key(collection: u64, question: fmt::Arguments<'_>) -> Key {
    blake3::hash(format!("{collection} {question}").as_bytes())
}

impl Proofs {
    pub(super) fn get(&self, key: &Key) -> Option<Proof> {
        self.0.lock().get(key).cloned()
    }

    pub(super) fn insert(&self, key: Key, fact: Fact, collection: &CollectionView) {
        let now = Instant::now();
        let mut proof =
            Proof { fact, rev: collection.rev(), digest: collection.digest(), period_end: now + PERIOD, searches: 1 };

        let mut entries = self.0.lock();
        if let Some(previous) = entries.remove(&key).filter(|previous| now < previous.period_end) {
            proof.period_end = previous.period_end;
            proof.searches += previous.searches;
        }
        // Samples are cheap to take again. The choice of the entries depends on no hash order, so a simulation repeats.
        if entries.len() == MAX_ENTRIES {
            entries.retain(|_, known| !matches!(known.fact, Fact::Absence { is_complete: false }));
            if entries.len() > MAX_ENTRIES / 2 {
                entries.clear();
            }
        }
        entries.insert(key, proof);
    }
}

impl fmt::Debug for Proofs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Proofs")
    }
}

impl Proof {
    /// Whether its question has used up the searches of this period.
    pub fn is_throttled(&self) -> bool {
        self.searches >= SEARCHES_PER_PERIOD && Instant::now() < self.period_end
    }
}
