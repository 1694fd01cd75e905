//! The servers on a node's ports: HTTP, MongoDB's protocol and the probes.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::{OptionFuture, join};
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::config::Config;
use crate::http::{self, App};
use crate::limits::REQUESTS_FINISH;
use crate::mongo;
use crate::net::acceptor::Acceptor;
use crate::net::listener::Listener;
use crate::net::slots::ConnectionSlots;
use crate::service::Service;
use crate::service::budgets::monitor;
use crate::sys::environment::Network;

/// The bound ports.
pub(super) struct Listeners {
    http: Listener,
    mongo: Option<Listener>,
    probes: Option<Listener>,
}

impl Listeners {
    pub async fn bind(config: &Config, network: &dyn Network) -> Result<Self, String> {
        let host = &config.host;
        Ok(Listeners {
            http: Listener::bind(host, config.port, network).await?,
            mongo: bind_optional(host, config.mongo_port, "MongoPort", "--mongo-port", network).await?,
            probes: bind_optional(host, config.probe_port, "ProbePort", "--probe-port", network).await?,
        })
    }

    /// The HTTP port, which the system has chosen if the configured one is 0.
    pub fn port(&self) -> u16 {
        self.http.port()
    }
}

async fn bind_optional(
    host: &str,
    port: Option<u16>,
    key: &str,
    flag: &str,
    network: &dyn Network,
) -> Result<Option<Listener>, String> {
    let Some(port) = port else { return Ok(None) };
    Listener::bind(host, port, network).await.map(Some).map_err(|why| format!("{key}: {}", why.replace("--port", flag)))
}

/// The running servers. Dropping this closes their ports.
pub(super) struct Servers {
    stop_on_drop: DropGuard,
    finished: oneshot::Receiver<()>,
}

impl Servers {
    pub fn start(service: &Arc<Service>, listeners: Listeners, prometheus: Option<PrometheusHandle>) -> Servers {
        let cluster = &service.cluster;
        let config = &service.config;
        let mongo_server = mongo::Server::new(service.clone());
        let app = App::start(service.clone(), mongo_server.clone(), prometheus);
        let stop = CancellationToken::new();

        if let Some(listener) = listeners.probes {
            let probes = stop.clone().run_until_cancelled_owned(http::serve_probes(app.clone(), listener));
            cluster.keep("the probe server", probes.map(drop));
        }

        // Both protocols count against the same limits.
        let slots = ConnectionSlots::new(config.max_connections, config.max_connections_per_address);
        let counted = slots.clone();
        cluster.samples.traffic.count_connections_with(move || counted.clients());
        let counted = slots.clone();
        cluster.keep("the measurement of memory", monitor::run(service.clone(), move || counted.clients()));
        let file_limit = service.environment().host.file_limit();
        let acceptor = |listener| Acceptor::new(listener, slots.clone(), config.send_timeout, file_limit);

        let http = http::serve(app, acceptor(listeners.http), stop.clone().cancelled_owned(), REQUESTS_FINISH);
        let mongo = listeners
            .mongo
            .map(|listener| mongo::serve(mongo_server, acceptor(listener), stop.clone(), REQUESTS_FINISH));
        let serving = join(http, OptionFuture::from(mongo));
        let (finish, finished) = oneshot::channel();
        cluster.keep("the HTTP server", async {
            serving.await;
            // Nobody waits if the node was dropped.
            finish.send(()).ok();
        });
        Servers { stop_on_drop: stop.drop_guard(), finished }
    }

    /// Closes the ports and waits for the running requests.
    pub async fn stop(self) {
        drop(self.stop_on_drop);
        if let Err(e) = self.finished.await {
            tracing::warn!(error = %e, "some requests did not finish: the HTTP server task has failed");
        }
    }
}
