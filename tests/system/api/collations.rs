//! The default collation of a collection: its indexes, ids, SQL and pages.

use serde_json::{Value, json};

use super::statements::{node_with, run};
use crate::common::Node;

const COLLATION: &str = r#"{locale: "en", strength: 2, numericOrdering: true}"#;

/// The same changed documents in `plain` and in `users`, which has indexes.
async fn start(model: &str) -> Node {
    let node = node_with(&[]).await;
    node.post("/api/dbs", json!({ "name": "t", "model": model })).await.ok();
    let user = |n: usize| {
        let city = ["oslo", "Oslo", "Århus", "bern", "BERN"][n % 5];
        json!({ "_id": format!("{}{n}", ["u", "U"][n % 2]), "name": format!("Name{n}"), "city": city, "n": n })
    };
    for name in ["users", "plain"] {
        run(&node, &format!("db.createCollection('{name}', {{collation: {COLLATION}}})")).await.ok();
        node.post(&format!("/api/docs?db=t&col={name}"), (0..600).map(user).collect::<Value>()).await.ok();
    }
    run(&node, "CREATE UNIQUE INDEX by_name ON users (name)").await.ok();
    run(&node, "db.users.createIndex({city: -1, n: 1})").await.ok();
    run(&node, "db.users.createIndex({city: 1}, {collation: {locale: 'simple'}})").await.ok();
    for name in ["users", "plain"] {
        run(&node, &format!("UPDATE {name} SET city = 'Zug' WHERE city = 'OSLO' AND n >= 500")).await.ok();
        run(&node, &format!("DELETE FROM {name} WHERE n % 10 = 9")).await.ok();
    }
    node
}

#[tokio::test]
async fn queries_have_the_default_collation_with_and_without_indexes() {
    for model in ["json", "bson"] {
        let mut node = start(model).await;
        node.restart().await;
        for (query, expected) in [
            ("SELECT n FROM users WHERE name IN ('name10', 'NAME8') ORDER BY name", json!([8, 10])),
            ("SELECT n FROM users ORDER BY _id DESC LIMIT 2", json!([598, 597])),
            ("SELECT n FROM users WHERE name LIKE 'Name59%' AND n < 592 ORDER BY n", json!([590, 591])),
            ("SELECT COUNT(*) AS n FROM users GROUP BY city ORDER BY city", json!([120, 180, 200, 40])),
            ("SELECT b.n AS n FROM users a JOIN users b ON b.name = LOWER(a.name) WHERE a.n = 7", json!([7])),
            ("db.users.find({_id: 'u1'})", json!([1])),
            ("db.users.find({city: 'Bern'}).sort({n: 1}).limit(2)", json!([3, 4])),
            ("db.users.find({city: 'BERN'}).sort({n: 1}).limit(2).collation({locale: 'simple'})", json!([4, 14])),
        ] {
            for query in [query, &query.replace("users", "plain")] {
                assert_eq!(json!(numbers(&run(&node, query).await.ok())), expected, "{model}: {query}");
            }
        }
        for filter in ["{name: 'name1'}", "{_id: 'u1'}"] {
            let plan = run(&node, &format!("db.users.find({filter}).explain()")).await.ok();
            assert_eq!(plan["documentsExamined"], 1, "{plan}");
        }
        for query in ["users&sort=name", "plain&sort=name", "users&sort=_id"] {
            let path = format!("/api/query?db=t&limit=5&col={query}");
            let next = node.get(&path).await.header("x-jettra-next").unwrap();
            assert_eq!(numbers(&node.get(&format!("{path}&after={next}")).await.ok()), [5, 6, 7, 8, 10], "{query}");
        }
    }
}

fn numbers(rows: &Value) -> Vec<u64> {
    rows.as_array().unwrap().iter().map(|row| row["n"].as_u64().unwrap()).collect()
}

#[tokio::test]
async fn ids_and_unique_keys_are_equal_under_the_default_collation() {
    for model in ["json", "bson"] {
        let node = start(model).await;
        for document in ["{_id: 'u1', name: 'new'}", "{_id: 'new', name: 'NAME1'}"] {
            run(&node, &format!("db.users.insertOne({document})")).await.error("conflict");
        }
        run(&node, "db.users.updateOne({_id: 'u1'}, {$inc: {n: 1000}}, {upsert: true})").await.ok();
        assert_eq!(node.get("/api/doc?db=t&col=users&id=U1").await.ok()["n"], 1001);
        assert_eq!(node.get("/api/index?db=t&col=plain").await.ok(), json!([]));
        node.delete("/api/index?db=t&col=plain&name=_id_").await.error("conflict");
    }
}
