//! A command as its handler sees it, and the handler's reply.

use std::time::Duration;

use bson::{RawBsonRef, RawDocument};
use futures_util::FutureExt as _;
use tokio::time::Instant;

use super::client::Client;
use super::cluster_time::ClusterTime;
use super::encode::Writer;
use super::failure::{Cause, fail};
use super::fields::{Fields, missing};
use super::frame::{MAX_DOCUMENTS, Message};
use super::server::Server;
use super::sessions::Session;
use crate::dialect::Operation;
use crate::dialect::command::Parser;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::CommandTime;
use crate::query::views::MAX_VIEW_DEPTH;
use crate::service::execute::{Delivery, Outcome, execute};
use crate::service::frame::Need;
use crate::service::watch::tail;
use crate::service::{Context, Namespace, Service, access, catalog};

/// How long `getMore` waits for new data by default.
const DEFAULT_WAIT: Duration = Duration::from_secs(1);
/// Default waits end at multiples of this interval, so that one wakeup of the node serves many idle cursors.
const WAIT_ALIGNMENT_MS: u64 = 50;

/// A command.
pub struct Request<'a> {
    pub server: &'a Server,
    pub service: &'a Service,
    pub client: &'a Client,
    pub context: Context,
    pub session: Option<&'a Session>,
    pub fields: &'a Fields<'a>,
    pub message: &'a Message<'a>,
}

impl<'a> Request<'a> {
    /// Executes an operation whose result is not a cursor.
    pub async fn execute(&self, db: DatabaseName, model: ValueModel, operation: Operation<'_>) -> Result<Outcome> {
        execute(self.service, &self.context, (db, model), operation, Delivery::Whole).await
    }

    /// The time until which a `getMore` on a change stream or a tailable cursor waits for data.
    pub fn await_deadline(&self) -> Result<Instant> {
        if let Some(ms) = self.fields.count("maxTimeMS")? {
            return Ok(Instant::now() + Duration::from_millis(ms as u64).min(tail::MAX_WAIT));
        }
        let end_ms = (self.server.started.elapsed() + DEFAULT_WAIT).as_millis() as u64 + 1;
        Ok(self.server.started + Duration::from_millis(end_ms.next_multiple_of(WAIT_ALIGNMENT_MS)))
    }

    pub fn database(&self) -> Result<DatabaseName> {
        DatabaseName::parse(self.fields.text("$db")?.ok_or_else(|| missing("$db"))?)
    }

    /// The database, and the collection that is the value of the command's first field.
    pub fn namespace(&self) -> Result<Namespace> {
        Ok((self.database()?, collection(self.fields)?))
    }

    /// Whether the command's collection is the one in which MongoDB keeps its replication log.
    pub fn names_oplog(&self) -> bool {
        let collection = self.fields.first().and_then(|(_, name)| name.as_str());
        collection == Some("oplog.rs") && self.fields.get("$db").and_then(RawBsonRef::as_str) == Some("local")
    }

    /// Fails unless a user has created an ordinary collection under the name of the oplog. A program that tails an empty
    /// oplog would wait for changes forever.
    pub async fn reject_missing_oplog(&self) -> Result<()> {
        let (db, name) = self.namespace()?;
        let (names, _) = catalog::collections(self.service, &self.context, &db).await?;
        if names.contains(&name) {
            return Ok(());
        }
        Err(fail(
            Cause::NOT_SUPPORTED,
            "the oplog is not supported by JettraDB: use change streams, such as db.watch()",
        ))
    }

    /// The value model for reading a database. A missing one is read as an empty `bson` database.
    pub async fn model(&self, db: &DatabaseName) -> ValueModel {
        self.service.model(&self.context, db).await.unwrap_or(ValueModel::Bson)
    }

    /// A parser with the variables of `command`. `$$CLUSTER_TIME` is at least the time of every acknowledged write.
    pub async fn parser(&self, model: ValueModel, command: &Fields<'_>) -> Result<Parser> {
        let mut time = None;
        if !model.is_json() && (self.mentions_cluster_time() || self.view_mentions_cluster_time()) {
            self.service.read_catalog(&self.context, Need::Login).boxed().await?;
            let consensus = self.service.cluster.consensus()?;
            let recent = ClusterTime::recent(&consensus.state(), consensus.applied_index());
            time = Some(CommandTime { cluster_time: Some((recent.seconds, recent.increment)), ..CommandTime::now() });
        }

        let parser = || time.map_or_else(|| Parser::new(model, command), |time| Parser::at_time(model, command, time));
        let variables = command.get("let").and_then(RawBsonRef::as_document);
        if !variables.is_some_and(|variables| variables.as_bytes().contains(&b'$')) {
            return parser();
        }

        // The values of the variables are computed now.
        if let Ok((db, _)) = self.namespace() {
            access::check_any(&self.context.principal, &db)?;
        }
        self.service.evaluate(self.context.call.deadline, |_| parser()).boxed().await
    }

    fn mentions_cluster_time(&self) -> bool {
        if self.fields.get("insert").is_some() {
            return false;
        }

        let statements = self.message.sequences.iter().flat_map(|(_, documents)| documents);
        statements.chain([&self.message.body]).any(|document| has_cluster_time(document.as_bytes()))
    }

    /// Whether the command's collection is a view that uses the variable, or is defined on such a view.
    fn view_mentions_cluster_time(&self) -> bool {
        let (Ok((db, col)), Ok(state)) = (self.namespace(), self.service.cluster.state()) else { return false };
        let chain = std::iter::successors(state.collection_options(&db, col.as_str()), |options| {
            state.collection_options(&db, options.view.as_ref()?.source.as_str())
        });
        chain
            .take(MAX_VIEW_DEPTH)
            .any(|options| options.view.as_ref().is_some_and(|view| has_cluster_time(&view.pipeline)))
    }

    /// The value model of a database that the command may add to. A missing one is created as a `bson` database.
    pub async fn ensure_database(&self, db: &DatabaseName) -> Result<ValueModel> {
        catalog::ensure_database(self.service, &self.context, db).await
    }

    /// The log index at which a write took effect: that of its revision, if it has one, since a retry has a later entry.
    pub fn write_index(&self, rev: Option<u64>, entry: u64) -> u64 {
        rev.filter(|rev| *rev > 0)
            .zip(self.service.cluster.state().ok())
            .map_or(entry, |(rev, state)| state.index_of(rev))
    }

    /// A non-empty list of documents, sent as an array or as a document sequence.
    pub fn documents(&self, name: &str) -> Result<Vec<&'a RawDocument>> {
        let mut sequences = self.message.sequences.iter().filter(|(known, _)| *known == name);
        let documents = match (self.fields.array(name, MAX_DOCUMENTS)?, sequences.next(), sequences.next()) {
            (None, Some((_, documents)), None) => documents.clone(),
            (Some(values), None, _) => {
                let documents = values.into_iter().map(RawBsonRef::as_document).collect::<Option<_>>();
                documents.ok_or_else(|| fail(Cause::TYPE_MISMATCH, format!("{name} must contain only documents")))?
            }
            (None, None, _) => return Err(missing(name)),
            _ => return Err(fail(Cause::FAILED_TO_PARSE, format!("{name} is given twice"))),
        };
        if documents.is_empty() { Err(Error::bad_request(format!("{name} must not be empty"))) } else { Ok(documents) }
    }
}

fn has_cluster_time(bytes: &[u8]) -> bool {
    // The search for one rare byte is fast, and usually decides.
    bytes.contains(&b'U') && bytes.split(|byte| *byte == b'$').any(|rest| rest.starts_with(b"CLUSTER_TIME"))
}

/// The collection that is the value of a command's first field.
pub fn collection(fields: &Fields<'_>) -> Result<CollectionName> {
    match fields.first() {
        Some((_, RawBsonRef::String(name))) => CollectionName::parse(name),
        _ => Err(Error::invalid_name("the command requires the name of a collection")),
    }
}

/// Fails unless the collection exists.
pub async fn find_collection(request: &Request<'_>, namespace: &Namespace) -> Result<catalog::CollectionSize> {
    catalog::stored_size(request.service, &request.context, namespace).await
}

/// The result of a command that has succeeded, without the field `ok`.
pub struct Reply {
    pub body: Writer,
    /// The log index of a write, or of a read that is ahead of `apply`; otherwise 0. It may not be applied here yet.
    pub index: u64,
    /// Whether some statements have failed, which aborts a transaction.
    pub has_write_errors: bool,
    /// The id of the cursor that the command leaves open.
    pub cursor: Option<i64>,
}

impl Reply {
    pub fn empty() -> Reply {
        Reply { body: Writer::new(), index: 0, has_write_errors: false, cursor: None }
    }

    /// A reply with the fields of an object in Extended JSON.
    pub fn of(fields: &serde_json::Value) -> Result<Reply> {
        let mut reply = Reply::empty();
        reply.body.members(fields.to_string().as_bytes(), ValueModel::Bson)?;
        Ok(reply)
    }
}

/// An int64 in Extended JSON.
pub fn long(number: u64) -> serde_json::Value {
    serde_json::json!({ "$numberLong": number.to_string() })
}

/// Parses `database.collection`.
pub fn qualified(name: Option<&str>, field: &str) -> Result<Namespace> {
    let (db, col) = name
        .ok_or_else(|| missing(field))?
        .split_once('.')
        .ok_or_else(|| Error::invalid_name(format!("{field} must be database.collection")))?;
    Ok((DatabaseName::parse(db)?, CollectionName::parse(col)?))
}
