//! Runs queries through the shell against real nodes.

use crate::common::{Cluster, Node, activity, contention, process, shell_program};
use serde_json::json;

use crate::program::{self, finish, has_remark, interleaved_shell};

/// Runs `commands` in the database `shop`, and returns the exit code, stdout and stderr.
pub async fn run(node: &Node, commands: &str) -> (i32, String, String) {
    finish(process::async_command(shell_program()).args(arguments(node, commands))).await
}

/// Asserts that all `commands` succeed without a note, and returns their results and confirmations.
pub async fn printed(node: &Node, commands: &str) -> String {
    let mut shell = interleaved_shell();
    shell.args(arguments(node, commands));

    let (code, printed, _) = tokio::task::spawn_blocking(move || program::run(&mut shell)).await.unwrap();
    assert!(code == 0 && !has_remark(&printed), "{commands}: {printed}");
    printed
}

fn arguments(node: &Node, commands: &str) -> [String; 8] {
    [node.url().as_str(), "--db", "shop", "--format", "table", "--keep-going", "-c", commands].map(str::to_owned)
}

const FILL: &str = "
    INSERT INTO users (_id, name, born) VALUES ('ada', 'Ada', 1815), ('mary', 'Mary', 1797)
    db.orders.insertMany([{_id: 'o1', of: 'ada', total: 12.50}, {_id: 'o2', of: 'ada', total: 18}, {_id: 'o3', of: 'mary'}])
";

#[tokio::test(flavor = "multi_thread")]
async fn every_language_is_understood_on_every_node() {
    let cluster = Cluster::start(3).await;
    let filled = printed(&cluster.nodes[1], FILL).await;
    assert!(
        filled.starts_with("Saved 2 documents at revision ") && filled.contains("\nSaved 3 documents "),
        "{filled}"
    );
    for node in &cluster.nodes {
        let sql = "SELECT u.name, SUM(o.total) AS sum\nFROM orders o\n  JOIN users u ON o.of = u._id\nGROUP BY u.name\nORDER BY u.name;";
        let wanted = "
┌──────┬───────┐
│ name ┆   sum │
╞══════╪═══════╡
│ Ada  ┆ 30.50 │
│ Mary ┆  null │
└──────┴───────┘
(2 rows)
";
        assert_eq!(printed(node, sql).await, wanted.trim_start());
        let ada = "{\"_id\":\"ada\",\"name\":\"Ada\",\"born\":1815}\n(1 document)\n";
        for query in [
            "FIND IN users WHERE name = \"Ada\"",
            "db.users.find({born: {$gt: 1800}}).sort({born: 1})",
            "find users {born: {$gt: 1800}} --sort born:desc --limit 1",
            "find users {name: 'Ada'}",
        ] {
            assert_eq!(printed(node, query).await, ada, "{query}");
        }
        assert!(printed(node, "aggregate orders [{$sortByCount: '$of'}]").await.contains("│ ada  ┆     2 │"));
        assert_eq!(
            printed(node, "db.users.countDocuments({}); db.users.findOne({_id: 'x'})").await,
            "2\n(no document)\n"
        );
    }
    let changed = "UPDATE users SET born = born + 1 WHERE _id = 'ada'; db.orders.deleteMany({of: 'ada'}); count orders";
    assert_eq!(printed(&cluster.nodes[2], changed).await, "1 document updated\n2 documents deleted\n1 document\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_wrong_is_pointed_at() {
    let node = Node::standalone(json!({})).await;
    for (typed, place) in [
        ("SELECT * FORM users", "  SELECT * FORM users\n           ^\n"),
        ("db.users.fnd({})", "  db.users.fnd({})\n           ^\n"),
        ("find users {a: 1, born: {$gtt: 1}}", "  {\"a\": 1, \"born\": {\"$gtt\": 1}}\n                    ^\n"),
        (
            "aggregate users [{$match: {}}, {$grup: {}}]",
            "  [{\"$match\": {}}, {\"$grup\": {}}]\n                    ^\n",
        ),
    ] {
        let (code, _, err) = run(&node, typed).await;
        assert!(code == 1 && err.contains(&format!("(bad_request)\n{place}")), "{typed}: {err}");
    }
    let (_, _, err) = run(&node, "DELETE FROM users").await;
    assert!(err.contains("WHERE TRUE"), "{err}");
}

#[tokio::test(flavor = "multi_thread")]
async fn indexes_are_made_explained_and_dropped() {
    let node = Node::standalone(json!({})).await;
    printed(&node, FILL).await;
    let made = "create index users born:desc,name --name age; CREATE INDEX ON orders (of); show indexes users";
    let out = printed(&node, made).await;
    assert!(out.starts_with("Created the index on born:desc,name\nIndex created on orders.of\n"), "{out}");
    assert!(out.contains("│ age  ┆ born:desc,name ┆      ┆ 2       ┆ ready │"), "{out}");
    for explain in [
        "explain users {born: 1815}",
        "find users {born: 1815} --explain",
        "explain SELECT * FROM users WHERE born = 1815",
        "explain db.users.deleteMany({born: 1815}) // slow?",
        "db.users.explain().findOneAndDelete({born: 1815})",
        "explain DELETE FROM users WHERE born = 1815",
        "explain db.users.find({born: 1815})",
    ] {
        let out = printed(&node, explain).await;
        assert!(out.contains("index age ") && out.contains("= 1815\n") && out.contains("│ age   ┆ yes  ┆ "), "{out}");
        assert!(out.lines().all(|line| line.chars().count() <= 80), "{out}");
    }
    let out = printed(&node, "explain users {born: 1815, _id: 'nobody'}").await;
    assert!(out.contains("\nRejected "), "{out}");
    let (code, _, err) = run(&node, "create index orders of --unique --name owner").await;
    assert!(code == 6 && err.contains("\"o1\", \"o2\"") && err.contains("(conflict)"), "{err}");
    let out =
        printed(&node, "show indexes orders; drop index orders owner; drop index orders of; show indexes orders").await;
    assert!(out.contains("owner failed: ") && out.contains("Deleted the index owner"), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_and_files_in_the_shell() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[1];
    let out = printed(node, "begin; insert users {_id: 'a', n: 1}; count users; commit; count users").await;
    assert_eq!(out, "Saved a in the transaction\n1 document\n1 document\n");
    let out = printed(node, "begin; db.users.deleteMany({}); count users; rollback; count users").await;
    assert!(out.ends_with("0 documents\n1 document\n"), "{out}");
    let (code, _, err) = run(node, "commit").await;
    assert!(code == 1 && err.contains("begin one with: begin"), "{err}");

    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| format!("'{}'", dir.path().join(name).display());
    std::fs::write(dir.path().join("in.csv"), "_id,n\nb,2\nc,3\n").unwrap();
    let files = format!(
        "import {} users; export users {} 'filter={{\"n\":1}}'; export users {}",
        path("in.csv"),
        path("one.ndjson"),
        path("all.json")
    );
    assert!(printed(node, &files).await.starts_with("Imported 2 documents\n"));
    assert_eq!(std::fs::read_to_string(dir.path().join("one.ndjson")).unwrap(), "{\"_id\":\"a\",\"n\":1}\n");
    let out = printed(node, "backup shop").await;
    let file = out.split(':').next().unwrap();
    let more = format!(
        "show backups; fetch backup {file} {0}; restore {0} copy; restore {file} shop; drop backup {file}",
        path("b.zip")
    );
    let out = printed(node, &more).await;
    assert!(
        out.contains(file) && out.contains("Restored copy with 3 documents\nRestored shop with 3 documents\n"),
        "{out}"
    );
    assert_eq!(node.get("/api/count?db=copy&col=users").await.ok()["count"], 3);
    let out = printed(node, "undo copy users at=0s as=again").await;
    assert!(out.starts_with("Restored 3 documents as again\n"), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_are_scheduled_in_the_shell() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[1];
    printed(node, "schedule backups 6h 2 continuous").await;
    assert_eq!(node.get("/api/backup/schedule").await.ok()["continuous"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_mongoexport_comes_in_and_goes_out_packed() {
    let node = &Node::standalone(serde_json::json!({})).await;
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    std::fs::write(path("in.json"), "{\"_id\":5}\n{\"n\":1,\"_id\":{\"$numberLong\":\"-6\"}}\n").unwrap();
    let (code, _, err) = run(node, &format!("import '{}' old", path("in.json"))).await;
    assert!(code == 0 && err.contains("_id is a number in 2 of the documents"), "{err}");
    for (ending, magic) in [("gz", [0x1f, 0x8b]), ("zst", [0x28, 0xb5])] {
        let file = path(&format!("out.ndjson.{ending}"));
        printed(node, &format!("export old '{file}'; import '{file}' {ending}")).await;
        assert_eq!(std::fs::read(file).unwrap()[..2], magic);
        let back = node.get(&format!("/api/query?db=shop&col={ending}")).await;
        assert_eq!(back.body, r#"[{"n":1,"_id":"-6"},{"_id":"5"}]"#);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_that_ends_in_a_transaction_has_failed() {
    let node = &Node::standalone(serde_json::json!({})).await;
    let (code, _, err) = run(node, "insert users {}; begin; insert users {_id: 'a'}").await;
    assert!(err.contains("Saved a in the transaction\n"), "{err}");
    assert!(code == 1 && err.contains("end it with: commit"), "{err}");
    assert_eq!(printed(node, "count users").await, "1 document\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_server_is_copied_by_its_address() {
    let old = Node::standalone(json!({})).await;
    printed(&old, FILL).await;
    printed(&old, "create index users name --unique; create db empty").await;
    let new = Cluster::start(3).await;
    let node = &new.nodes[1];
    assert_eq!(
        printed(node, &format!("import --from-url {}", old.url())).await,
        "shop/orders: 3 documents\nshop/users: 2 documents\nCopied 5 documents in 2 collections of 2 databases\n"
    );
    for collection in ["users", "orders"] {
        let all = format!("find {collection}");
        assert_eq!(printed(node, &all).await, printed(&old, &all).await);
    }
    assert!(printed(node, "show indexes users").await.contains("name"));
    let (code, _, err) = run(node, &format!("import --from-url {} shpo", old.url())).await;
    assert!(code == 1 && err.contains("no database \"shpo\""), "{err}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bson_database_takes_typed_ids() {
    let node = Node::standalone(json!({})).await;
    assert!(!printed(&node, "show dbs").await.contains("Model"));
    let listed = printed(&node, "create db shop --model bson; create db plain #comment\nshow dbs").await;
    assert!(listed.lines().any(|line| line.contains("shop") && line.contains("bson")), "{listed}");
    assert!(run(&node, "create db other --model xml").await.2.contains("expected json or bson"));

    let (hex, oid) = ("65a000000000000000000001", r#"{"$oid":"65a000000000000000000001"}"#);
    let write = format!(
        "update c ObjectId('{hex}') {{n: 1}}; patch c {{$oid: '{hex}'}} {{n: 2}}; update c 5 {{}}; update c '\"5\"' {{}}"
    );
    printed(&node, &write).await;
    let stored = json!([{"_id": 5}, {"_id": "5"}, {"_id": {"$oid": hex}, "n": 2}]);
    assert_eq!(node.get("/api/query?db=shop&col=c").await.ok(), stored);
    assert!(printed(&node, &format!("get c {oid}")).await.contains("\"n\": 2"));
    let deleted = printed(&node, &format!("delete c ObjectId(\"{hex}\"); delete c 5; find c")).await;
    assert!(deleted.starts_with(&format!("Deleted ObjectId('{hex}')\nDeleted 5\n")), "{deleted}");
    assert!(deleted.contains("│ \"5\" │") && deleted.ends_with("(1 document)\n"), "{deleted}");

    printed(&node, "use plain; update c ObjectId('a') {}").await;
    assert_eq!(node.get("/api/query?db=plain&col=c").await.ok(), json!([{"_id": "ObjectId('a')"}]));
}

#[tokio::test(flavor = "multi_thread")]
async fn find_and_modify_prints_a_document_and_a_bulk_write_its_counts() {
    let node = Node::standalone(json!({})).await;
    let bulk =
        "db.c.bulkWrite([{insertOne: {document: {_id: 'a', message: 'hi'}}}, {deleteOne: {filter: {_id: 'b'}}}])";
    assert_eq!(printed(&node, bulk).await, "1 inserted, 0 matched, 0 modified, 0 deleted, 0 upserted\n");
    let update = "db.c.findOneAndUpdate({}, {$set: {message: 'bye'}}, {projection: {_id: 0}, returnDocument: 'after'})";
    assert_eq!(printed(&node, update).await, "{\n  \"message\": \"bye\"\n}\n");
    let deleted = printed(&node, "db.c.findOneAndDelete({}); db.c.findOneAndDelete({})").await;
    assert_eq!(deleted, "{\n  \"_id\": \"a\",\n  \"message\": \"bye\"\n}\n(no document)\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_are_erased_by_their_typed_ids() {
    let node = Node::standalone(json!({})).await;
    let id = "0123456789abcdef01234567";
    node.post("/api/dbs", json!({"name": "typed", "model": "bson"})).await.ok();
    node.post("/api/docs?db=typed&col=people", json!([{"_id": {"$oid": id}}, {"_id": 5}, {"_id": "5"}])).await.ok();

    let output = printed(&node, &format!("erase documents typed people ObjectId({id}) 5 5 absent")).await;
    assert!(output.contains("Erased 2 of 3 documents"), "{output}");
    assert_eq!(node.get("/api/query?db=typed&col=people").await.ok(), json!([{"_id": "5"}]));
    assert!(printed(&node, r#"erase documents typed people '"5"'"#).await.contains("Erased 1 of 1"));
    assert_eq!(node.get("/api/query?db=typed&col=people").await.ok(), json!([]));
    assert!(run(&node, "erase documents typed people").await.2.contains("erase documents <db>"));
}

#[tokio::test(flavor = "multi_thread")]
async fn history_is_measured_limited_and_purged() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=items", "{}").await.ok();
    let script = "set retention items versions=3 age=120s\nshow storage\npurge history shop items\ncluster status";
    let output = printed(&node, script).await;
    for part in ["versions=3 age=2m", "History bytes", "DataDir/log", "Oldest restorable time"] {
        assert!(output.contains(part), "{part}: {output}");
    }
    assert!(run(&node, "set retention items age=5").await.2.contains("invalid limit"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_resume_point_follows_the_last_lost_version() {
    let node = Node::standalone(json!({})).await;
    let rev = node.put("/api/doc?db=shop&col=items&id=a", "{}").await.ok()["rev"].clone();
    node.put("/api/doc?db=shop&col=items&id=a", json!({ "n": 1 })).await.ok();

    let output = printed(&node, "set retention items versions=0\nshow resume point shop items").await;
    assert!(output.contains(&format!("resumes after position {rev},")), "{output}");
    assert!(run(&node, "show resume point a b c").await.2.contains("show resume point [db] [col]"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nearly_reached_limit_is_a_note_and_keeps_the_exit_code_of_the_doctor() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=items", "{}").await.ok();
    node.put("/api/cluster/settings", json!({ "maxDatabases": 1 })).await.ok();

    let (code, output, notes) = run(&node, "cluster doctor").await;
    assert!(notes.contains("1 of 1") && notes.contains("maxDatabases"), "{notes}");
    assert_eq!(code, 0, "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_query_is_listed_killed_and_given_an_index() {
    let node = Node::standalone(json!({})).await;
    activity::fill(&node).await;
    let ((code, _, error), id) = tokio::join!(run(&node, activity::ENDLESS_SQL), async {
        activity::entry(&node, "/api/operations", "operations", |listed| {
            listed["documentsExamined"].as_u64() > Some(8)
        })
        .await;
        let id = activity::operation(&node, "select", "running").await;
        assert!(printed(&node, "show operations shop").await.contains(&id));
        assert_eq!(printed(&node, &format!("kill {id}")).await, format!("Killing operation {id}\n"));
        id
    });
    assert!(code == 1 && error.contains("was killed"), "{error}");
    activity::slow_query(&node, |slow| slow["killed"] == 1).await;
    let output = printed(&node, &format!("kill {id}\nshow slow queries\ncreate index items k\nshow usage")).await;
    for part in ["is not running", "1 killed", "index on items (k)", "unused"] {
        assert!(output.contains(part), "{part}: {output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_and_restore_skip_collections_and_print_their_warning() {
    let node = Node::standalone(json!({})).await;
    for (db, col) in [("shop", "a"), ("app", "a"), ("app", "b"), ("app", "c")] {
        node.post(&format!("/api/doc?db={db}&col={col}"), "{}").await.ok();
    }
    let user = json!({ "username": "eva", "password": "long enough", "role": "owner", "allowed_dbs": ["app"] });
    node.post("/api/users", user).await.ok();
    let backup = node.post("/api/backup?db=app", "").await.ok();
    node.delete("/api/dbs?name=app").await.ok();

    for command in [
        format!("undo app at={} as=app skip=a,b", backup["rev"]),
        format!("restore {} app skip=a,b", backup["file"].as_str().unwrap()),
    ] {
        let (code, out, err) = run(&node, &command).await;
        assert!(code == 0 && err.contains("1 document") && err.contains("access of eva"), "{out}{err}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicts_are_listed_by_collection() {
    let node = Node::standalone(json!({})).await;
    contention::create_items(&node).await;
    contention::fail_transaction(&node).await;

    let output = printed(&node, "show contention shop").await;
    assert!(output.contains("shop/items") && output.contains("transaction {"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn writers_are_listed_by_database() {
    let node = Node::standalone(json!({})).await;
    contention::create_items(&node).await;
    node.post("/api/doc?db=blog&col=posts", json!({"_id": "a"})).await.ok();

    let all = printed(&node, "show writers").await;
    assert!(all.contains("Capacity") && all.contains("shop") && all.contains("blog"), "{all}");
    let one = printed(&node, "show writers blog").await;
    assert!(one.contains("blog") && !one.contains("shop"), "{one}");
}
