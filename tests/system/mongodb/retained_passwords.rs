//! A user's old password stays valid on both ports until it is discarded or expires.

use bson::doc;
use jettra_client::{ErrorCode, JettraClient, PasswordChangeOptions, UserUpdate};
use serde_json::{Value, json};

use super::wire::{Connection, code, in_transaction, session_id};
use super::{PASSWORD, add_user, connect, connect_as, insert, node_with_password, watch};
use crate::common::{Answer, Cluster, LIMIT, Node, SECOND, eventually, free_ports};
use crate::compatibility::levels::{old_node, upgrade};
use crate::requests::{basic, until};

const NEW: &str = "the second password";
const THIRD: &str = "the third password";
const EVA: &str = "/api/users?id=eva";

async fn node_with_eva() -> Node {
    let node = node_with_password().await;
    add_user(&node, "eva", "owner", "*").await;
    node
}

async fn read(node: &Node, authorization: &str) -> Answer {
    node.send(node.anonymous("GET", "/api/dbs").header("authorization", authorization)).await
}

async fn token(node: &Node, password: &str) -> String {
    let login = node.post("/api/login", json!({ "username": "eva", "password": password })).await.ok();
    login["token"].as_str().unwrap().to_owned()
}

async fn logged_in(node: &Node, password: &str) -> Connection {
    let mut connection = connect(node).await;
    connection.login("eva", password).await.unwrap().ok();
    connection
}

/// Asserts that exactly these of the three passwords work, on both ports.
async fn assert_valid(node: &Node, valid: &[&str]) {
    for password in [PASSWORD, NEW, THIRD] {
        let over_http = read(node, &basic("eva", password)).await.status == 200;
        let over_scram = connect(node).await.login("eva", password).await.unwrap().is_ok();
        let expected = valid.contains(&password);
        assert_eq!((over_http, over_scram), (expected, expected), "{password} on {}", node.id);
    }
}

async fn retained(node: &Node) -> Value {
    node.get("/api/users").await.ok()[1]["retained_password"].clone()
}

fn client(node: &Node, user: &str, password: &str) -> JettraClient {
    let builder = JettraClient::builder().url(node.url()).discover(false).credentials(user, password);
    builder.deadline(LIMIT).attempt_timeout(LIMIT).build().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_discard_ends_the_logins_of_the_old_password_and_no_others() {
    let mut node = node_with_eva().await;
    let mut admin = connect_as(&node, "admin").await;
    let mut old = connect_as(&node, "eva").await;
    let old_token = token(&node, PASSWORD).await;
    admin.run("shop", doc! { "create": "items" }).await.ok();
    let session = session_id();
    old.run("shop", in_transaction(insert(doc! {}), &session, 1, true)).await.ok();

    // A repeated change does not displace the old password.
    for _ in 0..2 {
        admin.run("admin", doc! { "updateUser": "eva", "pwd": NEW, "retainOldPassword": true }).await.ok();
    }
    let listed = retained(&node).await;
    assert!(listed["since"].is_u64() && listed["expires"].is_null() && listed["last_used"].is_null(), "{listed}");

    // The transaction continues on a connection with the other password.
    let mut new = logged_in(&node, NEW).await;
    new.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await.ok();
    let new_token = token(&node, NEW).await;
    assert!(retained(&node).await["last_used"].is_null());

    old.run("shop", doc! { "find": "items" }).await.ok();
    until(&node, "/api/users", "the use is listed", |users| users[1]["retained_password"]["last_used"].is_u64()).await;
    let info = admin.run("admin", doc! { "usersInfo": "eva" }).await.ok();
    let user = info.get_array("users").unwrap()[0].as_document().unwrap();
    assert!(user.get_document("retainedPassword").unwrap().get_datetime("lastUsed").is_ok(), "{user}");
    read(&node, &old_token).await.ok();
    assert_valid(&node, &[PASSWORD, NEW]).await;

    // Neither a grant nor a restart ends it.
    node.put(EVA, json!({ "grant": [{ "role": "clusterMonitor" }] })).await.ok();
    node.restart().await;
    node.catch_up().await;
    assert_valid(&node, &[PASSWORD, NEW]).await;
    assert!(retained(&node).await["last_used"].is_u64());

    let mut old = logged_in(&node, PASSWORD).await;
    let mut new = logged_in(&node, NEW).await;
    let later_old_token = token(&node, PASSWORD).await;
    let next_events = watch(&mut new, "items", doc! {}).await;
    new.run("shop", in_transaction(insert(doc! {}), &session, 2, true)).await.ok();
    node.put(EVA, json!({ "discard_old_password": true })).await.ok();

    assert_valid(&node, &[NEW]).await;
    old.run("shop", doc! { "find": "items" }).await.error(code::UNAUTHORIZED);
    for ended in [&old_token, &later_old_token] {
        read(&node, ended).await.error("unauthorized");
    }
    read(&node, &new_token).await.ok();
    new.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 2, false)).await.ok();
    assert_eq!(new.run("shop", next_events).await.batch().1.len(), 1);
    assert!(retained(&node).await.is_null());

    let audit = node.get("/api/audit?action=set_user").await.body;
    assert!(audit.contains("retainedPassword") && !audit.contains("argon2"), "{audit}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proof_counts_as_of_its_arrival_and_not_of_its_challenge() {
    let node = node_with_eva().await;
    let change = async |change: Value| node.put(EVA, change).await.ok();
    let discard = json!({ "discard_old_password": true });

    // The option keeps the earlier logins, of which this is none.
    let mut old = connect(&node).await;
    let retain = change(json!({ "password": NEW, "retain_old_password": true, "keep_connections": true }));
    old.login_after("eva", PASSWORD, retain).await.unwrap().ok();
    old.run("shop", doc! { "find": "items" }).await.ok();

    let mut late = connect(&node).await;
    late.login_after("eva", PASSWORD, change(discard)).await.unwrap().error(code::AUTHENTICATION_FAILED);
    old.run("shop", doc! { "find": "items" }).await.error(code::UNAUTHORIZED);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_other_change_of_the_password_discards_the_retained_one() {
    let node = node_with_eva().await;
    let mut first = connect_as(&node, "eva").await;
    node.put(EVA, json!({ "password": NEW, "retain_old_password": true })).await.ok();
    node.put(EVA, json!({ "password": THIRD, "keep_connections": true })).await.ok();
    assert_valid(&node, &[THIRD]).await;
    first.run("shop", doc! { "find": "items" }).await.ok();

    for password in [PASSWORD, NEW] {
        node.put(EVA, json!({ "password": password, "retain_old_password": true })).await.ok();
    }
    assert_valid(&node, &[PASSWORD, NEW]).await;

    let second = logged_in(&node, PASSWORD).await;
    node.put(EVA, json!({ "password": THIRD })).await.ok();
    assert_valid(&node, &[THIRD]).await;
    for mut ended in [first, second] {
        ended.run("shop", doc! { "find": "items" }).await.error(code::UNAUTHORIZED);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retained_password_expires_with_its_logins() {
    let node = node_with_eva().await;
    let mut old = connect_as(&node, "eva").await;
    let old_token = token(&node, PASSWORD).await;
    let admin = client(&node, "admin", PASSWORD);

    admin.update_user("eva", &UserUpdate::new().password(NEW).retain_old_password_for(3_600 * SECOND)).await.unwrap();
    let listed = admin.accounts().await.unwrap().remove(1).retained_password.unwrap();
    assert_eq!(listed.expires, Some(listed.since + 3_600_000));
    assert_valid(&node, &[PASSWORD, NEW]).await;
    let new_token = token(&node, NEW).await;

    admin.update_user("eva", &UserUpdate::new().password(NEW).retain_old_password_for(SECOND)).await.unwrap();
    until(&node, "/api/users", "the password has expired", |users| users[1]["retained_password"].is_null()).await;
    assert_valid(&node, &[NEW]).await;
    old.run("shop", doc! { "find": "items" }).await.error(code::UNAUTHORIZED);
    read(&node, &old_token).await.error("unauthorized");

    // Only the leader's command removes the login from the list.
    let count = |logins: &Value| logins.as_array().unwrap().iter().filter(|login| login["user"] == "eva").count();
    until(&node, "/api/tokens", "the password is discarded", |logins| count(logins) == 1).await;
    read(&node, &new_token).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn users_rotate_their_own_password_with_the_current_one_only() {
    let node = node_with_eva().await;
    let eva = client(&node, "eva", PASSWORD);
    eva.change_password_with(PASSWORD, NEW, &PasswordChangeOptions::new().retain_old_password()).await.unwrap();
    assert!(eva.own_account().await.unwrap().retained_password.is_some());
    assert_valid(&node, &[PASSWORD, NEW]).await;

    let stale = client(&node, "eva", PASSWORD);
    assert_eq!(stale.change_password(PASSWORD, THIRD).await.unwrap_err().code(), Some(ErrorCode::Forbidden));
    assert_eq!(stale.discard_old_password(PASSWORD).await.unwrap_err().code(), Some(ErrorCode::Forbidden));

    eva.discard_old_password(NEW).await.unwrap();
    assert_valid(&node, &[NEW]).await;

    // A client that has logged in with the retained password does not lock itself out.
    let stale = client(&node, "eva", NEW);
    eva.change_password_with(NEW, THIRD, &PasswordChangeOptions::new().retain_old_password()).await.unwrap();
    stale.discard_old_password(THIRD).await.unwrap();
    assert!(stale.own_account().await.unwrap().retained_password.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn contradictory_options_change_nothing() {
    let node = node_with_eva().await;
    for change in [
        json!({ "retain_old_password": true }),
        json!({ "password": NEW, "retain_for_ms": 0 }),
        json!({ "password": NEW, "retain_for_ms": u64::MAX }),
        json!({ "password": NEW, "retain_for_ms": 1_000, "retain_old_password": false }),
        json!({ "password": NEW, "retain_old_password": true, "discard_old_password": true }),
    ] {
        node.put(EVA, change).await.error("bad_request");
    }
    let misspelled = json!({ "username": "eva", "newPassword": NEW, "retainOldPassword": true });
    node.post("/api/change-password", misspelled).await.error("bad_request");
    node.post("/api/change-password", json!({ "username": "eva" })).await.error("bad_request");
    let new_user = json!({ "username": "ben", "password": NEW, "retain_old_password": true });
    node.post("/api/users", new_user).await.error("bad_request");
    assert_valid(&node, &[PASSWORD]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_retaining_keeps_the_verifier_of_an_earlier_level() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 12).await;
    node.configure("MongoPort", free_ports(1));
    node.restart().await;
    until(&node, "/api/cluster/settings", "verifiers are on", |settings| settings["scramVerifiers"] == 1).await;
    add_user(&node, "eva", "reader", "*").await;

    let change = json!({ "password": NEW, "retain_old_password": true });
    upgrade(&mut node).await;
    node.put(EVA, &change).await.ok();
    for password in [PASSWORD, NEW] {
        logged_in(&node, password).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_discard_is_immediate_on_a_lagging_node_and_works_with_one_down() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let leader = cluster.leader().await;
    let follower = cluster.followers().await[0];
    let node = &cluster.nodes[leader];
    until(node, "/api/cluster/settings", "verifiers are on", |settings| settings["scramVerifiers"] == 1).await;
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    cluster.nodes.iter_mut().for_each(|node| node.authorize(basic("admin", PASSWORD)));

    let node = &cluster.nodes[leader];
    let lagging = &cluster.nodes[follower];
    add_user(node, "eva", "owner", "*").await;
    node.post("/api/dbs", json!({ "name": "shop", "model": "bson" })).await.ok();
    let mut old = connect_as(lagging, "eva").await;
    old.run("shop", insert(doc! {})).await.ok();

    // The node misses both steps, so it takes the old password for the current one.
    lagging.pause();
    node.put(EVA, json!({ "password": NEW, "retain_old_password": true })).await.ok();
    node.put(EVA, json!({ "discard_old_password": true })).await.ok();
    let old_password = basic("eva", PASSWORD);
    let resume = async {
        tokio::time::sleep(SECOND / 5).await;
        lagging.resume();
    };
    let (write, read, ()) = tokio::join!(old.run("shop", insert(doc! {})), read(lagging, &old_password), resume);
    write.error(code::UNAUTHORIZED);
    read.error("unauthorized");

    cluster.nodes[leader].kill();
    let next = cluster.leader_other_than(leader).await;
    let change = json!({ "password": THIRD, "retain_old_password": true });
    eventually(LIMIT, "the password is changed", async || cluster.nodes[next].try_put(EVA, &change).await?.success())
        .await;
    for node in cluster.nodes.iter().filter(|node| node.is_running()) {
        assert_valid(node, &[NEW, THIRD]).await;
        until(node, "/api/users", "the use is listed", |users| users[1]["retained_password"]["last_used"].is_u64())
            .await;
    }

    cluster.nodes[leader].start().await;
    cluster.settled().await;
    assert_valid(&cluster.nodes[leader], &[NEW, THIRD]).await;
    cluster.digests_agree().await;
}
