//! Shares the CPU time that clients leave among a node's background jobs, and tracks their progress.
//!
//! A job works in short steps. After each one it reports the step's duration and is told how long to rest.
//!
//! - `budget`: the decision, as pure functions
//! - `kind`: the kinds of job
//! - `log_steps`: the size of the steps of a job that works through the log

mod budget;
mod kind;
mod log_steps;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use self::budget::Claim;
pub use self::kind::JobKind;
pub use self::log_steps::LogJob;
use crate::sys::environment::{Blocking, Environment};

/// The shortest period over which loads are measured.
const PERIOD: Duration = Duration::from_millis(200);

/// The background jobs of one node.
#[derive(Debug)]
pub struct Scheduler {
    blocking: Blocking,
    cores: f64,
    /// The reads that this node has served or confirmed.
    reads: AtomicU64,
    table: Mutex<Table>,
}

#[derive(Debug)]
struct Table {
    jobs: BTreeMap<u64, Entry>,
    next_id: u64,
    /// The cores that jobs may use in the current period.
    budget: f64,
    period_start: Instant,
    cpu_at_start: Duration,
    /// The working time of all jobs in the current period, including finished ones.
    period_work: Duration,
}

#[derive(Debug)]
struct Entry {
    status: JobStatus,
    urgency: f64,
    period_work: Duration,
    /// The cores that the job used in the previous period.
    load: f64,
}

/// The progress of a job, in the unit of its kind.
#[derive(Debug, Clone)]
pub struct JobStatus {
    pub kind: JobKind,
    pub subject: String,
    pub started: Instant,
    pub worked: Duration,
    pub done: u64,
    /// An estimate.
    pub total: Option<u64>,
}

impl Scheduler {
    pub fn new(environment: &Environment) -> Arc<Self> {
        let Environment { blocking, host, .. } = environment;
        let cores = host.cores() as f64;
        let table = Table {
            jobs: BTreeMap::new(),
            next_id: 0,
            budget: cores,
            period_start: Instant::now(),
            cpu_at_start: blocking.process_cpu_time(),
            period_work: Duration::ZERO,
        };
        Arc::new(Scheduler { blocking: blocking.clone(), cores, reads: AtomicU64::new(0), table: Mutex::new(table) })
    }

    /// Registers a job until the result is dropped. `subject` tells the operator what it works on.
    pub fn start(self: &Arc<Self>, kind: JobKind, subject: impl Into<String>) -> Job {
        let subject = subject.into();
        let status = JobStatus { kind, subject, started: Instant::now(), worked: Duration::ZERO, done: 0, total: None };

        let mut table = self.table.lock();
        let id = table.next_id;
        table.next_id += 1;
        table.jobs.insert(id, Entry { status, urgency: 0.0, period_work: Duration::ZERO, load: 0.0 });
        Job { scheduler: Arc::clone(self), id, kind }
    }

    /// Counts a read, which may have to wait for the step of a [`LogJob`].
    pub fn note_read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }

    /// Sets the metrics of the budget and of each kind of job.
    pub fn update_gauges(&self) {
        metrics::gauge!("jettra_job_budget_cores").set(self.budget());

        let jobs = self.jobs();
        for kind in JobKind::ALL {
            let jobs = jobs.iter().filter(|job| job.kind == kind);
            let done: u64 = jobs.clone().map(|job| job.done).sum();
            let expected: u64 = jobs.clone().filter_map(|job| job.total).sum();
            metrics::gauge!("jettra_jobs", "kind" => kind.name()).set(jobs.count() as f64);
            metrics::gauge!("jettra_job_done", "kind" => kind.name()).set(done as f64);
            metrics::gauge!("jettra_job_expected", "kind" => kind.name()).set(expected as f64);
        }
    }

    /// The jobs in progress, oldest first.
    pub fn jobs(&self) -> Vec<JobStatus> {
        self.table.lock().jobs.values().map(|entry| entry.status.clone()).collect()
    }

    /// The cores that jobs may currently use together.
    fn budget(&self) -> f64 {
        let mut table = self.table.lock();
        table.measure(self.cores, &self.blocking);
        table.budget
    }
}

impl Table {
    /// Ends the period if it is over, and derives the next budget from it.
    fn measure(&mut self, cores: f64, blocking: &Blocking) {
        let elapsed = self.period_start.elapsed();
        if elapsed < PERIOD {
            return;
        }

        let cpu = blocking.process_cpu_time();
        let process_load = cpu.saturating_sub(self.cpu_at_start).div_duration_f64(elapsed);
        let job_load = std::mem::take(&mut self.period_work).div_duration_f64(elapsed);
        self.budget = budget::spare_cores(cores, process_load, job_load);

        for entry in self.jobs.values_mut() {
            entry.load = std::mem::take(&mut entry.period_work).div_duration_f64(elapsed).min(1.0);
        }
        self.period_start += elapsed;
        self.cpu_at_start = cpu;
    }
}

/// A job in progress.
#[derive(Debug)]
pub struct Job {
    scheduler: Arc<Scheduler>,
    id: u64,
    kind: JobKind,
}

impl Job {
    /// Records a step that took `worked`, and returns how long to rest before the next one.
    pub fn rest(&self, worked: Duration) -> Duration {
        let mut table = self.scheduler.table.lock();
        let Some(entry) = table.jobs.get_mut(&self.id) else { return Duration::ZERO };
        entry.status.worked += worked;
        entry.period_work += worked;
        let urgency = entry.urgency;
        table.period_work += worked;
        table.measure(self.scheduler.cores, &self.scheduler.blocking);

        let others = table.jobs.iter().filter(|(id, entry)| **id != self.id && entry.load > 0.0);
        let claim = Claim {
            budget: table.budget,
            other_jobs: others.clone().count(),
            other_load: others.map(|(_, entry)| entry.load).sum(),
            is_replicated: self.kind.is_replicated(),
            urgency,
        };
        claim.rest(worked)
    }

    /// Shortens the rests: 0 leaves them as they are, and 1 omits them.
    pub fn set_urgency(&self, urgency: f64) {
        self.update(|entry| entry.urgency = if urgency > 0.0 { urgency.min(1.0) } else { 0.0 });
    }

    pub fn advance(&self, units: u64) {
        self.update(|entry| entry.status.done += units);
    }

    pub fn set_done(&self, units: u64) {
        self.update(|entry| entry.status.done = units);
    }

    pub fn set_total(&self, units: u64) {
        self.update(|entry| entry.status.total = Some(units));
    }

    fn update(&self, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.scheduler.table.lock().jobs.get_mut(&self.id) {
            change(entry);
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.scheduler.table.lock().jobs.remove(&self.id);
    }
}
