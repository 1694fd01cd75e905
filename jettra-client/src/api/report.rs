//! Collects the diagnostics of every node, on whichever route leads to it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;

use crate::client::{JettraClient, decode};
use crate::error::Result;
use crate::inner::Inner;
use crate::request::Request;
use crate::wire::NodeReport;

/// A node waits up to 5 s for its sections.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(7);
/// How many nodes are requested to relay the report of one member.
const MAX_RELAYS: usize = 3;

impl JettraClient {
    /// The status, findings, events, metrics and configuration of every node, sorted by `NodeID`. Needs no leader.
    ///
    /// Other members relay the report of a node that the client cannot reach, so one URL is enough. A node that is down
    /// has only [`errors`](NodeReport::errors). Nodes that hang delay the call by up to 35 s.
    ///
    /// # Errors
    /// Code `forbidden` unless the user may monitor the cluster.
    pub async fn get_node_reports(&self) -> Result<Vec<NodeReport>> {
        let inner = self.inner()?;
        let mut first = request().with_deadline(ATTEMPT_TIMEOUT);
        first.deadline = Some(3 * ATTEMPT_TIMEOUT);
        let response = self.outside().call(first).await?;
        let mut reports: Vec<NodeReport> = vec![decode(&request().name(), false, &response.body)?];

        // A direct request also reaches a node that is fenced, or partitioned from the others.
        let advertised: Vec<String> = members(&reports).into_values().collect();
        if !advertised.is_empty() {
            inner.note_members(&advertised);
        }
        let mut urls = self.urls();
        urls.retain(|url| *url != response.url);
        let mut relays = vec![response.url];
        for (url, report) in inner.fetch_reports(&urls, &request()).await {
            // Several URLs may lead to one node. A copy of a node has the same name, but another URL.
            if !reports.iter().any(|known| known.node == report.node && known.url == report.url) {
                reports.push(report);
                relays.push(url);
            }
        }

        relays.truncate(MAX_RELAYS);
        let mut relayed = Vec::new();
        for (node, url) in members(&reports) {
            if !reports.iter().any(|known| known.node == node) {
                relayed.push(inner.relay_report(&relays, NodeReport::new(node, url)));
            }
        }
        reports.extend(join_all(relayed).await);

        reports.sort_by(|a, b| a.node.cmp(&b.node));
        Ok(reports)
    }
}

impl Inner {
    /// Sends `request` to each URL once, and returns the URLs that responded with their reports.
    async fn fetch_reports(&self, urls: &[String], request: &Request) -> Vec<(String, NodeReport)> {
        let mut attempts = Vec::new();
        for url in urls {
            attempts.push(self.attempt_at(url, request, ATTEMPT_TIMEOUT, self.settings.max_response_bytes));
        }

        let responses = join_all(attempts).await.into_iter().flatten();
        responses.filter_map(|response| Some((response.url, serde_json::from_slice(&response.body).ok()?))).collect()
    }

    /// The most complete report that any of `relays` gets from the node of `empty`.
    async fn relay_report(&self, relays: &[String], mut empty: NodeReport) -> NodeReport {
        let reports = self.fetch_reports(relays, &request().param("node", &empty.node)).await;
        let best = reports.into_iter().map(|(_, report)| report).max_by_key(|report| report.sections.len());
        best.unwrap_or_else(|| {
            empty.errors.insert("status".to_owned(), "no member relayed the request to this node".to_owned());
            empty
        })
    }
}

fn request() -> Request {
    Request::read("/api/cluster/report")
}

/// The URL of each member that any report lists, by `NodeID`. The nodes of a partitioned cluster may disagree.
fn members(reports: &[NodeReport]) -> BTreeMap<String, String> {
    let listed = reports.iter().filter_map(|report| report.sections.get("status")?["nodes"].as_array()).flatten();
    listed.filter_map(|node| Some((node["id"].as_str()?.to_owned(), node["url"].as_str()?.to_owned()))).collect()
}
