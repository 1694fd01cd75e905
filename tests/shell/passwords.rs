//! Retaining and discarding an old password.

use serde_json::json;

use crate::common::{Node, process, shell_program};
use crate::program::finish;

const OLD: &str = "the first password";
const NEW: &str = "the second password";

async fn run(node: &Node, user: &str, password: &str, commands: &str) -> (i32, String, String) {
    let mut shell = process::async_command(shell_program());
    shell.args([&node.url(), "-u", user, "--format", "table", "-c", commands]);
    finish(shell.env("JETTRA_PASSWORD", password).env("JETTRA_NEW_PASSWORD", NEW)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_password_is_retained_listed_and_discarded() {
    let node = &Node::standalone(json!({})).await;
    for name in ["eva", "ben"] {
        node.post("/api/users", json!({ "username": name, "password": OLD })).await.ok();
    }
    node.post("/api/change-password", json!({ "newPassword": OLD })).await.ok();
    let succeeds = async |user: &str, password: &str, commands: &str| {
        let (code, out, err) = run(node, user, password, commands).await;
        assert_eq!(code, 0, "{commands}: {out}{err}");
        (out, err)
    };

    succeeds("admin", OLD, "change user eva password retain-old=2h").await;
    succeeds("ben", OLD, "change password retain-old").await;
    let (out, err) = succeeds("admin", OLD, "show users").await;
    assert!(err.contains("show users --retained") && !out.contains("Retained"), "{out}{err}");
    let (out, _) = succeeds("admin", OLD, "show users --retained").await;
    let count_never =
        |name: &str| out.lines().find(|line| line.contains(name)).map(|line| line.matches("never").count());
    assert_eq!((count_never("eva"), count_never("admin")), (Some(1), None), "{out}");
    for (user, password) in [("eva", OLD), ("eva", NEW), ("ben", OLD), ("ben", NEW)] {
        succeeds(user, password, "whoami").await;
    }

    let (_, err) = succeeds("admin", OLD, "change user eva discard-old").await;
    assert!(!err.contains("nothing"), "{err}");
    succeeds("ben", NEW, "change password discard-old").await;
    for user in ["eva", "ben"] {
        assert_ne!(run(node, user, OLD, "whoami").await.0, 0);
        succeeds(user, NEW, "whoami").await;
    }
    let (_, err) = succeeds("admin", OLD, "change user eva discard-old").await;
    assert!(err.contains("nothing was discarded"), "{err}");

    let (code, _, err) = run(node, "admin", OLD, "change user eva password retain-old=soon").await;
    assert!(code != 0 && err.contains("invalid period"), "{err}");
}
