//! The state that HTTP handlers share.

use std::sync::Arc;

use metrics_exporter_prometheus::PrometheusHandle;

use super::cluster_feed::ClusterFeed;
use super::request_ids::RequestIds;
use super::sse;
use crate::auth::host_of;
use crate::error::{Error, Result};
use crate::mongo;
use crate::service::Service;
use crate::service::admin::health;
use crate::service::watch::Watches;
use crate::sys::opaque::Opaque;

/// The service, and the resources that only HTTP needs.
pub struct App {
    pub(super) service: Opaque<Arc<Service>>,
    /// Runs the database commands in mongosh text, even if the MongoDB port is closed.
    pub(super) mongo: Opaque<Arc<mongo::Server>>,
    /// Renders `/metrics`. `None` in an embedded node whose program owns the metrics.
    prometheus: Option<PrometheusHandle>,
    pub(super) cluster_feed: Arc<ClusterFeed>,
    pub(super) watches: Opaque<Watches>,
    pub(super) request_ids: RequestIds,
    /// The host names that this node accepts in addition to loopback and its own addresses.
    pub(super) hosts: Vec<String>,
}

impl App {
    /// Creates the state and starts its background task.
    pub fn start(service: Arc<Service>, mongo: Arc<mongo::Server>, prometheus: Option<PrometheusHandle>) -> Arc<Self> {
        let config = &service.config;
        let cluster = &service.cluster;
        let mut hosts: Vec<String> =
            config.allowed_hosts.iter().map(|host| host_of(host).to_ascii_lowercase()).collect();
        hosts.extend(url::Url::parse(cluster.url()).ok().and_then(|url| url.host_str().map(str::to_ascii_lowercase)));
        let cluster_feed = Arc::<ClusterFeed>::default();
        cluster.keep("the cluster feed of the web UI", cluster_feed.clone().run(Arc::clone(cluster)));
        Arc::new(App {
            mongo: Opaque::new(mongo),
            prometheus,
            cluster_feed,
            watches: Opaque::new(Watches::new(&sse::CHANGE_FORMAT, &service)),
            request_ids: RequestIds::new(&service.environment().random),
            hosts,
            service: Opaque::new(service),
        })
    }

    /// The body of `/metrics`.
    ///
    /// # Errors
    /// `conflict` if this node has no recorder.
    pub(super) async fn render_metrics(&self) -> Result<String> {
        let Some(prometheus) = &self.prometheus else {
            return Err(Error::conflict(
                "this node is embedded in another program: read the metrics there, or start the node with serve_metrics",
            ));
        };
        health::update_gauges(&self.service).await;
        Ok(prometheus.render())
    }
}
