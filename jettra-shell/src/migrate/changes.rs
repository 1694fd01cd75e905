//! A change stream that reports which documents changed, and how far it has read.

use std::time::Duration;

use futures_util::TryStreamExt;
use mongodb::bson::{Document, RawDocument, Timestamp, doc};
use mongodb::raw_batch_cursor::RawBatchCursor;
use serde::{Deserialize, Serialize};

use super::document::Id;
use super::endpoint::{Endpoint, Product};
use super::error::{Error, Result};
use super::scan::documents;
use super::scope::{INTERNAL_DATABASES, Namespace, Scope};

pub const BATCH_EVENTS: usize = 1_000;
/// How long a server waits for an event before it returns an empty batch.
const MAX_WAIT: Duration = Duration::from_millis(20);

#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    Changed {
        namespace: Namespace,
        id: Id,
        operation: Operation,
    },
    /// The collection was dropped, or renamed from or to this name, or an erasure has hidden which document changed.
    Replaced(Namespace),
    DatabaseDropped(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    Insert,
    Update,
    Delete,
}

/// A point in the history of one deployment: MongoDB's cluster time, or a position in JettraDB's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position(u128);

impl Position {
    fn of_time(time: Timestamp) -> Position {
        Position(u128::from(time.time) << 32 | u128::from(time.increment))
    }

    /// An empty batch has no other sign of progress than its token, which starts with the position in hexadecimal.
    fn of_token(token: &Document, product: Product) -> Result<Position> {
        let data = token.get_str("_data")?;
        let digits = match product {
            Product::JettraDb => data.get(..24),
            // The type byte of a timestamp.
            _ => data.strip_prefix("82").and_then(|rest| rest.get(..16)),
        };
        let position = digits.and_then(|digits| u128::from_str_radix(digits, 16).ok());
        position.map(Position).ok_or_else(|| Error::new(format!("the resume token {data} has an unknown format")))
    }
}

#[derive(Serialize, Deserialize)]
pub struct Batch {
    pub events: Vec<Event>,
    /// The options of `$changeStream` that continue after this batch.
    pub resume: Document,
    /// The cluster time of the last event.
    pub time: Option<Timestamp>,
}

pub struct Changes<'a> {
    endpoint: &'a Endpoint<'a>,
    scope: &'a Scope,
    resume: Document,
    cursor: Option<RawBatchCursor>,
    /// The position of the last batch, and whether all events at that position have been returned.
    progress: Option<(Position, bool)>,
}

impl<'a> Changes<'a> {
    pub fn new(endpoint: &'a Endpoint<'a>, scope: &'a Scope, resume: Document) -> Self {
        Changes { endpoint, scope, resume, cursor: None, progress: None }
    }

    /// Opens a stream that starts now.
    pub async fn first_batch(endpoint: &Endpoint<'_>, scope: &Scope) -> Result<Batch> {
        Changes::new(endpoint, scope, Document::new()).next().await
    }

    /// The options for a stream of all changes that later reads may lack. Fails if no stream can be opened.
    pub async fn start(endpoint: &Endpoint<'_>, scope: &Scope) -> Result<Document> {
        let batch = Changes::first_batch(endpoint, scope).await?;
        match endpoint.product {
            Product::JettraDb => Ok(batch.resume),
            // MongoDB's first token is one tick in the future, so it would claim a write that has not happened yet.
            _ => Ok(doc! { "startAtOperationTime": endpoint.operation_time().await? }),
        }
    }

    /// A position that includes every acknowledged write.
    pub async fn now(&self) -> Result<Position> {
        if self.endpoint.product != Product::JettraDb {
            return self.endpoint.operation_time().await.map(Position::of_time);
        }
        // The operation time of a follower may be old, but the start of a stream is linearizable.
        let start = Changes::start(self.endpoint, self.scope).await?;
        Position::of_token(start.get_document("startAfter")?, Product::JettraDb)
    }

    /// Whether all events up to `end` have been returned. The events of a transaction share one position.
    pub fn has_reached(&self, end: Position) -> bool {
        self.progress >= Some((end, true))
    }

    pub async fn next(&mut self) -> Result<Batch> {
        let endpoint = self.endpoint;
        endpoint.retry(async || self.try_next().await).await
    }

    async fn try_next(&mut self) -> Result<Batch> {
        let is_first = self.cursor.is_none();
        let mut cursor = match self.cursor.take() {
            Some(cursor) => cursor,
            None => self.open().await?,
        };
        // The stream of one database ends when that is dropped. The retry continues after the drop.
        let reply = cursor.try_next().await?.ok_or_else(|| Error::unreachable("the change stream was closed"))?;
        let received = documents(&reply)?;

        let mut events = Vec::new();
        for event in &received {
            parse(event, self.scope, &mut events)?;
        }
        let time = received.last().and_then(|event| event.get_timestamp("clusterTime").ok());
        if let Some(time) = time {
            self.endpoint.observe(time);
        }

        let token = reply.as_raw_document().get_document("cursor")?.get_document("postBatchResumeToken");
        let token = token.or_else(|error| received.last().map_or(Err(error), |event| event.get_document("_id")))?;
        let token = Document::try_from(token)?;
        // A router's first batch is always empty.
        self.progress = Some((Position::of_token(&token, self.endpoint.product)?, received.is_empty() && !is_first));
        self.resume = doc! { "startAfter": token };
        self.cursor = Some(cursor);
        Ok(Batch { events, resume: self.resume.clone(), time })
    }

    async fn open(&self) -> Result<RawBatchCursor> {
        // Only expanded events report an erasure. A `json` database rejects them.
        if self.endpoint.product == Product::JettraDb {
            let mut options = self.resume.clone();
            options.insert("showExpandedEvents", true);
            match self.open_with(options).await {
                Err(error) if error.is_rejection() => {}
                result => return result,
            }
        }
        self.open_with(self.resume.clone()).await
    }

    async fn open_with(&self, mut options: Document) -> Result<RawBatchCursor> {
        let selected: Vec<&str> = self.scope.databases.iter().map(String::as_str).collect();
        // The stream of one database needs no permission on the others.
        let (db, filter) = match selected[..] {
            [db] => (db, doc! {}),
            [] => ("admin", doc! { "ns.db": { "$nin": INTERNAL_DATABASES.to_vec() } }),
            _ => ("admin", doc! { "$or": [{ "ns.db": { "$in": &selected } }, { "to.db": { "$in": &selected } }] }),
        };
        if selected.len() != 1 {
            options.insert("allChangesForCluster", true);
        }

        // Without the documents, no event exceeds the size limit of BSON.
        let fields = doc! { "operationType": 1, "ns": 1, "to": 1, "documentKey": 1, "clusterTime": 1 };
        let command = doc! {
            "aggregate": 1,
            "pipeline": [{ "$changeStream": options }, { "$match": filter }, { "$project": fields }],
            "cursor": { "batchSize": 0 },
        };
        let db = self.endpoint.client.database(db);
        Ok(db.run_cursor_command(command).batch_size(BATCH_EVENTS as u32).max_time(MAX_WAIT).batch().await?)
    }
}

fn parse(event: &RawDocument, scope: &Scope, events: &mut Vec<Event>) -> Result<()> {
    let namespace = |field: &str| -> Result<Option<Namespace>> {
        let Ok(parts) = event.get_document(field) else { return Ok(None) };
        Ok(Some(Namespace::new(parts.get_str("db")?, parts.get_str("coll")?)).filter(|found| scope.has(found)))
    };

    let operation = match event.get_str("operationType")? {
        "insert" => Operation::Insert,
        "update" | "replace" => Operation::Update,
        "delete" => Operation::Delete,
        "drop" | "rename" | "erased" => {
            events.extend([namespace("ns")?, namespace("to")?].into_iter().flatten().map(Event::Replaced));
            return Ok(());
        }
        "dropDatabase" => {
            events.push(Event::DatabaseDropped(event.get_document("ns")?.get_str("db")?.to_owned()));
            return Ok(());
        }
        "invalidate" | "create" | "modify" | "createIndexes" | "dropIndexes" => return Ok(()),
        other => return Err(Error::new(format!("the change event {other} is not supported"))),
    };
    if let Some(namespace) = namespace("ns")? {
        events.push(Event::Changed { namespace, id: Id::of(event.get_document("documentKey")?)?, operation });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use mongodb::bson::rawdoc;

    use super::*;

    #[test]
    fn a_token_of_mongodb_has_the_position_of_its_cluster_time() {
        let position = |data: &str| Position::of_token(&doc! { "_data": data }, Product::MongoDb).ok();
        let time = Timestamp { time: 0x6B34_8013, increment: 7 };

        assert_eq!(position("826B348013000000072B0229296E04"), Some(Position::of_time(time)));
        assert_eq!(position("016B348013000000072B0229296E04"), None);
    }

    #[test]
    fn an_erased_change_replaces_its_collection_and_a_definition_does_not() {
        let mut events = Vec::new();
        for operation in ["create", "modify", "createIndexes", "dropIndexes", "erased"] {
            let event = rawdoc! { "operationType": operation, "ns": { "db": "shop", "coll": "people" } };
            parse(&event, &Scope::default(), &mut events).unwrap();
        }

        assert!(matches!(&events[..], [Event::Replaced(namespace)] if namespace.name == "people"), "{events:?}");
    }

    #[test]
    fn the_rename_that_completes_an_out_stage_replaces_its_target() {
        let event = rawdoc! {
            "operationType": "rename",
            "ns": { "db": "shop", "coll": "tmp.agg_out.1" },
            "to": { "db": "shop", "coll": "totals" },
        };
        let mut events = Vec::new();
        parse(&event, &Scope::default(), &mut events).unwrap();

        assert!(matches!(&events[..], [Event::Replaced(namespace)] if namespace.name == "totals"), "{events:?}");
    }
}
