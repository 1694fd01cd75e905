//! `$setWindowFields` with indexes, views and transactions, in both value models.

use super::collections::{DATABASES, begin, insert, query, run_all, start};
use crate::requests::run;

const RUNNING_SUM: &str = "output: {n: {$sum: '$n', window: {documents: ['unbounded', 1]}}}";

#[tokio::test(flavor = "multi_thread")]
async fn an_index_gives_a_window_its_order_without_changing_the_result() {
    let all = format!("db.c.aggregate([{{$setWindowFields: {{sortBy: {{g: -1}}, {RUNNING_SUM}}}}}])");
    let first = all.replace("}])", "}, {$limit: 3}]).explain()");

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..300).await;
        let expected = query(&node, db, &all).await;
        assert_eq!(expected[299], (0..300).sum::<u64>());
        assert_eq!(run(&node, db, &first).await.ok()["sortInMemory"], true);

        run_all(&node, db, &["db.c.createIndex({g: -1})"]).await;
        assert_eq!(query(&node, db, &all).await, expected);
        let report = run(&node, db, &first).await.ok();
        assert_eq!(report["sortInMemory"], false);
        assert!(report["documentsExamined"].as_u64().unwrap() < 50, "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_on_a_view_skips_other_partitions_but_no_rows_of_its_own() {
    let stage = format!("{{$setWindowFields: {{partitionBy: '$g', sortBy: {{n: 1}}, {RUNNING_SUM}}}}}");
    let find = "db.totals.find({g: 1, n: {$gt: 5}})";

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..12).await;
        run_all(&node, db, &["db.c.createIndex({g: 1})", &format!("db.createView('totals', 'c', [{stage}])")]).await;

        assert_eq!(query(&node, db, find).await, [12, 22, 22]);
        assert_eq!(run(&node, db, &format!("{find}.explain()")).await.ok()["documentsExamined"], 4);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_conflicts_with_a_change_to_the_argument_of_a_window() {
    let read = "db.c.aggregate([{$setWindowFields: {output: {n: {$sum: '$g'}}}}, {$project: {n: 1}}, {$limit: 1}])";

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..3).await;
        let (inside, commit) = begin(&node, db).await;
        assert_eq!(query(&node, &inside, read).await, [3]);
        run_all(&node, &inside, &["db.other.insertOne({})"]).await;

        run_all(&node, db, &["db.c.updateOne({n: 2}, {$inc: {g: 1}})"]).await;
        assert_eq!(node.post(&commit, "").await.status, 409);
    }
}
