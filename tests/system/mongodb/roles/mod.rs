//! Roles on both ports.
//!
//! - `matrix`: every role against every route and command
//! - `grants`: changes of roles; `boundaries`: requests that span databases, nodes or users
//! - `drops`: the roles on a dropped database
//! - `hidden_ids`: the errors that users get who may not read
//! - `other_databases`: requests that outlast a change of their user
//! - `rotation`: changes that keep connections; `window_lock`: the lock of the recovery window

mod boundaries;
mod drops;
mod grants;
mod hidden_ids;
mod matrix;
mod other_databases;
mod rotation;
mod window_lock;

use serde_json::{Value, json};

use super::PASSWORD;
use crate::common::{Answer, Node};

/// Parses `readWrite@shop backup`.
fn roles(text: &str) -> Value {
    let grant = |word: &str| {
        let (role, db) = word.split_once('@').unwrap_or((word, "*"));
        json!({ "role": role, "db": db })
    };
    text.split_whitespace().map(grant).collect()
}

async fn create_user(node: &Node, name: &str, grants: &str) {
    node.post("/api/users", json!({ "username": name, "password": PASSWORD, "roles": roles(grants) })).await.ok();
}

/// Sends a request such as `GET /api/dbs` as the user `eva`.
async fn as_eva(node: &Node, request: &str, body: impl ToString) -> Answer {
    let (method, path) = request.split_once(' ').unwrap();
    node.send(node.anonymous(method, path).basic_auth("eva", Some(PASSWORD)).body(body.to_string())).await
}
