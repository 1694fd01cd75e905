//! Cuts the power of three nodes simultaneously. Acknowledged writes, votes and memberships must survive.
//!
//! The nodes share one recording disk, so a cut point is the same instant for all of them. An acknowledged write must
//! survive on a majority, because only then is every future leader certain to have it.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, member_config};
use crate::cuts::{self, CrashState, Findings};
use crate::mount::Disk;
use crate::open::{self, Opened};
use crate::peer::{self, Session};
use crate::seed::Seed;
use crate::told::{ClientWrite, Clients, ExpectedDocument, Story, known};
use crate::tree::Op;

/// The duration of a sync on the recording disk.
const SYNC: Duration = Duration::from_millis(1);
/// Nodes of the cluster.
const SIZE: usize = 3;
const MAJORITY: usize = 2;
/// A value of `nth` with which the cluster is never restarted.
const NEVER: usize = usize::MAX;

/// An observed fact about Raft state that must survive a power cut.
#[derive(Debug, Clone)]
enum Promise {
    /// The node with index `place` became a member with this Raft id.
    Joined { place: usize, raft_id: u64 },
    /// The node with index `place` granted a vote in this term.
    Voted { place: usize, term: u64 },
    /// A leader was seen in this term, so a majority must have persisted a vote.
    Led { term: u64 },
}

/// The disk operations of a cluster, and the writes and promises observed meanwhile.
pub struct Run {
    cluster: Cluster,
    pub recording: Arc<[Op]>,
    story: Vec<ClientWrite>,
    /// Each promise, with the length of the recording when it was observed.
    promises: Vec<(usize, Promise)>,
}

fn config(place: usize, data: &Path) -> Value {
    let mut config = member_config(&name(place), place == 0);
    config["DataDir"] = data.join(name(place)).display().to_string().into();
    config["LogRetainEntries"] = 10.into();
    config["LogRetainBytes"] = (1 << 20).into();
    config["WriteBufferBytes"] = (1 << 20).into();
    config
}

pub fn name(place: usize) -> String {
    format!("node{}", place + 1)
}

/// Records a cluster that forms, accepts writes, sends a snapshot to a follower, votes, and loses its leader. The recording
/// ends while writes are in flight.
pub async fn record(seed: &Seed, writes: usize, prepare: impl Fn(&mut Node)) -> Run {
    let disk = Arc::new(Disk::mount(SYNC));
    let root = disk.path().to_owned();
    let mut cluster = Cluster::unregistered(|number| (number <= SIZE).then(|| config(number - 1, &root))).await;
    let mut promises = Vec::new();
    for place in 0..SIZE {
        let node = &mut cluster.nodes[place];
        // The test helpers expect a node's data at this path.
        std::os::unix::fs::symlink(root.join(name(place)), node.dir().join("data")).unwrap();
        prepare(node);
        cluster.nodes[place].start().await;
        if place > 0 {
            cluster.register(place).await;
        }
    }
    cluster.settled().await;
    for (place, node) in cluster.nodes[..SIZE].iter().enumerate() {
        let (_, raft_id) = peer::membership(node);
        promises.push((disk.position(), Promise::Joined { place, raft_id }));
    }
    let watch = Terms::watch(&cluster, &disk);
    let story = Story::default();
    let urls = cluster.nodes.iter().map(Node::url).collect();
    let clients = Clients::start(3, "c", urls, disk.moment(), &story, seed);
    clients.go_on(writes).await;

    // Stop a follower until the leader has purged the entries that it needs, so that it must install a snapshot.
    let left_behind = cluster.followers().await[0];
    let seen = cluster.nodes[left_behind].log().matches("receiving a snapshot").count();
    cluster.nodes[left_behind].kill();
    let leader = cluster.leader().await;
    // The follower may have unacknowledged entries, so use the leader's last index. The entry after that must be purged too.
    let next = cluster.nodes[leader].metric::<u64>("jettra_raft_last_index").await.unwrap() + 1;
    eventually(LIMIT, "the log is purged", async || {
        let first: u64 = cluster.nodes[leader].metric("jettra_log_first_index").await?;
        if first > next { Ok(()) } else { Err(format!("{first}, not behind {next}")) }
    })
    .await;
    cluster.nodes[left_behind].start().await;
    eventually(LIMIT, "a snapshot arrives", async || {
        let now = cluster.nodes[left_behind].log().matches("receiving a snapshot").count();
        if now > seen { Ok(()) } else { Err("none yet".to_owned()) }
    })
    .await;
    cluster.settled().await;

    // Make that follower grant a vote, which it must then remember.
    let term = vote(&cluster, left_behind).await;
    promises.push((disk.position(), Promise::Voted { place: left_behind, term }));
    clients.go_on(writes / 2).await;
    let leader = cluster.leader().await;
    cluster.nodes[leader].kill();
    clients.go_on(writes / 2).await;
    cluster.nodes[leader].start().await;
    clients.go_on(writes).await;
    let recording: Arc<[Op]> = disk.recording().into();
    for node in &mut cluster.nodes {
        node.kill();
    }
    clients.stop().await;
    promises.extend(watch.stop().await);
    promises.sort_by_key(|(at, _)| *at);
    // Promises observed after the end of the recording apply to no cut point.
    let end = recording.len();
    promises.retain(|(at, _)| *at <= end);
    let story = std::mem::take(&mut *story.lock().unwrap());
    Run { cluster, recording, story, promises }
}

/// Requests a vote in a new term from the node at `place`, on behalf of another member, until it is granted. Returns the
/// term.
async fn vote(cluster: &Cluster, place: usize) -> u64 {
    let node = &cluster.nodes[place];
    let (cluster_id, to) = peer::membership(node);
    let (_, from) = peer::membership(&cluster.nodes[(place + 1) % SIZE]);
    eventually(LIMIT, "a vote is granted", async || {
        let session = Session::open(node, &node.secret(), from).await.map_err(|answer| answer.summary())?;
        let view = node.try_get("/api/cluster").await?.success()?;
        let term = view["term"].as_u64().ok_or("no term")? + 1;
        let candidate = json!({
            "cluster": cluster_id, "from": from, "to": to,
            "body": {
                "vote": { "leader_id": { "term": term, "voted_for": from }, "committed": false },
                // Claim a longer log and a leadership transfer, so that the vote is granted although the leader is alive.
                "last_log_id": { "leader_id": term - 1, "index": 1_u64 << 40 },
                "leadership_transfer": true,
            },
        });
        let answer = session.call(node, "vote", 1, &candidate.to_string()).await;
        let granted = answer.success()?["vote_granted"] == true;
        if granted { Ok(term) } else { Err(answer.summary()) }
    })
    .await
}

/// A background task that polls the nodes and records each term in which it sees a leader.
struct Terms {
    stop: Arc<AtomicBool>,
    task: tokio::task::JoinHandle<Vec<(usize, Promise)>>,
}

impl Terms {
    fn watch(cluster: &Cluster, disk: &Arc<Disk>) -> Terms {
        let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
        let (stop, disk) = (Arc::new(AtomicBool::new(false)), disk.clone());
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            let http = crate::common::Http::new(SECOND);
            let (mut seen, mut last) = (Vec::new(), 0);
            while !stopped.load(Ordering::Relaxed) {
                for url in &urls {
                    let request = http.request(reqwest::Method::GET, &format!("{url}/api/cluster"));
                    let Ok(view) = crate::common::send(request).await.and_then(|answer| answer.success()) else {
                        continue;
                    };
                    let term = view["term"].as_u64().unwrap_or(0);
                    if view["state"] == "LEADER" && term > last {
                        last = term;
                        seen.push((disk.position(), Promise::Led { term }));
                    }
                }
                tokio::time::sleep(SECOND / 50).await;
            }
            seen
        });
        Terms { stop, task }
    }

    async fn stop(self) -> Vec<(usize, Promise)> {
        self.stop.store(true, Ordering::Relaxed);
        self.task.await.unwrap()
    }
}

/// Starts all nodes, and checks that each returns the acknowledged writes.
pub async fn compare(cluster: &mut Cluster, known: &BTreeMap<&str, ExpectedDocument<'_>>) -> Result<(), String> {
    for node in &mut cluster.nodes {
        node.start().await;
    }
    cluster.settled().await;
    read(cluster, known).await
}

/// Checks that each node returns the acknowledged writes.
pub async fn read(cluster: &Cluster, known: &BTreeMap<&str, ExpectedDocument<'_>>) -> Result<(), String> {
    for node in &cluster.nodes {
        for known in known.values() {
            let answer = node.get(&format!("/api/doc?db=power&col=cut&id={}", known.last.id)).await;
            known.compare_answer(&answer).map_err(|why| format!("{}: {why}", node.id))?;
        }
    }
    Ok(())
}

impl Run {
    /// Opens a crash state in this process. Fails if it breaks a promise, or if an acknowledged write is not on a majority.
    fn contradiction(&self, left: &CrashState) -> Result<(), String> {
        let dir = left.store();
        let known = known(&self.story, left.at);
        let open = |place: usize| {
            let data = dir.path().join(name(place));
            if !data.is_dir() {
                return Ok(None);
            }
            let shown =
                |why: String| format!("{}: {}", name(place), why.replace(&dir.path().display().to_string(), ""));
            open::open(&data).map(Some).map_err(shown)
        };
        let nodes: Vec<Option<Opened>> = (0..SIZE).map(open).collect::<Result<_, _>>()?;
        let term = |place: usize| nodes[place].as_ref().map_or(0, |node| node.vote_term);
        for (_, promise) in self.promises.iter().filter(|(at, _)| *at <= left.at) {
            match promise {
                Promise::Joined { place, raft_id } => {
                    let is_member = nodes[*place].as_ref().is_some_and(|node| node.raft_id == Some(*raft_id));
                    is_member.then_some(()).ok_or_else(|| format!("{} forgot that it is a member", name(*place)))?;
                }
                Promise::Voted { place, term: voted } if term(*place) < *voted => {
                    return Err(format!("{} forgot its vote in term {voted}", name(*place)));
                }
                Promise::Led { term: led } if (0..SIZE).filter(|place| term(*place) >= *led).count() < MAJORITY => {
                    return Err(format!("a majority forgot its vote for the leader of term {led}"));
                }
                _ => {}
            }
        }
        for known in known.values() {
            let (mut have, mut why) = (0, String::new());
            for node in nodes.iter().flatten() {
                let found = node.document(&known.last.id)?;
                match known.compare(found.as_ref().map(|(rev, text)| (*rev, &text[..]))) {
                    Ok(()) => have += 1,
                    Err(e) => why = e,
                }
            }
            if have < MAJORITY {
                return Err(format!("{have} nodes have what was acknowledged: {why}"));
            }
        }
        Ok(())
    }

    /// Starts the real cluster on a crash state, and checks the acknowledged writes over HTTP.
    async fn restart(&mut self, left: &CrashState) -> Result<(), String> {
        let dir = left.store();
        for (place, node) in self.cluster.nodes.iter_mut().enumerate() {
            node.configure("DataDir", dir.path().join(name(place)).display().to_string());
        }
        let known = known(&self.story, left.at);
        let compared = AssertUnwindSafe(compare(&mut self.cluster, &known)).catch_unwind().await;
        for node in &mut self.cluster.nodes {
            node.kill();
        }
        compared.unwrap_or_else(|_| Err("the cluster does not start: why is above".to_owned()))
    }

    /// Checks the crash states at the cut points that `is_chosen` selects, with `drawn` random states at each.
    /// Also restarts the cluster on one in `nth` of the states in which all nodes have joined.
    pub fn look(&mut self, seed: &Seed, drawn: usize, nth: usize, is_chosen: impl FnMut(usize) -> bool) -> Findings {
        let recording = self.recording.clone();
        let mut findings = Findings::new(&recording);
        let runtime = tokio::runtime::Handle::current();
        let is_joined = |(_, promise): &&(usize, Promise)| matches!(promise, Promise::Joined { .. });
        let all_joined = self.promises.iter().filter(is_joined).map(|(at, _)| *at).max().unwrap();
        let mut turn = 0;
        tokio::task::block_in_place(|| {
            cuts::each(&recording, &mut seed.fork("cuts"), drawn, is_chosen, |left| {
                findings.add(&left, self.contradiction(&left));
                if left.at >= all_joined {
                    turn += 1;
                    if turn % nth == nth / 2 {
                        findings.add(&left, runtime.block_on(self.restart(&left)));
                    }
                }
            });
        });
        findings
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn acknowledged_writes_survive_a_power_cut_of_all_nodes() {
    let seed = cuts::seed(Some(1));
    let mut run = record(&seed, 30, |_| {}).await;
    let (mut chosen, end) = (seed.fork("moments"), run.recording.len());
    run.look(&seed, 1, NEVER, |_| chosen.below(end / 10) == 0).none();
    // Also restart the cluster from the last cut point, at which writes were in flight.
    run.look(&seed, 2, 2, |at| at == end).none();
}

/// Checks every cut point, or one in `POWER_EVERY`. Run it with
/// `POWER_SEED=… cargo test --release --test power -- --ignored --nocapture every_point`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes hours"]
async fn soak_every_point_of_a_long_run_of_three_nodes() {
    let seed = cuts::seed(None);
    let mut run = record(&seed, 100, |_| {}).await;
    run.look(&seed, 2, 50, cuts::each_nth()).none();
}
