//! The thread that starts an embedded node, serves until it stops, and releases its resources.

use std::convert::Infallible;
use std::os::unix::fs::DirBuilderExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use jettra_client::{JettraClient, JettraClientBuilder};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use super::error::NodeError;
use super::settings::{self, Settings};
use crate::cluster::Cluster;
use crate::config::{Config, NodeUrl};
use crate::node::{self, Claim, Exit, Shutdown, StartError, open, recorder};
use crate::raft::backend::LeasingBackend;
use crate::service::Service;
use crate::service::admin::{health, metric_table};
use crate::sys::environment::{DirectoryLease, DirectoryLock, Environment, SystemHost};
use crate::sys::supervise::panic_text;

const THREAD_NAME: &str = "jettra-node";
/// The stack of a main thread, on which `jettra-server` runs the same code.
const STACK_BYTES: usize = 8 << 20;
const READINESS_INTERVAL: Duration = Duration::from_millis(20);
/// How long a stopped node waits for its threads to end and for its storage to close.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the program waits for a stopping node, whose thread may be stuck in the disk. The thread then finishes in the
/// background.
const STOP_TIMEOUT: Duration = Duration::from_secs(70);
/// The interval at which the gauges that a scrape would update are sent to the program's recorder.
const GAUGE_INTERVAL: Duration = Duration::from_secs(10);

type Outcome = Result<(), NodeError>;

/// Everything that a builder sets.
#[derive(Debug, Clone)]
pub(super) struct Options {
    pub settings: Settings,
    pub ready_timeout: Duration,
    pub serves_metrics: bool,
}

/// How the program reaches a node that is ready.
pub(super) struct Access {
    pub url: NodeUrl,
    pub drain: Duration,
    pub client: JettraClient,
    pub client_builder: JettraClientBuilder,
}

/// The program's end of a node's thread. Dropping it stops the node and waits for the thread.
pub(super) struct Runner {
    /// Dropping the sender means [`Shutdown::Now`].
    stop: Option<oneshot::Sender<Shutdown>>,
    ready: oneshot::Receiver<Access>,
    /// Set after the node has released its resources.
    outcome: watch::Receiver<Option<Outcome>>,
    /// Disconnects when the thread ends. Unlike a join, waiting for that can have a limit. The mutex makes it `Sync`.
    ended: Mutex<mpsc::Receiver<Infallible>>,
    /// `None` once the program has given up waiting.
    thread: Option<JoinHandle<()>>,
}

/// The thread's ends of the channels of a [`Runner`].
struct Signals {
    stop: oneshot::Receiver<Shutdown>,
    ready: oneshot::Sender<Access>,
}

impl Runner {
    pub fn spawn(options: Options) -> Result<Runner, NodeError> {
        if cfg!(panic = "abort") {
            let why =
                "a node enforces the work limits of queries by unwinding: remove panic = \"abort\" from the profile";
            return Err(NodeError::Start(why.to_owned()));
        }

        let (stop, stop_receiver) = oneshot::channel();
        let (ready_sender, ready) = oneshot::channel();
        let (outcome_sender, outcome) = watch::channel(None);
        let (running, ended) = mpsc::channel();
        let signals = Signals { stop: stop_receiver, ready: ready_sender };

        let thread =
            std::thread::Builder::new().name(THREAD_NAME.to_owned()).stack_size(STACK_BYTES).spawn(move || {
                let outcome = contain_panic(|| run(options, signals));
                outcome_sender.send_replace(Some(outcome));
                drop(running);
            });
        let thread = thread.map_err(|error| no_threads(&error))?;
        Ok(Runner { stop: Some(stop), ready, outcome, ended: Mutex::new(ended), thread: Some(thread) })
    }

    /// Waits until the node is ready, or has failed and released its resources. Call it once.
    pub async fn ready(&mut self, timeout: Duration) -> Result<Access, NodeError> {
        match tokio::time::timeout(timeout.saturating_add(STOP_TIMEOUT), &mut self.ready).await {
            Ok(Ok(access)) => return Ok(access),
            Ok(Err(_)) => self.outcome_within(STOP_TIMEOUT).await?,
            Err(_) => return Err(self.give_up()),
        }
        Err(NodeError::Start("the node was stopped through its API before it was ready".to_owned()))
    }

    /// Stops the node after it has drained for `drain`, and waits until it has released its resources.
    pub async fn shutdown(mut self, drain: Duration) -> Outcome {
        if let Some(stop) = self.stop.take() {
            // The node may have stopped already.
            stop.send(Shutdown::AfterDrain).ok();
        }
        self.outcome_within(drain + STOP_TIMEOUT).await
    }

    async fn outcome_within(&mut self, limit: Duration) -> Outcome {
        let outcome = tokio::time::timeout(limit, self.outcome()).await;
        outcome.unwrap_or_else(|_| Err(self.give_up()))
    }

    fn give_up(&mut self) -> NodeError {
        self.thread = None;
        NodeError::NotReleased(
            "the node is still opening or closing its storage, and stops afterwards: check the disk".into(),
        )
    }

    /// Waits until the node has stopped and released its resources.
    pub async fn outcome(&self) -> Outcome {
        let mut receiver = self.outcome.clone();
        let outcome = receiver.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
        outcome.unwrap_or_else(|| Err(NodeError::Halted("the node's thread has ended without a result".to_owned())))
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // The node needs no task of the program in order to stop, so blocking the program's runtime cannot deadlock.
        drop(self.stop.take());
        let Some(thread) = self.thread.take() else { return };
        if self.ended.get_mut().recv_timeout(STOP_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            tracing::warn!(limit = ?STOP_TIMEOUT, "a dropped node is still stopping, and keeps its data directory locked");
        } else {
            thread.join().ok();
        }
    }
}

/// The lock of the data directory, which the log and the stores share.
struct SharedLock {
    _lock: DirectoryLock,
    /// Disconnects after the lock is released, because fields are dropped in order.
    _held: mpsc::Sender<Infallible>,
}

/// The parts of a node that must outlive its runtime.
#[derive(Default)]
struct Retained {
    lease: Option<DirectoryLease>,
    cluster: Option<Arc<Cluster>>,
}

/// The whole life of a node. Blocks.
fn run(options: Options, signals: Signals) -> Outcome {
    let config = options.settings.clone().resolve().map_err(NodeError::Settings)?;
    let data_dir = config.data_dir.clone();
    let environment = Environment { host: Arc::new(SystemHost::in_shared_process()), ..Environment::system() };

    // The number of workers is explicit, because `TOKIO_WORKER_THREADS` is meant for the program's runtime.
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime.worker_threads(environment.host.cores()).thread_name(THREAD_NAME).enable_all();
    let runtime = runtime.build().map_err(|error| no_threads(&error))?;

    let (held, released) = mpsc::channel();
    let mut retained = Retained::default();
    let launch = Launch { config, environment, options, signals, held };
    let outcome = contain_panic(|| runtime.block_on(Box::pin(launch.serve(&mut retained))));

    let deadline = Instant::now() + RELEASE_TIMEOUT;
    runtime.shutdown_timeout(RELEASE_TIMEOUT);
    retained.release();

    // A thread outside the runtime, such as that of a canceled backup, may be the last user of a store.
    if released.recv_timeout(deadline.saturating_duration_since(Instant::now())) == Err(RecvTimeoutError::Timeout) {
        let cause = outcome.err().map(|error| format!("; it stopped because of: {error}")).unwrap_or_default();
        return Err(NodeError::NotReleased(format!(
            "the node has stopped, but still uses {} after {RELEASE_TIMEOUT:?}: check the disk{cause}",
            data_dir.display()
        )));
    }
    outcome
}

impl Retained {
    /// Call this once no task of the node runs.
    fn release(self) {
        if let Some(cluster) = self.cluster {
            // Tasks may have cached new clients since the node stopped. A stop that timed out has not withdrawn Raft.
            cluster.peers.discard_clients();
            cluster.local.lifecycle.set_closed();
        }
        drop(self.lease);
    }
}

/// A node that is about to start.
struct Launch {
    config: Config,
    environment: Environment,
    options: Options,
    signals: Signals,
    /// See [`SharedLock`].
    held: mpsc::Sender<Infallible>,
}

impl Launch {
    /// Starts the node, reports when it is ready, and returns when it has stopped.
    async fn serve(self, retained: &mut Retained) -> Outcome {
        let Launch { mut config, environment, options, signals, held } = self;
        let Claim { lock, listeners } = node::claim(&mut config, &environment).await.map_err(NodeError::start)?;
        let lease = retained.lease.insert(Arc::new(SharedLock { _lock: lock, _held: held }));
        settings::adopt_port(&mut config, listeners.port()).map_err(NodeError::start)?;
        create_backup_dir(&config);

        let backend = Arc::new(LeasingBackend::new(lease));
        let cluster = open::cluster(&config, backend, &environment).await.map_err(NodeError::start)?;
        retained.cluster = Some(cluster.clone());
        let prometheus = options.serves_metrics.then(recorder::install).transpose().map_err(NodeError::start)?;
        let service = node::start_service(cluster, config, None);
        let access = access_to(&service)?;
        if prometheus.is_none() {
            service.cluster.keep("the export of gauges", export_gauges(service.clone()));
        }
        let servers = node::start_servers(&service, listeners, prometheus);

        let mut not_ready = None;
        let shutdown = async {
            let mut stop = pin!(async { signals.stop.await.unwrap_or(Shutdown::Now) });
            let readiness = tokio::select! {
                requested = &mut stop => return requested,
                readiness = wait_until_ready(&service, options.ready_timeout) => readiness,
            };
            if let Err(error) = readiness {
                not_ready = Some(error);
                return Shutdown::Now;
            }
            // If the program has stopped waiting, `stop` completes too.
            signals.ready.send(access).ok();
            stop.await
        };

        match node::serve(&service, servers, shutdown, drop).await {
            Ok(Exit::Stopped) => not_ready.map_or(Ok(()), Err),
            Ok(Exit::NeedsRestart(error)) => Err(NodeError::Halted(error.to_string())),
            Err(StartError::Start(why)) => Err(NodeError::start(why)),
            Err(StartError::Halted(why)) => Err(NodeError::Halted(why)),
        }
    }
}

/// Backups contain password hashes, and the process has the program's umask. An existing directory keeps its mode.
fn create_backup_dir(config: &Config) {
    if let Some(dir) = &config.backup_dir
        && let Err(error) = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)
    {
        tracing::warn!(directory = %dir.display(), %error, "failed to create BackupDir");
    }
}

fn access_to(service: &Service) -> Result<Access, NodeError> {
    let config = &service.config;
    let url = settings::local_url(config);
    let mut client_builder = JettraClient::builder().url(url.as_str()).tls(service.cluster.tls.client_settings());
    if let Some(password) = &config.admin_password {
        client_builder = client_builder.credentials("admin", password.expose());
    }

    let client = client_builder.clone().build().map_err(|error| NodeError::Start(error.to_string()))?;
    Ok(Access { url: config.advertise_url.clone(), drain: config.drain, client, client_builder })
}

/// Waits until the required checks of `/readyz` pass. The error names those that failed last.
async fn wait_until_ready(service: &Service, limit: Duration) -> Outcome {
    let mut failures = vec!["the node is starting".to_owned()];
    let poll = async {
        loop {
            let required = health::readiness(service).await.into_iter().filter(|check| check.is_required);
            failures = required.filter_map(|check| Some(format!("{}: {}", check.name, check.result.err()?))).collect();
            if failures.is_empty() {
                return;
            }
            tokio::time::sleep(READINESS_INTERVAL).await;
        }
    };
    if tokio::time::timeout(limit, poll).await.is_ok() {
        return Ok(());
    }

    // The checks refer to the doctor, which a stopped node no longer serves.
    let obstacles = service.cluster.local.lifecycle.founding_status().unwrap_or_else(|| failures.join("; "));
    Err(NodeError::NotReady(format!(
        "the node was not ready within {limit:?} ({obstacles}): check that the other members run, or raise ready_timeout"
    )))
}

/// The program's recorder cannot ask the node to measure, as a request for `/metrics` does.
async fn export_gauges(service: Arc<Service>) {
    metric_table::describe();
    loop {
        health::update_gauges(&service).await;
        tokio::time::sleep(GAUGE_INTERVAL).await;
    }
}

fn contain_panic(work: impl FnOnce() -> Outcome) -> Outcome {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        Err(NodeError::Halted(format!("the node panicked, which is a bug in JettraDB: {}", panic_text(&*panic))))
    })
}

fn no_threads(error: &std::io::Error) -> NodeError {
    NodeError::Start(format!("cannot start the node's threads: {error}: check the limits on processes and open files"))
}
