//! Credentials in protected mode, on public routes, and in error messages.

use serde_json::json;

use crate::common::{Answer, Node};
use crate::requests::basic;

const PASSWORD: &str = "long enough";

async fn send(node: &Node, authorization: &str, method: &str, path: &str) -> Answer {
    node.send(node.anonymous(method, path).header("Authorization", authorization).body("{}")).await
}

async fn with_reader() -> Node {
    let node = Node::standalone(json!({})).await;
    node.post("/api/users", json!({ "username": "rita", "password": PASSWORD, "allowed_dbs": ["shop"] })).await.ok();
    node
}

async fn set_admin_password(node: &mut Node) {
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    node.authorize(basic("admin", PASSWORD));
}

#[tokio::test(flavor = "multi_thread")]
async fn valid_credentials_select_their_user_in_protected_mode() {
    let node = with_reader().await;
    let login = node.post("/api/login", json!({ "username": "rita", "password": PASSWORD })).await.ok();
    assert_eq!(login["role"], "reader");
    for header in [&basic("rita", PASSWORD), login["token"].as_str().unwrap()] {
        let user = send(&node, header, "GET", "/api/whoami").await.ok();
        assert_eq!(user, json!({ "username": "rita", "role": "reader", "allowed_dbs": ["shop"], "mode": "protected" }));
        send(&node, header, "GET", "/api/count?db=shop&col=users").await.ok();
        send(&node, header, "GET", "/api/count?db=other&col=users").await.error("forbidden");
        send(&node, header, "POST", "/api/doc?db=shop&col=users").await.error("forbidden");
    }
    // Any other credentials still mean the administrator.
    for header in [&basic("admin", "any"), &basic("nobody", "any"), &basic("rita", "wrong"), "Bearer x.y", "Digest"] {
        assert_eq!(send(&node, header, "GET", "/api/whoami").await.ok()["role"], "admin", "{header}");
    }
    let proxied = node.anonymous("GET", "/api/whoami").header("X-Forwarded-For", "192.0.2.1");
    node.send(proxied.header("Authorization", basic("rita", PASSWORD))).await.error("forbidden");
}

#[tokio::test(flavor = "multi_thread")]
async fn public_routes_identify_the_node_only_to_an_authorized_caller() {
    let mut node = with_reader().await;
    let assert_identified = async |node: &Node, expected: bool| {
        for path in ["/livez", "/readyz", "/", "/api/openapi.json"] {
            let response = node.get(path).await;
            for name in ["x-jettra-node", "x-jettra-role", "x-jettra-leader", "x-jettra-index"] {
                assert_eq!((response.status, response.header(name).is_some()), (200, expected), "{name} of {path}");
            }
        }
    };
    assert_identified(&node, true).await;
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    assert_identified(&node, false).await;
    node.authorize(basic("rita", "wrong"));
    assert_identified(&node, false).await;
    node.authorize(basic("rita", PASSWORD));
    assert_identified(&node, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_guesses_do_not_throttle_a_correct_password_after_its_user_changed() {
    let mut node = with_reader().await;
    set_admin_password(&mut node).await;
    let rita = basic("rita", PASSWORD);
    send(&node, &rita, "GET", "/api/whoami").await.ok();
    for (method, path, body) in [
        ("DELETE", "/api/tokens?id=all", ""),
        ("PUT", "/api/users?id=rita", r#"{"allowed_dbs":["*"]}"#),
        ("PUT", "/api/users?id=rita", r#"{"role":"owner"}"#),
    ] {
        node.send(node.request(method, path).body(body)).await.ok();
        let mut guesses = 0;
        while send(&node, &basic("rita", "a guess"), "GET", "/api/whoami").await.status != 429 {
            guesses += 1;
            assert!(guesses < 40, "guesses are never throttled");
        }
        send(&node, &rita, "GET", "/api/whoami").await.ok();
    }
    node.put("/api/users?id=rita", json!({ "password": "another one" })).await.ok();
    assert_ne!(send(&node, &rita, "GET", "/api/whoami").await.status, 200, "the old password is forgotten");
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_about_a_body_do_not_echo_a_password_or_give_useless_advice() {
    let node = Node::standalone(json!({})).await;
    for (path, body) in [
        ("/api/login", r#"{"username":"admin","password":47114711}"#),
        ("/api/login", r#"{"username":"admin","password":4711.4711}"#),
        ("/api/login", r#""admin:47114711, expected x""#),
        ("/api/users", r#"{"username":"rita","password":47114711}"#),
        ("/api/change-password", r#"{"newPassword":47114711}"#),
    ] {
        let message = node.post(path, body).await.error("bad_request")["message"].to_string();
        assert!(message.contains("invalid type") && !message.contains("4711"), "{message}");
    }
    for path in ["/api/login", "/federated/login"] {
        let error =
            node.post(path, json!({ "username": "admin", "password": "x".repeat(9_000) })).await.error("too_large");
        assert!(error["limit"] == 8192 && !error["message"].to_string().contains("MaxBodyBytes"), "{error}");
    }
}
