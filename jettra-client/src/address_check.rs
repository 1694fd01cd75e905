//! Checks that the node at an address belongs to the client's cluster.
//!
//! A node confirms its cluster to an unauthenticated caller who names it. A node before 0.5.0 does not, and once it has a
//! password, it reveals only its name and its uptime. These are compared with a [`Sighting`].
//!
//! The check prevents accidents. Only TLS protects against a server that lies.

use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::json;

use crate::request::Request;
use crate::retry::{Failure, Safety};
use crate::transport::{Answer, AttemptContext, AttemptError, Authorization, attempt};

const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// The cluster's report that it has reached a member at a URL. Members authenticate each other, so a process that has
/// listened there since before that contact is the member, if the URL means the same to the client.
#[derive(Debug, Clone)]
pub(crate) struct Sighting {
    pub(crate) url: String,
    /// The member's `NodeID`.
    pub(crate) name: String,
    pub(crate) at: Instant,
}

/// Why an address is not used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("{0}")]
    Unreachable(String),
    #[error("the node belongs to another cluster")]
    OtherCluster,
    #[error("the server did not confirm that it belongs to this cluster; to use it, add it to the URLs")]
    Unconfirmed,
}

impl From<AttemptError> for Rejection {
    fn from(attempt: AttemptError) -> Rejection {
        match attempt {
            AttemptError::Failed(failure, _) if failure.is_other_cluster() => Rejection::OtherCluster,
            AttemptError::Failed(Failure::Unreachable(message) | Failure::Lost { message, .. }, _) => {
                Rejection::Unreachable(message)
            }
            _ => Rejection::Unconfirmed,
        }
    }
}

/// One check of one address.
pub(crate) struct AddressCheck<'a> {
    /// An empty pool, because an older connection may lead to a previous owner of the address.
    pub(crate) http: reqwest::Client,
    pub(crate) url: &'a str,
    pub(crate) cluster: &'a str,
    pub(crate) sighting: Option<Sighting>,
    /// Sent only to a process that matches the sighting.
    pub(crate) authorization: Authorization,
    pub(crate) limit: Duration,
}

impl AddressCheck<'_> {
    pub(crate) async fn run(&self) -> Result<(), Rejection> {
        let checked = tokio::time::timeout(self.limit, self.identify()).await;
        checked.unwrap_or_else(|_elapsed| Err(Rejection::Unreachable("timed out".to_owned())))
    }

    async fn identify(&self) -> Result<(), Rejection> {
        let signs = match self.send(Request::read("/livez"), &Authorization::None).await {
            Ok(response) => response.signs,
            // A node identifies itself in an error too.
            Err(AttemptError::Failed(Failure::Refused(_), signs)) if signs.node.is_some() => signs,
            Err(failed) => return Err(failed.into()),
        };
        if let Some(cluster) = &signs.cluster {
            return self.compare(cluster);
        }

        // A node that names itself to an unauthenticated caller has no password yet.
        if signs.node.is_some() {
            return self.compare_status(&Authorization::None).await;
        }
        self.compare_sighting().await?;
        self.compare_status(&self.authorization).await
    }

    fn compare(&self, cluster: &str) -> Result<(), Rejection> {
        if cluster == self.cluster { Ok(()) } else { Err(Rejection::OtherCluster) }
    }

    async fn compare_status(&self, authorization: &Authorization) -> Result<(), Rejection> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Status {
            cluster_id: String,
        }

        let response = self.send(Request::read("/api/cluster"), authorization).await?;
        let status: Status = serde_json::from_slice(&response.body).map_err(|_| Rejection::Unconfirmed)?;
        self.compare(&status.cluster_id)
    }

    async fn compare_sighting(&self) -> Result<(), Rejection> {
        let sighting = self.sighting.as_ref().ok_or(Rejection::Unconfirmed)?;

        let page = self.send(Request::read("/"), &Authorization::None).await?;
        let name_tag = format!(r#"<meta name="jettra-node" content="{}">"#, sighting.name);
        if !String::from_utf8_lossy(&page.body).contains(&name_tag) {
            return Err(Rejection::Unconfirmed);
        }

        // The first step of the nodes' handshake is public, and stores nothing.
        let nonce = uuid::Uuid::new_v4().simple().to_string();
        let request = Request::post("/raft/rpc/identity", Safety::Read).json(&json!({ "nonce": nonce }));
        let response = self.send(request, &Authorization::None).await?;
        match uptime(&response.body) {
            Some(uptime) if uptime >= sighting.at.elapsed() => Ok(()),
            _ => Err(Rejection::Unconfirmed),
        }
    }

    async fn send(&self, request: Request, authorization: &Authorization) -> Result<Answer, AttemptError> {
        let way = AttemptContext {
            http: &self.http,
            url: self.url,
            cluster: Some(self.cluster),
            authorization,
            session: None,
            limit: self.limit,
            max_bytes: MAX_RESPONSE_BYTES,
        };
        attempt(&request, way).await
    }
}

/// In every release before 0.5.0, a node's nonce begins with its uptime in milliseconds, as 16 hex digits.
fn uptime(handshake: &[u8]) -> Option<Duration> {
    let handshake: serde_json::Value = serde_json::from_slice(handshake).ok()?;
    let digits = handshake.get("nonce")?.as_str()?.get(..16)?;
    u64::from_str_radix(digits, 16).ok().map(Duration::from_millis)
}
