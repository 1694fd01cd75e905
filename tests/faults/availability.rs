//! Liveness during faults: a connected majority with disk space acknowledges a write within a bound.
//!
//! The harness knows which processes run and which links are cut, so it decides from that whether a majority exists, and
//! never from what the nodes report. Probes write through every node. The clock starts at the last acknowledged probe or
//! at the last change of conditions, whichever is later, because each change may cost an election.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::environment::Environment;
use crate::machines::Machine;
use crate::network::{Links, Pair};
use crate::starvation::Starvation;
use crate::timeline::Entry;

/// How often conditions are sampled, and the shortest time between two probes.
const TICK: Duration = Duration::from_millis(100);
/// The longest time between two probes.
const PROBE_PAUSE: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);
/// A pause in writes that lasts this long is an outage, even if conditions have not changed.
const OUTAGE: Duration = Duration::from_secs(3);
/// How long an outage is measured beyond its bound before the run gives up.
const OVERTIME: Duration = Duration::from_secs(60);

/// The state of machines and network, as the harness made it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Conditions {
    /// The process id of each node that listens and is not frozen.
    processes: Vec<Option<u32>>,
    /// Nodes that cannot be counted on: they are stopping, have no disk space, or may not be voters.
    excluded: BTreeSet<usize>,
    cuts: BTreeSet<Pair>,
    suspended: bool,
}

impl Conditions {
    /// Whether more than half of all nodes, not counting `without`, are usable and reach each other in both directions.
    fn has_majority(&self, without: Option<usize>) -> bool {
        let size = self.processes.len();
        let is_usable =
            |place: usize| self.processes[place].is_some() && !self.excluded.contains(&place) && Some(place) != without;
        let is_majority = |set: u32| {
            let has = |place: usize| set & (1 << place) != 0;
            set.count_ones() as usize > size / 2
                && (0..size).filter(|place| has(*place)).all(is_usable)
                && !self.cuts.iter().any(|(from, to)| from != to && has(*from) && has(*to))
        };
        !self.suspended && (0..1 << size).any(is_majority)
    }
}

/// Outage times of a run.
#[derive(Debug, Clone, Default)]
pub struct Outages {
    /// For each change of conditions that left a majority: the time until a write was acknowledged.
    pub after_changes: Vec<Duration>,
    /// The longest time without a write while a majority existed.
    pub longest_with_majority: Duration,
    /// The longest time between two writes, whatever the conditions.
    pub longest: Duration,
}

struct State {
    conditions: Conditions,
    changed: Instant,
    /// When a probe that started under the current conditions was last acknowledged.
    written: Option<Instant>,
    /// When any probe was last acknowledged.
    last_write: Instant,
    /// The process of each node that has answered `/livez`.
    listening: Vec<u32>,
    exclusions: Vec<usize>,
    suspensions: usize,
    /// The nodes that have begun to receive a snapshot, and when each should have installed it.
    installs: BTreeMap<usize, Instant>,
    /// How far each node's log was searched for that.
    log_positions: Vec<u64>,
    /// Time added to the bound of the current outage because the machine is busy.
    allowance: Duration,
    /// The last error of a probe on each node.
    errors: Vec<String>,
    outages: Outages,
    failure: Option<String>,
}

pub struct Availability {
    machines: Vec<Arc<Machine>>,
    links: Links,
    environment: Environment,
    bound: Duration,
    starvation: Arc<Starvation>,
    entry: Entry,
    state: Mutex<State>,
}

/// Keeps a node out of every majority, or suspends the check, until it is dropped.
#[must_use]
pub struct Exemption {
    availability: Arc<Availability>,
    place: Option<usize>,
}

impl Availability {
    pub fn new(
        machines: Vec<Arc<Machine>>,
        links: Links,
        environment: Environment,
        bound: Duration,
        starvation: Arc<Starvation>,
        entry: Entry,
    ) -> Arc<Self> {
        let state = Mutex::new(State {
            conditions: Conditions::default(),
            changed: Instant::now(),
            written: None,
            last_write: Instant::now(),
            listening: vec![0; machines.len()],
            exclusions: Vec::new(),
            suspensions: 0,
            installs: BTreeMap::new(),
            log_positions: vec![0; machines.len()],
            allowance: Duration::ZERO,
            errors: vec![String::new(); machines.len()],
            outages: Outages::default(),
            failure: None,
        });
        Arc::new(Availability { machines, links, environment, bound, starvation, entry, state })
    }

    pub fn bound(&self) -> Duration {
        self.bound
    }

    /// Counts the node at `place` towards no majority. The others are still expected to write if they are one.
    pub fn exclude(self: &Arc<Self>, place: usize) -> Exemption {
        self.state.lock().unwrap().exclusions.push(place);
        Exemption { availability: self.clone(), place: Some(place) }
    }

    /// Expects no writes at all.
    pub fn suspend(self: &Arc<Self>) -> Exemption {
        self.state.lock().unwrap().suspensions += 1;
        Exemption { availability: self.clone(), place: None }
    }

    /// Samples conditions and sends probes until the future is dropped.
    pub async fn watch(self: Arc<Self>) {
        let (mut probes, mut turn, mut probed) = (JoinSet::new(), 0, Instant::now());
        loop {
            while probes.try_join_next().is_some() {}
            self.sample();
            let (listening, pause) = {
                let state = self.state.lock().unwrap();
                // Frequent right after a change, for precise times; rare later, so that probes do not prolong an outage.
                let pause = if state.written.is_some() { PROBE_PAUSE } else { state.changed.elapsed() / 8 };
                (state.listening.clone(), pause.min(PROBE_PAUSE))
            };
            for machine in &self.machines {
                if let Some(pid) = machine.running_process().filter(|pid| *pid != listening[machine.place]) {
                    probes.spawn(self.clone().greet(machine.clone(), pid));
                }
            }
            let running: Vec<_> = self.machines.iter().filter(|machine| machine.running_process().is_some()).collect();
            if !running.is_empty() && probed.elapsed() >= pause {
                (turn, probed) = (turn + 1, Instant::now());
                probes.spawn(self.clone().probe(running[turn % running.len()].clone()));
            }
            tokio::time::sleep(TICK).await;
        }
    }

    async fn greet(self: Arc<Self>, machine: Arc<Machine>, pid: u32) {
        if machine.get("/livez", Duration::from_secs(1)).await.is_ok() {
            self.state.lock().unwrap().listening[machine.place] = pid;
        }
    }

    async fn probe(self: Arc<Self>, machine: Arc<Machine>) {
        let started = Instant::now();
        let outcome = machine.writes(PROBE_TIMEOUT).await;
        let state = &mut *self.state.lock().unwrap();
        if let Err(error) = outcome {
            state.errors[machine.place] = error.chars().take(300).collect();
            return;
        }
        state.outages.longest = state.outages.longest.max(state.last_write.elapsed());
        state.last_write = Instant::now();
        if started >= state.changed {
            let waited = self.end_outage(state, "a write succeeded");
            if state.written.is_none() {
                state.outages.after_changes.extend(waited);
            }
            state.written = Some(Instant::now());
        }
    }

    fn sample(&self) {
        let state = &mut *self.state.lock().unwrap();
        let process =
            |machine: &Arc<Machine>| machine.running_process().filter(|pid| *pid == state.listening[machine.place]);
        let conditions = Conditions {
            processes: self.machines.iter().map(process).collect(),
            excluded: state.exclusions.iter().copied().collect(),
            cuts: self.links.cuts(),
            suspended: state.suspensions > 0,
        };
        state.allowance = state.allowance.max(self.starvation.allowance());
        self.find_installs(state);
        if conditions != state.conditions {
            self.end_outage(state, "conditions changed");
            (state.conditions, state.changed, state.written) = (conditions, Instant::now(), None);
        } else if state.failure.is_none() && state.waited().is_some_and(|waited| waited > self.limit(state) + OVERTIME)
        {
            self.end_outage(state, "the run gave up");
        }
    }

    /// Almost any fault can leave a node so far behind that it needs a snapshot, so only its log tells.
    fn find_installs(&self, state: &mut State) {
        let Some(install_time) = self.environment.install_time() else { return };
        for machine in &self.machines {
            let from = std::mem::replace(&mut state.log_positions[machine.place], machine.log_length());
            if machine.log_since(from).contains("receiving a snapshot") {
                state.installs.insert(machine.place, Instant::now() + install_time);
            }
        }
    }

    /// The bound under the current conditions, with the allowance for a busy machine.
    fn limit(&self, state: &State) -> Duration {
        let slow_member = self.environment.slow_member(self.machines.len());
        let needs_slow_member = !state.conditions.has_majority(slow_member);
        let transfer = if needs_slow_member { self.environment.transfer_time() } else { Duration::ZERO };

        let began = state.written.unwrap_or(state.changed);
        let needs_install =
            |(place, end): (&usize, &Instant)| *end > began && !state.conditions.has_majority(Some(*place));
        let install = self.environment.install_time().filter(|_| state.installs.iter().any(needs_install));
        self.bound + state.allowance + transfer + install.unwrap_or_default()
    }

    /// Judges the time that has passed without a write, and returns it if a majority existed.
    fn end_outage(&self, state: &mut State, how: &str) -> Option<Duration> {
        let limit = self.limit(state);
        let allowance = std::mem::take(&mut state.allowance);
        let waited = state.waited()?;
        state.outages.longest_with_majority = state.outages.longest_with_majority.max(waited);
        let outage = format!("a connected majority acknowledged no write for {waited:.1?}, until {how}");
        if waited > OUTAGE {
            self.entry.note(outage.as_str());
        }
        if waited > limit && state.failure.is_none() {
            state.failure = Some(format!(
                "{outage}; the bound is {limit:.1?}, of which {allowance:.1?} are for the busy machine\n  {:?}\n  last \
                 errors: {:#?}",
                state.conditions, state.errors
            ));
        }
        Some(waited)
    }

    /// Waits while a majority exists and has not acknowledged a write. The wait ends with the run's first failure.
    pub async fn writes_resume(&self) {
        while self.is_stalled() {
            tokio::time::sleep(TICK / 2).await;
        }
    }

    fn is_stalled(&self) -> bool {
        self.sample();
        let state = self.state.lock().unwrap();
        state.failure.is_none() && state.waited().is_some_and(|waited| state.written.is_none() || waited > OUTAGE)
    }

    /// When conditions last changed.
    pub fn changed(&self) -> Instant {
        self.sample();
        self.state.lock().unwrap().changed
    }

    /// When a write was last acknowledged under the current conditions.
    pub fn written(&self) -> Option<Instant> {
        self.state.lock().unwrap().written
    }

    /// The first outage that exceeded its bound.
    pub fn failure(&self) -> Option<String> {
        self.state.lock().unwrap().failure.clone()
    }

    pub fn outages(&self) -> Outages {
        let state = self.state.lock().unwrap();
        Outages { longest: state.outages.longest.max(state.last_write.elapsed()), ..state.outages.clone() }
    }
}

impl State {
    /// How long a majority has gone without a write; `None` if there is no majority.
    fn waited(&self) -> Option<Duration> {
        self.conditions.has_majority(None).then(|| self.written.unwrap_or(self.changed).elapsed())
    }
}

impl Drop for Exemption {
    fn drop(&mut self) {
        let mut state = self.availability.state.lock().unwrap();
        match self.place {
            Some(place) => {
                let at = state.exclusions.iter().position(|excluded| *excluded == place).unwrap();
                state.exclusions.swap_remove(at);
            }
            None => state.suspensions -= 1,
        }
    }
}

#[test]
fn a_majority_is_usable_and_fully_connected() {
    let mut five = Conditions { processes: vec![Some(1); 5], ..Conditions::default() };
    five.processes[4] = None;
    five.cuts = [(0, 2), (3, 0)].into();
    assert!(five.has_majority(None), "1, 2 and 3 reach each other");
    assert!(!five.has_majority(Some(1)));
    assert!(!Conditions { excluded: [2].into(), ..five.clone() }.has_majority(None));
    assert!(!Conditions { suspended: true, ..five.clone() }.has_majority(None));
    five.cuts.insert((2, 3));
    assert!(!five.has_majority(None), "a link that is cut one way does not count");
}
