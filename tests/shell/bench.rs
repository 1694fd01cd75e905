//! Tests that the load generator measures, reports and cleans up. The nodes are in-memory fakes, so speed is not checked.

use jettra_client::testing::{FakeCluster, Mishap};
use jettra_client::wire::ErrorCode;

use crate::common::{LIMIT, TimedChild, block_until, process};
use crate::program::timed_shell;

#[test]
fn puts_and_gets_are_measured_and_tidied_up() {
    let cluster = FakeCluster::start(2).unwrap();
    cluster.node(0).require_login();
    let urls = cluster.urls().join(",");
    let mut command = timed_shell();
    command.args(["bench", "--url", &urls, "--clients", "1,4", "--seconds", "1", "--keys", "20", "--format", "json"]);
    let output = command.args(["--warm-up", "0", "--password", "password"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let rows = result["rows"].as_array().unwrap();
    let kinds: Vec<_> =
        rows.iter().map(|row| (row["operation"].as_str().unwrap(), row["clients"].as_u64().unwrap())).collect();
    assert_eq!(kinds, [("put", 1), ("put", 4), ("get", 1), ("get", 4)]);
    for row in rows {
        assert!(row["operations"].as_u64().unwrap() > 0 && row["errors"] == 0, "{row}");
        let times = ["p50Ms", "p95Ms", "p99Ms", "p999Ms", "maxMs"].map(|name| row[name].as_f64().unwrap());
        assert!(times[0] > 0.0 && times.is_sorted(), "{row}");
    }
    // Only a terminal gets progress lines that overwrite each other.
    let told = String::from_utf8(output.stderr).unwrap();
    assert!(told.contains("measuring puts for 1 s, clients: 4\n") && !told.contains('\r'), "{told}");

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let collections = runtime.block_on(cluster.client().database("bench").collection_names()).unwrap();
    assert!(collections.iter().all(|name| name.starts_with('_')), "{collections:?}");
    assert!(cluster.node(1).received().len() > 10, "the second node had its share");
}

#[test]
fn mixed_load_is_reported_by_kind_as_a_table() {
    let cluster = FakeCluster::start(1).unwrap();
    let mut command = timed_shell();
    command.args(["bench", "--url", &cluster.urls()[0], "--clients", "2", "--seconds", "1", "--mode", "mixed"]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let table = String::from_utf8(output.stdout).unwrap();
    assert!(table.contains("p99.9") && table.contains("put") && table.contains("get"), "{table}");
}

#[test]
fn gets_promise_what_was_asked_for_and_errors_are_counted_with_an_example() {
    let cluster = FakeCluster::start(1).unwrap();
    let node = cluster.node(0);
    let gets = || node.received().into_iter().filter(|request| request.method == "GET").collect::<Vec<_>>();
    let mut command = process::command(crate::common::shell_program());
    command.args(["bench", "--url", &cluster.urls()[0], "--clients", "2", "--seconds", "2", "--warm-up", "0"]);
    command.args(["--mode", "get", "--consistency", "local", "--format", "json"]);
    let load = TimedChild::spawn(&mut command);
    block_until(LIMIT, "the load begins", || !gets().is_empty());
    node.next(Mishap::LoseAnswer);
    node.next(Mishap::Refuse(ErrorCode::Busy));

    let output = load.output();
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let row = &result["rows"][0];
    assert_eq!((&result["consistency"], &row["errors"]), (&"local".into(), &2.into()), "{result}");
    assert!(row["firstError"].is_string() && !output.status.success(), "{result}");
    assert!(gets().len() > 10 && gets().iter().all(|get| get.query.contains("consistency=local")));
}

#[test]
fn a_workload_writes_so_many_documents_and_tells_each_nodes_size() {
    let cluster = FakeCluster::start(2).unwrap();
    let urls = cluster.urls().join(",");
    for workload in ["load", "overwrite"] {
        let mut command = timed_shell();
        command.args([
            "bench",
            "--url",
            &urls,
            "--workload",
            workload,
            "--documents",
            "250",
            "--batch",
            "40",
            "--keep",
        ]);
        command.args(["--keys", "30", "--size", "200", "--clients", "3", "--db", workload, "--format", "json"]);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let last = result["rows"].as_array().unwrap().last().unwrap();
        assert_eq!((last["documents"].as_u64(), last["errors"].as_u64()), (Some(250), Some(0)), "{result}");
        assert_eq!(last["nodes"].as_array().unwrap().len(), 2);

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let client = cluster.client();
        let collections = runtime.block_on(client.database(workload).collection_names()).unwrap();
        let kept = collections.iter().find(|name| name.starts_with("load-")).unwrap();
        let count = runtime.block_on(client.count(workload, kept)).unwrap();
        assert_eq!(count, if workload == "load" { 250 } else { 30 });
    }
}
