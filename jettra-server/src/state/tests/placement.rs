//! The placement of members: its stored form, and the marks that `apply` maintains.

use serde_json::json;

use super::*;

fn member(raft_id: u64, voter: bool) -> MemberInfo {
    let name = NodeName::parse(&format!("n{raft_id}")).unwrap();
    MemberInfo { raft_id, name, url: format!("http://n{raft_id}"), incarnation: raft_id.to_string(), voter }
}

/// Applies a membership of `n1`, `n2` and `n3`.
fn set_voters(replica: &mut Replica, voters: &[u64]) {
    replica.index += 1;
    let members = (1..=3).map(|id| member(id, voters.contains(&id))).collect();
    let payload = Payload::Membership { members, raw: b"raw" };
    replica.state.apply(&[LogEntry { index: replica.index, position: b"position", payload }]).unwrap();
}

fn mark_spare() -> Op {
    let placement = Some(PlacementUpdate { zone: Some("a".into()), priority: Some(2), spare: Some(true) });
    let change = NodeChange { replica: Some(true), placement, ..NodeChange::of(member(3, false).name) };
    Op::ClusterUpdateNode { nodes: vec![change] }
}

fn placement(replica: &Replica, position: usize) -> serde_json::Value {
    json!(replica.state.members()[position])["placement"].clone()
}

#[test]
fn a_placement_keeps_its_encoding() {
    let line = concat!(
        r#"{"v":1,"op":"cluster_update_node","nodes":[{"id":"n3","replica":true,"#,
        r#""placement":{"zone":"a","priority":2,"spare":true}}]}"#
    );
    let command = Command::new(mark_spare());
    assert_eq!(command.encode_unstamped(None), line);
    assert_eq!(Command::decode(&line.into()).unwrap().0, command);
}

#[test]
fn a_stop_and_a_demotion_store_no_placement_below_level_11() {
    let mut replica = Replica::at_level(10);
    set_voters(&mut replica, &[1, 2]);
    replica.run(Op::ClusterStop { id: member(2, true).name }).unwrap();
    set_voters(&mut replica, &[1]);
    assert!(placement(&replica, 1).is_null());
}

#[test]
fn the_marks_of_a_swap_are_stored_and_a_recovery_clears_them() {
    let mut replica = Replica::at_level(11);
    set_voters(&mut replica, &[1, 2]);
    replica.run(mark_spare()).unwrap();
    replica.run(Op::SetSettings([(Settings::AUTOPILOT_VOTERS.to_owned(), json!(3))].into_iter().collect())).unwrap();
    let status = Some(jettra_client::wire::Status::Inactive);
    let change = NodeChange { status, ..NodeChange::of(member(2, true).name) };
    replica.run(Op::ClusterUpdateNode { nodes: vec![change] }).unwrap();

    set_voters(&mut replica, &[1, 2, 3]);
    set_voters(&mut replica, &[1, 3]);
    let reopened = Replica::on(Arc::clone(replica.state.store()));
    assert_eq!(placement(&reopened, 1), json!({ "priority": 0, "replaced": true }));
    assert_eq!(placement(&reopened, 2), json!({ "zone": "a", "priority": 2 }));

    reopened.state.begin_anew(1_000, b"position", &[member(2, true)], b"raw", "new", b"key").unwrap();
    assert!(placement(&reopened, 0).is_null());
    assert!(!reopened.state.members()[0].replica);
}

#[test]
fn an_active_voter_that_loses_its_vote_counts_as_replaced_below_level_12() {
    for (level, is_replaced) in [(replay::REBALANCING.before(), true), (replay::REBALANCING.level, false)] {
        let mut replica = Replica::at_level(level);
        set_voters(&mut replica, &[1, 2]);
        replica
            .run(Op::SetSettings([(Settings::AUTOPILOT_VOTERS.to_owned(), json!(3))].into_iter().collect()))
            .unwrap();
        let status = Some(jettra_client::wire::Status::Active);
        let change = NodeChange { status, ..NodeChange::of(member(2, true).name) };
        replica.run(Op::ClusterUpdateNode { nodes: vec![change] }).unwrap();

        set_voters(&mut replica, &[1]);

        // A replaced member that is active becomes a spare too, but with an event.
        assert_eq!(placement(&replica, 1), json!({ "priority": 0, "spare": true }));
        assert_eq!(super::history::store_contains(&replica, "returned before its removal"), is_replaced);
    }
}
