//! The result of a run, and its printed report.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use crate::availability::Outages;
use crate::environment::Environment;
use crate::resources::Usage;
use crate::workload::checks::Report;

/// The measurements and failures of a run.
pub struct Verdict {
    pub environment: Environment,
    pub seed: u64,
    pub nodes: usize,
    pub length: Duration,
    /// A description of each failure. The run passed if this is empty.
    pub failures: Vec<String>,
    /// The number of injected faults of each kind.
    pub faults: BTreeMap<&'static str, usize>,
    /// The only kinds of faults that were allowed; empty for all.
    pub only: Vec<String>,
    /// The results of the history checks, or `None` if they could not be completed.
    pub report: Option<Report>,
    /// A summary of the checks of continuous backup, if they ran and passed.
    pub archive: Option<String>,
    pub failovers: Vec<Duration>,
    pub healings: Vec<Duration>,
    pub outages: Outages,
    pub write_bound: Duration,
    /// The largest Raft log of any node, in bytes.
    pub largest_log: u64,
    pub beginning: Usage,
    pub most: Usage,
    pub end: Usage,
    pub timeline: String,
    /// The directory with the nodes' files, if it was kept because the run failed or `FAULTS_KEEP` is set.
    pub kept: Option<PathBuf>,
}

impl Verdict {
    pub fn holds(&self) -> bool {
        self.failures.is_empty()
    }

    /// Returns the command that repeats the run.
    fn command(&self) -> String {
        let minutes = self.length.as_secs_f64() / 60.0;
        let only = if self.only.is_empty() { String::new() } else { format!(" FAULTS_ONLY='{}'", self.only.join(",")) };
        format!(
            "FAULTS_ENVIRONMENT={} FAULTS_SEED={} FAULTS_MINUTES={minutes} FAULTS_NODES={}{only} tests/run faults \
             --ignored --nocapture soak_run",
            self.environment.name(),
            self.seed,
            self.nodes
        )
    }

    pub fn fault_count(&self) -> usize {
        self.faults.values().sum()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seed, nodes, seconds) = (self.seed, self.nodes, self.length.as_secs());
        if !self.holds() || std::env::var_os("FAULTS_TIMELINE").is_some() {
            writeln!(f, "what happened:\n{}", self.timeline)?;
        }
        let faults: Vec<String> = self.faults.iter().map(|(name, count)| format!("{name} {count}")).collect();
        let (environment, count) = (self.environment.name(), self.fault_count());
        writeln!(f, "seed {seed} in {environment}: {nodes} nodes, {seconds} s, {count} faults: {}", faults.join(", "))?;
        let Outages { after_changes, longest_with_majority, longest } = &self.outages;
        writeln!(
            f,
            "longest time without a write: {longest_with_majority:.1?} with a connected majority (bound {:?}), \
             {longest:.1?} under any conditions",
            self.write_bound
        )?;
        writeln!(f, "first write after a fault began or ended: {}", percentiles(after_changes))?;
        writeln!(f, "written again after a leader was lost: {}", percentiles(&self.failovers))?;
        writeln!(f, "written on every node after all was put right: {}", percentiles(&self.healings))?;
        writeln!(f, "a node took {} at the beginning, {} at most, {} in the end", self.beginning, self.most, self.end)?;
        writeln!(
            f,
            "largest Raft log: {} MiB (bound {} MiB)",
            self.largest_log >> 20,
            self.environment.log_bound() >> 20
        )?;
        if let Some(summary) = &self.archive {
            writeln!(f, "continuous backup: {summary}")?;
        }
        if let Some(report) = &self.report {
            write!(f, "{report}")?;
        }
        if let Some(kept) = &self.kept {
            writeln!(f, "all that the nodes left is in {}", kept.display())?;
        }
        if self.holds() {
            return writeln!(f, "seed {seed}: all of it holds");
        }
        for failure in &self.failures {
            writeln!(f, "FAILED: {failure}")?;
        }
        writeln!(f, "again: {}", self.command())
    }
}

/// Formats the median, the 95th percentile and the maximum of `times`.
pub fn percentiles(times: &[Duration]) -> String {
    let mut times = times.to_vec();
    times.sort();
    let Some(longest) = times.last() else { return "not measured".to_owned() };
    let at = |percent: usize| times[(times.len() - 1) * percent / 100].as_millis();
    let (half, most, count) = (at(50), at(95), times.len());
    format!("50 % within {half} ms, 95 % within {most} ms, longest {} ms ({count} times)", longest.as_millis())
}
