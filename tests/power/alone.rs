//! Checks that a single node loses no acknowledged write, wherever the power is cut.

use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use serde_json::json;

use crate::common::{Http, Node, SECOND, send};
use crate::cuts::{self, CrashState, Findings};
use crate::mount::{Disk, Lies};
use crate::open;
use crate::seed::Seed;
use crate::told::{ClientWrite, Clients, Story, known};
use crate::tree::Op;

/// The duration of a sync on the recording disk. It is long enough to expose a response that is sent before the sync ends.
pub const SYNC: Duration = Duration::from_millis(2);
/// The number of 1 MiB writes that overflows a log segment.
const ROTATION_MIB: usize = 9;
/// The approximate number of operations from the creation or removal of a log segment until that change is durable.
const SEGMENT_CHANGE_OPERATIONS: usize = 10;

/// The disk operations of a node, and the writes that its clients made meanwhile.
pub struct Run {
    pub recording: Arc<[Op]>,
    pub story: Vec<ClientWrite>,
}

/// The parameters of a recording.
pub struct Plan {
    /// How many times the node is started and killed, at most 3.
    pub lives: usize,
    /// The number of writes after each start.
    pub writes: usize,
    pub lies: Lies,
    /// Whether to fill the log so that the node starts a new segment.
    pub rotates: bool,
}

/// Records a node that accepts writes, checkpoints, purges its log, and is killed and restarted.
async fn record(seed: &Seed, plan: Plan) -> Run {
    record_with(seed, plan, |_| {}).await
}

/// Like [`record`], but calls `prepare` on the node before its first start.
pub async fn record_with(seed: &Seed, plan: Plan, prepare: impl Fn(&mut Node)) -> Run {
    let disk = Arc::new(Disk::mount(SYNC));
    disk.lie(plan.lies);
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "alone", settings(&disk.path().join("data")));
    prepare(&mut node);
    let story = Story::default();
    for life in ["a", "b", "c"].into_iter().take(plan.lives) {
        node.start().await;
        let clients = Clients::start(3, life, vec![node.url()], disk.moment(), &story, seed);
        clients.go_on(plan.writes / 2).await;
        if plan.rotates {
            fill_log(&node).await;
        }
        clients.go_on(plan.writes.div_ceil(2)).await;
        // Kill the node while writes are in flight.
        node.kill();
        clients.stop().await;
    }
    let story = std::mem::take(&mut *story.lock().unwrap());
    Run { recording: disk.recording().into(), story }
}

/// Node settings with retention limits so small that the log is purged constantly.
pub fn settings(data: &std::path::Path) -> serde_json::Value {
    json!({ "DataDir": data, "LogRetainEntries": 10, "LogRetainBytes": 1 << 20 })
}

/// Grows the log but not the state, with writes whose condition fails when they are applied.
async fn fill_log(node: &Node) {
    let http = Http::new(30 * SECOND);
    for n in 0..ROTATION_MIB {
        let url = format!("{}/api/doc?db=power&col=cut", node.url());
        let body = crate::told::body("filling", n as u64, 1 << 20);
        let request = http.request(Method::POST, &url).header("If-Match", "\"1\"").body(body);
        assert_eq!(send(request).await.unwrap().status, 409);
    }
}

impl Run {
    /// Opens a crash state in this process, and fails if it is corrupt or lacks a write that was acknowledged
    /// before the cut.
    fn contradiction(&self, left: &CrashState) -> Result<(), String> {
        let dir = left.store();
        let (data, known) = (dir.path().join("data"), known(&self.story, left.at));
        if !data.is_dir() && known.is_empty() {
            return Ok(());
        }
        // Remove the temporary path, so that equal failures are grouped together.
        let opened = open::open(&data).map_err(|why| why.replace(&dir.path().display().to_string(), ""))?;
        for known in known.values() {
            let found = opened.document(&known.last.id)?;
            known.compare(found.as_ref().map(|(rev, text)| (*rev, &text[..])))?;
        }
        opened.verify().map_err(|why| why.replace(&dir.path().display().to_string(), ""))
    }

    /// Starts the real server on a crash state, and checks the acknowledged writes over HTTP.
    async fn contradiction_of_program(&self, left: &CrashState) -> Result<(), String> {
        let dir = left.store();
        let mut node = Node::new(dir.path(), "alone", settings(&dir.path().join("data")));
        let started = tokio::spawn(async move {
            node.start().await;
            node
        });
        let node = started.await.map_err(|_| "the program does not start: its log is above".to_owned())?;
        for known in known(&self.story, left.at).values() {
            let answer = node.get(&format!("/api/doc?db=power&col=cut&id={}", known.last.id)).await;
            known.compare_answer(&answer)?;
        }
        Ok(())
    }

    /// Checks the crash states at the cut points that `is_chosen` selects, with `drawn` random states at each.
    /// Also starts the real server on about one state in `nth`.
    pub fn look(&self, seed: &Seed, drawn: usize, nth: usize, is_chosen: impl FnMut(usize) -> bool) -> Findings {
        let mut findings = Findings::new(&self.recording);
        let runtime = tokio::runtime::Handle::current();
        tokio::task::block_in_place(|| {
            cuts::each(&self.recording, &mut seed.fork("cuts"), drawn, is_chosen, |left| {
                let is_started = findings.states() % nth == nth / 2;
                findings.add(&left, self.contradiction(&left));
                if is_started {
                    findings.add(&left, runtime.block_on(self.contradiction_of_program(&left)));
                }
            });
        });
        findings
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn what_a_node_acknowledged_is_there_after_a_power_cut() {
    after_a_power_cut("fjall").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn what_a_node_with_sled_acknowledged_is_there_after_a_power_cut() {
    after_a_power_cut("sled").await;
}

async fn after_a_power_cut(engine: &str) {
    let seed = cuts::seed(Some(1));
    let plan = Plan { lives: 2, writes: 60, lies: Lies::None, rotates: false };
    let run = record_with(&seed, plan, |node| node.configure("StorageEngine", engine)).await;
    let mut chosen = seed.fork("moments");
    let every = run.recording.len() / 25;
    run.look(&seed, 1, 20, |_| chosen.below(every) == 0).none();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn the_log_is_whole_after_a_power_cut_while_a_file_of_it_is_begun_or_removed() {
    let seed = cuts::seed(Some(1));
    let run = record(&seed, Plan { lives: 1, writes: 4, lies: Lies::None, rotates: true }).await;
    let is_of_log = |op: &Op| match op {
        Op::Create { name, .. } | Op::Remove { name, .. } => name.as_encoded_bytes().ends_with(b".wal"),
        _ => false,
    };
    let changes: Vec<usize> = (0..run.recording.len()).filter(|n| is_of_log(&run.recording[*n])).collect();
    assert!(changes.len() >= 2, "no second file was begun");
    run.look(&seed, 1, 40, |at| changes[1..].iter().any(|n| (n + 1..=n + SEGMENT_CHANGE_OPERATIONS).contains(&at)))
        .none();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn a_kill_before_a_directory_sync_survives_a_restart_and_a_power_cut() {
    let (disk, seed, story) = (Arc::new(Disk::mount(SYNC)), cuts::seed(Some(1)), Story::default());
    let (dir, data) = (tempfile::tempdir().unwrap(), disk.path().join("data"));
    let mut node = Node::new(dir.path(), "alone", settings(&data));
    node.start().await;
    let clients = Clients::start(1, "a", vec![node.url()], disk.moment(), &story, &seed);
    clients.go_on(4).await;
    node.kill();
    clients.stop().await;

    // A change of the manifest, up to its last sync.
    let tree = data.join("state/1/tree");
    let mut pointer = std::fs::read(tree.join("current")).unwrap();
    let number = u64::from_le_bytes(pointer[..8].try_into().unwrap());
    let (old, new) = (format!("v{number}"), format!("v{}", number + 1));
    pointer[..8].copy_from_slice(&(number + 1).to_le_bytes());
    std::fs::write(tree.join(&new), std::fs::read(tree.join(&old)).unwrap()).unwrap();
    std::fs::write(tree.join("next"), pointer).unwrap();
    for name in [&new, "next", "."] {
        std::fs::File::open(tree.join(name)).unwrap().sync_all().unwrap();
    }
    std::fs::rename(tree.join("next"), tree.join("current")).unwrap();

    node.start().await;
    node.wait_for_readiness(200).await;
    node.kill();
    let run = Run { recording: disk.recording().into(), story: std::mem::take(&mut *story.lock().unwrap()) };
    let removal = run.recording.iter().rposition(|op| matches!(op, Op::Remove { name, .. } if *name == *old));
    let removal = removal.expect("the restart removes the old manifest");
    run.look(&seed, 80, 1000, |at| at == removal + 1).none();
}

/// Checks every cut point, or one in `POWER_EVERY`. Run it with
/// `POWER_SEED=… cargo test --release --test power -- --ignored --nocapture every_point`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes many minutes"]
async fn soak_every_point_of_a_long_run_of_a_node() {
    let seed = cuts::seed(None);
    let run = record(&seed, Plan { lives: 3, writes: 300, lies: Lies::None, rotates: true }).await;
    run.look(&seed, 2, 50, cuts::each_nth()).none();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn a_disk_that_lies_is_found_out() {
    let seed = cuts::seed(Some(1));
    for lies in [Lies::Files, Lies::Names, Lies::All] {
        let run = record(&seed, Plan { lives: 1, writes: 10, lies, rotates: false }).await;
        let end = run.recording.len();
        assert!(run.look(&seed, 3, 1000, |at| at == end).count() > 0, "{lies:?}");
    }
}
