//! Claims through an index that has further keys after those of the sort, as the job scheduler Agenda creates it.

use bson::{Bson, Document, doc};
use futures_util::future::join_all;

use super::connect;
use super::single_updates::{contend, create_databases, write};
use super::wire::{Connection, integer};
use crate::common::Node;
use crate::common::contention::{leases, run};

const NOW: i32 = 10_000;
const LOCK_DEADLINE: i32 = 5_000;

fn available() -> Document {
    let due = doc! { "lockedAt": { "$eq": null }, "nextRunAt": { "$lte": NOW } };
    doc! { "name": "mail", "disabled": { "$ne": true }, "$or": [due, { "lockedAt": { "$lte": LOCK_DEADLINE } }] }
}

/// Ids are not in the order of insertion, and neither is in the order of the index.
fn job(n: i32) -> Document {
    let (next_run, locked): (Option<i32>, Option<i32>) = match n {
        // Finished, running, and abandoned while running.
        0..1_200 => (None, None),
        1_200..1_240 => (None, Some(NOW + n)),
        1_240..1_243 => (None, Some(LOCK_DEADLINE - n)),
        // Locked in advance, and in the future.
        1_243..1_600 => (Some(n - 1_000), Some(NOW)),
        1_600..1_900 => (Some(NOW + n), None),
        // Due in small runs, some of them abandoned, and then in one long run.
        1_900..2_300 => (Some(n / 10 * 10), (n % 4 == 0).then_some(LOCK_DEADLINE - n)),
        _ => (Some(1_930), None),
    };

    let id = format!("{:04}", n * 7_919 % 10_000);
    let mut job = doc! { "_id": id, "name": "mail", "nextRunAt": next_run, "priority": n % 2, "lockedAt": locked };
    if n % 5 < 2 {
        job.insert("disabled", n % 5 == 0);
    }
    job
}

async fn create_queue(connection: &mut Connection, db: &str, options: Document) {
    let mut create = doc! { "create": "jobs" };
    create.extend(options);
    let key = doc! { "name": 1, "nextRunAt": 1, "priority": -1, "lockedAt": 1, "disabled": 1 };

    write(connection, db, create).await;
    write(connection, db, doc! { "createIndexes": "jobs", "indexes": [{ "key": key, "name": "queue" }] }).await;
    write(connection, db, doc! { "insert": "jobs", "documents": Vec::from_iter((0..2_700).map(job)) }).await;
}

fn id(job: &Bson) -> String {
    job.as_document().unwrap().get_str("_id").unwrap().to_owned()
}

async fn first_jobs(connection: &mut Connection, db: &str, sort: &Document, hint: Bson) -> Vec<String> {
    let find = doc! { "find": "jobs", "filter": available(), "sort": sort, "limit": 60, "hint": hint };
    let reply = connection.run(db, find).await.ok();
    reply.get_document("cursor").unwrap().get_array("firstBatch").unwrap().iter().map(id).collect()
}

/// Claims jobs one by one and then concurrently, and compares them with a sort of the whole collection.
async fn check_claims(node: &Node, db: &str, sort: Document) {
    let connection = &mut connect(node).await;
    let mut expected = first_jobs(connection, db, &sort, doc! { "$natural": 1 }.into()).await;
    assert_eq!(first_jobs(connection, db, &sort, "queue".into()).await, expected, "{db} {sort}");

    let lock = doc! { "$set": { "lockedAt": NOW } };
    let claim = doc! { "findAndModify": "jobs", "query": available(), "sort": &sort, "update": lock };
    for next in expected.drain(..12) {
        assert_eq!(id(write(connection, db, claim.clone()).await.get("value").unwrap()), next, "{db} {sort}");
    }

    let replies = contend(node, db, |_| claim.clone()).await;
    let mut claimed = Vec::from_iter(replies.iter().map(|reply| id(reply.get("value").unwrap())));
    expected.truncate(claimed.len());
    expected.sort();
    claimed.sort();
    assert_eq!(claimed, expected, "{db} {sort}");
}

#[tokio::test(flavor = "multi_thread")]
async fn claims_with_the_index_of_agenda_take_one_entry_and_skip_finished_jobs() {
    let node = Node::with_mongo_port().await;
    let connection = &mut connect(&node).await;
    create_databases(&node).await;
    let sort = doc! { "nextRunAt": 1, "priority": -1 };

    for (db, keeps_order) in [("json", false), ("bson", false), ("ordered", true)] {
        create_queue(connection, db, doc! { "insertionOrder": keeps_order }).await;

        let find = doc! { "find": "jobs", "filter": available(), "sort": &sort, "limit": 5 };
        let reply = connection.run(db, doc! { "explain": find, "verbosity": "executionStats" }).await.ok();
        let examined = |name| reply.get_document("executionStats").unwrap().get(name).and_then(integer).unwrap();
        assert!(examined("totalDocsExamined") <= 10 && examined("totalKeysExamined") < 600, "{reply}");

        // The step budget does not suffice to read the finished jobs, so one entry shows that `apply` skips them.
        check_claims(&node, db, sort.clone()).await;
        check_claims(&node, db, doc! { "nextRunAt": 1 }).await;
        check_claims(&node, db, doc! { "nextRunAt": -1, "priority": 1 }).await;
        check_claims(&node, db, doc! { "nextRunAt": -1, "priority": -1 }).await;
        check_claims(&node, db, doc! { "nextRunAt": -1, "_id": 1 }).await;
        check_claims(&node, db, doc! { "nextRunAt": -1, "_id": -1 }).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn claims_do_not_queue_when_jobs_appear_in_a_queue_that_looked_empty() {
    let node = Node::with_mongo_port().await;
    let connection = &mut connect(&node).await;
    create_queue(connection, "db", doc! {}).await;
    write(connection, "db", doc! { "delete": "jobs", "deletes": [{ "q": available(), "limit": 0 }] }).await;

    // The workers pass one job around, so it often appears between the plan of a claim and its search.
    let only = doc! { "_id": "only", "name": "mail", "nextRunAt": 1 };
    write(connection, "db", doc! { "insert": "jobs", "documents": [only] }).await;
    let lock = doc! { "$set": { "lockedAt": NOW } };
    let claim = doc! { "findAndModify": "jobs", "query": available(), "sort": { "nextRunAt": 1 }, "update": lock };
    let unlock =
        doc! { "update": "jobs", "updates": [{ "q": { "_id": "only" }, "u": { "$set": { "lockedAt": null } } }] };

    let worker = async |_| {
        let connection = &mut connect(&node).await;
        for _ in 0..12 {
            if write(connection, "db", claim.clone()).await.get_document("value").is_ok() {
                assert_eq!(write(connection, "db", unlock.clone()).await.get("nModified").and_then(integer), Some(1));
            }
        }
    };
    join_all((0..8).map(worker)).await;
    assert_eq!(leases([&node], "granted").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_takes_the_lowest_id_among_equal_sort_keys() {
    let node = Node::standalone(serde_json::json!({})).await;
    let jobs = Vec::from_iter((100..1_200).map(|n| format!("{{_id: 'job{n}', at: {}, other: {}}}", n / 4, -n)));
    run(&node, None, "db.jobs.createIndex({at: 1, other: 1})").await.ok();
    run(&node, None, &format!("db.jobs.insertMany([{}])", jobs.join(","))).await.ok();

    let claimed = run(&node, None, "db.jobs.findOneAndDelete({at: {$gt: 30}}, {sort: {at: 1}})").await.ok();
    assert!(claimed.to_string().contains("job124"), "{claimed}");
}
