//! The checks that no client's history shows.
//!
//! - `bookkeeping`: a node's memory agrees with its store
//! - `rest`: without clients and faults, all work ends, and all resources are released
//! - `alarms`: every alarm has a cause

mod alarms;
mod bookkeeping;
mod rest;

pub use self::alarms::Causes;
pub use self::bookkeeping::audit_periodically;
pub use self::rest::check_rest;
