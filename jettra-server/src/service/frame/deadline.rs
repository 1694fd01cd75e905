//! The time limits of a request.
//!
//! A limit that the caller chose covers the whole request. Otherwise each part has a default of its own, so that a long
//! operation that proceeds does not fail. [`Call::deadline`] ends the current wait for the cluster, and follows from this.

use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::{Call, Cluster};
use crate::config::Config;
use crate::limits;

/// Decides how long each part of a request may take.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    is_chosen: bool,
    /// The end of queries and searches, which replaces their default timeouts.
    work: Option<Instant>,
    /// Set if the write has waited in the queue while the cluster committed nothing. That counts towards its default timeout.
    stall: Option<LastApplied>,
}

impl Deadline {
    /// `is_chosen` says whether the caller chose the deadline of the request's call.
    pub fn new(is_chosen: bool) -> Self {
        Deadline { is_chosen, work: None, stall: None }
    }

    /// Makes queries and searches end at `end`.
    pub fn with_work_until(self, end: Instant) -> Self {
        Deadline { work: Some(end), ..self }
    }

    /// Whether the caller chose the limit.
    pub fn is_chosen(&self) -> bool {
        self.is_chosen
    }

    /// Adds a limit that the caller chose. It replaces the default ones, but not an earlier one of the caller.
    pub fn choose(&mut self, call: &mut Call, end: Instant) {
        call.deadline = if self.is_chosen { call.deadline.min(end) } else { end };
        self.work = Some(call.deadline);
        self.is_chosen = true;
    }

    /// The rest of the time that the caller chose.
    pub fn chosen_time(&self, call: &Call) -> Option<Duration> {
        self.is_chosen.then(|| call.left())
    }

    /// The rest of the time that the caller chose for queries.
    pub fn chosen_work_time(&self) -> Option<Duration> {
        self.work.filter(|_| self.is_chosen).map(|end| end.saturating_duration_since(Instant::now()))
    }

    /// Whether the time for queries and searches has a limit, and has run out.
    pub fn is_work_overdue(&self) -> bool {
        self.work.is_some_and(|end| end <= Instant::now())
    }

    /// The end of work that has no default of its own.
    pub fn of_work(&self, call: &Call) -> Instant {
        self.work.unwrap_or(call.deadline)
    }

    /// The end of a query that starts now.
    pub fn of_query(&self, call: &Call, is_full_scan: bool) -> Instant {
        match self.work {
            Some(end) => end,
            None if self.is_chosen => call.deadline,
            None if is_full_scan => Instant::now() + limits::SCAN,
            None => Instant::now() + limits::shortened_in_tests(limits::QUERY),
        }
    }

    /// The end of the search for the documents of an update. A configured `RequestTimeoutMs` limits it for all clients.
    pub fn of_search(&self, call: &Call, config: &Config) -> Instant {
        let may_run_long = self.is_chosen || config.request_timeout == limits::REQUEST_TIMEOUT;
        if may_run_long { self.of_work(call) } else { call.deadline }
    }

    /// The end of the next step of a long operation: the default timeout applies to each step.
    pub fn of_step(&self, call: &Call, config: &Config, cluster: &Cluster) -> Instant {
        let timeout = if self.is_chosen { limits::TIMEOUT } else { config.request_timeout };

        // Steps that change nothing commit nothing either, so a stall counts only without a leader.
        let start = match self.stall {
            Some(mut stall) if !cluster.has_leader() => stall.update(cluster),
            _ => Instant::now(),
        };
        match self.work {
            Some(end) => end.min(start + timeout),
            None if self.is_chosen => call.deadline,
            None => start + timeout,
        }
    }

    /// The longest wait of a write for its start. A configured `RequestTimeoutMs` applies unless the caller chose a limit.
    pub fn queue_time(&self, call: &Call, config: &Config) -> Duration {
        if self.is_chosen {
            return call.left();
        }
        let timeout = config.request_timeout;
        let limit = if timeout == limits::REQUEST_TIMEOUT { limits::TIMEOUT } else { timeout };
        self.work.map_or(limit, |end| limit.min(end - Instant::now()))
    }

    /// Brings a limit on queries and searches forward to `end`.
    pub fn shorten_work(&mut self, end: Instant) {
        self.work = self.work.min(Some(end));
    }

    /// Excludes an idle time from the limit on queries and searches.
    pub fn discount_idle(&mut self, idle: Duration) {
        self.work = self.work.map(|end| end + idle);
    }

    /// Excludes the duration of a search from the time that the request may wait for the cluster.
    pub fn discount_search(&self, call: &mut Call, config: &Config, elapsed: Duration) {
        call.deadline = self.of_search(call, config).min(call.deadline + elapsed);
    }

    /// Excludes the wait for the start of a write from its default timeout.
    pub fn discount_wait(&self, call: &mut Call, waited: Duration) {
        if !self.is_chosen {
            let end = call.deadline + waited;
            call.deadline = end.min(self.work.unwrap_or(end));
        }
    }

    /// Records whether the cluster had stalled when the write started.
    pub fn set_stall(&mut self, stall: Option<LastApplied>) {
        self.stall = stall.filter(|_| !self.is_chosen);
    }
}

/// The last time at which this node was seen to have applied new entries.
///
/// The default timeout limits the wait for a leader or a majority. It does not limit the wait behind writes that proceed.
#[derive(Debug, Clone, Copy)]
pub struct LastApplied {
    applied: Option<u64>,
    seen: Instant,
}

impl LastApplied {
    pub fn new(cluster: &Cluster) -> Self {
        LastApplied { applied: cluster.running().map(|consensus| consensus.applied_index()), seen: Instant::now() }
    }

    /// Returns the start of the stall, or the present if it has ended.
    pub fn update(&mut self, cluster: &Cluster) -> Instant {
        let now = LastApplied::new(cluster);
        if now.applied > self.applied {
            *self = now;
        }
        self.seen
    }
}
