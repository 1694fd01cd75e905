//! The web UI in a real browser.

mod activity;
mod admin;
mod backup_schedule;
mod bson;
mod cluster;
mod data;
mod import;
mod query;
mod storage;
mod type_loss;
