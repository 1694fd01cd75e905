//! The harness for system tests. It runs each node as a separate process and talks to it over HTTP.
//!
//! # Layout
//!
//! - `wait`: [`eventually`], which polls for a condition instead of sleeping for a fixed time
//! - `process`: creates every command, so that a child inherits nothing by accident
//! - `blocking`: time limits for blocking waits and reads
//! - `http`: the HTTP client, and the checks that apply to every response
//! - `host`: small disks, wrong clocks and other facilities that need root or a package
//! - `slow_disk`, `slow_resolver`: libraries that delay `fsync` and name lookups; `preload` builds them
//! - `programs`: the programs under test and their versions; `routes`: the routes that tests must cover
//! - `node`: starts, kills, stops, pauses and restarts one `jettra-server` process
//! - `cluster`: several nodes that form a cluster
//! - `degraded`: adds failed members and a continuous backup to a test's nodes, if `JETTRA_TEST_CLUSTER` asks for it
//! - `tunnel`: a forwarded port that records its traffic
//! - `writers`: clients that write continuously and record the acknowledged writes
//!
//! A failing test prints the end of each node's log. A node exits when its stdin, a pipe from the test process, closes,
//! so it cannot outlive that process.

// Each test binary uses only some of these helpers.
#![allow(dead_code, unused_imports, clippy::unwrap_used, clippy::expect_used)]

pub mod activity;
mod blocking;
mod checkout;
mod cluster;
pub mod contention;
mod degraded;
mod host;
mod http;
mod nginx;
mod node;
mod preload;
pub mod process;
mod programs;
mod routes;
mod shifted_clock;
mod slow_disk;
mod slow_resolver;
mod tunnel;
mod wait;
mod writers;

pub use blocking::{TimedChild, block_until};
pub use checkout::{read_file, repository};
pub use cluster::{Cluster, LIMIT};
pub use host::{SmallDisk, faketime, follow_clock_file, require_root};
pub use http::{Answer, Http, send};
pub use nginx::Nginx;
pub use node::{Node, ProcessInfo, free_ports, member_config, run_to_end, signal};
pub use programs::{Version, program, programs_dir, shell_program, supported_level};
pub use routes::{Route, declared_routes};
pub use shifted_clock::ShiftedClock;
pub use slow_disk::SlowDisk;
pub use slow_resolver::slow_resolver_library;
pub use tunnel::Tunnel;
pub use wait::{SECOND, eventually};
pub use writers::{Acknowledged, Writers};

/// Asserts that only the owner has access to `path` and everything below it. A file that a running node deletes during
/// the scan is skipped.
pub fn assert_private(path: &std::path::Path) {
    use std::os::unix::fs::PermissionsExt as _;
    let mode = std::fs::symlink_metadata(path).unwrap().permissions().mode();
    assert_eq!(mode & 0o077, 0, "{} is open to others: {mode:o}", path.display());
    let mut folders = vec![path.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).into_iter().flatten() {
            let Ok(entry) = entry else { continue };
            let Ok(found) = entry.metadata() else { continue };
            let mode = found.permissions().mode();
            assert_eq!(mode & 0o077, 0, "{} is open to others: {mode:o}", entry.path().display());
            if found.is_dir() {
                folders.push(entry.path());
            }
        }
    }
}

/// Runs `curl` with these arguments and returns its output.
pub async fn curl(arguments: &[&str]) -> String {
    let output = process::async_command("curl").args(["-sS", "--max-time", "60"]).args(arguments).output().await;
    let output = output.expect("install curl, or build its substitute with cargo build --examples");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "curl {arguments:?} failed: {errors}");
    String::from_utf8(output.stdout).expect("an answer in UTF-8")
}

/// An HTTP client that ignores the user's proxy variables, for responses that [`send`] cannot represent.
pub fn direct_client() -> reqwest::Client {
    reqwest::Client::builder().no_proxy().build().unwrap()
}

/// Pseudo-random letters and digits, which stay large in a compressed snapshot.
pub fn incompressible_text(bytes: usize, seed: usize) -> String {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let mut state = seed as u64;
    let mut text = vec![0; bytes];
    for byte in &mut text {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        *byte = ALPHABET[(state >> 58) as usize];
    }
    String::from_utf8(text).unwrap()
}
