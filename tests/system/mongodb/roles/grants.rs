//! Granting and revoking, and the fate of grants in drops, renames and upgrades.

use bson::{bson, doc};
use futures_util::future::join_all;
use jettra_client::wire::RoleGrant;
use jettra_client::{JettraClient, NewUser, UserUpdate};
use serde_json::{Value, json};

use super::{as_eva, create_user, roles};
use crate::common::Node;
use crate::compatibility::levels::upgrade;
use crate::mongodb::wire::code;
use crate::mongodb::{PASSWORD, add_user, connect_as, contents, insert, node_with_password, old_node_with_driver};

async fn listed(node: &Node, name: &str) -> Value {
    let users = node.get("/api/users").await.ok();
    users.as_array().unwrap().iter().find(|user| user["username"] == name).unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_client_sees_the_lowest_role_and_erases_no_grant() {
    let node = node_with_password().await;
    let all = "clusterMonitor read@reports readWrite@shop";
    create_user(&node, "eva", all).await;
    let mut eva = listed(&node, "eva").await;
    assert_eq!(eva["role"], "reader");
    assert_eq!(eva["allowed_dbs"], json!(["reports", "shop"]));

    let summary = json!({ "role": "reader", "allowed_dbs": ["shop", "reports"], "password": PASSWORD });
    node.put("/api/users?id=eva", summary).await.ok();
    as_eva(&node, "POST /api/logout", json!({ "everywhere": true })).await.ok();
    as_eva(&node, "POST /api/change-password", json!({ "oldPassword": PASSWORD, "newPassword": PASSWORD })).await.ok();
    assert_eq!(listed(&node, "eva").await["roles"], roles(all));

    eva.as_object_mut().unwrap().remove("_id");
    eva["allowed_dbs"] = json!(["shop", "stock"]);
    node.put("/api/users?id=eva", &eva).await.ok();
    let edited = roles("clusterMonitor readWrite@shop reader@stock");
    for invalid in ["king@shop", "read", "backup@shop"] {
        node.put("/api/users?id=eva", json!({ "grant": roles(invalid) })).await.error("bad_request");
    }
    node.put("/api/users?id=eva", json!({ "role": "admin", "roles": [] })).await.error("bad_request");

    node.delete("/api/tokens?id=all").await.ok();
    assert_eq!(as_eva(&node, "GET /api/whoami", "").await.ok()["roles"], edited);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_roles_of_mongodb_outlast_a_drop_and_follow_a_rename() {
    let node = node_with_password().await;
    create_user(&node, "eva", "dbOwner@shop read@store").await;
    add_user(&node, "otto", "owner", "shop").await;
    let mut eva = connect_as(&node, "eva").await;
    eva.run("shop", insert(doc! { "_id": 1 })).await.ok();

    eva.run("shop", doc! { "dropDatabase": 1 }).await.ok();
    eva.run("shop", insert(doc! { "_id": 2 })).await.ok();
    assert_eq!(contents(&mut eva, "shop", "items").await, [doc! { "_id": 2 }]);
    assert_eq!(listed(&node, "otto").await["allowed_dbs"], json!([]));

    node.delete("/api/dbs?name=shop").await.ok();
    as_eva(&node, "POST /api/doc?db=shop&col=items", "{}").await.ok();
    node.post("/api/dbs/rename", json!({ "oldName": "shop", "newName": "store" })).await.ok();
    let status = eva.run("admin", doc! { "connectionStatus": 1 }).await.ok();
    let shown = status.get_document("authInfo").unwrap().get("authenticatedUserRoles");
    assert_eq!(shown, Some(&bson!([{ "role": "dbOwner", "db": "store" }])));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_an_upgrade_leaves_users_exactly_their_permissions() {
    let root = tempfile::tempdir().unwrap();
    let (mut node, mut admin) = old_node_with_driver(root.path()).await;
    admin.run("blog", doc! { "createUser": "eva", "pwd": PASSWORD, "roles": ["dbOwner", "dbAdmin"] }).await.ok();
    upgrade(&mut node).await;
    let mut admin = connect_as(&node, "driver").await;
    let before = json!({ "username": "eva", "role": "owner", "allowed_dbs": ["blog"], "mode": "password" });
    assert_eq!(as_eva(&node, "GET /api/whoami", "").await.ok(), before);

    admin.run("reports", doc! { "grantRolesToUser": "eva", "roles": ["read"] }).await.ok();
    let mut eva = connect_as(&node, "eva").await;
    eva.run("blog", doc! { "dropDatabase": 1 }).await.error(code::UNAUTHORIZED);
    eva.run("blog", insert(doc! {})).await.ok();
    admin.run("blog", doc! { "revokeRolesFromUser": "eva", "roles": ["readWrite"] }).await.ok();
    assert_eq!(as_eva(&node, "GET /api/whoami", "").await.ok()["roles"], roles("read@reports"));
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_grants_all_take_effect() {
    let node = node_with_password().await;
    let admin = JettraClient::builder().url(node.url()).credentials("admin", PASSWORD).build().unwrap();
    let backup = RoleGrant::cluster_wide("backup");
    admin.add_user(&NewUser::new("eva", PASSWORD).roles([backup.clone()])).await.unwrap();

    let grants: Vec<_> = (0..32).map(|n| RoleGrant::on("read", format!("db{n:02}"))).collect();
    let mut updates: Vec<_> = grants.iter().map(|grant| UserUpdate::new().grant(grant.clone())).collect();
    updates.push(UserUpdate::new().revoke(backup));
    for result in join_all(updates.iter().map(|update| admin.update_user("eva", update))).await {
        result.unwrap();
    }
    assert_eq!(admin.accounts().await.unwrap()[1].roles, grants);
}
