//! `INSERT … SELECT`.

use futures_util::future::join_all;
use serde_json::json;

use super::assert_fails;
use crate::api::collections::{DATABASES, begin, insert, query, run_all, start};
use crate::common::{Answer, Cluster, Node};
use crate::requests::run;

const COUNT: &str = "SELECT COUNT(*) AS n FROM d";

async fn keyed(node: &Node, db: &str, key: &str, statement: &str) -> Answer {
    let request = node.request("POST", &format!("/api/command?db={db}"));
    let request = request.header("Idempotency-Key", format!("{}-{key}", db.replace(['&', '='], "-")));
    node.send(request.body(json!({ "command": statement }).to_string())).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_become_documents_by_position_or_by_name() {
    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..3).await;
        let response =
            run(&node, db, "INSERT INTO d (_id, a.x, a.y, z) SELECT 'a', n, n, gone FROM c WHERE n = 2 RETURNING *")
                .await;
        assert_eq!(response.ok(), json!([{ "_id": "a", "a": { "x": 2, "y": 2 }, "z": null }]));
        assert_eq!(response.header("x-jettra-warning"), None);

        run_all(&node, db, &["EXPLAIN INSERT INTO e SELECT * FROM c", "INSERT INTO e SELECT * FROM c"]).await;
        assert_eq!(run(&node, db, "SELECT * FROM e").await.ok(), run(&node, db, "SELECT * FROM c").await.ok());

        run_all(&node, db, &["REPLACE INTO e SELECT _id, n + 1 AS n FROM e", "INSERT INTO e (n) SELECT 10 * n FROM e"])
            .await;
        assert_eq!(query(&node, db, "SELECT n FROM e ORDER BY n").await, [1, 2, 3, 10, 20, 30]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_statement_inserts_nothing() {
    let cases = [
        ("(_id) SELECT 'g' || g FROM c", "conflict", ""),
        ("(n) SELECT 1 / (n - 3) FROM c ORDER BY c.n", "bad_request", "division by 0"),
        ("(n) SELECT n FROM c RETURNING 1 / n", "bad_request", "division by 0"),
        ("(n) SELECT n, g FROM c", "bad_request", "2 columns for 1 names"),
        ("(n) SELECT * FROM c", "bad_request", "name the columns"),
        ("(n) SELECT i FROM GENERATE_SERIES(0, 10000) i", "too_large", "10000 documents"),
        ("(s) SELECT REPEAT('x', 300000) FROM c", "too_large", "split it"),
    ];

    let node = Node::standalone(json!({ "MaxBodyBytes": 1 << 20 })).await;
    insert(&node, "plain", 0..4).await;
    for target in ["plain", &begin(&node, "plain").await.0] {
        for (rest, code, phrase) in cases {
            assert_fails(&run(&node, target, &format!("INSERT INTO d {rest}")).await, code, phrase);
            assert_eq!(query(&node, target, COUNT).await, [0], "{rest}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_the_first_result_whatever_the_query_returns_now() {
    const SOME: &str = "INSERT INTO d (n) SELECT 6 / n FROM c";
    const NONE: &str = "INSERT INTO d (n) SELECT n FROM c WHERE n = 0";
    const RETURNING: &str = "INSERT INTO d (n) SELECT MAX(n) FROM c RETURNING n";

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 1..3).await;
        for target in [&begin(&node, db).await.0, db] {
            let some = keyed(&node, target, "some", SOME).await.ok();
            let none = keyed(&node, target, "none", NONE).await.ok();
            keyed(&node, target, "rows", RETURNING).await.ok();
            run_all(&node, target, &["UPDATE c SET n = 0 WHERE TRUE"]).await;

            assert_eq!(keyed(&node, target, "some", SOME).await.ok(), some);
            assert_eq!(keyed(&node, target, "none", NONE).await.ok(), none);
            assert_eq!(keyed(&node, target, "rows", RETURNING).await.error("conflict")["applied"], true);
            assert_eq!(query(&node, target, "SELECT n FROM d ORDER BY n").await, [2, 3, 6]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_transactions_that_insert_a_missing_row_one_commits() {
    const INSERT: &str = "INSERT INTO d (n) SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM d WHERE n = 1)";

    let (node, _) = start().await;
    for db in DATABASES {
        let transactions = [begin(&node, db).await, begin(&node, db).await];
        for (inside, _) in &transactions {
            run_all(&node, inside, &[INSERT, INSERT]).await;
        }

        node.post(&transactions[0].1, "").await.ok();
        node.post(&transactions[1].1, "").await.error("conflict");
        assert_eq!(query(&node, db, COUNT).await, [1]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_clients_of_three_nodes_see_whole_inserts_at_one_revision() {
    const CLIENTS: usize = 32;
    // The incomplete batches, and the difference between two counts of the same collection.
    const CHECK: &str = "WITH batches AS (SELECT client, COUNT(*) AS size FROM d GROUP BY client) \
        SELECT COUNT(*) AS n FROM batches WHERE size <> 5 \
        UNION ALL SELECT COUNT(*) - (SELECT COUNT(*) FROM d) FROM c, d WHERE c.n = d.n";

    let cluster = Cluster::start(3).await;
    let node = |n: usize| &cluster.nodes[n % 3];
    node(0).post("/api/dbs", json!({ "name": "typed", "model": "bson" })).await.ok();

    for db in DATABASES {
        insert(node(0), db, 0..5).await;
        let client = |n: usize| async move {
            let statement = format!("INSERT INTO d (client, n) SELECT {n}, n FROM c");
            if n.is_multiple_of(2) {
                let key = n.to_string();
                let copies = join_all([n, n + 1].map(|n| keyed(node(n), db, &key, &statement))).await;
                assert_eq!(copies[0].ok(), copies[1].ok());
            } else {
                let (inside, commit) = begin(node(n), db).await;
                run_all(node(n + 1), &inside, &[&statement]).await;
                node(n).post(&commit, "").await.ok();
            }
            assert_eq!(query(node(n + 2), db, CHECK).await, [0, 0]);
        };

        join_all((0..CLIENTS).map(client)).await;
        assert_eq!(query(node(1), db, COUNT).await, [5 * CLIENTS as u64]);
    }
    cluster.digests_agree().await;
}
