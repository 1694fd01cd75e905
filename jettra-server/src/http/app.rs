//! The state that HTTP handlers share.

use std::sync::Arc;

use metrics_exporter_prometheus::PrometheusHandle;
use tokio::sync::Semaphore;

use super::cluster_feed::ClusterFeed;
use super::span::RequestIds;
use super::sse;
use crate::auth::host_of;
use crate::service::Service;
use crate::service::budgets::response_budget::ResponseBudget;
use crate::service::watch::Watches;
use crate::sys::opaque::Opaque;
use crate::{limits, mongo};

const METRICS_BYTES: usize = 4 << 20;

/// The service, and the resources that only HTTP needs.
pub struct App {
    pub(super) service: Opaque<Arc<Service>>,
    /// Runs the database commands in mongosh text, even if the MongoDB port is closed.
    pub(super) mongo: Opaque<Arc<mongo::Server>>,
    /// Renders `/metrics`.
    pub(super) prometheus: PrometheusHandle,
    /// Memory that is reserved for responses of `/metrics`, so that an overloaded node can be monitored.
    pub(super) metrics_budget: ResponseBudget,
    /// The memory budget of unauthenticated request bodies, in KiB. It is separate so that they cannot block users.
    pub(super) public_bodies: Arc<Semaphore>,
    /// The memory budget of the bodies of reads, in KiB. It is separate so that they cannot block writes.
    pub(super) read_bodies: Arc<Semaphore>,
    pub(super) cluster_feed: Arc<ClusterFeed>,
    pub(super) watches: Opaque<Watches>,
    pub(super) request_ids: RequestIds,
    /// The host names that this node accepts in addition to loopback and its own addresses.
    pub(super) hosts: Vec<String>,
}

impl App {
    /// Creates the state and starts its background task.
    pub fn start(service: Arc<Service>, mongo: Arc<mongo::Server>, prometheus: PrometheusHandle) -> Arc<Self> {
        let config = &service.config;
        let cluster = &service.cluster;
        let mut hosts: Vec<String> =
            config.allowed_hosts.iter().map(|host| host_of(host).to_ascii_lowercase()).collect();
        hosts.extend(url::Url::parse(cluster.url()).ok().and_then(|url| url.host_str().map(str::to_ascii_lowercase)));
        let cluster_feed = Arc::<ClusterFeed>::default();
        cluster.keep("the cluster feed of the web UI", cluster_feed.clone().run(Arc::clone(cluster)));
        let read_bytes = config.max_body_bytes.max(config.max_in_flight_bytes / 4);
        Arc::new(App {
            mongo: Opaque::new(mongo),
            prometheus,
            metrics_budget: ResponseBudget::new(METRICS_BYTES),
            public_bodies: Arc::new(Semaphore::new(limits::STRANGERS_KIB)),
            read_bodies: Arc::new(Semaphore::new(read_bytes.div_ceil(1024))),
            cluster_feed,
            watches: Opaque::new(Watches::new(&sse::CHANGE_FORMAT, config.max_connections, service.environment())),
            request_ids: RequestIds::new(&service.environment().random),
            hosts,
            service: Opaque::new(service),
        })
    }
}
