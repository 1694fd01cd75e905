//! SCRAM logins: wrong passwords, throttling, password changes and restores.

use bson::doc;
use serde_json::json;

use super::wire::{Connection, code};
use super::{PASSWORD, add_user, connect, connect_as, node_with_password};
use crate::common::{LIMIT, Node, eventually, run_to_end};

async fn can_read(connection: &mut Connection) -> bool {
    connection.try_run("shop", doc! { "find": "items" }).await.is_ok_and(|reply| reply.is_ok())
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_are_rejected_and_throttled() {
    let node = node_with_password().await;
    let mut established = connect_as(&node, "admin").await;
    let mut messages = Vec::new();
    for user in ["admin", "nobody"] {
        let mut connection = connect(&node).await;
        messages.push(connection.login(user, "guess").await.unwrap().error(code::AUTHENTICATION_FAILED));
        assert!(!can_read(&mut connection).await);
    }
    assert_eq!(messages[0], messages[1], "the error must not reveal which users exist");

    let mut guesses = 1;
    while node.metric::<u64>(r#"jettra_logins_total{result="slowed"}"#).await.unwrap_or(0) == 0 {
        let reply = connect(&node).await.login("admin", "guess").await.unwrap();
        assert!(!reply.is_ok(), "{reply}");
        guesses += 1;
        assert!(guesses < 60, "guesses are not throttled");
    }
    assert!(guesses > 5, "throttled after {guesses} guesses");
    assert!(can_read(&mut established).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_scram_logins_do_not_lock_out_a_recently_correct_password() {
    let node = node_with_password().await;
    for user in ["driver", "browser"] {
        add_user(&node, user, "reader", "*").await;
    }
    connect_as(&node, "driver").await;
    node.post("/api/login", json!({ "username": "browser", "password": PASSWORD })).await.ok();
    for user in ["driver", "browser"] {
        eventually(LIMIT, "wrong passwords are throttled", async || {
            let message =
                connect(&node).await.login(user, "outdated").await.unwrap().error(code::AUTHENTICATION_FAILED);
            if message.contains("too many") { Ok(()) } else { Err(message) }
        })
        .await;
        assert!(can_read(&mut connect_as(&node, user).await).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_with_basic_credentials_stores_a_missing_verifier() {
    let node = node_with_password().await;
    add_user(&node, "eva", "reader", "*").await;
    // In the second round, the password is cached.
    for path in ["/api/whoami", "/api/dbs"] {
        for setting in [0, 1] {
            node.put("/api/cluster/settings", json!({ "scramVerifiers": setting })).await.ok();
        }
        connect(&node).await.login("eva", PASSWORD).await.unwrap().error(code::AUTHENTICATION_FAILED);
        node.send(node.anonymous("GET", path).basic_auth("eva", Some(PASSWORD))).await.ok();
        eventually(LIMIT, "the user can log in with SCRAM", async || {
            let reply = connect(&node).await.login("eva", PASSWORD).await.unwrap();
            if reply.is_ok() { Ok(()) } else { Err(reply.to_string()) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_change_revokes_the_old_password_and_its_connections() {
    let node = node_with_password().await;
    add_user(&node, "eva", "reader", "*").await;
    let mut before = connect_as(&node, "eva").await;
    assert!(can_read(&mut before).await);

    node.put("/api/users?id=eva", json!({ "password": "another password" })).await.ok();
    assert!(!can_read(&mut before).await);
    connect(&node).await.login("eva", PASSWORD).await.unwrap().error(code::AUTHENTICATION_FAILED);
    let mut after = connect(&node).await;
    after.login("eva", "another password").await.unwrap().ok();
    assert!(can_read(&mut after).await);

    node.delete("/api/users?id=eva").await.ok();
    assert!(!can_read(&mut after).await);
    connect(&node).await.login("eva", "another password").await.unwrap().error(code::AUTHENTICATION_FAILED);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_password_revokes_the_connections_of_protected_mode() {
    let node = Node::with_mongo_port().await;
    let mut local = connect(&node).await;
    assert!(can_read(&mut local).await);
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    assert!(!can_read(&mut local).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn users_who_are_restored_from_a_backup_can_log_in() {
    let mut node = node_with_password().await;
    add_user(&node, "eva", "reader", "*").await;
    node.put("/api/users?id=eva", json!({ "grant": [{ "role": "readWrite", "db": "blog" }] })).await.ok();
    let dir = node.dir().to_owned();
    let run = async |arguments: &[&str]| {
        let output = run_to_end(&dir, arguments).await;
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    };
    run(&["backup", "key", "users.key"]).await;
    let public_key = std::fs::read_to_string(dir.join("users.key.pub")).unwrap();
    node.put("/api/cluster/settings", json!({ "backupUsers": public_key.trim() })).await.ok();
    node.configure("BackupDir", dir.join("backups").to_str().unwrap());
    node.restart().await;
    let file = format!("backups/{}", node.post("/api/backup", "").await.ok()["file"].as_str().unwrap());

    node.kill();
    node.wipe();
    run(&["restore", &file, "--data-dir", "data", "--node-id", &node.id, "--users-key", "users.key"]).await;
    node.start().await;
    eventually(LIMIT, "the node is ready", async || match node.try_get("/readyz").await? {
        response if response.status == 200 => Ok(()),
        response => Err(response.body),
    })
    .await;
    assert!(can_read(&mut connect_as(&node, "eva").await).await);
    connect_as(&node, "eva").await.run("blog", super::insert(doc! {})).await.ok();
}
