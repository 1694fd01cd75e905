//! The index and the key that the client reports for a duplicate.

use jettra_client::wire::RoleGrant;
use jettra_client::{BulkOperation, Error, IndexSpec, JettraClient, NewUser, ValueModel};
use serde_json::{Value, json};

use crate::common::Node;

const PASSWORD: &str = "a long secret";
const DATABASES: [(&str, ValueModel); 2] = [("json", ValueModel::Json), ("bson", ValueModel::Bson)];

fn log_in(node: &Node, user: &str) -> JettraClient {
    JettraClient::builder().url(node.url()).credentials(user, PASSWORD).build().unwrap()
}

/// A node with two unique indexes and one document in each value model, and its administrator.
async fn start() -> (Node, JettraClient) {
    let node = Node::standalone(json!({})).await;
    node.post("/api/change-password", json!({"newPassword": PASSWORD})).await.ok();
    let admin = log_in(&node, "admin");

    for (name, model) in DATABASES {
        admin.database(name).create_with_model(model).await.unwrap();
        let users = admin.database(name).collection::<Value>("users");
        users.insert_one(&json!({"_id": "holder", "mail": "a", "team": "red", "nick": "ada"})).await.unwrap();
        users.ensure_index(&IndexSpec::ascending("mail").unique().name("mails")).await.unwrap();
        users.ensure_index(&IndexSpec::ascending("team").then_ascending("nick").unique().name("nicks")).await.unwrap();
    }
    (node, admin)
}

fn index_and_key(error: &Error) -> Value {
    let duplicate = error.duplicate_key().unwrap_or_else(|| panic!("not a duplicate: {error:?}"));
    json!([duplicate.index, duplicate.key])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_duplicate_names_its_index_and_its_key() {
    let (_node, admin) = start().await;

    for (name, model) in DATABASES {
        let users = admin.database(name).collection::<Value>("users");
        let id = if model == ValueModel::Bson { json!({"_id": "holder"}) } else { Value::Null };
        for (document, expected) in [
            (json!({"_id": "b", "mail": "a", "team": "red", "nick": "bo"}), json!(["mails", {"mail": "a"}])),
            (
                json!({"_id": "b", "mail": "b", "team": "red", "nick": "ada"}),
                json!(["nicks", {"team": "red", "nick": "ada"}]),
            ),
            (json!({"_id": "holder", "mail": "b", "team": "red", "nick": "bo"}), json!(["_id", id])),
        ] {
            let errors = [
                users.insert_one(&document).await.unwrap_err(),
                users.insert_many(std::slice::from_ref(&document)).await.unwrap_err(),
                users.bulk_write([BulkOperation::insert_one(&document)]).await.unwrap_err(),
            ];
            for error in &errors {
                assert_eq!(index_and_key(error), expected, "{name}: {error:?}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_not_read_does_not_learn_the_other_document() {
    let (node, admin) = start().await;
    admin.add_user(&NewUser::new("eva", PASSWORD).roles([RoleGrant::cluster_wide("restore")])).await.unwrap();
    let eva = log_in(&node, "eva");

    for (name, model) in DATABASES {
        let users = eva.database(name).collection::<Value>("users");
        // This role inserts only with statements. The route of `insert_one` can also replace a document.
        let document = json!({"_id": "b", "mail": "a", "team": "red", "nick": "bo"});
        let error = users.insert_many(&[document]).await.unwrap_err();

        // As in MongoDB, a `bson` database repeats the caller's own value.
        let key = if model == ValueModel::Bson { json!({"mail": "a"}) } else { Value::Null };
        assert_eq!(index_and_key(&error), json!(["mails", key]), "{name}");
        assert!(!format!("{error:?}").contains("holder"), "{error:?}");
    }
}
