//! Bits flip in the files of one node at a time. The node must repair itself, without a restart or a call by the harness.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use super::membership::patience;
use super::{Aim, Fault, FaultTask, millis, seconds, start};
use crate::machines::Machine;
use crate::timeline::Entry;
use crate::workload::seed::Seed;
use crate::world::{Claim, Need, World};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    /// Many bits of each table, while the node runs.
    RunningTables,
    Manifest,
    Log,
    /// One bit of each table.
    Tables,
    SmallFile,
}

const TARGETS: [Target; 5] = [Target::RunningTables, Target::Manifest, Target::Log, Target::Tables, Target::SmallFile];

/// Takes the targets in turn.
#[derive(Default)]
pub struct BitFlips(AtomicUsize);

impl Fault for BitFlips {
    fn name(&self) -> &'static str {
        "bit flips"
    }

    fn weight(&self) -> usize {
        4
    }

    fn needs(&self) -> &'static [Need] {
        &[Need::SelfRepair]
    }

    fn suits_short_runs(&self) -> bool {
        false
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        // Excludes a second corrupt node, and a concurrent loss of another member.
        aim.take(Claim::Membership)?;
        let machine = aim.machine_by_chance()?;
        let target = TARGETS[self.0.fetch_add(1, Ordering::Relaxed) % TARGETS.len()];
        let (world, entry, seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        Some(Box::pin(async move { corrupt(&world, &machine, target, seed, &entry).await }))
    }
}

async fn corrupt(
    world: &World,
    machine: &Machine,
    target: Target,
    mut seed: Seed,
    entry: &Entry,
) -> Result<(), String> {
    let data = machine.dir().join("data");
    let addresses = std::fs::read_to_string(data.join("members.json")).unwrap_or_default();
    let knows_all = world.machines.all.iter().all(|other| addresses.contains(&other.peer_url()));
    if !knows_all || world.machines.are_whole(seconds(5)).await.is_err() {
        entry.note("skipped: the membership has not settled");
        return Ok(());
    }
    world.doubt(machine);
    let log_start = machine.node.lock().await.log().len();
    let has_logged = async |text: &str| machine.node.lock().await.log()[log_start..].contains(text);
    if target != Target::RunningTables {
        machine.node.lock().await.kill();
    }
    let count = if target == Target::RunningTables { 64 } else { 1 };
    let flips: Vec<Flips> =
        files(&data, target, &mut seed).iter().filter_map(|path| Flips::choose(path, count, &mut seed)).collect();
    flips.iter().for_each(Flips::toggle);
    entry.note(format!("{}: {target:?}, in {} files", machine.name, flips.len()));
    if target != Target::RunningTables {
        start(machine, entry).await;
    }
    let is_certain = matches!(target, Target::Manifest | Target::SmallFile) && !flips.is_empty();
    let end = Instant::now() + seconds(8);
    while !has_logged("corruption").await && Instant::now() < end {
        machine.get("/api/query?db=harness&col=large&consistency=local", seconds(2)).await.ok();
        tokio::time::sleep(millis(500)).await;
    }
    // Corruption that stays latent could meet that of the next node. Tables never change, so it can be undone.
    if matches!(target, Target::RunningTables | Target::Tables) && !has_logged("corruption").await {
        flips.iter().for_each(Flips::toggle);
    }
    let end = Instant::now() + patience(world);
    loop {
        let is_ready = machine.get("/readyz", seconds(5)).await.is_ok_and(|response| response.status == 200);
        // The record is removed once the repair is in the event log.
        if is_ready && !data.join("corruption.json").exists() && is_voter(machine).await {
            break;
        }
        if Instant::now() > end {
            return Err(format!("{} has not recovered\n{}", machine.name, machine.node.lock().await.log_tail(20)));
        }
        tokio::time::sleep(millis(200)).await;
    }
    match has_logged("repaired corruption").await {
        true => entry.note(format!("{} has repaired {target:?}", machine.name)),
        false if is_certain => return Err(format!("{} did not notice the flip in {target:?}", machine.name)),
        false => entry.note("no flipped bit was read"),
    }
    Ok(())
}

async fn is_voter(machine: &Machine) -> bool {
    machine.cluster().await.is_ok_and(|view| view["state"] == "FOLLOWER" || view["state"] == "LEADER")
}

fn files(data: &Path, target: Target, seed: &mut Seed) -> Vec<PathBuf> {
    let current = std::fs::read_to_string(data.join("state/CURRENT")).unwrap();
    let store = data.join("state").join(current.split(' ').next().unwrap());
    let list = |dir: PathBuf| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    match target {
        Target::RunningTables | Target::Tables => list(store.join("tree/tables")).collect(),
        Target::Manifest => vec![store.join("tree/current")],
        Target::Log => {
            list(data.join("log")).filter(|path| path.extension().is_some_and(|kind| kind == "wal")).collect()
        }
        Target::SmallFile => vec![data.join(seed.pick(&["node.json", "members.json", "state/CURRENT"]))],
    }
}

/// Bits of one file, by their number.
struct Flips {
    file: File,
    bits: Vec<usize>,
}

impl Flips {
    /// Returns `None` for a file that is empty, or that a compaction has just deleted.
    fn choose(path: &Path, count: usize, seed: &mut Seed) -> Option<Flips> {
        let file = File::options().read(true).write(true).open(path).ok()?;
        let length = Some(file.metadata().unwrap().len() as usize).filter(|length| *length > 0)?;
        Some(Flips { file, bits: (0..count).map(|_| seed.below(8 * length)).collect() })
    }

    fn toggle(&self) {
        for bit in &self.bits {
            let (mut byte, offset) = ([0], (bit / 8) as u64);
            self.file.read_exact_at(&mut byte, offset).unwrap();
            self.file.write_all_at(&[byte[0] ^ (1 << (bit % 8))], offset).unwrap();
        }
    }
}
