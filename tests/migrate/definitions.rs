//! "Identical" covers whole definitions, and everything that only the target has is named.

use mongodb::bson::{Document, doc};

use crate::common::{LIMIT, eventually};
use crate::harness::{Migration, Side, assert_has, assert_identical};

fn merged(mut base: Document, fields: &Document) -> Document {
    base.extend(fields.clone());
    base
}

/// Runs `--verify`, and expects exactly one difference in each of the collections `c0`, `c1`, ….
async fn assert_each_differs(source: &Side, target: &Side, count: usize) {
    let output = Migration::start(source, target, &["--verify"]).exits_with(1).await;
    (0..count).for_each(|n| assert_has(&output, &[&format!("differs  shop.c{n} has ")]));
    assert_has(&output, &[&format!("found {count} differences")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_option_of_a_collection_is_compared() {
    let (source, target) = tokio::join!(Side::start(), Side::start());
    let view = |stage: Document| doc! { "viewOn": "items", "pipeline": [stage] };
    let cases = [
        (view(doc! { "$unset": "email" }), doc! { "viewOn": "items" }),
        (view(doc! { "$sort": { "a": 1, "b": 1 } }), view(doc! { "$sort": { "b": 1, "a": 1 } })),
        (doc! { "validator": { "age": { "$gte": 0 } } }, doc! { "validator": { "age": { "$gte": 18 } } }),
        (doc! { "validator": { "$jsonSchema": { "required": ["a"] } } }, doc! { "validator": { "$jsonSchema": {} } }),
        (doc! {}, doc! { "validationLevel": "off" }),
        (doc! {}, doc! { "validationAction": "warn" }),
        (doc! { "capped": true, "size": 4096 }, doc! { "capped": true, "size": 8192 }),
        (doc! { "capped": true, "size": 4096 }, doc! { "capped": true, "size": 4096, "max": 1 }),
        (doc! { "collation": { "locale": "en" } }, doc! { "collation": { "locale": "en", "strength": 1 } }),
        (doc! { "changeStreamPreAndPostImages": { "enabled": true } }, doc! {}),
        (doc! { "insertionOrder": true }, doc! {}),
    ];
    for (n, (original, copy)) in cases.iter().enumerate() {
        source.run(merged(doc! { "create": format!("c{n}") }, original)).await;
        target.run(merged(doc! { "create": format!("c{n}") }, copy)).await;
    }

    assert_each_differs(&source, &target, cases.len()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_option_of_an_index_is_compared() {
    let (source, target) = tokio::join!(Side::start(), Side::start());
    // The original index, and the changes in its copy.
    let cases = [
        (doc! { "expireAfterSeconds": 2_592_000 }, doc! { "expireAfterSeconds": 60 }),
        (doc! { "expireAfterSeconds": 60 }, doc! { "expireAfterSeconds": null }),
        (doc! { "unique": true }, doc! { "key": { "b": 1 } }),
        (doc! { "key": { "a": 1, "b": 1 } }, doc! { "key": { "b": 1, "a": 1 } }),
        (doc! {}, doc! { "key": { "a": -1 } }),
        (doc! {}, doc! { "sparse": true }),
        (doc! {}, doc! { "hidden": true }),
        (doc! {}, doc! { "collation": { "locale": "en" } }),
        (doc! { "partialFilterExpression": { "b": 1 } }, doc! { "partialFilterExpression": { "b": 2 } }),
        (
            doc! { "partialFilterExpression": { "b": { "$in": ["x", "y"] } }, "collation": { "locale": "en" } },
            doc! { "partialFilterExpression": { "b": { "$in": ["x", "Y"] } } },
        ),
        (doc! { "key": { "a": "text" } }, doc! { "key": { "b": "text" } }),
        (doc! { "key": { "a": "text" } }, doc! { "default_language": "german" }),
        (doc! { "key": { "a": "2d" } }, doc! { "max": 500 }),
        (doc! { "key": { "$**": 1 } }, doc! { "wildcardProjection": { "a": 1 } }),
    ];
    for (n, (original, changes)) in cases.iter().enumerate() {
        let original = merged(doc! { "name": "i", "key": { "a": 1 } }, original);
        source.index(&format!("c{n}"), original.clone()).await;
        target.index(&format!("c{n}"), merged(original, changes)).await;
    }
    for (side, length) in [(&source, 2), (&target, 3)] {
        let field = doc! { "type": "vector", "path": "v", "numDimensions": length, "similarity": "cosine" };
        let index = doc! { "definition": { "fields": [field] } };
        side.run(doc! { "createSearchIndexes": format!("c{}", cases.len()), "indexes": [index] }).await;
    }

    assert_each_differs(&source, &target, cases.len() + 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_spellings_of_a_definition_are_identical() {
    let (source, target) = tokio::join!(Side::start(), Side::start());
    source.run(doc! { "create": "c", "validator": { "a": { "$eq": 1 }, "b": 2 }, "validationLevel": "strict" }).await;
    target.run(doc! { "create": "c", "validator": { "b": 2.0, "a": 1 }, "insertionOrder": true }).await;
    for (side, flag) in [(&source, true), (&target, false)] {
        let collation = doc! { "locale": "vi", "normalization": flag };
        side.index("c", doc! { "name": "i", "key": { "a": 1 }, "collation": collation, "background": flag }).await;
    }

    Migration::start(&source, &target, &["--verify"]).exits_with(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_definition_that_changes_in_the_target_prevents_the_cutover() {
    let (source, target) = Side::pair().await;
    source.run(doc! { "create": "public", "viewOn": "items", "pipeline": [{ "$unset": "key" }] }).await;
    source.index("users", doc! { "name": "login", "key": { "email": 1 } }).await;
    let migration = Migration::ready(&source, &target, &[]).await;

    target.run(doc! { "collMod": "public", "viewOn": "items", "pipeline": [] }).await;
    target.index("items", doc! { "name": "added", "key": { "at": 1 }, "expireAfterSeconds": 1 }).await;
    let differences = ["shop.public has other options in the target: pipeline is []", "TTL index added only in"];
    assert_has(&migration.cut_over(1).await, &differences);

    let output = Migration::start(&source, &target, &["--cutover-command", "true"]).exits_with(1).await;
    assert_has(&output, &differences);
    assert!(!output.contains("running the cutover command"), "{output}");

    target.run(doc! { "dropIndexes": "users", "index": "login" }).await;
    target.index("users", doc! { "name": "login", "key": { "name": 1 } }).await;
    Migration::start(&source, &target, &["--cutover", "--repair"]).exits_with(0).await;
    assert_identical(&source, &target).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn collections_and_indexes_that_only_the_target_has_are_named() {
    let (source, target) = Side::pair().await;
    target.insert("outbox", [doc! {}]).await;
    let migration = Migration::ready(&source, &target, &["--overwrite"]).await;
    assert_has(&migration.output(), &["warning  shop.outbox exists only in the target"]);

    target.client.database("later").collection("c").insert_one(doc! {}).await.unwrap();
    target.index("items", doc! { "name": "faster", "key": { "key": 1 } }).await;
    let warnings = ["shop.outbox exists only", "later.c exists only", "the index faster of shop.items exists only"];
    assert_has(&migration.cut_over(0).await, &warnings);
    assert_has(&Migration::start(&source, &target, &["--verify"]).exits_with(0).await, &warnings);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_may_overtake_the_drop_of_an_index_that_rejects_it() {
    let (source, target) = Side::pair().await;
    let kinds = ["text", "2dsphere", "hashed"];
    for kind in kinds {
        source.index(kind, doc! { "name": "i", "key": { "t": kind } }).await;
    }
    let migration = Migration::ready(&source, &target, &[]).await;

    for kind in kinds {
        source.run(doc! { "dropIndexes": kind, "index": "i" }).await;
        source.insert(kind, [doc! { "t": ["x"], "language": "ja" }]).await;
        eventually(LIMIT, "the document arrives", async || {
            target.list("shop", doc! { "find": kind }).await.pop().ok_or_else(|| migration.output())
        })
        .await;
    }

    migration.cut_over(0).await;
    assert_identical(&source, &target).await;
}
