use serde_json::json;

use super::{MODELS, User, node_with_both_models};
use crate::common::{Cluster, Node};
use crate::person::Person;

#[tokio::test(flavor = "multi_thread")]
async fn an_atomic_script_writes_and_prints_everything_or_nothing() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        let run = async |rest: &str| {
            user.write("rest", &format!("count c\n{rest}"));
            user.run(&["--atomic", "--db", model, "--arg", "a", "1", "-c", "insert c {}", "-f", "rest"]).await
        };

        for statement in [
            "create index c n",
            "CREATE INDEX ON c (n)",
            "db.c.drop()",
            "db.getSiblingDB('other').dropDatabase()",
            "aggregate c [{$out: 'd'}]",
            "db.c.aggregate([{'$merge': 'd'}])",
            "import f.json c",
            "commit",
            "watch c",
            "insrt c {}",
            "get c $undefined",
        ] {
            let ended = run(statement).await.fails(1, "nothing was run").fails(1, "in rest, line 2");
            assert!(!ended.err.contains("Saved"), "{statement}: {ended:?}");
        }
        run("insert c {").await.fails(1, "is not closed");
        assert_eq!(run("get c missing").await.fails(5, "in rest, line 2").out, "");
        assert_eq!(user.value(model, "count c").await, "0");

        assert_eq!(run("insert c {}; count c").await.ok(), "{\"count\":1}\n{\"count\":2}\n");
        assert_eq!(user.value(model, "count c").await, "2");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicting_scripts_run_again_and_print_once() {
    let cluster = Cluster::start(3).await;
    let user = User::of_cluster(&cluster);
    user.value("d", "insert c {_id: 'a', n: 0}").await;

    let script = "SELECT n FROM c WHERE _id = 'a'; UPDATE c SET n = n + 1 WHERE _id = 'a'";
    let arguments = ["--atomic", "--db", "d", "--format", "value", "-c", script];
    let running: Vec<_> = (0..8).map(|_| user.shell(&arguments)).collect();

    let mut read = Vec::new();
    for shell in running {
        read.push(shell.end().await.ok());
    }
    read.sort();
    assert_eq!(read.concat(), "0\n1\n2\n3\n4\n5\n6\n7\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn leaving_the_prompt_rolls_back() {
    let node = Node::standalone(json!({})).await;
    for exit in ["exit\r", "\u{4}"] {
        let mut person = Person::at_prompt(&node.url(), &[]);
        person.runs("use d; begin; insert c {}");
        node.wait_for_metric("jettra_transactions", 1).await;

        person.types(exit);
        person.sees("the open transaction was rolled back");
        node.wait_for_metric("jettra_transactions", 0).await;
    }
}
