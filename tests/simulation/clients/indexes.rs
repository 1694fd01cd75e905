//! Builds and drops indexes while their documents change. A ready index must return the same documents as a scan.

use reqwest::Method;
use serde_json::{Value, json};

use crate::workload::clients::ClientContext;
use crate::workload::clients::wire::LIMIT;
use crate::world::World;

pub(super) const DATABASE: &str = "builds";
/// The parameters that name the collection.
pub const NAMESPACE: &str = "db=builds&col=c";
/// Each index has the name of its field. `tags` is an array.
const FIELDS: [&str; 2] = ["size", "tags"];
const DOCUMENTS: usize = 8;
const VALUES: usize = 6;

pub(super) async fn step(world: &World, desk: &mut ClientContext) {
    let Some(url) = desk.node().map(|node| node.url) else { return };
    let field = *desk.seed.pick(&FIELDS);
    let id = format!("item-{}", desk.seed.below(DOCUMENTS));
    let [size, first, second] = [(); 3].map(|()| desk.seed.below(VALUES));

    match desk.seed.below(10) {
        0 | 1 => {
            let index = json!({ "database": DATABASE, "collection": "c", "name": field, "field": field });
            desk.submit(&url, &format!("/api/index?{LIMIT}"), index).await;
        }
        2 => desk.discard(&url, &format!("/api/index?{NAMESPACE}&name={field}&{LIMIT}")).await,
        3 => desk.discard(&url, &format!("/api/doc?{NAMESPACE}&id={id}&{LIMIT}")).await,
        4 | 5 => {
            compare(world, desk, &url, field, size).await;
        }
        _ => {
            let document = json!({ "_id": id, "size": size, "tags": [first, second] });
            desk.submit(&url, &format!("/api/doc?{NAMESPACE}&{LIMIT}"), document).await;
        }
    }
}

/// Compares the range of an index from `min` on with a scan. Returns `None` unless both were read at the same log index.
pub async fn compare(world: &World, desk: &ClientContext, url: &str, field: &str, min: usize) -> Option<()> {
    let query = async |options: &str| {
        let path = format!("/api/query?{NAMESPACE}&sort=_id&{LIMIT}{options}");
        let response = desk.request(Method::GET, url, &path, Value::Null).await?;
        let documents = response.success().ok()?.as_array().unwrap().clone();
        Some((documents, response.number("x-jettra-index")))
    };
    let range = format!("&hint={field}&filter=%7B%22{field}%22:%7B%22$gte%22:{min}%7D%7D");
    let (by_index, by_scan) = tokio::join!(query(&range), query(""));
    let (found, log_index) = by_index?;
    let (mut expected, _) = by_scan.filter(|(_, other)| *other == log_index)?;

    let is_in_range = |value: &Value| value.as_u64().unwrap() >= min as u64;
    expected.retain(|document| match &document[field] {
        Value::Array(values) => values.iter().any(is_in_range),
        value => is_in_range(value),
    });
    if found != expected {
        let message =
            format!("{url} at {log_index}: {field} >= {min} returned {}, not {}", json!(found), json!(expected));
        world.fail("indexes agree with documents", message);
    }
    world.trace().count("index-compared");
    Some(())
}
