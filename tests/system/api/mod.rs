//! The HTTP API on healthy nodes.

mod commands;
mod connections;
mod documents;
mod import_export;
mod indexes;
mod queries;
mod requests;
mod rules;
mod serializability;
mod settings;
mod transactions;
mod watch;
mod wrong_input;
