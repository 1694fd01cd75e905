//! The web UI in a real browser.

mod activity;
mod admin;
mod audit;
mod backup_schedule;
mod browsing;
mod bson;
mod charts;
mod cluster;
mod connect;
mod data;
mod import;
mod outage;
mod passwords;
mod plans;
mod query;
mod roles;
mod sql_names;
mod steps;
mod storage;
mod traffic;
mod type_loss;
mod vectors;
