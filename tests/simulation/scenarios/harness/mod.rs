//! Nodes and clusters for scenarios, with the vocabulary of the system tests.

#[path = "../../../common/wait.rs"]
mod wait;

mod cluster;
mod node;
mod writers;

use std::time::Duration;

pub use self::cluster::Cluster;
pub use self::node::{Node, send};
pub use self::wait::{SECOND, eventually};
pub use self::writers::Writers;
use crate::runner;
pub use crate::transport::Answer;
use crate::world::{Settings, World};

/// The longest wait for a condition.
pub const LIMIT: Duration = Duration::from_secs(30);

/// Runs `script` in a world that has no machines yet.
pub fn simulate(script: impl AsyncFnOnce(World) + Send + 'static) {
    runner::scenario(Settings::new(0), script);
}
