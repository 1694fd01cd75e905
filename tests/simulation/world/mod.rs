//! The machines and the network of one run.
//!
//! Each node is a process. Clients, the operator, faults and checks share one more process, the *driver*, and act
//! through a [`World`].

mod hardware;
mod ledger;
mod machine;
mod process;
mod retries;
mod rng;
mod settings;
mod sizes;
mod slack;
mod time;
mod trace;

use std::cell::RefCell;
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};

pub use self::hardware::Hardware;
pub use self::ledger::Ledger;
pub use self::machine::{Exit, FreezeGuard, Machine};
pub use self::process::Process;
pub use self::rng::Rng;
pub use self::settings::*;
pub use self::time::Time;
pub use self::trace::{Event, Failure, MachineId, Recording, Trace, machine_name};
use crate::network::{HttpClient, SimNetwork};

/// The machine from which the operator, the faults and the checks send their requests.
pub const DRIVER_HOST: &str = "driver";

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The `Authorization` header with the password of `admin`.
pub fn password_authorization() -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("admin:{ADMIN_PASSWORD}")))
}

/// A handle to the world.
#[derive(Clone)]
pub struct World(Rc<Shared>);

struct Shared {
    rng: Rng,
    time: Time,
    trace: Trace,
    ledger: Ledger,
    settings: Settings,
    network: SimNetwork,
    http: HttpClient,
    authorization: RefCell<String>,
    machines: RefCell<Vec<Machine>>,
}

impl World {
    /// A world with `settings.nodes` machines, none of which is started.
    pub fn new(seed: u64, settings: Settings, time: Time, trace: Trace) -> Self {
        let rng = Rng::new(seed);
        let network = SimNetwork::new(rng.fork("network").u64());
        let latency = &settings.latency;
        network.set_latency(Duration::from_millis(*latency.start()), Duration::from_millis(*latency.end()));

        let http = HttpClient::new(network.attach(DRIVER_HOST));
        let authorization = RefCell::new(password_authorization());

        let machines = RefCell::default();
        let ledger = Ledger::default();
        let world =
            World(Rc::new(Shared { rng, time, trace, ledger, settings, network, http, authorization, machines }));
        for _ in 0..world.settings().nodes {
            world.add_machine();
        }
        world
    }

    /// The random stream of this name, from its start.
    pub fn rng(&self, name: &str) -> Rng {
        self.0.rng.fork(name)
    }

    pub fn now(&self) -> Duration {
        self.0.time.now()
    }

    pub fn time(&self) -> &Time {
        &self.0.time
    }

    pub fn trace(&self) -> &Trace {
        &self.0.trace
    }

    pub fn ledger(&self) -> &Ledger {
        &self.0.ledger
    }

    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }

    pub fn network(&self) -> &SimNetwork {
        &self.0.network
    }

    /// The driver's HTTP client, with the credentials of `admin`.
    pub fn http(&self) -> HttpClient {
        self.0.http.with_header("authorization", self.authorization())
    }

    /// The `Authorization` header of `admin`.
    pub fn authorization(&self) -> String {
        self.0.authorization.borrow().clone()
    }

    /// Replaces the password by a token, because each restarted node would spend real time on hashing the password.
    pub fn set_token(&self, token: &str) {
        self.0.authorization.replace(token.to_owned());
    }

    pub fn machines(&self) -> Vec<Machine> {
        self.0.machines.borrow().clone()
    }

    /// The machines that are not retired.
    pub fn members(&self) -> Vec<Machine> {
        self.0.machines.borrow().iter().filter(|machine| !machine.is_retired()).cloned().collect()
    }

    pub fn machine(&self, id: MachineId) -> Machine {
        self.0.machines.borrow()[id].clone()
    }

    pub fn machine_count(&self) -> usize {
        self.0.machines.borrow().len()
    }

    /// The most that any wall clock has ever been ahead.
    pub fn max_clock_lead(&self) -> Duration {
        self.0.machines.borrow().iter().map(Machine::max_clock_lead).max().unwrap_or_default()
    }

    /// Adds a machine with an empty disk, and does not start it.
    pub fn add_machine(&self) -> Machine {
        let id = self.machine_count();
        let name = machine_name(id);
        let hardware = Hardware {
            id,
            rng: self.rng(&name),
            name,
            time: self.time().clone(),
            trace: self.trace().clone(),
            ledger: self.ledger().clone(),
        };

        let machine = Machine::new(hardware, self.network().clone(), self.settings());
        self.0.machines.borrow_mut().push(machine.clone());
        machine
    }

    /// Adds a machine that is not part of the cluster, and hides its events from the checks.
    pub fn add_outsider(&self) -> Machine {
        let machine = self.add_machine();
        machine.retire();
        self.trace().set_diverged(machine.id(), true);
        machine
    }

    /// Adds an outsider with the name and a snapshot of the disk of `original`.
    pub fn add_copy(&self, original: &Machine) -> Machine {
        let copy = self.add_outsider();
        copy.disk().restore(&original.disk().image());
        copy.set("NodeID", original.node_id());
        copy.set("distributed", true);
        copy.set_feature_level(original.feature_level());
        copy
    }

    /// Ends the run after this tick, as a violation of `check`.
    pub fn fail(&self, check: &'static str, message: impl Display) {
        self.trace().fail(check, message);
    }

    /// Polls until `condition` returns a value. Panics after `limit`.
    pub async fn until<T>(&self, what: &str, limit: Duration, mut condition: impl AsyncFnMut() -> Option<T>) -> T {
        let deadline = self.now() + limit;
        loop {
            if let Some(value) = condition().await {
                return value;
            }
            assert!(self.now() < deadline, "waited {limit:?} in vain: {what}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
