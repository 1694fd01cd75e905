//! Wrong wall clocks. Monotonic clocks keep their rate, which leases rely on.

use std::time::Duration;

use super::injection::{Injection, Resource};
use crate::world::Machine;

const MAX_SKEW_MS: u64 = 15_000;
const JUMP_MINUTES: [i64; 4] = [1, 60, 24 * 60, 365 * 24 * 60];

/// An error of seconds, on any number of machines.
pub async fn skew(cx: &Injection) -> Option<()> {
    shift(cx, &cx.victim, cx.rng.range(10..=MAX_SKEW_MS) as i64 * *cx.rng.pick(&[-1, 1])).await
}

/// An error of up to a year. It affects one machine at a time, because a majority with the wrong time expires data.
pub async fn jump(cx: &Injection) -> Option<()> {
    let _membership = cx.claim_minority().await?;
    let minutes = *cx.rng.pick(&JUMP_MINUTES);
    let sign = if may_jump_ahead(cx, &cx.victim) { *cx.rng.pick(&[-1, 1]) } else { -1 };
    shift(cx, &cx.victim, sign * minutes * 60_000).await
}

/// The leader's clock jumps ahead by at least an hour, and a client writes before the leader can hand over.
pub async fn leader_ahead(cx: &Injection) -> Option<()> {
    let _membership = cx.claim_minority().await?;
    let leader = cx.world.machine(cx.world.trace().last("election")?);
    if leader.is_retired() || !may_jump_ahead(cx, &leader) {
        return None;
    }

    cx.world.trace().record(Some(leader.id()), "clock-ahead", "");
    shift(cx, &leader, *cx.rng.pick(&JUMP_MINUTES[1..]) * 60_000).await
}

/// A node remembers the clock of a member that it no longer reaches, so two successive jumps could look like a majority.
fn may_jump_ahead(cx: &Injection, machine: &Machine) -> bool {
    let has_jumped = |other: &Machine| other.max_clock_lead() > Duration::from_millis(MAX_SKEW_MS);
    cx.world.machines().iter().all(|other| other.id() == machine.id() || !has_jumped(other))
}

async fn shift(cx: &Injection, machine: &Machine, offset_ms: i64) -> Option<()> {
    let _clock = cx.claim(Resource::Clock(machine.id()))?;

    machine.shift_clock(offset_ms);
    cx.hold(format!("{offset_ms:+} ms on {}", machine.name())).await;
    machine.shift_clock(0);
    Some(())
}
