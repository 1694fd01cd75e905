//! Runs the complete scripts of `docs/guide/scripts.md`.

use std::os::unix::fs::PermissionsExt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::{MODELS, Running, User};
use crate::common::{Acknowledged, Cluster, LIMIT, Writers, eventually, member_config, process, read_file};

const PAGE: &str = "docs/guide/scripts.md";
/// The script of the soak test, which must not read the manual.
const COPY: &str = "tests/shell/scripting/manual.txt";

/// Saves a script of the page, unless it is there, and starts it.
fn start(user: &User, name: &str, arguments: &[&str]) -> Running {
    start_from(PAGE, user, name, arguments)
}

fn start_from(source: &str, user: &User, name: &str, arguments: &[&str]) -> Running {
    let path = user.directory.path().join(name);
    if !path.exists() {
        let header = format!("#!/usr/bin/env bash\n# {name} ");
        let text = read_file(source);
        let script = &text[text.find(&header).unwrap()..];

        // Another process writes it. This one could pass an open descriptor to a child, which makes the file busy.
        user.write("staged", script.split("```").next().unwrap());
        process::copy(&path.with_file_name("staged"), &path);
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    user.start(path, arguments)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs jq"]
async fn a_cluster_is_formed_and_restarted_under_load() {
    let config = |number: usize| (number <= 3).then(|| member_config(&format!("node{number}"), number == 1));
    let mut cluster = Cluster::unregistered(config).await;
    let user = User::of_cluster(&cluster);
    let urls: Vec<&str> = user.url.split(',').collect();

    let forming = start(&user, "form-cluster.sh", &urls);
    for node in &mut cluster.nodes {
        node.start().await;
    }
    forming.end().await.ok();
    assert_eq!(user.value("d", "federated nodes").await.lines().count(), 3);
    start(&user, "form-cluster.sh", &urls).end().await.ok();
    cluster.settled().await;

    // The command asks this test to restart a node, and returns before the node is ready.
    let writers = Writers::start(&cluster, 32, "load");
    let mut restarting = start(&user, "rolling-restart.sh", &["sh", "-c", "echo $0; read done"]);
    let mut restarted = Vec::new();
    for _ in 0..3 {
        let id = restarting.line().await;
        cluster.named(&id).stop_gracefully().await;
        restarting.send("done\n").await;

        // Progress shows that the script has kept a majority.
        writers.wait_for_writes(64).await;
        cluster.named(&id).start().await;
        restarted.push(id);
    }
    restarting.end().await.ok();

    restarted.sort();
    assert_eq!(restarted, ["node1", "node2", "node3"]);
    Acknowledged::all_on_every_node(&writers.stop().await, &cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_three_machines_runs_the_nightly_job() {
    let cluster = Cluster::start(3).await;
    let user = User::of_cluster(&cluster);
    let machines: Vec<User> = cluster.nodes.iter().map(|node| User::at(node.url())).collect();

    for model in MODELS {
        user.run(&["-c", &format!("create db shop --model {model}")]).await.ok();
        user.value("shop", "insert orders [{day: 'mon', total: 5}, {day: 'mon', total: 7}, {day: 'tue', total: 1}]")
            .await;
        for day in ["mon", "tue"] {
            let ended = join_all(machines.iter().map(|machine| start(machine, "nightly.sh", &[day]).end())).await;
            let output: String = ended.into_iter().map(super::Ended::ok).collect();
            assert_eq!(output, format!("summarized {day}\n"));
        }

        let summaries =
            user.value("shop", "SELECT day, orders, total FROM daily_sales ORDER BY day; drop db shop").await;
        assert_eq!(summaries, "mon\t2\t12\ntue\t1\t1");
    }
}

async fn transform(source: &str, documents: u64, limit: Duration) {
    let cluster = Cluster::start(3).await;
    let user = User::of_cluster(&cluster);
    for model in MODELS {
        let fill = format!(
            "seq {documents} | jq -c '{{n: ., customer: \"c\\(.)\", note: (\"x\" * 200)}}' |
            jettra-shell -c 'create db shop --model {model}; use shop; import - orders'"
        );
        user.start("sh", &["-c", &fill]).end_within(limit).await.ok();

        // A shell that kept the 250 bytes of each document would exceed this limit at a million.
        let limited = "ulimit -d 150000 && exec ./anonymize.sh orders copy";
        start_from(source, &user, "anonymize.sh", &["missing", "copy"])
            .end()
            .await
            .fails(5, "\"missing\" does not exist");
        user.start("sh", &["-c", limited]).end_within(limit).await.ok();

        let totals = user.value("shop", "SELECT COUNT(*), SUM(n), COUNT(customer) FROM copy; drop db shop").await;
        assert_eq!(totals, format!("{documents}\t{}\t0", documents * (documents + 1) / 2));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs jq"]
async fn a_collection_passes_through_jq() {
    transform(PAGE, 2_000, process::EXIT_LIMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes, and needs jq"]
async fn soak_a_million_documents_pass_through_jq() {
    transform(COPY, 1_000_000, 20 * LIMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_are_atomic_across_a_leader_kill() {
    let mut cluster = Cluster::start(3).await;
    let user = User::of_cluster(&cluster);
    let from = "a'; DELETE FROM accounts --";
    let accounts = json!([{"_id": from, "balance": 0}, {"_id": "b", "balance": 0}]).to_string();
    user.run(&["--db", "bank", "--argjson", "all", &accounts, "-c", "insert accounts $all"]).await.ok();
    start(&user, "transfer.sh", &["t", from, "nobody", "3"]).end().await.fails(5, "line 2");

    let writers = Writers::start(&cluster, 32, "load");
    let completed = AtomicU64::new(0);
    let is_over = AtomicBool::new(false);
    let transfer = async |worker: u64| {
        for number in (0..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
            start(&user, "transfer.sh", &[&format!("{worker}-{number}"), from, "b", "3"]).end().await.ok();
            completed.fetch_add(1, Ordering::Relaxed);
        }
    };
    let await_more = async || {
        let target = completed.load(Ordering::Relaxed) + 4;
        let is_reached = async || if completed.load(Ordering::Relaxed) >= target { Ok(()) } else { Err(String::new()) };
        eventually(2 * LIMIT, "transfers complete", is_reached).await;
    };
    let kill_leader = async {
        await_more().await;
        let leader = cluster.leader().await;
        cluster.nodes[leader].kill();
        await_more().await;
        is_over.store(true, Ordering::Relaxed);
    };
    tokio::join!(transfer(0), transfer(1), transfer(2), kill_leader);
    writers.stop().await;

    start(&user, "transfer.sh", &["0-0", from, "b", "3"]).end().await.ok();
    let count = completed.into_inner();
    let state = user.value("bank", "count transfers; SELECT balance FROM accounts ORDER BY _id").await;
    assert_eq!(state, format!("{count}\n-{0}\n{0}", 3 * count));
}
