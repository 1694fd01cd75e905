//! Tests how the shell sends queries and prints their results, against a fake node.

use jettra_client::testing::FakeNode;
use serde_json::{Value, json};

use crate::program::{self, has_remark, timed_shell};

/// Runs the shell and returns its exit code, stdout and stderr.
fn run(node: &FakeNode, arguments: &[&str], input: &str) -> (i32, String, String) {
    let mut command = timed_shell();
    command.args([&node.url(), "--format", "table"]).args(arguments);
    program::run(command.write_stdin(input))
}

/// Returns the commands that the node received at `/api/command`.
fn commands(node: &FakeNode) -> Vec<String> {
    let sent = node.received().into_iter().filter(|request| request.path == "/api/command");
    let command = |body: &str| serde_json::from_str::<Value>(body).unwrap()["command"].as_str().unwrap().to_owned();
    sent.map(|request| command(&request.body)).collect()
}

#[test]
fn programs_are_given_documents_as_they_are() {
    let node = shop();
    let mut command = timed_shell();
    let output = command.args([&node.url(), "-c", "use shop; find users"]).output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    let wanted = "{\"_id\":\"ada\",\"born\":1815}\n{\"_id\":\"mary\",\"born\":1797}\n";
    assert_eq!(printed, wanted);
}

fn shop() -> FakeNode {
    let node = FakeNode::start().unwrap();
    let users = "use shop; insert users {_id: 'ada', born: 1815}; insert users {\"_id\":\"mary\",\"born\":1797}";
    assert_eq!(run(&node, &["-c", users], "").0, 0);
    node
}

#[test]
fn find_takes_what_it_took_before_and_options_with_dashes() {
    let node = shop();
    for query in ["find users sort born limit 1", "find users {} --limit 1 --sort {born: 1}", "find users {born: 1797}"]
    {
        let (_, out, err) = run(&node, &["-c", &format!("use shop; {query}")], "");
        assert_eq!((&*out, &*err), ("{\"_id\":\"mary\",\"born\":1797}\n(1 document)\n", ""), "{query}");
    }
    let (code, _, err) = run(&node, &["-c", "use shop; find users --limit"], "");
    assert!(code == 1 && err.starts_with("error: usage: find <col>"), "{err}");
    let (_, out, _) =
        run(&node, &["-c", "use shop; find users {born: 1797} --explain; explain users {born: 1797}"], "");
    assert_eq!(out.matches("fetch where {\"born\":1797}\n└─ scan _id forward\n").count(), 2, "{out}");
}

#[test]
fn queries_go_to_the_node_as_they_were_typed() {
    let node = shop();
    let input = "use shop\nSELECT * FROM users\ndb.users.find({\"born\": 1815})\n\
        SELECT a,\n  'x; y'\nFROM b; sql FIND IN c\ncount users\nEXPLAIN select 1";
    let (code, out, _) = run(&node, &["--keep-going"], input);
    assert_eq!(code, 1, "a node in memory knows little SQL");
    assert!(
        out.contains("│ mary ┆ 1797 │") && out.contains("{\"_id\":\"ada\",\"born\":1815}\n(1 document)\n"),
        "{out}"
    );
    assert!(out.ends_with("2 documents\n"), "{out}");
    let wanted = [
        "SELECT * FROM users",
        "db.users.find({\"born\": 1815})",
        "SELECT a,\n  'x; y'\nFROM b",
        "FIND IN c",
        "EXPLAIN select 1",
    ];
    assert_eq!(commands(&node), wanted);
}

#[test]
fn what_is_wrong_is_shown_with_its_place() {
    let node = shop();
    let (_, _, err) = run(&node, &["-c", "use shop; find users {born: x}"], "");
    assert!(
        err.starts_with("error: the filter is not valid JSON: expected value\n  {\"born\": x}\n           ^\n"),
        "{err}"
    );
    let (_, _, err) = run(&node, &["-c", "use shop; select nothing"], "");
    assert!(err.contains("(bad_request)\n  select nothing\n  ^\n"), "{err}");
    let (_, _, err) = run(&node, &["--format", "json", "-c", "use shop; select nothing"], "");
    assert_eq!(serde_json::from_str::<Value>(&err).unwrap()["error"]["column"], 1);
}

#[test]
fn indexes_are_made_listed_and_dropped() {
    let node = shop();
    let all = "use shop; create index users city,born:desc; create index users email --unique --name mail --expire 60; \
        show indexes users; drop index users mail";
    let (code, out, err) = run(&node, &["-c", all], "");
    assert!(code == 0 && !has_remark(&err), "{err}");
    assert!(out.contains("│ city,born ┆ city,born:desc ┆"), "{out}");
    assert!(out.contains("│ mail      ┆ email          ┆ unique, expires after 60 s ┆"), "{out}");
    let (_, out, _) = run(&node, &["--format", "json", "-c", "use shop; show indexes users"], "");
    let left: Value = serde_json::from_str(out.lines().last().unwrap()).unwrap();
    assert_eq!((left.as_array().unwrap().len(), &left[0]["keys"]), (1, &json!([["city", 1], ["born", -1]])));
}

#[test]
fn pipelines_make_rows() {
    let node = shop();
    let (_, out, err) = run(&node, &["-c", "use shop; aggregate users [{$match: {born: 1815}}, {$count: 'n'}]"], "");
    assert_eq!((out.as_str(), err.as_str()), ("┌───┐\n│ n │\n╞═══╡\n│ 1 │\n└───┘\n(1 row)\n", ""));
}
