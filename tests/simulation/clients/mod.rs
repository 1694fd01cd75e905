//! The clients of a random run.
//!
//! Most of them are the fault tests' clients, from `tests/workload/`.
//!
//! - `bursts`: when each workload is active
//! - `mix`: the clients of each workload
//! - `deadlines`: the time limits of their requests
//! - `chores`, `expiry`, `indexes`, `stale_reads`, `tallies`, `tickets`, `twins`: the workloads that only the simulator has

mod bursts;
mod chores;
mod deadlines;
pub mod expiry;
pub mod indexes;
mod mix;
mod stale_reads;
mod tallies;
pub mod tickets;
mod twins;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tokio::task::{JoinHandle, spawn_local};

use self::expiry::Expiry;
use self::tallies::Tallies;
use crate::transport::Connector;
use crate::workload::clients::{ClientContext, indexed, queue, retry, transactions, wire};
use crate::workload::directory::{Directory, Target};
use crate::workload::seed::Seed;
use crate::workload::{Options, Running, Work, history};
use crate::world::{Machine, Rng, World};

/// How long clients take to learn of a new or moved node.
const DISCOVERY_INTERVAL: Duration = Duration::from_millis(250);

/// The name of the clients' machine.
pub const HOST: &str = "clients";

/// The running clients.
pub struct Clients {
    running: Running,
    work: Arc<Work>,
    expiry: Rc<Expiry>,
    tallies: Rc<Tallies>,
    conductor: JoinHandle<()>,
}

/// The records of the clients, and a client for the final reads.
pub struct History {
    pub requests: history::History,
    pub expiry: Rc<Expiry>,
    pub tallies: Rc<Tallies>,
    pub desk: ClientContext,
}

/// Creates the databases and starts the clients. The cluster must be healthy.
pub async fn start(world: &World) -> Clients {
    let rng = world.rng("clients");
    if world.settings().has_near_clients {
        world.network().set_near(HOST);
    }
    let directory = discover(world);
    let options = Options {
        hot: 1,
        cold: 4,
        rotation: Duration::from_secs(15),
        pace: rng.millis(2_000..=8_000),
        // A watcher that moves soon often subscribes while further writes are applied.
        watcher_stay: Duration::from_millis(*rng.pick(&[10, 100, 200, 3_000])),
        updates: true,
        // The results of older requests would be evicted.
        repeats_old_requests: world.settings().limits.max_requests == u64::MAX,
        ..Options::default()
    };

    let (expiry, ()) =
        tokio::join!(Expiry::create(world, &directory, draw_model(&rng)), create_schema(&directory, &options, &rng));
    let expiry = Rc::new(expiry);
    let tallies = Rc::default();

    let mut bursts = bursts::Bursts::new(world, rng.fork("bursts"));
    let running = Running::start(&directory, &Seed::new(rng.u64()), options, |work, seed| {
        mix::start(world, work, seed, &mut bursts, &expiry, &tallies)
    });
    Clients { work: running.work().clone(), running, expiry, tallies, conductor: spawn_local(bursts.run()) }
}

impl Clients {
    /// Waits for the requests in flight and for the watchers. All faults must have healed.
    pub async fn stop(self) -> History {
        self.conductor.abort();
        let requests = self.running.stop().await;
        History {
            requests,
            expiry: self.expiry,
            tallies: self.tallies,
            desk: ClientContext::new(&self.work, &Seed::new(0), 0),
        }
    }
}

/// A directory that follows the members for the rest of the run.
fn discover(world: &World) -> Directory {
    let connector = Connector::new(world.network().attach(HOST));
    let directory = Directory::new(connector, Some(world.authorization()));
    directory.set(targets(world));

    let world = world.clone();
    let updated = directory.clone();
    spawn_local(async move {
        loop {
            tokio::time::sleep(DISCOVERY_INTERVAL).await;
            updated.set(targets(&world));
        }
    });
    directory
}

fn targets(world: &World) -> Vec<Target> {
    let target =
        |machine: &Machine| Target { name: machine.name().to_owned(), url: machine.url(), mongo_address: None };
    world.members().iter().map(target).collect()
}

fn draw_model(rng: &Rng) -> &'static str {
    if rng.percent(50) { "json" } else { "bson" }
}

async fn create_schema(directory: &Directory, options: &Options, rng: &Rng) {
    let create = async |name: &str| {
        wire::set_up(directory, "/api/dbs", &json!({ "name": name, "model": draw_model(rng) })).await;
    };
    tokio::join!(
        create(&options.database),
        create(retry::DATABASE),
        create(transactions::DATABASE),
        create(indexes::DATABASE)
    );

    let by_group = transactions::index();
    tokio::join!(
        indexed::make(directory),
        queue::create_index(directory),
        tallies::create(directory),
        tickets::create(directory, rng),
        wire::set_up(directory, "/api/index", &by_group)
    );
}
