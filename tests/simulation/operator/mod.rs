//! A seeded operator, who uses only the HTTP API, the configuration, and the start and stop of processes.
//!
//! - `api`: requests, and the membership that they show
//! - `formation`: creates the cluster; `autopilot`: lets it change itself
//! - `actions`: changes it while faults are active
//! - `settling`: resolves the actions whose outcome is unknown

mod actions;
mod api;
mod autopilot;
mod formation;
mod settling;

pub use self::actions::{Action, perform};
pub use self::api::{change, is_removed, leader, tolerated_zones, voters};
pub use self::autopilot::{disable_autopilot, enable_autopilot, enable_rebalancing, set};
pub use self::formation::{form, hasten_upkeep, update_peers};
pub use self::settling::settle;
