//! A collection with one writer. Each entry saves one document and deletes another, so the number of entries determines
//! the content.

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;

use reqwest::Method;
use serde_json::{Value, json};

use super::{POLL_INTERVAL, request};
use crate::common::{LIMIT, eventually};
use crate::machines::Machines;
use crate::workload::clients::{Http, Sent, send};
use crate::workload::seed::Seed;

pub const COLLECTION: &str = "db=ledger&col=entries";
const DOCUMENTS: usize = 100;

/// When the cluster applied an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Point {
    pub rev: u64,
    pub time_ms: u64,
}

#[derive(Default)]
pub struct Ledger {
    /// The revision of each acknowledged entry.
    revisions: Mutex<Vec<u64>>,
}

impl Ledger {
    /// Appends entries until it is canceled.
    pub async fn write(&self, machines: &Machines) {
        let http = Http::new(&machines.directory);
        for machine in machines.all.iter().cycle() {
            // After a failure, the next node gets the same entry under the same key.
            drop(self.append(machines, &http, &machine.url()).await);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn append(&self, machines: &Machines, http: &Http, url: &str) -> Result<(), String> {
        let number = self.revisions.lock().unwrap().len();
        let operations = json!([
            { "op": "save", "db": "ledger", "col": "entries", "doc": saved(number) },
            { "op": "delete", "db": "ledger", "col": "entries", "id": deleted_id(number) },
        ]);
        let request = http.request(&machines.directory, Method::POST, &format!("{url}/api/batch"));
        let request = request
            .header("Idempotency-Key", format!("ledger {number}"))
            .body(json!({ "operations": operations }).to_string());

        let response = match send(request).await {
            Sent::Answer(response) => response.success()?,
            Sent::Never(error) | Sent::Lost(error) => return Err(error),
        };
        self.revisions.lock().unwrap().push(response["rev"].as_u64().unwrap());
        Ok(())
    }

    /// Completes the entry that was in flight, and returns the revision of that last one.
    pub async fn close(&self, machines: &Machines) -> u64 {
        let http = Http::new(&machines.directory);
        let url = machines.all[0].url();
        eventually(LIMIT, "the last entry is written", async || self.append(machines, &http, &url).await).await;
        *self.revisions.lock().unwrap().last().unwrap()
    }

    /// The point of every entry. This empties the collection, because only previous versions are listed with their times.
    pub async fn take_points(&self, machines: &Machines) -> Result<Vec<Point>, String> {
        let clear = json!({ "command": "db.entries.deleteMany({})" });
        request(machines, Method::POST, "/api/command?db=ledger", &clear).await?;

        let mut times: HashMap<u64, u64> = HashMap::new();
        for number in 0..DOCUMENTS {
            let path = format!("/api/versions?{COLLECTION}&id={}", id(number));
            for version in request(machines, Method::GET, &path, &Value::Null).await?.as_array().unwrap() {
                let (time, rev) = version.as_str().unwrap().split_once('_').unwrap();
                times.insert(rev.parse().unwrap(), time.parse().unwrap());
            }
        }

        let point = |&rev: &u64| match times.get(&rev) {
            Some(&time_ms) => Ok(Point { rev, time_ms }),
            None => Err(format!("the ledger has no version of revision {rev}")),
        };
        self.revisions.lock().unwrap().iter().map(point).collect()
    }
}

fn id(number: usize) -> String {
    format!("{:03}", number % DOCUMENTS)
}

fn deleted_id(number: usize) -> String {
    id(7 * number + 3)
}

/// The document of an entry. Its 4 KB of noise fill a small backlog and a slow link.
fn saved(number: usize) -> Value {
    let mut seed = Seed::new(number as u64);
    let noise: Vec<_> = (0..200).map(|_| seed.next().to_string()).collect();
    json!({ "_id": id(number), "number": number, "noise": noise.concat() })
}

/// The documents after the first `entries` entries, by id.
pub fn content(entries: usize) -> Vec<Value> {
    let mut numbers = BTreeMap::new();
    for number in 0..entries {
        numbers.insert(id(number), number);
        numbers.remove(&deleted_id(number));
    }
    numbers.into_values().map(saved).collect()
}
