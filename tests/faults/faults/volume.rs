//! Bulk writes that outrun a follower's link or fill the disks.

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use base64::Engine as _;
use reqwest::Method;
use serde_json::json;

use super::kill::everyone;
use super::membership::told;
use super::{Aim, Fault, FaultTask, millis, seconds};
use crate::common::Answer;
use crate::environment::{SLOW_LINK_RATE, throttle};
use crate::machines::Machine;
use crate::network::Pair;
use crate::timeline::Entry;
use crate::workload::seed::Seed;
use crate::world::{Claim, Need, World};

const DOCUMENT_BYTES: u64 = 256 << 10;
/// One document in this time makes 2.6 MB/s.
const DOCUMENT_INTERVAL: Duration = millis(100);
/// The slowest that a link is made, in bytes per second.
const MIN_LINK_RATE: f64 = 64_000.0;
const REQUEST_TIMEOUT: Duration = seconds(12);
/// How long a request is retried.
const PATIENCE: Duration = seconds(120);
/// How soon after a drop a cluster with full disks must accept writes again.
const SPACE_RETURNS: Duration = seconds(60);

/// Text that does not compress.
static TEXT: LazyLock<String> = LazyLock::new(|| {
    let mut seed = Seed::new(0);
    let bytes: Vec<u8> = (0..DOCUMENT_BYTES * 3 / 4 / 8).flat_map(|_| seed.next().to_le_bytes()).collect();
    base64::engine::general_purpose::STANDARD.encode(bytes)
});

pub fn all() -> Vec<Box<dyn Fault>> {
    vec![Box::new(Lag::Backlog), Box::new(Lag::Flood), Box::new(FillAndDrop)]
}

pub async fn write_document(machine: &Machine, collection: &str, number: u64) -> Result<Answer, String> {
    let body = format!(r#"{{"_id":"{number}","text":"{}"}}"#, *TEXT);
    machine.ask(Method::POST, &format!("/api/doc?db=harness&col={collection}"), body, REQUEST_TIMEOUT).await
}

pub async fn drop_collection(machine: &Machine, collection: &str) -> Result<(), String> {
    let path = format!("/api/cols?database=harness&collection={collection}");
    let answer = machine.ask(Method::DELETE, &path, String::new(), REQUEST_TIMEOUT).await?;
    if matches!(answer.status, 200 | 404) { Ok(()) } else { Err(answer.summary()) }
}

/// Writes large documents through the leader at a steady rate, and retries what fails.
struct Loader {
    world: Arc<World>,
    target: Arc<Machine>,
    /// Documents written to the collection since it was last dropped.
    documents: u64,
    /// The revision of the last one.
    revision: u64,
}

impl Loader {
    const COLLECTION: &str = "volume";

    async fn new(world: &Arc<World>) -> Loader {
        let mut loader = Loader { world: world.clone(), target: world.machine(0).clone(), documents: 0, revision: 0 };
        loader.find_leader().await;
        loader
    }

    async fn find_leader(&mut self) {
        if let Some(leader) = self.world.leader().await {
            self.target = self.world.machine(leader.place).clone();
        }
    }

    /// Prepares the next attempt, or fails if `error` has persisted since `began` for too long.
    async fn retry(&mut self, began: Instant, error: String) -> Result<(), String> {
        if began.elapsed() > PATIENCE {
            return Err(format!("a request failed for {PATIENCE:?}: {error}"));
        }
        tokio::time::sleep(millis(500)).await;
        self.find_leader().await;
        Ok(())
    }

    /// Writes one document; `false` if it was rejected with `storage_full`.
    async fn write(&mut self) -> Result<bool, String> {
        let began = Instant::now();
        loop {
            let error = match write_document(&self.target, Self::COLLECTION, self.documents).await {
                Ok(answer) if answer.status == 200 => {
                    (self.documents, self.revision) = (self.documents + 1, answer.ok()["rev"].as_u64().unwrap());
                    tokio::time::sleep_until((began + DOCUMENT_INTERVAL).into()).await;
                    return Ok(true);
                }
                Ok(answer) if answer.status == 507 => {
                    tokio::time::sleep(millis(500)).await;
                    return Ok(false);
                }
                Ok(answer) => answer.summary(),
                Err(error) => error,
            };
            self.retry(began, error).await?;
        }
    }

    async fn delete(&mut self, number: u64) -> Result<(), String> {
        let (began, path) = (Instant::now(), format!("/api/doc?db=harness&col={}&id={number}", Self::COLLECTION));
        loop {
            match self.target.ask(Method::DELETE, &path, String::new(), REQUEST_TIMEOUT).await {
                Ok(answer) if answer.status == 200 => return Ok(()),
                Ok(answer) => self.retry(began, answer.summary()).await?,
                Err(error) => self.retry(began, error).await?,
            }
        }
    }

    async fn drop_all(&mut self) -> Result<(), String> {
        let began = Instant::now();
        while let Err(error) = drop_collection(&self.target, Self::COLLECTION).await {
            self.retry(began, error).await?;
        }
        self.documents = 0;
        Ok(())
    }
}

/// Writes arrive faster than one follower's link can carry them. The follower must catch up afterwards.
#[derive(Clone, Copy)]
enum Lag {
    /// More than one replication batch, on a link that needs many seconds for a batch.
    Backlog,
    /// More than the log may hold, on a link that is only somewhat slower than the writes.
    Flood,
}

impl Fault for Lag {
    fn name(&self) -> &'static str {
        match self {
            Lag::Backlog => "backlog",
            Lag::Flood => "flood",
        }
    }

    fn weight(&self) -> usize {
        1
    }

    fn needs(&self) -> &'static [Need] {
        &[Need::BulkWrites]
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        // Alone, so that the time to catch up depends only on the link.
        for claim in [Claim::Cuts, Claim::Weather, Claim::Membership] {
            aim.take(claim)?;
        }
        let leader = aim.leader.as_ref()?.place;
        let machines = everyone(aim)?;
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let slow_member = world.environment.slow_member(world.size());
        let place = slow_member.unwrap_or_else(|| machines.iter().find(|other| other.place != leader).unwrap().place);
        let log_bound = world.environment.log_bound();
        let (bytes, rate) = match self {
            Lag::Backlog => (6 << 20, SLOW_LINK_RATE),
            Lag::Flood => (log_bound + (8 << 20), 1_000_000),
        };
        let (is_backlog, mut seed) = (matches!(self, Lag::Backlog), aim.seed.clone());
        Some(Box::pin(async move {
            let follower = world.machine(place);
            if place == leader {
                let other = json!({ "node": world.machine((place + 1) % world.size()).name });
                told(&world, &mut seed, "transfer", other, |status| status == 200).await?;
            }
            // However slowly the leader commits, a backlog is then complete before the follower receives any of it.
            let inbound: Vec<Pair> = (0..world.size()).map(|from| (from, place)).collect();
            let cut = is_backlog.then(|| world.links().cut(&inbound));
            let _slow = throttle(world.links(), place, world.size(), rate);
            let (began, mut slower) = (Instant::now(), None);
            let rate = if slow_member.is_some() { SLOW_LINK_RATE } else { rate };
            entry.note(format!("{} MiB while {} receives {} kB/s", bytes >> 20, follower.name, rate / 1_000));
            let mut loader = Loader::new(&world).await;
            for written in 1..=bytes / DOCUMENT_BYTES {
                if !loader.write().await? {
                    return Err("storage_full, although the disk has room".to_owned());
                }
                // The log grows, and the live data does not.
                if loader.documents == 8 {
                    loader.drop_all().await?;
                    // A busy machine writes slowly, and the link has to be slower still.
                    let write_rate = (written * DOCUMENT_BYTES) as f64 / began.elapsed().as_secs_f64();
                    let link_rate = (write_rate * 0.6).max(MIN_LINK_RATE) as u32;
                    slower = Some(throttle(world.links(), place, world.size(), link_rate));
                }
            }
            loader.drop_all().await?;
            drop((cut, slower));
            entry.note(format!("written in {:.1?}", began.elapsed()));
            let transfer = Duration::from_secs_f64(bytes.min(log_bound) as f64 / f64::from(rate));
            let limit = seconds(30) + transfer.mul_f64(1.5) + world.starvation.allowance();
            let path = format!("/api/dbs?consistency=local&min_index={}", loader.revision);
            let took = follower.serves(&path, limit).await.map_err(|seen| {
                format!("{} has not caught up after {limit:.0?}; its link needs {transfer:.0?}: {seen}", follower.name)
            })?;
            entry.note(format!("{} caught up after {took:.1?}", follower.name));
            Ok(())
        }))
    }
}

/// Writes until the cluster reports `storage_full`, then deletes and drops, as that error advises.
struct FillAndDrop;

impl Fault for FillAndDrop {
    fn name(&self) -> &'static str {
        "fill and drop"
    }

    fn weight(&self) -> usize {
        15
    }

    fn needs(&self) -> &'static [Need] {
        &[Need::TightDisks]
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Space)?;
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let deletes = aim.seed.below(12) as u64;
        Some(Box::pin(async move {
            let mut loader = Loader::new(&world).await;
            entry.note("the disks are being filled");
            while loader.write().await? {}
            let _full = world.availability.suspend();
            // A purge or a compaction may give some space back: go on until the rejections persist.
            let mut accepted = Instant::now();
            while accepted.elapsed() < seconds(4) {
                if loader.write().await? {
                    accepted = Instant::now();
                }
            }
            let filled = loader.documents;
            entry.note(format!("storage_full after {} MiB", (filled * DOCUMENT_BYTES) >> 20));
            for number in 0..deletes.min(filled) {
                loader.delete(number).await?;
            }
            loader.drop_all().await?;
            // One write could fit into what a purge frees, so a good part of the space has to be usable again.
            refill(&mut loader, filled.div_ceil(4).max(1), &entry).await?;
            loader.drop_all().await?;
            refill(&mut loader, 1, &entry).await?;
            loader.drop_all().await
        }))
    }
}

/// Writes `documents` right after a drop. Fails if `storage_full` is still returned after [`SPACE_RETURNS`].
async fn refill(loader: &mut Loader, documents: u64, entry: &Entry) -> Result<(), String> {
    let (dropped, world) = (Instant::now(), loader.world.clone());
    while loader.documents < documents {
        if loader.write().await? {
            if loader.documents == 1 {
                entry.note(format!("first write {:.1?} after the drop", dropped.elapsed()));
            }
        // Other faults interrupt the nodes' work, so the time counts from the last of them.
        } else if dropped.max(world.availability.changed()).elapsed() > SPACE_RETURNS + world.starvation.allowance() {
            return Err(format!(
                "storage_full {:.0?} after the collection was dropped; {} of {documents} documents fit",
                dropped.elapsed(),
                loader.documents
            ));
        }
    }
    Ok(())
}
