//! Compares the memory of running nodes with their stores.
//!
//! A restart or a snapshot corrects the memory, so a check at the end would miss most differences. A machine therefore also
//! makes the comparison before its process ends.

use crate::world::World;

/// Runs until the end of the run.
pub async fn audit_periodically(world: World) {
    let rng = world.rng("audits");
    loop {
        tokio::time::sleep(rng.millis(200..=2_000)).await;
        rng.pick(&world.members()).audit();
    }
}
