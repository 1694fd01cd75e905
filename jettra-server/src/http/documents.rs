//! Documents: save, get, replace, patch, delete, bulk, versions.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::{BulkSaved, Saved, StatusAnswer};
use serde::Deserialize;

use super::answer::Answer;
use super::request::Request;
use super::room::{self, Held};
use super::{Access, App, Route, route, rules};
use crate::auth::{Principal, Role};
use crate::document::names::shown;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, IdentifiedDocument, MergePatch};
use crate::error::{Error, Result};
use crate::limits;
use crate::state::{Action, Answer as Applied, Command, Doc, Halt, Op, State, Version, Write, WriteResult};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/doc", Access::Role(Role::WriteReader), WriteOne, ["db", "col", "tx?"], "saves a document under its own _id or a fresh one", save),
    route!(GET "/api/doc", Access::Role(Role::Reader), Read, ["db", "col", "id", "tx?"], "a document", get),
    route!(PUT "/api/doc", Access::Role(Role::WriteReader), WriteOne, ["db", "col", "id", "tx?"], "replaces or creates a document", put),
    route!(PATCH "/api/doc", Access::Role(Role::WriteReader), WriteOne, ["db", "col", "id", "tx?"], "merges a patch (RFC 7396) into a document", patch),
    route!(DELETE "/api/doc", Access::Role(Role::WriteReader), WriteOne, ["db", "col", "id", "tx?"], "deletes a document", delete),
    route!(POST "/api/docs", Access::Role(Role::WriteReader), Write, ["db", "col", "tx?"], "saves many documents, all or none: NDJSON or an array", bulk),
    route!(GET "/api/versions", Access::Role(Role::Reader), Read, ["db", "col", "id"], "a document's superseded states, newest first", versions),
    route!(GET "/api/version", Access::Role(Role::Reader), Read, ["db", "col", "id", "version"], "one of them", version),
    route!(POST "/api/restore-version" of "db", Access::Role(Role::WriteReader), WriteOne, [], "makes a superseded state the newest again", restore),
];

/// Where a write goes: nobody but the cluster itself writes into `_system`, and rules and the like are their owner's.
pub(super) fn writable(principal: &Principal, db: &DatabaseName, col: &CollectionName) -> Result<()> {
    principal.may_use(db.as_str())?;
    if col.as_str().starts_with('_') {
        principal.require(Role::Owner)?;
    }
    if db.is_system() {
        return Err(Error::forbidden(
            "only cluster calls change _system: see POST /api/cluster/register and the others",
        ));
    }
    db.check_creatable()?;
    col.check_creatable()
}

/// `_system` is for administrators.
pub(super) fn readable(principal: &Principal, db: &DatabaseName) -> Result<()> {
    if db.is_system() { principal.require(Role::Admin) } else { principal.may_use(db.as_str()) }
}

fn internal(e: impl std::fmt::Display) -> Error {
    Error::internal(e.to_string())
}

/// A fresh document id: UUID version 7, which sorts by time.
pub(super) fn fresh_id() -> Result<DocumentId> {
    DocumentId::parse(&uuid::Uuid::now_v7().to_string())
}

/// What became of a write, and at which log index.
pub(super) struct Written {
    pub results: Vec<WriteResult>,
    /// The revision that it has; 0 within a transaction, as it has none yet.
    pub rev: u64,
    pub index: u64,
    /// Indexes that were made for it.
    pub made: Vec<String>,
}

/// Carries out a write, or a batch; where the request is within a transaction, only there.
pub(super) async fn write(app: &Arc<App>, request: &Request, op: Op) -> Result<Written> {
    let mistaken = || internal("a write was answered as something else: this is a fault of this version");
    let writes = match &op {
        Op::Write(write) => std::slice::from_ref(write),
        Op::Batch(writes) => writes,
        _ => return Err(mistaken()),
    };
    if let Some(entered) = request.transaction(app).await? {
        // No index is made for its rules: that would stay, whatever becomes of the transaction.
        rules::check_anew(app, writes)?;
        let writes = writes.to_vec();
        let index = entered.pin.index().unwrap_or(0);
        let key = request.key()?;
        let written = tokio::task::spawn_blocking(move || {
            let session = entered.session();
            session.once(key.as_ref(), || Ok((0, session.write(&writes)?)))
        });
        return Ok(Written { results: written.await.map_err(internal)??.1, rev: 0, index, made: Vec::new() });
    }
    let made = rules::make_indexes_anew(app, &request.call, writes).await?;
    let command = Command { request: request.key()?, op };
    let done = app.cluster.write(&request.call, &command).await?;
    let rev = done.outcome.rev;
    match done.outcome.into_result()? {
        Applied::Written(results) => Ok(Written { results, rev, index: done.index, made }),
        _ => Err(mistaken()),
    }
}

/// What became of one document, at which log index, and what indexes were made for it.
type One = (WriteResult, u64, Vec<String>);

async fn write_one(app: &Arc<App>, request: &Request, action: Action) -> Result<One> {
    let (db, col) = (request.query.database()?, request.query.collection()?);
    writable(&request.principal, &db, &col)?;
    let condition = request.precondition()?;
    let mut written = write(app, request, Op::Write(Write { db, col, action, condition })).await?;
    let result = written.results.pop().ok_or_else(|| internal("a write without a result"))?;
    Ok((result, written.index, written.made))
}

fn document(app: &App, request: &Request) -> Result<Document> {
    if request.body.is_empty() {
        return Err(Error::bad_request("the body is missing: send a JSON object"));
    }
    Document::parse(&request.body, app.config.max_body_bytes)
}

async fn save(app: &Arc<App>, request: Request) -> Result<Answer> {
    let document = document(app, &request)?.with_own_id(fresh_id)?;
    let (saved, index, made) = write_one(app, &request, Action::Save(document)).await?;
    let answer = Answer::json(&Saved { id: saved.id, rev: saved.rev })?.etag(saved.rev).index(index);
    Ok(told(answer, &made))
}

async fn put(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (document, id) = (document(app, &request)?, request.query.id()?);
    // A numeric `_id` that spells the id of the request, such as 5 for `id=5`, is stored as that string.
    let numeric = |error| document.clone().with_imported_id(fresh_id).ok().filter(|own| own.id == id).ok_or(error);
    let document = document.clone().with_id(id.clone()).or_else(numeric)?;
    status(write_one(app, &request, Action::Save(document)).await?, "ok")
}

async fn patch(app: &Arc<App>, request: Request) -> Result<Answer> {
    let id = request.query.id()?;
    let patch = MergePatch::parse(&request.body, &id)?;
    status(write_one(app, &request, Action::Update { id, patch }).await?, "ok")
}

async fn delete(app: &Arc<App>, request: Request) -> Result<Answer> {
    let id = request.query.id()?;
    let (_, index, _) = write_one(app, &request, Action::Delete { id }).await?;
    Ok(Answer::json(&StatusAnswer { status: "deleted".to_owned(), rev: None })?.index(index))
}

/// Tells which indexes were made for rules.
pub(super) fn told(answer: Answer, made: &[String]) -> Answer {
    if made.is_empty() { answer } else { answer.header("x-jettra-indexes", made.join(", ")) }
}

fn status((written, index, made): One, status: &str) -> Result<Answer> {
    let answer = Answer::json(&StatusAnswer { status: status.to_owned(), rev: Some(written.rev) })?;
    Ok(told(answer.etag(written.rev).index(index), &made))
}

async fn bulk(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col) = (request.query.database()?, request.query.collection()?);
    writable(&request.principal, &db, &col)?;
    let documents = bulk_documents(&request.body, app.config.max_body_bytes)?;
    let mut ids: Vec<String> = documents.iter().map(|d| d.id.to_string()).collect();
    // The same _id twice: the last one counts, and only it is written.
    let last: HashMap<String, usize> = ids.iter().enumerate().map(|(i, id)| (id.clone(), i)).collect();
    let writes = documents
        .into_iter()
        .enumerate()
        .filter(|(i, document)| last.get(document.id.as_str()) == Some(i))
        .map(|(_, document)| Write {
            db: db.clone(),
            col: col.clone(),
            action: Action::Save(document),
            condition: None,
        })
        .collect::<Vec<_>>();
    let count = ids.len() as u64;
    if writes.is_empty() {
        return Answer::json(&BulkSaved { count, ids });
    }
    let done = write(app, &request, Op::Batch(writes)).await?;
    // A repeat of an earlier request gets the ids that were given then. Documents that were left out have theirs.
    let mut results = done.results.into_iter();
    let written: Vec<usize> = (0..ids.len()).filter(|i| last.get(&ids[*i]) == Some(i)).collect();
    for (place, result) in written.into_iter().zip(&mut results) {
        ids[place] = result.id;
    }
    Ok(told(Answer::json(&BulkSaved { count, ids })?.index(done.index), &done.made))
}

/// The documents of a JSON array, or of lines with one each.
fn bulk_documents(body: &Bytes, max_bytes: usize) -> Result<Vec<IdentifiedDocument>> {
    let is_array = body.iter().find(|b| !b.is_ascii_whitespace()) == Some(&b'[');
    let pieces: Vec<Bytes> = if is_array {
        let raws: Vec<&serde_json::value::RawValue> =
            serde_json::from_slice(body).map_err(|e| Error::bad_request(format!("the body: {e}")))?;
        raws.into_iter().map(|raw| body.slice_ref(raw.get().as_bytes())).collect()
    } else {
        let lines = body.split(|b| *b == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
        lines.map(|line| body.slice_ref(line)).collect()
    };
    if pieces.len() > limits::BULK_DOCUMENTS {
        return Err(Error::too_large(format!(
            "{} documents in one request, {} are the most: send several requests",
            pieces.len(),
            limits::BULK_DOCUMENTS
        )));
    }
    pieces
        .iter()
        .enumerate()
        .map(|(i, piece)| {
            let parsed = Document::parse(piece, max_bytes).and_then(|document| document.with_own_id(fresh_id));
            parsed.map_err(|e| Error::new(e.code(), format!("document {} of the request: {}", i + 1, e.message())))
        })
        .collect()
}

/// Reads on a thread that may block, since the state may lie on disk only.
pub(super) async fn read<T: Send + 'static>(
    app: &App,
    read: impl FnOnce(&State) -> Result<T, Halt> + Send + 'static,
) -> Result<T> {
    let state = app.cluster.state()?;
    tokio::task::spawn_blocking(move || read(&state)).await.map_err(internal)?.map_err(internal)
}

/// Reads a document within the room for answers under way: where there is none, it is let go, and read again once
/// there is.
async fn document_within_room(
    app: &App,
    who: &Principal,
    find: impl Fn(&State) -> Result<Option<Doc>, Halt> + Clone + Send + 'static,
) -> Result<Option<(Doc, Option<Held>)>> {
    let mut waited: Option<(usize, Held)> = None;
    loop {
        let state = app.cluster.state()?;
        let found = if state.is_busy() { read(app, find.clone()).await? } else { find(&state).map_err(internal)? };
        let Some(doc) = found else { return Ok(None) };
        let bytes = doc.body.len();
        if bytes <= room::SHORT {
            return Ok(Some((doc, None)));
        }
        if let Some((_, held)) = waited.take_if(|(enough, _)| *enough >= bytes) {
            return Ok(Some((doc, Some(held))));
        }
        // What was waited for was too little.
        drop(waited.take());
        let kib = bytes.div_ceil(1024);
        if let Ok(own) = app.shares.answers.take(who, kib)
            && let Some(held) = app.room.take(bytes)
        {
            return Ok(Some((doc, Some(held.of(own)))));
        }
        drop(doc);
        let own = app.shares.answers.wait(who, kib, room::WAIT).await?;
        waited = Some((bytes, app.room.wait(bytes, room::WAIT).await?.of(own)));
    }
}

async fn get(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col, id) = (request.query.database()?, request.query.collection()?, request.query.id()?);
    readable(&request.principal, &db)?;
    if let Some(entered) = request.transaction(app).await? {
        let index = entered.pin.index().unwrap_or(0);
        let missing = Error::not_found(format!("there is no document {} in {db}/{col}", shown(id.as_str())));
        let found = tokio::task::spawn_blocking(move || entered.session().document(&(db, col), id.as_str()));
        return match found.await.map_err(internal)?? {
            Some((rev, body)) => Ok(Answer::raw_json(body).etag(rev).index(index)),
            None => Answer::missing(missing, index),
        };
    }
    let index = request.ready_to_read(app).await?;
    let laid_over = app.cluster.laid_over(&db, &col)?.remove(id.as_str());
    let missing = Error::not_found(format!("there is no document {} in {db}/{col}", shown(id.as_str())));
    let found = document_within_room(app, &request.principal, move |state| state.get(&db, &col, &id)).await?;
    let Some((doc, held)) = found else { return Answer::missing(missing, index) };
    // It may have changed since it was asked how far this node is.
    let index = index.max(app.cluster.state()?.index_of(doc.rev));
    Ok(Answer::raw_json(laid_over.unwrap_or(doc.body)).etag(doc.rev).index(index).held(held))
}

async fn versions(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col, id) = (request.query.database()?, request.query.collection()?, request.query.id()?);
    readable(&request.principal, &db)?;
    let index = request.ready_to_read(app).await?;
    let found = read(app, move |state| state.versions(&db, &col, &id)).await?;
    Ok(Answer::json(&found.iter().map(Version::to_string).collect::<Vec<_>>())?.index(index))
}

async fn version(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col, id) = (request.query.database()?, request.query.collection()?, request.query.id()?);
    let version: Version = request.query.required("version")?.parse()?;
    readable(&request.principal, &db)?;
    let index = request.ready_to_read(app).await?;
    let found =
        document_within_room(app, &request.principal, move |state| state.version(&db, &col, &id, version)).await?;
    let missing = || Error::not_found(format!("there is no version {version}: see GET /api/versions"));
    let Some((doc, held)) = found else { return Answer::missing(missing(), index) };
    Ok(Answer::raw_json(doc.body).etag(version.rev).index(index).held(held))
}

#[derive(Deserialize)]
struct Restore {
    db: Option<String>,
    col: Option<String>,
    id: Option<String>,
    version: Option<String>,
}

async fn restore(app: &Arc<App>, request: Request) -> Result<Answer> {
    let body: Restore = request.json()?;
    let field = |value: Option<String>, name: &str| {
        value.ok_or_else(|| Error::bad_request(format!("{name} is missing from the body")))
    };
    let (db, col) = (DatabaseName::parse(&field(body.db, "db")?)?, CollectionName::parse(&field(body.col, "col")?)?);
    writable(&request.principal, &db, &col)?;
    let action = Action::RestoreVersion {
        id: DocumentId::parse(&field(body.id, "id")?)?,
        version: field(body.version, "version")?.parse()?,
    };
    let condition = request.precondition()?;
    let mut done = write(app, &request, Op::Write(Write { db, col, action, condition })).await?;
    let rev = done.results.pop().map(|w| w.rev);
    Ok(Answer::json(&StatusAnswer { status: "restored".to_owned(), rev })?.index(done.index))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bulk_takes_lines_or_an_array() {
        let ids = |text: &'static str| -> Vec<String> {
            let documents = bulk_documents(&Bytes::from_static(text.as_bytes()), 1000).unwrap();
            documents.iter().map(|d| d.id.to_string()).collect()
        };
        assert_eq!(ids("{\"_id\":\"a\"}\n\r\n  {\"_id\":\"b\"}  "), ["a", "b"]);
        assert_eq!(ids(" [ {\"_id\":\"a\"} , {\"_id\":\"b\"} ]"), ["a", "b"]);
        assert!(ids("[]").is_empty() && ids("").is_empty());
        let wrong = bulk_documents(&Bytes::from_static(b"{\"_id\":\"a\"}\n{]"), 1000).unwrap_err();
        assert!(wrong.message().contains("document 2"), "{wrong}");
    }
}
