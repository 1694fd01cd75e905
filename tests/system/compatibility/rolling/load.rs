//! Client load for a rolling upgrade. It covers the commands whose evaluation depends on the feature level: rules,
//! validators, indexes, transactions, restores, and writes through the MongoDB port.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use jettra_client::JettraClient;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use super::mongo::Ports;
use crate::common::{Answer, Cluster, Http, SECOND, eventually, send};

/// How long one operation may take, including its retries.
const DEADLINE: Duration = Duration::from_secs(90);

/// The pause between two iterations of a workload.
const PAUSE: Duration = Duration::from_millis(150);

/// The documents in the database that is backed up and restored.
const ARCHIVED: usize = 20;

#[derive(Debug, Clone, Copy)]
enum Workload {
    Saves,
    Rules,
    Indexes,
    Transactions,
    Restores,
    Mongo,
    Validators,
}

struct Worker {
    workload: Workload,
    iterations: Arc<AtomicU64>,
    task: JoinHandle<()>,
}

/// One task for each workload. Iteration `n` starts at node `n % 3`.
pub struct Load {
    stop: Arc<AtomicBool>,
    workers: Vec<Worker>,
}

impl Load {
    pub async fn start(cluster: &Cluster) -> Load {
        let urls: Vec<String> = cluster.nodes.iter().map(|node| node.url()).collect();
        let builder = urls.iter().fold(JettraClient::builder(), |builder, url| builder.url(url));
        let client = builder.deadline(DEADLINE).build().unwrap();
        let nodes = Nodes { http: Http::new(30 * SECOND), urls, client, mongo: Ports::of(cluster) };
        nodes.create_schema().await;
        let stop = Arc::new(AtomicBool::new(false));
        let all = [
            Workload::Saves,
            Workload::Rules,
            Workload::Indexes,
            Workload::Transactions,
            Workload::Restores,
            Workload::Mongo,
            Workload::Validators,
        ];
        let workers = all.into_iter().map(|workload| {
            let iterations = Arc::new(AtomicU64::new(0));
            let task = tokio::spawn(nodes.clone().run(workload, iterations.clone(), stop.clone()));
            Worker { workload, iterations, task }
        });
        Load { workers: workers.collect(), stop }
    }

    /// Waits until every workload has completed an iteration through each node.
    pub async fn progress(&mut self) {
        let before: Vec<u64> = self.workers.iter().map(|worker| worker.iterations.load(Ordering::Relaxed)).collect();
        for (Worker { workload, iterations, task }, before) in self.workers.iter_mut().zip(before) {
            eventually(2 * DEADLINE, &format!("the workload {workload:?} progresses"), async || {
                assert!(!task.is_finished(), "the workload {workload:?} failed");
                let done = iterations.load(Ordering::Relaxed) - before;
                if done > 3 { Ok(()) } else { Err(format!("{done} iterations")) }
            })
            .await;
        }
    }

    /// Stops the load, and asserts that every node has each acknowledged write exactly once.
    pub async fn stop_and_verify(self, cluster: &Cluster) {
        self.stop.store(true, Ordering::Relaxed);
        let mut iterations = Vec::new();
        for worker in self.workers {
            worker.task.await.unwrap();
            iterations.push(worker.iterations.load(Ordering::Relaxed));
        }
        for node in &cluster.nodes {
            let count = async |place: &str| node.get(&format!("/api/count?{place}")).await.ok()["count"].clone();
            assert_eq!(count("db=proof&col=writes").await, iterations[0]);
            assert_eq!(count("db=shop&col=orders").await, iterations[1]);
            assert_eq!(count("db=restored&col=items").await, ARCHIVED);
            let accounts = node.get("/api/query?db=bank&col=accounts").await.ok();
            let total: i64 = accounts.as_array().unwrap().iter().map(|account| account["sum"].as_i64().unwrap()).sum();
            assert_eq!(total, 0, "{accounts}");
        }
        Ports::of(cluster).verify(iterations[Workload::Mongo as usize]).await;
        cluster.digests_agree().await;
    }
}

#[derive(Clone)]
struct Nodes {
    http: Http,
    urls: Vec<String>,
    client: JettraClient,
    mongo: Ports,
}

impl Nodes {
    fn request(&self, node: u64, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, &format!("{}{path}", self.urls[usize::try_from(node).unwrap() % self.urls.len()]))
    }

    /// Sends an idempotent request to node `first`, and to the following nodes while it gets no definite response.
    async fn send(&self, first: u64, key: &str, method: Method, path: &str, body: &Value) -> Answer {
        let (deadline, mut node) = (Instant::now() + DEADLINE, first);
        loop {
            let request = self.request(node, method.clone(), path).header("Idempotency-Key", key);
            match send(request.body(body.to_string())).await {
                Ok(response) if !matches!(response.status, 429 | 503 | 504) => return response,
                failure => assert!(Instant::now() < deadline, "{method} {path} failed: {failure:?}"),
            }
            node += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn create_schema(&self) {
        let rules = json!({ "_id": "rules", "orders": [
            { "number": { "type": "unique" } },
            { "buyer": { "type": "referenced", "collectionreferenced": "people", "externalfield": "_id" } },
            { ".": { "type": "jsonschema", "value": {
                "required": ["lines"],
                "properties": { "lines": { "type": "array", "uniqueItems": true, "items": { "minimum": 0 } },
                    "code": { "pattern": "^[A-Z]{2}-[0-9]+$" }, "extra": { "propertyNames": false } },
            } } },
        ] });
        let partial = json!({ "database": "shop", "collection": "orders", "field": "lines",
            "filter": { "lines": { "$elemMatch": { "$gte": 10 } } } });
        let items = (0..ARCHIVED).map(|n| json!({ "n": n })).collect();
        for (step, (path, body)) in [
            ("/api/doc?db=shop&col=people", json!({ "_id": "ann" })),
            ("/api/doc?db=shop&col=_rules", rules),
            ("/api/index", partial),
            ("/api/docs?db=bank&col=accounts", json!([{ "_id": "a", "sum": 0 }, { "_id": "b", "sum": 0 }])),
            ("/api/docs?db=archive&col=items", items),
            ("/api/doc?db=archive&col=_rules", json!({ "items": [{ "n": { "type": "unique" } }] })),
        ]
        .iter()
        .enumerate()
        {
            self.send(0, &format!("setup-{step}"), Method::POST, path, body).await.ok();
        }
    }

    async fn run(self, workload: Workload, iterations: Arc<AtomicU64>, stop: Arc<AtomicBool>) {
        while !stop.load(Ordering::Relaxed) {
            let n = iterations.load(Ordering::Relaxed);
            match workload {
                Workload::Saves => self.save(n).await,
                Workload::Mongo => self.mongo.iteration(n).await,
                Workload::Rules => self.rules(n).await,
                Workload::Validators => self.validators(n).await,
                Workload::Indexes => self.indexes(n).await,
                Workload::Transactions | Workload::Restores => self.until_complete(workload, n).await,
            }
            iterations.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// The Rust client retries by itself, so the call must never fail. The server chooses the id, so a write that was
    /// applied twice would be counted twice.
    async fn save(&self, n: u64) {
        self.client.save("proof", "writes", &json!({ "n": n })).await.unwrap();
    }

    /// One valid write and several that rules reject. A retry through another node gets the stored rejection.
    async fn rules(&self, n: u64) {
        let path = "/api/doc?db=shop&col=orders";
        let order =
            |number: Value, buyer: &str, lines: Value| json!({ "number": number, "buyer": buyer, "lines": lines });
        let valid = order(n.into(), "ann", (0..50).collect());
        self.send(n, &format!("order-{n}"), Method::POST, path, &valid).await.ok();
        for (rule, code, invalid) in [
            ("unique", "conflict", order(n.into(), "ann", json!([]))),
            ("referenced", "validation_failed", order("x".into(), "nobody", json!([]))),
            ("schema", "validation_failed", order("x".into(), "ann", json!([1, 1, -1]))),
            ("pattern", "validation_failed", json!({ "number": "x", "buyer": "ann", "lines": [], "code": "a-1" })),
            ("names", "validation_failed", json!({ "number": "x", "buyer": "ann", "lines": [], "extra": { "a": 1 } })),
        ] {
            let key = format!("{rule}-{n}");
            let first = self.send(n, &key, Method::POST, path, &invalid).await.error(code);
            assert_eq!(self.send(n + 1, &key, Method::POST, path, &invalid).await.error(code), first);
        }
    }

    /// Sets a validator whose meaning depends on the feature level. The digests show whether all nodes decided alike.
    async fn validators(&self, n: u64) {
        let post = async |step: &str, path: &str, body: Value| {
            self.send(n, &format!("validator-{step}-{n}"), Method::POST, path, &body).await
        };
        let insert = async |step: &str, document: Value| post(step, "/api/doc?db=validated&col=c", document).await;
        let command = "db.runCommand({collMod: 'c', validator: {$expr: {$or: [{$toDate: '$s'}, '$l.0']}}})";

        post("database", "/api/dbs", json!({ "name": "validated", "model": "bson" })).await.ok();
        insert("valid", json!({ "s": "2024-06-15" })).await.ok();
        post("set", "/api/command?db=validated", json!({ "command": command })).await.ok();

        insert("invalid", json!({ "s": "never" })).await.error("validation_failed");
        for (step, document) in [("date", json!({ "s": "2024/06/15" })), ("path", json!({ "l": [0] }))] {
            let response = insert(step, document).await;
            if response.success().is_err() {
                response.error("validation_failed");
            }
        }
    }

    /// Builds a compound index, and makes it multikey between the read and the commit of a transaction that used it.
    async fn indexes(&self, n: u64) {
        let place = format!("db=indexed&col=c{n}");
        let write = async |step: &str, method: Method, path: &str, body: Value| {
            self.send(n, &format!("{step}-{n}"), method, path, &body).await.ok()
        };
        write(
            "fill",
            Method::POST,
            &format!("/api/docs?{place}"),
            (0..10).map(|a| json!({ "a": a, "b": a })).collect(),
        )
        .await;
        let index = json!({ "database": "indexed", "collection": format!("c{n}"), "field": "a,b" });
        write("index", Method::POST, "/api/index", index).await;
        let tx = self.begin(n).await;
        if let Ok(tx) = &tx {
            let range = format!(r#"/api/query?{place}&filter={{"a":{{"$gt":20,"$lt":30}}}}&tx={tx}"#);
            drop(self.call(n, Method::GET, &range, "").await);
            drop(self.call(n, Method::POST, &format!("/api/doc?db=indexed&col=commits&tx={tx}"), "{}").await);
        }
        write("array", Method::POST, &format!("/api/doc?{place}"), json!({ "a": [10, 40], "b": 0 })).await;
        if let Ok(tx) = &tx {
            // The outcome depends on the feature level. The digests show whether all nodes decided alike.
            drop(self.call(n, Method::POST, &format!("/api/tx/commit?txID={tx}"), "").await);
        }
        if let Some(previous) = n.checked_sub(3) {
            write("drop", Method::DELETE, &format!("/api/cols?database=indexed&collection=c{previous}"), json!({}))
                .await;
        }
    }

    /// Transactions and restores end with the node that runs them, so they start over on the next node.
    async fn until_complete(&self, workload: Workload, first: u64) {
        let deadline = Instant::now() + DEADLINE;
        for node in first.. {
            let outcome = match workload {
                Workload::Transactions => self.transfer(node).await,
                _ => self.backup_and_restore(node).await,
            };
            let Err(why) = outcome else { return };
            assert!(Instant::now() < deadline, "{workload:?} failed: {why}");
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Sends one request. Panics on a response that a restarting node cannot explain.
    async fn call(
        &self,
        node: u64,
        method: Method,
        path: &str,
        body: impl Into<reqwest::Body>,
    ) -> Result<Value, String> {
        let response = send(self.request(node, method, path).body(body)).await?;
        assert!(matches!(response.status, 200 | 404 | 409 | 429 | 503 | 504), "{path}: {}", response.summary());
        response.success()
    }

    async fn begin(&self, node: u64) -> Result<String, String> {
        Ok(self.call(node, Method::POST, "/api/tx/begin", "").await?["txID"].as_str().unwrap().to_owned())
    }

    /// Moves one unit between two accounts. Each request goes to another node, which relays it.
    async fn transfer(&self, node: u64) -> Result<(), String> {
        let tx = self.begin(node).await?;
        for (id, change) in [("a", -1), ("b", 1)] {
            let path = format!("/api/doc?db=bank&col=accounts&id={id}&tx={tx}");
            let sum = self.call(node + 1, Method::GET, &path, "").await?["sum"].as_i64().unwrap();
            self.call(node + 2, Method::PUT, &path, json!({ "sum": sum + change }).to_string()).await?;
        }
        self.call(node, Method::POST, &format!("/api/tx/commit?txID={tx}"), "").await.map(drop)
    }

    /// Makes a backup on one node and restores it through the next, which may run the other version.
    async fn backup_and_restore(&self, node: u64) -> Result<(), String> {
        let backup = self.call(node, Method::POST, "/api/backup?db=archive", "").await?;
        let download = format!("/api/backup/download?file={}", backup["file"].as_str().unwrap());
        let bytes =
            async { self.request(node, Method::GET, &download).send().await?.error_for_status()?.bytes().await };
        let bytes = bytes.await.map_err(|e| e.to_string())?;
        self.call(node + 1, Method::POST, "/api/restore/upload?db=restored", bytes).await?;
        let restored = self.call(node, Method::GET, "/api/count?db=restored&col=items", "").await?;
        assert_eq!(restored["count"], ARCHIVED);
        Ok(())
    }
}
