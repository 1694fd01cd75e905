//! An order service on JettraDB. All state is in the database, so any number of instances can run.

pub mod error;
pub mod routes;
pub mod shipping;
pub mod shop;
