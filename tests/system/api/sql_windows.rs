//! SQL's `OVER` with indexes and transactions, in both value models.

use super::collections::{DATABASES, begin, insert, query, run_all, start};
use crate::requests::run;

#[tokio::test(flavor = "multi_thread")]
async fn an_index_narrows_the_rows_of_a_window_but_a_limit_does_not() {
    let select = "SELECT SUM(n) OVER (ORDER BY n DESC) AS n FROM c WHERE g = 1 ORDER BY c.n LIMIT 2";

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..12).await;
        run_all(&node, db, &["CREATE INDEX ON c (g, n)"]).await;
        assert_eq!(query(&node, db, select).await, [22, 21]);

        let report = run(&node, db, "EXPLAIN SELECT RANK() OVER (ORDER BY -n) FROM c WHERE g = 1 LIMIT 1").await.ok();
        assert_eq!(report["documentsExamined"], 4);
        assert_eq!(report["sortInMemory"], true);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_conflicts_with_a_change_to_a_partition_key() {
    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..3).await;
        let (inside, commit) = begin(&node, db).await;
        assert_eq!(query(&node, &inside, "SELECT COUNT(*) OVER (PARTITION BY g) AS n FROM c LIMIT 1").await, [1]);
        run_all(&node, &inside, &["db.other.insertOne({})"]).await;

        run_all(&node, db, &["UPDATE c SET g = 0 WHERE n = 2"]).await;
        assert_eq!(node.post(&commit, "").await.status, 409);
    }
}
