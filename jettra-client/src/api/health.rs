//! The cluster's health check (the doctor) and its event log.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::client::{JettraClient, decode};
use crate::error::Result;
use crate::options::EventOptions;
use crate::request::Request;
use crate::wire::{ClusterEvent, EventKind, HealthReport};

impl JettraClient {
    /// Reads the responding node's copy of the cluster event log: elections, membership changes, lost and regained contact,
    /// alarms and administrative requests. By default it returns the oldest 100 events, oldest first.
    ///
    /// Events of a kind that this version of the client does not know are skipped.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// use jettra_client::EventOptions;
    /// use jettra_client::wire::EventKind;
    ///
    /// for event in client.get_cluster_events(&EventOptions::new().newest_first().limit(10)).await? {
    ///     println!("{} {}: {}", event.rev, event.kind, event.message);
    /// }
    /// let all = client.get_cluster_events(&EventOptions::new()).await?;
    /// let elected = all.iter().find(|event| event.kind == EventKind::Elected).expect("somebody leads");
    /// assert_eq!(elected.node.as_deref(), Some("node1"));
    ///
    /// // Request only the events after a known revision.
    /// assert!(client.get_cluster_events(&EventOptions::new().after(all.last().unwrap().rev)).await?.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_cluster_events(&self, options: &EventOptions) -> Result<Vec<ClusterEvent>> {
        let mut offset = options.offset;
        loop {
            let request = Request::read("/api/cluster/events")
                .maybe("after", options.after)
                .maybe("limit", options.limit)
                .maybe("offset", offset)
                .maybe("order", options.newest_first.then_some("desc"));
            let name = request.name();
            let page: Vec<Box<RawValue>> = self.call_json(request).await?;
            let events = known_events(&name, &page)?;
            // An empty result means the end of the log, so a page of only unknown events is not returned as one.
            if !events.is_empty() || page.is_empty() {
                return Ok(events);
            }
            offset = Some(offset.unwrap_or(0).saturating_add(page.len() as u64));
        }
    }

    /// Runs the cluster's health check. Each finding describes a problem and its remedy, whereas notices do not affect
    /// the cluster's health. Any node can serve this call.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_health_report(&self) -> Result<HealthReport> {
        self.call_json(Request::read("/api/cluster/doctor")).await
    }
}

/// Decodes the events whose kind this version knows.
fn known_events(call: &str, page: &[Box<RawValue>]) -> Result<Vec<ClusterEvent>> {
    #[derive(Deserialize)]
    struct Head {
        kind: String,
    }
    let mut events = Vec::new();
    for event in page.iter().map(|event| event.get().as_bytes()) {
        if EventKind::parse(&decode::<Head>(call, false, event)?.kind).is_some() {
            events.push(decode(call, false, event)?);
        }
    }
    Ok(events)
}
