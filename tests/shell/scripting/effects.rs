//! The notes about confirmations without an effect, and `--must-find`.

use serde_json::json;

use super::{Ended, MODELS, User, node_with_both_models};
use crate::common::{Cluster, Node};
use crate::person::Person;

const HEX: &str = "65a000000000000000000001";

fn notes(ended: &Ended) -> Vec<&str> {
    assert_eq!(ended.code, 0, "{ended:?}");
    ended.err.lines().filter_map(|line| line.strip_prefix("note: ")).collect()
}

#[track_caller]
fn assert_note(ended: &Ended, expected: &str) {
    assert!(matches!(notes(ended)[..], [note] if note.contains(expected)), "expected {expected:?}: {ended:?}");
}

/// Runs a command twice. Only the second run has no effect. It has the same JSON, and a note.
async fn assert_second_run_is_void(user: &User, database: &str, command: &str, note: &str) {
    let arguments = ["--format", "json", "--db", database, "-c", command];
    let first = user.run(&arguments).await;
    assert_eq!(notes(&first), [""; 0], "{command}");

    let second = user.run(&arguments).await;
    assert_note(&second, note);
    assert_eq!(first.out, second.out);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_an_effect_gets_a_note() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        user.value(model, "insert c {_id: 'a'}; create col e; create col f").await;

        for (command, note) in [
            ("create db new", "database \"new\" already exists"),
            ("create col d", "already exists"),
            ("db.createCollection('g')", "already exists"),
            ("db.createView('v', 'c', [])", "already exists"),
            ("create index c n", "already has this index"),
            ("CREATE INDEX by_m ON c (m)", "already has this index"),
            ("db.c.createIndex({k: 1})", "already has this index"),
        ] {
            assert_second_run_is_void(&user, model, command, note).await;
        }

        for (command, note) in [
            ("delete c a", "document a of c does not exist"),
            ("drop index c n", "has no index \"n\""),
            ("drop col v", "does not exist"),
            ("db.e.drop()", "does not exist"),
            ("db.getCollection('f').drop()", "does not exist"),
            ("db.getSiblingDB('new').dropDatabase()", "database \"new\" does not exist"),
        ] {
            assert_second_run_is_void(&user, model, command, note).await;
            let required = user.run(&["--must-find", "--db", model, "-c", command]).await;
            assert_eq!(required.fails(5, note).out, "");

            let void = user.run(&["--db", model, "-c", command]).await;
            assert!(void.err.lines().all(|line| line.starts_with("note: ")), "no confirmation: {void:?}");
        }

        let run = async |commands: &str| user.run(&["--db", model, "-c", commands]).await;
        assert_note(&run("drop db bsno").await, "did you mean \"bson\"?");
        assert_eq!(run("create col d").await.err.lines().count(), 1, "the note replaces the confirmation");
        run("insert c {_id: 'x'}").await.ok();

        let delete = |id: &str| json!({"op": "delete", "db": model, "col": "c", "id": id});
        let batch = format!("batch {}", json!([delete("x"), delete("a"), delete("never")]));
        assert_note(&run(&batch).await, "2 deletes found no document, starting with that of a");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_note_about_a_delete_names_its_likely_cause() {
    let (_node, user) = node_with_both_models().await;
    user.value("bson", &format!("insert c [{{_id: ObjectId('{HEX}')}}, {{_id: 5}}, {{_id: '6'}}]")).await;
    let delete = async |options: &[&str]| user.run(&[options, &["--db", "bson", "-c", "delete c $id"]].concat()).await;

    assert_note(&delete(&["--arg", "id", HEX]).await, "ObjectId($id) would match");
    assert_note(&delete(&["--arg", "id", "5"]).await, "the number 5, passed with --argjson, would match");
    assert_note(&delete(&["--argjson", "id", "6"]).await, "the string '\"6\"' would match");
    delete(&[]).await.fails(1, "$id is not defined");
    assert_note(&user.run(&["--db", "bsno", "-c", "delete c a"]).await, "did you mean the database \"bson\"?");
    assert_eq!(user.value("bson", "count c").await, "3");
}

#[tokio::test(flavor = "multi_thread")]
async fn must_find_fails_exactly_the_writes_that_find_nothing() {
    let (_node, user) = node_with_both_models().await;
    for model in MODELS {
        let run = async |commands: &str| user.run(&["--must-find", "--db", model, "-c", commands]).await;

        for statement in [
            "UPDATE c SET m = 1 WHERE n = 1",
            "DELETE FROM c WHERE n = 1",
            "DELETE FROM c WHERE n = 1 RETURNING n",
            "db.c.updateOne({n: 1}, {$set: {n: 1}})",
            "db.c.deleteMany({n: 1})",
            "db.c.findOneAndDelete({n: 1})",
            "db.c.findOneAndUpdate({n: 1}, {$set: {upsert: true}})",
            "db.c.bulkWrite([{deleteOne: {filter: {n: 1}}}])",
        ] {
            run(&format!("update c a {{n: 1}}; {statement}; update c a {{n: 2}}")).await.ok();
            run(statement).await.fails(5, "no document matches");
        }
        run("DROP INDEX i ON c").await.fails(5, "no index");
        run("db.c.dropIndexes(['i'])").await.fails(5, "index");
        run("db.dropUser('nobody')").await.fails(5, "nobody");

        for statement in [
            "SELECT * FROM c WHERE n = 9",
            "db.c.findOne({n: 9})",
            "db.c.countDocuments({n: 9})",
            "db.c.aggregate([{$match: {n: 9}}, {$merge: 'merged'}])",
            "DROP INDEX IF EXISTS i ON c",
            "create col c",
            "db.c.updateOne({n: 3}, {$set: {m: 1}}, {upsert: true})",
            "db.c.findOneAndUpdate({n: 4}, {$set: {m: 1}}, {upsert: true})",
            "begin; insert c {_id: 'own'}; delete c own; commit",
        ] {
            run(statement).await.ok();
        }

        let atomic = ["--must-find", "--atomic", "--db", model, "-c", "delete c a; delete c a"];
        user.run(&atomic).await.fails(5, "nothing was written");
        assert_eq!(user.value(model, "count c {_id: 'a'}").await, "1");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn exactly_one_of_several_concurrent_deletes_finds_the_document() {
    let (_node, user) = node_with_both_models().await;
    for options in [&[][..], &["--atomic"][..]] {
        let arguments = [options, &["--must-find", "--db", "json", "-c", "delete jobs x"]].concat();
        for _ in 0..5 {
            user.value("json", "insert jobs {_id: 'x'}").await;
            let delete = || user.run(&arguments);
            let ended: [Ended; 4] = tokio::join!(delete(), delete(), delete(), delete()).into();

            let mut codes = ended.each_ref().map(|ended| ended.code);
            codes.sort_unstable();
            assert_eq!(codes, [0, 5, 5, 5], "{ended:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_does_not_make_a_transaction_conflict() {
    let (_node, user) = node_with_both_models().await;
    let mut shell = user.shell(&["--format", "value", "--db", "json"]);
    shell.send("begin; delete c a; count other;\n").await;
    assert_eq!(shell.line().await, "0");

    user.value("json", "insert c {_id: 'a'}").await;
    shell.send("commit\n").await;
    assert!(notes(&shell.end().await)[0].contains("document a of c does not exist"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_roles_without_an_effect_gets_a_note() {
    let (node, user) = node_with_both_models().await;
    let eva = json!({"username": "eva", "password": "correct horse", "role": "reader", "allowed_dbs": ["json"]});
    node.post("/api/users", eva).await.ok();

    for (command, note) in [
        ("change user eva grant=readWrite@bson", "nothing was changed"),
        ("change user eva revoke=readWrite@bson", "nothing was revoked"),
        ("db.grantRolesToUser('eva', ['dbAdmin'])", "nothing was changed"),
        ("db.revokeRolesFromUser('eva', ['dbAdmin'])", "nothing was revoked"),
    ] {
        assert_second_run_is_void(&user, "bson", command, note).await;
    }
    user.run(&["--must-find", "-c", "change user eva revoke=backup"]).await.fails(5, "no such role");
    user.run(&["--arg", "db", "*", "-c", "change user eva dbs=$db"]).await.fails(1, "wildcard");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_a_node_down_gives_the_same_notes() {
    let mut cluster = Cluster::start(3).await;
    let user = User::of_cluster(&cluster);

    assert_second_run_is_void(&user, "d", "cluster pause node3", "node3 was already paused").await;
    assert_second_run_is_void(&user, "d", "cluster resume node3", "node3 was not paused").await;
    assert_note(&user.run(&["-c", "cluster promote node2"]).await, "already a voter");

    cluster.nodes[2].kill();
    user.value("d", "insert c {_id: 'a'}").await;
    assert_second_run_is_void(&user, "d", "delete c a", "does not exist").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_never_began_was_not_applied() {
    // A connection to this listener opens, but gets no response.
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let user = User::at(format!("http://{}", frozen.local_addr().unwrap()));

    let atomic = ["--atomic", "--timeout", "1", "--db", "d", "-c", "insert c {}"];
    assert!(!user.run(&atomic).await.fails(7, "no response").err.contains("may or may not"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_prompt_accepts_db() {
    let node = Node::standalone(json!({})).await;
    let mut person = Person::at_prompt(&node.url(), &[]);
    assert!(person.runs("db").contains("no database is selected"));

    person.runs("create db shop; use shop");
    let output = person.runs("db");
    assert!(output.lines().any(|line| line.trim() == "shop"), "{output}");

    let user = User::at(node.url());
    assert_eq!(user.value("shop", "insert c {db: 1}\nSELECT\ndb\nFROM c\ndb\n.c.countDocuments()").await, "1\n1");
}
