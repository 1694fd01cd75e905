//! The columns of a result, and results as CSV.

use serde_json::{Value, json};

use super::collections::{DATABASES, begin, insert, start};
use crate::common::Cluster;
use crate::requests::run;

const TYPED: &str = "SELECT n, n + 1 > 0 AS b, UPPER('a') AS t, COUNT(*) AS c, DATE '2024-05-01' AS d, INTERVAL '1 month' AS i FROM c GROUP BY n";

#[tokio::test(flavor = "multi_thread")]
async fn a_result_names_its_columns_before_its_rows() {
    let (node, client) = start().await;
    let columns = [
        ("n", None),
        ("b", Some("boolean")),
        ("t", Some("text")),
        ("c", Some("number")),
        ("d", Some("date")),
        ("i", Some("interval")),
    ];
    let expected: Value = columns.iter().map(|(name, kind)| json!({ "name": name, "type": kind })).collect();

    for db in DATABASES {
        let described = format!("{db}&columns=true");
        assert_eq!(run(&node, &described, TYPED).await.ok(), json!({ "columns": expected, "rows": [] }));
        let found = client.result_columns::<Value>(db, TYPED, &[]).await.unwrap().unwrap();
        assert!(found.iter().map(|column| (&*column.name, column.type_name.as_deref())).eq(columns));

        // So many rows are streamed.
        insert(&node, db, 0..5_000).await;
        let response = run(&node, &described, "SELECT _id, REPEAT('x', 1000) AS x FROM c").await;
        assert!(response.body.starts_with(r#"{"columns":[{"name":"_id","type":"id"},"#));
        assert_eq!(response.ok()["rows"].as_array().unwrap().len(), 5_000);

        assert_eq!(
            run(&node, &described, "SELECT * FROM c LIMIT 0").await.ok(),
            json!({ "columns": null, "rows": [] })
        );
        let deleted = run(&node, &described, "DELETE FROM c WHERE n = 7 RETURNING g").await.ok();
        assert_eq!(deleted, json!({ "columns": [{ "name": "g", "type": null }], "rows": [{ "g": 1 }] }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_answers_in_csv() {
    let cluster = Cluster::start(3).await;
    let owner = &cluster.nodes[0];
    owner.post("/api/dbs", json!({ "name": "typed", "model": "bson" })).await.ok();
    let documents = json!([{ "_id": "a", "t": "x, \"y\"", "n": -1.5 }, { "_id": "b", "t": "" }, { "_id": "c", "t": "=1+1", "z": true }]);

    for db in DATABASES {
        owner.post(&format!("/api/docs?db={db}&col=c"), &documents).await.ok();
        let (transaction, _) = begin(owner, db).await;
        for (node, target) in cluster.nodes.iter().flat_map(|node| [(node, db), (node, &*transaction)]) {
            for (options, statement, lines) in [
                ("", "SELECT t, n FROM c", &["t,n", r#""x, ""y""",-1.5"#, r#""","#, "'=1+1,"][..]),
                ("&raw=true", "SELECT t FROM c WHERE z", &["t", "=1+1"]),
                ("", "SELECT n, t FROM c WHERE FALSE", &["n,t"]),
                ("&raw=true", "SELECT * FROM c WHERE _id > 'a'", &["_id,t,z", r#"b,"","#, "c,=1+1,true"]),
                ("", "UPDATE c SET n = n WHERE _id = 'a' RETURNING _id, n", &["_id,n", "a,-1.5"]),
            ] {
                let response = run(node, &format!("{target}&format=csv{options}"), statement).await;
                assert_eq!(response.body.lines().collect::<Vec<_>>(), lines, "{target}: {statement}");
                assert!(response.header("content-type").unwrap().starts_with("text/csv"), "{target}: {statement}");
            }

            run(node, &format!("{target}&format=csv"), "DELETE FROM c WHERE TRUE").await.error("bad_request");
            run(node, &format!("{target}&format=csv"), "SELECT 1 / (n - n) FROM c").await.error("bad_request");
        }
    }
}
