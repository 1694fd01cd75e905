//! Whatever Tab inserts is valid: a node runs the completed statement, and finds the document that it is about.
#![cfg(unix)]

use jettra_client::JettraClient;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::json;

use crate::common::{LIMIT, Node, eventually};
use crate::person::Person;

/// `@` stands for the first letter of the collection and Tab, and `%` for those of the field.
const STATEMENTS: [&str; 9] = [
    "find @ {%: 4711}",
    "find '@ {_parent.%: 4711}",
    "db.@.find({'_list.%: 4711}).lim\t1)",
    "db.getCollection('@.disti\t\"%)",
    "db.@.aggregate([{$grou\t: {_id: \"$%}}])",
    "select * from @ wh\t% = 4711",
    "SELECT * FROM @ _o WHERE _o._parent.% = 4711",
    "FIND IN @ WHERE `% = 4711",
    "aggregate @ [{$match: {_list: {$elemM\t: {%: 4711}}}}]",
];

#[tokio::test(flavor = "multi_thread")]
async fn every_completed_name_is_valid_in_its_position() {
    let node = Node::standalone(json!({})).await;
    let client = JettraClient::builder().urls([node.url()]).build().unwrap();
    let mut person = Person::at_prompt(&node.url(), &[]);
    person.runs("format ndjson");

    // No method of `db` starts like these collections, so that one Tab completes them.
    let collection = prop_oneof![3 => "[oéz7][a-c ._'\"`(;-]{0,4}[a-z]", 1 => "from|order|table|where|top|null|or"];
    let field = prop_oneof![3 => "[a-zé7][ -\\-/-~東]{0,5}", 1 => "group|select|null|desc|user|date|all|count|end|key"];
    let cases = prop::collection::vec((collection, field), 12).new_tree(&mut TestRunner::default()).unwrap().current();

    for (number, (collection, field)) in cases.iter().enumerate() {
        let database = format!("d{number}");
        person.runs(&format!("create db {database} --model bson; use {database}"));
        let document = json!({field: 4711, "_id": 1, "_parent": {field: 4711}, "_list": [{field: 4711}]});
        client.save_document(&database, collection, document.to_string()).await.unwrap();

        let begun = |name: &str| format!("{}\t", name.chars().next().unwrap());
        for statement in STATEMENTS {
            let keys = statement.replace('@', &begun(collection)).replace('%', &begun(field));
            // Tab does not wait long for a busy node.
            eventually(LIMIT, &format!("{keys:?} for {collection:?} and {field:?}"), async || {
                let line = person.completes(&keys);
                std::fs::write(person.directory.path().join("line"), &line).unwrap();
                let output = person.runs("source line");
                if output.contains("4711") && !output.contains("error") {
                    Ok(())
                } else {
                    Err(format!("{line}\n{output}"))
                }
            })
            .await;
        }
    }
}
