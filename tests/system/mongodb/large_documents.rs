//! An update whose work is linear logs its operand in one entry, however large its document is.

use bson::{Document, doc};
use serde_json::json;

use super::connect;
use super::single_updates::{create_databases, write};
use super::wire::{Connection, in_transaction, retryable, session_id};
use crate::common::Node;

/// The log that an update may take in addition to its own text.
const OVERHEAD_BYTES: u64 = 1_024;
/// An entry of a background task can fall into a measurement.
const ATTEMPTS: u32 = 3;

/// A node whose collection `c` has the document `a` of 2 MB, with the array `items` before the counter `n`.
struct Fixture {
    node: Node,
    connection: Connection,
    /// Differs for each update, so that each changes the document.
    number: i32,
}

impl Fixture {
    async fn new(db: &str) -> Fixture {
        let node = Node::with_mongo_port().await;
        let mut connection = connect(&node).await;
        create_databases(&node).await;

        let items: Vec<_> = (0..20_000).map(|k| doc! { "k": k, "by": "ann", "text": "x".repeat(70) }).collect();
        write(&mut connection, db, doc! { "insert": "c", "documents": [{ "_id": "a", "items": items, "n": 0 }] }).await;
        Fixture { node, connection, number: 100 }
    }

    /// The entries and the bytes of the log.
    async fn log(&self) -> [u64; 2] {
        let entries = self.node.metric("jettra_raft_last_index").await.unwrap();
        [entries, self.node.metric("jettra_log_disk_bytes").await.unwrap()]
    }

    /// `update` takes a number, and returns the length of its request.
    async fn check(&mut self, name: &str, mut update: impl AsyncFnMut(&mut Fixture, i32) -> usize) {
        let mut measured = Vec::new();
        for _ in 0..ATTEMPTS {
            self.number += 1;
            let number = self.number;
            let before = self.log().await;
            let limit = update(self, number).await as u64 + OVERHEAD_BYTES;
            let after = self.log().await;

            let entries = after[0] - before[0];
            let bytes = after[1].checked_sub(before[1]);
            if entries == 1 && bytes.is_some_and(|bytes| (1..=limit).contains(&bytes)) {
                return;
            }
            measured.push((entries, bytes));
        }
        panic!("{name:.200} took these entries and bytes: {measured:?}");
    }

    /// `@` in a statement stands for the number.
    async fn check_statements(&mut self, db: &str, statements: &[String]) {
        let path = format!("/api/command?db={db}");
        for statement in statements {
            let run = async |fixture: &mut Fixture, number: i32| {
                let command = statement.replace('@', &number.to_string());
                fixture.node.post(&path, json!({ "command": command })).await.ok();
                command.len()
            };
            self.check(statement, run).await;
        }
    }
}

fn update_one(arguments: &str) -> String {
    format!(r#"db.c.updateOne({{"_id":"a"}},{arguments})"#)
}

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

async fn check_operators(db: &str) {
    let text = "y".repeat(3_900);
    let numbers = list(600, |n| (5_000 + n).to_string());
    let counters = list(400, |n| format!(r#""f{n}":1"#));

    let statements = [
        update_one(&format!(r#"{{"$push":{{"items":{{"k":-@,"text":"{text}"}}}}}}"#)),
        update_one(&format!(r#"{{"$push":{{"items":{{"$each":["{text}"],"$position":0,"$slice":20000}}}}}}"#)),
        update_one(&format!(r#"{{"$addToSet":{{"items":{{"$each":[@,{numbers}]}}}}}}"#)),
        update_one(&format!(r#"{{"$pull":{{"items":{{"k":{{"$in":[@,{numbers}]}}}}}}}}"#)),
        update_one(&format!(r#"{{"$inc":{{{counters}}}}}"#)),
        update_one(&format!(r#"{{"$set":{{"items.$[e].text":"@{text}"}}}},{{"arrayFilters":[{{"e.k":@}}]}}"#)),
        format!(r#"db.c.updateOne({{"_id":"a","items.k":@}},{{"$set":{{"items.$.text":"@{text}"}}}})"#),
    ];
    Fixture::new(db).await.check_statements(db, &statements).await;
}

async fn check_expressions(db: &str) {
    let sums = list(100, |n| format!(r#""s{n}":{{"$add":["$n",@]}}"#));
    let marked = r#"{"$cond":[{"$eq":["$$this.k",@]},{"$mergeObjects":["$$this",{"seen":true}]},"$$this"]}"#;
    let assignments = list(8, |n| format!("t{n} = n + @"));

    let statements = [
        update_one(&format!(r#"[{{"$set":{{{sums}}}}}]"#)),
        update_one(r#"[{"$set":{"items":{"$slice":[{"$concatArrays":["$items",[{"k":-@}]]},-20000]}}}]"#),
        update_one(&format!(r#"[{{"$set":{{"items":{{"$map":{{"input":"$items","in":{marked}}}}}}}}}]"#)),
        format!("UPDATE c SET {assignments} WHERE _id = 'a' AND n + 1 > n RETURNING n, t0"),
        r#"db.c.updateMany({"n":0},{"$push":{"items":{"$each":[{"k":-@}],"$sort":{"k":1}}}})"#.to_owned(),
    ];
    Fixture::new(db).await.check_statements(db, &statements).await;
}

async fn check_drivers(db: &str) {
    let mut fixture = Fixture::new(db).await;
    let session = session_id();
    let push = |number: i32| doc! { "$push": { "items": { "k": -number, "text": "y".repeat(3_900) } } };
    let update = |number| doc! { "update": "c", "updates": [{ "q": { "_id": "a" }, "u": push(number) }] };
    let length = |command: &Document| command.to_string().len();

    let find_and_modify = async |fixture: &mut Fixture, number: i32| {
        let command =
            doc! { "findAndModify": "c", "query": { "_id": "a" }, "update": push(number), "fields": { "n": 1 } };
        write(&mut fixture.connection, db, retryable(command.clone(), &session, number.into())).await;
        length(&command)
    };
    fixture.check("findAndModify", find_and_modify).await;

    let bulk = async |fixture: &mut Fixture, number: i32| {
        let other = doc! { "q": { "_id": "b" }, "u": { "$inc": { "n": 1 } }, "upsert": true };
        let command = doc! { "update": "c", "updates": [other, { "q": { "_id": "a" }, "u": push(number) }] };
        let reply = write(&mut fixture.connection, db, command.clone()).await;
        assert_eq!(reply.get_i32("n").unwrap(), 2);
        length(&command)
    };
    fixture.check("a bulk write", bulk).await;

    for reads_first in [false, true] {
        let transaction = async |fixture: &mut Fixture, number: i32| {
            let part = |command, is_first| in_transaction(command, &session, number.into(), is_first);
            let connection = &mut fixture.connection;
            if reads_first {
                write(connection, db, part(doc! { "find": "c", "filter": { "_id": "a" } }, true)).await;
            }
            let reply = write(connection, db, part(update(number), !reads_first)).await;
            assert_eq!(reply.get_i32("nModified").unwrap(), 1);
            write(connection, "admin", part(doc! { "commitTransaction": 1 }, false)).await;
            length(&update(number))
        };
        fixture.check("a transaction", transaction).await;
    }
}

#[tokio::test]
async fn operators_on_a_large_json_document_log_only_their_operands() {
    check_operators("json").await;
}

#[tokio::test]
async fn operators_on_a_large_bson_document_log_only_their_operands() {
    check_operators("bson").await;
}

#[tokio::test]
async fn expressions_on_a_large_json_document_log_only_their_text() {
    check_expressions("json").await;
}

#[tokio::test]
async fn expressions_on_a_large_bson_document_log_only_their_text() {
    check_expressions("bson").await;
}

#[tokio::test]
async fn commands_of_drivers_on_a_large_json_document_log_only_their_operands() {
    check_drivers("json").await;
}

#[tokio::test]
async fn commands_of_drivers_on_a_large_bson_document_log_only_their_operands() {
    check_drivers("bson").await;
}
