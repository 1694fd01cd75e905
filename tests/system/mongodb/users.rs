//! The commands for users.

use bson::{bson, doc};

use super::wire::code;
use super::{PASSWORD, connect, connect_as, insert, node_with_password};

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_manages_users_with_the_roles_of_mongodb() {
    let node = node_with_password().await;
    let mut admin = connect_as(&node, "admin").await;
    let create = doc! { "createUser": "eva", "pwd": PASSWORD, "roles": ["read"] };
    admin.run("shop", create.clone()).await.ok();
    admin.run("shop", create).await.error(51_003);
    connect_as(&node, "eva").await.run("shop", insert(doc! {})).await.error(code::UNAUTHORIZED);

    admin.run("shop", doc! { "grantRolesToUser": "eva", "roles": ["readWrite"] }).await.ok();
    let mut eva = connect_as(&node, "eva").await;
    eva.run("shop", insert(doc! {})).await.ok();
    eva.run("other", doc! { "find": "items" }).await.error(code::UNAUTHORIZED);
    for name in ["createUser", "updateUser", "grantRolesToUser", "revokeRolesFromUser"] {
        eva.run("admin", doc! { name: "eva", "roles": ["root"] }).await.error(code::UNAUTHORIZED);
    }
    for name in ["dropUser", "dropAllUsersFromDatabase", "usersInfo", "getCmdLineOpts", "replSetStepDown"] {
        eva.run("admin", doc! { name: "admin" }).await.error(code::UNAUTHORIZED);
    }
    let listed = admin.run("shop", doc! { "usersInfo": 1 }).await.ok();
    assert_eq!(eva.run("shop", doc! { "usersInfo": "eva" }).await.ok().get("users"), listed.get("users"));
    eva.run("shop", doc! { "usersInfo": ["eva", "admin"] }).await.error(code::UNAUTHORIZED);
    let filtered = admin.run("shop", doc! { "usersInfo": { "forAllDBs": true }, "filter": { "user": "eva" } }).await;
    assert_eq!(filtered.ok().get("users"), listed.get("users"));
    let roles: Vec<_> =
        listed.get_array("users").unwrap().iter().map(|user| user.as_document().unwrap().get("roles")).collect();
    assert_eq!(roles, [Some(&bson!([{ "role": "read", "db": "shop" }, { "role": "readWrite", "db": "shop" }]))]);

    admin.run("shop", doc! { "revokeRolesFromUser": "eva", "roles": ["readWrite"] }).await.ok();
    eva.run("shop", doc! { "find": "items" }).await.ok();
    eva.run("shop", insert(doc! {})).await.error(code::UNAUTHORIZED);
    admin.run("shop", doc! { "updateUser": "eva", "pwd": "another long password" }).await.ok();
    connect(&node).await.login("eva", "another long password").await.unwrap().ok();
    admin.run("shop", doc! { "dropUser": "eva" }).await.ok();
    admin.run("shop", doc! { "dropUser": "eva" }).await.error(11);
}
