//! The sums over the runs of a campaign.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::time::Duration;

use jettra_server::probes::Probe;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;

use crate::runner::Outcome;

#[derive(Default)]
pub struct Totals {
    runs: u64,
    simulated: Duration,
    cpu_seconds: f64,
    faults: BTreeMap<String, u64>,
    actions: BTreeMap<String, u64>,
    events: BTreeMap<String, u64>,
    probes: BTreeMap<&'static str, Reach>,
}

/// How often a probe was reached, and by how many runs.
#[derive(Default, Clone, Copy)]
struct Reach {
    times: u64,
    runs: u64,
}

impl Totals {
    /// Executes a run and adds it. The CPU time is that of the process, so it includes concurrent tests.
    pub fn measure(&mut self, execute: impl FnOnce() -> Outcome) -> Outcome {
        let cpu_before = cpu_seconds();
        let outcome = execute();
        self.cpu_seconds += cpu_seconds() - cpu_before;
        self.simulated += outcome.elapsed;
        self.runs += 1;

        for (kind, count) in &outcome.recording.counts {
            if Probe::ALL.iter().any(|probe| probe.name() == *kind) {
                let reach = self.probes.entry(kind).or_default();
                reach.times += count;
                reach.runs += 1;
            } else {
                *self.events.entry((*kind).to_owned()).or_default() += count;
            }
        }
        for event in &outcome.recording.events {
            let by_kind = match event.kind {
                "fault" => &mut self.faults,
                "action" => &mut self.actions,
                _ => continue,
            };
            // The detail starts with the fault's number and kind.
            *by_kind.entry(event.detail.split(' ').nth(1).unwrap().to_owned()).or_default() += 1;
        }
        outcome
    }

    /// The main sums and the speed, in one line.
    pub fn summary(&self) -> String {
        let Totals { runs, cpu_seconds, .. } = self;
        let faults = self.count("fault");
        let simulated = self.simulated.as_secs_f64();
        let speed = simulated / cpu_seconds;
        format!("{runs} runs, {faults} faults, {simulated:.0} simulated s in {cpu_seconds:.0} CPU s ({speed:.1}x)")
    }

    pub fn unreached_probes(&self) -> Vec<Probe> {
        Probe::ALL.iter().copied().filter(|probe| !self.probes.contains_key(probe.name())).collect()
    }

    pub fn count(&self, event: &str) -> u64 {
        self.events.get(event).copied().unwrap_or(0)
    }
}

impl Display for Totals {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (title, counts) in [("faults", &self.faults), ("operator actions", &self.actions), ("events", &self.events)]
        {
            writeln!(formatter, "{title}:")?;
            for (name, count) in counts {
                writeln!(formatter, "{count:>9} {name}")?;
            }
        }

        writeln!(formatter, "probes (times, runs):")?;
        for probe in Probe::ALL {
            let Reach { times, runs } = self.probes.get(probe.name()).copied().unwrap_or_default();
            writeln!(formatter, "{times:>9} {runs:>5} {}", probe.name())?;
        }

        formatter.write_str(&self.summary())
    }
}

fn cpu_seconds() -> f64 {
    let usage = getrusage(UsageWho::RUSAGE_SELF).unwrap();
    (usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6
}
