//! Updates and deletes of any size through the shell and the Rust client, across failures.

use std::slice;
use std::time::Duration;

use jettra_client::{JettraClient, ReadOptions};
use nix::sys::signal::Signal::{self, SIGINT};
use serde_json::{Value, json};

use super::User;
use super::step_gate::Gate;
use crate::common::{Cluster, LIMIT, Node, process};
use crate::person::Person;

const INCREMENT: &str = "UPDATE c SET n = n + 1 WHERE TRUE";

/// The size of a test.
struct Scale {
    documents: u64,
    /// The documents in one request of the load.
    batch: u64,
    max_body_bytes: u64,
    /// The steps during which the leader is killed.
    kills: [u64; 2],
    limit: Duration,
}

/// A step has about 100 documents.
const SMALL: Scale =
    Scale { documents: 1_000, batch: 100, max_body_bytes: 32 << 10, kills: [2, 6], limit: process::EXIT_LIMIT };
/// A step has 10,000 documents.
const MILLION: Scale = Scale {
    documents: 1_000_000,
    batch: 10_000,
    max_body_bytes: 16 << 20,
    kills: [30, 70],
    limit: Duration::from_secs(30 * 60),
};

impl Scale {
    fn settings(&self) -> Value {
        json!({"MaxBodyBytes": self.max_body_bytes})
    }

    /// Creates a database that is named after its value model.
    async fn fill(&self, node: &Node, model: &str) {
        node.post("/api/dbs", json!({"name": model, "model": model})).await.ok();
        let document = |n: u64| json!({"_id": format!("{n:07}"), "n": 0, "pad": "x".repeat(120)});
        for first in (0..self.documents).step_by(self.batch as usize) {
            let batch: Vec<Value> = (first..first + self.batch).map(document).collect();
            node.post(&format!("/api/docs?db={model}&col=c&timeout=60"), json!(batch)).await.ok();
        }
    }

    async fn assert_incremented_once(&self, user: &User, db: &str) {
        let values = user.value(db, "SELECT n, COUNT(*) FROM c GROUP BY n").await;
        assert_eq!(values, format!("1\t{}", self.documents));
    }
}

/// Kills the leader after it has applied one step, and its successor while another step is in flight. The client gets
/// the response of neither, and finishes with a node down.
async fn kill_two_leaders(cluster: &mut Cluster, gate: &Gate, [applied, in_flight]: [u64; 2]) {
    gate.wait_for_request(applied).await;
    let leader = cluster.leader().await;
    gate.admit(applied);
    gate.wait_for_response(applied).await;
    cluster.nodes[leader].kill();
    gate.release(applied);

    cluster.leader_other_than(leader).await;
    cluster.nodes[leader].start().await;
    gate.wait_for_request(in_flight).await;
    let leader = cluster.leader().await;
    gate.admit(in_flight);
    tokio::task::yield_now().await;
    cluster.nodes[leader].kill();
    gate.release(in_flight);
}

async fn increment_across_two_leader_kills(scale: &Scale, model: &str, increment: impl AsyncFnOnce(&[String]) -> u64) {
    let mut cluster = Cluster::start_with(3, scale.settings()).await;
    scale.fill(&cluster.nodes[cluster.leader().await], model).await;
    let gate = Gate::before(&cluster.nodes, &scale.kills).await;

    let both = async { tokio::join!(increment(&gate.urls), kill_two_leaders(&mut cluster, &gate, scale.kills)) };
    let (modified, ()) =
        tokio::time::timeout(scale.limit, both).await.expect("the statement meets both kills and ends");
    assert_eq!(modified, scale.documents);
    scale.assert_incremented_once(&User::of_cluster(&cluster), model).await;
}

async fn through_the_shell(scale: &Scale, model: &str) {
    increment_across_two_leader_kills(scale, model, async |urls| {
        let user = User::at(urls.join(","));
        let command = format!("steps {INCREMENT}");
        let options = ["--no-discovery", "--timeout", "90", "--format", "json"];
        let shell = user.shell(&[&options[..], &["--db", model, "-c", &command]].concat());
        let totals: Value = serde_json::from_str(&shell.end_within(scale.limit).await.ok()).unwrap();
        totals["modified"].as_u64().unwrap()
    })
    .await;
}

async fn through_the_client(scale: &Scale, model: &str) {
    increment_across_two_leader_kills(scale, model, async |urls| {
        let client = JettraClient::builder().urls(urls).configured_urls_only(true).build().unwrap();
        let database = client.database(model).reading(ReadOptions::new().timeout(3 * LIMIT));
        let mut steps = database.command_in_steps("UPDATE c SET n = n + ? WHERE TRUE").params(&[1]);
        steps.run().await.unwrap().modified.unwrap()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shell_changes_each_document_once_across_two_leader_kills() {
    through_the_shell(&SMALL, "bson").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_client_changes_each_document_once_across_two_leader_kills() {
    through_the_client(&SMALL, "json").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn soak_a_million_documents_change_once_across_two_leader_kills() {
    through_the_shell(&MILLION, "json").await;
    through_the_client(&MILLION, "bson").await;
}

async fn filled_node() -> (Node, User) {
    let node = Node::standalone(SMALL.settings()).await;
    SMALL.fill(&node, "json").await;
    let user = User::at(node.url());
    (node, user)
}

/// The command that a failure has printed, which ends its message before the line of the script.
fn continuation(message: &str) -> &str {
    let command = &message[message.find("steps --continue").expect(message)..];
    command.split("\nnote: in ").next().unwrap().trim_end()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_command_continues_after_a_signal_during_an_applied_step() {
    continue_after(SIGINT).await;
    #[cfg(target_os = "linux")]
    continue_after(Signal::SIGHUP).await;
}

async fn continue_after(signal: Signal) {
    let (node, user) = filled_node().await;
    let gate = Gate::before(slice::from_ref(&node), &[3]).await;
    let options = ["--no-discovery", "--db", "json", "--arg", "pad", "y", "-c"];
    let script = "steps UPDATE c SET n = n + 1\nWHERE pad <> $pad -- all\ndrop col c";

    let behind_gate = User::at(gate.urls[0].clone());
    let shell = behind_gate.shell(&[&options[..], &[script]].concat());
    gate.admit(3);
    gate.wait_for_response(3).await;
    let ended = shell
        .end_by(signal)
        .await
        .fails(128 + signal as i32, "documents done, and one further step may have been applied");

    let reported: u64 =
        ended.err.strip_prefix("error: cancelled (").unwrap().split(' ').next().unwrap().parse().unwrap();
    assert_eq!(user.value("json", "count c {n: 1}").await, (reported / 2 * 3).to_string());

    let rest = user.run(&[&options[..], &[continuation(&ended.err)]].concat()).await;
    assert_eq!((rest.code, &*rest.err), (0, "1000 documents updated\n"));
    SMALL.assert_incremented_once(&user, "json").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_continues_with_the_token_of_its_error() {
    let (_node, user) = filled_node().await;
    let run = async |arguments: &[&str]| user.run(&[&["--db", "json"], arguments].concat()).await;
    run(&["-c", INCREMENT]).await.fails(1, "write `steps` before it");
    run(&["-c", "steps UPDATE c SET n = 1 WHERE pad <> 1"]).await.fails(1, "confirm pad");
    run(&["-c", "steps --continue start UPDATE c SET n = 1 WHERE pad <> 1"]).await.fails(1, "confirm pad");
    run(&["-c", &format!("begin; steps {INCREMENT}")]).await.fails(1, "a transaction is atomic");
    run(&["--atomic", "-c", &format!("steps {INCREMENT}")]).await.fails(1, "run it separately");
    run(&["-c", &format!("repeat steps {INCREMENT}")]).await.fails(1, "cannot be repeated");
    run(&["--must-find", "-c", "steps DELETE FROM c WHERE n = 7"]).await.fails(5, "no document matches");
    run(&["-c", "steps --contine 1 DELETE FROM c WHERE TRUE"]).await.fails(1, "usage: steps");

    let statement = "db.c.updateMany({}, {$inc: {n: 1}})";
    user.value("json", "patch c 0000700 {n: 'text'}").await;
    let failed = run(&["--format", "json", "-c", &format!("steps {statement}")]).await.fails(1, "documents done");
    let error = &serde_json::from_str::<Value>(&failed.err).unwrap()["error"];
    assert_eq!(user.value("json", "count c {n: 1}").await, error["count"].to_string());

    user.value("json", "patch c 0000700 {n: 0}").await;
    let rest =
        ["--arg", "token", error["continue"].as_str().unwrap(), "-c", &format!("steps --continue $token {statement}")];
    run(&rest).await.ok();
    SMALL.assert_incremented_once(&user, "json").await;

    let outdated = run(&rest).await.fails(6, "outdated");
    assert!(!outdated.err.contains("--continue"), "{outdated:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_prompt_shows_progress_and_survives_ctrl_c() {
    let (node, user) = filled_node().await;
    let gate = Gate::before(slice::from_ref(&node), &[2]).await;
    let mut person = Person::with(&[&gate.urls[0], "--no-discovery", "--timeout", "90"], &[("NO_COLOR", "1")]);
    person.resizes(80);
    person.waits_for_prompt();

    person.types(&format!("use json; steps {INCREMENT};\r"));
    person.sees("is not atomic. Continue?");
    person.types("y\r");
    gate.wait_for_request(2).await;
    person.sees("documents done 1");

    let message = person.interrupts();
    let command = continuation(&message).lines().next().unwrap();
    assert!(person.runs(&format!("{command} --yes")).contains("1000 documents updated"));
    SMALL.assert_incremented_once(&user, "json").await;
}
