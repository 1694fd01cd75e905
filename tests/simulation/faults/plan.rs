//! Draws the faults of a run in advance, so that a failing run can be repeated with fewer of them.

use std::fmt::{self, Display};
use std::ops::RangeInclusive;
use std::time::Duration;

use jettra_server::probes::Probe;

use super::kinds::{Effect, Kind, Phase};
use crate::world::Rng;

/// Events of the trace after which a node is most vulnerable.
const MOMENTS: &[&str] = &[
    "large-write",
    "chore",
    "burst",
    "burst",
    "vote",
    "vote",
    "election",
    "start",
    "truncate",
    "checkpoint",
    "purge",
    "snapshot-begin",
    "snapshot-installed",
    "term-begun",
    "configuration",
    Probe::MemoryReserved.name(),
    Probe::LeaseGranted.name(),
];

const FORMATION_TARGETS: [Target; 5] =
    [Target::Any, Target::Leader, Target::After("start"), Target::After("vote"), Target::After("election")];

/// Five voters tolerate two lasting faults.
const LASTING_FAULTS: usize = 2;

/// The number of transient kinds in a short run, and the lengths of their phase.
const SHORT_KINDS: RangeInclusive<u64> = 2..=5;
const SHORT_SECONDS: &[u64] = &[4, 6, 8, 12];
/// The shares of the short runs that have finales or lasting faults instead.
const SHORT_FINALE_PERCENT: u64 = 22;
const SHORT_LASTING_PERCENT: u64 = 18;

/// How the victim is chosen when the fault is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Any,
    Leader,
    Follower,
    /// The machine of the next event of this kind, right after the event.
    After(&'static str),
    /// The leader, right after the next event of this kind on any machine.
    LeaderAfter(&'static str),
}

impl Target {
    /// Whether the fault waits for no event.
    pub fn is_role(self) -> bool {
        matches!(self, Target::Any | Target::Leader | Target::Follower)
    }
}

/// An entry of the plan.
#[derive(Debug, Clone, Copy)]
pub struct Fault {
    /// The position in the complete plan. It also names the fault's random stream.
    pub number: usize,
    pub kind: Kind,
    pub target: Target,
    /// The delay after the start of the phase.
    pub delay: Duration,
    /// `None` for a fault that remains until its phase ends.
    pub duration: Option<Duration>,
}

impl Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "#{} {}", self.number, self.kind.name)
    }
}

/// The faults of a run.
#[derive(Default)]
pub struct Plan {
    /// The length of the phase with clients and transient faults. If it is zero, the run has no clients.
    pub length: Duration,
    pub faults: Vec<Fault>,
}

impl Plan {
    /// A plan with every phase, and with many kinds of transient fault.
    pub fn draw(rng: &Rng, kinds: &[Kind], length: Duration) -> Plan {
        let mut plan = Plan { length, ..Plan::default() };
        plan.add_background(rng, kinds);

        let pool = draw_transient_pool(rng, kinds);
        plan.add_transient(rng, &pool, draw_gap);
        plan.add_lasting(rng, kinds);
        plan.add_formation(rng, &pool);
        plan.add_finales(rng, kinds);
        plan
    }

    /// A plan with a few kinds of fault, all of one phase, as in Groce et al., *Swarm Testing* (2012). Many such runs meet more
    /// settings and workloads than one long run, and no fault undoes the state that another has built up.
    pub fn draw_short(rng: &Rng, kinds: &[Kind]) -> Plan {
        let mut plan = Plan::default();
        plan.add_background(rng, kinds);

        let mut pool = weighted(kinds.iter().copied().filter(|kind| kind.phase == Phase::Transient));
        rng.shuffle(&mut pool);
        pool.truncate(rng.range(SHORT_KINDS) as usize);

        let has_lasting = kinds.iter().any(|kind| matches!(kind.phase, Phase::Lasting(_)));
        let has_finales = kinds.iter().any(|kind| kind.phase == Phase::Finale);
        if has_finales && (rng.percent(SHORT_FINALE_PERCENT) || (pool.is_empty() && !has_lasting)) {
            plan.add_finales(rng, kinds);
        } else if has_lasting && (rng.percent(SHORT_LASTING_PERCENT) || pool.is_empty()) {
            plan.add_lasting(rng, kinds);
        } else {
            plan.length = Duration::from_secs(*rng.pick(SHORT_SECONDS));
            plan.add_transient(rng, &pool, draw_short_gap);
        }
        plan.add_formation(rng, &pool);
        plan
    }

    fn add(&mut self, kind: Kind, target: Target, delay: Duration, duration: Option<Duration>) {
        self.faults.push(Fault { number: self.faults.len(), kind, target, delay, duration });
    }

    fn add_background(&mut self, rng: &Rng, kinds: &[Kind]) {
        for kind in kinds {
            if kind.phase == Phase::Background && rng.percent(20) {
                self.add(*kind, Target::Any, Duration::ZERO, None);
            }
        }
    }

    fn add_transient(&mut self, rng: &Rng, pool: &[Kind], draw_gap: fn(&Rng) -> Duration) {
        let mut delay = draw_gap(rng);
        while delay < self.length && !pool.is_empty() {
            self.add(*rng.pick(pool), draw_target(rng), delay, Some(draw_duration(rng)));
            delay += draw_gap(rng);
        }
    }

    fn add_lasting(&mut self, rng: &Rng, kinds: &[Kind]) {
        let lasting: Vec<Kind> = kinds.iter().copied().filter(|kind| matches!(kind.phase, Phase::Lasting(_))).collect();
        if !lasting.is_empty() {
            for _ in 0..LASTING_FAULTS {
                self.add(*rng.pick(&lasting), *rng.pick(&[Target::Leader, Target::Any]), Duration::ZERO, None);
            }
        }
    }

    fn add_formation(&mut self, rng: &Rng, pool: &[Kind]) {
        let early: Vec<Kind> = pool.iter().copied().filter(|kind| kind.effect.suits_formation()).collect();
        if !early.is_empty() && rng.percent(35) {
            for _ in 0..rng.range(2..=10) {
                let kind = Kind { phase: Phase::Formation, ..*rng.pick(&early) };
                self.add(kind, *rng.pick(&FORMATION_TARGETS), rng.millis(0..=1500), Some(draw_duration(rng)));
            }
        }
    }

    fn add_finales(&mut self, rng: &Rng, kinds: &[Kind]) {
        for kind in draw_finales(rng, kinds) {
            self.add(kind, Target::Any, Duration::ZERO, None);
        }
    }
}

/// Any one finale, which those that leave a healthy cluster may precede.
fn draw_finales(rng: &Rng, kinds: &[Kind]) -> Vec<Kind> {
    let mut finales: Vec<Kind> = kinds.iter().copied().filter(|kind| kind.phase == Phase::Finale).collect();
    rng.shuffle(&mut finales);
    let Some(last) = finales.pop() else { return finales };

    // Few clusters have a spare, and the others skip the swap at no cost.
    let is_drawn = |effect| effect == Effect::UnfinishedSwap || rng.percent(40);
    finales
        .retain(|kind| kind.effect.leaves_cluster_healthy() && !last.effect.needs_autopilot() && is_drawn(kind.effect));
    finales.push(last);
    finales
}

/// A random subset of the transient kinds, each repeated by its weight. If every run had all kinds, crashes would keep
/// resetting the states that the other kinds build up.
fn draw_transient_pool(rng: &Rng, kinds: &[Kind]) -> Vec<Kind> {
    let mut enabled: Vec<Kind> = kinds.iter().copied().filter(|kind| kind.phase == Phase::Transient).collect();
    rng.shuffle(&mut enabled);
    enabled.truncate(enabled.len().div_ceil(*rng.pick(&[1, 2, 2, 4])));

    weighted(enabled)
}

fn weighted(kinds: impl IntoIterator<Item = Kind>) -> Vec<Kind> {
    kinds.into_iter().flat_map(|kind| std::iter::repeat_n(kind, kind.weight)).collect()
}

/// A short run has no time for long pauses.
fn draw_short_gap(rng: &Rng) -> Duration {
    if rng.percent(40) { rng.millis(0..=100) } else { rng.millis(100..=1200) }
}

/// Faults come in bursts, with pauses in which clients make progress.
fn draw_gap(rng: &Rng) -> Duration {
    match rng.below(10) {
        0..4 => rng.millis(0..=100),
        4..9 => rng.millis(100..=1200),
        _ => rng.millis(2000..=5000),
    }
}

/// From less than a round trip to several election timeouts.
fn draw_duration(rng: &Rng) -> Duration {
    match rng.below(10) {
        0..2 => rng.millis(1..=30),
        2..5 => rng.millis(30..=500),
        5..9 => rng.millis(500..=3000),
        _ => rng.millis(3000..=10_000),
    }
}

fn draw_target(rng: &Rng) -> Target {
    let moment = *rng.pick(MOMENTS);
    match rng.below(10) {
        0..2 => Target::Leader,
        2..5 => Target::Follower,
        5 => Target::Any,
        6..9 => Target::After(moment),
        _ => Target::LeaderAfter(moment),
    }
}
