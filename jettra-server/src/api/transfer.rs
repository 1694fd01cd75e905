//! Documents in and out as files: JSON, one document a line, tables.

use std::collections::{HashSet, VecDeque};
use std::io::Read;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::BodyDataStream;
use bytes::{Buf, Bytes};
use futures_util::StreamExt as _;
use jettra_client::wire::ErrorCode;
use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::answer::Answer;
use super::documents::{fresh_id, writable};
use super::queries::{Asked, run};
use super::request::Request;
use super::rules::make_indexes;
use super::{Access, App, Route, route};
use crate::auth::Role;
use crate::cluster::{Call, Consistency};
use crate::document::names::shown;
use crate::document::{CollectionName, DatabaseName, Document, IdentifiedDocument, MergePatch, value};
use crate::error::{Error, Result};
use crate::feature;
use crate::query::source::Found;
use crate::query::{Budget, find};
use crate::raft::Committed;
use crate::state::{Action, Command, Condition, Op, RULES, RequestKey, Write};
use crate::transfer::compressed::{self, Packer};
use crate::transfer::documents::documents;
use crate::transfer::{Format, table};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/export", Access::Role(Role::Reader), Read, ["db", "col", "format?", "filter?", "sort?", "fields?"], "a collection as a file: format=json, ndjson or csv", export),
    route!(POST "/api/import", Access::Role(Role::WriteReader), Upload, ["db", "col", "format?", "mode?", "on_error?", "types?", "dry_run?"], "writes the documents of a file: mode=upsert, insert or merge; on_error=stop or skip; dry_run=true says what would come of it", import),
];

/// Bytes that have to come of a file within a minute, since it has one of few places.
const SLOWEST: usize = 64 << 10;
/// Documents and bytes that are written together: all else waits while they are applied.
const BATCH: usize = 4_000;
const BATCH_BYTES: usize = 2 << 20;
/// The fewest that are written at once where some cannot be.
const LEAST: usize = 16;
/// Documents that are shown of a file which is only tried, and bytes of the longest of them.
const SAMPLED: usize = 3;
const SAMPLED_BYTES: usize = 64 << 10;
/// Errors that are told.
const TOLD: usize = 100;
/// How long one batch may take, through a change of leader too.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a batch waits for room in the write buffer at most, and between two looks.
const CROWDED: Duration = Duration::from_millis(500);
const LOOK: Duration = Duration::from_millis(2);
/// Documents whose members become a table's columns, unless they are named.
const SAMPLE: usize = 1_000;

/// A body as a file that is read, on a thread that may block.
pub(super) struct Upload {
    stream: BodyDataStream,
    left: Bytes,
    runtime: Handle,
    /// How long it was waited for, and what came in that time.
    waited: Duration,
    came: usize,
}

impl Upload {
    /// What a client sends.
    ///
    /// # Errors
    /// `internal` where it was read already.
    pub(super) fn of(request: &Request) -> Result<Upload> {
        let body = request.upload.lock().take();
        let body = body.ok_or_else(|| Error::internal("a body that was read before"))?;
        let (left, runtime) = (Bytes::new(), Handle::current());
        Ok(Upload { stream: body.into_data_stream(), left, runtime, waited: Duration::ZERO, came: 0 })
    }
}

impl Read for Upload {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        while self.left.is_empty() {
            let next = tokio::time::timeout(crate::limits::BODY, self.stream.next());
            let asked = Instant::now();
            let next = self.runtime.block_on(next);
            self.waited += asked.elapsed();
            match next {
                Ok(Some(piece)) => {
                    self.left = piece.map_err(std::io::Error::other)?;
                    self.came += self.left.len();
                    if self.waited > crate::limits::BODY {
                        if self.came < SLOWEST {
                            let message = format!("fewer than {} KiB came within a minute", SLOWEST >> 10);
                            return Err(std::io::Error::new(std::io::ErrorKind::TimedOut, message));
                        }
                        (self.waited, self.came) = (Duration::ZERO, 0);
                    }
                }
                Ok(None) => return Ok(0),
                Err(_) => return Err(std::io::Error::new(std::io::ErrorKind::TimedOut, "nothing came for 60 s")),
            }
        }
        let length = buffer.len().min(self.left.len());
        self.left.copy_to_slice(&mut buffer[..length]);
        Ok(length)
    }
}

async fn export(app: &Arc<App>, request: Request) -> Result<Answer> {
    let format = Format::parse(request.query.get("format").unwrap_or("json"))?;
    let mut asked = Asked::of_query(&request)?;
    asked.limit = None;
    let named = request.query.get("fields").map(columns).unwrap_or_default();
    let (mut packer, encoding) = Packer::accepted(request.header("accept-encoding")?.unwrap_or_default());
    let (ending, media) = format.names();
    let name = format!("attachment; filename=\"{}.{ending}\"", file_name(&asked.col));
    let place = (asked.db.clone(), asked.col.clone());
    let mut answer = run(app, &request, place, true, move |out, read| {
        let budget = Budget::new(read.watch(out));
        let mut found = find(read.database.source(asked.col.as_str()), &asked.find(), &budget)?;
        // What fails at once is an error, and no file.
        let first = found.next().transpose()?;
        let shown = |document: Result<Found>| {
            let document = document?;
            let mut body = bytes::BytesMut::new();
            asked.fields.write(&document.body, &mut body);
            Ok::<_, Error>(Found { body: body.freeze(), ..document })
        };
        let mut found = first.into_iter().map(Ok).chain(found).map(shown);
        let mut text = Vec::new();
        let mut sample = Vec::new();
        let mut named = named;
        if format == Format::Csv {
            if named.is_empty() {
                let mut bytes = 0;
                while sample.len() < SAMPLE && bytes < 16 << 20 {
                    let Some(document) = found.next().transpose()? else { break };
                    bytes += document.body.len();
                    sample.push(document);
                }
                named = table::columns_of(sample.iter().map(|document| &document.body[..]));
            }
            row(named.iter().map(String::as_str), &mut text)?;
        }
        let are_parted = table::are_parted(&named);
        out.begin(Ok((read.pin.index(), None)));
        if format == Format::Json {
            text.push(b'[');
        }
        let mut is_first = true;
        for document in sample.into_iter().map(Ok).chain(found) {
            let document = document?;
            match format {
                Format::Csv => {
                    let columns = named.iter().zip(&are_parted);
                    let cells = columns.map(|(name, is_parted)| table::cell(&document.body, name, &named, *is_parted));
                    let cells: Vec<String> = cells.collect();
                    row(cells.iter().map(String::as_str), &mut text)?;
                }
                Format::Json | Format::Lines => {
                    if format == Format::Json {
                        text.extend_from_slice(if is_first { b"\n" } else { b",\n" });
                    }
                    text.extend_from_slice(&document.body);
                    if format == Format::Lines {
                        text.push(b'\n');
                    }
                }
            }
            is_first = false;
            if text.len() >= 16 << 10 {
                let packed = packer.put(&text);
                text.clear();
                out.write(|body| body.extend_from_slice(&packed))?;
            }
        }
        if format == Format::Json {
            text.extend_from_slice(if is_first { b"]\n" } else { b"\n]\n" });
        }
        let packed = packer.put(&text);
        out.write(|body| body.extend_from_slice(&packed))?;
        Ok(out.write(|body| body.extend_from_slice(&packer.finish()))?)
    })
    .await?;
    answer.content_type = media;
    answer = answer.header("content-disposition", name).header("vary", "accept-encoding");
    Ok(encoding.into_iter().fold(answer, |answer, encoding| answer.header("content-encoding", encoding)))
}

/// The paths that `fields=` names for columns, in its order.
fn columns(fields: &str) -> Vec<String> {
    if !fields.trim_start().starts_with('{') {
        return fields.split(',').map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect();
    }
    let named = crate::document::json::compact(fields.as_bytes()).unwrap_or_default();
    let is_shown = |flag: &[u8]| flag != b"false" && !value::equal(flag, b"0");
    value::members(&named).filter(|(_, flag)| is_shown(flag)).map(|(name, _)| name.into_owned()).collect()
}

fn row<'c>(cells: impl Iterator<Item = &'c str>, out: &mut Vec<u8>) -> Result<()> {
    let mut cells = cells.peekable();
    // Without columns there is nothing to write; it would be a pair of quotes.
    if cells.peek().is_none() {
        return Ok(());
    }
    let mut writer = csv::WriterBuilder::new().from_writer(out);
    writer.write_record(cells).map_err(|e| Error::internal(e.to_string()))?;
    writer.flush().map_err(|e| Error::internal(e.to_string()))
}

/// A collection's name as that of a file.
fn file_name(col: &CollectionName) -> String {
    col.as_str().chars().map(|c| if c.is_ascii_alphanumeric() || "-_.".contains(c) { c } else { '_' }).collect()
}

/// What becomes of a document that is there already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// It is replaced.
    Upsert,
    /// That is an error.
    Insert,
    /// The new one is merged into it, as by a patch.
    Merge,
}

async fn import(app: &Arc<App>, request: Request) -> Result<Answer> {
    request.refuse_key()?;
    let (db, col) = (request.query.database()?, request.query.collection()?);
    writable(&request.principal, &db, &col)?;
    let format = Format::parse(request.query.get("format").unwrap_or("json"))?;
    let mode = match request.query.get("mode").unwrap_or("upsert") {
        "upsert" => Mode::Upsert,
        "insert" => Mode::Insert,
        "merge" => Mode::Merge,
        other => return Err(Error::bad_request(format!("mode: {} is none of upsert, insert, merge", shown(other)))),
    };
    let skips = match request.query.get("on_error").unwrap_or("stop") {
        "stop" => false,
        "skip" => true,
        other => return Err(Error::bad_request(format!("on_error: {} is none of stop, skip", shown(other)))),
    };
    let is_dry = request.query.parsed("dry_run", "true or false")?.unwrap_or(false);
    if request.header("content-type")?.is_some_and(|kind| kind.trim_start().to_lowercase().starts_with("multipart/")) {
        return Err(Error::bad_request(
            "a file comes alone, not as a part of a form: send it with curl --data-binary @FILE, or -T FILE -X POST",
        ));
    }
    let turn = app.imports.clone().try_acquire_owned();
    let turn = turn.map_err(|_| Error::busy("too many files are being imported: try again in a moment"))?;
    let encoding = request.header("content-encoding")?.unwrap_or_default().to_owned();
    let types = request.query.get("types").unwrap_or_default().to_owned();
    let upload = Upload::of(&request)?;
    if is_dry || matches!(mode, Mode::Merge | Mode::Insert) {
        // Whether a document is there is looked up here.
        app.cluster.ready_to_read(&request.call, Consistency::Linearizable, None).await?;
    }
    let mut loader = Loader::new(app.clone(), request.call.clone(), (db, col), mode, skips || is_dry);
    loader.trial = is_dry.then(Trial::default);
    let loaded = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let most = loader.app.config.max_body_bytes;
        let pieces = documents(compressed::reader(&encoding, upload)?, format, &types, most)?;
        loader.load(pieces)
    });
    let report = loaded.await.map_err(|e| Error::internal(e.to_string()))??;
    let has_failed = report.failed > 0;
    let told = Told {
        status: if is_dry { "checked" } else { "imported" },
        count: report.count,
        failed: has_failed.then_some(report.failed),
        errors: has_failed.then_some(report.errors),
        trial: report.trial,
    };
    Ok(report.index.into_iter().fold(Answer::json(&told)?, Answer::index))
}

/// The answer to an import.
#[derive(Serialize)]
struct Told {
    status: &'static str,
    count: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    errors: Option<Vec<Value>>,
    #[serde(flatten)]
    trial: Option<Trial>,
}

/// What has become of an import.
#[derive(Default)]
pub(super) struct Report {
    pub count: u64,
    failed: u64,
    errors: Vec<Value>,
    index: Option<u64>,
    trial: Option<Trial>,
}

/// What would come of an import.
#[derive(Default, Serialize)]
struct Trial {
    /// Documents that are there already.
    existing: u64,
    /// The first ones, as they would be.
    sample: Vec<Box<RawValue>>,
}

/// A document, and the line where it stood.
type Lined = (u64, IdentifiedDocument);

/// Writes documents in batches. Each has a number, so that it is written once, whatever becomes of leaders and answers.
pub(super) struct Loader {
    app: Arc<App>,
    call: Call,
    place: (DatabaseName, CollectionName),
    mode: Mode,
    skips: bool,
    session: String,
    sequence: u64,
    batch: Vec<Lined>,
    bytes: usize,
    /// Documents that were found to be there when they were to be merged.
    known: HashSet<String>,
    /// How many are written at once where some cannot be: each of those has the others behind it written once more.
    piece: usize,
    /// The batch before, while it is written.
    under_way: Option<(Vec<Lined>, JoinHandle<Result<Committed>>)>,
    /// Where nothing is to be written.
    trial: Option<Trial>,
    report: Report,
}

impl Loader {
    fn new(app: Arc<App>, call: Call, place: (DatabaseName, CollectionName), mode: Mode, skips: bool) -> Self {
        let session = uuid::Uuid::new_v4().to_string();
        let (sequence, bytes, piece, under_way, trial) = (0, 0, BATCH, None, None);
        let (batch, known, report) = (Vec::new(), HashSet::new(), Report::default());
        Loader {
            app,
            call,
            place,
            mode,
            skips,
            session,
            sequence,
            batch,
            bytes,
            known,
            piece,
            under_way,
            trial,
            report,
        }
    }

    /// One that replaces what is there, and stops at the first error.
    pub(super) fn whole(app: Arc<App>, call: Call, place: (DatabaseName, CollectionName)) -> Self {
        Loader::new(app, call, place, Mode::Upsert, false)
    }

    fn load(mut self, pieces: crate::transfer::documents::Pieces<'_>) -> Result<Report> {
        let most = self.app.config.max_body_bytes;
        for piece in pieces {
            // What was read before the end is written, whatever the end is.
            let piece = match piece {
                Ok(piece) => piece,
                Err(error) => return Err(self.stopped(error)),
            };
            let json = piece.json.map(Bytes::from);
            let document = match &json {
                Ok(json) => Document::parse(json, most).and_then(|document| document.with_imported_id(fresh_id)),
                Err(why) => Err(Error::bad_request(why.clone())),
            };
            match document.and_then(|document| self.unknown(document)).and_then(|document| self.tried(document)) {
                Ok(Some(document)) => self.add(piece.line, document)?,
                Ok(None) => {}
                Err(error) => {
                    if !self.skips {
                        self.flush()?;
                        self.settle()?;
                    }
                    self.refuse(piece.line, &excerpt(json.as_deref().unwrap_or(&piece.text)), &error)?;
                }
            }
        }
        self.finish()
    }

    /// Notes what would come of a document, where that is all that is asked; else gives it back.
    fn tried(&mut self, document: IdentifiedDocument) -> Result<Option<IdentifiedDocument>> {
        let Some(trial) = &mut self.trial else { return Ok(Some(document)) };
        let ((db, col), state) = (&self.place, self.app.cluster.state()?);
        let known = state.get(db, col, &document.id).map_err(|e| Error::internal(e.to_string()))?;
        trial.existing += u64::from(known.is_some());
        let json = match known {
            _ if self.mode != Mode::Merge => document.json,
            Some(known) => merged(document.json, &known.body)?,
            None => merged(document.json, b"{}")?,
        };
        state.check_rules(db, col, &json)?;
        if trial.sample.len() < SAMPLED && json.len() <= SAMPLED_BYTES {
            trial.sample.extend(serde_json::from_slice::<Box<RawValue>>(&json));
        }
        self.report.count += 1;
        Ok(None)
    }

    /// Refuses a document that is to be new, where this node knows it.
    fn unknown(&self, document: IdentifiedDocument) -> Result<IdentifiedDocument> {
        let (db, col) = &self.place;
        let state = self.app.cluster.state()?;
        if self.mode == Mode::Insert && state.count(db, col) > 0 {
            let known = state.get(db, col, &document.id).map_err(|e| Error::internal(e.to_string()))?;
            Condition::Absent.check(known.map(|known| known.rev), &document.id)?;
        }
        Ok(document)
    }

    /// Adds a document, and writes the batch where it is full.
    pub(super) fn add(&mut self, line: u64, document: IdentifiedDocument) -> Result<()> {
        self.bytes += document.json.len();
        self.batch.push((line, document));
        if self.batch.len() >= BATCH || self.bytes >= BATCH_BYTES { self.flush() } else { Ok(()) }
    }

    /// Waits for what is being written, and writes nothing more.
    pub(super) fn give_up(mut self) {
        if let Some((_, written)) = self.under_way.take() {
            Handle::current().block_on(written).ok();
        }
    }

    /// Writes what is left.
    pub(super) fn finish(mut self) -> Result<Report> {
        self.flush()?;
        self.settle()?;
        self.report.trial = self.trial.take();
        self.report.errors.sort_by_key(|error| error["line"].as_u64());
        Ok(self.report)
    }

    /// Notes a document that cannot be written, or stops for it.
    fn refuse(&mut self, line: u64, text: &str, error: &Error) -> Result<()> {
        if !self.skips {
            let told = format!(
                "line {line}: {}{}",
                error.message(),
                if text.is_empty() { String::new() } else { format!(": {text}") }
            );
            return Err(self.stop(Error::new(ErrorCode::ValidationFailed, told).with("line", line)));
        }
        self.report.failed += 1;
        if self.report.errors.len() < TOLD {
            self.report.errors.push(json!({ "line": line, "message": error.message(), "text": text }));
        }
        Ok(())
    }

    /// The error that ends it: says how much was written.
    fn stop(&self, error: Error) -> Error {
        let (count, done) = match &self.trial {
            Some(_) => (0, "nothing was written".to_owned()),
            None => (self.report.count, format!("{} documents before it were imported", self.report.count)),
        };
        let message = format!("{} ({done})", error.message());
        let mut told = Error::new(error.code(), message).with("count", count);
        for name in ["line", "index", "id", "leader", "leaderUrl"] {
            told = error.detail(name).cloned().into_iter().fold(told, |told, value| told.with(name, value));
        }
        told
    }

    fn stopped(&mut self, error: Error) -> Error {
        match self.flush().and_then(|()| self.settle()) {
            Ok(()) => self.stop(error),
            Err(first) => first,
        }
    }

    /// Begins to write the batch, once the one before is written.
    fn flush(&mut self) -> Result<()> {
        self.settle()?;
        if self.batch.is_empty() {
            return Ok(());
        }
        // A file would fill the buffer, and then the writes of all others stand still.
        let (state, until) = (self.app.cluster.state()?, Instant::now() + CROWDED);
        while state.is_crowded() && Instant::now() < until {
            std::thread::sleep(LOOK);
        }
        self.bytes = 0;
        let batch = std::mem::take(&mut self.batch);
        let written = self.write(&batch)?;
        self.under_way = Some((batch, written));
        Ok(())
    }

    /// What writes the batch.
    fn op_of(&self, batch: &[Lined]) -> Result<Op> {
        let (level, are_rules) = (self.app.cluster.state()?.feature_level(), self.place.1.as_str() == RULES);
        if self.mode == Mode::Upsert && level >= feature::BULK && !are_rules {
            let (db, col) = self.place.clone();
            return Ok(Op::Load { db, col, documents: batch.iter().map(|(_, document)| document.clone()).collect() });
        }
        let mut before = HashSet::new();
        let writes = batch.iter().map(|(_, document)| {
            let is_again = self.mode == Mode::Merge && !before.insert(document.id.as_str());
            self.write_of(document, is_again)
        });
        let writes = writes.collect::<Result<Vec<_>>>()?;
        if are_rules {
            Handle::current().block_on(make_indexes(&self.app, &self.call, &writes))?;
        }
        // A transaction that has read nothing: of its answer, nothing is kept but that it was done.
        let knows = level >= feature::TRANSACTIONS;
        Ok(if knows { Op::Commit { since: 0, reads: Vec::new(), writes } } else { Op::Batch(writes) })
    }

    fn write(&mut self, batch: &[Lined]) -> Result<JoinHandle<Result<Committed>>> {
        let op = self.op_of(batch)?;
        self.sequence += 1;
        let request = RequestKey::Session {
            principal: self.call.principal.clone(),
            session: self.session.clone(),
            sequence: self.sequence,
            acked: self.sequence - 1,
        };
        let command = Command { request: Some(request), op };
        let (cluster, call) = (self.app.cluster.clone(), self.call.clone());
        Ok(Handle::current().spawn(async move {
            let until = Instant::now() + PATIENCE;
            let call = Call { deadline: until, ..call };
            loop {
                match cluster.write(&call, &command).await {
                    Err(e) if e.code() == ErrorCode::Busy && Instant::now() < until => {
                        tokio::time::sleep(Duration::from_millis(50)).await;
                    }
                    done => return done,
                }
            }
        }))
    }

    /// `is_again`: the same batch has it before.
    fn write_of(&self, document: &IdentifiedDocument, is_again: bool) -> Result<Write> {
        let (db, col) = self.place.clone();
        let (mut action, mut condition) = (Action::Save(document.clone()), None);
        match self.mode {
            Mode::Upsert => {}
            Mode::Insert => condition = Some(Condition::Absent),
            Mode::Merge => {
                let known = || {
                    self.app.cluster.state()?.get(&db, &col, &document.id).map_err(|e| Error::internal(e.to_string()))
                };
                if is_again || self.known.contains(document.id.as_str()) || known()?.is_some() {
                    let patch = MergePatch::trusted(document.json.clone());
                    action = Action::Update { id: document.id.clone(), patch };
                } else {
                    // This node may not know of it yet. What is null is left out, as it is the next time.
                    let json = merged(document.json.clone(), b"{}")?;
                    action = Action::Save(IdentifiedDocument { json, ..document.clone() });
                    condition = Some(Condition::Absent);
                }
            }
        }
        Ok(Write { db, col, action, condition })
    }

    /// Waits until the batch under way is written. What keeps it from that is told or passed over, and the rest written.
    fn settle(&mut self) -> Result<()> {
        let Some((mut batch, written)) = self.under_way.take() else { return Ok(()) };
        let mut done = Handle::current().block_on(written).map_err(|e| Error::internal(e.to_string()))?;
        let mut waiting = VecDeque::new();
        loop {
            let failed = match done.and_then(|done| done.outcome.result.map(|_| done.index)) {
                Ok(index) => {
                    self.report.count += batch.len() as u64;
                    self.report.index = Some(index);
                    self.piece = (2 * self.piece).min(BATCH);
                    None
                }
                Err(error) => Some(error),
            };
            if let Some(error) = failed {
                let piece = self.piece;
                self.pass_over(batch, error, &mut waiting)?;
                self.piece = (piece / 2).max(LEAST);
            }
            if waiting.is_empty() {
                return Ok(());
            }
            batch = waiting.drain(..self.piece.min(waiting.len())).collect();
            let written = self.write(&batch)?;
            done = Handle::current().block_on(written).map_err(|e| Error::internal(e.to_string()))?;
        }
    }

    /// Writes those of a batch that stand before the one for which it was refused, tells of that one, and has the rest wait.
    fn pass_over(&mut self, mut batch: Vec<Lined>, error: Error, waiting: &mut VecDeque<Lined>) -> Result<()> {
        let is_of_one = matches!(
            error.code(),
            ErrorCode::Conflict
                | ErrorCode::ValidationFailed
                | ErrorCode::BadRequest
                | ErrorCode::NotFound
                | ErrorCode::TooLarge
        );
        let place = error.detail("operation").and_then(Value::as_u64).map(|place| place as usize);
        // Of two with the same unique key the first is written first, whichever of them is named.
        let other = error.detail("id").and_then(Value::as_str).filter(|_| error.detail("index").is_some());
        let other = other.and_then(|other| batch.iter().rposition(|(_, document)| document.id.as_str() == other));
        let later = other.filter(|other| place.is_some_and(|place| *other > place));
        let place =
            later.or(place).or((batch.len() == 1).then_some(0)).filter(|place| is_of_one && *place < batch.len());
        let Some(place) = place else { return Err(self.stop(error)) };
        let rest = batch.split_off(place + 1);
        let mut wrong = batch.pop();
        let is_tried_again = |(_, one): &mut Lined| match error.code() {
            _ if later.is_some() => true,
            // It is there after all.
            ErrorCode::Conflict if self.mode == Mode::Merge => {
                error.detail("rev").is_some() && self.known.insert(one.id.to_string())
            }
            // Those before it may have too much together with it.
            ErrorCode::TooLarge => !batch.is_empty(),
            _ => false,
        };
        let again = wrong.take_if(is_tried_again);
        for one in again.into_iter().chain(rest).rev() {
            waiting.push_front(one);
        }
        if !batch.is_empty() {
            let written = self.write(&batch)?;
            self.under_way = Some((batch, written));
            self.settle()?;
        }
        if let Some((line, document)) = wrong {
            self.refuse(line, &excerpt(&document.json), &error)?;
        }
        Ok(())
    }
}

/// What becomes of a document that `patch` is merged into.
fn merged(patch: Bytes, into: &[u8]) -> Result<Bytes> {
    let merged = MergePatch::trusted(patch).merged_into(into);
    merged.map(Bytes::from).map_err(|e| Error::bad_request(e.to_string()))
}

/// The beginning of a document, for people.
fn excerpt(json: &[u8]) -> String {
    let text = String::from_utf8_lossy(&json[..json.len().min(400)]);
    let mut short: String = text.chars().take(100).collect();
    if short.len() < json.len() {
        short.push('…');
    }
    short
}
