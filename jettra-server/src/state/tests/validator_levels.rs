//! The feature level that is stored with a validator.

use jettra_client::wire::ErrorCode;

use super::*;

/// With both settings, setting them again changes nothing but the level.
const OPTIONS: &str =
    r#"{"validator":{"$expr":{"$toDate":"$s"}},"validationLevel":"strict","validationAction":"error"}"#;

fn op(name: &str, action: CollectionAction) -> Op {
    Op::Collection { db: database("db"), name: collection(name), action }
}

fn create(name: &str, validator_level: Option<u64>) -> Op {
    op(name, CollectionAction::Create { options: OPTIONS.to_owned(), validator_level })
}

fn set_again() -> Op {
    op("c", CollectionAction::Alter { changes: OPTIONS.to_owned(), index: None })
}

#[test]
fn an_entry_of_level_9_stores_no_level() {
    for (level, is_stored) in [(replay::VALIDATOR_LEVELS.before(), false), (replay::VALIDATOR_LEVELS.level, true)] {
        let mut replica = Replica::at_level(level);
        replica.run(create("c", None)).unwrap();
        assert_eq!(replica.run(set_again()).unwrap(), CommandResult::Done { changed: is_stored });

        let has_level = |(_, value): &(Bytes, Bytes)| String::from_utf8_lossy(value).contains("validator_level");
        assert_eq!(dump(replica.state.store()).iter().any(has_level), is_stored);
    }
}

#[test]
fn a_copy_does_not_replace_a_collection_whose_validator_was_set_again_meanwhile() {
    for (is_conversion, is_set_again) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut replica = Replica::at_level(replay::VALIDATOR_LEVELS.level);
        replica.run(create("c", None)).unwrap();
        replica.run(create("copy", None)).unwrap();

        let from = "copy".to_owned();
        let action = if is_conversion {
            let digest = replica.state.stats(&database("db"), &collection("c")).mark();
            CollectionAction::Convert { from, created_at: replica.index, digest, old_options: OPTIONS.to_owned() }
        } else {
            CollectionAction::Replace { from, created_at: Some(replica.index) }
        };
        if is_set_again {
            replica.run(set_again()).unwrap();
        }

        let code = replica.run(op("c", action)).err().map(|error| error.code());
        assert_eq!(code, is_set_again.then_some(ErrorCode::Conflict));
    }
}

#[test]
fn a_snapshot_keeps_the_level_of_each_validator() {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(create("early", None)).unwrap();
    replica.run(create("late", Some(replay::TEXT_CONVERSIONS.level))).unwrap();

    let store = Arc::new(Store::in_memory());
    let mut importer = Importer::new(store.clone()).unwrap();
    for pair in replica.state.export(&replica.state.pin()) {
        let (key, value) = pair.unwrap();
        importer.put(key, value).unwrap();
    }
    importer.finish().unwrap();

    let mut copy = Replica::on(store);
    let insert = |col| copy.run(Op::Write(write("db", col, save("a", r#"{"s":"2024/06/15"}"#))));
    let codes = ["early", "late"].map(insert).map(|result| result.err().map(|error| error.code()));
    assert_eq!(codes, [Some(ErrorCode::ValidationFailed), None]);
}
