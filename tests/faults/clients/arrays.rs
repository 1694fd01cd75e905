//! Write skew over an index range, when one of the documents has an array.
//!
//! Two transactions find a range empty, and each inserts a document that matches it. An array can match although none
//! of its elements lies in the range. Each round uses a new index, because plans change once an index has held an array.
//! Some rounds have no usable index, like concurrent sign-ups with the same address.

use std::time::Duration;

use serde_json::{Value, json};

use crate::workload::clients::{Client, ClientContext};
use crate::workload::history::ScenarioKind;

const DATABASE: &str = "arrays";
const RANGE: &str = r#"filter={"hour":{"$gte":9,"$lte":12}}"#;

pub struct Arrays;

impl Client for Arrays {
    async fn step(&mut self, desk: &mut ClientContext) {
        let Some(url) = desk.node().map(|target| target.url) else { return };
        let collection = format!("shifts-{}", desk.work.tag());
        if let Some(outcome) = play(desk, &url, &collection).await {
            desk.judge(ScenarioKind::Arrays, outcome);
        }
        desk.discard(&url, &format!("/api/cols?database={DATABASE}&collection={collection}")).await;
        desk.idle(Duration::from_millis(500) + desk.work.options.pace).await;
    }
}

/// Returns `None` if a fault got in the way.
async fn play(desk: &mut ClientContext, url: &str, collection: &str) -> Option<Result<(), String>> {
    let is_indexed = desk.seed.chance(70);
    let field = if is_indexed { "hour" } else { "other" };
    let hint = if is_indexed { "&hint=hour" } else { "" };
    desk.submit(url, "/api/index", json!({ "database": DATABASE, "collection": collection, "field": field })).await?;

    let namespace = format!("db={DATABASE}&col={collection}");
    let array = desk.seed.pick(&[json!([8, 13]), json!([1, 30, 2]), json!([10, 20])]).clone();
    let mut documents = [json!({ "_id": "array", "hour": array }), json!({ "_id": "scalar", "hour": 10 })];
    if desk.seed.chance(25) {
        documents.reverse();
    }
    let mut open = Vec::new();
    for document in &documents {
        let url = desk.node()?.url;
        let tx = desk.submit(&url, "/api/tx/begin", Value::Null).await?["txID"].as_str()?.to_owned();
        let found = desk.fetch(&url, &format!("/api/query?{namespace}&{RANGE}{hint}&tx={tx}")).await?;
        if found != json!([]) {
            return Some(Err(format!("{collection} is new and contains {found}")));
        }
        desk.submit(&url, &format!("/api/doc?{namespace}&tx={tx}"), document.clone()).await?;
        open.push((url, tx, document));
    }
    let mut committed = Vec::new();
    for (url, tx, document) in open {
        if desk.submit(&url, &format!("/api/tx/commit?txID={tx}"), Value::Null).await.is_some() {
            committed.push(&document["_id"]);
        }
    }
    let reader = desk.node()?.url;
    let found = desk.fetch(&reader, &format!("/api/query?{namespace}&{RANGE}{hint}")).await?;
    let ids: Vec<&Value> = found.as_array()?.iter().map(|document| &document["_id"]).collect();
    Some(if ids.len() > 1 {
        Err(format!("two transactions found the range of {collection} empty, and it now contains {found}"))
    } else if !committed.iter().all(|id| ids.contains(id)) {
        Err(format!("{committed:?} was committed to {collection}, and the index finds {found}"))
    } else {
        Ok(())
    })
}
