//! The bytes that releases 0.1 to 0.4 send and store. They must not change.

use std::collections::BTreeMap;
use std::fmt::Debug;

use bytes::Bytes;
use codeq::{Decode as _, Encode as _};
use openraft::raft::AppendEntriesRequest;
use openraft::{EntryPayload, Membership};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::log::{Entry, LogId, Member, Proposal, StoredPayload, Vote, json};
use super::messages::{
    AppendResponse, SnapshotResponse, TransferRejection, TransferRequest, TransferResponse, VoteRequest, VoteResponse,
};
use super::snapshot::Head;
use super::types::{SnapshotMeta, StoredMembership};
use super::wire::{read_append, write_append};

const LEADER: &str = r#"{"leader_id":{"term":3,"voted_for":1},"committed":true}"#;
const CANDIDATE: &str = r#"{"leader_id":{"term":4,"voted_for":12},"committed":false}"#;
const LAST: &str = r#"{"leader_id":3,"index":70}"#;
const MEMBERSHIP: &str = concat!(
    r#"{"configs":[[1],[1,12]],"nodes":{"1":{"name":"n1","url":"http://n1","incarnation":"i1"},"#,
    r#""12":{"name":"n12","url":"http://n12","incarnation":"i12"}}}"#
);

fn leader() -> Vote {
    Vote::new_committed(3, 1)
}

fn candidate() -> Vote {
    Vote::new(4, 12)
}

fn last() -> Option<LogId> {
    Some(LogId::new_term_index(3, 70))
}

fn membership() -> Membership<u64, Member> {
    let member = |id| Member { name: format!("n{id}"), url: format!("http://n{id}"), incarnation: format!("i{id}") };
    Membership::new(vec![[1].into(), [1, 12].into()], BTreeMap::from([(1, member(1)), (12, member(12))])).unwrap()
}

/// Replaces the names of the constants above by their text.
fn expand(form: &str) -> String {
    form.replace("LEADER", LEADER)
        .replace("CANDIDATE", CANDIDATE)
        .replace("LAST", LAST)
        .replace("MEMBERSHIP", MEMBERSHIP)
}

#[track_caller]
fn check<T: Serialize + DeserializeOwned + Debug>(value: T, form: &str) {
    let form = expand(form);
    assert_eq!(serde_json::to_string(&value).unwrap(), form);
    assert_eq!(format!("{:?}", serde_json::from_str::<T>(&form).unwrap()), format!("{value:?}"));
}

#[test]
fn votes_and_pre_votes() {
    check(
        VoteRequest { vote: candidate(), last_log_id: last(), leadership_transfer: true },
        r#"{"vote":CANDIDATE,"last_log_id":LAST,"leadership_transfer":true}"#,
    );
    check(
        VoteRequest { vote: candidate(), last_log_id: None, leadership_transfer: false },
        r#"{"vote":CANDIDATE,"last_log_id":null,"leadership_transfer":false}"#,
    );
    check(
        VoteResponse { vote: leader(), vote_granted: false, last_log_id: last() },
        r#"{"vote":LEADER,"vote_granted":false,"last_log_id":LAST}"#,
    );
}

#[test]
fn appends() {
    let payloads = [
        EntryPayload::Blank,
        EntryPayload::Normal(Proposal(Bytes::from("{}"))),
        EntryPayload::Membership(membership()),
    ];
    let entries =
        (71..).zip(payloads).map(|(index, payload)| Entry { log_id: LogId::new_term_index(3, index), payload });
    let request =
        AppendEntriesRequest { vote: leader(), prev_log_id: last(), leader_commit: None, entries: entries.collect() };
    let form: [&[u8]; 8] = [
        b"\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x01",
        b"\x01\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x46",
        b"\0\0\0\0\x03",
        b"\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x47\0\0\0\0\0",
        b"\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x48\x01\0\0\0\x02{}",
        b"\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x49\x02",
        &(MEMBERSHIP.len() as u32).to_be_bytes(),
        MEMBERSHIP.as_bytes(),
    ];

    let mut written = Vec::new();
    write_append(&mut written, &request).unwrap();
    assert_eq!(written, form.concat());
    assert_eq!(read_append(written.into()).unwrap().entries, request.entries);

    check(AppendResponse::Success, r#""Success""#);
    check(AppendResponse::Conflict, r#""Conflict""#);
    check(AppendResponse::HigherVote(candidate()), r#"{"HigherVote":CANDIDATE}"#);
}

#[test]
fn leadership_transfers() {
    check(
        TransferRequest { from_leader: leader(), to_node_id: 12, last_log_id: last() },
        r#"{"from_leader":LEADER,"to_node_id":12,"last_log_id":LAST}"#,
    );
    check::<TransferResponse>(Ok(()), r#"{"Ok":null}"#);
    check::<TransferResponse>(
        Err(TransferRejection::VoteChanged { expected: leader(), actual: candidate() }),
        r#"{"Err":{"VoteChanged":{"expected":LEADER,"actual":CANDIDATE}}}"#,
    );
    check::<TransferResponse>(
        Err(TransferRejection::LogNotFlushed { expected: last(), actual: None }),
        r#"{"Err":{"LogNotFlushed":{"expected":LAST,"actual":null}}}"#,
    );
}

#[test]
fn snapshots() {
    let meta = SnapshotMeta { last_log_id: last(), last_membership: StoredMembership::new(last(), membership()) };
    let form = concat!(
        r#""version":2,"vote":LEADER,"#,
        r#""meta":{"last_log_id":LAST,"last_membership":{"log_id":LAST,"membership":MEMBERSHIP},"snapshot_id":""}"#
    );

    check(Head::new(leader(), meta.clone(), None), &format!("{{{form}}}"));
    check(Head::new(leader(), meta, Some(9)), &format!(r#"{{{form},"bytes":9}}"#));
    check(SnapshotResponse { vote: leader() }, r#"{"vote":LEADER}"#);
}

#[test]
fn memberships_in_the_state_and_the_log() {
    let stored = StoredMembership::new(last(), membership());
    let form = expand(r#"{"log_id":LAST,"membership":MEMBERSHIP}"#);
    assert_eq!(json::encode(&stored).unwrap(), form.as_bytes());
    assert_eq!(json::decode::<StoredMembership>(form.as_bytes()).unwrap(), stored);

    let payload = StoredPayload(EntryPayload::Membership(membership()));
    let mut written = Vec::new();
    payload.encode(&mut written).unwrap();
    assert_eq!(written, [&[2][..], &(MEMBERSHIP.len() as u32).to_be_bytes(), MEMBERSHIP.as_bytes()].concat());
    assert_eq!(StoredPayload::decode(&written[..]).unwrap().0, payload.0);
}

#[test]
fn a_voter_without_a_member_record_is_rejected() {
    assert!(json::decode::<Membership<u64, Member>>(br#"{"configs":[[1]],"nodes":{}}"#).is_err());
}
