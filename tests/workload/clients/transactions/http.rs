//! Transactions over HTTP.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};

use super::{COLLECTION, DATABASE, Pattern, Transport, index, row, rows, run};
use crate::transport::RequestBuilder;
use crate::workload::clients::wire::{self, LIMIT, Sent};
use crate::workload::clients::{Client, ClientContext};
use crate::workload::history::{End, Row, Rows, TransactionRecord};

/// The longest pause of a slow transaction before a read. Its node compacts or installs a snapshot meanwhile.
const THINKING: Duration = Duration::from_secs(4);

pub struct Transactions {
    pattern: Pattern,
    has_index: bool,
    is_slow: bool,
}

impl Transactions {
    pub fn quick(pattern: Pattern) -> Self {
        Transactions { pattern, has_index: false, is_slow: false }
    }

    pub fn slow() -> Self {
        Transactions { pattern: Pattern::Mixed, has_index: false, is_slow: true }
    }
}

/// Sends one request and returns its result or its error, which is `null` if there was no response.
async fn ask(desk: &ClientContext, url: &str, method: Method, path: &str, body: String) -> Result<Value, Value> {
    let request = desk.http.request(&desk.work.directory, method, &format!("{url}{path}&{LIMIT}")).body(body);
    result_of(request).await
}

async fn result_of(request: RequestBuilder) -> Result<Value, Value> {
    let Sent::Answer(answer) = wire::send(request).await else { return Err(Value::Null) };
    answer.success().map_err(|_| serde_json::from_str::<Value>(&answer.body).unwrap_or_default()["error"].clone())
}

impl Client for Transactions {
    async fn step(&mut self, desk: &mut ClientContext) {
        let Some(url) = desk.node().map(|target| target.url) else { return };
        if !self.has_index {
            self.has_index = ask(desk, &url, Method::POST, "/api/index?", index().to_string()).await.is_ok();
        }
        let start = desk.work.now();
        let Some(mut transaction) = Transaction::begin(desk, url, DATABASE).await else { return };
        transaction.is_slow = self.is_slow;
        let done = TransactionRecord {
            tag: desk.work.tag(),
            start,
            database: DATABASE,
            since: transaction.since,
            ..TransactionRecord::default()
        };
        run(desk, &mut transaction, self.pattern, done).await;
    }
}

/// An open transaction.
#[derive(Clone)]
pub struct Transaction {
    url: String,
    id: String,
    database: &'static str,
    /// The revision of its snapshot.
    since: u64,
    is_slow: bool,
}

impl Transaction {
    pub async fn begin(desk: &ClientContext, url: String, database: &'static str) -> Option<Self> {
        Self::begin_with(desk, url, database, "").await
    }

    async fn begin_with(desk: &ClientContext, url: String, database: &'static str, parameters: &str) -> Option<Self> {
        let begun = ask(desk, &url, Method::POST, &format!("/api/tx/begin?{parameters}"), String::new()).await.ok()?;
        let id = begun["txID"].as_str().unwrap().to_owned();
        Some(Transaction { url, id, database, since: begun["rev"].as_u64().unwrap(), is_slow: false })
    }

    async fn ask(&self, desk: &mut ClientContext, method: Method, path: &str, body: String) -> Result<Value, Value> {
        // Another node relays the request to the owner.
        let relay = if desk.seed.chance(15) { desk.node() } else { None };
        let url = relay.as_ref().map_or(&self.url, |node| &node.url);
        ask(desk, url, method, &format!("/api/{path}&db={}&tx={}", self.database, self.id), body).await
    }

    async fn read(&self, desk: &mut ClientContext, path: &str) -> Result<Value, Value> {
        if self.is_slow && !desk.work.is_over() {
            tokio::time::sleep(desk.seed.between(Duration::ZERO, THINKING)).await;
        }
        self.ask(desk, Method::GET, path, String::new()).await
    }
}

#[allow(dead_code, reason = "only the simulator uses them")]
impl Transaction {
    /// Begins the next attempt after a conflict, which waits for a lease.
    pub async fn begin_retry(&self, desk: &ClientContext, url: String) -> Option<Self> {
        Self::begin_with(desk, url, self.database, &format!("retry={}", self.id)).await
    }

    /// Runs a statement in mongosh syntax.
    pub async fn command(&self, desk: &mut ClientContext, text: &str) -> Option<Value> {
        self.ask(desk, Method::POST, "command?", json!({ "command": text }).to_string()).await.ok()
    }

    /// Sends one attempt of a statement to `url`, with the header that identifies it.
    pub async fn attempt(&self, desk: &ClientContext, url: &str, header: (&str, &str), text: &str) -> Option<Value> {
        let url = format!("{url}/api/command?db={}&tx={}&{LIMIT}", self.database, self.id);
        let request = desk.http.request(&desk.work.directory, Method::POST, &url).header(header.0, header.1);
        result_of(request.body(json!({ "command": text }).to_string())).await.ok()
    }

    /// Sends a batch to `url`. The error is `null` if there was no response.
    pub async fn batch(&self, desk: &ClientContext, url: &str, operations: &[Value]) -> Result<Value, Value> {
        let body = json!({ "operations": operations }).to_string();
        ask(desk, url, Method::POST, &format!("/api/batch?tx={}", self.id), body).await
    }

    /// Sends one commit to `url`. The outcome is that of the transaction, whatever other requests are in flight.
    pub async fn try_commit(&self, desk: &ClientContext, url: &str) -> End {
        match ask(desk, url, Method::POST, &format!("/api/tx/commit?txID={}", self.id), String::new()).await {
            Ok(answer) => End::Committed(answer["rev"].as_u64().unwrap()),
            Err(error) if is_final(&error) => End::Not,
            Err(_) => End::Unknown,
        }
    }

    /// Sends the first commit to the owner, with a time limit. If the client then gives up, any definite error is final.
    pub async fn commit_within(&self, desk: &ClientContext, limit: Duration, gives_up: bool) -> End {
        let url = format!("{}/api/tx/commit?txID={}", self.url, self.id);
        match result_of(desk.http.post_within(&desk.work.directory, &url, limit)).await {
            Ok(answer) => End::Committed(answer["rev"].as_u64().unwrap()),
            Err(error) if is_final(&error) || (gives_up && is_definite(&error)) => End::Not,
            Err(_) => End::Unknown,
        }
    }

    /// Sends one rollback to `url`. It reports the revision if the transaction has committed.
    pub async fn roll_back(&self, desk: &ClientContext, url: &str) -> End {
        match ask(desk, url, Method::POST, &format!("/api/tx/rollback?txID={}", self.id), String::new()).await {
            Ok(_) => End::Not,
            Err(error) => error["rev"].as_u64().map_or(End::Unknown, End::Committed),
        }
    }
}

impl Transport for Transaction {
    async fn get(&mut self, desk: &mut ClientContext, id: &str) -> Option<Option<Row>> {
        match self.read(desk, &format!("doc?col={COLLECTION}&id={id}")).await {
            Ok(document) => Some(Some(row(&document))),
            // With `txID`, the error is about the transaction.
            Err(error) if error["code"] == "not_found" && error["txID"].is_null() => Some(None),
            Err(_) => None,
        }
    }

    async fn find(&mut self, desk: &mut ClientContext, group: Option<usize>) -> Option<Rows> {
        let filter = group.map(|group| format!("&filter=%7B%22group%22:{group}%7D")).unwrap_or_default();
        rows(&self.read(desk, &format!("query?col={COLLECTION}{filter}")).await.ok()?)
    }

    async fn put(&mut self, desk: &mut ClientContext, col: &str, id: &str, row: Option<&Row>) -> Option<()> {
        let (method, body) = row.map_or((Method::DELETE, String::new()), |row| (Method::PUT, json!(row).to_string()));
        self.ask(desk, method, &format!("doc?col={col}&id={id}"), body).await.ok().map(drop)
    }

    async fn commit(&mut self, desk: &mut ClientContext, attempts: usize) -> End {
        let path = format!("/api/tx/commit?txID={}", self.id);
        for attempt in 0..attempts {
            match ask(desk, &self.url, Method::POST, &path, String::new()).await {
                Ok(answer) => return End::Committed(answer["rev"].as_u64().unwrap()),
                Err(error) if is_final(&error) => return End::Not,
                Err(error) if attempt == 0 && is_definite(&error) && desk.trusts_rejection() => return End::Not,
                Err(_) => tokio::time::sleep(Duration::from_millis(300)).await,
            }
            if let Some(other) = desk.node() {
                self.url = other.url;
            }
        }
        End::Unknown
    }
}

/// Whether this error of a commit promises that the transaction has written nothing, and never will.
fn is_final(error: &Value) -> bool {
    error["code"] == "conflict" || error["code"] == "not_found"
}

/// Whether this error of a commit promises that its attempt was not applied.
fn is_definite(error: &Value) -> bool {
    error["code"].as_str().is_some_and(|code| !matches!(code, "timeout" | "internal" | "unavailable"))
}
