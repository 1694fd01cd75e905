//! A seeded operator, who uses only the HTTP API, the configuration, and the start and stop of processes.
//!
//! - `api`: requests, and the membership that they show
//! - `formation`: creates the cluster
//! - `actions`: changes it while faults are active
//! - `settling`: resolves the actions whose outcome is unknown

mod actions;
mod api;
mod formation;
mod settling;

pub use self::actions::{Action, perform};
pub use self::api::voters;
pub use self::formation::form;
pub use self::settling::settle;
