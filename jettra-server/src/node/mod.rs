//! The life cycle of a node: it opens its storage, joins or creates a cluster, serves clients and shuts down.
//!
//! A program or a test can embed a node by calling [`run`] with a [`Config`]; `examples/embedded.rs` shows how.

mod join;
mod open;
mod recorder;
mod servers;
mod settings;

use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt as _;

use self::servers::{Listeners, Servers};
use crate::auth::Auth;
use crate::cluster::{Cluster, Stop};
use crate::config::Config;
use crate::limits;
use crate::raft::{Backend, SystemBackend};
use crate::service::{Service, restore, transactions};
use crate::sys::environment::Environment;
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
/// next process that runs the node repairs it.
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
    let (service, servers) = start(&mut config, &environment, backend, log).await.map_err(StartError::Start)?;
    let cluster = &service.cluster;
    let lifecycle = &cluster.local.lifecycle;
    let _free_peers = DropGuard::new(|| cluster.peers.discard_clients());

    let outcome = match join_and_serve(&service, &config, shutdown).await {
        Ok(()) => Ok(Exit::Stopped),
        Err(error) if lifecycle.needs_restart() && !lifecycle.is_draining() => Ok(Exit::NeedsRestart(error)),
        Err(error) => Err(error),
    };
    stop(cluster, servers).await;
    outcome
}

/// Assembles the node and opens its ports. Peers must be able to call it before it is a member.
async fn start(
    config: &mut Config,
    environment: &Environment,
    backend: Arc<dyn Backend>,
    log: Option<Arc<LogControl>>,
) -> Result<(Arc<Service>, Servers), String> {
    settings::fit_connections(config, environment.host.file_limit())?;
    settings::check_admin_password(config, &*environment.disk)?;

    // A node that cannot get its directory or its ports must not write its identity.
    let lock = open::lock_data_dir(&config.data_dir, environment).await?;
    let listeners = Listeners::bind(config, &*environment.network).await?;
    let cluster = open::cluster(config, backend, environment).await?;
    let prometheus = recorder::install()?;
    // The storage stays open after the node has stopped, so the lock must too.
    std::mem::forget(lock);

    let admin_password = config.admin_password.as_ref().map(|password| password.expose().to_owned());
    let auth = Auth::new(cluster.clone(), admin_password);
    let service = Service::new(cluster.clone(), auth, config.clone(), log);

    cluster.keep("the expiry of transactions", transactions::expire_periodically(service.clone()));
    cluster.keep("the cleanup of failed restores", restore::clean_up_periodically(service.clone()));
    cluster.keep("the replication of audit entries", cluster.status.access_log.clone().run());
    let peers = cluster.peers.clone();
    let changed = move |tls: &Tls| peers.set_tls(tls.client());
    cluster.keep("the reloading of certificates", cluster.tls.clone().follow(changed));
    cluster.keep("the maintenance of metrics", recorder::maintain(prometheus.clone()));

    let servers = Servers::start(&service, listeners, prometheus);
    Ok((service, servers))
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
    cluster.keep("the setup of the configured password", service.auth.clone().set_configured_password());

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
async fn stop(cluster: &Arc<Cluster>, servers: Servers) {
    // A stopping node proposes nothing.
    cluster.status.access_log.flush().await;
    cluster.local.lifecycle.request_stop();
    tracing::info!("stopping");

    let stop = async {
        // Transfer leadership first, so that the new leader can complete the requests in flight.
        cluster.hand_over_before_stop().await;
        servers.stop().await;
        cluster.status.access_log.collect_all();
        cluster.close().await;
    };
    if tokio::time::timeout(limits::STOP, stop).await.is_err() {
        tracing::warn!(limit = ?limits::STOP, "shutdown timed out; all acknowledged writes are on disk");
        if cluster.local.lifecycle.last_upload.is_pending() {
            tracing::warn!("the last writes may not be archived: the upload is unfinished; the next start resumes it");
        }
    }
}
