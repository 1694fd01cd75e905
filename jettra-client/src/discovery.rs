//! Learns the client's cluster, its leader and its members, and keeps requests within that cluster.
//!
//! - Only a configured URL decides which cluster the client belongs to.
//! - Every request names that cluster, and a node of another one rejects it.
//! - Every new connection to an advertised URL passes an [`AddressCheck`] before it carries a request.
//! - A connection that has reached another cluster or another program is closed, so that its name is resolved again.
//! - The client changes its cluster if a configured URL has another one, and none still has the previous one.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::join_all;

use crate::address_check::{AddressCheck, Rejection};
use crate::connector::Check;
use crate::error::Result;
use crate::inner::Inner;
use crate::request::Request;
use crate::retry::Failure;
use crate::targets::normalize;
use crate::transport::{Answer, AttemptContext, AttemptError, ResponseMetadata, attempt};
use crate::wire::FederatedConfig;

const INTERVAL: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// The connections to a URL, and the cluster that is expected there.
pub(crate) struct Route {
    pub(crate) http: reqwest::Client,
    pub(crate) cluster: Option<Arc<str>>,
}

impl Inner {
    pub(crate) fn route(&self, url: &str) -> Result<Route> {
        let mut targets = self.targets();
        let cluster = targets.cluster();
        let is_given = targets.is_given(url);

        let http = targets.pool(url, Instant::now(), || {
            if is_given { self.connector.pool() } else { self.connector.checked_pool(self.connection_check(url)) }
        })?;
        Ok(Route { http, cluster })
    }

    fn connection_check(&self, url: &str) -> Check {
        let client = self.this.clone();
        let url = url.to_owned();
        Arc::new(move || {
            let client = client.upgrade();
            let url = url.clone();
            async move {
                let Some(client) = client else { return Err("the client was dropped".to_owned()) };
                client.check_address(&url).await.map_err(|rejection| rejection.to_string())
            }
            .boxed()
        })
    }

    /// Checks that the node at `url` belongs to the client's cluster.
    pub(crate) async fn check_address(&self, url: &str) -> std::result::Result<(), Rejection> {
        let cluster = self.targets().cluster().ok_or(Rejection::Unconfirmed)?;
        let http = self.connector.pool().map_err(|error| Rejection::Unreachable(error.to_string()))?;

        // An address that never responds must leave time for another node.
        let settings = &self.settings;
        let limit = settings.connect_timeout.max(settings.attempt_timeout / 2).min(settings.deadline / 2);
        AddressCheck { http, url, cluster: &cluster, limit }.run().await
    }

    /// Handles the report of `url` that it does not belong to `cluster`. Returns whether the client has left that cluster.
    pub(crate) async fn leave_if_replaced(&self, cluster: &str, url: &str) -> bool {
        let given = self.targets().given_urls();
        if !given.iter().any(|given| given == url) {
            return false;
        }

        let mut checks = Vec::new();
        for other in &given {
            if other != url {
                checks.push(self.check_address(other));
            }
        }
        let is_still_served = join_all(checks).await.iter().any(|checked| checked.is_ok());

        let mut targets = self.targets();
        // A concurrent call may have left already.
        if targets.cluster().as_deref() != Some(cluster) {
            return true;
        }
        if !is_still_served {
            targets.leave_cluster(Instant::now());
            self.index.store(0, Ordering::Relaxed);
        }
        !is_still_served
    }

    /// Records the headers of a response from `url`.
    pub(crate) fn note(&self, url: &str, signs: &ResponseMetadata) {
        let mut targets = self.targets();
        if let Some(cluster) = &signs.cluster
            && !targets.announced(url, cluster)
        {
            // A late response of the previous cluster says nothing about the present one.
            return;
        }
        targets.answered(url, signs.node.as_deref(), Instant::now());
        if let Some(index) = signs.index {
            self.index.fetch_max(index, Ordering::Relaxed);
        }
        drop(targets);

        if let Some(leader) = &signs.leader {
            // The URL that has reached the leader is better than the one that it advertises.
            self.note_leader(if signs.is_leader { url } else { leader });
        }
    }

    /// Records the leader, given as a URL or a `NodeID`.
    pub(crate) fn note_leader(&self, leader: &str) {
        let mut targets = self.targets();
        // An advertised URL cannot be checked until the cluster is known.
        let may_follow = !self.settings.configured_urls_only && targets.cluster().is_some();
        if may_follow || !leader.contains("://") || targets.is_given(leader) {
            targets.leads(leader);
        } else {
            targets.leaderless();
        }
    }

    /// Records the advertised URLs of all members.
    pub(crate) fn note_members(&self, urls: &[String]) {
        if !self.settings.configured_urls_only {
            self.targets().members(urls.iter().map(String::as_str));
        }
    }

    /// Refreshes the members in the background, if that is due.
    pub(crate) fn discover(self: &Arc<Self>) {
        let mut targets = self.targets();
        let is_enabled = self.settings.discover && !self.settings.configured_urls_only;
        if !is_enabled || !targets.discovery_due(Instant::now(), INTERVAL) {
            return;
        }
        drop(targets);

        let inner = Arc::clone(self);
        tokio::spawn(async move {
            // After a failure, the client continues with the members that it knows.
            let Some(members) = inner.fetch_members().await else { return };
            let is_checkable = inner.targets().cluster().is_some();
            if is_checkable {
                inner.note_members(&members);
            }
        });
    }

    /// Returns the advertised URLs, and records the cluster that their checks need.
    pub(crate) async fn fetch_members(&self) -> Option<Vec<String>> {
        let request = Request::read("/api/federated/config");
        let mut tried = Vec::new();
        let response = loop {
            let url = self.pick(false, &tried)?;
            match self.attempt_at(&url, &request, TIMEOUT, MAX_RESPONSE_BYTES).await {
                Ok(response) => break response,
                Err(AttemptError::Failed(Failure::Unreachable { .. }, _)) => tried.push(url),
                Err(_) => return None,
            }
        };

        let url = response.url;
        let members = serde_json::from_slice::<FederatedConfig>(&response.body).ok()?.federated_servers;
        if let Some(cluster) = &response.signs.cluster {
            self.targets().announced(&url, cluster).then_some(())?;
        }
        Some(members)
    }

    /// Sends a request to one node, without retries.
    pub(crate) async fn attempt_at(
        &self,
        url: &str,
        request: &Request,
        limit: Duration,
        max_bytes: usize,
    ) -> std::result::Result<Answer, AttemptError> {
        let route = self.route(url).map_err(|error| AttemptError::Unsendable(error.to_string()))?;
        let authorization = self.authorization();
        let way = AttemptContext {
            http: &route.http,
            url,
            cluster: route.cluster.as_deref(),
            authorization: &authorization,
            session: None,
            limit,
            max_bytes,
        };
        let attempted = attempt(request, way).await;
        self.discard_if_misdirected(url, &attempted);
        attempted
    }

    /// Closes the connections to `url` if an attempt has reached the wrong party there.
    pub(crate) fn discard_if_misdirected(&self, url: &str, attempted: &std::result::Result<Answer, AttemptError>) {
        if matches!(attempted, Err(AttemptError::Failed(failure, _)) if failure.is_misdirected()) {
            self.targets().discard_pool(url);
        }
    }
}

/// Whether two URLs lead to the same socket. The client resolves `localhost` to 127.0.0.1.
pub(crate) fn is_same_address(a: &str, b: &str) -> bool {
    let resolved = |url: &str| normalize(url).ok().map(|url| url.replacen("://localhost:", "://127.0.0.1:", 1));
    resolved(a).is_some_and(|a| Some(a) == resolved(b))
}
