//! The filter fields of a vector index spare a search the documents of other tenants, and change no result.

use bson::{Bson, Document, bson, doc};

use super::connect;
use super::single_updates::{create_databases, write};
use super::wire::{Connection, integer};
use crate::common::Node;

/// Longer than the part of a value that is cached.
fn tenant(n: i32) -> String {
    format!("organizations/europe/tenants/{n}")
}

/// Creates the index `declared` with filter fields, and `plain` without.
async fn create_notes(connection: &mut Connection, db: &str, notes: impl Iterator<Item = Document>) {
    let mut notes = Vec::from_iter(notes);
    for (n, note) in (0..).zip(&mut notes) {
        note.extend(doc! { "_id": format!("{n}"), "v": [n * 37 % 101, n * 53 % 103] });
    }
    write(connection, db, doc! { "insert": "notes", "documents": notes }).await;

    for (name, paths) in [("declared", &["meta.tenant", "year", "tags"][..]), ("plain", &[])] {
        let mut fields = vec![doc! { "type": "vector", "path": "v", "numDimensions": 2, "similarity": "euclidean" }];
        fields.extend(paths.iter().map(|path| doc! { "type": "filter", "path": *path }));
        let index = doc! { "name": name, "type": "vectorSearch", "definition": { "fields": fields } };
        write(connection, db, doc! { "createSearchIndexes": "notes", "indexes": [index] }).await;
    }
}

fn search(index: &str, filter: &Document) -> Document {
    let search = doc! { "index": index, "path": "v", "queryVector": [1, 1], "limit": 60, "filter": filter };
    doc! { "aggregate": "notes", "pipeline": [{ "$vectorSearch": search }, { "$project": { "_id": 1 } }], "cursor": {} }
}

/// The number of results, which must be the same with both indexes.
async fn compare(connection: &mut Connection, db: &str, filter: &Document) -> usize {
    let mut results = Vec::new();
    for index in ["declared", "plain"] {
        let reply = connection.run(db, search(index, filter)).await.ok();
        results.push(reply.get_document("cursor").unwrap().get_array("firstBatch").unwrap().clone());
    }
    assert_eq!(results[0], results[1], "{db} {filter}");
    results[0].len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_by_filter_fields_reads_only_its_matches() {
    let node = Node::with_mongo_port().await;
    let connection = &mut connect(&node).await;
    create_databases(&node).await;

    for db in ["json", "bson"] {
        let note = |n: i32| doc! { "meta": { "tenant": tenant(n % 100) }, "year": n, "tags": [n % 10, 10 + n / 100] };
        create_notes(connection, db, (0..1_000).map(note)).await;
        assert_eq!(compare(connection, db, &doc! { "meta.tenant": tenant(7) }).await, 10);
        let moved = doc! { "q": { "_id": "0" }, "u": { "$set": { "meta.tenant": tenant(7) } } };
        write(connection, db, doc! { "update": "notes", "updates": [moved] }).await;

        for (filter, matches) in [
            (doc! { "meta.tenant": tenant(7) }, 11),
            (doc! { "meta.tenant": { "$in": [tenant(0), tenant(1), "none"] } }, 19),
            (doc! { "year": { "$gte": 500, "$lt": 505 } }, 5),
            (doc! { "year": { "$not": { "$gt": 2 } } }, 3),
            (doc! { "$and": [{ "tags": 3 }, { "tags": 15 }] }, 10),
            (doc! { "$or": [{ "meta.tenant": tenant(1), "year": { "$lt": 500 } }, { "year": 2 }] }, 6),
        ] {
            assert_eq!(compare(connection, db, &filter).await, matches, "{db} {filter}");

            // A result is read once for its distance and once for the response.
            let explain = doc! { "explain": search("declared", &filter), "verbosity": "executionStats" };
            let reply = connection.run(db, explain).await.ok();
            let read = reply
                .get_document("executionStats")
                .ok()
                .and_then(|stats| stats.get("totalDocsExamined"))
                .and_then(integer);
            assert!(
                read.is_some_and(|read| (matches..=2 * matches).contains(&(read as usize))),
                "{db} {filter}: {reply}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn filter_fields_change_no_result_for_any_kind_of_value() {
    let node = Node::with_mongo_port().await;
    let connection = &mut connect(&node).await;
    create_databases(&node).await;

    let long = "x".repeat(2_000);
    let many: Vec<i32> = (0..300).collect();
    let values = bson!([null, true, 1, 1.0, 2.5, "", "a", tenant(1), tenant(2), &long, format!("{long}y"), [], [null], [1, "a"], [[1]], many, {}, { "a": 1 }]);
    let values = values.as_array().unwrap();

    for db in ["json", "bson"] {
        let forms = |value: &Bson| {
            [doc! { "meta": { "tenant": value } }, doc! { "meta": [{ "tenant": value }, {}] }, doc! { "meta": value }]
        };
        // The cache serves only searches for a small part of a collection.
        let notes = values.iter().flat_map(forms).chain(std::iter::repeat_n(doc! { "year": 1 }, 200));
        create_notes(connection, db, notes).await;

        let mut results = 0;
        for value in values {
            for operator in ["$eq", "$ne", "$gt", "$lte"] {
                let filter = doc! { "meta.tenant": { operator: value }, "year": { "$exists": false } };
                results += compare(connection, db, &filter).await;
            }
        }
        assert!(results > 500, "{results}");

        // The cached keys have no collation.
        let mut collated = search("declared", &doc! { "meta.tenant": "A" });
        collated.insert("collation", doc! { "locale": "en", "strength": 2 });
        let reply = connection.run(db, collated).await.ok();
        assert_eq!(reply.get_document("cursor").unwrap().get_array("firstBatch").unwrap().len(), 4);
    }
}
