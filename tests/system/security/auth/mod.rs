//! Authentication of users by password or token, and of nodes by the cluster secret.
//!
//! - `protected`: protected mode, which lasts until a node knows of a password
//! - `configured`: an `AdminPassword` that differs from the stored one
//! - `routes`: the access rules of each route, and the data that it must not reveal
//! - `guessing`: rate limits for wrong passwords
//! - `tokens`: tokens and password changes across the cluster
//! - `revoked`: revoked credentials fail even on a lagging node
//! - `pages`: cross-origin requests and unauthenticated clients
//! - `secrets`: authentication between nodes

mod configured;
mod guessing;
mod pages;
mod protected;
mod revoked;
mod routes;
mod secrets;
mod tokens;

use crate::common::{Answer, Node, SECOND, eventually};
use serde_json::json;

const PASSWORD: &str = "correct horse battery";

/// Sets the administrator's first password, and makes later requests to `nodes` use a token.
async fn set_password(nodes: &mut [Node]) {
    let answer = nodes[0].post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    assert_eq!(answer["status"], "Password updated");
    for node in &*nodes {
        eventually(20 * SECOND, "the node knows that there is a password", async || {
            let answer = ask(node, "GET", "/api/dbs", None).await;
            if answer.status == 401 { Ok(()) } else { Err(answer.summary()) }
        })
        .await;
    }
    // Use a token, because hashing a password is slow on a busy machine.
    let token = token(&nodes[0]).await;
    nodes.iter_mut().for_each(|node| node.authorize(token.clone()));
}

/// Sends a request with the given `Authorization` header, ignoring the node's default credentials.
async fn ask(node: &Node, method: &str, path: &str, authorization: Option<&str>) -> Answer {
    let request = node.anonymous(method, path);
    node.send(match authorization {
        Some(header) => request.header("Authorization", header),
        None => request,
    })
    .await
}

async fn login(node: &Node, user: &str, password: &str) -> Answer {
    let body = json!({ "username": user, "password": password }).to_string();
    node.send(node.anonymous("POST", "/api/login").body(body)).await
}

async fn token(node: &Node) -> String {
    let answer = login(node, "admin", PASSWORD).await.ok();
    assert_eq!(answer["role"], "admin");
    let token = answer["token"].as_str().unwrap();
    assert!(token.starts_with("Bearer "), "{token}");
    token.to_owned()
}
