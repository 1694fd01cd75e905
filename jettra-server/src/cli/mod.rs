//! The `jettra-server` program: its command line, logging and subcommands.

mod args;
mod demo;
mod import_legacy;
mod reload;
pub mod run;
mod telemetry;
