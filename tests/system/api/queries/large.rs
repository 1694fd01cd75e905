//! Queries of the sizes that object mappers generate.

use serde_json::{Map, Value, json};

use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn large_filters_pipelines_projections_and_patterns_work_in_both_models() {
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let post = async |route: &str, body: Value| node.post(&format!("/api/{route}?db={db}&col=c"), body).await;
        post("docs", json!([{ "_id": "a", "n": 7, "name": "ann", "f140": 1 }, { "_id": "b", "n": -1, "name": "?" }]))
            .await
            .ok();
        node.post("/api/index", json!({ "database": db, "collection": "c", "field": "n" })).await.ok();
        let list = |count: i32, item: fn(i32) -> Value| (0..count).map(item).collect::<Value>();
        let fields: Map<_, _> = (0..500).map(|n| (format!("f{n}"), json!(1))).collect();
        for filter in [
            json!({ "n": { "$in": list(60_000, Value::from) } }),
            json!({ "$or": list(1_500, |n| json!({ "n": n, "name": "ann" })) }),
            json!({ "$expr": { "$or": list(2_000, |n| json!({ "$eq": ["$n", n] })) } }),
            json!({ "name": { "$regex": r"^\w{3,30}$" } }),
        ] {
            let expected = json!([{ "_id": "a", "f140": 1 }]);
            assert_eq!(post("query", json!({ "filter": filter, "fields": fields })).await.ok(), expected);
            assert_eq!(post("aggregate", json!([{ "$match": filter }, { "$project": fields }])).await.ok(), expected);
        }
        let increments = |count| list(count, |_| json!({ "$set": { "n": { "$add": ["$n", 1] } } }));
        assert_eq!(post("aggregate", increments(1_000)).await.ok()[0]["n"], 1_007);
        assert!(post("aggregate", increments(1_001)).await.error("bad_request").to_string().contains("1000 stages"));

        // `apply` declines a filter beyond its own limits, and the update is then read and proposed.
        let filter = json!({ "_id": "a", "$or": list(1_500, |n| json!({ "n": n })) });
        let command = format!("db.c.findOneAndUpdate({filter}, {{$inc: {{n: 1}}}}, {{returnDocument: 'after'}})");
        assert_eq!(node.post(&format!("/api/command?db={db}"), json!({ "command": command })).await.ok()["n"], 8);
    }
}
