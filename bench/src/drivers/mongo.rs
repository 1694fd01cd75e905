//! MongoDB's wire protocol. Nothing here depends on the server, so MongoDB and JettraDB receive the same messages.
//!
//! Writes ask for `w: "majority", j: true`, and reads use the default read concern. Only the retryable put has a
//! session.

use std::net::SocketAddr;

use serde_json::{Map, Value, json};

use super::bson::{self, Raw, Writer};
use super::session::Session;
use super::socket::Socket;
use super::{Driver, unexpected, unsupported};
use crate::Result;
use crate::documents::{filling, key, serial};
use crate::workload::{RANGE, Workload};

/// Not the database of the HTTP driver: in JettraDB, this one has the `bson` value model.
const DATABASE: &str = "bench_bson";
const OP_MSG: u32 = 2013;
/// The message header, the flags and the kind of the first section.
const BODY_OFFSET: usize = 21;

pub struct Mongo {
    socket: Socket,
    request: Vec<u8>,
    request_id: u32,
    session: Session,
}

impl Mongo {
    /// Runs a command in the `admin` database.
    pub async fn admin(&mut self, command: &Value) -> Result<Value> {
        Ok(self.run("admin", |body| body.json(command)).await?.to_json())
    }

    /// Sends a command and returns its reply, unless that reports an error of any kind.
    async fn run(&mut self, database: &str, command: impl FnOnce(Writer<'_>) -> Writer<'_>) -> Result<Raw<'_>> {
        self.request_id += 1;
        self.request.clear();
        self.request.resize(BODY_OFFSET, 0);
        bson::write(&mut self.request, |body| command(body).string("$db", database));
        let header = [self.request.len() as u32, self.request_id, 0, OP_MSG].map(u32::to_le_bytes);
        self.request[..16].copy_from_slice(header.as_flattened());
        self.socket.send(&self.request).await?;

        let (header, _) = self.socket.receive(BODY_OFFSET).await?.as_chunks();
        let [length, _, response_to, opcode] = std::array::from_fn(|index| u32::from_le_bytes(header[index]));
        if (response_to, opcode) != (self.request_id, OP_MSG) {
            return Err(format!("the reply has opcode {opcode} and answers request {response_to}").into());
        }
        let reply = Raw::document(&self.socket.receive(length as usize).await?[BODY_OFFSET..]);
        let has_errors = reply.fields().any(|(name, _)| matches!(name, b"writeErrors" | b"writeConcernError"));
        check(reply, reply.number("ok") == Some(1.0) && !has_errors)?;
        Ok(reply)
    }

    async fn write(&mut self, command: impl FnOnce(Writer<'_>) -> Writer<'_>) -> Result<Raw<'_>> {
        self.run(DATABASE, |body| {
            command(body).document("writeConcern", |concern| concern.string("w", "majority").boolean("j", true))
        })
        .await
    }

    async fn insert(&mut self, collection: &str) -> Result<()> {
        let reply = self.write(|body| {
            body.string("insert", collection)
                .array_of_one("documents", |document| document.string("_id", &serial()).string("filling", &filling()))
        });
        let reply = reply.await?;
        check(reply, reply.number("n") == Some(1.0))
    }

    /// Updates document `number` and expects it to change.
    async fn update(
        &mut self,
        workload: Workload,
        number: u32,
        change: impl FnOnce(Writer<'_>) -> Writer<'_>,
    ) -> Result<()> {
        let session_id = self.session.id;
        let write_number = (workload == Workload::RetryablePut).then(|| self.session.next_number());

        let reply = self.write(|body| {
            let body = body.string("update", workload.collection()).array_of_one("updates", |statement| {
                change(statement.document("q", |filter| filter.string("_id", &key(number))))
            });
            let Some(write_number) = write_number else { return body };
            body.document("lsid", |lsid| lsid.uuid("id", &session_id.to_be_bytes())).long("txnNumber", write_number)
        });
        let reply = reply.await?;
        check(reply, reply.number("n") == Some(1.0) && reply.number("nModified") == Some(1.0))
    }

    /// Expects one batch of `count` documents that starts with document `first`.
    async fn find(
        &mut self,
        collection: &str,
        first: u32,
        count: u32,
        query: impl FnOnce(Writer<'_>) -> Writer<'_>,
    ) -> Result<()> {
        let reply = self.run(DATABASE, |body| {
            query(body.string("find", collection)).int("limit", count as i32).boolean("singleBatch", true)
        });
        let reply = reply.await?;
        let batch = reply.get("cursor").and_then(|cursor| cursor.get("firstBatch"));
        let first_id = batch.and_then(|batch| batch.get("0")?.string("_id"));
        let found = batch.map_or(0, |batch| batch.fields().count());
        check(reply, found == count as usize && first_id == Some(&key(first)))
    }
}

impl Driver for Mongo {
    async fn connect(address: SocketAddr) -> Result<Mongo> {
        let socket = Socket::connect(address).await?;
        let mut mongo = Mongo { socket, request: Vec::new(), request_id: 0, session: Session::new() };
        mongo.run("admin", |body| body.int("hello", 1)).await?;
        Ok(mongo)
    }

    async fn create_collection(&mut self, collection: &str, indexed: &[&str]) -> Result<()> {
        if !indexed.is_empty() {
            let keys: Map<_, _> = indexed.iter().map(|&field| (field.to_owned(), 1.into())).collect();
            let command =
                json!({ "createIndexes": collection, "indexes": [{ "key": keys, "name": indexed.join("_") }] });
            self.write(|body| body.json(&command)).await?;
        }
        Ok(())
    }

    async fn insert_many(&mut self, collection: &str, documents: &[Value]) -> Result<()> {
        let reply = self.write(|body| body.json(&json!({ "insert": collection, "documents": documents }))).await?;
        check(reply, reply.number("n") == Some(documents.len() as f64))
    }

    async fn execute(&mut self, workload: Workload, number: u32) -> Result<()> {
        let (collection, n) = (workload.collection(), number as i32);
        match workload {
            Workload::Insert => self.insert(collection).await,
            Workload::Put | Workload::RetryablePut => {
                self.update(workload, number, |statement| {
                    statement.document("u", |new| new.string("filling", &filling())).boolean("upsert", true)
                })
                .await
            }
            Workload::IncHot | Workload::IncSpread => {
                self.update(workload, number, |statement| {
                    statement.document("u", |update| update.document("$inc", |fields| fields.int("n", 1)))
                })
                .await
            }
            Workload::Get | Workload::ScatteredGet => {
                self.find(collection, number, 1, |query| {
                    query.document("filter", |filter| filter.string("_id", &key(number)))
                })
                .await
            }
            Workload::Find => {
                self.find(collection, number, 1, |query| query.document("filter", |filter| filter.int("n", n))).await
            }
            Workload::Range => {
                self.find(collection, number, RANGE, |query| {
                    let end = n + RANGE as i32;
                    query
                        .document("filter", |filter| filter.document("n", |range| range.int("$gte", n).int("$lt", end)))
                        .document("sort", |sort| sort.int("n", 1))
                })
                .await
            }
            Workload::LocalGet | Workload::Queue => unsupported(workload),
        }
    }

    async fn claim_job(&mut self) -> Result<Option<String>> {
        let reply = self.write(|body| {
            body.string("findAndModify", "jobs")
                .document("query", |filter| filter.string("state", "new"))
                .document("sort", |sort| sort.int("priority", 1))
                .document("update", |update| update.document("$set", |fields| fields.string("state", "taken")))
        });
        let reply = reply.await?;
        let job = reply.get("value");
        let id = job.filter(|job| job.string("state") == Some("new")).and_then(|job| job.string("_id"));
        check(reply, id.is_some() || job.is_some_and(Raw::is_null))?;
        Ok(id.map(str::to_owned))
    }

    async fn count_new_jobs(&mut self) -> Result<u64> {
        let command = json!({ "count": "jobs", "query": { "state": "new" } });
        let reply = self.run(DATABASE, |body| body.json(&command)).await?;
        Ok(reply.number("n").ok_or("the reply to count has no n")? as u64)
    }
}

fn check(reply: Raw<'_>, is_expected: bool) -> Result<()> {
    if is_expected { Ok(()) } else { unexpected(reply.to_json().to_string().as_bytes()) }
}
