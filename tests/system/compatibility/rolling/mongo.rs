//! The workload on the MongoDB port: retryable writes of typed values, index builds, transactions and contention.

use std::time::{Duration, Instant};

use bson::oid::ObjectId;
use bson::{DateTime, Decimal128, Document, doc};
use futures_util::future::join_all;

use crate::common::{Cluster, LIMIT};
use crate::mongodb::wire::{Connection, Reply, code, in_transaction, retryable, session_id};

const DB: &str = "typed";
/// How long one command may take, including its retries.
const DEADLINE: Duration = Duration::from_secs(90);
const RETRY_DELAY: Duration = Duration::from_millis(150);
/// `PrimarySteppedDown`, `ShutdownInProgress`, `ExceededTimeLimit` and `TemporarilyUnavailable`.
const TEMPORARY: [i64; 4] = [189, 91, 262, 365];
/// The clients that compete for one document in each iteration.
const RIVALS: u64 = 3;

/// The MongoDB listeners of a cluster.
#[derive(Clone)]
pub struct Ports(Vec<String>);

impl Ports {
    pub fn of(cluster: &Cluster) -> Ports {
        Ports(cluster.nodes.iter().filter_map(|node| node.mongo_address()).collect())
    }

    async fn try_run(&self, node: u64, command: Document) -> Option<Reply> {
        let address = &self.0[usize::try_from(node).unwrap() % self.0.len()];
        let exchange = async { Connection::open(address).await?.try_run(DB, command).await };
        tokio::time::timeout(LIMIT, exchange).await.ok()?.ok()
    }

    /// Sends a command to node `first`, and to the following nodes while it gets no definite reply.
    async fn run(&self, first: u64, command: Document) -> Reply {
        let (deadline, mut node) = (Instant::now() + DEADLINE, first);
        loop {
            match self.try_run(node, command.clone()).await {
                Some(reply) if reply.code().is_none_or(|code| !TEMPORARY.contains(&code)) => return reply,
                failure => assert!(Instant::now() < deadline, "{command} failed: {failure:?}"),
            }
            node += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Sends a retryable write through two nodes, which may run different versions and must report the same result.
    async fn write(&self, node: u64, command: Document) -> Reply {
        let command = retryable(command, &session_id(), 1);
        let (first, retry) = (self.run(node, command.clone()).await, self.run(node + 1, command).await);
        let result = |reply: &Reply| (reply.code(), reply.body.get("n").cloned(), reply.body.get("value").cloned());
        assert_eq!(result(&first), result(&retry), "{first} {retry}");
        first
    }

    pub async fn iteration(&self, n: u64) {
        let (number, price) = (i64::try_from(n).unwrap(), "0.10".parse::<Decimal128>().unwrap());
        let unique = doc! { "key": { "number": 1 }, "name": "number", "unique": true };
        self.run(n, doc! { "createIndexes": "events", "indexes": [unique] }).await.ok();
        let event =
            || doc! { "_id": ObjectId::new(), "number": number, "at": DateTime::now(), "tags": { "a": 1, "b": 2 } };
        self.write(n, doc! { "insert": "events", "documents": [event(), event()] }).await.error(code::DUPLICATE_KEY);

        let change = doc! {
            "$inc": { "n": 1_i64, "sum": price },
            "$push": { "last": { "$each": [number], "$slice": -3 } },
            "$currentDate": { "at": { "$type": "timestamp" } },
        };
        self.write(n, doc! { "findAndModify": "totals", "query": { "_id": 1 }, "update": change, "upsert": true })
            .await
            .ok();
        let invalid = doc! { "q": { "_id": 1 }, "u": { "$inc": { "last": 1 } } };
        assert!(!self.write(n, doc! { "update": "totals", "updates": [invalid] }).await.is_ok());
        let many = doc! { "q": { "number": { "$gte": number - 2 } }, "u": { "$set": { "tags": { "c": number } } }, "multi": true };
        self.run(n, doc! { "update": "events", "updates": [many] }).await.ok();

        // A transaction ends when its node restarts. The digests show whether all nodes decided alike.
        let session = session_id();
        let pair = doc! { "insert": "pairs", "documents": [event(), event()] };
        if self.try_run(n, in_transaction(pair, &session, 1, true)).await.is_some_and(|reply| reply.is_ok()) {
            self.try_run(n, in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await;
        }

        join_all((0..RIVALS).map(|rival| self.compete(n + rival))).await;
    }

    /// Increments one field of the totals with a pipeline, and another in a transaction that leaves a receipt.
    async fn compete(&self, node: u64) {
        let pipeline = vec![doc! { "$set": { "views": { "$add": [{ "$ifNull": ["$views", 0] }, 1] } } }];
        let view = doc! { "update": "totals", "updates": [{ "q": { "n": { "$gt": 0 } }, "u": pipeline }] };
        let view = retryable(view, &session_id(), 1);
        // Releases give up under contention.
        let deadline = Instant::now() + DEADLINE;
        while self.run(node, view.clone()).await.code() == Some(code::WRITE_CONFLICT) {
            assert!(Instant::now() < deadline, "{view} keeps conflicting");
        }

        let session = session_id();
        let statements = [
            doc! { "findAndModify": "totals", "query": { "_id": 1 }, "update": { "$inc": { "sold": 1 } } },
            doc! { "insert": "receipts", "documents": [{ "_id": ObjectId::new() }] },
            doc! { "commitTransaction": 1 },
        ];
        'attempts: for number in 1..=3 {
            for (position, statement) in statements.iter().enumerate() {
                let command = in_transaction(statement.clone(), &session, number, position == 0);
                if !self.try_run(node, command).await.is_some_and(|reply| reply.is_ok()) {
                    continue 'attempts;
                }
            }
            return;
        }
    }

    /// Asserts that every node has the writes of each iteration exactly once, with their types.
    pub async fn verify(&self, iterations: u64) {
        let iterations = i64::try_from(iterations).unwrap();
        for node in 0..self.0.len() as u64 {
            let count = async |command: Document| i64::from(self.run(node, command).await.ok().get_i32("n").unwrap());
            assert_eq!(count(doc! { "count": "events", "query": { "at": { "$type": "date" } } }).await, iterations);
            assert_eq!(count(doc! { "count": "totals", "query": { "n": iterations } }).await, 1);
            let paired = count(doc! { "count": "pairs" }).await;
            assert!(paired > 0 && paired % 2 == 0, "{paired}");

            let sold = count(doc! { "count": "receipts" }).await;
            let totals = doc! { "views": iterations * RIVALS.cast_signed(), "sold": sold };
            assert_eq!(count(doc! { "count": "totals", "query": totals }).await, 1);
        }
    }
}
