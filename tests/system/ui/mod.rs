//! The web UI in a real browser.

mod admin;
mod cluster;
mod data;
mod import;
mod query;
