//! Capped collections, validators and altered indexes.

use jettra_client::wire::ErrorCode;
use proptest::prelude::*;

use super::*;
use crate::document::IndexDefinition;
use crate::storage::Order;

fn op(action: CollectionAction) -> Op {
    Op::Collection { db: database("db"), name: collection("c"), action }
}

fn with_options(options: &str) -> Replica {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(op(CollectionAction::Create { options: options.to_owned(), validator_level: None })).unwrap();
    replica
}

fn alter(changes: &str) -> Op {
    op(CollectionAction::Alter { changes: changes.to_owned(), index: None })
}

fn order_at(state: &State, pin: &Pin) -> Vec<String> {
    let order = Arc::new(state.collection_at(&database("db"), "c", pin)).capped_order().unwrap();
    order.ids(order.retained().unwrap(), Order::Ascending).map(|entry| entry.unwrap().1).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Each write is an id, and the length of a text or `None` for a delete.
    #[test]
    fn a_capped_collection_is_a_queue_whatever_is_pinned_or_reopened(
        batches in prop::collection::vec(prop::collection::vec((0..12_u8, prop::option::weighted(0.8, 0..60_usize)), 1..8), 1..12),
    ) {
        let [mut pinned, mut reopened] = [(); 2].map(|()| with_options(r#"{"capped":true,"size":200,"max":5}"#));
        let (mut queue, mut pins) = (Vec::<(String, usize)>::new(), Vec::new());
        for batch in batches {
            let (mut writes, mut has_grown) = (Vec::new(), false);
            for (id, length) in batch {
                let id = id.to_string();
                let action = length.map_or_else(|| delete(&id), |n| save(&id, &format!(r#"{{"t":"{}"}}"#, "x".repeat(n))));
                match (queue.iter().position(|(known, _)| *known == id), action.document()) {
                    (Some(n), Some(json)) => queue[n].1 = json.len(),
                    (None, Some(json)) => {
                        has_grown = true;
                        queue.push((id, json.len()));
                    }
                    (_, None) => queue.retain(|(known, _)| *known != id),
                }
                writes.push(write("db", "c", action));
            }
            while has_grown && (queue.len() > 5 || queue.iter().map(|(_, bytes)| bytes).sum::<usize>() > 200) {
                queue.remove(0);
            }
            pinned.run(Op::Batch(writes.clone())).unwrap();
            reopened = Replica::on(reopened.state.store().clone());
            reopened.run(Op::Batch(writes)).unwrap();
            pins.push((pinned.state.pin(), Vec::from_iter(queue.iter().map(|(id, _)| id.clone()))));
        }
        for (pin, ids) in &pins {
            prop_assert_eq!(&order_at(&pinned.state, pin), ids);
        }
        prop_assert_eq!(pinned.state.digests(), reopened.state.digests());
        pinned.state.verify().unwrap();
        reopened.run(Op::DeleteCollection { db: database("db"), name: collection("c") }).unwrap();
        reopened.state.verify().unwrap();
    }
}

#[test]
fn the_level_and_the_action_decide_which_writes_fail() {
    for (settings, insert, break_valid, keep_invalid) in [
        ("{}", false, false, false),
        (r#"{"validationLevel":"moderate"}"#, false, false, true),
        (r#"{"validationLevel":"off"}"#, true, true, true),
        (r#"{"validationAction":"warn"}"#, true, true, true),
    ] {
        let mut replica = with_options("{}");
        replica.save("db", "c", "invalid", r#"{"n":0}"#);
        replica.run(alter(r#"{"validator":{"s":{"$not":{"$regex":"x"}},"$expr":{"$gt":["$n",0]}}}"#)).unwrap();
        replica.run(alter(settings)).unwrap();
        let mut replica = Replica::on(replica.state.store().clone());
        replica.save("db", "c", "valid", r#"{"n":1}"#);
        for (action, passes) in [
            (save("new", "{}"), insert),
            (update("valid", r#"{"s":"x"}"#), break_valid),
            (update("invalid", r#"{"n":-1}"#), keep_invalid),
        ] {
            let code = replica.run(Op::Write(write("db", "c", action))).err().map(|error| error.code());
            assert_eq!(code, (!passes).then_some(ErrorCode::ValidationFailed), "{settings}");
        }
    }
}

#[test]
fn a_validator_depends_only_on_the_document_and_the_command() {
    let mut replica = with_options("{}");
    for operand in [r#""$$CLUSTER_TIME""#, r#"{"$rand":{}}"#, r#"{"$r\u0061nd":{}}"#] {
        let error =
            replica.run(alter(&format!(r#"{{"validator":{{"$expr":{{"$lt":["$t",{operand}]}}}}}}"#))).unwrap_err();
        assert!(error.message().starts_with("a validator cannot contain"), "{error}");
    }
}

#[test]
fn now_in_a_validator_is_the_time_of_each_write() {
    let mut replica = with_options("{}");
    replica.run(alter(r#"{"validator":{"$expr":{"$lte":["$t","$$NOW"]}}}"#)).unwrap();

    let mut replica = Replica::on(replica.state.store().clone());
    let insert = || Op::Write(write("db", "c", save("a", r#"{"t":"2024-01-01T00:00:00Z"}"#)));
    replica.now_ms = 1_704_067_199_999;
    assert_eq!(replica.run(insert()).unwrap_err().code(), ErrorCode::ValidationFailed);
    replica.now_ms += 1;
    replica.run(insert()).unwrap();
}

#[test]
fn validators_and_partial_indexes_test_regions() {
    let within = |angle: f64| format!(r#"{{"at":{{"$geoWithin":{{"$centerSphere":[[0,0],{angle}]}}}}}}"#);
    let mut replica = with_options("{}");
    replica.run(alter(&format!(r#"{{"validator":{}}}"#, within(1.0)))).unwrap();

    let index = format!(r#"{{"field":"k","unique":true,"filter":{}}}"#, within(0.1));
    let definition = Box::new(IndexDefinition::parse(index.as_bytes()).unwrap());
    let create = Op::CreateIndex { db: database("db"), col: collection("c"), definition };
    replica.run(create).unwrap();

    let mut replica = Replica::on(replica.state.store().clone());
    let mut insert =
        |id, at: &str| replica.run(Op::Write(write("db", "c", save(id, &format!(r#"{{"k":1,"at":{at}}}"#)))));
    insert("indexed", "[1,1]").unwrap();
    insert("unindexed", "[20,1]").unwrap();
    assert!(insert("twin", r#"{"type":"LineString","coordinates":[[0,0],[2,2]]}"#).unwrap_err().is_duplicate_key());
    assert_eq!(insert("far", "[90,1]").unwrap_err().code(), ErrorCode::ValidationFailed);
    replica.state.verify().unwrap();
}

#[test]
fn a_new_ttl_applies_to_existing_documents_while_the_index_stays_unique() {
    let mut replica = with_options("{}");
    let definition = IndexDefinition::parse(br#"{"name":"t","keys":[["t",1]],"unique":true}"#).unwrap();
    replica
        .run(Op::CreateIndex { db: database("db"), col: collection("c"), definition: Box::new(definition) })
        .unwrap();
    let start = replica.now_ms;
    let aged = |seconds: u64| format!(r#"{{"t":{}}}"#, start - seconds * 1_000);
    for seconds in [0, 50, 150] {
        replica.save("db", "c", &seconds.to_string(), &aged(seconds));
    }
    for (seconds, elapsed, left) in [(100, 0, 2), (1_000, 500, 2), (520, 500, 1)] {
        let index = Some(IndexChange { name: "t".to_owned(), expire_after: Some(seconds), ..IndexChange::default() });
        replica.run(op(CollectionAction::Alter { changes: "{}".to_owned(), index })).unwrap();
        assert!(replica.run(Op::Write(write("db", "c", save("twin", &aged(0))))).unwrap_err().is_duplicate_key());
        replica = Replica { now_ms: start + elapsed * 1_000, ..Replica::on(replica.state.store().clone()) };
        while let Some((collection, index)) = replica.state.builds().pop() {
            replica.run(Op::BuildIndex { collection, index }).unwrap();
        }
        replica.run(Op::Expire).unwrap();
        assert_eq!(replica.state.count(&database("db"), &collection("c")), left, "a TTL of {seconds} s");
    }
    replica.state.verify().unwrap();
}

#[test]
fn a_conversion_fails_after_a_concurrent_change() {
    let (db, col) = (database("db"), collection("c"));
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"t"}"#).unwrap());
    for (meanwhile, converts) in [
        (Op::Write(write("db", "other", save("a", "{}"))), true),
        (Op::Write(write("db", "c", save("a", r#"{"n":2}"#))), false),
        (alter(r#"{"validator":{"n":1}}"#), false),
        (Op::CreateIndex { db: db.clone(), col: col.clone(), definition }, false),
    ] {
        let mut replica = with_options("{}");
        let [_, created_at] = ["c", "copy"].map(|name| replica.save("db", name, "a", r#"{"n":1}"#));
        let digest = replica.state.stats(&db, &col).mark();
        replica.run(meanwhile).unwrap();
        let action = CollectionAction::Convert { from: "copy".into(), created_at, digest, old_options: "{}".into() };
        assert_eq!(replica.run(op(action)).err().map(|error| error.code()), (!converts).then_some(ErrorCode::Conflict));
    }
}
