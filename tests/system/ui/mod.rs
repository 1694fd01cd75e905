//! The web UI in a real browser.

mod activity;
mod admin;
mod bson;
mod cluster;
mod data;
mod import;
mod query;
mod storage;
mod type_loss;
