//! The roles on a database that is dropped and created again.

use bson::doc;
use serde_json::json;

use super::{as_eva, create_user, roles};
use crate::common::{Cluster, Node};
use crate::mongodb::{connect_as, node_with_password};

const READ: &str = "GET /api/count?db=tenant&col=c";

async fn create_tenant(node: &Node) {
    node.post("/api/doc?db=tenant&col=c", "{}").await.ok();
}

async fn notices(node: &Node) -> String {
    node.get("/api/cluster/doctor").await.ok()["notices"].to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drop_and_the_doctor_name_the_users_who_keep_access() {
    let mut node = node_with_password().await;
    create_tenant(&node).await;
    create_user(&node, "eva", "dbAdmin@tenant read@tenant").await;
    create_user(&node, "jörg", "readWrite@tenant owner@tenant").await;
    create_user(&node, "native", "owner@tenant").await;
    assert!(!notices(&node).await.contains("tenant"));

    let http = node.delete("/api/dbs?name=tenant").await.ok();
    assert!(http["warning"].as_str().unwrap().contains(r#"2 users ("eva", "jörg")"#), "{http}");
    create_tenant(&node).await;
    let driver = connect_as(&node, "admin").await.run("tenant", doc! { "dropDatabase": 1 }).await.ok();
    assert_eq!(http["warning"], driver.get_str("warning").unwrap());
    create_tenant(&node).await;
    let text = node.post("/api/command?db=tenant", json!({ "command": "db.dropDatabase()" })).await;
    assert_eq!(text.ok(), json!({ "ok": 1 }));
    assert!(text.header("x-jettra-warning").unwrap().contains(r#""eva", "j\u{f6}rg""#));

    // This user may not list the others.
    let own = as_eva(&node, "DELETE /api/dbs?name=tenant", "").await.ok();
    assert!(own["warning"].as_str().unwrap().contains(r#"2 users ("eva", ...)"#), "{own}");
    assert!(!as_eva(&node, "GET /api/cluster/doctor", "").await.ok().to_string().contains("jörg"));

    create_tenant(&node).await;
    node.put("/api/users?id=jörg", json!({ "password": "another password" })).await.ok();
    node.restart().await;
    node.catch_up().await;
    as_eva(&node, READ, "").await.ok();
    let listed = notices(&node).await;
    assert!(["created again", "eva", "jörg"].iter().all(|part| listed.contains(part)), "{listed}");

    node.put("/api/users?id=eva", json!({ "grant": roles("read@tenant") })).await.ok();
    node.put("/api/users?id=jörg", json!({ "revoke": roles("readWrite@tenant") })).await.ok();
    assert!(!notices(&node).await.contains("tenant"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_setting_makes_a_drop_revoke_every_role_on_its_database() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[1];
    node.put("/api/cluster/settings", json!({ "dropRevokesRoles": 1 })).await.ok();
    create_tenant(node).await;
    create_user(node, "eva", "dbOwner@tenant read@other").await;

    assert_eq!(as_eva(node, "DELETE /api/dbs?name=tenant", "").await.ok(), json!({ "status": "deleted" }));
    create_tenant(node).await;
    for node in &cluster.nodes {
        node.catch_up().await;
        as_eva(node, READ, "").await.error("forbidden");
        as_eva(node, "GET /api/count?db=other&col=c", "").await.ok();
    }
    cluster.digests_agree().await;
}
