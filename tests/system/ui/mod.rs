//! The web UI in a real browser.

mod activity;
mod admin;
mod audit;
mod backup_schedule;
mod browsing;
mod bson;
mod cluster;
mod data;
mod import;
mod query;
mod roles;
mod sql_names;
mod storage;
mod traffic;
mod type_loss;
mod vectors;
