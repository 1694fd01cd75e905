//! The progress of a migration. It is stored in the target, so another machine can resume it.
//!
//! Each migration has one collection in [`JOURNAL_DATABASE`], with three kinds of document:
//!
//! | `_id` | `data` |
//! |---|---|
//! | `"header"` | [`Header`] |
//! | `{db, name}` | [`Record`] |
//! | a sequence number | a [`Batch`] of changes that has not been applied |
//!
//! `data` is BSON in a binary value, because ids and validators may have field names that a document cannot.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use mongodb::bson::oid::ObjectId;
use mongodb::bson::{self, Binary, Document, RawBson, doc, rawdoc};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::catalog::Definition;
use super::changes::Batch;
use super::context::Context;
use super::document::{Id, binary, documents_in, number};
use super::error::{Error, Result};
use super::scope::{JOURNAL_DATABASE, Namespace};
use super::write::{Target, Write};

const HEADER: &str = "header";

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Header {
    /// With `databases`, identifies the migration.
    pub source: BTreeSet<String>,
    pub databases: BTreeSet<String>,
    pub insertion_order: bool,
    pub checkpoint: Checkpoint,
    /// A cutover has begun to enable expiry and eviction, so the target may have deleted documents. This is no
    /// verdict on the copy: the source stays in use until a run succeeds.
    #[serde(rename = "is_cut_over")]
    pub may_have_deleted: bool,
}

/// The position up to which the source's changes are applied.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The options of `$changeStream`; `None` for a standalone source.
    pub resume: Option<Document>,
    /// The sequence number of the first stored batch that is not applied.
    pub backlog_start: i64,
    /// Documents that wait for a unique key.
    pub deferred: Vec<(Namespace, Id)>,
}

pub type Records = BTreeMap<Namespace, Record>;

/// A collection of the target that belongs to the migration. It is saved before the collection is created.
#[derive(Serialize, Deserialize)]
pub struct Record {
    pub namespace: Namespace,
    /// The definition in the source. The target has no other indexes, but may lack some.
    pub definition: Definition,
    pub stage: Stage,
    /// Whether the collection in the target returns documents in insertion order.
    pub keeps_order: bool,
    #[serde(skip)]
    pub is_indexed: bool,
    /// Index builds that met a duplicate key since the last successful one.
    #[serde(skip)]
    pub failed_builds: u32,
    /// Whether documents were written since the last failed build.
    #[serde(skip)]
    pub is_changed: bool,
    /// Whether this process has compared all documents.
    #[serde(skip)]
    pub is_verified: bool,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub enum Stage {
    /// The collection must be dropped and created.
    Pending,
    /// The documents up to `after` are copied, and take `bytes`.
    Copying {
        after: Option<Id>,
        bytes: u64,
    },
    Copied,
}

impl Record {
    pub fn new(namespace: Namespace, definition: Definition) -> Record {
        let stage = Stage::Pending;
        Record {
            namespace,
            definition,
            stage,
            keeps_order: false,
            is_indexed: false,
            failed_builds: 0,
            is_changed: false,
            is_verified: false,
        }
    }
}

/// The contents of a journal.
pub struct Saved {
    pub name: String,
    pub header: Header,
    pub records: Records,
}

impl Saved {
    pub fn new(header: Header) -> Saved {
        Saved { name: ObjectId::new().to_hex(), header, records: Records::new() }
    }

    /// The unfinished migration of the same databases from the same source.
    pub async fn find(context: &Context<'_>) -> Result<Option<Saved>> {
        Ok(Saved::all(&context.target).await?.into_iter().find(|Saved { header, .. }| {
            header.databases == context.scope.databases && !header.source.is_disjoint(&context.source.identities)
        }))
    }

    pub async fn all(target: &Target<'_>) -> Result<Vec<Saved>> {
        let mut all = Vec::new();
        for entry in target.list(JOURNAL_DATABASE, doc! { "listCollections": 1 }).await? {
            let name = entry.get_str("name")?.to_owned();
            let Some(header) = load(target, &name, doc! { "_id": HEADER }).await?.pop() else { continue };
            let records: Vec<Record> = load(target, &name, doc! { "_id": { "$gt": {} } }).await?;
            let records = records.into_iter().map(|record| (record.namespace.clone(), record)).collect();
            all.push(Saved { name, header, records });
        }
        Ok(all)
    }
}

pub struct Journal<'a> {
    target: &'a Target<'a>,
    namespace: Namespace,
    /// Identifies this process. It stops when another one has claimed the journal.
    owner: ObjectId,
    header: RefCell<Header>,
}

impl<'a> Journal<'a> {
    pub fn new(target: &'a Target<'a>, saved: &Saved) -> Self {
        let namespace = Namespace::new(JOURNAL_DATABASE, &saved.name);
        Journal { target, namespace, owner: ObjectId::new(), header: RefCell::new(saved.header.clone()) }
    }

    /// Creates the journal, or takes it over from an earlier process.
    pub async fn claim(context: &'a Context<'a>, saved: &Saved) -> Result<Self> {
        let journal = Journal::new(&context.target, saved);
        let header = rawdoc! { "owner": journal.owner, "data": encode(&saved.header)? };
        let statement = rawdoc! { "q": { "_id": HEADER }, "u": header, "upsert": true };
        journal.target.write_all(&journal.namespace, Write::Update, &[statement]).await?;
        Ok(journal)
    }

    pub fn insertion_order(&self) -> bool {
        self.header.borrow().insertion_order
    }

    pub async fn update_header(&self, change: impl FnOnce(&mut Header)) -> Result<()> {
        change(&mut self.header.borrow_mut());
        let data = encode(&*self.header.borrow())?;
        let statement = doc! { "q": { "_id": HEADER, "owner": self.owner }, "u": { "$set": { "data": data } } };
        let command = doc! { "update": &self.namespace.name, "updates": [statement] };

        let db = self.target.client.database(JOURNAL_DATABASE);
        let attempt = async || {
            let reply = db.run_command(command.clone()).await?;
            documents_in(&reply, "writeErrors").try_for_each(|error| Err(Error::of_write(error)))?;
            Ok(reply)
        };
        expect_owned(&self.target.retry(attempt).await?)
    }

    pub async fn check_owner(&self) -> Result<()> {
        let command = doc! { "count": &self.namespace.name, "query": { "_id": HEADER, "owner": self.owner } };
        expect_owned(&self.target.run(JOURNAL_DATABASE, command).await?)
    }

    pub async fn save(&self, record: &Record) -> Result<()> {
        self.put(key(&record.namespace), record).await
    }

    pub async fn forget(&self, namespace: &Namespace) -> Result<()> {
        self.delete(key(namespace)).await
    }

    pub async fn save_batch(&self, sequence: i64, batch: &Batch) -> Result<()> {
        self.put(sequence.into(), batch).await
    }

    pub async fn batch(&self, sequence: i64) -> Result<Batch> {
        let batch = load(self.target, &self.namespace.name, doc! { "_id": sequence }).await?.pop();
        batch.ok_or_else(|| Error::new(format!("{} lacks saved changes; start again with --restart", self.namespace)))
    }

    /// The sequence number after that of the last stored batch.
    pub async fn backlog_end(&self) -> Result<i64> {
        let batches = doc! { "_id": { "$gte": 0 } };
        let command = doc! { "find": &self.namespace.name, "filter": batches, "sort": { "_id": -1 }, "limit": 1 };
        let last = self.target.list(JOURNAL_DATABASE, command).await?.pop();
        Ok(last.map_or(0, |last| number(&last, "_id") as i64 + 1))
    }

    pub async fn delete_batches_before(&self, sequence: i64) -> Result<()> {
        self.delete(rawdoc! { "$lt": sequence }.into()).await
    }

    /// Drops the journal, and its database unless another migration uses that.
    pub async fn remove(&self) -> Result<()> {
        let others = doc! { "listCollections": 1, "filter": { "name": { "$ne": &self.namespace.name } } };
        let is_last = self.target.list(JOURNAL_DATABASE, others).await?.is_empty();
        let command = if is_last {
            doc! { "dropDatabase": 1 }
        } else {
            doc! { "drop": &self.namespace.name }
        };
        self.target.run(JOURNAL_DATABASE, command).await.map(drop)
    }

    async fn put(&self, id: RawBson, value: &impl Serialize) -> Result<()> {
        self.check_owner().await?;
        let statement = rawdoc! { "q": { "_id": id }, "u": { "data": encode(value)? }, "upsert": true };
        self.target.write_all(&self.namespace, Write::Update, &[statement]).await
    }

    async fn delete(&self, condition: RawBson) -> Result<()> {
        let statement = rawdoc! { "q": { "_id": condition }, "limit": 0 };
        self.target.write_all(&self.namespace, Write::Delete, &[statement]).await
    }
}

fn expect_owned(reply: &Document) -> Result<()> {
    match number(reply, "n") {
        0 => Err(Error::new("another process has taken over or removed this migration")),
        _ => Ok(()),
    }
}

fn key(namespace: &Namespace) -> RawBson {
    rawdoc! { "db": namespace.db.as_str(), "name": namespace.name.as_str() }.into()
}

fn encode(value: &impl Serialize) -> Result<Binary> {
    Ok(binary(bson::serialize_to_vec(value)?))
}

async fn load<T: DeserializeOwned>(target: &Target<'_>, journal: &str, filter: Document) -> Result<Vec<T>> {
    let found = target.list(JOURNAL_DATABASE, doc! { "find": journal, "filter": filter }).await?;
    found.iter().map(|entry| Ok(bson::deserialize_from_slice(entry.get_binary_generic("data")?)?)).collect()
}
