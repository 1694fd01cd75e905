//! Sizes the steps of a job that works through the log, where the requests of clients wait behind each step.
//!
//! While clients are active, applying a step should take about as long as committing a small command. A request then
//! takes at most about twice its usual time, and the job still finishes on a slow disk or network. An occasional step
//! of the smallest size measures that commit latency.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Job;

const MIN_DOCUMENTS: usize = 16;
const MAX_DOCUMENTS: usize = 4_000;
/// A step may work this long, however fast commits are.
const MIN_WORK: Duration = Duration::from_millis(1);
/// One step in this many measures the commit latency.
const PROBE_INTERVAL: u64 = 16;
/// Clients count as active until the job's steps have taken this long without a request.
const ACTIVE_FOR: Duration = Duration::from_millis(250);
/// The same for clients that were active before the job. It is shorter, because they may have only prepared the job.
const EXPECTED_FOR: Duration = Duration::from_millis(100);

/// The decision. It reads no clock.
#[derive(Debug)]
struct Sizer {
    /// The count of reads and writes that is explained by the job itself or was seen before.
    known_requests: u64,
    /// The remainder of [`ACTIVE_FOR`].
    active_for: Duration,
    documents: usize,
    commit_latency: Option<Duration>,
    limited_steps: u64,
}

impl Sizer {
    fn new(requests: u64) -> Self {
        Sizer {
            known_requests: requests,
            active_for: Duration::ZERO,
            documents: 2 * MIN_DOCUMENTS,
            commit_latency: None,
            limited_steps: 0,
        }
    }

    fn is_probing(&self) -> bool {
        self.limited_steps.is_multiple_of(PROBE_INTERVAL)
    }

    fn limit(&mut self, requests: u64) -> Option<usize> {
        if requests > self.known_requests {
            self.known_requests = requests;
            self.active_for = ACTIVE_FOR;
        }

        let documents = if self.is_probing() { MIN_DOCUMENTS } else { self.documents };
        (!self.active_for.is_zero()).then_some(documents)
    }

    /// Adapts the size to a limited step that took `elapsed`, and returns the part of that time which was work.
    fn record(&mut self, elapsed: Duration) -> Duration {
        let latency = self.commit_latency.unwrap_or(elapsed);
        let worked = elapsed.saturating_sub(latency);
        let target = latency.max(MIN_WORK);

        if self.is_probing() || self.documents == MIN_DOCUMENTS || elapsed < latency / 2 {
            // Neither a single stall nor a single fast commit changes the estimate much.
            let lowest = (latency * 7 / 8).min(2 * elapsed);
            self.commit_latency = Some(elapsed.clamp(lowest, latency * 9 / 8));
        }
        if !self.is_probing() {
            let documents = if worked < target { self.documents * 5 / 4 } else { self.documents * 3 / 4 };
            self.documents = documents.clamp(MIN_DOCUMENTS, MAX_DOCUMENTS);
        }

        self.limited_steps += 1;
        self.active_for = self.active_for.saturating_sub(elapsed);
        worked
    }
}

/// A job whose steps are commands in the log.
#[derive(Debug)]
pub struct LogJob {
    pub job: Job,
    sizer: Sizer,
}

impl LogJob {
    /// `rev` is the applied revision, by which the job notices the writes of others. With `expects_clients`, its
    /// first steps are limited before it has noticed any.
    pub fn new(job: Job, rev: u64, expects_clients: bool) -> Self {
        debug_assert!(job.kind.is_replicated());
        let mut sizer = Sizer::new(rev + job.scheduler.reads.load(Ordering::Relaxed));
        if expects_clients {
            sizer.active_for = EXPECTED_FOR;
        }
        LogJob { job, sizer }
    }

    /// Counts reads and commands of the job itself, so that they are not taken for those of clients.
    pub fn note_own_requests(&mut self, count: usize) {
        self.sizer.known_requests += count as u64;
    }

    /// The most documents for the next step; `None` while no client is active.
    pub fn limit(&mut self, rev: u64) -> Option<usize> {
        self.sizer.limit(rev + self.job.scheduler.reads.load(Ordering::Relaxed))
    }

    /// Records a step that took `elapsed` from its proposal to its result, and rests if clients are active.
    /// `limit` is the limit that the step had.
    pub async fn rest(&mut self, elapsed: Duration, limit: Option<usize>) {
        if self.sizer.active_for.is_zero() {
            self.job.rest(elapsed);
            return;
        }

        let worked = self.sizer.record(elapsed);
        let worked = if limit.is_some() { worked } else { elapsed };
        // The writer was free while the step waited for its commit.
        let rest = self.job.rest(worked).saturating_sub(elapsed - worked);
        if !rest.is_zero() {
            tokio::time::sleep(rest).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_limited_only_while_others_send_requests() {
        let mut sizer = Sizer::new(100);
        sizer.known_requests += 1;
        assert_eq!(sizer.limit(100), None, "its own command is not applied here yet");
        assert_eq!(sizer.limit(101), None);
        assert_eq!(sizer.limit(102), Some(MIN_DOCUMENTS));

        sizer.record(ACTIVE_FOR / 2);
        assert!(sizer.limit(102).is_some());
        sizer.record(ACTIVE_FOR / 2);
        assert_eq!(sizer.limit(102), None);
    }

    #[test]
    fn a_step_works_about_as_long_as_a_commit_takes() {
        for (latency_us, document_us) in [(1_000, 5), (3_000, 40), (150_000, 100)] {
            let mut sizer = Sizer::new(0);
            let mut work_us = Vec::new();
            for requests in 1..=200 {
                let work = sizer.limit(requests).unwrap() as u64 * document_us;
                let stall = if requests == 97 { 1_000_000 } else { 0 };
                sizer.record(Duration::from_micros(latency_us + work + stall));
                work_us.push(work);
            }

            assert!(work_us.iter().all(|work| *work < 5 * latency_us / 2), "{work_us:?}");
            assert!(work_us.iter().sum::<u64>() / 200 > latency_us / 2, "{work_us:?}");
        }
    }
}
