//! A machine: a configuration, a disk, a clock, and at most one node process.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use jettra_server::config::{Config, FileText, Flags};
use jettra_server::environment::{Environment, Inspect, Random, Tunables, WallClock};
use jettra_server::node::{self, StartError};
use serde_json::{Map, Value, json};
use tokio::sync::{oneshot, watch};

use super::hardware::Hardware;
use super::process::Process;
use super::settings::{ADMIN_PASSWORD, CLUSTER_SECRET, DATA_DIR, Settings};
use super::sizes;
use super::trace::MachineId;
use crate::disk::Disk;
use crate::network::SimNetwork;

/// How long the supervisor waits before it restarts a node that has exited.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// How long faults can delay a request to stop, and the exit that follows it.
const MAX_STOP_DELAY: Duration = Duration::from_secs(30);

/// How a node's process ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    Stopped,
    Killed,
    Failed(String),
}

/// A runtime cannot be created or dropped inside the driver's, so the machine executes these at its next tick.
#[derive(Debug, Clone, Copy)]
enum Command {
    Start,
    Terminate,
    Kill,
    PowerOff,
}

/// Keeps a machine from running until it is dropped.
#[must_use]
pub struct FreezeGuard(Machine);

impl Drop for FreezeGuard {
    fn drop(&mut self) {
        self.0.0.freezes.update(|count| count - 1);
    }
}

/// A handle to a machine.
#[derive(Clone)]
pub struct Machine(Rc<Shared>);

struct Shared {
    hardware: Hardware,
    disk: Disk,
    network: SimNetwork,
    config: RefCell<Map<String, Value>>,
    feature_level: Cell<u64>,
    tunables: Cell<Tunables>,
    timer_slack: Duration,
    is_audited: bool,
    clock_offset_ms: Arc<AtomicI64>,
    max_clock_offset_ms: Cell<i64>,

    commands: RefCell<Vec<(Command, oneshot::Sender<()>)>>,
    process: RefCell<Option<Process<Result<(), StartError>>>>,
    /// Dropping this sender is SIGTERM.
    shutdown: Cell<Option<oneshot::Sender<()>>>,
    /// `None` while the process runs.
    exit: watch::Sender<Option<Exit>>,
    freezes: Cell<usize>,

    expects_exit: Cell<bool>,
    may_stop_until: Cell<Duration>,
    /// Parts of the messages with which the node may exit because of an injected fault.
    excuses: RefCell<Vec<&'static str>>,
    restart_at: Cell<Option<Duration>>,
    is_retired: Cell<bool>,
    zone: RefCell<Option<String>>,
}

impl Machine {
    pub(super) fn new(hardware: Hardware, network: SimNetwork, settings: &Settings) -> Self {
        network.power_on(&hardware.name);

        let mut config = base_config(&hardware.name, settings);
        let mut tunables = Tunables { shared: settings.limits, ..Tunables::default() };
        if settings.has_mixed_sizes {
            let rng = hardware.rng.fork("sizes");
            config.extend(sizes::draw_memory(&rng));
            tunables = sizes::draw_tunables(&rng, settings);
        }

        let machine = Machine(Rc::new(Shared {
            disk: Disk::new(hardware.clone(), settings.sync_latency.clone()),
            network,
            config: RefCell::new(config),
            tunables: Cell::new(tunables),
            timer_slack: settings.timer_slack,
            is_audited: settings.is_audited,
            hardware,
            feature_level: Cell::new(settings.feature_level),
            clock_offset_ms: Arc::default(),
            max_clock_offset_ms: Cell::default(),
            commands: RefCell::default(),
            process: RefCell::default(),
            shutdown: Cell::default(),
            exit: watch::Sender::new(Some(Exit::Stopped)),
            freezes: Cell::default(),
            expects_exit: Cell::default(),
            may_stop_until: Cell::default(),
            excuses: RefCell::default(),
            restart_at: Cell::default(),
            is_retired: Cell::default(),
            zone: RefCell::default(),
        }));
        machine.set_port(8080);
        machine
    }

    pub fn id(&self) -> MachineId {
        self.0.hardware.id
    }

    /// The host name.
    pub fn name(&self) -> &str {
        &self.0.hardware.name
    }

    pub fn url(&self) -> String {
        self.0.config.borrow()["AdvertiseUrl"].as_str().unwrap().to_owned()
    }

    pub fn node_id(&self) -> String {
        self.0.config.borrow()["NodeID"].as_str().unwrap().to_owned()
    }

    pub fn disk(&self) -> &Disk {
        &self.0.disk
    }

    /// The machines of a zone fail together.
    pub fn zone(&self) -> Option<String> {
        self.0.zone.borrow().clone()
    }

    pub fn set_zone(&self, zone: &str) {
        self.0.zone.replace(Some(zone.to_owned()));
    }

    /// The configuration of the next start.
    pub fn config(&self) -> Config {
        let text = serde_json::to_string(&*self.0.config.borrow()).unwrap();
        let file = FileText { path: "config.json".into(), text };
        Config::resolve(Some(&file), &BTreeMap::new(), &Flags::default()).unwrap().config
    }

    /// Sets a key of `config.json` for the next start.
    pub fn set(&self, key: &str, value: impl Into<Value>) {
        self.0.config.borrow_mut().insert(key.to_owned(), value.into());
    }

    pub fn unset(&self, key: &str) {
        self.0.config.borrow_mut().remove(key);
    }

    /// Changes the port, and with it the URL.
    pub fn set_port(&self, port: u16) {
        self.set("Port", port);
        self.set("AdvertiseUrl", format!("http://{}:{port}", self.name()));
    }

    pub fn feature_level(&self) -> u64 {
        self.0.feature_level.get()
    }

    /// Installs a version that supports `level`, for the next start.
    pub fn set_feature_level(&self, level: u64) {
        self.0.feature_level.set(level);
    }

    /// Sets the difference between the wall clock and the true time.
    pub fn shift_clock(&self, offset_ms: i64) {
        self.0.clock_offset_ms.store(offset_ms, Ordering::Relaxed);
        self.0.max_clock_offset_ms.update(|max| max.max(offset_ms));
    }

    /// The most that the wall clock has ever been ahead.
    pub fn max_clock_lead(&self) -> Duration {
        Duration::from_millis(self.0.max_clock_offset_ms.get().unsigned_abs())
    }

    /// Stops scheduling the process, like SIGSTOP. Its clocks keep running.
    pub fn freeze(&self) -> FreezeGuard {
        self.0.freezes.update(|count| count + 1);
        FreezeGuard(self.clone())
    }

    pub fn is_running(&self) -> bool {
        self.0.exit.borrow().is_none()
    }

    /// The running node. The caller must not keep it while time passes.
    pub fn inspect(&self) -> Option<Arc<dyn Inspect>> {
        self.0.disk.node()
    }

    /// Fails the run if the memory of the running node disagrees with its store.
    pub fn audit(&self) {
        let Some(node) = self.inspect().filter(|_| self.0.is_audited) else { return };
        let trace = &self.0.hardware.trace;
        trace.count("audit");
        if let Some(difference) = node.discrepancy() {
            trace.fail("the memory agrees with the store", format!("{}: {difference}", self.name()));
        }
    }

    /// Starts the node unless it runs. Does not wait until it is ready.
    pub async fn start(&self) {
        self.enlist();
        self.send(Command::Start).await;
    }

    /// Like [`Machine::start`], but a retired machine stays outside the cluster.
    pub async fn start_outside(&self) {
        self.send(Command::Start).await;
    }

    /// Sends SIGKILL. The operating system keeps unsynced writes and closes the connections.
    pub async fn kill(&self) {
        self.send(Command::Kill).await;
    }

    /// Cuts the power. Unsynced writes can be lost, and peers notice only silence.
    pub async fn power_off(&self) {
        self.send(Command::PowerOff).await;
    }

    /// Sends SIGTERM, and waits for the exit.
    pub async fn stop(&self) {
        self.send(Command::Terminate).await;
        self.exited().await;
    }

    /// Waits until no process runs, and returns how the last one ended.
    pub async fn exited(&self) -> Exit {
        let mut exits = self.0.exit.subscribe();
        exits.wait_for(Option::is_some).await.unwrap().clone().unwrap()
    }

    /// Allows the running process to exit. Any exit that was not allowed fails the run.
    pub fn expect_exit(&self) {
        self.0.expects_exit.set(true);
    }

    /// Allows a clean exit for some time, and restarts the node after it. A delayed request to stop can reach a later
    /// process than the one for which it was meant.
    pub fn expect_stop(&self) {
        self.0.may_stop_until.set(self.0.hardware.time.now() + MAX_STOP_DELAY);
    }

    /// From now on, restarts the node if it fails with a message that contains `excuse`.
    pub fn restart_after_failure(&self, excuse: &'static str) {
        self.0.excuses.borrow_mut().push(excuse);
    }

    /// From its next start, the node fetches the state after `wait` in quarantine. It restarts for that.
    pub fn fetch_after(&self, wait: Duration) {
        self.0.tunables.set(Tunables { quarantine_wait: wait, ..self.0.tunables.get() });
        self.restart_after_failure("the next start fetches the state");
    }

    /// Marks the machine as outside the cluster: faults, clients and checks skip it.
    pub fn retire(&self) {
        self.0.is_retired.set(true);
    }

    /// The opposite of [`Machine::retire`].
    pub fn enlist(&self) {
        self.0.is_retired.set(false);
    }

    pub fn is_retired(&self) -> bool {
        self.0.is_retired.get()
    }

    async fn send(&self, command: Command) {
        if !matches!(command, Command::Start) {
            self.audit();
        }

        let (done, executed) = oneshot::channel();
        self.0.commands.borrow_mut().push((command, done));
        executed.await.unwrap();
    }

    /// Runs the machine for one tick. Only the runner calls this.
    pub fn tick(&self) {
        let shared = &*self.0;
        if !shared.commands.borrow().is_empty() {
            for (command, done) in shared.commands.take() {
                self.execute(command);
                done.send(()).ok();
            }

            // The driver sees the effect before the process runs, so it can allow an exit during the start.
            if let Some(process) = &mut *shared.process.borrow_mut() {
                process.skip();
            }
            return;
        }

        let outcome = match &mut *shared.process.borrow_mut() {
            Some(process) if shared.freezes.get() > 0 => return process.skip(),
            Some(process) => process.step(),
            None => None,
        };
        if let Some(outcome) = outcome {
            self.handle_exit(outcome);
        }

        if let Some(due) = shared.restart_at.get()
            && due <= shared.hardware.time.now()
            && !self.is_retired()
        {
            self.boot();
        }
    }

    /// Frees the process at the end of a run.
    pub fn dismantle(&self) {
        self.execute(Command::Kill);
    }

    fn execute(&self, command: Command) {
        // Whoever sends a command takes over from the supervisor.
        self.0.restart_at.set(None);

        match command {
            Command::Start if !self.is_running() => self.boot(),
            Command::Terminate if self.is_running() => {
                self.record("terminate", "");
                self.0.shutdown.take();
            }
            Command::Kill if self.is_running() => {
                self.record("kill", "");
                self.end_process(Exit::Killed);
            }
            Command::PowerOff => {
                self.record("power-off", "");
                self.0.disk.power_off();
                self.0.network.power_off(self.name());
                self.0.process.take();
                self.0.exit.send_replace(Some(Exit::Killed));
            }
            Command::Start | Command::Terminate | Command::Kill => {}
        }
    }

    fn boot(&self) {
        let shared = &*self.0;
        let rng = shared.hardware.rng.clone();
        let time = shared.hardware.time.clone();
        let offset_ms = shared.clock_offset_ms.clone();
        let mount = shared.disk.boot();
        let environment = Environment {
            clock: WallClock::new(move || time.unix_ms().saturating_add_signed(offset_ms.load(Ordering::Relaxed))),
            random: Random::new(move |bytes| rng.fill(bytes)),
            blocking: mount.blocking,
            network: shared.network.attach(self.name()),
            disk: mount.disk,
            host: mount.host,
            feature_level: self.feature_level(),
            tunables: shared.tunables.get(),
        };

        let (shutdown, signal) = oneshot::channel();
        let main = node::run_in(self.config(), environment, mount.backend, signal.map(drop));
        shared.process.replace(Some(Process::with_slack(shared.hardware.rng.u64(), shared.timer_slack, main)));
        shared.shutdown.set(Some(shutdown));
        shared.expects_exit.set(false);
        shared.restart_at.set(None);
        shared.exit.send_replace(None);
        self.record("start", &self.url());
    }

    /// Handles a process that has ended without being killed.
    fn handle_exit(&self, outcome: Result<(), StartError>) {
        let shared = &*self.0;
        let now = shared.hardware.time.now();
        let was_terminated = shared.shutdown.take().is_none();
        let exit = outcome.map_or_else(|error| Exit::Failed(error.to_string()), |()| Exit::Stopped);
        self.record("exit", &format!("{exit:?}"));

        match &exit {
            Exit::Failed(message) if shared.excuses.borrow().iter().any(|excuse| message.contains(excuse)) => {
                if !was_terminated {
                    shared.restart_at.set(Some(now + RESTART_DELAY));
                }
            }
            Exit::Stopped if was_terminated => {}
            _ if shared.expects_exit.get() => {}
            Exit::Stopped if now < shared.may_stop_until.get() => shared.restart_at.set(Some(now + RESTART_DELAY)),
            _ => shared.hardware.trace.fail("unexpected exit", format!("{}: {exit:?}", self.name())),
        }
        self.end_process(exit);
    }

    fn end_process(&self, exit: Exit) {
        // The devices are detached first, because a killed process runs no destructors.
        self.0.disk.kill();
        self.0.network.kill(self.name());
        self.0.process.take();
        self.0.exit.send_replace(Some(exit));
    }

    fn record(&self, kind: &'static str, detail: &str) {
        self.0.hardware.trace.record(Some(self.id()), kind, detail);
    }
}

fn base_config(name: &str, settings: &Settings) -> Map<String, Value> {
    let config = json!({
        "NodeID": name,
        "DataDir": DATA_DIR,
        "distributed": !settings.standalone,
        "AdminPassword": ADMIN_PASSWORD,
        "ClusterSecret": CLUSTER_SECRET,
        "MetricsPublic": true,
        // The defaults of these keys follow the real machine, and a seed must replay on any machine.
        "MaxConnections": 1000,
        "MemoryBytes": 2_u64 << 30,
        "QueryMemoryBytes": 128 << 20,
        "CacheBytes": 32 << 20,
        "VectorCacheBytes": 32 << 20,
        "WriteBufferBytes": 64 << 20,
    });

    let mut config = config.as_object().unwrap().clone();
    config.extend(settings.config.clone());
    config
}
