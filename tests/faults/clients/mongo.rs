//! A client's session on MongoDB's wire protocol, with one connection to each node.
//!
//! Unlike a driver, it does not avoid nodes whose `hello` fails, and it retries more than once.

use std::collections::HashMap;

use bson::{Bson, Document, doc};
use serde_json::{Value, json};

use crate::common::{LIMIT, eventually};
use crate::mongo::{self, Connection, code};
use crate::workload::clients::retry::Retryable;
use crate::workload::clients::wire::{self, PATIENCE};
use crate::workload::clients::{ClientContext, counter, transactions};
use crate::workload::directory::{Directory, Target};
use crate::workload::updates::Reply;

/// The database with the `bson` value model.
pub const DATABASE: &str = counter::MONGO_DATABASE;

/// Errors for which the harness's writes give no reason.
const UNEXPECTED: [i64; 5] =
    [code::BAD_VALUE, code::FAILED_TO_PARSE, code::WRITE_CONFLICT, code::TRANSACTION_TOO_OLD, code::DUPLICATE_KEY];

/// Gives the administrator a SCRAM verifier, and creates [`DATABASE`] with the index for transactions.
pub async fn prepare(directory: &Directory) {
    let target = directory.targets().remove(0);
    let index = doc! { "key": { "group": 1 }, "name": "group_1" };
    let create = doc! { "createIndexes": transactions::COLLECTION, "indexes": [index] };
    eventually(LIMIT, "a MongoDB client can create an index", async || {
        if let Some((username, password)) = directory.credentials() {
            wire::set_up(directory, "/api/login", &json!({ "username": username, "password": password })).await;
        }
        let mut connection = connect(directory, &target).await?;
        let reply = connection.try_run(DATABASE, create.clone()).await.map_err(|error| error.to_string())?;
        if reply.is_ok() { Ok(()) } else { Err(reply.to_string()) }
    })
    .await;
}

async fn connect(directory: &Directory, target: &Target) -> Result<Connection, String> {
    let address = target.mongo_address.as_deref().expect("every node has a MongoPort");
    let mut connection = Connection::open(address).await.map_err(|error| error.to_string())?;
    if let Some((user, password)) = directory.credentials() {
        let reply = connection.login(&user, &password).await.map_err(|error| error.to_string())?;
        if !reply.is_ok() {
            return Err(reply.to_string());
        }
    }
    Ok(connection)
}

/// Why a command has no reply.
pub enum Failure {
    NotSent(String),
    /// The command may have arrived.
    Lost(String),
}

pub struct Session {
    pub id: Document,
    /// The current `txnNumber`.
    pub number: i64,
    /// Idle connections, by the name of the node.
    connections: HashMap<String, Connection>,
}

impl Session {
    pub fn new() -> Self {
        Session { id: mongo::session_id(), number: 0, connections: HashMap::new() }
    }

    pub async fn run(
        &mut self,
        directory: &Directory,
        target: &Target,
        db: &str,
        command: Document,
    ) -> Result<mongo::Reply, Failure> {
        let mut connection = match self.connections.remove(&target.name) {
            Some(connection) => connection,
            None => tokio::time::timeout(PATIENCE, connect(directory, target))
                .await
                .unwrap_or_else(|_| Err("no login in time".to_owned()))
                .map_err(Failure::NotSent)?,
        };
        let reply = match tokio::time::timeout(PATIENCE, connection.try_run(db, command)).await {
            Ok(reply) => reply.map_err(|error| Failure::Lost(error.to_string()))?,
            Err(_) => return Err(Failure::Lost("no reply in time".to_owned())),
        };
        if reply.code() != Some(code::UNAUTHORIZED) {
            self.connections.insert(target.name.clone(), connection);
        }
        Ok(reply)
    }

    /// Sends `command` once to a random node; `None` if there was no reply.
    pub async fn run_anywhere(
        &mut self,
        desk: &mut ClientContext,
        db: &str,
        command: Document,
    ) -> Option<mongo::Reply> {
        let target = desk.node()?;
        self.run(&desk.work.directory, &target, db, command).await.ok()
    }

    /// The first batch of a linearizable query on a random node; `None` if it failed.
    pub async fn find(
        &mut self,
        desk: &mut ClientContext,
        db: &str,
        collection: &str,
        filter: Document,
    ) -> Option<Vec<Document>> {
        let reply = self.run_anywhere(desk, db, doc! { "find": collection, "filter": filter }).await?;
        reply.is_ok().then(|| reply.batch().1)
    }

    /// Makes `command` the session's next retryable write.
    pub fn write(&mut self, command: Document) -> Write<'_> {
        self.number += 1;
        Write { command: mongo::retryable(command, &self.id, self.number), session: self }
    }
}

/// A retryable write to [`DATABASE`].
pub struct Write<'a> {
    session: &'a mut Session,
    command: Document,
}

impl Retryable for Write<'_> {
    async fn attempt(&mut self, desk: &ClientContext, target: &Target) -> Reply<Value> {
        match self.session.run(&desk.work.directory, target, DATABASE, self.command.clone()).await {
            Err(Failure::NotSent(why)) => Reply::Rejected(why),
            Err(Failure::Lost(why)) => Reply::Unknown(why),
            Ok(reply) if reply.is_ok() => {
                // The other fields, such as the operation time, may differ between retries.
                let field = |name: &str| reply.body.get(name).map(to_json);
                Reply::Done(json!({ "n": field("n"), "nModified": field("nModified"), "value": field("value") }))
            }
            Ok(reply) if reply.is_in_doubt() => Reply::Unknown(reply.to_string()),
            Ok(reply) if reply.code().is_none_or(|code| UNEXPECTED.contains(&code)) => {
                Reply::Invalid(reply.to_string())
            }
            Ok(reply) => Reply::Rejected(reply.to_string()),
        }
    }
}

/// Converts the types that the harness writes. Any other value becomes its description, which no check accepts.
pub fn to_json(value: &Bson) -> Value {
    match value {
        Bson::Int32(number) => json!(number),
        Bson::Int64(number) => json!(number),
        Bson::String(text) => json!(text),
        Bson::Array(items) => items.iter().map(to_json).collect(),
        Bson::Document(fields) => fields.iter().map(|(name, value)| (name.clone(), to_json(value))).collect(),
        other => json!(format!("{other:?}")),
    }
}
