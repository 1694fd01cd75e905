//! Gates for limits and costs.

use super::*;
use crate::document::budget::steps::MAX_STEPS;

/// Saves the document `large`, and returns the checks of it that stay just below [`MAX_TOUCHED_BYTES`].
fn checks_up_to_the_limit(replica: &mut Replica) -> Vec<Write> {
    replica.try_save("large", &json!({ "text": "x".repeat(1_000_000) })).unwrap();
    let bytes = replica.body("db", "c", "large").unwrap().len();
    vec![write("db", "c", Action::Check { id: doc_id("large") }); MAX_TOUCHED_BYTES as usize / bytes]
}

/// Saves of documents with 5.9 MB of entries each in an index on `list`. They have expired by an index on `at`.
fn saves_with_many_entries(count: usize) -> Op {
    let body = json!({ "list": Vec::from_iter(0..9_000), "at": 1_000_000_000_000_u64 }).to_string();
    Op::Batch((0..count).map(|n| write("db", "c", save(&format!("{n:0500}"), &body))).collect())
}

#[test]
fn a_batch_could_touch_any_number_of_bytes() {
    let is_applied = around(replay::TRANSACTIONS, |replica| {
        let mut writes = checks_up_to_the_limit(replica);
        writes.push(write("db", "c", update("large", r#"{"n":1}"#)));
        replica.run(Op::Batch(writes)).is_ok()
    });
    assert_eq!(is_applied, [true, false]);
}

#[test]
fn deleted_bytes_did_not_count() {
    let is_applied = around(replay::DELETES, |replica| {
        let mut writes = checks_up_to_the_limit(replica);
        writes.push(write("db", "c", delete("large")));
        replica.run(Op::Batch(writes)).is_ok()
    });
    assert_eq!(is_applied, [true, false]);
}

#[test]
fn stored_results_were_evicted_all_at_once() {
    let is_at_limit = around(replay::REQUESTS, |replica| {
        replica.apply_all(&Vec::from_iter((0..300).map(|n| keyed_save(key(&n.to_string())))));
        replica.run(settings(json!({ "maxRequests": 10 }))).unwrap();

        replica.apply(&keyed_save(key("last"))).result.unwrap();
        replica.count(system::REQUESTS) == 10
    });
    assert_eq!(is_at_limit, [true, false]);
}

#[test]
fn index_entries_did_not_end_a_step_of_expiry() {
    let remaining = around(replay::FAN_OUT, |replica| {
        create_index(replica, r#"{"field":"list"}"#).unwrap();
        create_index(replica, r#"{"field":"at","expireAfterSeconds":0}"#).unwrap();
        replica.run(saves_with_many_entries(4)).unwrap();

        replica.run(Op::Expire).unwrap();
        replica.state.stats(&database("db"), &collection("c")).count
    });
    assert_eq!(remaining, [0, 1]);
}

#[test]
fn an_entry_could_take_any_amount_of_memory() {
    let is_applied = around(replay::ENTRY_MEMORY, |replica| {
        create_index(replica, r#"{"field":"list"}"#).unwrap();
        replica.run(saves_with_many_entries(12)).is_ok()
    });
    assert_eq!(is_applied, [true, false]);
}

#[test]
fn a_write_could_take_any_number_of_steps() {
    let is_applied = around(replay::APPLY_BUDGET, |replica| {
        replica.steps(MAX_STEPS, Op::Write(write("db", "c", save("a", "{}")))).is_ok()
    });
    assert_eq!(is_applied, [true, false]);
}

#[test]
fn the_size_of_a_bson_document_was_that_of_its_text() {
    let is_saved = around(replay::BSON_SIZES, |replica| {
        replica.create_bson_database();
        replica.run(settings(json!({ "maxDocumentBytes": 1_024 }))).unwrap();
        replica.try_save_bson("a", &json!({ "escaped": "\u{1}".repeat(400) })).is_ok()
    });
    assert_eq!(is_saved, [false, true]);
}

#[test]
fn a_restore_had_the_ordinary_limits() {
    let is_loaded = around(replay::RESTORE_LIMITS, |replica| {
        replica.run(settings(json!({ "maxDocumentBytes": 1_024 }))).unwrap();
        let body = json!({ "text": "x".repeat(2_000) }).to_string().into();
        let documents = vec![Document::parse(&body, 1 << 20, ValueModel::Json).unwrap().with_id(doc_id("a")).unwrap()];

        let load = Op::Load { db: database(STAGING), col: collection("c"), documents };
        replica.run_with_head(load, Head { bypasses_validation: true, ..Head::default() }).is_ok()
    });
    assert_eq!(is_loaded, [false, true]);
}

#[test]
fn a_build_measured_every_document() {
    let is_finished = around(replay::ESTIMATED_BUILDS, |replica| {
        // The estimate takes these brackets for nested arrays.
        let body = json!({ "n": 1, "text": "[".repeat(100) }).to_string();
        replica.run(Op::Batch((0..2_000).map(|n| write("db", "c", save(&n.to_string(), &body))).collect())).unwrap();
        create_index(replica, r#"{"field":"n"}"#).unwrap();

        replica.build_step();
        replica.state.builds().is_empty()
    });
    assert_eq!(is_finished, [true, false]);
}

#[test]
fn a_build_step_advanced_one_index() {
    let unfinished = around(replay::SHARED_BUILDS, |replica| {
        replica.save("db", "c", "a", "{}");
        create_index(replica, r#"{"field":"m"}"#).unwrap();
        create_index(replica, r#"{"field":"n"}"#).unwrap();

        replica.build_step();
        replica.state.builds().len()
    });
    assert_eq!(unfinished, [1, 0]);
}

#[test]
fn a_bson_document_had_at_most_10_000_keys() {
    let is_saved = around(replay::INDEX_TYPES, |replica| {
        replica.create_bson_database();
        create_index(replica, r#"{"field":"list","model":"bson"}"#).unwrap();
        replica.try_save_bson("a", &json!({ "list": Vec::from_iter(0..10_001) })).is_ok()
    });
    assert_eq!(is_saved, [false, true]);
}

#[test]
fn an_upsert_rejected_a_long_id() {
    let is_inserted = around(replay::LONG_IDS, |replica| {
        replica.create_bson_database();
        replica.run(bson_upsert(&json!({ "_id": "x".repeat(600) }), r#"{"$set":{"n":1}}"#)).is_ok()
    });
    assert_eq!(is_inserted, [false, true]);
}

#[test]
fn a_decimal_remainder_cost_the_same_for_all_exponents() {
    let costs_more = around(replay::EXTENDED_MODIFY, |replica| {
        replica.create_bson_database();
        let options = json!({ "validator": { "$expr": { "$mod": ["$m", "$n"] } } });
        let create = create_with_options(&options, Some(replica.state.feature_level()));
        replica.run(create).unwrap();

        let [near, far] = ["1E+1000", "1E+6000"].map(|dividend| {
            let body = json!({ "m": { "$numberDecimal": dividend }, "n": { "$numberDecimal": "7E+1000" } });
            replica.steps(0, Op::Write(write("db", "c", Action::Save(bson_document("a", &body))))).unwrap()
        });
        far > near + 4_000
    });
    assert_eq!(costs_more, [false, true]);
}
