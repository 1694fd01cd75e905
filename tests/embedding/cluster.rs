//! Several nodes in one process.

use futures_util::future::try_join_all;
use jettra_server::client::ValueModel;
use jettra_server::{Node, NodeBuilder};
use serde_json::{Value, json};

use crate::common::LIMIT;
use crate::isolation::{Resources, assert_free, in_own_process};
use crate::{PASSWORD, SECRET, founder_urls, users};

#[test]
fn standalone_nodes_have_separate_data() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let first = Node::builder(dir.path().join("first")).start().await.unwrap();
        // A start can run as a task.
        let second = tokio::spawn(Node::builder(dir.path().join("second")).start()).await.unwrap().unwrap();
        users(&first).save(&json!({ "_id": "ada" })).await.unwrap();
        tokio::spawn(first.shutdown()).await.unwrap().unwrap();

        users(&second).save(&json!({ "_id": "grace" })).await.unwrap();
        assert_eq!(users(&second).get("ada").await.unwrap(), None);
    });
}

#[test]
fn a_cluster_in_one_process_outlives_the_restart_of_each_member() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        let urls = founder_urls();
        let member = |number: usize| -> NodeBuilder {
            let builder = Node::builder(dir.path().join(number.to_string())).cluster(&urls[number], &urls);
            builder.cluster_secret(SECRET).admin_password(PASSWORD).setting("DrainMs", 50)
        };
        let client_of = |node: &Node| node.client_builder().deadline(LIMIT).build().unwrap();

        let mut nodes = try_join_all((0..3).map(|number| member(number).start())).await.unwrap();
        client_of(&nodes[0]).database("json").create_with_model(ValueModel::Json).await.unwrap();
        client_of(&nodes[0]).database("bson").create_with_model(ValueModel::Bson).await.unwrap();

        // One of them is the leader when it stops.
        for number in 0..3 {
            nodes.remove(0).shutdown().await.unwrap();
            assert_free(&dir.path().join(number.to_string()), &[]);
            for database in ["json", "bson"] {
                let restarts = client_of(&nodes[0]).database(database).collection::<Value>("restarts");
                restarts.save(&json!({ "member": number })).await.unwrap();
            }
            nodes.push(member(number).start().await.unwrap());
        }

        for node in &nodes {
            for database in ["json", "bson"] {
                let restarts = client_of(node).database(database).collection::<Value>("restarts");
                assert_eq!(restarts.count(json!({})).await.unwrap(), 3);
            }
        }
        drop(nodes);
        before.assert_restored().await;
    });
}
