//! Definitions and updates that the last release's libraries evaluate differently.

use super::*;
use crate::error::Cause;

const EARLIER: u64 = feature::LIBRARY_UPDATES - 1;
const BACKTRACKING: &str = "(?=a)(a+?)*";
const SCHEMA_RULE: &str = r#"{"c":[{".":{"type":"schema","value":{"properties":{"s":{"pattern":"\\ba"}}}}}]}"#;

fn fixture(level: u64) -> Replica {
    let mut replica = Replica::at_level(level);
    replica.run(Op::CreateDatabase { name: database("typed"), engine: None, model: ValueModel::Bson }).unwrap();
    replica.run(upsert(r#"[{"$set":{"s":"aaa"}}]"#.to_owned())).unwrap();
    replica
}

fn pipeline(pattern: &str) -> String {
    format!(r#"[{{"$set":{{"m":{{"$regexFind":{{"input":"$s","regex":"{pattern}"}}}}}}}}]"#)
}

fn upsert(pipeline: String) -> Op {
    modify("{}".to_owned(), Edit::Pipeline(pipeline.into()))
}

fn modify(filter: String, edit: Edit) -> Op {
    let document = Document::parse(&Bytes::from_static(br#"{"_id":"x"}"#), 1 << 20, ValueModel::Bson).unwrap();
    Op::Modify(Box::new(Modify {
        db: database("typed"),
        col: collection("c"),
        model: ValueModel::Bson,
        filter: filter.into(),
        access: Access::Scan,
        update: Some(edit),
        upsert_id: Some(document.with_client_id("x").unwrap().id),
        returns: Some(Image::After),
        max_bson_bytes: None,
        extension: Some(Box::new(Extension { max_bytes: 1 << 20, ..Extension::default() })),
    }))
}

fn set_validator(pattern: &str) -> Op {
    let changes = format!(r#"{{"validator":{{"s":{{"$regex":"{pattern}"}}}}}}"#);
    Op::Collection {
        db: database("typed"),
        name: collection("c"),
        action: CollectionAction::Alter { changes, index: None },
    }
}

fn save_rules() -> Op {
    Op::Write(write("db", "_rules", save("r", SCHEMA_RULE)))
}

/// Whether `apply` halts at the command, which must then leave the state as it was.
fn halts(replica: &mut Replica, op: Op) -> bool {
    let before = dump(replica.state.store());
    let bytes = Command::new(op).encode(replica.now_ms);
    let entry = LogEntry { index: replica.index + 1, position: b"position", payload: Payload::Command(&bytes) };

    match replica.state.apply(&[entry]) {
        Ok(mut outcomes) => {
            outcomes.remove(0).result.unwrap();
            replica.index += 1;
            false
        }
        Err(halt) => {
            assert!(matches!(halt, Halt::LibraryChange { index, .. } if index == replica.index + 1), "{halt}");
            assert_eq!(dump(replica.state.store()), before);
            true
        }
    }
}

#[test]
fn apply_halts_only_while_older_members_may_have_another_result() {
    for (level, has_older_members) in [(EARLIER, true), (EARLIER, false), (feature::LEVEL, true)] {
        let mut replica = fixture(level);
        if has_older_members {
            replica.state.halt_at_library_changes();
        }

        let in_zone = r#"[{"$set":{"h":{"$hour":{"date":"$$NOW","timezone":"Europe/Berlin"}}}}]"#;
        for op in [upsert(pipeline("a+")), upsert(in_zone.to_owned()), set_validator("a+")] {
            assert!(!halts(&mut replica, op));
        }
        for op in [set_validator(BACKTRACKING), save_rules()] {
            assert_eq!(halts(&mut replica, op), level == EARLIER && has_older_members);
        }
    }
}

#[test]
fn stored_definitions_are_named_and_halt_the_writes_that_they_judge() {
    let mut replica = fixture(EARLIER);
    replica.run(set_validator("a+")).unwrap();
    assert_eq!(replica.state.library_dependent_definitions().unwrap(), [""; 0]);
    assert_eq!(replica.state.library_change_in(&set_validator("a+")), None);

    for op in [set_validator(BACKTRACKING), save_rules()] {
        assert!(replica.state.library_change_in(&op).is_some());
        replica.run(op).unwrap();
    }
    assert_eq!(
        replica.state.library_dependent_definitions().unwrap(),
        [
            "the validator of typed/c has a regular expression that needs backtracking",
            r#"the document "r" of db/_rules has a schema with \b, \B, [] or [^] in a pattern"#,
        ]
    );

    // A snapshot can bring definitions that the start has not seen.
    replica.state.halt_at_library_changes();
    assert!(halts(&mut replica, upsert(r#"[{"$set":{"s":"a"}}]"#.to_owned())));
    assert!(halts(&mut replica, Op::Write(write("db", "c", save("x", r#"{"s":"a"}"#)))));
    assert!(!halts(&mut replica, Op::Write(write("db", "other", save("x", "{}")))));
}

/// An older member's commands rely on this: it never evaluates such an update in `apply`, so its results cannot differ.
#[test]
fn no_level_evaluates_an_update_with_a_backtracking_pattern() {
    let expression = format!(r#"{{"$regexMatch":{{"input":"$s","regex":"{BACKTRACKING}"}}}}"#);
    let condition = format!(r#"{{"$regex":"{BACKTRACKING}"}}"#);
    let set = || Edit::Update(r#"{"$set":{"n":1}}"#.into(), "[]".into());

    for level in [EARLIER, feature::LEVEL] {
        let mut replica = fixture(level);
        for (filter, edit) in [
            ("{}".to_owned(), Edit::Pipeline(pipeline(BACKTRACKING).into())),
            ("{}".to_owned(), Edit::Update(format!(r#"{{"$pull":{{"l":{condition}}}}}"#).into(), "[]".into())),
            (
                "{}".to_owned(),
                Edit::Update(r#"{"$set":{"l.$[x]":1}}"#.into(), format!(r#"[{{"x":{condition}}}]"#).into()),
            ),
            (format!(r#"{{"$expr":{expression}}}"#), set()),
            (format!(r#"{{"s":{condition}}}"#), set()),
        ] {
            let error = replica.run(modify(filter, edit)).unwrap_err();
            assert!(error.has_cause(Cause::Declined), "{error}");
        }
    }
}
