//! Checks that transactions are serializable in the order of their commit revisions.
//!
//! No search is needed, because receipts show which transactions committed and at which revisions. The check replays the
//! commits in that order on a model. Every transaction's reads must match the model at its snapshot, and those of a
//! committed writer must also match just before its commit, so it is equivalent to running atomically there.

use std::collections::BTreeSet;

use super::Verdict;
use crate::workload::history::{ACCOUNTS, End, History, Protocol, Read, Receipt, Rows, TransactionRecord};

/// A point at which a transaction's reads must match the model. A commit sorts before the snapshots at its revision, which
/// include its writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Moment {
    Commit,
    /// The snapshot. It is checked for all transactions, including those that abort or are abandoned.
    Beginning,
}

pub fn serializable(history: &History) -> Verdict {
    if let Some((earlier, later)) = stale_snapshot(history) {
        return Verdict::False(format!("{later:?}\nbegan after this commit, and does not include it: {earlier:?}"));
    }

    let databases: BTreeSet<&str> = history.transactions.iter().map(|done| done.database).collect();
    let mut verdicts = databases.into_iter().map(|database| serializable_in(history, database));
    verdicts.find(|verdict| *verdict != Verdict::True).unwrap_or(Verdict::True)
}

/// Finds an acknowledged commit, and a transaction that began after it with an older snapshot.
fn stale_snapshot(history: &History) -> Option<(&TransactionRecord, &TransactionRecord)> {
    let committed_at = |done: &TransactionRecord| if let End::Committed(rev) = done.outcome { rev } else { 0 };
    let mut by_end: Vec<&TransactionRecord> = history.transactions.iter().collect();
    by_end.sort_by_key(|done| done.end);
    let mut by_start: Vec<_> = history.transactions.iter().filter(|done| done.protocol == Protocol::Http).collect();
    by_start.sort_by_key(|done| done.start);

    let mut ended = by_end.into_iter().peekable();
    let mut newest = None;
    for later in by_start {
        while let Some(earlier) = ended.next_if(|earlier| earlier.end < later.start) {
            newest = newest.into_iter().chain([earlier]).max_by_key(|done| committed_at(done));
        }
        if let Some(earlier) = newest.filter(|earlier| committed_at(earlier) > later.since) {
            return Some((earlier, later));
        }
    }
    None
}

fn serializable_in(history: &History, database: &str) -> Verdict {
    let mut moments = Vec::new();
    for done in history.transactions.iter().filter(|done| done.database == database) {
        moments.push((done.since, Moment::Beginning, done));
        match (done.outcome, done.receipt) {
            (End::Committed(rev), _) if done.writes.is_empty() && rev != done.since => {
                return Verdict::False(format!("it has only read, and does not stand at its beginning: {done:?}"));
            }
            _ if done.writes.is_empty() => {}
            (_, Receipt::Unknown) => return Verdict::Unknown("no node told of the receipts in the end".to_owned()),
            (End::Not | End::Unknown, Receipt::Absent) => {}
            (told, Receipt::At(rev))
                if matches!(told, End::Unknown | End::Acknowledged) || told == End::Committed(rev) =>
            {
                moments.push((rev, Moment::Commit, done));
            }
            _ => return Verdict::False(format!("its client was not told what has happened: {done:?}")),
        }
    }
    moments.sort_by_key(|(rev, moment, _)| (*rev, *moment));
    let mut rows = Rows::new();
    // Transactions for which `since` is only a lower bound, and whose snapshot must be a later state.
    let mut unplaced: Vec<&TransactionRecord> = Vec::new();
    for (rev, moment, done) in moments {
        if !has_read(done, &rows) {
            if moment == Moment::Beginning && done.protocol == Protocol::Mongo {
                unplaced.push(done);
                continue;
            }
            return Verdict::False(format!("{moment:?} at revision {rev} of {done:?}\nthere was {rows:?}"));
        }
        if moment == Moment::Commit {
            carry_out(done, &mut rows);
            unplaced.retain(|other| !has_read(other, &rows));
            let sum: i64 = rows.values().filter(|row| row.group == ACCOUNTS).map(|row| row.money).sum();
            if sum != 0 {
                return Verdict::False(format!("the accounts add up to {sum} after {done:?}"));
            }
        }
    }
    match unplaced.first() {
        Some(done) => {
            Verdict::False(format!("no state from revision {} on explains the reads of {done:?}", done.since))
        }
        None => Verdict::True,
    }
}

fn has_read(done: &TransactionRecord, rows: &Rows) -> bool {
    done.reads.iter().all(|read| agrees(read, rows))
}

fn agrees(read: &Read, rows: &Rows) -> bool {
    match read {
        Read::One(id, row) => rows.get(id) == row.as_ref(),
        Read::Many(group, found) => {
            rows.iter().filter(|(_, row)| group.is_none_or(|group| row.group == group)).eq(found)
        }
    }
}

fn carry_out(done: &TransactionRecord, rows: &mut Rows) {
    for (id, row) in &done.writes {
        match row {
            Some(row) => rows.insert(id.clone(), row.clone()),
            None => rows.remove(id),
        };
    }
}
