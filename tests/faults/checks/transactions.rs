//! The check of serializability.

use crate::workload::checks::Verdict;
use crate::workload::checks::transactions::serializable;
use crate::workload::history::{ACCOUNTS, End, History, Protocol, Read, Receipt, Row, Rows, TransactionRecord};

fn row(by: u64) -> Row {
    Row { by, ..Row::default() }
}

/// Builds a transaction that began at `since` and committed at `rev`, which is also its tag. `reads` gives the tag that it
/// saw in each document.
fn done(since: u64, rev: u64, reads: &[(&str, Option<u64>)], writes: &[&str]) -> TransactionRecord {
    TransactionRecord {
        tag: rev,
        since,
        reads: reads.iter().map(|(id, by)| Read::One((*id).to_owned(), by.map(row))).collect(),
        writes: writes.iter().map(|id| ((*id).to_owned(), Some(row(rev)))).collect(),
        outcome: End::Committed(rev),
        receipt: Receipt::At(rev),
        ..TransactionRecord::default()
    }
}

fn holds(transactions: &[&TransactionRecord]) -> bool {
    let transactions = transactions.iter().copied().cloned().collect();
    match serializable(&History { transactions, ..History::empty() }) {
        Verdict::Unknown(why) => panic!("{why}"),
        verdict => verdict == Verdict::True,
    }
}

#[test]
fn write_skew_and_phantoms_are_found_also_beside_an_unknown_outcome() {
    let first = done(1, 5, &[("b", None)], &["a"]);
    let never = TransactionRecord { outcome: End::Unknown, receipt: Receipt::Absent, ..done(1, 3, &[], &["a"]) };
    assert!(holds(&[&done(5, 7, &[("a", Some(5))], &["b"]), &first, &never]));
    assert!(!holds(&[&done(1, 7, &[("a", None)], &["b"]), &first, &never]));
    let found_none =
        |group| TransactionRecord { reads: vec![Read::Many(Some(group), Rows::new())], ..done(1, 7, &[], &["b"]) };
    assert!(holds(&[&first, &found_none(1)]));
    assert!(!holds(&[&first, &found_none(0)]));
}

#[test]
fn an_unanswered_commit_stands_where_its_receipt_is_and_not_where_it_is_first_read() {
    let unanswered = TransactionRecord { outcome: End::Unknown, ..done(1, 3, &[], &["a", "b"]) };
    let over_half_of_it = done(1, 5, &[], &["a"]);
    assert!(holds(&[&unanswered, &over_half_of_it, &done(5, 5, &[("a", Some(5)), ("b", Some(3))], &[])]));
    assert!(!holds(&[&unanswered, &over_half_of_it, &done(5, 5, &[("a", Some(3)), ("b", Some(3))], &[])]));
}

#[test]
fn what_a_client_is_told_has_happened() {
    let first = done(1, 5, &[], &["a"]);
    assert!(!holds(&[&TransactionRecord { outcome: End::Not, ..first.clone() }]));
    assert!(!holds(&[&TransactionRecord { receipt: Receipt::Absent, ..first.clone() }]));
    assert!(!holds(&[&TransactionRecord { receipt: Receipt::At(6), ..first }]));
}

#[test]
fn one_that_loses_has_read_a_state_that_there_was() {
    let lost =
        |by| TransactionRecord { outcome: End::Not, receipt: Receipt::Absent, ..done(1, 7, &[("a", by)], &["b"]) };
    assert!(holds(&[&done(1, 5, &[], &["a"]), &lost(None)]));
    assert!(!holds(&[&done(1, 5, &[], &["a"]), &lost(Some(5))]));
}

fn over_mongo(done: TransactionRecord) -> TransactionRecord {
    TransactionRecord { protocol: Protocol::Mongo, outcome: End::Acknowledged, ..done }
}

#[test]
fn a_mongodb_transaction_reads_one_state_that_is_not_older_than_its_start() {
    let first = done(1, 3, &[], &["a", "b"]);
    let second = done(3, 5, &[], &["a", "b"]);
    let reader = |since, a, b| over_mongo(done(since, 9, &[("a", Some(a)), ("b", Some(b))], &[]));
    assert!(holds(&[&first, &second, &reader(1, 3, 3), &reader(1, 5, 5)]));
    assert!(!holds(&[&first, &second, &reader(1, 3, 5)]));
    assert!(!holds(&[&first, &second, &reader(5, 3, 3)]));
}

#[test]
fn write_skew_and_a_lost_commit_are_found_over_mongodb() {
    let first = over_mongo(done(1, 5, &[("b", None)], &["a"]));
    let skewed = over_mongo(done(1, 7, &[("a", None)], &["b"]));
    assert!(holds(&[&first, &over_mongo(done(1, 7, &[("a", Some(5))], &["b"]))]));
    assert!(!holds(&[&first, &skewed]));
    assert!(holds(&[&first, &TransactionRecord { database: "other", ..skewed }]));
    assert!(!holds(&[&TransactionRecord { receipt: Receipt::Absent, ..first }]));
}

#[test]
fn money_comes_from_somewhere() {
    let writes = vec![("a".to_owned(), Some(Row { group: ACCOUNTS, money: 1, ..row(5) }))];
    assert!(!holds(&[&TransactionRecord { writes, ..done(1, 5, &[], &[]) }]));
}
