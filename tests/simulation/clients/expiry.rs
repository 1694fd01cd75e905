//! Documents with a TTL, which must not disappear before their time. The nodes generate their ids.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};

use crate::workload::clients::ClientContext;
use crate::workload::clients::wire::{self, LIMIT};
use crate::workload::directory::Directory;
use crate::world::World;

const TTL_SECONDS: u64 = 1;
/// Only a minority of the clocks is ever further ahead, which must expire nothing.
const MAX_EFFECTIVE_LEAD: Duration = Duration::from_secs(120);
/// The tag of the document that outlives every run. No client reaches this number.
const LASTING_TAG: u64 = 1 << 30;
const LASTING_MS: u64 = 30 * 60_000;

pub struct Expiry {
    world: World,
    is_bson: bool,
    /// The expiry time of each acknowledged document, by tag.
    due_ms: RefCell<BTreeMap<u64, u64>>,
}

impl Expiry {
    /// Creates the database, its TTL index, and a document that only a wrong clock can expire.
    pub(super) async fn create(world: &World, directory: &Directory, model: &str) -> Self {
        let index =
            json!({ "database": "expiry", "collection": "c", "field": "at", "expireAfterSeconds": TTL_SECONDS });
        wire::set_up(directory, "/api/dbs", &json!({ "name": "expiry", "model": model })).await;
        wire::set_up(directory, "/api/index", &index).await;

        let expiry = Expiry { world: world.clone(), is_bson: model == "bson", due_ms: RefCell::default() };
        let at_ms = world.time().unix_ms() + LASTING_MS;
        wire::set_up(directory, "/api/doc?db=expiry&col=c", &expiry.document(LASTING_TAG, at_ms)).await;
        expiry.due_ms.borrow_mut().insert(LASTING_TAG, at_ms + TTL_SECONDS * 1_000);
        expiry
    }

    fn document(&self, tag: u64, at_ms: u64) -> Value {
        let at = if self.is_bson { json!({ "$date": { "$numberLong": at_ms.to_string() } }) } else { json!(at_ms) };
        json!({ "tag": tag, "at": at })
    }

    /// Inserts a document, and looks for the earlier ones.
    pub(super) async fn step(&self, desk: &mut ClientContext) {
        let Some(node) = desk.node() else { return };
        let tag = desk.work.tag();
        let at_ms = self.world.time().unix_ms() + desk.seed.pick(&[0_u64, 500, 2_000, 10_000, 600_000]);

        let path = format!("/api/doc?db=expiry&col=c&{LIMIT}");
        if desk.submit(&node.url, &path, self.document(tag, at_ms)).await.is_some() {
            self.due_ms.borrow_mut().insert(tag, at_ms + TTL_SECONDS * 1_000);
            self.check(desk, &node.url).await;
        }
    }

    /// Fails the run if a document has expired early. Returns the number of overdue ones, if the node responds.
    pub async fn check(&self, desk: &ClientContext, url: &str) -> Option<usize> {
        let found = desk.fetch(url, &format!("/api/query?db=expiry&col=c&limit=0&{LIMIT}")).await?;
        let tags: BTreeSet<u64> =
            found.as_array().unwrap().iter().map(|document| document["tag"].as_u64().unwrap()).collect();

        let now_ms = self.world.time().unix_ms();
        let lead_ms = self.world.max_clock_lead().min(MAX_EFFECTIVE_LEAD).as_millis() as u64;
        let mut overdue = 0;
        for (tag, &due_ms) in self.due_ms.borrow().iter() {
            if tags.contains(tag) {
                overdue += usize::from(due_ms < now_ms);
            } else if due_ms > now_ms + lead_ms {
                self.world.fail(
                    "no document expires early",
                    format!("{url} lacks document {tag} {} ms before its expiry", due_ms - now_ms),
                );
            }
        }
        self.world.trace().count("expiry-checked");
        Some(overdue)
    }
}
