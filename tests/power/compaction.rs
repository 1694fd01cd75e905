//! Power cuts and I/O errors while a node with tiny tables compacts overwrites, deletes and drops.
//!
//! Each round ends with the write of a marker. The marker shows that a state has the log up to there, and the digests
//! of the collections show that no document is lost, stale or back after its deletion.

use fuser::Errno;
use serde_json::{Value, json};

use crate::alone::{self, Run};
use crate::common::{Node, incompressible_text};
use crate::cuts;
use crate::mount::{Disk, Fault};
use crate::seed::Seed;
use crate::told::{self, ClientWrite};
use crate::tree::Op;

const DOCUMENT_BYTES: usize = 4_000;
const WRITES_PER_BATCH: usize = 40;
/// Enough for the tables to need two levels below level 0.
const IDS: usize = 600;
/// After this many rounds, a collection is large enough to be dropped as whole files.
const ROUNDS_PER_DROP: usize = 12;
/// An error comes after at most this many operations on the tree's files.
const MAX_OPERATIONS_BEFORE_ERROR: usize = 150;

struct Writer<'a> {
    disk: &'a Disk,
    node: Node,
    seed: Seed,
    errors_at_start: usize,
}

impl Writer<'_> {
    /// Repeats a request until it succeeds. Only an injected error may make it fail, and a restart must then be enough.
    async fn send(&mut self, method: &str, path: &str, body: String) -> Value {
        loop {
            let failure = match crate::common::send(self.node.request(method, path).body(body.clone())).await {
                Ok(response) if response.status == 200 => return response.ok(),
                // An earlier attempt has dropped the collection.
                Ok(response) if response.status == 404 && method == "DELETE" => return Value::Null,
                Ok(response) => response.summary(),
                Err(error) => error,
            };
            assert!(self.disk.injected_errors() > self.errors_at_start, "{method} {path}: {failure}");
            self.restart().await;
        }
    }

    async fn restart(&mut self) {
        self.node.kill();
        self.disk.cancel_fault();
        self.errors_at_start = self.disk.injected_errors();
        self.node.start().await;
        self.node.wait_for_readiness(200).await;
    }

    fn save(&mut self, collection: &str, id: usize) -> Value {
        let text = incompressible_text(DOCUMENT_BYTES, self.seed.below(usize::MAX));
        json!({"op": "save", "db": "power", "col": collection, "doc": {"_id": format!("{id:06}"), "text": text}})
    }

    async fn round(&mut self, round: usize) -> ClientWrite {
        let mut operations = Vec::new();
        for n in 0..WRITES_PER_BATCH {
            operations.push(self.save("ascending", round * WRITES_PER_BATCH + n));
            let id = self.seed.below(IDS);
            operations.push(self.save("random", id));
            if self.seed.chance(25) {
                operations.push(json!({"op": "delete", "db": "power", "col": "random", "id": format!("{id:06}")}));
            }
        }
        self.send("POST", "/api/batch", json!({"operations": operations}).to_string()).await;
        if round.is_multiple_of(ROUNDS_PER_DROP) {
            self.send("DELETE", "/api/cols?database=power&collection=ascending", String::new()).await;
        }

        let sent = self.disk.position();
        let id = "marker".to_owned();
        let saved = self.send("POST", "/api/doc?db=power&col=cut", told::body(&id, round as u64, 1)).await;
        let rev = saved["rev"].as_u64().unwrap();
        ClientWrite { sent, at: Some(self.disk.position()), id, rev, saved: Some((round as u64, 1)) }
    }
}

/// Records `rounds` of writes, during which file operations of the tree fail with any of `errors`.
async fn record(seed: &Seed, rounds: usize, errors: &[Errno]) -> Run {
    let disk = Disk::mount(alone::SYNC);
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "alone", alone::settings(&disk.path().join("data")));
    node.configure("WriteBufferBytes", 1 << 20);
    let mut writer = Writer { disk: &disk, node, seed: seed.fork("writes"), errors_at_start: 0 };
    writer.restart().await;

    // Without history, overwrites and drops become garbage immediately.
    let settings = json!({"recoveryWindowMs": 0, "maxVersions": 0});
    writer.send("PUT", "/api/cluster/settings", settings.to_string()).await;

    let mut faults = seed.fork("faults");
    let mut story = Vec::new();
    for round in 1..=rounds {
        if !errors.is_empty() {
            let successes = faults.below(MAX_OPERATIONS_BEFORE_ERROR);
            disk.plan_fault(Fault { path_part: "/tree", successes, error: *faults.pick(errors) });
        }
        story.push(writer.round(round).await);
    }
    writer.node.kill();

    println!("{} injected errors", disk.injected_errors());
    assert_eq!(disk.injected_errors() == 0, errors.is_empty());
    Run { recording: disk.recording().into(), story }
}

fn removes_table(op: &Op) -> bool {
    matches!(op, Op::Remove { name, .. } if name.as_encoded_bytes().iter().all(u8::is_ascii_digit))
}

fn switches_manifest(op: &Op) -> bool {
    matches!(op, Op::Rename { to, .. } if to.1 == "current")
}

/// Cuts the power at the end, and directly after some operations of each kind that depends on earlier syncs.
fn check_sample(run: &Run, seed: &Seed) {
    let mut choice = seed.fork("moments");
    let mut chosen = vec![run.recording.len()];
    for is_critical in [removes_table, switches_manifest] {
        let moments: Vec<_> = (1..).zip(&*run.recording).filter(|(_, op)| is_critical(op)).map(|(at, _)| at).collect();
        assert!(moments.len() >= 10, "the node has hardly compacted");
        chosen.extend((0..8).map(|_| *choice.pick(&moments)));
    }
    run.look(seed, 1, 25, |at| chosen.contains(&at)).none();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn power_cuts_during_compaction_lose_nothing() {
    let seed = cuts::seed(Some(1));
    check_sample(&record(&seed, 45, &[]).await, &seed);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn power_cuts_after_random_io_errors_lose_nothing() {
    let seed = cuts::seed(Some(1));
    check_sample(&record(&seed, 45, &[Errno::EIO, Errno::ENOSPC]).await, &seed);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes many minutes"]
async fn soak_every_point_of_compactions_with_io_errors() {
    let seed = cuts::seed(None);
    let run = record(&seed, 200, &[Errno::EIO, Errno::ENOSPC]).await;
    run.look(&seed, 2, 50, cuts::each_nth()).none();
}
