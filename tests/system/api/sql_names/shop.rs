//! Customers and their orders, for the tests of writes that have subqueries.

use serde_json::{Value, json};

use super::DATABASES;
use crate::common::Node;
use crate::requests::run;

/// The third customer has no order, and the customer of the last order does not exist.
pub async fn load(node: &Node) {
    let customers = json!([
        { "_id": "1", "name": "Ann", "city": "Oslo", "credit": 10 },
        { "_id": "2", "name": "Bob", "city": "Rome", "credit": 20, "address": { "zip": "00100" } },
        { "_id": "3", "name": "Cy", "credit": 30, "address": { "zip": "0150" } },
    ]);
    let orders = json!([
        { "_id": "a", "customerId": "1", "total": 5, "status": "paid", "expires": 1_700_000_000 },
        { "_id": "b", "customerId": "1", "total": 15, "status": "open" },
        { "_id": "c", "customerId": "2", "total": 25, "status": "paid" },
        { "_id": "d", "customerId": "9", "total": 35, "status": "open" },
    ]);
    for db in DATABASES {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        node.post(&format!("/api/docs?db={db}&col=customers"), &customers).await.ok();
        node.post(&format!("/api/docs?db={db}&col=orders"), &orders).await.ok();
        run(node, db, "INSERT INTO archive (_id, name, total) VALUES ('z', 'Zoe', 0)").await.ok();
    }
}

pub async fn contents(node: &Node, target: &str) -> Vec<Value> {
    let mut contents = Vec::new();
    for col in ["customers", "orders", "archive"] {
        contents.push(run(node, target, &format!("SELECT * FROM {col}")).await.ok());
    }
    contents
}
