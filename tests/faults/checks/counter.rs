//! The check of counters.

use crate::workload::checks::Verdict;
use crate::workload::checks::counter::exactly_once;
use crate::workload::history::Protocol;
use crate::workload::updates::{Counter, Increment, Reply, Request, Updates};

const DONE: Reply<Option<u64>> = Reply::Done(None);
const UNKNOWN: Reply<Option<u64>> = Reply::Unknown(String::new());
const REJECTED: Reply<Option<u64>> = Reply::Rejected(String::new());

/// Checks increments, given by series and reply, against the stored value of each series and the stored total.
fn holds(replies: &[(u64, Reply<Option<u64>>)], series: &[(u64, u64)], total: u64) -> bool {
    let protocol = Protocol::Mongo;
    let increments = replies.iter().map(|(series, reply)| Increment {
        protocol,
        series: *series,
        request: Request { tag: 0, start: 0, end: 0, reply: reply.clone() },
    });
    let counters = [(protocol, Counter { total, series: series.iter().copied().collect() })].into();
    let updates = Updates { increments: increments.collect(), counters, ..Updates::default() };
    assert!(matches!(exactly_once(&updates, Protocol::Http), Verdict::Unknown(_)));
    exactly_once(&updates, protocol) == Verdict::True
}

#[test]
fn a_lost_doubled_or_rejected_increment_is_found() {
    let replies = [(1, DONE), (1, REJECTED), (1, DONE)];
    assert!(holds(&replies, &[(1, 2)], 2));
    assert!(!holds(&replies, &[(1, 1)], 1));
    assert!(!holds(&replies, &[(1, 3)], 3));
    assert!(!holds(&replies, &[], 0));
    assert!(!holds(&replies, &[(1, 2), (2, 1)], 3));
    assert!(!holds(&replies, &[(1, 2)], 3));
}

#[test]
fn an_unknown_increment_counts_at_most_once_and_hides_nothing_in_another_series() {
    let replies = [(1, UNKNOWN), (2, DONE)];
    assert!(holds(&replies, &[(2, 1)], 1));
    assert!(holds(&replies, &[(1, 1), (2, 1)], 2));
    assert!(!holds(&replies, &[(1, 2), (2, 1)], 3));
    assert!(!holds(&replies, &[(2, 2)], 2));
}

#[test]
fn an_impossible_response_is_found() {
    let returning = |total| [(1, Reply::Done(Some(1))), (1, Reply::Done(Some(total)))];
    assert!(holds(&returning(2), &[(1, 2)], 2));
    assert!(!holds(&returning(1), &[(1, 2)], 2));
    assert!(!holds(&returning(3), &[(1, 2)], 2));
    assert!(!holds(&[(1, Reply::Invalid(String::new()))], &[], 0));
}
