//! `SqlExactArithmetic`: SQL computes in a `bson` database as release 0.2.0 did.

use serde_json::json;
use tokio::task::JoinSet;

use crate::common::{Cluster, Node};

async fn sql(node: &Node, statement: &str) -> String {
    let response = node.post("/api/command?db=d", json!({ "command": statement })).await;
    assert_eq!(response.status, 200, "{statement}: {}", response.body);
    response.body
}

async fn create(node: &Node) {
    node.post("/api/dbs", json!({ "name": "d", "model": "bson" })).await.ok();
    let first = "{_id: 'a', total: 19.99, ms: 1700000000000, age: 20, n: Long(3), price: Decimal128('1.25'), bad: NaN}";
    sql(node, &format!("db.c.insertMany([{first}, {{_id: 'b', total: 30}}])")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exact_arithmetic_returns_plain_decimals_and_keeps_stored_types() {
    let node = Node::standalone(json!({ "SqlExactArithmetic": true })).await;
    create(&node).await;

    for (expression, expected) in [
        ("SUM(total)", "49.99"),
        ("AVG(DISTINCT total)", "24.995"),
        ("CAST(SUM(total) AS DECIMAL(10,2))", "49.99"),
        ("SUM(total > 20)", "1"),
        ("total * 100 = 1999", "true"),
        ("ms / 1000", "1700000000"),
        ("ROUND(age * 1.1)", "22"),
        ("-(ms * ms)", "-2890000000000000000000000"),
        ("ms * ms > ms", "true"),
        ("0.1 + 0.2", "0.3"),
        ("CAST(age AS BIGINT)", "20"),
        ("CAST(age AS DOUBLE)", "20"),
        ("TRY_CAST(_id AS DECIMAL)", "null"),
        ("n * 1.1 + price", "4.55"),
        ("20.19 IN (SELECT total + 0.2 FROM c)", "true"),
        ("bad + 1", r#"{"$numberDouble":"NaN"}"#),
    ] {
        let rows = sql(&node, &format!("SELECT {expression} AS v FROM c LIMIT 1")).await;
        assert_eq!(rows, format!(r#"[{{"v":{expected}}}]"#), "{expression}");
    }

    sql(&node, "UPDATE c SET total = total + 0.20, n = n + 1, price = price * 2, age = n * 1.10 WHERE _id = 'a'").await;
    assert_eq!(
        sql(&node, "SELECT n, price, age FROM c WHERE total = 20.190").await,
        r#"[{"n":{"$numberLong":"4"},"price":{"$numberDecimal":"2.50"},"age":3.3}]"#
    );
    assert_eq!(
        sql(&node, "UPDATE c SET v = total / 9 WHERE _id = 'b' RETURNING v").await,
        r#"[{"v":3.3333333333333335}]"#
    );
    node.post("/api/command?db=d", json!({ "command": "UPDATE c SET ms = ms * ms WHERE TRUE" }))
        .await
        .error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_agree_if_only_one_node_has_exact_arithmetic() {
    let mut cluster = Cluster::start(3).await;
    let place = cluster.followers().await[0];
    cluster.nodes[place].configure("SqlExactArithmetic", true);
    cluster.nodes[place].restart().await;
    let exact = &cluster.nodes[place];
    exact.catch_up().await;
    create(exact).await;

    let default = &cluster.nodes[(place + 1) % 3];
    assert_eq!(sql(default, "SELECT SUM(total) AS v FROM c").await, r#"[{"v":49.989999999999995}]"#);

    let update = json!({ "command": "UPDATE c SET total = total + 0.2 WHERE _id = 'a'" }).to_string();
    let send = |_| exact.request("POST", "/api/command?db=d").body(update.clone()).send();
    for response in (0..32).map(send).collect::<JoinSet<_>>().join_all().await {
        assert_eq!(response.unwrap().status(), 200);
    }

    for node in &cluster.nodes {
        assert_eq!(sql(node, "SELECT total FROM c WHERE _id = 'a'").await, r#"[{"total":26.39}]"#);
    }
}
