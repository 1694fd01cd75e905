//! Backups: made, listed, fetched, checked, and restored.

mod schedule;

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use axum::http::header::RANGE;
use axum::http::{HeaderValue, Method, StatusCode};
use jettra_client::wire::{ErrorCode, StatusAnswer};
use serde::Deserialize;
use serde_json::{Value, json};

use super::answer::Answer;
use super::guest::Guest;
use super::request::{Query, Request};
use super::restore::{Wish, restore as restore_into};
use super::stream::{Broken, Limits, Out, written};
use super::transfer::Upload;
use super::{Access, App, Route, relay, route};
use crate::auth::Role;
use crate::backup::file::{Backup, Manifest};
use crate::backup::shelf::{by_time, failed, stamp};
use crate::cluster::{Call, Consistency};
use crate::document::date::Moment;
use crate::document::names::shown;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::formats::compressed;
use crate::limits;
use crate::state::{RESTORING, When};
use crate::sys::supervise::{DropGuard, Waiting};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/backup", Access::Role(Role::Admin), Plain, ["db?"], "writes a backup of a database, or of all, on this node", make),
    route!(GET "/api/backups", Access::Role(Role::Admin), Plain, ["detail?", "here?"], "the backups on all nodes, newest last", list),
    route!(GET "/api/backup/download", Access::Role(Role::Admin), Plain, ["file", "here?"], "a backup's bytes; takes Range", download),
    route!(POST "/api/backup/verify", Access::Role(Role::Admin), Plain, ["file", "here?"], "reads a backup to its end and checks all of it", verify),
    route!(DELETE "/api/backup", Access::Role(Role::Admin), Plain, ["file", "here?"], "removes a backup", delete),
    route!(GET "/api/backup/schedule", Access::Role(Role::Admin), Read, [], "when backups of all are made by themselves, and the last one", schedule::get),
    route!(PUT "/api/backup/schedule", Access::Role(Role::Admin), Write, [], "has them made: {\"every\":\"6h\",\"keep\":28,\"to\":\"dir\"}, or copied to \"s3://bucket/folder\"; \"every\": null ends it", schedule::set),
    route!(POST "/api/restore", Access::Role(Role::Admin), Write, ["here?"], "puts a database of a backup in the place of the one that is there, in one step: {\"file\",\"db\",\"from\"?}; or one collection beside the others: \"col\", \"as\"?; as it was before: \"at\"; without TTL indexes: \"ttl\": false", restore),
    route!(GET "/api/restore", Access::Role(Role::Admin), Plain, [], "what is being restored: how many documents of each are there", restoring),
    route!(POST "/api/restore/upload", Access::Role(Role::Admin), Upload, ["db", "from?", "col?", "as?", "at?", "ttl?"], "the same from a backup that is sent", upload),
];

/// How long another node may take to say which backups it has.
const ASKED: Duration = Duration::from_secs(5);
/// How long the leader is asked whether who comes for a backup still may.
const LEARN: Duration = Duration::from_secs(1);
/// How often a piece is asked for again where its node is busy.
const PATIENCE: u32 = 300;
/// Bytes that are fetched of it at once, and how long that may take.
const PIECE: u64 = 8 << 20;
const PIECE_LIMIT: Duration = Duration::from_secs(60);
/// How long it may take to do what is asked with one of them.
const LONGEST: Duration = Duration::from_secs(12 * 60 * 60);

async fn make(app: &Arc<App>, request: Request) -> Result<Answer> {
    request.refuse_key()?;
    let db = request.query.get("db").filter(|db| !db.is_empty()).map(DatabaseName::parse).transpose()?;
    if db.as_ref().is_some_and(|db| db.as_str().starts_with('_')) {
        let message = "db: what the system keeps is part of a backup of everything only: leave db out";
        return Err(Error::bad_request(message));
    }
    app.cluster.ready_to_read(&request.call, Consistency::Linearizable, None).await?;
    let consensus = app.cluster.consensus()?;
    let state = consensus.state();
    if let Some(db) = &db
        && state.list_collections(db).is_empty()
    {
        return Err(Error::not_found(format!("there is no database {db}; GET /api/dbs lists them")));
    }
    let (what, is_of_all) = (db.as_ref().map_or("all", |db| db.as_str()).to_owned(), db.is_none());
    let made =
        app.cluster.backups.write(state, consensus.cluster().to_owned(), db, &what, app.cluster.time_ms()).await?;
    if is_of_all {
        app.cluster.replace_missing_backups(&made.file).await;
    }
    Answer::json(&made)
}

async fn list(app: &Arc<App>, request: Request) -> Result<Answer> {
    let detail: bool = request.query.parsed("detail", "true or false")?.unwrap_or(false);
    let node = app.cluster.name();
    let mut found: Vec<Value> = Vec::new();
    for name in app.cluster.backups.names() {
        if !detail {
            found.push(name.into());
            continue;
        }
        let bytes = app.cluster.backups.path(&name).and_then(|path| size(&path)).unwrap_or(0);
        found.push(json!({ "file": name, "bytes": bytes, "node": node }));
    }
    if detail && let Some((name, records)) = app.cluster.backups.under_way() {
        found.push(json!({ "file": name, "node": node, "records": records, "state": "being written" }));
    }
    if !is_here(&request)? {
        for member in others(app)? {
            // Who does not answer has none that could be fetched now.
            let mut asked = request.beside(Method::GET, "/api/backups", ASKED);
            asked.query = Query::of([("detail".to_owned(), detail.to_string())]);
            let Ok(answer) = relay::here(app, &member, &asked).await else { continue };
            let more: Vec<Value> =
                answer.whole().and_then(|body| serde_json::from_slice(body).ok()).unwrap_or_default();
            found.extend(more);
        }
        let name = |one: &Value| one.as_str().or_else(|| one["file"].as_str()).unwrap_or_default().to_owned();
        found.sort_by_cached_key(|one| by_time(&name(one)));
        // Nodes may share a folder.
        found.dedup_by(|a, b| name(a) == name(b) && a["bytes"] == b["bytes"]);
    }
    Answer::json(&found)
}

fn size(path: &Path) -> Result<u64> {
    Ok(std::fs::metadata(path).map_err(|e| failed(path, &e))?.len())
}

fn is_here(request: &Request) -> Result<bool> {
    Ok(request.query.parsed("here", "true or false")?.unwrap_or(false))
}

fn others(app: &App) -> Result<Vec<crate::state::MemberDoc>> {
    let consensus = app.cluster.consensus()?;
    let own = consensus.id();
    Ok(consensus.state().members().into_iter().filter(|member| member.raft_id != own).collect())
}

/// A backup on this node; or the node that has it.
enum Holder {
    Own(PathBuf),
    Other(crate::state::MemberDoc),
}

/// A backup on this node; or the answer of the node that has it.
enum Place {
    Here(PathBuf),
    There(Box<Answer>),
}

async fn place(app: &Arc<App>, request: &Request, name: &str) -> Result<Place> {
    match holder(app, request, name).await? {
        Holder::Own(path) => Ok(Place::Here(path)),
        Holder::Other(member) => {
            relay::here_for(app, &member, request, LONGEST).await.map(|answer| Place::There(Box::new(answer)))
        }
    }
}

async fn holder(app: &Arc<App>, request: &Request, name: &str) -> Result<Holder> {
    // Also without a majority: what is deleted may be what makes room again.
    let learned = app.cluster.ready_to_read(&Call::internal(LEARN), Consistency::Linearizable, None).await;
    if let Err(e) = learned {
        tracing::debug!(error = %e, "a backup is asked for without a leader");
    }
    // One that has failed has its backups still.
    if let Some(consensus) = app.cluster.running() {
        Guest::of(request).check(&consensus.state())?;
    }
    let path = app.cluster.backups.path(name)?;
    if path.is_file() {
        return Ok(Holder::Own(path));
    }
    let missing = || Error::not_found(format!("there is no backup {}; GET /api/backups lists them", shown(name)));
    if is_here(request)? {
        return Err(missing());
    }
    let mut silent = None;
    for member in others(app)? {
        let asked = request.beside(Method::GET, "/api/backups", ASKED);
        match relay::here(app, &member, &asked).await {
            Ok(answer) => {
                let names = answer.whole().and_then(|body| serde_json::from_slice::<Vec<String>>(body).ok());
                if names.is_some_and(|names| names.iter().any(|own| own == name)) {
                    return Ok(Holder::Other(member));
                }
            }
            Err(e) => silent = Some(e),
        }
    }
    // One that does not answer may have it.
    Err(silent.unwrap_or_else(missing))
}

/// Fetches a backup from the node that has it, piece by piece.
async fn fetched(app: &Arc<App>, member: crate::state::MemberDoc, request: Request, name: String) -> Result<Answer> {
    let limits = Limits { turn: limits::SCAN_TURN, idle: app.config.send_timeout };
    let (own, runtime, file) = (app.clone(), tokio::runtime::Handle::current(), name.clone());
    let range = request.header("range")?.map(str::to_owned);
    let (begun, answer) = written((&app.scans, &app.lanes, &app.room), limits, move |out: &mut Out<Fetched>| {
        let (mut from, mut refused) = (0, 0);
        // Only its length tells where some ranges begin.
        let mut part = range.is_none().then_some(Part { from: 0, end: u64::MAX, is_all: true });
        loop {
            let to = part.map_or(0, |part| part.end.min(from + PIECE) - 1);
            let mut asked = request.beside(Method::GET, "/api/backup/download", ASKED);
            asked.query = Query::of([("file".to_owned(), file.clone())]);
            let range_here = HeaderValue::try_from(format!("bytes={from}-{to}"));
            asked.headers.extend(range_here.ok().map(|range| (RANGE, range)));
            let piece = runtime.block_on(relay::here_for(&own, &member, &asked, PIECE_LIMIT));
            let piece = match piece {
                Err(e) if e.code() == ErrorCode::Busy && refused < PATIENCE => {
                    refused += 1;
                    std::thread::sleep(Duration::from_millis(100));
                    continue;
                }
                piece => piece.map_err(|e| Broken::Failed(e.message().to_owned()))?,
            };
            let length = piece.headers.iter().find(|(name, _)| *name == "content-range");
            let length = length.and_then(|(_, range)| range.rsplit('/').next()?.parse().ok());
            let bytes = piece.whole().filter(|bytes| !bytes.is_empty());
            let (Some(length), Some(bytes)) = (length, bytes) else {
                return Err(Broken::Failed(format!("{} does not give {file}", member.id)));
            };
            let Some(known) = part else {
                match Part::of(range.as_deref(), length) {
                    Some(asked) => (from, part) = (asked.from, Some(asked)),
                    None => {
                        out.begin(Fetched::Nothing(length));
                        return Ok(());
                    }
                }
                continue;
            };
            let known = Part { end: known.end.min(length), ..known };
            part = Some(known);
            if from == known.from {
                out.begin(Fetched::Part(known, length));
            }
            out.write(|body| body.extend_from_slice(bytes))?;
            from += bytes.len() as u64;
            if from >= known.end {
                return Ok(());
            }
        }
    })
    .await?;
    match begun {
        Fetched::Part(part, length) => Ok(part.head(answer, length, &name)),
        Fetched::Nothing(length) => Part::missing(length),
    }
}

/// What is fetched from another node.
enum Fetched {
    /// This part of so many bytes.
    Part(Part, u64),
    /// None of those that are asked for, of so many.
    Nothing(u64),
}

async fn download(app: &Arc<App>, request: Request) -> Result<Answer> {
    let name = request.query.required("file")?.to_owned();
    let path = match holder(app, &request, &name).await? {
        Holder::Own(path) => path,
        Holder::Other(member) => return fetched(app, member, request, name).await,
    };
    let length = size(&path)?;
    let Some(part) = Part::of(request.header("range")?, length) else { return Part::missing(length) };
    let Part { from, end, .. } = part;
    let limits = Limits { turn: limits::SCAN_TURN, idle: app.config.send_timeout };
    let may_go_on = app.cluster.running().map(|consensus| Guest::of(&request).watch(consensus.state()));
    let ((), answer) = written((&app.scans, &app.lanes, &app.room), limits, move |out: &mut Out<()>| {
        let failed = |e: std::io::Error| Broken::Failed(e.to_string());
        let mut file = File::open(&path).map_err(failed)?;
        file.seek(SeekFrom::Start(from)).map_err(failed)?;
        out.begin(());
        let mut rest = file.take(end - from);
        let mut buffer = vec![0; 64 << 10];
        loop {
            may_go_on.as_ref().map_or(Ok(()), |may_go_on| may_go_on())?;
            match rest.read(&mut buffer).map_err(failed)? {
                0 => return Ok(()),
                read => out.write(|body| body.extend_from_slice(&buffer[..read]))?,
            }
        }
    })
    .await?;
    Ok(part.head(answer, length, &name))
}

/// The bytes of a file that are asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Part {
    from: u64,
    /// Behind the last one.
    end: u64,
    is_all: bool,
}

impl Part {
    /// What `Range` asks for of so many bytes; nothing where there are none. What is no single range is none, as HTTP has it.
    fn of(range: Option<&str>, length: u64) -> Option<Part> {
        let all = Part { from: 0, end: length, is_all: true };
        let Some((from, to)) = range.and_then(|text| text.strip_prefix("bytes=")?.split_once('-')) else {
            return Some(all);
        };
        let (from, end) = match (from.parse::<u64>().ok(), to.parse::<u64>().ok()) {
            (Some(from), Some(to)) if from <= to => (from, to.saturating_add(1).min(length)),
            (Some(from), None) if to.is_empty() => (from, length),
            (None, Some(last)) if from.is_empty() => (length.saturating_sub(last), length),
            _ => return Some(all),
        };
        (from < end).then_some(Part { from, end, is_all: false })
    }

    /// The answer where a file of so many bytes has none of those that are asked for.
    fn missing(length: u64) -> Result<Answer> {
        let message = format!("Range: the file has {length} bytes, and nothing there");
        let body = json!({ "error": { "code": "bad_request", "message": message } });
        let answer = Answer::json(&body)?.status(StatusCode::RANGE_NOT_SATISFIABLE);
        Ok(answer.header("content-range", format!("bytes */{length}")))
    }

    /// The head of the answer that gives it.
    fn head(self, mut answer: Answer, length: u64, name: &str) -> Answer {
        answer.content_type = "application/zip";
        answer = answer
            .header("accept-ranges", "bytes")
            .header("content-length", (self.end - self.from).to_string())
            .header("content-disposition", format!("attachment; filename=\"{name}\""));
        if self.is_all {
            return answer;
        }
        let range = format!("bytes {}-{}/{length}", self.from, self.end - 1);
        answer.status(StatusCode::PARTIAL_CONTENT).header("content-range", range)
    }
}

async fn verify(app: &Arc<App>, request: Request) -> Result<Answer> {
    let name = request.query.required("file")?.to_owned();
    let path = match place(app, &request, &name).await? {
        Place::Here(path) => path,
        Place::There(answer) => return Ok(*answer),
    };
    let checked = tokio::task::spawn_blocking(move || {
        let mut backup = Backup::open(&path)?;
        backup.verify()?;
        Ok::<_, String>(backup.manifest)
    });
    let Manifest { documents, rev, .. } =
        checked.await.map_err(|e| Error::internal(e.to_string()))?.map_err(Error::conflict)?;
    Answer::json(&json!({ "status": "verified", "documents": documents, "rev": rev }))
}

async fn delete(app: &Arc<App>, request: Request) -> Result<Answer> {
    let name = request.query.required("file")?.to_owned();
    match place(app, &request, &name).await? {
        Place::Here(path) => std::fs::remove_file(&path).map_err(|e| failed(&path, &e))?,
        Place::There(answer) => return Ok(*answer),
    }
    // Without a majority the alarm cannot be written now; the periodic check raises it later.
    tokio::time::timeout(LEARN, app.cluster.check_backups()).await.ok();
    Answer::json(&StatusAnswer { status: "deleted".to_owned(), rev: None })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    file: String,
    #[serde(alias = "database")]
    db: String,
    from: Option<String>,
    #[serde(alias = "collection")]
    col: Option<String>,
    #[serde(rename = "as")]
    name: Option<String>,
    at: Option<Value>,
    ttl: Option<bool>,
}

/// What is to be restored, as a client says it.
fn wish(
    db: DatabaseName,
    from: Option<String>,
    (col, name): (Option<&str>, Option<&str>),
    at: Option<&str>,
    ttl: Option<bool>,
) -> Result<Wish> {
    db.check_creatable()?;
    let collection = match (col, name) {
        (Some(col), name) => {
            let name = CollectionName::parse(name.unwrap_or(col))?;
            name.check_creatable()?;
            Some((CollectionName::parse(col)?, name))
        }
        (None, Some(_)) => {
            return Err(Error::bad_request("as: the new name of a collection, and col does not say of which"));
        }
        (None, None) => None,
    };
    Ok(Wish { db, from, collection, at: at.map(when).transpose()?, keeps_ttl: ttl.unwrap_or(true), key: None })
}

/// A moment of the past: a revision, or a time.
fn when(text: &str) -> Result<When> {
    let time = || Some(When::Time(u64::try_from(Moment::parse(text)?.ms()).ok()?));
    text.parse().ok().map(When::Rev).or_else(time).ok_or_else(|| {
        let wrong = shown(text);
        Error::bad_request(format!("at: {wrong} is neither a revision nor a time such as 2026-12-17T21:44:00Z"))
    })
}

async fn restore(app: &Arc<App>, request: Request) -> Result<Answer> {
    let Wanted { file, db, from, col, name, at, ttl } = request.json()?;
    let at = at.map(|at| at.as_str().map_or_else(|| at.to_string(), str::to_owned));
    let wish = wish(DatabaseName::parse(&db)?, from, (col.as_deref(), name.as_deref()), at.as_deref(), ttl)?;
    if request.is_done(app).await? {
        return Answer::json(&json!({ "status": "restored" }));
    }
    let wish = Wish { key: request.key()?, ..wish };
    let path = match place(app, &request, &file).await? {
        Place::Here(path) => path,
        Place::There(answer) => return Ok(*answer),
    };
    restored(app, &request, path, wish, None).await
}

/// What is written under another name until it is whole.
async fn restoring(app: &Arc<App>, _: Request) -> Result<Answer> {
    let state = app.cluster.state()?;
    let mut found = Vec::new();
    for database in state.list_databases() {
        let Ok(db) = DatabaseName::parse(&database.name) else { continue };
        let is_whole = database.name.starts_with(RESTORING);
        let mut cols = state.list_collections(&db);
        cols.retain(|col| is_whole || col.as_str().starts_with(RESTORING));
        if is_whole || !cols.is_empty() {
            let documents: u64 = cols.iter().map(|col| state.count(&db, col)).sum();
            found.push(json!({ "documents": documents }));
        }
    }
    Answer::json(&found)
}

async fn restored(
    app: &Arc<App>,
    request: &Request,
    path: PathBuf,
    wish: Wish,
    file: Option<String>,
) -> Result<Answer> {
    // What was sent may have taken all the time that the request had.
    let fresh = Call { deadline: Instant::now() + app.config.request_timeout, ..request.call.clone() };
    app.cluster.ready_to_read(&fresh, Consistency::Linearizable, None).await?;
    let (waiting, is_given_up) = Waiting::new();
    let (app, call) = (app.clone(), request.call.clone());
    let done = tokio::task::spawn_blocking(move || {
        let (steps, name) = (Call { is_step: true, ..call.clone() }, wish.to_string());
        let done = restore_into(&app, &steps, &path, &wish, is_given_up);
        app.cluster.audit(&call, ("restore_db", name), &done);
        done
    });
    let restored = done.await.map_err(|e| Error::internal(e.to_string()))??;
    drop(waiting);
    let mut answer = json!({ "status": "restored" });
    if let Some(file) = file {
        answer["file"] = file.into();
    }
    answer["documents"] = restored.documents.into();
    answer["versions"] = "left out".into();
    if !restored.ttl_left_out.is_empty() {
        answer["ttlLeftOut"] = restored.ttl_left_out.into();
    }
    if restored.failed > 0 {
        answer["failed"] = restored.failed.into();
        answer["errors"] = restored.errors.into();
    }
    Answer::json(&answer)
}

async fn upload(app: &Arc<App>, request: Request) -> Result<Answer> {
    request.refuse_key()?;
    let query = &request.query;
    let alone = (query.get("col"), query.get("as"));
    let ttl = query.parsed("ttl", "true or false")?;
    let wish = wish(query.database()?, query.get("from").map(str::to_owned), alone, query.get("at"), ttl)?;
    let shelf = &app.cluster.backups;
    shelf.open()?;
    let encoding = request.header("content-encoding")?.unwrap_or_default().to_owned();
    let sent = Upload::of(&request)?;
    let (name, mut file) = shelf.begin(&format!("uploaded_{}", stamp(app.cluster.time_ms())))?;
    let (path, part) = (shelf.path(&name)?, shelf.unfinished(&name));
    let kept = path.clone();
    // Whoever sent it has it, also where he has gone meanwhile: then what is still written here goes, too.
    let in_vain = DropGuard::new(|| drop(std::fs::remove_file(&path)));
    let (waiting, is_given_up) = Waiting::new();
    let received = tokio::task::spawn_blocking(move || {
        let mut sent = match compressed::reader(&encoding, sent) {
            Ok(sent) => sent,
            Err(error) => {
                std::fs::remove_file(&part).ok();
                return Err(std::io::Error::other(error));
            }
        };
        let mut receive = || {
            std::io::copy(&mut sent, &mut file)?;
            file.flush()?;
            file.sync_all()?;
            crate::sys::files::replace(&part, &kept)?;
            if is_given_up.load(Ordering::Relaxed) {
                std::fs::remove_file(&kept)?;
            }
            Ok(())
        };
        receive().inspect_err(|_| drop(std::fs::remove_file(&part)))
    });
    let received = received.await.map_err(|e| Error::internal(e.to_string()))?;
    received.map_err(|e| match e.kind() {
        std::io::ErrorKind::StorageFull => failed(&path, &e),
        _ => Error::bad_request(format!("the backup did not arrive: {e}")),
    })?;
    drop(waiting);
    let answer = restored(app, &request, path.clone(), wish, Some(name)).await?;
    in_vain.done();
    Ok(answer)
}
