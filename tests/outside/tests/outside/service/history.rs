//! All changes to the service's database in commit order, and the checks on them.

use std::collections::HashMap;

use jettra_client::wire::Position;
use jettra_client::{Change, Database};
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use super::INITIAL_STOCK;
use super::callers::Outcomes;

const END: &str = "end";

pub struct History {
    start: Position,
    recording: JoinHandle<Vec<Change>>,
}

pub struct Changes(Vec<Change>);

impl History {
    /// Starts at the database's first revision, before any instance took the lock.
    pub async fn record(database: &Database) -> History {
        let start = Position::after(0);
        let options = jettra_client::WatchOptions::new().after(start);
        let mut watch = database.client().watch_with(database.name(), &options).await.unwrap();

        let recording = tokio::spawn(async move {
            let mut changes = Vec::new();
            loop {
                match watch.next().await.unwrap() {
                    change if change.collection == END => return changes,
                    change => changes.push(change),
                }
            }
        });
        History { start, recording }
    }

    pub fn start(&self) -> Position {
        self.start
    }

    pub async fn finish(self, database: &Database) -> Changes {
        database.collection(END).save(&json!({})).await.unwrap();
        Changes(self.recording.await.unwrap())
    }
}

fn document(change: &Change) -> Value {
    change.document.as_ref().unwrap().parse().unwrap()
}

impl Changes {
    fn of(&self, collection: &str) -> impl Iterator<Item = &Change> {
        self.0.iter().filter(move |change| change.collection == collection)
    }

    fn latest(&self, collection: &str) -> HashMap<&str, Value> {
        self.of(collection).map(|change| (change.id.as_deref().unwrap(), document(change))).collect()
    }

    pub fn order_positions(&self) -> Vec<Position> {
        self.of("orders").map(|change| change.position).collect()
    }

    pub fn check_stock_and_outcomes(&self, outcomes: &Outcomes) {
        let orders = self.latest("orders");
        for (id, is_stored) in outcomes {
            assert_eq!(orders.contains_key(id.as_str()), *is_stored, "order {id}");
        }

        for (item, stock) in self.latest("stock") {
            let of_item = orders.values().filter(|order| order["item"] == item);
            let sold: u64 = of_item.map(|order| order["quantity"].as_u64().unwrap()).sum();
            assert_eq!(stock["left"].as_u64().unwrap() + sold, INITIAL_STOCK, "{item}");
        }

        let rejected = outcomes.values().filter(|is_stored| !**is_stored).count();
        println!("{} orders stored, {} acknowledged, {rejected} rejected", orders.len(), outcomes.len() - rejected);
    }

    /// Asserts that each order was shipped once, with the token that was valid at that revision.
    pub fn check_fencing(&self) {
        let mut token = None;
        let mut holders = 0;
        let mut shipped = HashMap::new();

        for change in &self.0 {
            if change.id.as_deref() == Some("lock:shipping") {
                token = change.document.is_some().then(|| change.rev());
                holders += usize::from(token.is_some());
            } else if change.collection == "orders"
                && let Some(shipper) = document(change)["shipped_by"].as_u64()
            {
                assert_eq!(Some(shipper), token, "a fenced write was committed at {}", change.position);
                assert_eq!(shipped.insert(change.id.clone(), shipper), None, "{:?} was shipped twice", change.id);
            }
        }
        assert!(!shipped.is_empty());
        println!("{} orders shipped by {holders} successive holders", shipped.len());
    }
}
