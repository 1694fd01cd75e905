use jettra_client::testing::{FakeNode, Mishap};
use serde_json::{Value, json};

use super::{MODELS, User, node_with_both_models};
use crate::person::Person;

#[tokio::test(flavor = "multi_thread")]
async fn standard_output_has_only_results() {
    let (node, user) = node_with_both_models().await;
    for model in MODELS {
        let run = async |format: &str, commands: &str| {
            user.run(&["--format", format, "-c", &format!("use {model}; begin; {commands}; commit")]).await.ok()
        };
        assert_eq!(run("csv", "insert c {_id: 'a', n: 1, s: 'x\\ty'}; SELECT n FROM c").await, "n\n1\n");
        assert_eq!(run("json", "SELECT n FROM c").await, "[{\"n\":1}]\n");
        assert_eq!(run("ndjson", "UPDATE c SET n = 2 WHERE TRUE; count c").await, "{\"count\":1}\n");
        assert_eq!(run("csv", "db.c.countDocuments({})").await, "count\n1\n");
        assert_eq!(run("value", "count c; db.c.countDocuments({}); SELECT s FROM c").await, "1\n1\nx\ty\n");
        assert_eq!(run("value", "SELECT n, s, missing FROM c; db.c.distinct('_id')").await, "2\tx\\ty\t\na\n");

        for (empty, header) in [
            ("SELECT n, s AS \"=a,b\", n + 1 AS m FROM c WHERE n = 0", "n,\"'=a,b\",m\n"),
            ("WITH w AS (SELECT n FROM c) SELECT n AS x FROM w WHERE n = 0 UNION SELECT n FROM w WHERE n = 0", "x\n"),
            ("DELETE FROM c WHERE n = 0 RETURNING _id, n", "_id,n\n"),
            ("find c {n: 0} --fields n,s", "_id,n,s\n"),
            ("db.c.find({n: 0}, {_id: 0, n: 1})", "n\n"),
            ("SELECT * FROM c WHERE n = 0", ""),
        ] {
            assert_eq!(run("csv", empty).await, header, "{empty}");
        }
    }

    let many = json!(vec![json!({}); 150]).to_string();
    let found = user.run(&["--db", "json", "--argjson", "many", &many, "-c", "insert many $many; find many"]).await;
    assert_eq!(found.ok().lines().count(), 150);

    assert_eq!(user.run(&["-c", "show collections json"]).await.ok(), "\"c\"\n\"many\"\n");
    user.value("json", "insert _info {_id: 'r'}").await;
    assert_eq!(user.value("json", "show collections").await, "_info\nc\nmany");

    // A terminal gets tables, and neither a question nor pages.
    let commands = "SELECT _id FROM many; drop col many; count many";
    let screen = Person::sits_down(&[&node.url(), "--db", "json", "-c", commands]).sees("0 documents");
    assert!(screen.contains("│ _id") && screen.contains("(150 rows)"), "{screen}");
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_run_in_the_given_order_and_errors_name_their_line() {
    let (_node, user) = node_with_both_models().await;
    user.write("change", "insert c {_id: 'a'}\n\n# the next one fails\npatch c\n");
    let arguments = ["--db", "json", "-c", "begin", "-f", "change", "-c", "commit"];

    user.run(&arguments).await.fails(1, "note: in change, line 4\n");
    assert_eq!(user.value("json", "count c").await, "0");

    user.value("json", "insert c {_id: 'a'}").await;
    let ended = user.run(&["--format", "json", "-c", "use json", "-c", "count c\nget c b"]).await;
    let error: Value = serde_json::from_str(&ended.err).unwrap();
    assert_eq!(error["error"]["script"], json!({"file": "-c argument 2", "line": 2}));
}

#[tokio::test(flavor = "multi_thread")]
async fn exit_codes_distinguish_failures() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        user.value(model, "insert c {_id: 'a'}").await;
        for (command, code) in
            [("get c b", 5), ("patch c b {}", 5), ("INSERT INTO c (_id) VALUES ('a')", 6), ("SELECT FROM", 1)]
        {
            user.run(&["--db", model, "-c", command]).await.fails(code, "error: ");
        }
    }

    for (command, code, name) in [("insert c {}", 8, "outcome_unknown"), ("get c a", 7, "not_applied")] {
        let silent = FakeNode::start().unwrap();
        (0..100).for_each(|_| silent.next(Mishap::Silence));
        let user = User::at(silent.url());
        let arguments = ["--timeout", "1", "--format", "json", "--db", "d", "-c", command];
        user.run(&arguments).await.fails(code, &format!(r#""code":"{name}""#));
    }
}
