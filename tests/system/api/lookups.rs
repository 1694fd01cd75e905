//! Random numbers and views in the foreign side of a `$lookup`.

use super::collections::{DATABASES, begin, insert, query, run_all, start};

#[tokio::test(flavor = "multi_thread")]
async fn each_document_of_a_lookup_gets_its_own_draw() {
    const RANDOM: [&str; 9] = [
        "from: 'c', pipeline: [{$sample: {size: 1}}]",
        "from: 'c', localField: 'g', foreignField: 'g', pipeline: [{$sample: {size: 1}}]",
        "from: 'c', let: {g: '$g'}, pipeline: [{$match: {$expr: {$eq: ['$g', '$$g']}}}, {$sample: {size: 1}}]",
        "from: 'c', pipeline: [{$limit: 1}, {$set: {n: {$rand: {}}}}]",
        "from: 'c', pipeline: [{$match: {$expr: {$lt: [{$rand: {}}, 0.5]}}}]",
        "from: 'c', pipeline: [{$facet: {n: [{$sample: {size: 1}}]}}]",
        "from: 'none', pipeline: [{$unionWith: 'nested'}]",
        "from: 'c', pipeline: [{$limit: 1}, {$lookup: {from: 'sampled', pipeline: [], as: 'n'}}]",
        "from: 'nested', localField: 'absent', foreignField: 'absent'",
    ];
    let views = ["db.createView('sampled', 'c', [{$sample: {size: 1}}])", "db.createView('nested', 'sampled', [])"];

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..100).await;
        run_all(&node, db, &views).await;
        let distinct_draws = async |operands: &str| {
            let stages = format!("{{$lookup: {{{operands}, as: 'q'}}}}, {{$group: {{_id: '$q.n'}}}}, {{$count: 'n'}}");
            query(&node, db, &format!("db.c.aggregate([{stages}])")).await[0]
        };

        for operands in RANDOM {
            // 100 draws from 100 give 63 distinct values, with a standard deviation of 3.
            assert!(distinct_draws(operands).await > 25, "{db}: {operands}");
        }
        assert_eq!(distinct_draws("from: 'c', pipeline: [{$sample: {size: 1, seed: 7}}]").await, 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lookup_from_a_view_conflicts_only_with_inserts_that_it_would_join() {
    let setup = [
        "db.c.createIndex({n: 1})",
        "db.createView('trimmed', 'c', [{$unset: 'g'}])",
        "db.createView('nested', 'trimmed', [{$match: {n: {$gte: 0}}}])",
        "db.local.insertMany([{n: 1}, {n: 2}, {n: 3}])",
    ];
    let join = "db.local.aggregate([{$lookup: {from: 'nested', localField: 'n', foreignField: 'n', as: 'q'}}, \
                {$project: {n: {$size: '$q'}}}])";

    let (node, _) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..100).await;
        run_all(&node, db, &setup).await;

        for (inserted, status) in [(500, 200), (3, 409)] {
            let (inside, commit) = begin(&node, db).await;
            assert_eq!(query(&node, &inside, join).await, [1, 1, 1]);
            run_all(&node, &inside, &["db.reports.insertOne({})"]).await;

            run_all(&node, db, &[&format!("db.c.insertOne({{n: {inserted}}})")]).await;
            assert_eq!(node.post(&commit, "").await.status, status, "{db}: {inserted}");
        }
    }
}
