//! The warning about roles that outlast their database.

use serde_json::json;

use crate::common::Node;
use crate::queries::run;

#[tokio::test(flavor = "multi_thread")]
async fn a_drop_names_the_remaining_users_on_standard_error() {
    let node = &Node::standalone(json!({})).await;
    let user = json!({ "username": "eva", "password": "long enough", "roles": [{ "role": "read", "db": "shop" }] });
    node.post("/api/users", user).await.ok();

    for command in ["drop db shop", "db.dropDatabase()"] {
        node.post("/api/doc?db=shop&col=c", "{}").await.ok();
        let (code, out, err) = run(node, command).await;
        assert!(code == 0 && err.contains("eva") && !out.contains("eva"), "{command}: {out}{err}");
    }
}
