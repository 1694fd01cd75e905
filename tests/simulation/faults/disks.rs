//! Slow, hung, full and failing disks.

use std::time::Duration;

use super::injection::{Injection, Resource, restart};

/// How long a disk waits for the write that is to fail.
const MAX_ERROR_WAIT: Duration = Duration::from_secs(2);

pub async fn slow(cx: &Injection) -> Option<()> {
    let _disk = cx.claim(Resource::Disk(cx.victim.id()))?;
    let delay = cx.rng.millis(20..=*cx.rng.pick(&[100, 500, 2000]));

    cx.victim.disk().set_slow(Some(delay));
    cx.hold(format!("{delay:?} for each sync")).await;
    cx.victim.disk().set_slow(None);
    Some(())
}

/// The log keeps its speed, so committed entries wait for `apply`, and reads may skip them.
pub async fn slow_apply(cx: &Injection) -> Option<()> {
    let _disk = cx.claim(Resource::Disk(cx.victim.id()))?;
    let max_ms = *cx.rng.pick(&[20, 100, 300]);

    cx.victim.disk().set_apply_delay(Some(0..=max_ms));
    cx.hold(format!("up to {max_ms} ms for each batch")).await;
    cx.victim.disk().set_apply_delay(None);
    Some(())
}

pub async fn hung(cx: &Injection) -> Option<()> {
    let _disk = cx.claim(Resource::Disk(cx.victim.id()))?;

    cx.victim.disk().set_hung(true);
    cx.hold("").await;
    cx.victim.disk().set_hung(false);
    Some(())
}

/// The free space falls below the reserve, or to zero. In the second case the node may stop, if it says why.
pub async fn full(cx: &Injection) -> Option<()> {
    let _disk = cx.claim(Resource::Disk(cx.victim.id()))?;
    let free_bytes = *cx.rng.pick(&[0, 1 << 20]);
    if free_bytes == 0 {
        cx.victim.restart_after_failure("os error 28");
    }

    cx.victim.disk().set_free_bytes(Some(free_bytes));
    cx.hold(format!("{free_bytes} bytes free")).await;
    cx.victim.disk().set_free_bytes(None);
    Some(())
}

/// Writes start to fail, and later the machine reboots. Only this fault interrupts an update of several files.
pub async fn error(cx: &Injection) -> Option<()> {
    let _process = cx.claim_process(&cx.victim)?;
    let writes = cx.rng.range(0..=6);
    cx.victim.expect_exit();
    cx.victim.disk().fail_after(writes);

    let deadline = cx.world.now() + MAX_ERROR_WAIT;
    while !cx.victim.disk().has_failed() && cx.world.now() < deadline {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    cx.hold(format!("after {writes} writes")).await;

    cx.victim.power_off().await;
    restart(&cx.victim).await;
    Some(())
}
