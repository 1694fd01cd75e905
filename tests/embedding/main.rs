//! Nodes inside a program (`jettra_server::Node`).
//!
//! Each test runs this executable again, because it examines the threads, descriptors and settings of its process. They
//! come from `/proc`.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/mod.rs"]
mod common;

mod cluster;
mod failures;
mod guide;
mod isolation;
mod lifecycle;
mod process_state;

use jettra_server::Node;
use jettra_server::client::Collection;
use serde_json::Value;

const PASSWORD: &str = "open sesame";
const SECRET: &str = "the secret of the test cluster";

/// The collection that most tests write.
fn users(node: &Node) -> Collection<Value> {
    let client = node.client_builder().deadline(common::LIMIT).build().unwrap();
    client.database("shop").collection("users")
}

/// The URLs of three founders on free ports.
fn founder_urls() -> [String; 3] {
    let first = common::free_ports(3);
    [0, 1, 2].map(|offset| format!("http://127.0.0.1:{}", first + offset))
}
