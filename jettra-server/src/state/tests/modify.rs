//! The `modify` command, which finds and changes one document inside `apply`.

use super::*;
use crate::document::IndexDefinition;
use crate::state::command::{Access, Edit, Image, Modify};

pub(super) fn modify(filter: &'static str, access: Access, update: &'static str) -> Modify {
    Modify {
        db: database("db"),
        col: collection("c"),
        model: ValueModel::Json,
        filter: filter.into(),
        access,
        update: Some(Edit::Update(update.into(), "[]".into())),
        upsert_id: None,
        returns: Some(Image::After),
        max_bson_bytes: None,
        extension: None,
    }
}

/// The document that the command returns.
fn run(replica: &mut Replica, modify: Modify) -> Result<Option<String>, Error> {
    replica.run(Op::Modify(Box::new(modify))).map(|answer| match answer {
        CommandResult::Amended { document, .. } => document,
        other => panic!("unexpected answer {other:?}"),
    })
}

/// A queue whose jobs have these priorities, and the command that claims one.
fn queue(priorities: &[u64], is_descending: bool) -> (Replica, Modify) {
    let mut replica = Replica::at_level(8);
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"p"}"#).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    while let Some((collection, index)) = replica.state.builds().first().copied() {
        replica.run(Op::BuildIndex { collection, index }).unwrap();
    }
    for (n, priority) in priorities.iter().enumerate() {
        replica.save("db", "c", &n.to_string(), &format!(r#"{{"p":{priority}}}"#));
    }
    let index = replica.state.indexes(&database("db"), &collection("c"))[0].0.id.0;
    let access = Access::Index {
        index,
        ranges: vec![(String::new(), None)],
        is_descending,
        is_multikey: false,
        arrays_at: None,
    };
    (replica, modify(r#"{"p":{"$gte":0}}"#, access, r#"{"$unset":{"p":1}}"#))
}

fn claim_all(replica: &mut Replica, claim: &Modify) -> Vec<String> {
    let id =
        |json: String| serde_json::from_str::<serde_json::Value>(&json).unwrap()["_id"].as_str().unwrap().to_owned();
    std::iter::from_fn(|| run(replica, claim.clone()).unwrap()).map(id).take(10).collect()
}

#[test]
fn an_upsert_inserts_once_and_then_updates() {
    let mut replica = Replica::at_level(8);
    let increment = modify(r#"{"_id":"a"}"#, Access::Id("a".into()), r#"{"$inc":{"n":1}}"#);
    assert_eq!(run(&mut replica, increment.clone()).unwrap(), None);
    let upsert = Modify { upsert_id: Some(doc_id("unused")), ..increment };
    assert_eq!(run(&mut replica, upsert.clone()).unwrap().unwrap(), r#"{"_id":"a","n":1}"#);
    let before = run(&mut replica, Modify { returns: Some(Image::Before), ..upsert }).unwrap();
    assert_eq!(before.unwrap(), r#"{"_id":"a","n":1}"#);
    assert_eq!(replica.body("db", "c", "a").unwrap(), r#"{"_id":"a","n":2}"#);
}

#[test]
fn jobs_are_claimed_once_in_index_order_and_ties_by_id() {
    for (is_descending, expected) in [(false, ["3", "0", "2", "1"]), (true, ["1", "0", "2", "3"])] {
        let (mut replica, claim) = queue(&[5, 9, 5, 1], is_descending);
        assert_eq!(claim_all(&mut replica, &claim), expected);
        replica.state.verify().unwrap();
    }
}

#[test]
fn a_job_that_arrives_among_claimed_ones_is_found() {
    for is_descending in [false, true] {
        let (mut replica, claim) = queue(&[1, 3, 5], is_descending);
        assert_eq!(claim_all(&mut replica, &claim).len(), 3);
        replica.save("db", "c", "late", r#"{"p":2}"#);
        replica.save("db", "c", "1", r#"{"p":3}"#);
        assert_eq!(claim_all(&mut replica, &claim), if is_descending { ["1", "late"] } else { ["late", "1"] });
    }
}

#[test]
fn claims_that_are_applied_together_see_each_other() {
    let (mut replica, claim) = queue(&[1, 2], false);
    let outcomes = replica.apply_all(&[(); 3].map(|()| Command::new(Op::Modify(Box::new(claim.clone())))));
    let matched = |outcome: &Outcome| matches!(outcome.result, Ok(CommandResult::Amended { matched: 1, .. }));
    assert_eq!(outcomes.iter().map(matched).collect::<Vec<_>>(), [true, true, false]);
}

#[test]
fn a_plan_for_an_index_that_has_changed_is_declined() {
    let (mut replica, claim) = queue(&[1], false);
    replica.save("db", "c", "array", r#"{"p":[2,3]}"#);
    let error = run(&mut replica, claim).unwrap_err();
    assert!(error.detail("declined").is_some(), "{error:?}");
    assert_eq!(replica.body("db", "c", "0").unwrap(), r#"{"_id":"0","p":1}"#);
}

/// An upsert by id under a request key.
fn upsert(key: &str, id: &str, update: &'static str) -> Command {
    let modify = Modify { upsert_id: Some(doc_id(id)), returns: None, ..modify("{}", Access::Id(id.into()), update) };
    let request = RequestKey::Key { principal: "ann".into(), key: key.into(), hash: String::new() };
    Command { request: Some(request), op: Op::Modify(Box::new(modify)) }
}

fn sequence(replica: &mut Replica, commands: &[Command]) -> Vec<Outcome> {
    match replica.run(Op::Sequence { commands: commands.to_vec(), is_ordered: false }).unwrap() {
        CommandResult::Sequence(outcomes) => outcomes,
        other => panic!("unexpected answer {other:?}"),
    }
}

const INCREMENT: &str = r#"{"$inc":{"n":1}}"#;

#[test]
fn a_retry_may_group_the_commands_of_a_sequence_differently() {
    let mut replica = Replica::at_level(9);
    let commands = ["a", "b", "c", "d"].map(|id| upsert(id, id, INCREMENT));
    sequence(&mut replica, &commands[1..3]);
    assert!(replica.apply(&commands[2]).replayed);
    let replayed: Vec<bool> = sequence(&mut replica, &commands).iter().map(|outcome| outcome.replayed).collect();
    assert_eq!(replayed, [false, true, true, false]);
    assert_eq!(replica.body("db", "c", "c").unwrap(), r#"{"_id":"c","n":1}"#);
    replica.state.verify().unwrap();
}

#[test]
fn a_sequence_ends_before_the_second_change_of_a_document() {
    let mut replica = Replica::at_level(9);
    let commands = [("1", "a"), ("2", "b"), ("3", "a"), ("4", "c")].map(|(key, id)| upsert(key, id, INCREMENT));
    assert_eq!(sequence(&mut replica, &commands).len(), 2);
    assert_eq!(replica.body("db", "c", "c"), None);
    assert_eq!(sequence(&mut replica, &commands[2..]).len(), 2);
    assert_eq!(replica.versions("a"), [replica.index - 1]);
    replica.state.verify().unwrap();
}

#[test]
fn a_deferred_sequence_leaves_no_trace() {
    let replica = Replica::at_level(9);
    let commands = vec![upsert("1", "a", INCREMENT), upsert("2", "b", INCREMENT)];
    let bytes = Command::new(Op::Sequence { commands, is_ordered: true }).encode(replica.now_ms);
    let entry = LogEntry { index: replica.index + 1, position: b"position", payload: Payload::Command(&bytes) };
    let before = dump(replica.state.store());
    assert_eq!(replica.state.apply_within(&[entry], 2 * UNMETERED_STEPS).unwrap(), []);
    assert_eq!(dump(replica.state.store()), before);
}
