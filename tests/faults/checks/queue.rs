//! The check of the job queue.

use crate::workload::checks::Verdict;
use crate::workload::checks::queue::exactly_once;
use crate::workload::updates::{Job, Reply, Request, Updates};

/// A request that runs alone, at the time of its tag.
fn request<T>(tag: u64, reply: Reply<T>) -> Request<T> {
    Request { tag, start: 10 * tag, end: 10 * tag + 5, reply }
}

/// Checks claims against the stored jobs, given as number, claim and count of claims. Jobs 1 and 2 were
/// acknowledged, 3 was rejected, and the outcome of 4 is unknown.
fn check(claims: &[(u64, Reply<Option<u64>>)], jobs: &[(u64, u64, u64)]) -> Verdict {
    let replies = [Reply::Done(()), Reply::Done(()), Reply::Rejected(String::new()), Reply::Unknown(String::new())];
    exactly_once(&Updates {
        submissions: (1..).zip(replies).map(|(tag, reply)| request(tag, reply)).collect(),
        claims: claims.iter().map(|(tag, reply)| request(*tag, reply.clone())).collect(),
        jobs: Some(jobs.iter().map(|&(number, claim, claims)| Job { number, claim, claims }).collect()),
        ..Updates::default()
    })
}

#[track_caller]
fn assert_refuted(verdict: &Verdict, reason: &str) {
    assert!(matches!(verdict, Verdict::False(story) if story.contains(reason)), "{verdict:?}");
}

fn took(tag: u64, job: u64) -> (u64, Reply<Option<u64>>) {
    (tag, Reply::Done(Some(job)))
}

fn unknown(tag: u64) -> (u64, Reply<Option<u64>>) {
    (tag, Reply::Unknown(String::new()))
}

#[test]
fn requests_with_unknown_outcomes_may_or_may_not_take_effect() {
    assert_eq!(check(&[took(5, 1), unknown(6)], &[(1, 5, 1), (2, 0, 0)]), Verdict::True);
    assert_eq!(check(&[took(5, 1), unknown(6)], &[(1, 5, 1), (2, 6, 1), (4, 0, 0)]), Verdict::True);
}

#[test]
fn a_job_that_is_handed_out_twice_is_found() {
    assert_refuted(&check(&[took(5, 1), took(6, 1)], &[(1, 6, 1), (2, 0, 0)]), "does not hold its job");
    assert_refuted(&check(&[unknown(5), took(6, 1)], &[(1, 6, 2), (2, 0, 0)]), "handed out 2 times");
}

#[test]
fn a_lost_or_rejected_job_is_found() {
    assert_refuted(&check(&[], &[(1, 0, 0)]), "is lost");
    assert_refuted(&check(&[], &[(1, 0, 0), (2, 0, 0), (3, 0, 0)]), "exists although");
}

#[test]
fn a_retry_that_takes_a_second_job_is_found() {
    assert_refuted(&check(&[took(5, 2)], &[(1, 5, 1), (2, 5, 1)]), "did not return it");
    assert_refuted(&check(&[unknown(5)], &[(1, 5, 1), (2, 5, 1)]), "took two jobs");
}

#[test]
fn an_empty_reply_while_a_job_waits_is_found() {
    let jobs = [(1, 5, 1), (2, 7, 1)];
    assert_eq!(check(&[took(5, 1), took(7, 2), (8, Reply::Done(None))], &jobs), Verdict::True);
    assert_refuted(&check(&[took(5, 1), (6, Reply::Done(None)), took(7, 2)], &jobs), "found the queue empty");
}
