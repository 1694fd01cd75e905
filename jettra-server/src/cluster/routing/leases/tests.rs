use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::claims::Claims;
use super::table::{Admission, LeaseId, MAX_LEASES, Table, Ticket};
use crate::state::Op;

impl Table {
    fn admit(&mut self, claims: Claims, lease: Option<LeaseId>) -> Admission {
        self.admit_past(claims, lease, &BTreeSet::new())
    }
}

/// One document for each character.
fn documents(ids: &str) -> Claims {
    let mut claims = Claims::default();
    claims.add_documents("db", "c", ids.split_inclusive(|_| true));
    claims
}

fn lease(table: &mut Table, id: u64, ids: &str) -> Ticket {
    table.request(LeaseId(id), documents(ids), 1).unwrap()
}

fn ready_after(table: &mut Table, removed: Ticket) -> Vec<Ticket> {
    assert!(table.remove(removed));
    table.take_ready()
}

#[test]
fn overlapping_leases_are_granted_in_order_and_others_immediately() {
    let table = &mut Table::default();
    let first = lease(table, 1, "a");
    let second = lease(table, 2, "ab");
    let third = lease(table, 3, "b");
    let unrelated = lease(table, 4, "c");

    assert_eq!(table.take_ready(), [first, unrelated]);
    assert_eq!(ready_after(table, first), [second]);
    assert_eq!(ready_after(table, second), [third]);
}

fn reading_a_and_writing(ids: &str) -> Claims {
    let mut claims = documents(ids);
    claims.add_shared("db", "c", Some("a"));
    claims
}

#[test]
fn readers_share_a_lease_and_a_waiting_write_precedes_later_readers() {
    let table = &mut Table::default();
    let first = table.request(LeaseId(1), reading_a_and_writing("x"), 1).unwrap();
    let second = table.request(LeaseId(2), reading_a_and_writing("y"), 1).unwrap();
    let write = table.admit(documents("a"), None);
    let third = table.request(LeaseId(3), reading_a_and_writing("z"), 1).unwrap();
    assert_eq!(table.take_ready(), [first, second]);

    assert!(!table.admit(documents("y"), Some(LeaseId(2))).is_blocked);
    assert!(ready_after(table, second).is_empty());
    assert_eq!(ready_after(table, first), [write.ticket]);
    assert_eq!(ready_after(table, write.ticket), [third]);
}

#[test]
fn shared_claims_are_exclusive_in_the_released_format() {
    let released = serde_json::json!({"collections": {"db/c": {"only": ["a", "x"]}}, "turns": []});
    let mut sent = serde_json::to_value(reading_a_and_writing("x")).unwrap();
    sent.as_object_mut().unwrap().remove("exclusive");

    assert_eq!(sent, released);
    assert_eq!(serde_json::from_value::<Claims>(released).unwrap(), documents("ax"));
}

#[test]
fn a_write_runs_between_two_leases() {
    let table = &mut Table::default();
    let first = lease(table, 1, "a");
    let second = lease(table, 2, "a");
    let write = table.admit(documents("a"), None);
    assert!(write.is_blocked);
    assert!(!table.admit(documents("b"), None).is_blocked);
    assert_eq!(table.take_ready(), [first]);

    assert_eq!(ready_after(table, first), [write.ticket]);
    let later = table.admit(documents("a"), None);
    assert_eq!(ready_after(table, write.ticket), [second]);
    assert_eq!(ready_after(table, second), [later.ticket]);
}

#[test]
fn a_grant_follows_the_writes_that_were_only_counted() {
    let table = &mut Table::default();
    assert!(table.admit_untracked());
    let ticket = lease(table, 1, "a");
    assert!(!table.admit_untracked());
    assert!(table.take_ready().is_empty());

    table.finish_untracked();
    assert_eq!(table.take_ready(), [ticket]);
}

#[test]
fn the_older_holder_proceeds_and_the_younger_gives_up_its_lease() {
    let table = &mut Table::default();
    lease(table, 1, "a");
    let older = table.request(LeaseId(2), documents("b"), 2).unwrap();
    table.take_ready();

    let proceeding = table.admit(documents("ab"), Some(LeaseId(2)));
    assert_eq!((proceeding.is_blocked, proceeding.lease), (false, Some(older)));

    let yielding = table.admit(documents("ab"), Some(LeaseId(1)));
    assert_eq!((yielding.is_blocked, table.find(LeaseId(1))), (true, None));
    assert_eq!(ready_after(table, older), [yielding.ticket]);
}

#[test]
fn a_turn_delays_no_write_and_passes_on_after_the_commit() {
    let table = &mut Table::default();
    let mut turn = Claims::default();
    turn.add_turn(7);
    let first = table.request(LeaseId(1), turn.clone(), 0).unwrap();
    let second = table.request(LeaseId(2), turn, 0).unwrap();
    assert!(!table.admit(Claims::collection("db", "c"), None).is_blocked);

    let commit = table.admit(documents("a"), Some(LeaseId(1)));
    assert_eq!(ready_after(table, first), [first]);
    assert_eq!(ready_after(table, commit.ticket), [second]);
}

#[test]
fn commit_fences_never_wait() {
    let table = &mut Table::default();
    table.request(LeaseId(1), Claims::collection("db", "c"), 1);

    for fence in [Op::Batch(Vec::new()), Op::Commit { since: 0, reads: Vec::new(), writes: Vec::new() }] {
        assert!(!table.admit(Claims::written_by(&fence), None).is_blocked);
    }
}

#[test]
fn the_table_and_the_claims_of_a_lease_are_limited() {
    let table = &mut Table::default();
    for id in 0..MAX_LEASES as u64 {
        lease(table, id, "a");
    }
    assert_eq!(table.request(LeaseId(u64::MAX), documents("b"), 1), None);
    // A repeated request replaces its predecessor.
    assert!(table.request(LeaseId(5), documents("a"), 1).is_some());

    let ids: Vec<String> = (0..5_000).map(|n| n.to_string()).collect();
    let mut claims = documents("a");
    claims.add_documents("db", "large", ids.iter().map(String::as_str));
    let mut expected = documents("a");
    expected.add_collection("db", "large");
    assert_eq!(claims.limited(), expected);
}

/// A lease or a write in the model.
struct Request {
    claims: Claims,
    lease: Option<LeaseId>,
    is_running: bool,
}

/// Starts the ready requests, and checks that a lease is granted only while nothing else uses its documents.
fn start_ready(table: &mut Table, requests: &mut BTreeMap<Ticket, Request>) {
    requests.retain(|_, request| request.lease.is_none_or(|id| table.find(id).is_some()));

    for ticket in table.take_ready() {
        let Some(request) = requests.remove(&ticket) else { continue };
        let mut rivals = requests.values().filter(|other| other.is_running && other.claims.overlaps(&request.claims));
        assert!(rivals.all(|other| other.lease.is_none() && request.lease.is_none()));
        requests.insert(ticket, Request { is_running: true, ..request });
    }
}

proptest! {
    #[test]
    fn grants_are_exclusive_and_no_request_waits_forever(
        events in prop::collection::vec((0..5, "[a-d]{0,2}", 0..8_usize), 0..60),
    ) {
        let table = &mut Table::default();
        let mut requests = BTreeMap::<Ticket, Request>::new();

        for (number, (kind, ids, choice)) in events.into_iter().enumerate() {
            let claims = if ids.is_empty() { Claims::collection("db", "c") } else { documents(&ids) };
            let chosen = requests.iter().nth(choice).map(|(ticket, request)| (*ticket, request.lease));
            match (kind, chosen) {
                (0, Some((ticket, _))) => {
                    requests.remove(&ticket);
                    table.remove(ticket);
                }
                (1, _) => {
                    let admission = table.admit(claims.clone(), chosen.and_then(|(_, lease)| lease));
                    prop_assert!(admission.lease.is_none() || !admission.is_blocked, "a holder waits");
                    let is_running = !admission.is_blocked;
                    requests.insert(admission.ticket, Request { claims, lease: None, is_running });
                }
                _ => {
                    let claims = if kind == 4 { reading_a_and_writing(&ids) } else { claims };
                    let id = LeaseId(number as u64);
                    let ticket = table.request(id, claims.clone(), choice as u32 % 3).unwrap();
                    requests.insert(ticket, Request { claims, lease: Some(id), is_running: false });
                }
            }
            start_ready(table, &mut requests);
        }

        while let Some((&ticket, _)) = requests.iter().find(|(_, request)| request.is_running) {
            requests.remove(&ticket);
            table.remove(ticket);
            start_ready(table, &mut requests);
        }
        prop_assert!(requests.is_empty() && table.admit_untracked());
    }
}
