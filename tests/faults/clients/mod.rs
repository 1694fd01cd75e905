//! The clients of a fault run: the shared ones, and those that need real sockets or files.

mod arrays;
pub mod backups;
mod late_copies;
mod mongo;
mod mongo_counter;
mod mongo_transactions;
mod recreations;
mod restores;
mod session;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::workload::Work;
use crate::workload::clients::{
    Client, ClientContext, ClientHistory, counter, groups, keyed, local, plain, queue, readers, retry, transactions,
    wire,
};
use crate::workload::directory::Directory;
use crate::workload::history::SendMode;
use crate::workload::seed::Seed;

/// Creates the databases, indexes and credentials for the counters, the job queue and the MongoDB clients.
pub async fn prepare_updates(directory: &Directory) {
    queue::create_index(directory).await;
    // Over HTTP, so that no MongoDB client creates this database with the `bson` model.
    wire::set_up(directory, "/api/index", &transactions::index()).await;
    mongo::prepare(directory).await;
}

/// Runs one client until the workload stops.
fn spawn(work: &Arc<Work>, seed: &Seed, number: u32, mut client: impl Client) -> JoinHandle<ClientHistory> {
    let mut desk = ClientContext::new(work, seed, number);
    tokio::spawn(async move {
        while !desk.work.is_over() {
            client.step(&mut desk).await;
            pause(&mut desk).await;
        }
        desk.book
    })
}

/// Starts all clients: in each lane six for the document and three for the group, four for the cold documents, one local
/// reader per node, and those that the options enable.
pub fn start(work: &Arc<Work>, seed: &Seed) -> Vec<JoinHandle<ClientHistory>> {
    let mut number = 0;
    let mut next = || {
        number += 1;
        number
    };
    let mut tasks = Vec::new();
    for lane in 0..work.options.hot {
        tasks.push(spawn(work, seed, next(), plain::Plain::on(lane)));
        tasks.push(spawn(work, seed, next(), plain::Plain::on(lane)));
        tasks.push(spawn(work, seed, next(), keyed::Keyed::on(lane)));
        tasks.push(spawn(work, seed, next(), session::Session::on(lane)));
        tasks.push(spawn(work, seed, next(), readers::Reader::of(lane)));
        tasks.push(spawn(work, seed, next(), readers::Reader::of(lane)));
        tasks.push(spawn(work, seed, next(), groups::Writer::of(lane, SendMode::Plain)));
        tasks.push(spawn(work, seed, next(), groups::Writer::of(lane, SendMode::Keyed)));
        tasks.push(spawn(work, seed, next(), groups::Reader::of(lane)));
    }
    tasks.push(spawn(work, seed, next(), plain::Plain::on_cold()));
    tasks.push(spawn(work, seed, next(), keyed::Keyed::on_cold()));
    tasks.push(spawn(work, seed, next(), session::Session::on_cold()));
    tasks.push(spawn(work, seed, next(), readers::Reader::of_cold()));
    for _ in 0..work.options.transactions {
        tasks.push(spawn(work, seed, next(), transactions::Transactions::quick(transactions::Pattern::Mixed)));
        tasks.push(spawn(work, seed, next(), transactions::Transactions::slow()));
    }
    if work.options.transactions > 0 {
        tasks.push(spawn(work, seed, next(), transactions::Transactions::quick(transactions::Pattern::Toggle)));
    }
    if work.options.scenarios {
        tasks.push(spawn(work, seed, next(), arrays::Arrays));
        tasks.push(spawn(work, seed, next(), restores::Restores::default()));
        tasks.push(spawn(work, seed, next(), backups::Backups::default()));
    }
    if work.options.updates {
        for way in [SendMode::Keyed, SendMode::Session] {
            tasks.push(spawn(work, seed, next(), counter::Counter::over(retry::Commands::new(way))));
            tasks.push(spawn(work, seed, next(), counter::Counter::over(mongo::Session::new())));
        }
        for way in [SendMode::Keyed, SendMode::Keyed, SendMode::Session] {
            tasks.push(spawn(work, seed, next(), queue::Worker::new(way)));
        }
        // Two conflict with each other in a `bson` database, and one with the HTTP clients in theirs.
        for database in [mongo::DATABASE, mongo::DATABASE, transactions::DATABASE] {
            tasks.push(spawn(work, seed, next(), mongo_transactions::MongoTransactions::new(database)));
        }
    }
    if work.options.scenarios && work.options.updates {
        tasks.push(spawn(work, seed, next(), late_copies::LateCopies(mongo::Session::new())));
        tasks.push(spawn(work, seed, next(), recreations::Recreations(mongo::Session::new())));
    }
    tasks.push(start_local_readers(work, seed));
    tasks
}

/// The numbers of the local readers begin here.
const FIRST_LOCAL: u32 = 1_000;

/// Starts one local reader for each node, including nodes that are added later.
fn start_local_readers(work: &Arc<Work>, seed: &Seed) -> JoinHandle<ClientHistory> {
    let work = work.clone();
    let seed = seed.clone();
    tokio::spawn(async move {
        let mut readers: BTreeMap<String, JoinHandle<ClientHistory>> = BTreeMap::new();
        while !work.is_over() {
            for target in work.directory.targets() {
                let number = FIRST_LOCAL + u32::try_from(readers.len()).unwrap();
                readers
                    .entry(target.name.clone())
                    .or_insert_with(|| spawn(&work, &seed, number, local::Local::of(target.name)));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        let mut all = ClientHistory::default();
        for reader in readers.into_values() {
            all.calls.extend(reader.await.expect("a local reader").calls);
        }
        all
    })
}

async fn pause(desk: &mut ClientContext) {
    let pace = desk.work.options.pace;
    // Calls that are seconds apart would hardly ever overlap, so half of them wait for a beat that all clients share.
    let pause = if pace >= Duration::from_secs(1) && desk.seed.chance(50) {
        pace - Duration::from_micros(desk.work.now() % u64::try_from(pace.as_micros()).unwrap())
    } else {
        desk.seed.between(Duration::ZERO, pace)
    };
    tokio::time::sleep(pause).await;
}
