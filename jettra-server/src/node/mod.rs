//! The life cycle of a node: it opens its storage, joins or creates a cluster, serves clients and shuts down.
//!
//! A program or a test embeds a node with [`Node::builder`]. [`run`] runs one on the caller's runtime instead, and keeps its
//! storage open until the process exits.

mod embedded;
mod join;
mod open;
mod recorder;
mod servers;
mod settings;

use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt as _;
use metrics_exporter_prometheus::PrometheusHandle;

pub use self::embedded::{Node, NodeBuilder, NodeError};
use self::servers::{Listeners, Servers};
use crate::auth::Auth;
use crate::cluster::{Cluster, Stop};
use crate::config::Config;
use crate::limits;
use crate::raft::{Backend, SystemBackend};
use crate::service::{Service, restore, transactions};
use crate::state::State;
use crate::sys::environment::{DirectoryLock, Environment};
use crate::sys::log_level::LogControl;
use crate::sys::supervise::DropGuard;
use crate::tls::Tls;

/// The reason why a node failed to start or to keep running. It displays as one line that says what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The node could not start, for example because its port is in use or its data directory is unusable.
    #[error("{0}")]
    Start(String),
    /// A fatal error stopped the running node.
    #[error("{0}")]
    Halted(String),
}

impl StartError {
    /// Returns the process exit code: 2 if the node did not start, and 1 if it failed later.
    pub fn exit_code(&self) -> u8 {
        match self {
            StartError::Start(_) => 2,
            StartError::Halted(_) => 1,
        }
    }
}

/// Runs a node until `shutdown` completes, or until the node is stopped through the cluster's API.
///
/// Several nodes can run in one process, and share its metrics. A node's storage stays open until the process exits, so
/// its data directory cannot be used again by the same process. After corruption, this function therefore fails, and the
/// next process that runs the node repairs it. A [`Node`] has neither limit.
///
/// # Errors
/// See [`StartError`].
pub async fn run(config: Config, shutdown: impl Future<Output = ()>) -> Result<(), StartError> {
    run_in(config, Environment::system(), Arc::new(SystemBackend), shutdown).await
}

/// Like [`run`], on the machine `environment`, with the log and the storage engine of `backend`.
///
/// If neither uses threads, dropping the node's runtime is a crash, and the same process can start the node again. This
/// function serves the project's simulator and is not part of the stable API.
///
/// # Errors
/// See [`StartError`].
#[doc(hidden)]
pub async fn run_in(
    config: Config,
    environment: Environment,
    backend: Arc<dyn Backend>,
    shutdown: impl Future<Output = ()>,
) -> Result<(), StartError> {
    match run_until(config, environment, backend, None, shutdown.map(|()| Shutdown::AfterDrain)).await? {
        Exit::Stopped => Ok(()),
        Exit::NeedsRestart(error) => Err(error),
    }
}

/// How a node has ended, unless it has failed for good.
pub(crate) enum Exit {
    /// On request.
    Stopped,
    /// It has found corruption, which a new process repairs.
    NeedsRestart(StartError),
}

/// When a node that was asked to stop closes its ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shutdown {
    /// After `DrainMs`.
    AfterDrain,
    /// Immediately. Requests in progress still finish.
    Now,
}

/// Like [`run_in`], but `shutdown` decides whether the node drains, and `log` lets clients change the log level.
pub(crate) async fn run_until(
    mut config: Config,
    environment: Environment,
    backend: Arc<dyn Backend>,
    log: Option<Arc<LogControl>>,
    shutdown: impl Future<Output = Shutdown>,
) -> Result<Exit, StartError> {
    let Claim { lock, listeners } = claim(&mut config, &environment).await.map_err(StartError::Start)?;
    let cluster = open::cluster(&config, backend, &environment).await.map_err(StartError::Start)?;
    let prometheus = recorder::install().map_err(StartError::Start)?;
    // The storage stays open after the node has stopped, so the lock must too.
    std::mem::forget(lock);

    let service = start_service(cluster, config, log);
    let servers = start_servers(&service, listeners, Some(prometheus));
    serve(&service, servers, shutdown, leave_open).await
}

/// Leaks the store, because the process exits next: closing it can take seconds with sled, and makes nothing more durable.
fn leave_open(state: State) {
    if !state.store().is_in_memory() {
        std::mem::forget(state);
    }
}

/// Serves until the node must stop, and stops it. `dispose` receives the last state.
async fn serve(
    service: &Service,
    servers: Servers,
    shutdown: impl Future<Output = Shutdown>,
    dispose: fn(State),
) -> Result<Exit, StartError> {
    let cluster = &service.cluster;
    let lifecycle = &cluster.local.lifecycle;
    let _free_peers = DropGuard::new(|| cluster.peers.discard_clients());

    let outcome = match join_and_serve(service, &service.config, shutdown).await {
        Ok(()) => Ok(Exit::Stopped),
        Err(error) if lifecycle.needs_restart() && !lifecycle.is_draining() => Ok(Exit::NeedsRestart(error)),
        Err(error) => Err(error),
    };
    stop(cluster, servers, dispose).await;
    outcome
}

/// A node's data directory and ports. A node that cannot get them must not write its identity.
struct Claim {
    lock: DirectoryLock,
    listeners: Listeners,
}

/// Adapts `config` to the machine, locks the data directory and binds the ports.
async fn claim(config: &mut Config, environment: &Environment) -> Result<Claim, String> {
    settings::fit_connections(config, environment.host.file_limit())?;
    settings::check_admin_password(config, &*environment.disk)?;

    let lock = open::lock_data_dir(&config.data_dir, environment).await?;
    let listeners = Listeners::bind(config, &*environment.network).await?;
    Ok(Claim { lock, listeners })
}

/// Assembles the service and starts its background tasks.
fn start_service(cluster: Arc<Cluster>, config: Config, log: Option<Arc<LogControl>>) -> Arc<Service> {
    let admin_password = config.admin_password.as_ref().map(|password| password.expose().to_owned());
    let auth = Auth::new(cluster.clone(), admin_password);
    let service = Service::new(cluster.clone(), auth, config, log);
    cluster.environment().host.observe(Arc::<Service>::downgrade(&service));

    cluster.keep("the expiry of transactions", transactions::expire_periodically(service.clone()));
    cluster.keep("the cleanup of failed restores", restore::clean_up_periodically(service.clone()));
    cluster.keep("the replication of audit entries", cluster.status.access_log.clone().run());
    let peers = cluster.peers.clone();
    let changed = move |tls: &Tls| peers.set_tls(tls.client());
    cluster.keep("the reloading of certificates", cluster.tls.clone().follow(changed));
    service
}

/// Opens the ports. Peers must be able to call the node before it is a member.
fn start_servers(service: &Arc<Service>, listeners: Listeners, prometheus: Option<PrometheusHandle>) -> Servers {
    if let Some(prometheus) = &prometheus {
        service.cluster.keep("the maintenance of metrics", recorder::maintain(prometheus.clone()));
    }
    Servers::start(service, listeners, prometheus)
}

/// Takes the node's place in its cluster, and returns when the node must stop.
async fn join_and_serve(
    service: &Service,
    config: &Config,
    shutdown: impl Future<Output = Shutdown>,
) -> Result<(), StartError> {
    let cluster = &service.cluster;
    let lifecycle = &cluster.local.lifecycle;
    let mut shutdown = pin!(shutdown);

    let mut joining = pin!(join::join_or_create(cluster, config));
    let joined = tokio::select! {
        joined = &mut joining => Some(joined),
        _ = &mut shutdown => {
            // This ends its waits for other nodes. Canceling it could leave the storage half open.
            lifecycle.request_stop();
            joining.await.ok();
            None
        }
    };
    lifecycle.set_started();
    let Some(joined) = joined else { return Ok(()) };
    joined.map_err(StartError::Start)?;
    cluster.keep("the check of the configured password", service.auth.clone().follow_configured_password());

    let mut stopped = cluster.stopped();
    let stopped = async { stopped.wait_for(|s| *s != Stop::Running).await.map(|s| s.clone()) };
    let drained = async {
        let requested = tokio::select! {
            requested = &mut shutdown => requested,
            () = lifecycle.draining() => Shutdown::AfterDrain,
        };
        if requested == Shutdown::AfterDrain {
            cluster.drain().await;
        }
    };
    tokio::select! {
        () = drained => Ok(()),
        stop = stopped => match stop {
            Ok(Stop::Failed(why)) => Err(StartError::Halted(why)),
            _ => Ok(()),
        },
    }
}

/// Hands over leadership, finishes the running requests and closes the storage, within [`limits::STOP`].
async fn stop(cluster: &Arc<Cluster>, servers: Servers, dispose: fn(State)) {
    // A stopping node proposes nothing.
    cluster.status.access_log.flush().await;
    cluster.local.lifecycle.request_stop();
    tracing::info!("stopping");

    let stop = async {
        // Transfer leadership first, so that the new leader can complete the requests in flight.
        cluster.hand_over_before_stop().await;
        servers.stop().await;
        cluster.status.access_log.collect_all();
        cluster.close(dispose).await;
    };
    if tokio::time::timeout(limits::STOP, stop).await.is_err() {
        tracing::warn!(limit = ?limits::STOP, "shutdown timed out; all acknowledged writes are on disk");
        if cluster.local.lifecycle.last_upload.is_pending() {
            tracing::warn!("the last writes may not be archived: the upload is unfinished; the next start resumes it");
        }
    }
}
