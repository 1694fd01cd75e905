//! The HTTP API on healthy nodes.

mod activity;
mod body_fields;
mod bson;
mod budget;
mod commands;
mod connections;
mod dates;
mod documents;
mod import_export;
mod indexes;
mod language;
mod openapi;
mod planner;
mod queries;
mod query_semantics;
mod relay;
mod requests;
mod rules;
mod serializability;
mod settings;
mod size_limits;
mod sql_by_id;
mod statements;
mod transactions;
mod watch;
mod wrong_input;
