//! The workloads and their clients. Each seed omits some workloads and favours others.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::timeout;

use super::bursts::{Burst, Bursts};
use super::expiry::Expiry;
use super::tallies::{self, Tallies};
use super::{chores, indexes, stale_reads, tickets, twins};
use crate::workload::Work;
use crate::workload::clients::counter::Counter;
use crate::workload::clients::keyed::Keyed;
use crate::workload::clients::local::Local;
use crate::workload::clients::plain::Plain;
use crate::workload::clients::readers::Reader;
use crate::workload::clients::retry::Commands;
use crate::workload::clients::transactions::{Pattern, Transactions};
use crate::workload::clients::wire::PATIENCE;
use crate::workload::clients::{Client, ClientContext, ClientHistory, groups, queue};
use crate::workload::history::SendMode;
use crate::workload::seed::Seed;
use crate::world::{World, machine_name};

/// Starts all clients. Each waits for the bursts of its workload.
pub fn start(
    world: &World,
    work: &Arc<Work>,
    seed: &Seed,
    bursts: &mut Bursts,
    expiry: &Rc<Expiry>,
    tallies: &Rc<Tallies>,
) -> Vec<JoinHandle<ClientHistory>> {
    let mut team = Team { work, seed, tasks: Vec::new() };

    let documents = bursts.add("documents", &[2, 4, 8]);
    team.add(&documents, Plain::on(0));
    team.add(&documents, Plain::on(0));
    team.add(&documents, Keyed::on(0));
    team.add(&documents, Keyed::on_cold());
    for target in work.directory.targets() {
        team.add(&documents, Reader::of(0));
        team.add(&documents, Local::of(target.name));
    }

    let reads = bursts.add("stale-reads", &[0, 2, 4]);
    for _ in 0..3 {
        let world = world.clone();
        team.spawn(&reads, async move |desk| stale_reads::step(&world, desk).await);
    }

    let batches = bursts.add("batches", &[0, 0, 1]);
    for way in [SendMode::Plain, SendMode::Keyed] {
        team.add(&batches, groups::Writer::of(0, way));
        team.add(&batches, groups::Reader::of(0));
    }

    let transactions = bursts.add("transactions", &[0, 1, 3]);
    let phantoms = bursts.add("phantoms", &[0, 1, 1]);
    team.add(&transactions, Transactions::slow());
    for _ in 0..3 {
        team.add(&transactions, Transactions::quick(Pattern::Mixed));
        team.add(&phantoms, Transactions::quick(Pattern::Toggle));
    }

    let updates = bursts.add("updates", &[0, 1, 4]);
    for way in [SendMode::Keyed, SendMode::Session] {
        team.add(&updates, Counter::over(Commands::new(way)));
        team.add(&updates, queue::Worker::new(way));
    }

    let several = bursts.add("tallies", &[2, 3, 5]);
    for (way, unacknowledged) in
        [(SendMode::Plain, 0), (SendMode::Keyed, 0), (SendMode::Session, 0), (SendMode::Session, 4)]
    {
        let mut client = tallies::Client::new(world, tallies, way, unacknowledged);
        team.spawn(&several, async move |desk| client.step(desk).await);
    }

    let queries = bursts.add("tickets", &[0, 1, 2]);
    for _ in 0..3 {
        let world = world.clone();
        team.spawn(&queries, async move |desk| tickets::step(&world, desk).await.unwrap_or(()));
    }

    let builds = bursts.add("indexes", &[0, 1, 3]);
    for _ in 0..3 {
        let world = world.clone();
        team.spawn(&builds, async move |desk| timeout(PATIENCE, indexes::step(&world, desk)).await.unwrap_or(()));
    }

    let chores = bursts.add("chores", &[0, 2, 6]);
    for bursts in [&chores, &chores, &bursts.add_cued("fault-due")] {
        let world = world.clone();
        team.spawn(bursts, async move |desk| timeout(PATIENCE, chores::step(&world, desk)).await.unwrap_or(()));
    }

    let expiry = expiry.clone();
    team.spawn(&bursts.add("expiry", &[0, 1, 3]), async move |desk| {
        timeout(PATIENCE, expiry.step(desk)).await.unwrap_or(())
    });

    for event in ["leader-cut", "leader-cut", "clock-ahead"] {
        let mut client = tallies::Client::new(world, tallies, SendMode::Plain, 0);
        team.spawn(&bursts.add_cued(event), async move |desk| client.write_blindly(desk).await);
    }

    for way in [SendMode::Plain, SendMode::Plain, SendMode::Keyed] {
        let mut client = tallies::Client::new(world, tallies, way, 0);
        team.spawn(&bursts.add_cued("fault-due"), async move |desk| client.write_blindly(desk).await);
    }
    for event in ["fault-due", "leader-cut"] {
        let mut client = tallies::Client::new(world, tallies, SendMode::Plain, 0);
        team.spawn(&bursts.add_cued(event), async move |desk| client.commit_prepared(desk).await.unwrap_or(()));
    }

    let mut session = tallies::Session::new(tallies);
    team.spawn(&bursts.add_steady(&[300, 1_000]), async move |desk| session.step(desk).await.unwrap_or(()));

    let rounds = bursts.add_steady(&[400, 2_000]);
    for _ in 0..2 {
        let mut client = twins::Client::new(world);
        team.spawn(&rounds, async move |desk| client.step(desk).await.unwrap_or(()));
    }

    let disputes = bursts.add_cued("owner-cut");
    for _ in 0..4 {
        let client = tallies::Client::new(world, tallies, SendMode::Plain, 0);
        team.spawn(&disputes, async move |desk| client.dispute(desk).await);
    }
    team.tasks
}

/// The clients that have been started.
struct Team<'a> {
    work: &'a Arc<Work>,
    seed: &'a Seed,
    tasks: Vec<JoinHandle<ClientHistory>>,
}

impl Team<'_> {
    fn add(&mut self, bursts: &watch::Receiver<Burst>, mut client: impl Client) {
        self.spawn(bursts, async move |desk| client.step(desk).await);
    }

    fn spawn(&mut self, bursts: &watch::Receiver<Burst>, mut step: impl AsyncFnMut(&mut ClientContext) + 'static) {
        let mut bursts = bursts.clone();
        let mut desk = ClientContext::new(self.work, self.seed, self.tasks.len() as u32 + 1);
        self.tasks.push(spawn_local(async move {
            while bursts.changed().await.is_ok() {
                let Burst { steps, spread, target } = *bursts.borrow();
                for _ in 0..steps {
                    tokio::time::sleep(desk.seed.between(Duration::ZERO, spread)).await;
                    if desk.work.is_over() {
                        break;
                    }
                    let aimed = target.filter(|_| desk.seed.chance(70));
                    desk.next_node = aimed.and_then(|machine| desk.work.directory.find(&machine_name(machine)));
                    step(&mut desk).await;
                }
            }
            desk.book
        }));
    }
}
