//! The forms of `modify` that have an extension.

use super::*;
use crate::document::IndexDefinition;
use crate::document::budget::steps::StepBudget;
use crate::error::Cause;
use crate::state::stage::Stage;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden");

/// The documents `a` to `e`, of which `d` is deleted, with an index on `p`.
fn fixture() -> Replica {
    let mut replica = Replica::at_level(replay::EXTENDED_MODIFY.level);
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"p"}"#).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    while let Some((collection, index)) = replica.state.builds().first().copied() {
        replica.run(Op::BuildIndex { collection, index }).unwrap();
    }

    for (id, p, name) in [("a", 3, "Zoe"), ("b", 1, "bob"), ("c", 1, "ann"), ("d", 0, "Al"), ("e", 2, "Eve")] {
        replica.save("db", "c", id, &format!(r#"{{"p":{p},"name":"{name}"}}"#));
    }
    replica.run(Op::Write(write("db", "c", delete("d")))).unwrap();
    replica
}

fn scan(filter: &'static str, pipeline: &'static str) -> Command {
    Command::new(Op::Modify(Box::new(Modify {
        db: database("db"),
        col: collection("c"),
        model: ValueModel::Json,
        filter: filter.into(),
        access: Access::Scan,
        update: Some(Edit::Pipeline(pipeline.into())),
        upsert_id: None,
        returns: Some(Image::After),
        max_bson_bytes: None,
        extension: Some(Box::new(Extension { max_bytes: 1 << 20, ..Extension::default() })),
    })))
}

/// The returned document, or the reason that there is none.
fn summary(outcome: Outcome) -> String {
    match outcome.result {
        Ok(CommandResult::Amended { document, .. }) => document.unwrap_or_else(|| "no match".to_owned()),
        Err(error) if error.has_cause(Cause::RevisionMismatch) => "conflict".to_owned(),
        Err(error) if error.has_cause(Cause::Declined) => "declined".to_owned(),
        other => panic!("unexpected outcome {other:?}"),
    }
}

#[test]
fn searches_keep_their_results_and_steps() {
    check_golden(&fixture(), "searches.txt");
}

#[test]
fn walks_keep_their_results_and_steps_whatever_the_dead_entries() {
    for has_dead_entries in [false, true] {
        let mut replica = Replica::at_level(11);
        let definition = Box::new(IndexDefinition::parse(br#"{"keys":[["p",1],["lock",1]]}"#).unwrap());
        replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
        while let Some((collection, index)) = replica.state.builds().first().copied() {
            replica.run(Op::BuildIndex { collection, index }).unwrap();
        }

        // Only three jobs in the middle are unlocked. Long and short runs of locked ones surround them.
        for lock in if has_dead_entries { 0..2 } else { 1..2 } {
            let job = |n: u32| {
                let p = if (100..200).contains(&n) { 100 } else { n };
                write("db", "c", save(&n.to_string(), &format!(r#"{{"p":{p},"lock":{lock}}}"#)))
            };
            replica.run(Op::Batch((0..800).map(job).collect())).unwrap();
        }
        for (id, job) in [("a", r#"{"p":500,"lock":null}"#), ("b", r#"{"p":500}"#), ("c", r#"{"p":500}"#)] {
            replica.save("db", "c", id, job);
        }
        check_golden(&replica, "walks.txt");
    }
}

/// A case has the fields of a command that changes nothing, and is followed by its indented outcome.
fn check_golden(replica: &Replica, file: &str) {
    let path = format!("{GOLDEN}/{file}");
    let index = replica.state.indexes(&database("db"), &collection("c"))[0].0.id.0.to_string();
    let golden = std::fs::read_to_string(&path).unwrap();
    let mut found = String::new();

    for case in golden.lines().filter(|line| !line.starts_with(' ')) {
        let fields = case.replace("INDEX", &index);
        let json = format!(r#"{{"v":1,"op":"modify","db":"db","col":"c","pipeline":[],"returns":"after",{fields}}}"#);
        let entry = stamp(&Bytes::from(json), replica.now_ms).unwrap();

        let mut stage = Stage::new(replica.state.store(), &replica.state.view(), Vec::new());
        stage.begin(replica.index + 1, b"").unwrap();
        stage.budget = StepBudget::at_level(replay::EXTENDED_MODIFY.level);
        let outcome = crate::state::apply::entry(&mut stage, replica.index + 1, &Payload::Command(&entry)).unwrap();
        found += &format!("{case}\n  {} steps: {}\n", stage.budget.used(), summary(outcome));
    }

    // Outcomes may be added, but not changed.
    let mut lines = found.lines();
    if std::env::var_os("JETTRA_WRITE_EXPECTED").is_some() && golden.lines().all(|old| lines.any(|new| new == old)) {
        return std::fs::write(path, found).unwrap();
    }
    assert_eq!(found, golden);
}

#[test]
fn a_scan_sees_earlier_writes_of_its_run_and_no_discarded_ones() {
    let mut replica = fixture();
    let claim = scan(r#"{"p":1}"#, r#"[{"$project":{"_id":1}}]"#);
    let insert = |id| write_if(Condition::Absent, write("db", "c", save(id, r#"{"p":1}"#)));
    assert_eq!(summary(replica.apply(&claim)), r#"{"_id":"b"}"#);

    let mut outcomes = replica.apply_all(&[
        Command::new(Op::Batch(vec![insert("0"), insert("a")])),
        Command::new(Op::Batch(vec![insert("d"), write("db", "c", delete("c"))])),
        claim.clone(),
        claim,
    ]);
    assert!(outcomes[0].result.is_err());
    assert_eq!(outcomes.drain(2..).map(summary).collect::<Vec<_>>(), [r#"{"_id":"d"}"#, "no match"]);
}

#[test]
fn a_scan_is_declined_once_the_collection_is_large() {
    let mut replica = fixture();
    let command = scan(r#"{"p":9}"#, "[]");
    assert_eq!(summary(replica.apply(&command)), "no match");

    replica.save("db", "c", "large", &format!(r#"{{"s":"{}"}}"#, "x".repeat(Access::MAX_SCAN_BYTES as usize)));
    assert_eq!(summary(replica.apply(&command)), "declined");
}

#[test]
fn an_allowance_defers_a_command_without_changing_its_outcome() {
    let cheap = r#"[{"$project":{"n":{"$size":{"$range":[0,2000]}},"r":{"$rand":{}},"at":"$$NOW"}}]"#;
    let costly = r#"[{"$set":{"n":{"$size":{"$map":{"input":{"$range":[0,900]},"in":{"$range":[0,900]}}}}}}]"#;

    for pipeline in [cheap, costly] {
        let command = scan("{}", pipeline);
        let expected = summary(fixture().apply(&command));
        assert_eq!(expected == "declined", pipeline == costly);

        let mut replica = fixture();
        replica.apply(&scan("{}", "[]"));
        let bytes = command.encode(replica.now_ms);
        let entry = [LogEntry { index: replica.index + 1, position: b"", payload: Payload::Command(&bytes) }];
        assert!(replica.state.apply_within(&entry, 100_000).unwrap().is_empty());
        assert_eq!(summary(replica.state.apply_within(&entry, 1 << 30).unwrap().remove(0)), expected);
    }
}
