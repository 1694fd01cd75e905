//! The conflicts of transactions, remembered for their next attempts.

use std::collections::VecDeque;
use std::time::Duration;

use jettra_client::wire::QueryShape;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::cluster::Claims;
use crate::error::Error;
use crate::state::Op;

/// A transaction that begins later than this after a conflict is not a retry.
const RETRY_WINDOW: Duration = Duration::from_secs(10);
/// The conflicts that a node remembers.
const MAX_NOTICES: usize = 1_024;

/// The lease that the retry of a failed transaction needs. This is the body of the `conflict` RPC.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ConflictNotice {
    pub(super) user: String,
    /// The name by which the retry refers to the failed attempt.
    pub(super) name: String,
    pub(super) claims: Claims,
    /// The attempts that have failed so far.
    pub(super) conflicts: u32,
    /// The time from the snapshot of the last attempt to its commit request.
    pub(super) attempt_ms: u64,
    /// The shape under which the conflict was reported.
    pub(super) query: QueryShape,
    /// The key of the first statement, if the conflict was in its collection.
    pub(super) contended_statement: Option<u64>,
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
}

impl ConflictNotice {
    /// Adds a failed commit. The second attempt leases the documents that were lost or written. If that fails too, the
    /// transaction's documents vary, and the third attempt leases every collection that it used.
    pub(super) fn add_conflict(&mut self, commit: &Op, losses: &[Loss], may_write: impl Fn(&str, &str) -> bool) {
        self.conflicts += 1;
        let mut claims = Claims::written_by(commit);
        claims.merge(&self.claims);

        for Loss { db, col, id } in losses.iter().filter(|loss| may_write(&loss.db, &loss.col)) {
            match id {
                Some(id) if self.conflicts == 1 => claims.add_documents(db, col, [id.as_str()]),
                _ => claims.add_collection(db, col),
            }
        }

        if self.conflicts > 1
            && let Op::Commit { reads, .. } = commit
        {
            for read in reads.iter().filter(|read| may_write(read.db.as_str(), read.col.as_str())) {
                claims.add_collection(read.db.as_str(), read.col.as_str());
            }
        }
        self.claims = claims.limited();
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
        document.add_documents("own", "c", ["a"]);

        notice.add_conflict(&commit, &losses, |db, _| db == "own");
        assert_eq!(notice.claims, document);

        notice.add_conflict(&commit, &losses, |db, _| db == "own");
        assert_eq!(notice.claims, Claims::collection("own", "c"));
    }
}
