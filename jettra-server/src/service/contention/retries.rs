//! The conflicts of transactions, remembered for their next attempts.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use jettra_client::wire::QueryShape;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::cluster::{Claims, MAX_LEASE_TERM};
use crate::error::Error;
use crate::state::{Op, Reads, Write};

/// A transaction that begins later than this after a conflict is not a retry.
const RETRY_WINDOW: Duration = Duration::from_secs(10);
/// The conflicts that a node remembers.
const MAX_NOTICES: usize = 1_024;
/// The collections by which a retry is recognized.
const MAX_COLLECTIONS: usize = 64;
/// One lease may expire by accident. After this many in a row, the transaction probably waits for its own lease.
const MAX_EXPIRIES: u32 = 2;
/// How long its retries then run without one.
const PAUSE_MS: u64 = 30_000;
/// An attempt without a lease that takes this much more than twice the expected time explains the expiries.
const SLOWDOWN_MS: u64 = 500;

/// The lease that the retry of a failed transaction needs. This is the body of the `conflict` RPC.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ConflictNotice {
    pub(super) user: String,
    /// The name by which the retry refers to the failed attempt.
    pub(super) name: String,
    pub(super) claims: Claims,
    /// The attempts that have failed so far, except those whose lease had expired or was paused.
    pub(super) conflicts: u32,
    /// The time from the snapshot of the last attempt to its commit request.
    pub(super) attempt_ms: u64,
    /// The shape under which the conflict was reported.
    pub(super) query: QueryShape,
    /// The key of the first statement, if the conflict was in its collection.
    pub(super) contended_statement: Option<u64>,
    /// The consecutive attempts whose leases expired.
    #[serde(default)]
    pub(super) expiries: u32,
    /// Retries take no lease before this Unix time in milliseconds.
    pub(super) paused_until_ms: Option<u64>,
    pub(super) first_statement: Option<FirstStatement>,
    /// The [`collection_hash`] of each collection that the attempts used.
    #[serde(default)]
    pub(super) collections: BTreeSet<u64>,
}

/// Hashes of a transaction's first statement. They tell a retry from other work on the same pooled session.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct FirstStatement {
    /// The [`collection_hash`].
    pub collection: u64,
    /// The collection and the statement without its values.
    pub shape: u64,
    /// The shape and the values of the filter.
    pub key: u64,
}

pub fn collection_hash(db: &str, col: &str) -> u64 {
    [db, col].iter().fold(0, |hash, name| xxhash_rust::xxh3::xxh3_64_with_seed(name.as_bytes(), hash))
}

/// A document or a collection that made a commit fail.
#[derive(Deserialize)]
pub(super) struct Loss {
    pub db: String,
    pub col: String,
    pub id: Option<String>,
}

impl Loss {
    /// Empty unless the error is the conflict of a commit.
    pub fn all_of(error: &Error) -> Vec<Loss> {
        let further = error.detail("also_lost_to").and_then(|list| list.as_array()).into_iter().flatten();
        error.detail("lost_to").into_iter().chain(further).filter_map(|loss| Loss::deserialize(loss).ok()).collect()
    }

    fn claims(&self) -> Claims {
        let mut claims = Claims::default();
        match &self.id {
            Some(id) => claims.add_documents(&self.db, &self.col, [id.as_str()]),
            None => claims.add_collection(&self.db, &self.col),
        }
        claims
    }
}

impl ConflictNotice {
    /// The history of a transaction that names this conflict and begins with `first`. `None` if it is not a retry.
    pub(super) fn for_retry(mut self, first: Option<FirstStatement>, now_ms: u64) -> Option<Self> {
        let has_resumed = self.paused_until_ms.take_if(|until| *until <= now_ms).is_some();
        let (Some(failed), Some(first)) = (self.first_statement, first) else { return Some(self) };

        // A retry may begin differently, for example if the application has cached its first read.
        if first.shape != failed.shape {
            return (self.expiries == 0 && self.collections.contains(&first.collection)).then_some(self);
        }

        // Other values may belong to another transaction, which must not get a lease that has already expired once.
        // One attempt without it shows whether the conflict is the same.
        if self.expiries > 0 && !has_resumed && first.key != failed.key {
            self.paused_until_ms.get_or_insert(now_ms);
        }
        Some(self)
    }

    pub(super) fn is_paused(&self) -> bool {
        self.paused_until_ms.is_some()
    }

    pub(super) fn protects_any(&self, losses: &[Loss]) -> bool {
        losses.iter().any(|loss| loss.claims().overlaps(&self.claims))
    }

    /// Adds an attempt that outlasted its lease. A wider or longer one would not help a transaction that waits for it.
    pub(super) fn add_expiry(&mut self, now_ms: u64) {
        self.expiries += 1;
        if self.expiries >= MAX_EXPIRIES {
            self.paused_until_ms = Some(now_ms + PAUSE_MS);
        }
    }

    /// Adds a failed attempt during a pause. Its duration includes no wait for its own lease, so it counts as work.
    pub(super) fn add_paused_attempt(&mut self, duration: Duration) {
        let duration_ms = duration.as_millis() as u64;
        if duration < MAX_LEASE_TERM && duration_ms > 2 * self.attempt_ms + SLOWDOWN_MS {
            self.attempt_ms = duration_ms;
            self.paused_until_ms = None;
        }
    }

    /// Adds a failed commit. The second attempt leases the documents that were lost or written. If that fails too, the
    /// transaction's documents vary, and the third attempt leases every collection that it used. That attempt must
    /// commit whatever it does in them, so only the second one shares its lease or lets inserts pass.
    pub(super) fn add_conflict(&mut self, commit: &Op, losses: &[Loss], may_write: impl Fn(&str, &str) -> bool) {
        let Op::Commit { reads, writes, .. } = commit else { return };
        self.conflicts += 1;
        self.expiries = 0;
        self.add_collections(reads, writes);

        let mut claims = Claims::written_by(commit);
        claims.merge(&self.claims);
        for Loss { db, col, id } in losses.iter().filter(|loss| may_write(&loss.db, &loss.col)) {
            match id {
                Some(id) if self.conflicts == 1 => claims.add_shared(db, col, Some(id)),
                None if self.conflicts == 1 && !claims.writes_to(db, col) => claims.add_shared(db, col, None),
                _ => claims.add_collection(db, col),
            }
        }

        for read in reads.iter().filter(|read| may_write(read.db.as_str(), read.col.as_str())) {
            let db = read.db.as_str();
            let col = read.col.as_str();
            if self.conflicts > 1 {
                claims.add_collection(db, col);
            } else if losses.iter().any(|loss| loss.id.is_none() && loss.db == db && loss.col == col) {
                claims.restrict_to_queries(read);
            }
        }
        self.claims = claims.limited();
    }

    fn add_collections(&mut self, reads: &[Reads], writes: &[Write]) {
        let read = reads.iter().map(|read| (&read.db, &read.col));
        for (db, col) in read.chain(writes.iter().map(|write| (&write.db, &write.col))) {
            if self.collections.len() < MAX_COLLECTIONS {
                self.collections.insert(collection_hash(db.as_str(), col.as_str()));
            }
        }
    }
}

/// Recent conflicts of all nodes, oldest first.
#[derive(Default)]
pub(super) struct Notices(VecDeque<(Instant, ConflictNotice)>);

impl Notices {
    pub fn add(&mut self, notice: ConflictNotice, now: Instant) {
        if self.0.len() >= MAX_NOTICES {
            self.0.pop_front();
        }
        self.0.push_back((now, notice));
    }

    /// Removes and returns the conflict of a user's attempt.
    pub fn take(&mut self, user: &str, name: &str, now: Instant) -> Option<ConflictNotice> {
        self.expire(now);
        let position = self.0.iter().rposition(|(_, notice)| notice.name == name && notice.user == user)?;
        self.0.remove(position).map(|(_, notice)| notice)
    }

    pub fn expire(&mut self, now: Instant) {
        while self.0.front().is_some_and(|(added, _)| *added + RETRY_WINDOW <= now) {
            self.0.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conflict_serves_one_prompt_retry_of_the_same_user() {
        let now = Instant::now();
        let notice = ConflictNotice { user: "ada".into(), name: "tx".into(), ..ConflictNotice::default() };
        let mut notices = Notices::default();

        notices.add(notice.clone(), now);
        assert!(notices.take("bob", "tx", now).is_none());
        assert!(notices.take("ada", "tx", now).is_some());
        assert!(notices.take("ada", "tx", now).is_none());

        notices.add(notice, now);
        assert!(notices.take("ada", "tx", now + RETRY_WINDOW).is_none());
    }

    #[test]
    fn claims_grow_from_documents_to_collections_that_the_user_may_write() {
        let commit = Op::Commit { since: 0, reads: Vec::new(), writes: Vec::new() };
        let losses = ["own", "other"].map(|db| Loss { db: db.into(), col: "c".into(), id: Some("a".into()) });
        let mut notice = ConflictNotice::default();
        let mut document = Claims::default();
        document.add_shared("own", "c", Some("a"));

        notice.add_conflict(&commit, &losses, |db, _| db == "own");
        assert_eq!(notice.claims, document);

        notice.add_conflict(&commit, &losses, |db, _| db == "own");
        assert!(notice.claims.writes_to("own", "c") && !notice.claims.overlaps(&Claims::collection("other", "c")));
        assert!(notice.protects_any(&[Loss { db: "own".into(), col: "c".into(), id: Some("b".into()) }]));
    }

    fn loss(id: &str) -> [Loss; 1] {
        [Loss { db: "db".into(), col: "c".into(), id: Some(id.into()) }]
    }

    #[test]
    fn a_pause_ends_with_time_a_slower_attempt_or_a_conflict_elsewhere() {
        let mut notice = ConflictNotice { claims: loss("a")[0].claims(), ..ConflictNotice::default() };
        notice.add_expiry(0);
        assert!(!notice.is_paused());
        notice.add_expiry(0);
        assert!(notice.clone().for_retry(None, PAUSE_MS - 1).unwrap().is_paused());
        assert!(!notice.clone().for_retry(None, PAUSE_MS).unwrap().is_paused());
        assert!(notice.protects_any(&loss("a")) && !notice.protects_any(&loss("b")));

        for (duration_ms, is_paused) in [(100, true), (4_000, true), (1_500, false)] {
            notice.add_paused_attempt(Duration::from_millis(duration_ms));
            assert_eq!(notice.is_paused(), is_paused, "{duration_ms} ms");
        }
        assert_eq!(notice.attempt_ms, 1_500);
    }
}
