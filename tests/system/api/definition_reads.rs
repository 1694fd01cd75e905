//! Transactions that use a view, a validator or an index while another client changes it.

use serde_json::json;

use crate::common::Cluster;

const VIEW: &str = "db.createView('v', 'a', [])";
const REDIRECT: &str = "db.runCommand({collMod: 'v', viewOn: 'b', pipeline: []})";
const VALIDATE: &str = "db.runCommand({collMod: 'a', validator: {n: {$gt: 0}}})";
const INDEX: &str = "db.a.createIndex({n: 1})";

/// The setup, the transaction, the concurrent statements, and whether they conflict. A statement after `!` must fail.
type Case = (&'static [&'static str], &'static [&'static str], &'static [&'static str], bool);

const CASES: [Case; 14] = [
    (&[VIEW], &["db.v.find()"], &[REDIRECT], true),
    (&[VIEW], &["SELECT COUNT(*) FROM v"], &["db.v.drop()"], true),
    (&[VIEW, "db.createView('w', 'v', [])"], &["db.w.find()"], &[REDIRECT], true),
    (&[VIEW], &["db.a.aggregate([{$lookup: {from: 'v', pipeline: [], as: 'v'}}])"], &[REDIRECT], true),
    (&[VIEW], &["db.a.aggregate([{$unionWith: 'v'}])"], &[REDIRECT], true),
    (&[], &["db.v.find()"], &[VIEW], true),
    (&[VALIDATE], &["!db.a.insertOne({n: 0})"], &["db.runCommand({collMod: 'a', validator: {}})"], true),
    (&[], &["db.a.insertOne({_id: 'y', n: 0})", "db.a.deleteOne({_id: 'y'})"], &[VALIDATE], true),
    (
        &["db.a.createIndex({t: 'text'})"],
        &["db.a.find({$text: {$search: 'tea'}})"],
        &["db.a.dropIndexes()", "db.a.createIndex({u: 'text'})"],
        true,
    ),
    (&[INDEX], &["db.a.find({n: 10}).hint({n: 1})"], &["db.a.dropIndexes()"], true),
    (&[VIEW], &["db.v.find()"], &["db.v.drop()", VIEW], false),
    (&[VIEW], &["db.a.find()"], &[REDIRECT], false),
    (&[VIEW], &["db.v.find()", "db.a.insertOne({n: 5})"], &[VALIDATE, INDEX], false),
    (&[], &["db.b.find()"], &["db.createCollection('b')"], false),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_definition_conflicts_only_if_it_decided_a_response() {
    let cluster = Cluster::start(3).await;
    let mut wrong = Vec::new();
    for model in ["json", "bson"] {
        for (n, (setup, own, concurrent, conflicts)) in CASES.into_iter().enumerate() {
            let db = format!("{model}{n}");
            let node = &cluster.nodes[n % 3];
            let run = async |statements: &[&str], suffix: &str| {
                for statement in statements {
                    let body = json!({ "command": statement.trim_start_matches('!') });
                    let response = node.post(&format!("/api/command?db={db}{suffix}"), body).await;
                    assert_eq!(
                        response.success().is_err(),
                        statement.starts_with('!'),
                        "{statement}: {}",
                        response.summary()
                    );
                }
            };
            node.post("/api/dbs", json!({ "name": db, "model": model })).await.ok();
            run(&["db.a.insertOne({_id: 'x', n: 10, t: 'tea'})"], "").await;
            run(setup, "").await;

            let tx = cluster.nodes[0].post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
            run(&[own, &["db.orders.insertOne({})"]].concat(), &format!("&tx={tx}")).await;
            run(concurrent, "").await;

            let commit = node.post(&format!("/api/tx/commit?txID={tx}"), "").await;
            if commit.status != if conflicts { 409 } else { 200 } {
                wrong.push(format!("{model}: {own:?} beside {concurrent:?}: {}", commit.status));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    cluster.digests_agree().await;
}
