//! The life cycle of a node: it opens its storage, joins or creates a cluster, serves clients and shuts down.
//!
//! A program or a test can embed a node by calling [`run`] with a [`Config`]; `examples/embedded.rs` shows how.

use std::fs::File;
use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};

use crate::auth::Auth;
use crate::cluster::identity::{self, Identity, Membership};
use crate::cluster::{Candidacy, Cluster, FIRST_RAFT_ID, Options, Stop, cluster_id};
use crate::config::{Config, PASSWORD_BYTES};
use crate::http::{self, App};
use crate::limits;
use crate::mongo;
use crate::net::acceptor::Acceptor;
use crate::net::listener::Listener;
use crate::net::slots::ConnectionSlots;
use crate::offline::{recover, repair};
use crate::peers::{Secret, Secrets};
use crate::raft::{LogGrowth, Settings};
use crate::service::{Service, restore, transactions};
use crate::storage;
use crate::sys::fatal::{FatalError, Kind};
use crate::sys::fd_limit;
use crate::sys::host_metrics::HostMetrics;
use crate::sys::task;
use crate::tls::Tls;
use tokio_util::sync::CancellationToken;

/// Why a node did not start, or could not go on. Displays as one line with what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Port, data directory or format do not allow a start.
    #[error("{0}")]
    Start(String),
    /// The node was running and had to halt.
    #[error("{0}")]
    Halted(String),
}

impl StartError {
    /// The program's exit code: 2 before the node served, 1 after.
    pub fn exit_code(&self) -> u8 {
        match self {
            StartError::Start(_) => 2,
            StartError::Halted(_) => 1,
        }
    }
}

/// Runs a node until `shutdown`, or until it is stopped through the cluster.
///
/// Several nodes can run in one process, and share its metrics. A node's storage stays open until the process exits, so
/// its data directory cannot be used again by the same process. After corruption, this function therefore fails, and the
/// next process that runs the node repairs it.
///
/// # Errors
/// See [`StartError`].
pub async fn run(config: Config, shutdown: impl Future<Output = ()>) -> Result<(), StartError> {
    match run_until(config, futures_util::FutureExt::map(shutdown, |()| Shutdown::AfterDrain)).await? {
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

/// Like [`run`], but `shutdown` decides whether the node drains.
pub(crate) async fn run_until(
    mut config: Config,
    shutdown: impl Future<Output = Shutdown>,
) -> Result<Exit, StartError> {
    fit_connections(&mut config).map_err(StartError::Start)?;
    check_admin_password(&mut config).map_err(StartError::Start)?;
    let prepared = prepare(&config).await.map_err(StartError::Start)?;
    let Prepared { cluster, prometheus, listener, mongo_listener, probe_listener, lock } = prepared;
    // The storage stays open after this function returns, so the lock must too.
    std::mem::forget(lock);
    let auth = Auth::new(cluster.clone(), config.admin_password.as_ref().map(|p| p.expose().to_owned()));
    let service = Service::new(cluster.clone(), auth.clone(), config.clone());
    let mongo_server = mongo::Server::new(service.clone());
    let app = App::start(service.clone(), mongo_server.clone(), prometheus.clone());
    cluster.keep("the expiry of transactions", transactions::expire_periodically(service.clone()));
    cluster.keep("the cleanup of failed restores", restore::clean_up_periodically(service.clone()));
    cluster.keep("the replication of audit entries", cluster.status.access_log.clone().run());
    let peers = cluster.peers.clone();
    let changed = move |tls: &Tls| peers.set_tls(tls.client());
    cluster.keep("the reloading of certificates", cluster.tls.clone().follow(changed));
    cluster.keep("the maintenance of metrics", tidy_metrics(prometheus));
    let (ended, server) = tokio::sync::oneshot::channel::<()>();
    let stop_serving = CancellationToken::new();
    let _stop_on_return = stop_serving.clone().drop_guard();
    if let Some(listener) = probe_listener {
        let probes = stop_serving.clone().run_until_cancelled_owned(http::serve_probes(app.clone(), listener));
        cluster.keep("the probe server", futures_util::FutureExt::map(probes, drop));
    }
    let slots = ConnectionSlots::new(config.max_connections, config.max_connections_per_address);
    let counted = slots.clone();
    cluster.samples.traffic.count_connections_with(move || counted.clients());
    let acceptor = |listener| Acceptor::new(listener, slots.clone(), config.send_timeout);
    let http = http::serve(app, acceptor(listener), stop_serving.clone().cancelled_owned(), limits::REQUESTS_FINISH);
    let mongo = mongo_listener
        .map(|listener| mongo::serve(mongo_server, acceptor(listener), stop_serving.clone(), limits::REQUESTS_FINISH));
    let serving = futures_util::future::join(http, futures_util::future::OptionFuture::from(mongo));
    cluster.keep("the HTTP server", async {
        serving.await;
        // Nobody waits where the node could not start.
        ended.send(()).ok();
    });

    let mut shutdown = std::pin::pin!(shutdown);
    let (began, was_stopped) = {
        let mut began = std::pin::pin!(begin(&cluster, &config));
        tokio::select! {
            began = &mut began => (began, false),
            _ = &mut shutdown => {
                // It may wait for others, and ends now.
                cluster.local.lifecycle.request_stop();
                (began.await, true)
            }
        }
    };
    cluster.local.lifecycle.set_started();
    let outcome = match began {
        _ if was_stopped => Ok(()),
        Err(why) => Err(StartError::Start(why)),
        Ok(()) => {
            cluster.keep("the setup of the configured password", auth.set_configured_password());
            let mut stopped = cluster.stopped();
            let stopped = async { stopped.wait_for(|s| *s != Stop::Running).await.map(|s| s.clone()) };
            let drained = async {
                let requested = tokio::select! {
                    requested = &mut shutdown => requested,
                    () = cluster.local.lifecycle.draining() => Shutdown::AfterDrain,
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
    };
    let outcome = match outcome {
        Err(error) if cluster.local.lifecycle.needs_restart() && !cluster.local.lifecycle.is_draining() => {
            Ok(Exit::NeedsRestart(error))
        }
        outcome => outcome.map(|()| Exit::Stopped),
    };

    // A stopping node proposes nothing.
    cluster.status.access_log.flush().await;
    cluster.local.lifecycle.request_stop();
    tracing::info!("stopping");
    let stop = async {
        // Leadership first, so that the requests under way can be finished by the new leader.
        cluster.hand_over_before_stop().await;
        stop_serving.cancel();
        if let Err(e) = server.await {
            tracing::warn!(error = %e, "some requests did not finish: the HTTP server task has failed");
        }
        cluster.status.access_log.collect_all();
        cluster.close().await;
    };
    if tokio::time::timeout(limits::STOP, stop).await.is_err() {
        tracing::warn!(limit = ?limits::STOP, "shutdown timed out; all acknowledged writes are on disk");
        if cluster.local.lifecycle.last_upload.is_pending() {
            tracing::warn!("the last writes may not be archived: the upload is unfinished; the next start resumes it");
        }
    }
    outcome
}

/// Rejects an `AdminPassword` of invalid length if this start creates a cluster, which would then have no password. On
/// any other start the setting may be a leftover, so it is ignored with a warning.
fn check_admin_password(config: &mut Config) -> Result<(), String> {
    if config.admin_password.take_if(|password| !PASSWORD_BYTES.contains(&password.expose().len())).is_none() {
        return Ok(());
    }
    if !identity::path(&config.data_dir).exists()
        && (config.bootstrap || expected_founders(config) > 0 || !config.distributed)
    {
        return Err("AdminPassword (JETTRA_ADMIN_PASSWORD) must be 8 to 1024 bytes: choose another one".to_owned());
    }
    tracing::warn!(
        "AdminPassword (JETTRA_ADMIN_PASSWORD) is ignored because it is not 8 to 1024 bytes long; a password that is \
         already set stays valid, and a cluster without one stays in protected mode: remove the setting"
    );
    Ok(())
}

/// Lowers `MaxConnections` to what the limit of open files leaves beside the node's own files.
fn fit_connections(config: &mut Config) -> Result<(), String> {
    let limit = fd_limit::limit();
    let most = fd_limit::fit(config.max_connections, limit)?;
    if most < config.max_connections {
        tracing::warn!(
            limit,
            wanted = config.max_connections,
            connections = most,
            "lowering MaxConnections to fit the limit on open files (ulimit -Hn, LimitNOFILE=)"
        );
    }
    config.max_connections = most;
    config.max_connections_per_address = config.max_connections_per_address.min(most);
    Ok(())
}

struct Prepared {
    cluster: Arc<Cluster>,
    prometheus: PrometheusHandle,
    listener: Listener,
    mongo_listener: Option<Listener>,
    probe_listener: Option<Listener>,
    /// Keeps other nodes out of the data directory.
    lock: File,
}

async fn prepare(config: &Config) -> Result<Prepared, String> {
    let dir = config.data_dir.clone();
    let lock = task::spawn_blocking(move || lock(&dir)).await.map_err(|e| e.to_string())??;
    if let Some(why) = recover::unfinished(&config.data_dir).or_else(|| recover::backup::unfinished(&config.data_dir)) {
        return Err(why);
    }
    if !identity::path(&config.data_dir).exists() && config.data_dir.join("log").is_dir() {
        return Err(format!(
            "{} is missing, so the owner of the existing log is unknown: restore the file from a copy, or move {} aside",
            identity::path(&config.data_dir).display(),
            config.data_dir.display()
        ));
    }
    let listener = Listener::bind(&config.host, config.port).await?;
    let mongo_listener = bind_optional(config, config.mongo_port, "MongoPort", "--mongo-port").await?;
    let probe_listener = bind_optional(config, config.probe_port, "ProbePort", "--probe-port").await?;
    let dir = config.data_dir.clone();
    let corrected = task::spawn_blocking(move || repair::correct_small_files(&dir)).await;
    corrected.map_err(|e| e.to_string())?.map_err(|e| unreadable(&e, &config.data_dir))?;
    let identity = Identity::load_or_create(&config.data_dir, config.node_id.as_ref().map(|n| n.as_str()))
        .map_err(|e| unreadable(&e, &config.data_dir))?;
    let stored = Secret::load(&config.data_dir.join("secret")).map_err(|e| unreadable(&e, &config.data_dir))?;
    let secret = |text: &Option<crate::config::Secret>| text.as_ref().and_then(|text| Secret::new(text.expose()));
    let configured = secret(&config.cluster_secret);
    let before = secret(&config.cluster_secret_before);
    let ours = configured.is_none();
    let secrets = configured.or(stored).map(|now| Secrets { now, before });
    let machine = Arc::new(HostMetrics::new(&config.data_dir));
    let options = Options {
        data_dir: config.data_dir.clone(),
        backup_dir: config.backup_dir.clone().unwrap_or_else(|| config.data_dir.join("backups")),
        url: config.advertise_url.as_str().to_owned(),
        port: config.port,
        driver_address: config.mongo_advertise.clone(),
        allowed_hosts: config.allowed_hosts.clone(),
        distributed: config.distributed,
        bootstrap: config.bootstrap,
        bootstrap_expect: expected_founders(config),
        inactive_after: config.inactive_after,
        drain: config.drain,
        raft: Settings {
            heartbeat: config.heartbeat,
            election_min: config.election_min,
            election_max: config.election_max,
            retain_entries: config.log_retain_entries,
            log_growth: LogGrowth {
                entries: config.log_retain_entries == Config::DEFAULT_LOG_ENTRIES,
                bytes: config.log_retain_bytes == Config::DEFAULT_LOG_BYTES,
            },
            in_flight_bytes: config.max_in_flight_bytes,
        },
        storage: storage::Options {
            engine: config.storage_engine,
            cache_bytes: config.cache_bytes,
            buffer_bytes: config.write_buffer_bytes,
            vector_cache_bytes: config.vector_cache_bytes,
        },
        retain_bytes: config.log_retain_bytes,
        peers: config.peers.iter().map(|p| p.as_str().to_owned()).collect(),
        disk_reserve_bytes: config.disk_reserve_bytes,
    };
    let read = config.clone();
    let tls = task::spawn_blocking(move || Tls::load(&read)).await.map_err(|e| e.to_string())??;
    let cluster = Cluster::new(options, identity, secrets, ours, machine, tls)?;
    Ok(Prepared { cluster, prometheus: prometheus()?, listener, mongo_listener, probe_listener, lock })
}

async fn bind_optional(config: &Config, port: Option<u16>, key: &str, flag: &str) -> Result<Option<Listener>, String> {
    let Some(port) = port else { return Ok(None) };
    Listener::bind(&config.host, port).await.map(Some).map_err(|why| format!("{key}: {}", why.replace("--port", flag)))
}

/// What is said of a small file in `dir` that cannot be read or is damaged.
fn unreadable(e: &std::io::Error, dir: &Path) -> String {
    match Kind::of(e) {
        Kind::Damage => FatalError::new(Kind::Damage, e.to_string()).told(dir),
        Kind::Other => format!("{}: {e}", dir.display()),
        kind => FatalError::new(kind, format!("{}: {e}", dir.display())).told(dir),
    }
}

/// Makes the data directory and locks it against other processes.
fn lock(dir: &Path) -> Result<File, String> {
    let unusable = |e: std::io::Error| {
        format!("the data directory {} cannot be written: {e}: choose another with --data-dir", dir.display())
    };
    crate::sys::permissions::directory(dir)?;
    let file = File::options().create(true).truncate(false).write(true).open(dir.join("lock")).map_err(unusable)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(std::fs::TryLockError::WouldBlock) => Err(format!(
            "the data directory {} is in use by another process: stop it, or choose another directory with --data-dir",
            dir.display()
        )),
        Err(std::fs::TryLockError::Error(e)) => Err(unusable(e)),
    }
}

/// How often metrics are tidied up.
const TIDIED: Duration = Duration::from_secs(5);

/// The recorder is one for the process; a second node in it shares the first one's.
fn prometheus() -> Result<PrometheusHandle, String> {
    static HANDLE: parking_lot::Mutex<Option<PrometheusHandle>> = parking_lot::Mutex::new(None);
    let mut shared = HANDLE.lock();
    if let Some(handle) = &*shared {
        return Ok(handle.clone());
    }
    let seconds = [0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0];
    let builder = PrometheusBuilder::new().set_buckets(&seconds).map_err(|e| e.to_string())?;
    let recorder = builder.build_recorder();
    let handle = recorder.handle();
    if metrics::set_global_recorder(recorder).is_err() {
        tracing::info!("the embedding program has its own metrics recorder, which receives this node's metrics");
    }
    crate::service::metric_table::describe();
    Ok(shared.insert(handle).clone())
}

/// Puts what histograms were told into their buckets: else it would pile up until somebody asks for `/metrics`.
async fn tidy_metrics(handle: PrometheusHandle) {
    let mut tick = tokio::time::interval(TIDIED);
    loop {
        tick.tick().await;
        handle.run_upkeep();
    }
}

/// Opens what the node is a member of; else begins a cluster, or waits to be registered in one.
async fn begin(cluster: &Arc<Cluster>, config: &Config) -> Result<(), String> {
    let peers: Vec<String> = config.peers.iter().map(|p| p.as_str().to_owned()).collect();
    let identity = cluster.local.identity.get();
    if identity.membership.is_none() {
        if expected_founders(config) > 0 {
            cluster.keep("the founding of the cluster", cluster.clone().found());
            return Ok(());
        }
        let candidacy = match (config.distributed, config.bootstrap) {
            (false, _) => Some(Candidacy::Create),
            (true, false) => Some(Candidacy::Join(peers.clone())),
            (true, true) => cluster.candidacy().await,
        };
        let Some(candidacy) = candidacy else { return Ok(()) };
        if let Candidacy::Join(peers) = candidacy {
            tracing::info!(url = cluster.url(), "waiting to be registered by a member of a cluster");
            if !peers.is_empty() {
                cluster
                    .keep("the registration with the peers", cluster.clone().request_registration(peers, config.voter));
            }
            return Ok(());
        }
        begin_cluster(cluster, config).await?;
    }
    let Some(consensus) = cluster.open_or_rejoin(config.voter).await? else { return Ok(()) };
    cluster.keep("the announcement of this node's address", cluster.clone().announce_move(consensus.clone(), peers));
    tracing::info!(
        url = cluster.url(),
        raft_id = consensus.id(),
        cluster = consensus.cluster(),
        distributed = config.distributed,
        "serving"
    );
    Ok(())
}

/// `BootstrapExpect`, or 0 on a node that cannot be a founder.
fn expected_founders(config: &Config) -> usize {
    if config.distributed && config.voter { config.bootstrap_expect } else { 0 }
}

async fn begin_cluster(cluster: &Arc<Cluster>, config: &Config) -> Result<(), String> {
    let membership = Membership { cluster_id: cluster_id::generate(), raft_id: FIRST_RAFT_ID };
    tracing::info!(cluster = membership.cluster_id, "bootstrapping a new cluster");
    let secret = if config.cluster_secret.is_none() { Some(Secret::random()) } else { None };
    cluster.local.identity.adopt(membership, crate::feature::supported(), secret).await
}
