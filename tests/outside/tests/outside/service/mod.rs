//! Three instances of `examples/orders` on three nodes, while both are killed and frozen and callers hang up.

mod callers;
mod history;
mod instance;

use std::time::{Duration, Instant};

use fastrand::Rng;
use jettra_client::Database;
use serde_json::{Value, json};

use self::callers::Callers;
use self::history::History;
use self::instance::Instance;
use crate::common::{Cluster, LIMIT, SECOND, eventually};
use crate::support::{client_starting_at, cluster};

const ITEMS: usize = 40;
const INITIAL_STOCK: u64 = 1_000_000;
/// Longer than the period of the service's lock, with the delay of a takeover.
const LONG_FREEZE: Duration = Duration::from_secs(21);
/// A node rolls back the transactions of a killed instance after five idle minutes.
const TRANSACTION_EXPIRY: Duration = Duration::from_secs(330);

#[derive(Debug, Clone, Copy)]
enum Fault {
    KillLeader,
    KillNode,
    FreezeLeader,
    FreezeNode,
    KillInstance,
    FreezeShipper,
}

struct World {
    cluster: Cluster,
    instances: Vec<Instance>,
    database: Database,
    rng: Rng,
}

impl World {
    async fn start() -> World {
        let cluster = cluster().await;
        let database = client_starting_at(&cluster, 0).database("store");
        let stock: Vec<Value> = (0..ITEMS).map(|n| json!({"_id": format!("item{n}"), "left": INITIAL_STOCK})).collect();
        database.collection("stock").save_many(&stock).await.unwrap();

        let mut instances = Vec::new();
        for first in 0..3 {
            instances.push(Instance::start(client_starting_at(&cluster, first).urls().join(",")).await);
        }
        let seed = std::env::var("SOAK_SEED").map_or(1, |seed| seed.parse().unwrap());
        World { cluster, instances, database, rng: Rng::with_seed(seed) }
    }

    async fn inject(&mut self, fault: Fault) {
        let node = match fault {
            Fault::KillLeader | Fault::FreezeLeader => self.cluster.leader().await,
            _ => self.rng.usize(..3),
        };
        let outage = Duration::from_millis(self.rng.u64(1_000..6_000));
        println!("{fault:?}");

        match fault {
            Fault::KillLeader | Fault::KillNode => {
                self.cluster.nodes[node].kill();
                tokio::time::sleep(outage).await;
                self.cluster.nodes[node].start().await;
            }
            Fault::FreezeLeader | Fault::FreezeNode => {
                self.cluster.nodes[node].pause();
                tokio::time::sleep(outage).await;
                self.cluster.nodes[node].resume();
            }
            Fault::KillInstance => self.instances[node].restart().await,
            Fault::FreezeShipper => self.freeze_shipper().await,
        }
        self.cluster.settled().await;
    }

    async fn freeze_shipper(&self) {
        let lock = self.database.lock("shipping");
        let holder = async || lock.holder().await.map_err(|error| error.to_string())?.ok_or("no holder".to_owned());
        let frozen = eventually(LIMIT, "an instance ships", holder).await;
        let instance = self.instances.iter().find(|instance| instance.address == frozen.name).unwrap();

        instance.pause();
        eventually(LONG_FREEZE + LIMIT, "another instance takes over", async || match holder().await? {
            holder if holder.token > frozen.token => Ok(()),
            holder => Err(format!("{holder:?}")),
        })
        .await;
        instance.resume();
    }

    async fn wait_for_no_transactions(&self, limit: Duration) {
        eventually(limit, "no transaction is open", async || {
            for node in &self.cluster.nodes {
                if let open @ 1.. = node.metric::<u64>("jettra_transactions").await? {
                    return Err(format!("{} has {open}", node.id));
                }
            }
            Ok(())
        })
        .await;
    }
}

/// Runs the load until `faults` has no more, and checks the result. Returns the world, idle.
async fn run(mut faults: impl FnMut(&mut Rng) -> Option<Fault>) -> World {
    let mut world = World::start().await;
    let history = History::record(&world.database).await;
    let addresses: Vec<String> = world.instances.iter().map(|instance| instance.address.clone()).collect();
    let callers = Callers::start(&addresses, history.start());

    callers.wait_for_progress().await;
    while let Some(fault) = faults(&mut world.rng) {
        world.inject(fault).await;
        callers.wait_for_progress().await;
    }
    let (outcomes, feed) = callers.stop_ordering().await;

    // An order whose caller has hung up can still commit, so the final state is read from one revision of the history.
    let orders = world.database.collection::<Value>("orders");
    eventually(4 * LIMIT, "all orders are shipped", async || match orders.count(json!({"shipped_by": null})).await {
        Ok(0) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await;
    let changes = history.finish(&world.database).await;
    changes.check_stock_and_outcomes(&outcomes);
    changes.check_fencing();
    feed.check(&changes.order_positions()).await;
    world
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_that_hang_up_leave_no_transaction_open() {
    run(|_| None).await.wait_for_no_transactions(LIMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_survives_the_loss_of_a_node_and_of_its_leader() {
    let mut faults = [Fault::KillLeader, Fault::FreezeShipper].into_iter();
    run(|_| faults.next()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes about 16 minutes"]
async fn soak_the_service_under_faults() {
    use Fault::*;
    let minutes: u32 = std::env::var("SOAK_MINUTES").map_or(10, |minutes| minutes.parse().unwrap());
    let end = Instant::now() + 60 * minutes * SECOND;
    let all = [KillLeader, KillNode, FreezeLeader, FreezeNode, KillInstance, FreezeShipper];
    let world = run(|rng| rng.choice(all).filter(|_| Instant::now() < end)).await;

    world.wait_for_no_transactions(TRANSACTION_EXPIRY).await;
    for instance in &world.instances {
        instance.wait_until_idle().await;
    }
}
