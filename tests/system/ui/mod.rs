//! The web UI in a real browser.

mod admin;
mod bson;
mod cluster;
mod data;
mod import;
mod query;
