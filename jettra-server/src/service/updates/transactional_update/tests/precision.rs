//! Which concurrent writes a transaction tolerates. Serializability alone would allow every commit to conflict.

use super::*;
use crate::document::IdentifiedDocument;

const VIEW: &str = r#"db.c.updateMany({}, {$inc: {views: 1, "o.views": 1}})"#;
const SELL: &str = r#"db.c.updateOne({_id: "a"}, {$inc: {stock: -1}})"#;
const APPEND: &str = r#"db.c.insertOne({_id: "z", tenant: 1, user: 9, mail: "zoe"})"#;

fn replica(model: ValueModel) -> Replica {
    let mut replica = Replica::new(model);
    replica.execute("db.c.createIndex({tenant: 1})");
    replica.execute(
        r#"db.c.insertMany([
            {_id: "a", tenant: 1, user: 0, mail: "ann", stock: 9, views: 0, o: {views: 0, n: 0}, t: [1, 2]},
            {_id: "b", tenant: 1, user: 1, mail: "bob", stock: 9, views: 0, o: {views: 0, n: 0}, t: [3]}])"#,
    );
    replica
}

/// Commits `own` after `other` has run concurrently.
fn race(replica: &mut Replica, own: &str, other: &str) -> Result<()> {
    let transaction = replica.begin();
    for statement in own.split(" ; ").chain(["db.log.insertOne({})"]) {
        replica.run(&transaction, statement).unwrap();
    }
    other.split(" ; ").for_each(|statement| drop(replica.execute(statement)));
    replica.commit(&transaction)
}

#[test]
fn a_write_that_changes_no_result_is_not_a_conflict() {
    let cases = [
        (r#"db.c.updateOne({_id: "a", stock: {$gt: 0}}, {$inc: {stock: -1}})"#, VIEW),
        (SELL, SELL),
        ("UPDATE c SET stock = stock - 1 WHERE _id = 'a' RETURNING mail", SELL),
        (r#"PATCH a {"o":{"n":1}}"#, VIEW),
        (r#"db.c.updateOne({t: 2}, {$set: {"t.$": 5}, $currentDate: {at: true}})"#, VIEW),
        (r#"db.c.updateMany({}, {$inc: {"t.$[]": 1}})"#, VIEW),
        ("db.c.findOneAndUpdate({tenant: 1}, {$set: {tenant: 2}})", APPEND),
        ("db.c.findOneAndDelete({tenant: 1}, {sort: {user: 1}})", APPEND),
        ("db.c.findOneAndUpdate({user: 0}, {$inc: {views: 1}}, {projection: {mail: 1}})", VIEW),
        ("db.c.updateOne({tenant: 1, user: 1}, {$set: {stock: 0}})", SELL),
        (r#"db.c.find({mail: "eve"}) ; db.c.insertOne({mail: "eve"})"#, APPEND),
        (r#"db.c.aggregate([{$match: {mail: "eve"}}, {$limit: 1}])"#, APPEND),
        (r#"db.c.find({mail: "ANN"}).collation({locale: "en", strength: 2})"#, APPEND),
        (r#"db.c.find({$expr: {$lt: ["$user", "$tenant"]}})"#, APPEND),
        (r#"db.c.find({$or: [{user: 0}, {user: {$in: [1, 2]}}]}, {views: 0, "o.views": 0})"#, VIEW),
        (r#"db.c.aggregate([{$group: {_id: "$tenant", n: {$sum: "$stock"}}}])"#, VIEW),
        ("UPDATE c SET stock = 0 WHERE tenant = 1 AND user BETWEEN 1 AND 5", SELL),
        (r#"db.c.find({$or: [{tenant: 1, user: 0}, {tenant: 2}], $comment: "x"}, {mail: 1})"#, VIEW),
        (r#"db.c.find({tenant: 1, $comment: "x"}, {mail: 1})"#, VIEW),
        ("SELECT mail FROM c WHERE stock > 1 ORDER BY user", VIEW),
        ("db.c.countDocuments({}) ; db.c.countDocuments({tenant: 1})", VIEW),
    ];
    for model in MODELS {
        for (own, other) in cases {
            let result = race(&mut replica(model), own, other);
            assert!(result.is_ok(), "{own} in {model:?}: {result:?}");
        }
    }
}

#[test]
fn an_assigned_field_and_a_whole_document_conflict_with_concurrent_changes() {
    let cases = [
        (r#"db.c.updateOne({_id: "a"}, {$set: {stock: 0}})"#, SELL),
        (r#"db.c.updateOne({_id: "a"}, {$unset: {o: 1}})"#, VIEW),
        (r#"PATCH a {"stock":0}"#, SELL),
        ("UPDATE c SET stock = views + 1 WHERE _id = 'a'", SELL),
        (r#"db.c.updateOne({_id: "a"}, {$inc: {"t.$[]": 1}})"#, "db.c.updateMany({}, {$push: {t: 0}})"),
        (r#"db.c.deleteOne({_id: "a"})"#, SELL),
        ("db.c.find({user: 0})", r#"PATCH a {"user":0}"#),
    ];
    for model in MODELS {
        for (own, other) in cases {
            let error = race(&mut replica(model), own, other).unwrap_err();
            let id = DocumentId::of_text("a", model).unwrap();
            assert_eq!(error.detail("lost_to").unwrap()["id"], id.as_str(), "{own} in {model:?}");
        }
    }
}

#[test]
fn the_sale_in_the_guide_commits_unless_it_read_a_changed_value() {
    let cases = [
        (r#"db.c.find({_id: "a"}, {stock: 1})"#, VIEW, true),
        (r#"db.c.find({_id: "a"}, {stock: 1})"#, SELL, false),
        (r#"db.c.find({_id: "a"})"#, VIEW, false),
    ];
    for (read, other, commits) in cases {
        let result = race(&mut replica(ValueModel::Bson), &format!("{read} ; {SELL}"), other);
        assert_eq!(result.is_ok(), commits, "{read} against {other}");
    }
}

#[test]
fn a_conflict_names_further_changed_documents() {
    let error = race(&mut replica(ValueModel::Json), "db.c.find({}, {views: 1})", VIEW).unwrap_err();
    assert_eq!(error.detail("lost_to").unwrap()["id"], "a");
    assert_eq!(error.detail("also_lost_to").unwrap()[0]["id"], "b");
}

#[test]
fn a_query_conflicts_with_a_dropped_collection_and_with_a_new_collation() {
    let create = r#"db.createCollection("d", {collation: {locale: "en", strength: 2}}) ; db.d.insertOne({s: "A"})"#;
    for (own, other) in [(SELL, "db.c.drop()"), (r#"db.d.find({s: "a"})"#, create)] {
        assert!(is_conflict(&race(&mut replica(ValueModel::Bson), own, other).unwrap_err()), "{own}");
    }
}

#[test]
fn queries_beyond_the_limit_are_validated_by_their_ranges() {
    let lookups = |condition: &str| {
        let lookup = |n: u32| format!("db.c.find({{user: {}}})", condition.replace('#', &n.to_string()));
        (100..200).map(lookup).collect::<Vec<_>>().join(" ; ")
    };
    let run = |condition, other| race(&mut replica(ValueModel::Json), &lookups(condition), other);

    assert!(run("#", APPEND).is_ok());
    for condition in ["#", "{$gte: #, $lte: #}"] {
        assert!(is_conflict(&run(condition, "db.c.insertOne({user: 199.0})").unwrap_err()), "{condition}");
    }
}

fn load(replica: &mut Replica, collection: &str, count: u32) {
    let document = |n: u32| IdentifiedDocument {
        id: DocumentId::parse(&n.to_string()).unwrap(),
        json: format!(r#"{{"_id":"{n}"}}"#).into(),
    };
    let col = CollectionName::parse(collection).unwrap();
    let save = |n| Write { db: db(), col: col.clone(), action: Action::Save(document(n)), condition: None };
    replica.apply(Op::Commit { since: 0, reads: Vec::new(), writes: (0..count).map(save).collect() }, false).unwrap();
}

#[test]
fn a_scan_with_too_many_matches_depends_on_its_collection() {
    let mut replica = replica(ValueModel::Json);
    load(&mut replica, "c", 10_000);

    let own = format!("{SELL} ; db.c.find({{}}, {{user: 1}})");
    assert!(is_conflict(&race(&mut replica, &own, r#"db.c.deleteOne({_id: "b"})"#).unwrap_err()));
    race(&mut replica, &own, "db.d.insertOne({})").unwrap();
    assert_eq!(replica.execute(r#"db.c.find({_id: "a"}, {stock: 1, _id: 0})"#), r#"{"stock":8}"#);
}

#[test]
fn changes_to_other_collections_do_not_count_against_a_commit() {
    let mut replica = replica(ValueModel::Json);
    let transaction = replica.begin();
    replica.run(&transaction, "db.c.updateMany({user: 0}, {$set: {stock: 0}})").unwrap();

    load(&mut replica, "other", 50_001);
    replica.execute(APPEND);
    replica.commit(&transaction).unwrap();
}
