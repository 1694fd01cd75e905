//! The status of the cluster, collected once for all clients of `GET /api/cluster/stream`.
//!
//! One task per node polls the cluster, and only while there are subscribers. It publishes to `watch` channels, which hold
//! only the latest value, so a slow client may skip states but always gets the newest. A stalled client is disconnected.
//! The statistics come from [`crate::cluster::Samples`], which every node collects continuously.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::{ClusterView, HealthReport};
use serde::Deserialize;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::sse::event;
use crate::cluster::{Cluster, EventQuery, Stop};
use crate::limits;
use crate::storage::Order;

/// The interval between two reads of the cluster status, unless a change triggers one earlier.
const STATUS_INTERVAL: Duration = Duration::from_millis(250);
/// The minimum interval between two reads of the cluster status.
const MIN_STATUS_INTERVAL: Duration = Duration::from_millis(50);
/// The interval at which values that change constantly, such as log indexes and machine metrics, are published.
const METRICS_INTERVAL: Duration = Duration::from_millis(750);
/// The interval between two reads of the cluster event log.
const EVENTS_INTERVAL: Duration = Duration::from_millis(500);
/// The number of recent cluster events that are retained, and sent to a new subscriber.
const MAX_EVENTS: usize = 200;
/// The interval between two health reports from the doctor.
const DOCTOR_INTERVAL: Duration = Duration::from_secs(2);
/// The interval between two reads of the faults.
const FAULTS_INTERVAL: Duration = Duration::from_millis(500);
/// The interval between two requests for the autopilot's status.
const AUTOPILOT_INTERVAL: Duration = Duration::from_secs(1);

/// The channels that all subscribers of a node share.
pub struct ClusterFeed {
    pub permits: Arc<Semaphore>,
    /// Incremented for each new subscriber, to wake the polling loops.
    pub arrivals: watch::Sender<u64>,
    /// The encoded event `cluster`; empty while it is unknown.
    pub cluster: watch::Sender<Bytes>,
    /// The encoded event `faults`; empty while it is unknown.
    pub faults: watch::Sender<Bytes>,
    /// The encoded event `autopilot`; empty while it is unknown.
    pub autopilot: watch::Sender<Bytes>,
    /// The doctor's latest report.
    pub doctor: watch::Sender<Option<HealthReport>>,
    /// The latest cluster events, oldest first, with their revisions.
    pub journal: watch::Sender<Arc<Vec<(u64, Bytes)>>>,
}

impl Default for ClusterFeed {
    fn default() -> Self {
        let permits = Arc::new(Semaphore::new(limits::UI_STREAMS));
        let (arrivals, journal) = (watch::Sender::new(0), watch::Sender::new(Arc::default()));
        ClusterFeed {
            permits,
            arrivals,
            cluster: watch::Sender::default(),
            faults: watch::Sender::default(),
            autopilot: watch::Sender::default(),
            doctor: watch::Sender::default(),
            journal,
        }
    }
}

impl ClusterFeed {
    /// Polls the cluster while there are subscribers, until the node stops.
    pub async fn run(self: Arc<Self>, cluster: Arc<Cluster>) {
        let mut stop = cluster.stopped();
        tokio::select! {
            () = self.poll_status(&cluster) => {}
            () = self.poll_events(&cluster) => {}
            () = self.examine(&cluster) => {}
            () = self.poll(&self.faults, FAULTS_INTERVAL, || faults_event(&cluster)) => {}
            () = self.poll(&self.autopilot, AUTOPILOT_INTERVAL, || autopilot_event(&cluster)) => {}
            _ = stop.wait_for(|stop| *stop != Stop::Running) => {}
        }
    }

    /// Returns true if there is a subscriber. Otherwise calls `forget` to drop data that would go stale, waits for a
    /// subscriber and returns false.
    async fn is_read(&self, arrivals: &mut watch::Receiver<u64>, forget: impl Fn()) -> bool {
        arrivals.mark_unchanged();
        if self.cluster.receiver_count() > 0 {
            return true;
        }
        forget();
        // This cannot fail, because `self` owns the sender.
        arrivals.changed().await.ok();
        false
    }

    async fn poll_status(&self, cluster: &Arc<Cluster>) {
        let mut arrivals = self.arrivals.subscribe();
        let mut last: Option<(ClusterView, Instant)> = None;
        loop {
            if !self.is_read(&mut arrivals, || drop(self.cluster.send_replace(Bytes::new()))).await {
                last = None;
            }
            match cluster.status.renderer.view().await {
                Ok(view) => self.publish_status(view, &mut last),
                Err(e) => tracing::debug!(error = %e, "failed to read the cluster status"),
            }
            tokio::time::sleep(MIN_STATUS_INTERVAL).await;
            match cluster.running() {
                Some(consensus) => consensus.changed(STATUS_INTERVAL - MIN_STATUS_INTERVAL).await,
                None => tokio::time::sleep(STATUS_INTERVAL - MIN_STATUS_INTERVAL).await,
            }
        }
    }

    async fn examine(&self, cluster: &Arc<Cluster>) {
        let mut arrivals = self.arrivals.subscribe();
        loop {
            self.is_read(&mut arrivals, || drop(self.doctor.send_replace(None))).await;
            let diagnosis = Some(cluster.doctor.report().await);
            self.doctor.send_if_modified(|last| {
                let is_new = *last != diagnosis;
                *last = diagnosis;
                is_new
            });
            tokio::time::sleep(DOCTOR_INTERVAL).await;
        }
    }

    /// Keeps the newest result of `encode` in `cell` while the feed has a client. `None` keeps the previous event.
    async fn poll<F>(&self, cell: &watch::Sender<Bytes>, interval: Duration, encode: impl Fn() -> F)
    where
        F: Future<Output = Option<Bytes>>,
    {
        let mut arrivals = self.arrivals.subscribe();
        loop {
            self.is_read(&mut arrivals, || drop(cell.send_replace(Bytes::new()))).await;
            if let Some(event) = encode().await {
                cell.send_if_modified(|last| std::mem::replace(last, event.clone()) != event);
            }
            tokio::time::sleep(interval).await;
        }
    }

    async fn poll_events(&self, cluster: &Arc<Cluster>) {
        let mut arrivals = self.arrivals.subscribe();
        loop {
            self.is_read(&mut arrivals, || drop(self.journal.send_replace(Arc::default()))).await;
            let after = self.journal.borrow().last().map_or(0, |(rev, _)| *rev);
            let order = if after == 0 { Order::Descending } else { Order::Ascending };
            match cluster.status.events.query(EventQuery { after, order, offset: 0, limit: MAX_EVENTS }, |_| true).await
            {
                Ok(fresh) if !fresh.is_empty() => self.note(fresh, after == 0),
                Ok(_) => {}
                Err(e) => tracing::debug!(error = %e, "failed to read the cluster event log"),
            }
            tokio::time::sleep(EVENTS_INTERVAL).await;
        }
    }

    fn note(&self, mut fresh: Vec<Bytes>, newest_first: bool) {
        #[derive(Deserialize)]
        struct Event {
            rev: u64,
        }
        if newest_first {
            fresh.reverse();
        }
        let fresh = fresh.into_iter().filter_map(|text| Some((serde_json::from_slice::<Event>(&text).ok()?.rev, text)));
        self.journal.send_modify(|journal| {
            let all = journal.iter().cloned().chain(fresh).collect::<Vec<_>>();
            *journal = Arc::new(all[all.len().saturating_sub(MAX_EVENTS)..].to_vec());
        });
    }

    fn publish_status(&self, view: ClusterView, last: &mut Option<(ClusterView, Instant)>) {
        let due = match last {
            None => true,
            Some((before, at)) => {
                *before != view && (at.elapsed() >= METRICS_INTERVAL || outline(before) != outline(&view))
            }
        };
        if due {
            self.cluster.send_replace(event("cluster", None, &view));
            *last = Some((view, Instant::now()));
        }
    }
}

async fn faults_event(cluster: &Cluster) -> Option<Bytes> {
    Some(event("faults", None, &cluster.status.renderer.faults()))
}

async fn autopilot_event(cluster: &Cluster) -> Option<Bytes> {
    // A node that is not a member yet has no status.
    let status = cluster.autopilot.status().await.ok()?;
    Some(event("autopilot", None, &status))
}

/// Returns `view` without the values that change constantly.
fn outline(view: &ClusterView) -> ClusterView {
    let mut outline = ClusterView { applied_index: None, commit_index: None, uptime_ms: None, ..view.clone() };
    for node in &mut outline.nodes {
        (node.matched_index, node.lag_entries, node.last_contact_ms) = (None, None, None);
        (node.joining, node.metrics) = (None, None);
    }
    outline
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_wait_and_changes_do_not() {
        let live = ClusterFeed::default();
        let mut last = None;
        let view = |term, applied| ClusterView {
            enabled: true,
            term: Some(term),
            applied_index: Some(applied),
            ..ClusterView::default()
        };
        let told = |live: &ClusterFeed| String::from_utf8_lossy(&live.cluster.borrow()).into_owned();
        live.publish_status(view(1, 1), &mut last);
        assert!(told(&live).starts_with("event: cluster\ndata: {\"enabled\":true,"), "{}", told(&live));
        live.publish_status(view(1, 2), &mut last);
        assert!(told(&live).contains("\"appliedIndex\":1"), "{}", told(&live));
        live.publish_status(view(2, 3), &mut last);
        assert!(told(&live).contains("\"appliedIndex\":3"), "{}", told(&live));
        last = last.map(|(view, at)| (view, at - METRICS_INTERVAL));
        live.publish_status(view(2, 4), &mut last);
        assert!(told(&live).contains("\"appliedIndex\":4"), "{}", told(&live));
    }
    #[test]
    fn the_journal_is_told_in_order_and_bounded() {
        let live = ClusterFeed::default();
        let entry = |rev: u64| Bytes::from(format!("{{\"rev\":{rev}}}"));
        live.note((1..=3).rev().map(entry).collect(), true);
        live.note((4..=MAX_EVENTS as u64 + 1).map(entry).collect(), false);
        let journal = live.journal.borrow().clone();
        assert_eq!((journal.len(), journal[0].0, journal[MAX_EVENTS - 1].0), (MAX_EVENTS, 2, MAX_EVENTS as u64 + 1));
    }
}
