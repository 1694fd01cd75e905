//! Change streams: the change feed of a `bson` database as MongoDB's events.
//!
//! A resume token is a position in the log, so it is valid on every node.

use std::time::Instant;

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::{ErrorCode, Position};
use serde_json::json;
use tokio::sync::Mutex;

use crate::document::compose::ObjectWriter;
use crate::document::extended::Typed;
use crate::document::json::push_string;
use crate::document::names::{STANDARD_COLLECTIONS, is_reserved};
use crate::document::{CollectionName, DocumentId, Value, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::cluster_time::ClusterTime;
use crate::mongo::failure::{Cause, fail, recast, unsupported};
use crate::mongo::fields::Fields;
use crate::mongo::request::{Reply, Request};
use crate::mongo::stream_state::{ChangeStream, FullDocument, Phase, PreImage, Token};
use crate::query::Budget;
use crate::query::exec::run_on_documents;
use crate::query::logical::Pipeline;
use crate::service::changes::{Polled, Poller};
use crate::service::parsing::ParseCost;
use crate::service::{changes, documents};
use crate::state::{Change, Changed};

const OPTIONS: [&str; 5] =
    ["fullDocument", "fullDocumentBeforeChange", "resumeAfter", "startAfter", "startAtOperationTime"];
/// The stages that treat each event by itself.
const STAGES: [&str; 7] = ["$match", "$project", "$addFields", "$set", "$unset", "$replaceRoot", "$replaceWith"];
const BATCH_BYTES: usize = 1 << 20;

pub async fn open(request: &Request<'_>, options: &Fields<'_>, stages: &[u8], size: usize) -> Result<Reply> {
    options.check_known("$changeStream", |name| OPTIONS.contains(&name))?;
    if request.context.transaction.is_some() {
        return Err(fail(Cause::NOT_IN_TRANSACTION, "a change stream cannot be opened in a transaction"));
    }
    let pre_image = match options.text("fullDocumentBeforeChange")?.unwrap_or("off") {
        "off" => PreImage::Off,
        "whenAvailable" => PreImage::WhenAvailable,
        "required" => PreImage::Required,
        _ => return Err(Error::bad_request("fullDocumentBeforeChange must be off, whenAvailable or required")),
    };
    if let Some((name, _)) = ValueModel::Bson
        .value(stages)
        .elements()
        .skip(1)
        .flat_map(Value::members)
        .find(|(name, _)| !STAGES.contains(&&**name))
    {
        return Err(Error::bad_request(format!("{name} is not permitted in a $changeStream pipeline")));
    }
    let db = request.database()?;
    let now = changes::now(request.service, &request.context, &db).await?;
    if request.model(&db).await.is_json() {
        return Err(unsupported("a change stream on a json database"));
    }
    let start_time = options.get("startAtOperationTime").map(ClusterTime::parse).transpose()?;
    let col = request.fields.first().and_then(|(_, name)| name.as_str()).map(CollectionName::parse).transpose()?;
    let mut stream = ChangeStream {
        poller: Poller::new(&db, col.as_ref()),
        col,
        db,
        pipeline: ParseCost::of_json([stages]).run(|| Pipeline::parse_from(stages, 1, ValueModel::Bson))?,
        full_document: match options.text("fullDocument")?.unwrap_or("default") {
            "default" => FullDocument::None,
            "updateLookup" => FullDocument::Lookup,
            "whenAvailable" => FullDocument::WhenAvailable,
            "required" => FullDocument::Required,
            _ => {
                return Err(Error::bad_request(
                    "fullDocument must be default, updateLookup, whenAvailable or required",
                ));
            }
        },
        pre_image,
        token: start(request, options, now).await?,
        time: None,
        start_second: start_time.map_or(0, |time| time.seconds.into()),
    };
    stream.col.iter().try_for_each(|col| request.service.cluster.state()?.check_stored(&stream.db, col))?;
    let batch = stream.next_events(request, Batch::first(request.server), size, Instant::now()).await?;
    let (token, name) = (stream.token, stream.name());
    let id = (token.phase != Phase::Invalidated)
        .then(|| request.server.streams.insert(&request.context, stream))
        .transpose()?;
    reply(&name, id, batch, token)
}

async fn start(request: &Request<'_>, options: &Fields<'_>, now: Position) -> Result<Token> {
    let open = |position| Token { position, phase: Phase::Open };
    let token = match (options.get("resumeAfter"), options.get("startAfter"), options.get("startAtOperationTime")) {
        (None, None, None) => open(now),
        (Some(_), None, None) => Token::parse(&options.nested("resumeAfter")?)?,
        (None, Some(_), None) => Token::parse(&options.nested("startAfter")?)
            .map(|token| if token.phase == Phase::Invalidated { open(token.position) } else { token })?,
        (None, None, Some(time)) => open(ClusterTime::parse(time)?.position(request.service).await?),
        _ => {
            return Err(fail(
                Cause::INVALID_OPTIONS,
                "give only one of resumeAfter, startAfter and startAtOperationTime",
            ));
        }
    };
    match token.phase {
        Phase::Invalidated => {
            Err(fail(Cause::INVALID_RESUME_TOKEN, "a stream cannot resume after invalidate: use startAfter"))
        }
        // The stream would stay empty.
        _ if token.position.rev > now.rev.saturating_add(u32::MAX.into()) => Err(Error::bad_request(
            "the start lies in the future: use a resume token or an operationTime of this cluster",
        )),
        _ => Ok(token),
    }
}

pub async fn more(request: &Request<'_>, (id, stream): (i64, &Mutex<ChangeStream>), size: usize) -> Result<Reply> {
    let mut stream = stream.try_lock().map_err(|_| Error::busy(format!("cursor {id} is in use by another request")))?;
    let batch = stream.next_events(request, Batch::next(request.server), size, request.await_deadline()?).await;
    let stays_open = batch.is_ok() && stream.token.phase != Phase::Invalidated;
    if !stays_open {
        request.server.streams.remove(&request.context.principal, id);
    }
    reply(&stream.name(), stays_open.then_some(id), batch?, stream.token)
}

fn reply(name: &str, id: Option<i64>, batch: Batch, token: Token) -> Result<Reply> {
    batch.finish(name, id, format!(r#"{{"postBatchResumeToken":{}}}"#, token.to_json()).as_bytes())
}

fn history_lost() -> Error {
    fail(
        Cause::HISTORY_LOST,
        "this version of the document has been compacted: read the collection again, or raise recoveryWindowMs or maxVersions",
    )
}

impl ChangeStream {
    fn name(&self) -> String {
        format!("{}.{}", self.db, self.col.as_ref().map_or("$cmd.aggregate", CollectionName::as_str))
    }

    /// Adds up to `size` events to an empty batch. Waits for the first one until `until`.
    async fn next_events(
        &mut self,
        request: &Request<'_>,
        mut batch: Batch,
        size: usize,
        until: Instant,
    ) -> Result<Batch> {
        // A node without a leader would never see another change. The error makes the driver resume elsewhere.
        if !request.server.has_leader() {
            return Err(Error::no_leader("this node has no leader: resume the stream on another node"));
        }

        let mut bytes = 0;
        let mut pending: Option<Polled> = None;
        while batch.rows() < size && bytes < BATCH_BYTES && self.token.phase != Phase::Invalidated {
            let before = self.token;
            let fields = if self.token.phase == Phase::Ending {
                self.token.phase = Phase::Invalidated;
                vec![("operationType", br#""invalidate""#.to_vec())]
            } else if let Some(changed) = pending.as_mut().and_then(|polled| polled.changes.next()) {
                self.describe(request, &changed).boxed().await?
            } else {
                let through = pending.take().map(|polled| polled.through);
                self.token.position = through.unwrap_or(self.token.position);
                if through.is_some() && (batch.rows() > 0 || Instant::now() >= until) {
                    break;
                }

                let polled = self.poller.poll(request.service, &request.context, self.token.position, until).await;
                pending = Some(polled.map_err(|error| {
                    if error.code() == ErrorCode::Compacted { recast(&error, Cause::HISTORY_LOST) } else { error }
                })?);
                continue;
            };
            let Some(row) = self.event(request, fields).await?.pop() else { continue };
            match batch.add(&row, ValueModel::Bson) {
                Ok(true) => bytes += row.len(),
                Err(error) if batch.rows() == 0 => return Err(error),
                // The earlier events are delivered first, also if this one will fail.
                Ok(false) | Err(_) => {
                    self.token = before;
                    break;
                }
            }
        }
        Ok(batch)
    }

    /// The event at the current token, unless it has no fields or the pipeline drops it.
    async fn event(&self, request: &Request<'_>, fields: Vec<(&str, Vec<u8>)>) -> Result<Vec<Bytes>> {
        if fields.is_empty() {
            return Ok(Vec::new());
        }
        let index = request.service.cluster.state()?.index_of(self.token.position.rev);
        let time = match self.time {
            Some(time) => time,
            None => ClusterTime::of_entry(request.service, index).await?,
        };
        let (mut out, token) = (Vec::new(), self.token.to_json());
        let mut object = ObjectWriter::new(&mut out);
        object.key("_id").extend(token.bytes());
        time.typed().write(object.key("clusterTime"));
        fields.into_iter().for_each(|(name, json)| object.key(name).extend(json));
        object.end();
        let rows = run_on_documents(
            &self.pipeline,
            &[out.into()],
            Budget::until(Instant::now() + request.service.config.request_timeout),
        )?;
        if rows.iter().any(|row| ValueModel::Bson.value(row).member("_id").as_deref() != Some(token.as_bytes())) {
            return Err(fail(
                Cause::STREAM_FATAL,
                "the pipeline changed the _id of an event, which is needed to resume",
            ));
        }
        Ok(rows)
    }

    /// Advances to a change, and returns the fields of its event; none if clients do not see it.
    async fn describe(&mut self, request: &Request<'_>, changed: &Changed) -> Result<Vec<(&'static str, Vec<u8>)>> {
        self.token.position = changed.position;
        let (state, rev) = (request.service.cluster.state()?, changed.position.rev);
        let second = match changed.second() {
            Some(second) => second,
            None => changes::second_of(request.service, rev).await?,
        };
        if second < self.start_second {
            return Ok(Vec::new());
        }
        self.time = Some(ClusterTime::new(&state, state.index_of(rev), second));
        let namespace = |db: &str, col: &str| json!({ "db": db, "coll": col }).to_string().into_bytes();
        let event = |operation: &str, namespace: Vec<u8>| {
            let mut name = Vec::new();
            push_string(&mut name, operation);
            vec![("operationType", name), ("ns", namespace)]
        };
        let own = namespace(&changed.db, &changed.col);
        let (fields, ends_stream) = match &changed.change {
            // The standard collections go only with their database.
            Change::Dropped | Change::Renamed { .. } if changed.col == STANDARD_COLLECTIONS[0] => {
                (event("dropDatabase", json!({ "db": changed.db }).to_string().into_bytes()), true)
            }
            _ if is_reserved(&changed.col) => return Ok(Vec::new()),
            Change::Dropped => (event("drop", own), self.col.is_some()),
            Change::Renamed { db, col } => {
                ([event("rename", own), vec![("to", namespace(db, col))]].concat(), self.col.is_some())
            }
            Change::Saved { id } | Change::Deleted { id } | Change::Expired { id } => {
                let detail =
                    changed.detail.as_deref().ok_or_else(|| unsupported("a change stream on a json database"))?;
                let part =
                    |name| ValueModel::Bson.value(detail).member(name).unwrap_or(ValueModel::Bson.value(b"null"));
                let operation = part("op").text();
                let mut fields = event(&operation, own);
                fields.push(("wallTime", Typed::Date(part("time").integer().unwrap_or(0)).to_json()));
                fields.push(("documentKey", [br#"{"_id":"#, part("_id").bytes(), b"}"].concat()));
                fields.extend(
                    ValueModel::Bson
                        .value(detail)
                        .member("update")
                        .map(|update| ("updateDescription", update.to_vec())),
                );
                fields.extend(
                    self.document(request, changed, (id, &operation))
                        .await?
                        .map(|document| ("fullDocument", document.to_vec())),
                );
                fields.extend(self.before(changed, &operation)?.map(|json| ("fullDocumentBeforeChange", json)));
                (fields, false)
            }
        };
        self.token.phase = if ends_stream { Phase::Ending } else { Phase::Open };
        Ok(fields)
    }

    fn before(&self, changed: &Changed, operation: &str) -> Result<Option<Vec<u8>>> {
        match (self.pre_image, &changed.before) {
            (mode, _) if mode == PreImage::Off || operation == "insert" => Ok(None),
            (PreImage::Required, None) => Err(fail(
                Cause::NO_PRE_IMAGE,
                "the event has no pre-image: enable changeStreamPreAndPostImages, or retain more versions",
            )),
            (_, before) => Ok(Some(before.as_deref().unwrap_or(b"null").to_vec())),
        }
    }

    async fn document(
        &self,
        request: &Request<'_>,
        changed: &Changed,
        (id, operation): (&str, &str),
    ) -> Result<Option<Bytes>> {
        let or_null = |document: Option<Bytes>| Some(document.unwrap_or(Bytes::from_static(b"null")));
        let superseded = changed
            .detail
            .as_ref()
            .and_then(|detail| Some(detail.slice_ref(ValueModel::Bson.value(detail).member("doc")?.bytes())));
        let written = superseded.or_else(|| changed.doc.clone());
        match (operation, self.full_document) {
            ("delete", _) | ("update", FullDocument::None) => Ok(None),
            ("update", FullDocument::WhenAvailable) => Ok(or_null(written)),
            ("update", FullDocument::Lookup) => {
                // This node has applied the change, so its own state is recent enough.
                let mut context = request.context.clone();
                context.read_options =
                    Ok(crate::service::ReadOptions { level: crate::service::ReadLevel::Local, ..Default::default() });
                let namespace = (self.db.clone(), CollectionName::parse(&changed.col)?);
                let found = documents::get(request.service, &context, namespace, DocumentId::parse(id)?).await?;
                Ok(or_null(found.document.map(|found| found.body)))
            }
            _ => written.map(Some).ok_or_else(history_lost),
        }
    }
}
