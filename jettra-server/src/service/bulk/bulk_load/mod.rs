//! Writes the documents of an import or a restore into a collection, in batches.

mod reservation;
mod settle;

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use jettra_client::json::raw_or_quoted;
use jettra_client::wire::ErrorCode;
use serde::Serialize;
use serde_json::value::RawValue;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

pub(in crate::service) use self::reservation::Reservation;
use crate::cluster::{Call, Consistency};
use crate::document::budget::steps::StepBudget;
use crate::document::names::quote_for_model;
use crate::document::{CollectionName, DatabaseName, Document, IdentifiedDocument, MergePatch, ValueModel};
use crate::error::{Error, Result};
use crate::formats::documents::{Entry, SyntaxError};
use crate::formats::encoding::NOT_TEXT;
use crate::raft::Committed;
use crate::service::catalog::rules::create_needed_indexes;
use crate::service::frame::{Documents, Extent, Writing};
use crate::service::job::{JobWriter, StepSize};
use crate::service::shared::Service;
use crate::state::{Action, Condition, Op, RULES, Stats, Write};

/// The maximum number of documents in a batch. Other writes wait while a batch is applied.
const BATCH: usize = 4_000;
const MAX_STEP: StepSize = StepSize::new(BATCH, 2 << 20);
/// The number of documents in a dry run's sample, which omits those larger than `MAX_SAMPLE_DOCUMENT_BYTES`.
const MAX_SAMPLE_DOCUMENTS: usize = 5;
const MAX_SAMPLE_DOCUMENT_BYTES: usize = 64 << 10;
/// A dry run remembers this many ids to find those that the file repeats.
pub(in crate::service) const MAX_DRY_RUN_IDS: usize = 400_000;
/// The maximum number of errors in a report.
const MAX_REPORTED_ERRORS: usize = 100;

/// How an import handles a document whose id already exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Replaces the existing document.
    Upsert,
    /// Rejects the new document.
    Insert,
    /// Applies the new document to the existing one as a merge patch.
    Merge,
}

/// The result of an import.
#[derive(Default)]
pub(in crate::service) struct Report {
    pub count: u64,
    /// The part of `count` that replaced an existing document or was merged into one.
    pub replaced: u64,
    /// Documents whose `_id` was a number and became text.
    pub numeric_ids: u64,
    pub failed: u64,
    /// The errors of the first documents that failed.
    pub errors: Vec<RowError>,
    pub index: Option<u64>,
    /// The revision of the last document that was written.
    pub rev: Option<u64>,
    pub trial: Option<DryRun>,
    /// Count, size and digest of the documents as they were saved, if [`Loader::with_digest`] asked for them.
    pub written: Option<Stats>,
}

impl Report {
    /// Adds the counts and errors of `other`.
    pub fn add(&mut self, other: Report) {
        self.count += other.count;
        self.failed += other.failed;
        self.errors.extend(other.errors);
        self.errors.truncate(MAX_REPORTED_ERRORS);
    }
}

/// A document that could not be written.
#[derive(Serialize)]
pub struct RowError {
    pub line: u64,
    pub message: String,
    /// An excerpt of the document.
    text: String,
}

/// The predicted result of an import.
#[derive(Default, Serialize)]
pub struct DryRun {
    /// The number of documents that already exist.
    existing: u64,
    /// The first documents, as they would be stored.
    sample: Vec<Box<RawValue>>,
    #[serde(skip)]
    id_hashes: HashSet<u64>,
}

/// A document with its line number in the input.
type NumberedDocument = (u64, IdentifiedDocument);

/// Writes documents in batches. Each batch has a sequence number, so it is applied once even if it is retried after a
/// leader change or a lost response.
pub(in crate::service) struct Loader {
    service: Arc<Service>,
    call: Call,
    place: (DatabaseName, CollectionName),
    mode: Mode,
    skips: bool,
    writer: JobWriter,
    batch: Vec<NumberedDocument>,
    bytes: usize,
    /// In merge mode, the ids that turned out to exist although this node had not applied them yet.
    known: HashSet<String>,
    /// The size of the steps in which a failed batch is written.
    size: StepSize,
    /// Whether `apply` skips rejected documents, so that they do not cost a log entry each.
    is_unordered: bool,
    /// The previous batch, while its write is in flight.
    under_way: Option<(Vec<NumberedDocument>, JoinHandle<Result<Committed>>)>,
    /// Whether the report must count replaced documents, which can take a lookup for each.
    counts_replaced: bool,
    /// The documents of the latest command that exist already, for commands whose result does not count them.
    expected_replaced: u64,
    /// The state of a dry run, which writes nothing.
    trial: Option<DryRun>,
    report: Report,
    model: ValueModel,
}

impl Loader {
    /// Creates a loader that stops at the first rejected document, or continues past it if `skips` is true.
    pub(in crate::service) fn new(
        service: Arc<Service>,
        writing: Writing,
        call: Call,
        place: (DatabaseName, CollectionName),
        mode: Mode,
        skips: bool,
        model: ValueModel,
    ) -> Self {
        Loader {
            writer: JobWriter::new(&service.cluster, writing),
            service,
            call,
            place,
            mode,
            skips,
            batch: Vec::new(),
            bytes: 0,
            known: HashSet::new(),
            size: MAX_STEP,
            is_unordered: false,
            under_way: None,
            counts_replaced: false,
            expected_replaced: 0,
            trial: None,
            report: Report::default(),
            model,
        }
    }

    /// Turns the loader into a dry run, which writes nothing and predicts the result.
    pub(in crate::service) fn dry(self) -> Self {
        Loader { trial: Some(DryRun::default()), skips: true, ..self }
    }

    /// Makes it report the digest of the documents that it saves.
    pub(in crate::service) fn with_digest(mut self) -> Self {
        self.report.written = Some(Stats::default());
        self
    }

    /// Writes all documents of a file. A large document is written before the next one is read, to release its memory.
    pub(in crate::service) fn load(
        mut self,
        entries: impl Iterator<Item = Result<Entry>>,
        reservation: &Reservation,
    ) -> Result<Report> {
        self.counts_replaced = true;
        for entry in entries {
            // The documents before an error are written, whatever the error is.
            match entry {
                Ok(entry) => self.load_entry(entry)?,
                Err(error) => return Err(self.stopped(error)),
            }
            if reservation.is_held() {
                self.flush()?;
                self.settle()?;
                reservation.release();
            }
        }
        self.finish()
    }

    fn load_entry(&mut self, entry: Entry) -> Result<()> {
        let json = entry.json.map(Bytes::from);
        let document = match &json {
            Ok(json) => self.identified(json, entry.line, entry.needs_fresh_id),
            Err(why) => Err(Error::bad_request(why.clone())),
        };
        match document.and_then(|document| self.unknown(document)).and_then(|document| self.tried(document)) {
            Ok(Some(document)) => self.add(entry.line, document),
            Ok(None) => Ok(()),
            Err(error) => {
                if !self.skips {
                    self.flush()?;
                    self.settle()?;
                }
                if let Some(syntax) =
                    json.as_ref().ok().and_then(|json| SyntaxError::find(json, entry.line, self.model))
                {
                    return self.refuse(syntax.line, &excerpt(syntax.text), &Error::bad_request(syntax.message));
                }
                self.refuse(entry.line, &excerpt(json.as_deref().unwrap_or(&entry.text)), &error)
            }
        }
    }

    fn identified(&mut self, json: &Bytes, line: u64, needs_fresh_id: bool) -> Result<IdentifiedDocument> {
        let document = Document::parse(json, self.service.config.max_body_bytes, self.model).map_err(|error| {
            if std::str::from_utf8(json).is_err() {
                Error::bad_request(NOT_TEXT)
            } else if line == 1 && !json.trim_ascii_start().starts_with(b"{") {
                Error::new(error.code(), format!("{}; if the file is CSV, use format=csv", error.message()))
            } else {
                error
            }
        })?;
        self.report.numeric_ids += u64::from(document.has_numeric_id());
        let fresh_id = self.service.id_generator();
        let document =
            if needs_fresh_id { document.with_id(fresh_id(self.model)?) } else { document.with_imported_id(fresh_id) }?;
        if self.mode == Mode::Merge && self.model.is_bson() {
            // A null in the `_id` would remove a part of it.
            MergePatch::parse(&document.json, &document.id, self.model)?;
        }
        Ok(document)
    }

    /// In a dry run, records what would happen to a document. Otherwise returns the document.
    fn tried(&mut self, document: IdentifiedDocument) -> Result<Option<IdentifiedDocument>> {
        let Some(trial) = &mut self.trial else { return Ok(Some(document)) };
        let (db, col) = &self.place;
        let state = self.writer.writing.lookup(&self.service.cluster, Extent::Collection(db, col.as_str()))?;
        let known = state.get(db, col, &document.id)?;
        let old = known.as_ref().map(|known| known.body.clone());
        let (exists, id_hash) = (known.is_some(), xxh3_64(document.id.as_str().as_bytes()));
        let is_repeated = trial.id_hashes.contains(&id_hash);
        if is_repeated && self.mode == Mode::Insert {
            return Err(Error::conflict(format!(
                "the id {} occurs earlier in the file",
                quote_for_model(document.id.as_str(), self.model)
            )));
        }
        trial.existing += u64::from(exists);
        let json = match known {
            _ if self.mode != Mode::Merge => document.json,
            Some(known) => merged(document.json, &known.body, self.model)?,
            None => merged(document.json, b"{}", self.model)?,
        };
        state.check_rules(db, col, &json)?;
        if let Some(options) = state.collection_options(db, col.as_str()) {
            options.check_stored(col.as_str())?;
            options.validate(
                old.as_deref(),
                &json,
                self.service.environment().clock.now_ms(),
                &StepBudget::at_level(state.feature_level()),
            )?;
        }
        if trial.sample.len() < MAX_SAMPLE_DOCUMENTS && json.len() <= MAX_SAMPLE_DOCUMENT_BYTES {
            trial.sample.push(raw_or_quoted(&String::from_utf8_lossy(&json)));
        }
        if trial.id_hashes.len() < MAX_DRY_RUN_IDS {
            trial.id_hashes.insert(id_hash);
        }
        self.report.count += 1;
        self.report.replaced += u64::from(exists || is_repeated);
        Ok(None)
    }

    /// This node's copy of the collection.
    fn stored(&self) -> Result<Documents> {
        self.writer.writing.lookup(&self.service.cluster, Extent::Collection(&self.place.0, self.place.1.as_str()))
    }

    /// In insert mode, rejects a document that already exists in this node's state.
    fn unknown(&self, document: IdentifiedDocument) -> Result<IdentifiedDocument> {
        let (db, col) = &self.place;
        if self.mode == Mode::Insert && self.service.cluster.state()?.count(db, col) > 0 {
            let known = self.stored()?.get(db, col, &document.id)?;
            Condition::Absent.check(known.map(|known| known.rev), &document.id, self.model)?;
        }
        Ok(document)
    }

    /// Adds a document to the batch, and starts to write the batch if it is full.
    pub(in crate::service) fn add(&mut self, line: u64, document: IdentifiedDocument) -> Result<()> {
        self.bytes += document.json.len();
        self.batch.push((line, document));

        // Documents may reference each other, so only a limit shortens a new batch.
        let size = if self.size.is_at_limit() { self.size } else { MAX_STEP };
        if size.is_full(self.batch.len(), self.bytes) { self.flush() } else { Ok(()) }
    }

    /// Waits for the write in flight and discards the documents that were not sent.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    pub(in crate::service) fn give_up(mut self) {
        if let Some((_, written)) = self.under_way.take() {
            Handle::current().block_on(written).ok();
        }
    }

    /// Writes the remaining documents and returns the report.
    pub(in crate::service) fn finish(mut self) -> Result<Report> {
        self.flush()?;
        self.settle()?;
        self.report.trial = self.trial.take();
        self.report.errors.sort_by_key(|error| error.line);
        Ok(self.report)
    }

    /// Records a rejected document, or fails the import if it does not skip errors.
    fn refuse(&mut self, line: u64, text: &str, error: &Error) -> Result<()> {
        if !self.skips {
            let told = format!(
                "line {line}: {}{}",
                error.message(),
                if text.is_empty() { String::new() } else { format!(": {text}") }
            );
            return Err(self.stop(Error::new(ErrorCode::ValidationFailed, told).with_line(line)));
        }
        self.report.failed += 1;
        if self.report.errors.len() < MAX_REPORTED_ERRORS {
            self.report.errors.push(RowError { line, message: error.message().to_owned(), text: text.to_owned() });
        }
        Ok(())
    }

    /// Adds the number of imported documents to an error that ends the import.
    fn stop(&self, error: Error) -> Error {
        let (count, done) = match &self.trial {
            Some(_) => (0, "nothing was written".to_owned()),
            None if self.report.count == 1 => (1, "1 document before it was imported".to_owned()),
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

    /// Waits for the previous batch, then starts to write the current one.
    fn flush(&mut self) -> Result<()> {
        self.settle()?;
        if self.batch.is_empty() {
            return Ok(());
        }
        self.writer.throttle()?;
        self.bytes = 0;
        let mut batch = std::mem::take(&mut self.batch);
        self.write_slices(&mut batch)?;
        let written = self.write(&batch)?;
        self.under_way = Some((batch, written));
        Ok(())
    }

    /// Builds the operation that writes `batch`.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    fn op_of(&self, batch: &[NumberedDocument]) -> Result<Op> {
        let are_rules = self.place.1.as_str() == RULES;
        if self.mode == Mode::Upsert && !are_rules && !self.is_unordered {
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
            Handle::current().block_on(create_needed_indexes(
                &self.service,
                self.writer.writing,
                &self.call,
                &writes,
            ))?;
        }
        if self.is_unordered {
            return Ok(Op::UnorderedBatch(writes));
        }
        // A commit without reads acts like a batch, but stores only its success for retries, not a result per document.
        Ok(Op::Commit { since: 0, reads: Vec::new(), writes })
    }

    /// Counts the documents that `op` will replace, unless its result will.
    #[allow(clippy::disallowed_methods, reason = "imports are not simulated")]
    fn count_existing(&self, op: &Op, batch: &[NumberedDocument]) -> Result<u64> {
        match op {
            _ if !self.counts_replaced || self.mode == Mode::Insert || self.is_unordered => return Ok(0),
            Op::Load { .. } => return Ok(0),
            Op::Commit { writes, .. } if self.mode == Mode::Merge => {
                return Ok(writes.iter().filter(|write| matches!(write.action, Action::Update { .. })).count() as u64);
            }
            _ => {}
        }
        // A follower may not have applied the previous batch yet. If it cannot catch up, only the count suffers.
        let call = Call { deadline: Instant::now() + 2 * self.service.config.election_max, ..self.call.clone() };
        let local = Consistency::Local { max_lag: None };
        Handle::current().block_on(self.service.cluster.ready_to_read(&call, local, self.report.index)).ok();
        let ((db, col), state) = (&self.place, self.stored()?);
        let (mut earlier, mut existing) = (HashSet::new(), 0);
        for (_, document) in batch {
            let exists = !earlier.insert(document.id.as_str()) || state.get(db, col, &document.id)?.is_some();
            existing += u64::from(exists);
        }
        Ok(existing)
    }

    fn write(&mut self, batch: &[NumberedDocument]) -> Result<JoinHandle<Result<Committed>>> {
        let op = self.op_of(batch)?;
        self.expected_replaced = self.count_existing(&op, batch)?;
        Ok(self.writer.spawn(&Call { may_split: true, ..self.call.clone() }, op))
    }

    /// Builds the write for one document. `is_again` means that its id occurs earlier in the same batch.
    fn write_of(&self, document: &IdentifiedDocument, is_again: bool) -> Result<Write> {
        let (db, col) = self.place.clone();
        let (mut action, mut condition) = (Action::Save(document.clone()), None);
        match self.mode {
            Mode::Upsert => {}
            Mode::Insert => condition = Some(Condition::Absent),
            Mode::Merge => {
                let known = || self.stored()?.get(&db, &col, &document.id);
                if is_again || self.known.contains(document.id.as_str()) || known()?.is_some() {
                    let patch = MergePatch::trusted(document.json.clone());
                    action = Action::Update { id: document.id.clone(), patch };
                } else {
                    // This node may lag, hence the condition. Merging into `{}` drops nulls, as a later merge would.
                    let json = merged(document.json.clone(), b"{}", self.model)?;
                    action = Action::Save(IdentifiedDocument { json, ..document.clone() });
                    condition = Some(Condition::Absent);
                }
            }
        }
        Ok(Write { db, col, action, condition })
    }
}

/// Applies the merge patch `patch` to the document `into`.
fn merged(patch: Bytes, into: &[u8], model: ValueModel) -> Result<Bytes> {
    let merged = MergePatch::trusted(patch).merged_into(model.value(into));
    merged.map(Bytes::from).map_err(|e| Error::bad_request(e.to_string()))
}

/// Returns the first 100 characters of a document, for error messages.
fn excerpt(json: &[u8]) -> String {
    let text = String::from_utf8_lossy(&json[..json.len().min(400)]);
    let mut short: String = text.chars().take(100).collect();
    if short.len() < json.len() {
        short.push('…');
    }
    short
}
