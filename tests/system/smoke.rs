//! The system tests that `cargo test` runs: at least one module of each area of `main.rs`.
//!
//! They run with an unoptimized server, so a module here must not need much data or a high rate of requests.
#![allow(clippy::unwrap_used, clippy::expect_used)]
#![allow(dead_code, reason = "the other modules of an area use the remaining helpers")]

#[path = "../common/browser.rs"]
mod browser;
#[path = "../common/mod.rs"]
mod common;
#[path = "../common/mongo/mod.rs"]
mod mongo_wire;
#[path = "../common/requests.rs"]
mod requests;

mod conventions;
mod layers;
mod manual;
mod scripts;
#[cfg(target_os = "linux")]
mod watchdog;

mod api {
    mod documents;
}

mod client {
    mod examples;
    mod typed;
    mod writes;
}

mod cluster {
    mod failover;
    mod product_example;
}

mod compatibility {
    mod formats;
    pub mod levels;
    pub mod released;
}

mod host {
    mod log_level;
}

mod mongodb {
    mod cursors;
    mod helpers;

    use self::helpers::*;
    pub(crate) use crate::mongo_wire as wire;
}

mod security {
    mod users;
}

mod storage {
    mod undo;
}

mod ui {
    mod cluster;
}
