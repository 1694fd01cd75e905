//! Change streams: cursors over the change feed of a collection, a database or all databases.
//!
//! A resume token is a position in the log, so it is valid on every node.

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::{ErrorCode, Position};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::change_event::Event;
use super::{expanded_event, split_event};
use crate::document::value::compose::ObjectWriter;
use crate::document::value::size::bson_bytes_over;
use crate::document::{CollectionName, DatabaseName, Value, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::cluster_time::ClusterTime;
use crate::mongo::failure::{Cause, fail, recast};
use crate::mongo::fields::Fields;
use crate::mongo::request::{Reply, Request};
use crate::mongo::stream_state::{ChangeStream, FullDocument, Phase, PreImage, Token};
use crate::query::Budget;
use crate::query::exec::run_on_documents;
use crate::query::logical::Pipeline;
use crate::service::budgets::parsing::ParseCost;
use crate::service::budgets::work::MAX_INLINE_DOCUMENT_BYTES;
use crate::service::watch::changes::{self, Polled, Poller};

const OPTIONS: [&str; 7] = [
    "allChangesForCluster",
    "fullDocument",
    "fullDocumentBeforeChange",
    "resumeAfter",
    "showExpandedEvents",
    "startAfter",
    "startAtOperationTime",
];
/// The stages that treat each event by itself.
const STAGES: [&str; 8] =
    ["$redact", "$match", "$project", "$addFields", "$set", "$unset", "$replaceRoot", "$replaceWith"];
const BATCH_BYTES: usize = 1 << 20;
/// A stream leaves its async worker to other tasks this often.
const YIELD_INTERVAL: std::time::Duration = std::time::Duration::from_millis(1);
/// A stream with a slow pipeline lets others read the change log after this time.
const MAX_TURN: std::time::Duration = std::time::Duration::from_millis(100);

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
    let before_split = split_event::strip_stage(stages)?;
    let stages = before_split.as_deref().unwrap_or(stages);
    check_stages(stages)?;

    let col = request.fields.first().and_then(|(_, name)| name.as_str()).map(CollectionName::parse).transpose()?;
    let db = match (request.database()?, options.is_set("allChangesForCluster")?) {
        (db, false) => Some(db),
        (db, true) if db.as_str() == "admin" && col.is_none() => None,
        _ => {
            let message = "allChangesForCluster requires the database admin and {aggregate: 1}";
            return Err(fail(Cause::INVALID_OPTIONS, message));
        }
    };

    let now = changes::now(request.service, &request.context, db.as_ref(), col.as_ref()).await?;
    let start_time = options.get("startAtOperationTime").map(ClusterTime::parse).transpose()?;
    let names_image = |stage: Value<'_>| String::from_utf8_lossy(stage.bytes()).contains("fullDocument");
    let pipeline_reads_images = ValueModel::Bson.value(stages).elements().skip(1).any(names_image);
    let mut stream = ChangeStream {
        poller: Poller::new(db.as_ref(), col.as_ref()),
        pipeline_reads_images,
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
        is_expanded: options.is_set("showExpandedEvents")?,
        splits_events: before_split.is_some(),
        pre_image,
        token: start(request, options, now).await?,
        time: None,
        start_second: start_time.map_or(0, |time| time.seconds.into()),
    };
    if stream.is_expanded {
        expanded_event::check_available(&request.service.cluster.state()?, stream.db.as_ref())?;
    }
    if let (Some(db), Some(col)) = (&stream.db, &stream.col) {
        request.service.cluster.state()?.check_stored(db, col)?;
    }

    let batch = stream.next_events(request, Batch::first(request.server), size, Instant::now()).await?;
    let (token, name) = (stream.token, stream.name());
    let random = &request.service.environment().random;
    let id = (token.phase != Phase::Invalidated)
        .then(|| request.server.streams.insert(&request.context, stream, random))
        .transpose()?;
    reply(&name, id, batch, token)
}

fn check_stages(stages: &[u8]) -> Result<()> {
    let mut later = ValueModel::Bson.value(stages).elements().skip(1).flat_map(Value::members);
    match later.find(|(name, _)| !STAGES.contains(&&**name)) {
        Some((name, _)) => Err(Error::bad_request(format!("{name} is not permitted in a $changeStream pipeline"))),
        None => Ok(()),
    }
}

async fn start(request: &Request<'_>, options: &Fields<'_>, now: Position) -> Result<Token> {
    let open = |position| Token { position, phase: Phase::Open, fragments: 0 };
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

impl ChangeStream {
    pub(super) fn name(&self) -> String {
        let db = self.db.as_ref().map_or("admin", DatabaseName::as_str);
        format!("{db}.{}", self.col.as_ref().map_or("$cmd.aggregate", CollectionName::as_str))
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
            return Err(Error::no_leader(
                "this node has no leader or is catching up: resume the stream on another node",
            ));
        }

        let mut bytes = 0;
        let mut pending: Option<Polled> = None;
        let mut polled_count = 0;
        let mut polled_at = Instant::now();
        let mut yielded_at = polled_at;

        while batch.rows() < size && bytes < BATCH_BYTES && self.token.phase != Phase::Invalidated {
            if yielded_at.elapsed() > YIELD_INTERVAL {
                tokio::task::yield_now().await;
                yielded_at = Instant::now();
            }
            // The unread changes are read again in the stream's next turn.
            let has_advanced = pending.as_ref().is_some_and(|polled| polled.changes.len() < polled_count);
            if has_advanced && self.token.phase == Phase::Open && polled_at.elapsed() > MAX_TURN {
                pending = None;
                if batch.rows() > 0 || Instant::now() >= until {
                    break;
                }
            }

            let before = self.token;
            let event = if self.token.phase == Phase::Ending {
                self.token.phase = Phase::Invalidated;
                Some(Event::new("invalidate"))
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
                polled_count = pending.as_ref().map_or(0, |polled| polled.changes.len());
                polled_at = Instant::now();
                continue;
            };
            let Some(event) = event else { continue };
            let Some(row) = self.render(request, event).await.transpose() else { continue };
            let row = row.and_then(|row| self.next_fragment(request, row, before.fragments));
            match row.and_then(|row| Ok(batch.add(&row, ValueModel::Bson)?.then_some(row.len()))) {
                // The next batch reads the same change again.
                Ok(Some(_)) if self.token.fragments > 0 => break,
                Ok(Some(added)) => bytes += added,
                Err(error) if batch.rows() == 0 => return Err(error),
                // The earlier events are delivered first, also if this one will fail.
                Ok(None) | Err(_) => {
                    self.token = before;
                    break;
                }
            }
        }
        Ok(batch)
    }

    /// The event itself, unless it must be split. `returned` counts its earlier fragments.
    fn next_fragment(&mut self, request: &Request<'_>, event: Bytes, returned: u32) -> Result<Bytes> {
        let is_large = || bson_bytes_over(&event, ValueModel::Bson, request.server.max_document_bytes()).is_some();
        if self.splits_events && (returned > 0 || is_large()) {
            return split_event::fragment(&event, returned, &mut self.token);
        }
        Ok(event)
    }

    /// The document of the event at the current token, unless the pipeline drops it.
    async fn render(&self, request: &Request<'_>, event: Event) -> Result<Option<Bytes>> {
        let Event { fields, mut missing_image } = event;
        if let Some(error) = missing_image.take_if(|_| self.pipeline_reads_images) {
            return Err(error);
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
        let is_short = self.pipeline.has_short_steps() && out.len() <= MAX_INLINE_DOCUMENT_BYTES;
        let deadline = Instant::now() + request.service.config.request_timeout;
        let run = |budget: &Budget| run_on_documents(&self.pipeline, &[out.into()], budget.clone());
        let mut rows = request.service.evaluate_unless(is_short, deadline, run).await?;

        if rows.iter().any(|row| ValueModel::Bson.value(row).member("_id").as_deref() != Some(token.as_bytes())) {
            return Err(fail(
                Cause::STREAM_FATAL,
                "the pipeline changed the _id of an event, which is needed to resume",
            ));
        }

        match missing_image {
            Some(error) if !rows.is_empty() => Err(error),
            _ => Ok(rows.pop()),
        }
    }
}
