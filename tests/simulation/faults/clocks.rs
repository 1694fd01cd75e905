//! Wrong wall clocks. Monotonic clocks keep their rate, which leases rely on.

use super::injection::{Injection, Resource};

/// An error of seconds, on any number of machines.
pub async fn skew(cx: &Injection) -> Option<()> {
    shift(cx, cx.rng.range(10..=15_000)).await
}

/// An error of up to a year. It affects one machine at a time, because a majority with the wrong time expires data.
pub async fn jump(cx: &Injection) -> Option<()> {
    let _membership = cx.claim_minority().await?;
    let minutes = *cx.rng.pick(&[1, 60, 24 * 60, 365 * 24 * 60]);
    shift(cx, minutes * 60_000).await
}

async fn shift(cx: &Injection, error_ms: u64) -> Option<()> {
    let _clock = cx.claim(Resource::Clock(cx.victim.id()))?;
    let offset_ms = error_ms as i64 * *cx.rng.pick(&[-1, 1]);

    cx.victim.shift_clock(offset_ms);
    cx.hold(format!("{offset_ms:+} ms")).await;
    cx.victim.shift_clock(0);
    Some(())
}
