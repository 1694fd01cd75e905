//! The time limits of requests. A limit near the time of a commit leaves outcomes unknown even without a fault.

use std::time::Duration;

use crate::workload::clients::ClientContext;
use crate::workload::clients::wire::LIMIT_TIME;
use crate::world::World;

/// Long enough for a stalled leader to notice its stall and be replaced.
pub const LONG: Duration = Duration::from_secs(9);

pub fn draw(world: &World, desk: &mut ClientContext) -> Duration {
    let commit = Duration::from_millis(world.settings().commit_ms());
    match desk.seed.below(10) {
        0..2 => desk.seed.between(Duration::from_millis(1), commit),
        2 => desk.seed.between(commit, commit + Duration::from_secs(1)),
        3..8 => LIMIT_TIME,
        _ => LONG,
    }
}
