//! Transactions over MongoDB's wire protocol.

use std::time::Duration;

use bson::{Bson, Document, doc};

use crate::clients::mongo::{DATABASE, Failure, Session, to_json};
use crate::mongo::{Reply, in_transaction};
use crate::workload::clients::transactions::{COLLECTION, Pattern, Transport, rows, run};
use crate::workload::clients::{Client, ClientContext};
use crate::workload::directory::Target;
use crate::workload::history::{End, Protocol, Row, Rows, TransactionRecord};
use crate::workload::updates;

const MAX_ATTEMPTS: usize = 3;
const MAX_THINK_TIME: Duration = Duration::from_millis(50);

pub struct MongoTransactions {
    database: &'static str,
    session: Session,
}

impl MongoTransactions {
    pub fn new(database: &'static str) -> Self {
        MongoTransactions { database, session: Session::new() }
    }
}

impl Client for MongoTransactions {
    async fn step(&mut self, desk: &mut ClientContext) {
        let Some(target) = desk.node() else { return };
        let database = self.database;
        let done = TransactionRecord {
            tag: desk.work.tag(),
            start: desk.work.now(),
            protocol: Protocol::Mongo,
            database,
            // The snapshot must include every write that was acknowledged before the transaction starts.
            since: desk.work.newest(),
            ..TransactionRecord::default()
        };
        let mut transaction = Transaction::begin(&mut self.session, database, target);
        if !run(desk, &mut transaction, Pattern::Mixed, done).await {
            // As in a driver, the result of an abort is ignored.
            transaction.finish(desk, "abortTransaction").await.ok();
        }
    }
}

/// Runs `command` alone in a transaction, and retries it in the same session as a driver does. Now and then it abandons
/// a retry, like a client that dies while it holds a lease.
pub async fn run_alone(desk: &mut ClientContext, session: &mut Session, command: Document) -> updates::Reply<Reply> {
    let Some(target) = desk.node() else { return updates::Reply::Rejected("no node".to_owned()) };

    for attempt in 0..MAX_ATTEMPTS {
        let mut transaction = Transaction::begin(session, DATABASE, target.clone());
        let Some(reply) = transaction.execute(desk, command.clone()).await else { break };
        if attempt > 0 && desk.seed.chance(5) {
            *session = Session::new();
            break;
        }

        tokio::time::sleep(desk.seed.between(Duration::ZERO, MAX_THINK_TIME)).await;
        match transaction.commit(desk, MAX_ATTEMPTS).await {
            End::Acknowledged => return updates::Reply::Done(reply),
            End::Unknown => return updates::Reply::Unknown("the commit is in doubt".to_owned()),
            _ => {}
        }
    }
    updates::Reply::Rejected("not committed".to_owned())
}

struct Transaction<'a> {
    session: &'a mut Session,
    database: &'static str,
    target: Target,
    is_first: bool,
    /// The last `recoveryToken`.
    token: Option<Bson>,
}

impl<'a> Transaction<'a> {
    fn begin(session: &'a mut Session, database: &'static str, target: Target) -> Self {
        session.number += 1;
        Transaction { session, database, target, is_first: true, token: None }
    }

    async fn send(&mut self, desk: &ClientContext, db: &str, command: Document) -> Result<Reply, Failure> {
        let is_first = std::mem::take(&mut self.is_first);
        let command = in_transaction(command, &self.session.id, self.session.number, is_first);
        self.session.run(&desk.work.directory, &self.target, db, command).await
    }

    /// Runs a read or a write, and returns its reply if it succeeded.
    async fn execute(&mut self, desk: &ClientContext, command: Document) -> Option<Reply> {
        let reply = self.send(desk, self.database, command).await.ok().filter(Reply::is_ok)?;
        self.token = Some(reply.body.get("recoveryToken").expect("a reply in a transaction has a token").clone());
        Some(reply)
    }

    async fn query(&mut self, desk: &ClientContext, filter: Document) -> Option<Rows> {
        let (cursor, documents) = self.execute(desk, doc! { "find": COLLECTION, "filter": filter }).await?.batch();
        assert_eq!(cursor, 0, "all rows fit into one batch");
        rows(&to_json(&documents.into()))
    }

    /// Sends the command `name`, which commits or aborts.
    async fn finish(&mut self, desk: &ClientContext, name: &str) -> Result<Reply, Failure> {
        let mut command = doc! { name: 1 };
        if let Some(token) = &self.token {
            command.insert("recoveryToken", token.clone());
        }
        self.send(desk, "admin", command).await
    }
}

impl Transport for Transaction<'_> {
    async fn get(&mut self, desk: &mut ClientContext, id: &str) -> Option<Option<Row>> {
        Some(self.query(desk, doc! { "_id": id }).await?.remove(id))
    }

    async fn find(&mut self, desk: &mut ClientContext, group: Option<usize>) -> Option<Rows> {
        // The field is stored as int32, so the index and the conflict check must treat both types alike.
        self.query(desk, group.map(|group| doc! { "group": group as i64 }).unwrap_or_default()).await
    }

    async fn put(&mut self, desk: &mut ClientContext, col: &str, id: &str, row: Option<&Row>) -> Option<()> {
        let command = match row {
            Some(row) => {
                doc! { "update": col, "updates": [{ "q": { "_id": id }, "u": document(row), "upsert": true }] }
            }
            None => doc! { "delete": col, "deletes": [{ "q": { "_id": id }, "limit": 1 }] },
        };
        self.execute(desk, command).await.map(drop)
    }

    async fn commit(&mut self, desk: &mut ClientContext, attempts: usize) -> End {
        let mut outcome = End::Not;
        for _ in 0..attempts {
            match self.finish(desk, "commitTransaction").await {
                Ok(reply) if reply.is_ok() => return End::Acknowledged,
                // A driver runs the transaction again, so this label must also rule out every earlier attempt.
                Ok(reply) if reply.has_label("TransientTransactionError") => return End::Not,
                Ok(reply) if reply.is_in_doubt() => outcome = End::Unknown,
                Err(Failure::Lost(_)) => outcome = End::Unknown,
                Ok(_) | Err(Failure::NotSent(_)) => {}
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
            if let Some(other) = desk.node() {
                self.target = other;
            }
        }
        outcome
    }
}

fn document(row: &Row) -> Document {
    let list: Vec<i64> = row.list.iter().map(|tag| tag.cast_signed()).collect();
    doc! { "group": row.group as i32, "by": row.by.cast_signed(), "money": row.money, "list": list }
}
