//! The mock bucket as a program, for the Python tests and for suites that do not depend on an HTTP server.
//!
//! It prints the variables that give a node access, as one line of JSON, and serves until its standard input closes.
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[allow(dead_code, reason = "only the system tests inject faults")]
mod bucket;
#[path = "mod.rs"]
mod common;

use std::collections::BTreeMap;

fn main() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let bucket = runtime.block_on(bucket::Bucket::start());

    println!("{}", serde_json::to_string(&BTreeMap::from(bucket.environment())).unwrap());
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink()).unwrap();
}
