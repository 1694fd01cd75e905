//! A committed entry that kills `apply`: the nodes name it, and the commands that they print lead to a working cluster.
//!
//! The example `fatal_entries` is a server that dies on commands with certain words.

use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::JoinHandle;

use super::continuous::archived;
use crate::common::{
    Acknowledged, Answer, Cluster, LIMIT, Node, Writers, assert_private, eventually, member_config, process, program,
    programs_dir, send,
};
use crate::requests::until;

const DOCUMENTS: &str = "/api/doc?db=proof&col=writes";
/// Precedes the index in the message of a node.
const DIED: &str = "while it applied log entry ";

fn faulty_server() -> PathBuf {
    let program = programs_dir().join("examples/fatal_entries");
    assert!(program.exists(), "{} is missing: cargo build --workspace --examples", program.display());
    program
}

/// A terminal in which `jettra-server` is a given program.
struct Operator(TempDir);

impl Operator {
    fn with(server: PathBuf) -> Operator {
        let dir = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(server, dir.path().join("jettra-server")).unwrap();
        Operator(dir)
    }

    /// Runs a command line, asserts its exit code, and returns standard output followed by standard error.
    async fn run(&self, line: &str, code: i32) -> String {
        let mut shell = process::async_command("sh");
        shell.args(["-c", &format!("PATH=$PWD:$PATH; {line}")]).current_dir(self.0.path());
        let output = process::output(&mut shell).await;
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}\n{printed}");
        printed
    }
}

/// The command with which the output of a tool ends.
fn next_command(printed: &str) -> &str {
    printed.lines().last().unwrap().trim()
}

fn data(node: &Node) -> String {
    node.dir().join("data").display().to_string()
}

/// The index and the command in the last message of a node that has died on an entry.
fn verdict(node: &Node) -> (u64, String) {
    let log = node.log();
    let (_, message) = log.rsplit_once(DIED).unwrap_or_else(|| panic!("no entry is named: {}", node.log_tail(20)));
    (message.split(',').next().unwrap().parse().unwrap(), message.split('`').nth(1).unwrap().to_owned())
}

/// Sends a write whose response may never come.
fn submit(node: &Node, key: &str, document: &Value) -> JoinHandle<Result<Answer, String>> {
    tokio::spawn(send(node.request("POST", DOCUMENTS).header("Idempotency-Key", key).body(document.to_string())))
}

async fn status_of(node: &Node, id: &str) -> u16 {
    node.get(&format!("{DOCUMENTS}&id={id}")).await.status
}

/// Waits until the files of the node's log contain `text`.
async fn logged(node: &Node, text: &str) {
    eventually(LIMIT, &format!("the log of {} has {text}", node.id), async || {
        let files = std::fs::read_dir(node.dir().join("data/log")).unwrap().flatten();
        let mut contents = files.filter_map(|file| std::fs::read(file.path()).ok());
        if contents.any(|bytes| String::from_utf8_lossy(&bytes).contains(text)) { Ok(()) } else { Err("no".to_owned()) }
    })
    .await;
}

/// Makes `nodes` die on `fatal`, with the `later` writes and the commit of `fatal` in their logs. All go through `entrance`.
async fn poison(nodes: &mut [Node], entrance: Option<&Node>, fatal: &Value, later: &[Value]) {
    let entrance = entrance.unwrap_or(&nodes[0]);
    for node in &*nodes {
        std::fs::write(node.dir().join("hold"), "").unwrap();
    }
    submit(entrance, "fatal", fatal);
    eventually(LIMIT, "every node has reached the entry", async || {
        let waiting = nodes.iter().find(|node| !node.dir().join("reached").exists());
        waiting.map_or(Ok(()), |node| Err(node.id.clone()))
    })
    .await;

    for document in later {
        let id = document["_id"].as_str().unwrap();
        submit(entrance, id, document);
        for node in &*nodes {
            logged(node, id).await;
        }
    }

    for node in &*nodes {
        std::fs::remove_file(node.dir().join("hold")).unwrap();
    }
    for node in nodes {
        assert!(!node.wait_for_exit(LIMIT).await.success());
    }
}

async fn start_and_die(node: &mut Node) {
    node.launch();
    assert!(!node.wait_for_exit(2 * LIMIT).await.success());
}

async fn wait_until_serving(node: &Node) {
    eventually(2 * LIMIT, "the node serves", async || node.try_get("/api/dbs").await?.success()).await;
}

/// Three nodes with acknowledged writes. The last `faulty` of them run the faulty server.
async fn cluster_with_writes(faulty: usize) -> (Cluster, Vec<Acknowledged>) {
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for (place, node) in cluster.nodes.iter_mut().enumerate() {
        node.run_program((place + faulty >= 3).then(faulty_server));
        if faulty < 3 {
            // A generated secret is shared only between processes of one program.
            node.configure("ClusterSecret", "a-secret-that-two-different-programs-share");
        }
        node.start().await;
    }
    for place in 1..3 {
        cluster.register(place).await;
    }
    cluster.settled().await;

    let writers = Writers::start(&cluster, 3, "before");
    writers.wait_for_writes(30).await;
    let acknowledged = writers.stop().await;
    (cluster, acknowledged)
}

async fn faulty_standalone(root: &TempDir, config: Value) -> Node {
    let mut node = Node::new(root.path(), "alone", config);
    node.run_program(Some(faulty_server()));
    node.start().await;
    wait_until_serving(&node).await;
    node.post(DOCUMENTS, json!({ "_id": "before" })).await.ok();
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the example fatal_entries, which tests/build builds"]
async fn a_cluster_that_dies_on_an_entry_is_recovered_with_every_other_write() {
    let (mut cluster, acknowledged) = cluster_with_writes(3).await;
    let fatal = json!({ "_id": "poison", "text": "FATAL-overflow" });
    let later =
        [json!({ "_id": "between" }), json!({ "_id": "second", "text": "FATAL-panic" }), json!({ "_id": "behind" })];
    poison(&mut cluster.nodes, None, &fatal, &later).await;

    // After its second death, each node names the entry.
    for node in &mut cluster.nodes {
        start_and_die(node).await;
        start_and_die(node).await;
    }
    let (index, plan) = verdict(&cluster.nodes[0]);
    assert!(cluster.nodes.iter().all(|node| verdict(node).0 == index));

    // Further starts look for another member's state, and tell clients why.
    let node = &mut cluster.nodes[0];
    eventually(2 * LIMIT, "an error names the entry", async || {
        if node.has_ended() {
            node.launch();
        }
        let error = node.try_get("/api/cluster/doctor").await?.body;
        if error.contains(&format!("log entry {index},")) { Ok(()) } else { Err(error) }
    })
    .await;
    node.kill();

    // Without consent, the recovery only names the entries.
    let operator = Operator::with(faulty_server());
    let others = format!("{} {}", data(&cluster.nodes[1]), data(&cluster.nodes[2]));
    let planned = operator.run(&format!("{plan} {others}"), 0).await;
    assert_eq!(planned.matches(&format!("{DIED}{index}:")).count(), 3, "{planned}");
    let refused = operator.run(next_command(&planned), 2).await;
    let skip = next_command(&refused);
    let indexes: Vec<&str> = skip.rsplit_once("--skip-entry ").expect(&refused).1.split(',').collect();
    assert_eq!((indexes.len(), indexes[0]), (2, index.to_string().as_str()), "{refused}");

    operator.run(skip, 0).await;
    let best = cluster.nodes.iter().position(|node| skip.contains(&format!("--apply {} ", data(node)))).unwrap();
    cluster.nodes.swap(0, best);
    let skipped = cluster.nodes[0].dir().join("data/skipped");
    assert_private(&skipped);
    let saved: Value =
        serde_json::from_slice(&std::fs::read(skipped.join(format!("entry-{index}.json"))).unwrap()).unwrap();
    assert_eq!(saved["doc"], fatal);

    // The other members are seeded from that directory.
    cluster.nodes[0].start().await;
    for place in 1..3 {
        cluster.nodes[place].wipe();
        cluster.nodes[place].configure("Bootstrap", false);
        cluster.nodes[place].start().await;
        cluster.register(place).await;
    }
    cluster.settled().await;

    Acknowledged::all_on_every_node(&acknowledged, &cluster).await;
    for node in &cluster.nodes {
        for (id, status) in [("poison", 404), ("between", 200), ("second", 404), ("behind", 200)] {
            assert_eq!(status_of(node, id).await, status, "{id} on {}", node.id);
        }

        // The servers still have the bugs, so a retry must not be executed.
        for (key, document) in [("fatal", &fatal), ("second", &later[1])] {
            let error = submit(node, key, document).await.unwrap().unwrap().error("bad_request");
            assert!(error["message"].as_str().unwrap().contains("was not applied"), "{error}");
        }
        let events = node.get("/api/cluster/events?limit=100").await.body;
        assert!(indexes.iter().all(|index| events.contains(&format!("skipped log entry {index},"))), "{events}");
    }
    cluster.digests_agree().await;
}

/// Only node3 dies on a write, which the others acknowledge. Returns the index of that write too.
async fn cluster_with_one_victim() -> (Cluster, Vec<Acknowledged>, u64) {
    let (mut cluster, acknowledged) = cluster_with_writes(1).await;
    let (healthy, victim) = cluster.nodes.split_at_mut(2);
    let fatal = json!({ "_id": "poison", "text": "FATAL-kill" });
    poison(victim, Some(&healthy[0]), &fatal, &[json!({ "_id": "behind" })]).await;

    let index = submit(&healthy[0], "fatal", &fatal).await.unwrap().unwrap().ok()["rev"].as_u64().unwrap();
    start_and_die(&mut victim[0]).await;
    (cluster, acknowledged, index)
}

async fn assert_victim_fetches(mut cluster: Cluster, acknowledged: &[Acknowledged], index: u64) {
    cluster.nodes[2].start().await;
    wait_until_serving(&cluster.nodes[2]).await;
    cluster.settled().await;

    Acknowledged::all_on_every_node(acknowledged, &cluster).await;
    assert_eq!(status_of(&cluster.nodes[2], "poison&consistency=local").await, 200);
    cluster.digests_agree().await;

    // The record of that entry has ended. The kill may coincide with another one.
    let mentions = |node: &Node| node.log().matches(&format!("index={index}\n")).count();
    let before = mentions(&cluster.nodes[2]);
    assert!(before > 0);
    cluster.nodes[2].restart().await;
    wait_until_serving(&cluster.nodes[2]).await;
    assert_eq!(mentions(&cluster.nodes[2]), before);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the example fatal_entries, which tests/build builds"]
async fn a_member_that_keeps_dying_on_an_entry_fetches_a_state_with_it() {
    let (mut cluster, acknowledged, index) = cluster_with_one_victim().await;
    start_and_die(&mut cluster.nodes[2]).await;
    assert_eq!(verdict(&cluster.nodes[2]).0, index);

    assert_victim_fetches(cluster, &acknowledged, index).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the example fatal_entries, which tests/build builds"]
async fn a_new_member_that_dies_while_it_catches_up_fetches_a_state() {
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    cluster.nodes[2].run_program(Some(faulty_server()));
    for node in &mut cluster.nodes {
        node.configure("ClusterSecret", "a-secret-that-two-different-programs-share");
        node.start().await;
    }
    cluster.register(1).await;
    cluster.nodes[0].post(DOCUMENTS, json!({ "_id": "poison", "text": "FATAL-kill" })).await.ok();

    // It dies before its state lists it as a member.
    let url = json!({ "url": cluster.nodes[2].peer_url() });
    tokio::spawn(send(cluster.nodes[0].request("POST", "/api/cluster/register").body(url.to_string())));
    assert!(!cluster.nodes[2].wait_for_exit(LIMIT).await.success());
    cluster.addresses_stored(2).await;

    eventually(3 * LIMIT, "the new member has the document", async || {
        let node = &mut cluster.nodes[2];
        if node.has_ended() {
            node.launch();
        }
        node.try_get(&format!("{DOCUMENTS}&id=poison&consistency=local")).await?.success()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_has_stored_the_address_of_a_member_when_its_registration_ends() {
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        node.start().await;
    }

    for place in 1..3 {
        cluster.register(place).await;
        let stored = std::fs::read_to_string(cluster.nodes[0].dir().join("data/members.json")).unwrap();
        assert!(stored.contains(&cluster.nodes[place].peer_url()), "{stored}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the example fatal_entries, which tests/build builds"]
async fn an_acknowledged_entry_is_not_skipped_but_refetched() {
    let (mut cluster, acknowledged, index) = cluster_with_one_victim().await;
    let operator = Operator::with(faulty_server());
    let dirs: Vec<String> = cluster.nodes.iter().rev().map(data).collect();
    let skip = format!("jettra-server recover --though-not-the-best --apply {} --skip-entry {index}", dirs.join(" "));

    // After a crash, no checkpoint need show that the others have applied it.
    for node in &mut cluster.nodes[..2] {
        logged(node, "behind").await;
        node.kill();
    }
    let refused = operator.run(&skip, 2).await;
    assert!(refused.contains("acknowledged") && refused.contains("node2"), "{refused}");
    assert!(!cluster.nodes[2].dir().join("data/recovering").exists());

    for node in &mut cluster.nodes[..2] {
        node.start().await;
    }
    cluster.settled().await;
    let repaired = operator.run(&format!("jettra-server repair --refetch --data-dir {}", dirs[0]), 0).await;
    assert!(repaired.contains(&format!("{DIED}{index}.")), "{repaired}");
    assert!(!cluster.nodes[2].dir().join("data/state.damaged-1").exists(), "the old state stays in use");

    assert_victim_fetches(cluster, &acknowledged, index).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the example fatal_entries, which tests/build builds"]
async fn a_standalone_node_is_recovered_with_either_engine_and_continues_its_backup() {
    for (engine, word, retry_is_rejected) in [("fjall", "FATAL-decode", false), ("sled", "FATAL-panic", true)] {
        let root = tempfile::tempdir().unwrap();
        let mut node = faulty_standalone(&root, json!({ "StorageEngine": engine })).await;
        node.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
        let old_backup = archived(&node, 1).await["last"]["file"].take();

        let fatal = json!({ "_id": "poison", "text": word });
        poison(std::slice::from_mut(&mut node), None, &fatal, &[json!({ "_id": "behind" })]).await;
        start_and_die(&mut node).await;
        start_and_die(&mut node).await;

        let operator = Operator::with(faulty_server());
        let planned = operator.run(&verdict(&node).1, 0).await;
        let refused = operator.run(next_command(&planned), 2).await;
        operator.run(next_command(&refused), 0).await;

        node.start().await;
        wait_until_serving(&node).await;
        for (id, status) in [("before", 200), ("poison", 404), ("behind", 200)] {
            assert_eq!(status_of(&node, id).await, status, "{id} with {engine}");
        }
        if retry_is_rejected {
            submit(&node, "fatal", &fatal).await.unwrap().unwrap().error("bad_request");
        }

        until(&node, "/api/backup/schedule", "the new cluster has a full backup", |status| {
            status["last"]["file"].is_string() && status["last"]["file"] != old_backup
        })
        .await;
        let rev = node.post(DOCUMENTS, json!({ "_id": "after" })).await.ok()["rev"].as_u64().unwrap();
        archived(&node, rev).await;
        node.stop_gracefully().await;
        assert!(!node.dir().join("data/log.applying").exists(), "the next start traces nothing");

        let verified = operator.run(&format!("jettra-server backup verify --replay {}/backups", data(&node)), 0).await;
        assert_eq!(verified.matches(" is intact from ").count(), 2, "the old cluster and the new one: {verified}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the example fatal_entries, which tests/build builds"]
async fn an_entry_is_skipped_only_by_a_program_that_cannot_apply_it() {
    let root = tempfile::tempdir().unwrap();
    let mut node = faulty_standalone(&root, json!({ "StorageEngine": "fjall" })).await;

    // A salvage needs a checkpoint.
    node.stop_gracefully().await;
    node.start().await;
    wait_until_serving(&node).await;

    let fatal = json!({ "_id": "poison", "text": "FATAL-kill" });
    poison(std::slice::from_mut(&mut node), None, &fatal, &[json!({ "_id": "behind" })]).await;
    for _ in 0..3 {
        start_and_die(&mut node).await;
    }
    let (index, _) = verdict(&node);
    let dir = data(&node);

    // The other tools that apply a log survive the entry too. A salvage reports it as a loss.
    let faulty = Operator::with(faulty_server());
    for (line, code) in [
        (format!("cp -a {dir} copy && jettra-server clone copy"), 0),
        (format!("jettra-server salvage {dir} --into salvaged"), 1),
    ] {
        let refused = faulty.run(&line, 2).await;
        let done = faulty.run(next_command(&refused), code).await;
        assert!(done.contains(&format!("log entry {index} is recorded as failed")), "{done}");
    }

    // To the ordinary server, those deaths are kills from outside.
    let fixed = Operator::with(program());
    let line = format!("cp -a {dir} copy && jettra-server recover --apply copy --skip-entry {index}");
    assert!(fixed.run(&line, 0).await.contains(&format!("log entry {index} is not skipped")));

    node.run_program(None);
    node.start().await;
    wait_until_serving(&node).await;
    assert_eq!(status_of(&node, "poison").await, 200);
    node.stop_gracefully().await;

    assert!(!fixed.run(&format!("jettra-server recover --plan {dir}"), 0).await.contains(DIED));
    let refused = faulty.run(&format!("jettra-server recover --apply {dir} --skip-entry {index}"), 2).await;
    assert!(refused.contains(&format!("has applied log entry {index}")), "{refused}");
}
