//! Types every example of `help` into the shell.
#![cfg(unix)]

use expectrl::Expect;
use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, eventually, free_ports, member_config};
use crate::person::Person;

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/commands/help/examples.txt");
const PASSWORD: &str = "example-password";
const ENVIRONMENT: &[(&str, &str)] = &[("JETTRA_NEW_PASSWORD", PASSWORD), ("VISUAL", "true")];

#[tokio::test(flavor = "multi_thread")]
async fn every_example_of_the_help_runs() {
    let mut cluster =
        Cluster::start_each_with(3, || json!({"MongoPort": free_ports(1), "MongoReplicaSet": "rs"})).await;
    cluster.add("node4", member_config("node4", false)).start().await;
    let node = &cluster.nodes[0];

    let mut person = Person::at_prompt(&node.url(), ENVIRONMENT);
    person.runs("create db shop --model bson; use shop; insert customers {_id: 'ada', name: 'Ada'}");
    let order = |n| json!({"customer": "ada", "status": "open", "total": n, "shipTo": {"city": "Oslo"}});
    node.post("/api/docs?db=shop&col=orders", (0..20).map(order).collect::<Value>()).await.ok();
    std::fs::write(person.directory.path().join("nightly.jettra"), "count orders").unwrap();

    // The examples have addresses, times and generated names that differ here.
    let revision = node.get("/api/cluster").await.ok()["appliedIndex"].clone();
    let mut actual = vec![
        ("http://localhost:8080", node.url()),
        ("http://localhost:8083", cluster.nodes[3].peer_url()),
        ("at=10m", format!("at={revision}")),
    ];

    let mut failures = Vec::new();
    let examples = std::fs::read_to_string(EXAMPLES).unwrap();
    for example in examples.lines().filter(|line| line.starts_with(char::is_alphabetic)) {
        let example = example.split(" // ").next().unwrap();
        let input = actual.iter().fold(example.to_owned(), |input, (shown, actual)| input.replace(shown, actual));
        let output = run(&mut person, node, &input).await;
        if output.contains("error: ") {
            eprintln!("> {input}\n{output}");
            failures.push(input);
        }

        let word = |part: &str| output.split([' ', ':', ',']).find(|word| word.contains(part)).unwrap().to_owned();
        match example {
            "history orders o1" => actual.push(("1767225600000_42", word("_"))),
            "backup shop" => actual.push(("shop_20260101120000.zip", word(".zip"))),
            _ => {}
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

async fn run(person: &mut Person, node: &Node, input: &str) -> String {
    match input.split(' ').collect::<Vec<_>>()[..] {
        ["watch" | "tail", collection, ..] => follow(person, node, input, collection).await,
        ["show", "changes", ..] => follow(person, node, input, "orders").await,
        ["repeat", "federated", ..] => {
            person.types(&format!("{input}\r"));
            person.sees("LEADER");
            person.interrupts()
        }
        ["exit"] => {
            person.types("exit\r");
            person.session.expect(expectrl::Eof).unwrap();
            *person = Person::at_prompt(&node.url(), ENVIRONMENT);
            person.runs("use shop")
        }
        ["login", _] | ["change", "password", ..] => {
            person.types(&format!("{input}\r"));
            person.sees("Password for ");
            person.types(&format!("{PASSWORD}\r"));
            person.waits_for_prompt()
        }
        // The cluster rejects a change of its members until the previous one has settled.
        ["cluster", ..] | ["rs.stepDown()"] => {
            eventually(LIMIT, input, async || {
                let output = person.runs(&format!("{input} --yes"));
                if output.contains("error: ") { Err(output) } else { Ok(output) }
            })
            .await
        }
        _ => person.runs(&format!("{input} --yes")),
    }
}

/// Runs a command that prints new documents until Ctrl-C.
async fn follow(person: &mut Person, node: &Node, input: &str, collection: &str) -> String {
    person.types(&format!("{input}\r"));
    eventually(LIMIT, input, async || {
        node.post(&format!("/api/doc?db=shop&col={collection}"), json!({"status": "open", "followed": true}))
            .await
            .ok();
        if person.session.is_matched("followed").unwrap() { Ok(()) } else { Err("no output".into()) }
    })
    .await;
    person.interrupts()
}
