//! Reads and writes of documents by id, and their previous versions.

use std::collections::HashMap;

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::Effect;
use serde::{Deserialize, Serialize};

use super::access;
use super::activity::subject::Subject;
use super::budgets::permit::{Payer, Permit, SMALL_RESPONSE_BYTES};
use super::catalog::rules;
use super::context::{Context, Namespace};
use super::frame::{self, Barrier, Documents, Extent, Need};
use super::query::view::{self, Scope};
use super::relay::{self, Operation, RelayedDocument};
use super::shared::Service;
use crate::cluster::redaction::without_key_holder;
use crate::document::extended::id::value_of;
use crate::document::{DocumentId, Filter, IdentifiedDocument, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::Scan;
use crate::state::{Action, CommandResult, Doc, Op, Pin, ReadFootprint, Version, Write, WriteResult};
use crate::sys::memory::Class;

/// The result of a write or a batch.
#[derive(Debug, Serialize, Deserialize)]
pub struct Written {
    /// One result per write, in order.
    pub results: Vec<WriteResult>,
    /// The revision of the write; 0 in a transaction, which has none before its commit.
    pub rev: u64,
    /// The log index that the result reflects.
    pub index: u64,
    /// The indexes that were created for new rules, as `collection.field`.
    pub created_indexes: Vec<String>,
    /// Whether this is the result of an earlier attempt. It is not relayed.
    #[serde(skip)]
    pub is_replayed: bool,
}

impl Written {
    /// The result of a single write.
    pub fn single(&self) -> Result<&WriteResult> {
        self.results.last().ok_or_else(|| unexpected_result(false))
    }

    /// The number of writes whose document existed.
    pub fn found(&self) -> u64 {
        self.results.iter().filter(|result| result.existed).count() as u64
    }

    /// The effect, if `changed` of the writes have changed their document.
    pub fn effect(&self, changed: usize) -> Effect {
        Effect::new(self.found(), changed as u64, Some(self.rev))
    }
}

/// The result of a read by id.
pub struct Lookup {
    /// The log index that the result reflects.
    pub index: u64,
    pub document: Option<StoredDocument>,
}

/// A document and its revision.
pub struct StoredDocument {
    pub rev: u64,
    pub body: Bytes,
    /// The memory that is reserved for a large body. Keep it until the body is sent.
    pub permit: Option<Permit>,
}

/// The error for a result of another kind of command, which a client receives if it reuses a number of its session.
pub(super) fn unexpected_result(is_replayed: bool) -> Error {
    if is_replayed {
        return Error::conflict(
            "the session used this sequence number for another request: use a new number for each write",
        );
    }
    Error::internal("a write returned a result of the wrong kind")
}

/// Saves, patches, restores or deletes one document.
pub async fn write_one(service: &Service, context: &Context, write: Write) -> Result<Written> {
    apply(service, context, Op::Write(write)).await
}

/// Applies all of the writes or none.
pub async fn write_batch(service: &Service, context: &Context, writes: Vec<Write>) -> Result<Written> {
    apply(service, context, Op::Batch(writes)).await
}

/// Rejects a client's patch that would store an update operator or a path as the name of a field. Other writes pass.
pub async fn check_patch(service: &Service, context: &Context, write: &Write) -> Result<()> {
    let Action::Update { id, patch } = &write.action else { return Ok(()) };
    patch.check_operators()?;
    if !patch.has_dotted_name() {
        return Ok(());
    }

    access::check_write(&context.principal, &write.db, &write.col)?;
    let namespace = (write.db.clone(), write.col.clone());
    let stored = get_stored(service, &context.for_copying(), namespace, id.clone()).boxed().await?.document;
    let target = stored.as_ref().map_or(b"{}".as_slice(), |document| &document.body[..]);
    let checked = patch.check_dotted_names(target);
    // A retry gets its first result, whatever has become of the document.
    if checked.is_err() && frame::was_applied(service, context).boxed().await? {
        return Ok(());
    }
    checked
}

/// Saves documents atomically and returns their ids in order. Of several documents with one id, only the last is written.
/// There is no [`Written`] for an empty list.
pub async fn save_many(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    documents: Vec<IdentifiedDocument>,
) -> Result<(Vec<String>, Option<Written>)> {
    access::check_write(&context.principal, &db, &col)?;
    if documents.is_empty() {
        return Ok((Vec::new(), None));
    }
    let mut ids: Vec<String> = documents.iter().map(|document| document.id.to_string()).collect();
    let last_position: HashMap<&str, usize> = ids.iter().enumerate().map(|(n, id)| (id.as_str(), n)).collect();
    let winners: Vec<usize> = ids.iter().map(|id| last_position[id.as_str()]).collect();
    let (positions, writes): (Vec<usize>, Vec<Write>) = documents
        .into_iter()
        .enumerate()
        .filter(|(n, _)| winners[*n] == *n)
        .map(|(n, document)| {
            (n, Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition: None })
        })
        .unzip();
    let mut written = write_batch(service, context, writes).await?;
    // A retry returns the ids that the first attempt generated.
    for (position, result) in positions.into_iter().zip(&mut written.results) {
        ids[position] = std::mem::take(&mut result.id);
    }
    Ok((winners.into_iter().map(|n| ids[n].clone()).collect(), Some(written)))
}

/// Applies an `Op::Write` or `Op::Batch`, or adds it to the context's transaction.
pub(super) async fn apply(service: &Service, context: &Context, op: Op) -> Result<Written> {
    let writes = match &op {
        Op::Write(write) => std::slice::from_ref(write),
        Op::Batch(writes) => writes,
        _ => return Err(Error::internal("the command is not a document write")),
    };
    let writing = service.write(context, Need::Writes(writes))?;
    if let Some(owner) = relay::owner(service, context) {
        return owner.call(service, context, Operation::write(op)?).await;
    }
    if let Some(session) = writing.enter(service, context, writes.iter().map(extent_of)).await? {
        // No index is created for new rules here, because it would outlive a rollback.
        rules::check_new(service, writing, writes)?;
        let may_read = writes.iter().all(|write| context.principal.can(access::READ, write.db.as_str()));
        let (writes, index, key) = (writes.to_vec(), session.pin.index().unwrap_or(0), context.key()?);
        // Other writes may process a stored document of any size.
        let is_short = writes.iter().all(Write::is_insert) && session.is_short(&writes);

        let add = move || -> Result<_> {
            let mut is_replayed = true;
            let (_, results) = session.once(key.as_ref(), || {
                is_replayed = false;
                Ok((0, session.write(&writes)?))
            })?;
            Ok((results, is_replayed))
        };
        let added = if is_short { add() } else { service.blocking(add).await };
        let (results, is_replayed) = added.map_err(|error| if may_read { error } else { without_key_holder(error) })?;
        return Ok(Written { results, rev: 0, index, created_indexes: Vec::new(), is_replayed });
    }
    let created_indexes = rules::prepare_new(service, writing, &context.call, writes).await?;
    let has_writes = !writes.is_empty();
    let committed = writing.propose(service, context, op).await?;
    let (rev, is_replayed) = (committed.outcome.rev, committed.outcome.replayed);
    match committed.outcome.into_result()? {
        CommandResult::Written(results) if is_replayed && has_writes && results.is_empty() => {
            Err(unexpected_result(true))
        }
        CommandResult::Written(results) => {
            Ok(Written { results, rev, index: committed.index, created_indexes, is_replayed })
        }
        _ => Err(unexpected_result(is_replayed)),
    }
}

fn extent_of(write: &Write) -> Extent<'_> {
    Extent::Collection(&write.db, write.col.as_str())
}

/// Reads a document of a collection or a view. That of a view has revision 0.
pub async fn get(service: &Service, context: &Context, namespace: Namespace, id: DocumentId) -> Result<Lookup> {
    let _timer = service.cluster.samples.traffic.time_read();
    let found = get_stored(service, context, namespace.clone(), id.clone()).await?;
    if found.document.is_some() || relay::owner(service, context).is_some() {
        return Ok(found);
    }
    match service.cluster.state()?.collection_options(&namespace.0, namespace.1.as_str()) {
        Some(options) if options.view.is_some() => {
            get_from_view(service, context, namespace, &id, options.model).boxed().await
        }
        _ => Ok(found),
    }
}

async fn get_from_view(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    id: &DocumentId,
    model: ValueModel,
) -> Result<Lookup> {
    let value = if model.is_json() { serde_json::to_vec(id.as_str()).ok() } else { value_of(id.as_str()) };
    let value = value.ok_or_else(|| Error::bad_request("find an id of this type in a view with a filter"))?;
    let filter = Filter::parse(&[br#"{"_id":"#, &value[..], b"}"].concat(), model)?;
    let scan = Scan { limit: Some(1), ..Scan::new(namespace.1.as_str(), filter) };
    let scope = Scope { sources: Some(vec![scan.collection.to_string()]), ..Scope::parsed_in(model, namespace) };
    let subject = Subject::Scan("find", scan.clone());
    let found =
        view::compute(service, context, scope, subject, move |_, executor| executor.scan(&scan)?.next().transpose())
            .await?;
    let document = found.value.map(|found| StoredDocument { rev: 0, body: found.body, permit: None });
    Ok(Lookup { index: found.position.map_or(0, |position| position.index), document })
}

/// Reads a stored document.
pub(super) async fn get_stored(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    id: DocumentId,
) -> Result<Lookup> {
    let reading = service.read(context, Need::Read(&db, Some(&col))).await?;
    if let Some(owner) = relay::owner(service, context) {
        let operation = Operation::Get { db: db.to_string(), col: col.to_string(), id: id.to_string() };
        let RelayedDocument { index, document } = owner.call(service, context, operation).await?;
        let document = document.map(|(rev, json)| StoredDocument { rev, body: relay::bytes_of(json), permit: None });
        return Ok(Lookup { index, document });
    }

    let reach = |at: &Pin| ReadFootprint::of_document(at, &db, &col, &id);
    let extent = Extent::Collection(&db, col.as_str());
    let documents = match reading.visible_documents(extent, Barrier::Footprint(&reach)).await? {
        (documents, None) => documents,
        (_, Some(session)) => {
            let index = session.pin.index().unwrap_or(0);
            let found = service.blocking(move || session.document(&(db, col), id.as_str())).await?;
            return Ok(Lookup { index, document: found.map(|(rev, body)| StoredDocument { rev, body, permit: None }) });
        }
    };

    let mut index = documents.index;
    let overlay = service.cluster.status.renderer.overlay(&db, &col)?.remove(id.as_str());
    let mut document = read_within_budget(service, context, &documents, move |from| from.get(&db, &col, &id)).await?;
    if let Some(document) = &mut document {
        // The document may have been written after the wait.
        index = index.max(documents.index_of(document.rev));
        if let Some(body) = overlay {
            document.body = body;
        }
    }
    Ok(Lookup { index, document })
}

/// Lists a document's previous versions, newest first, with the log index that the list reflects.
pub async fn versions(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    id: DocumentId,
) -> Result<(Vec<Version>, u64)> {
    let reading = service.read(context, Need::Read(&db, Some(&col))).await?;
    let documents = reading.documents(Extent::Collection(&db, col.as_str()), Barrier::Requested).await?;
    let index = documents.index;
    let versions = service.blocking(move || documents.versions(&db, &col, &id)).await?;
    service.check_models(context)?;
    Ok((versions, index))
}

/// Reads a previous version of a document.
pub async fn version(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    id: DocumentId,
    version: Version,
) -> Result<Lookup> {
    let reading = service.read(context, Need::Read(&db, Some(&col))).await?;
    let documents = reading.documents(Extent::Collection(&db, col.as_str()), Barrier::Requested).await?;
    let index = documents.index;
    let read = move |from: &Documents| from.version(&db, &col, &id, version);
    let document = read_within_budget(service, context, &documents, read).await?;
    Ok(Lookup { index, document: document.map(|document| StoredDocument { rev: version.rev, ..document }) })
}

/// Reads a document and reserves its memory. If the budget is exhausted, drops the document, waits, and reads it again.
async fn read_within_budget(
    service: &Service,
    context: &Context,
    documents: &Documents,
    read: impl Fn(&Documents) -> Result<Option<Doc>> + Clone + Send + 'static,
) -> Result<Option<StoredDocument>> {
    let payer = Payer { service, class: Class::Response, quota: service.quotas.responses.of(&context.principal) };
    let mut reserved: Option<(usize, Permit)> = None;
    loop {
        let found = if documents.is_busy() {
            let (read, documents) = (read.clone(), documents.clone());
            service.blocking(move || read(&documents)).await?
        } else {
            read(documents)?
        };
        // The database may have been replaced since the read barrier.
        context.call.models.check(documents)?;
        let Some(Doc { rev, body, .. }) = found else { return Ok(None) };
        let bytes = body.len();
        if bytes <= SMALL_RESPONSE_BYTES {
            return Ok(Some(StoredDocument { rev, body, permit: None }));
        }
        // A reservation that is too small, because the document grew, is released here.
        let permit = reserved.take().filter(|(size, _)| *size >= bytes).map(|(_, permit)| permit);
        let permit = permit.or_else(|| payer.try_reserve(bytes));
        if permit.is_some() {
            return Ok(Some(StoredDocument { rev, body, permit }));
        }
        drop(body);
        reserved = Some((bytes, payer.reserve(bytes, context.call.left()).await?));
    }
}
