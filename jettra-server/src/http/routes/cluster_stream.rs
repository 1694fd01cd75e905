//! `GET /api/cluster/stream`: the status of the cluster as Server-Sent Events, for the web UI.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::HealthReport;
use tokio::sync::{OwnedSemaphorePermit, watch};

use crate::auth::Principal;
use crate::cluster::Stop;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::http::sse::event;
use crate::service::access::{Grant, is_event_visible, visible_findings};
use crate::service::access::{MONITOR, READ};
use crate::service::budgets::quotas::QuotaPermit;
use crate::service::stream::{Disconnected, Writer};
use crate::sys::task;

pub(super) const ROUTES: &[Route] = &[route!(GET "/api/cluster/stream", Access::Role(READ), Plain, [], stream)];

/// A client that reads nothing for this long is disconnected.
const IDLE: Duration = Duration::from_secs(10);
/// The interval at which the user's credentials are checked again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

async fn stream(app: &Arc<App>, request: &Request) -> Result<Response> {
    let feed = &app.cluster_feed;
    let principal = request.context.principal.clone();
    let permit = feed.permits.clone().try_acquire_owned().map_err(|_| {
        Error::busy("this node has reached its limit of web UI streams: close some tabs, or use another node")
    })?;
    let quota = app.service.quotas.ui_streams.try_acquire(&principal, 1)?;
    let (writer, chunks) = Writer::new(IDLE, 1, ());
    let reader = Reader {
        grant: Grant::of_stream(&principal),
        principal,
        app: app.clone(),
        cluster: feed.cluster.subscribe(),
        faults: feed.faults.subscribe(),
        autopilot: feed.autopilot.subscribe(),
        samples: app.service.cluster.samples.subscribe(),
        doctor: feed.doctor.subscribe(),
        journal: feed.journal.subscribe(),
        _permits: (permit, quota),
    };
    feed.arrivals.send_modify(|count| *count += 1);
    task::spawn(reader.run(writer));
    Ok(Response::events(chunks))
}

/// The state of one client's event stream.
struct Reader {
    app: Arc<App>,
    grant: Grant,
    principal: Principal,
    cluster: watch::Receiver<Bytes>,
    faults: watch::Receiver<Bytes>,
    autopilot: watch::Receiver<Bytes>,
    samples: watch::Receiver<u64>,
    doctor: watch::Receiver<Option<HealthReport>>,
    journal: watch::Receiver<Arc<Vec<(u64, Bytes)>>>,
    _permits: (OwnedSemaphorePermit, QuotaPermit),
}

impl Reader {
    /// Sends events until the stream ends. The client learns the reason when it reconnects.
    async fn run(mut self, out: Writer) {
        let mut stop = self.app.service.cluster.stopped();
        let told = tokio::select! {
            told = self.send_events(&out) => told,
            // An error means that the node dropped the sender, which also ends the stream.
            _ = stop.wait_for(|stop| *stop != Stop::Running) => Ok(()),
            () = out.disconnected() => Err(Disconnected),
        };
        if told.is_ok() && out.end().await.is_err() {
            tracing::debug!("a client of the cluster stream disconnected before its end");
        }
    }

    /// Sends events for as long as the user is authorized.
    async fn send_events(&mut self, out: &Writer) -> std::result::Result<(), Disconnected> {
        let samples = self.app.service.cluster.samples.after(0);
        let mut sampled = samples.last().map_or(0, |sample| sample.time);
        out.put(event("samples", None, &samples)).await?;
        self.cluster.mark_changed();
        self.faults.mark_changed();
        self.autopilot.mark_changed();
        self.doctor.mark_changed();
        self.journal.mark_changed();
        let mut journalled = 0;
        let mut check = tokio::time::interval(RECHECK_INTERVAL);
        // The same permission as for `GET /api/cluster/autopilot`.
        let sees_autopilot = self.principal.has(MONITOR);
        loop {
            tokio::select! {
                Ok(()) = self.cluster.changed() => send_newest(&mut self.cluster, out).await?,
                Ok(()) = self.faults.changed() => send_newest(&mut self.faults, out).await?,
                Ok(()) = self.autopilot.changed(), if sees_autopilot => send_newest(&mut self.autopilot, out).await?,
                Ok(()) = self.samples.changed() => {
                    for sample in self.app.service.cluster.samples.after(sampled) {
                        sampled = sample.time;
                        out.put(event("sample", None, &sample)).await?;
                    }
                }
                Ok(()) = self.doctor.changed() => {
                    let diagnosis = self.doctor.borrow_and_update().clone();
                    if let Some(diagnosis) = diagnosis {
                        out.put(event("doctor", None, &visible_findings(&self.principal, diagnosis))).await?;
                    }
                }
                Ok(()) = self.journal.changed() => {
                    let journal = self.journal.borrow_and_update().clone();
                    let fresh = journal.iter().filter(|(rev, _)| *rev > journalled).map(|(_, text)| text);
                    let fresh: Vec<_> = fresh.filter(|text| is_event_visible(&self.principal, text)).collect();
                    journalled = journal.last().map_or(journalled, |(rev, _)| *rev);
                    if !fresh.is_empty() {
                        out.put(events(&fresh)).await?;
                    }
                }
                _ = check.tick() => if !self.may_stay() { return Ok(()) },
                else => return Ok(()),
            }
        }
    }

    /// Whether the credentials are still valid. A change of password or role, a revoked or expired token, and the end of
    /// protected mode each end the stream.
    fn may_stay(&self) -> bool {
        self.app.service.cluster.running().is_none_or(|consensus| self.grant.check(&consensus.state()).is_ok())
    }
}

/// Sends the encoded event in `cell`, if it has one.
async fn send_newest(cell: &mut watch::Receiver<Bytes>, out: &Writer) -> std::result::Result<(), Disconnected> {
    let event = cell.borrow_and_update().clone();
    if !event.is_empty() {
        out.put(event).await?;
    }
    Ok(())
}

/// Encodes the SSE event `events` from cluster events that are already serialized.
fn events(entries: &[&Bytes]) -> Bytes {
    let mut out = b"event: events\ndata: [".to_vec();
    for (n, entry) in entries.iter().enumerate() {
        if n > 0 {
            out.push(b',');
        }
        out.extend_from_slice(entry);
    }
    out.extend_from_slice(b"]\n\n");
    out.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_events_are_sent_as_one_array() {
        let entries = [&Bytes::from_static(b"{\"rev\":1}"), &Bytes::from_static(b"{\"rev\":2}")];
        assert_eq!(events(&entries), "event: events\ndata: [{\"rev\":1},{\"rev\":2}]\n\n");
    }
}
