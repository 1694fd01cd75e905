//! Statistics over many runs. Each run appends a JSON line to a file, and the sum of all lines is printed as a table.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::report::{Verdict, percentiles};

/// The statistics of one run, or the sum over several.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Figures {
    seeds: BTreeSet<u64>,
    runs: usize,
    /// The number of runs with a violation or an undecided check.
    failed: usize,
    /// The total duration of fault injection, in seconds.
    seconds: u64,
    faults: BTreeMap<String, usize>,
    operations: usize,
    unknown: usize,
    refused: usize,
    changes: usize,
    failovers: Vec<Duration>,
    healings: Vec<Duration>,
    /// The longest time that a connected majority went without a write.
    longest_outage: Duration,
}

impl From<&Verdict> for Figures {
    fn from(verdict: &Verdict) -> Self {
        let counts = verdict.report.as_ref().map_or([0; 4], |r| [r.operations, r.unknown, r.refused, r.changes]);
        let [operations, unknown, refused, changes] = counts;
        Figures {
            seeds: [verdict.seed].into(),
            runs: 1,
            failed: usize::from(!verdict.holds()),
            seconds: verdict.length.as_secs(),
            faults: verdict.faults.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect(),
            operations,
            unknown,
            refused,
            changes,
            failovers: verdict.failovers.clone(),
            healings: verdict.healings.clone(),
            longest_outage: verdict.outages.longest_with_majority,
        }
    }
}

impl Figures {
    /// Appends these statistics to the file at `path` as one line.
    pub fn keep(&self, path: &Path) -> std::io::Result<()> {
        let line = format!("{}\n", serde_json::to_string(self)?);
        std::fs::File::options().create(true).append(true).open(path)?.write_all(line.as_bytes())
    }

    /// Reads the file at `path` and sums its lines.
    pub fn read(path: &Path) -> std::io::Result<Figures> {
        let mut sum = Figures::default();
        for line in std::fs::read_to_string(path)?.lines() {
            sum.add(serde_json::from_str(line)?);
        }
        Ok(sum)
    }

    fn add(&mut self, other: Figures) {
        self.seeds.extend(other.seeds);
        for (name, count) in other.faults {
            *self.faults.entry(name).or_default() += count;
        }
        self.failovers.extend(other.failovers);
        self.healings.extend(other.healings);
        self.longest_outage = self.longest_outage.max(other.longest_outage);
        self.runs += other.runs;
        self.failed += other.failed;
        self.seconds += other.seconds;
        self.operations += other.operations;
        self.unknown += other.unknown;
        self.refused += other.refused;
        self.changes += other.changes;
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let share = |part: usize| 100.0 * part as f64 / self.operations.max(1) as f64;
        let faults: usize = self.faults.values().sum();
        writeln!(f, "| | |\n|---|---|")?;
        writeln!(f, "| runs, seeds | {}, {}; {} failed |", self.runs, self.seeds.len(), self.failed)?;
        writeln!(f, "| time with faults | {:.1} h |", self.seconds as f64 / 3_600.0)?;
        writeln!(f, "| faults | {faults} |")?;
        writeln!(
            f,
            "| calls | {}, of which {:.2} % with an unknown outcome, {:.2} % refused |",
            self.operations,
            share(self.unknown),
            share(self.refused)
        )?;
        writeln!(f, "| changes told | {} |", self.changes)?;
        writeln!(f, "| written again after a leader was lost | {} |", percentiles(&self.failovers))?;
        writeln!(f, "| written on every node after all was put right | {} |", percentiles(&self.healings))?;
        writeln!(f, "| longest outage of a connected majority | {:.1?} |", self.longest_outage)?;
        let mut kinds: Vec<_> = self.faults.iter().collect();
        kinds.sort_by_key(|(name, count)| (std::cmp::Reverse(**count), *name));
        let kinds: Vec<String> = kinds.iter().map(|(name, count)| format!("{name} {count}")).collect();
        writeln!(f, "| by kind | {} |", kinds.join(", "))
    }
}
