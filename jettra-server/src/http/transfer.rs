//! Documents in and out as files: JSON, one document a line, tables.

use std::io::Read;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::BodyDataStream;
use bytes::{Buf, Bytes, BytesMut};
use futures_util::StreamExt as _;
use serde::Serialize;
use tokio::runtime::Handle;

use super::answer::Answer;
use super::documents::writable;
use super::loader::{Loader, MAX_TRIAL_IDS, Mode, Refused, Report, Reservation, Trial};
use super::queries::{Asked, run};
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::Role;
use crate::cluster::Consistency;
use crate::document::names::shown;
use crate::document::{CollectionName, Projection, value};
use crate::error::{Error, Result};
use crate::formats::compressed::{self, Packer};
use crate::formats::documents::{Detected, Documents, Limits};
use crate::formats::options::ImportOptions;
use crate::formats::table::{ExportOptions, TableWriter};
use crate::formats::{Format, json};
use crate::query::source::Found;
use crate::query::{Budget, find};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/export", Access::Role(Role::Reader), Read, ["db", "col", "format?", "filter?", "sort?", "fields?", "typed?", "raw?"], "a collection as a file: format=json, ndjson or csv; typed=true writes CSV that imports as the same documents", export),
    route!(POST "/api/import", Access::Role(Role::WriteReader), Upload, ["db", "col", "format?", "mode?", "on_error?", "dry_run?", "encoding?", "delimiter?", "decimal?", "header?", "types?", "key?", "nest?", "trim?", "typed?", "raw?"], "writes the documents of a file: mode=upsert, insert or merge; on_error=stop or skip; dry_run=true reports what would happen; the encoding and the layout of CSV are detected unless they are set", import),
];

/// Bytes that have to come of a file within a minute, since it has one of few places.
const SLOWEST: usize = 64 << 10;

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
    let mut table = table_writer(&request, format)?;
    // Named columns are looked up in the stored document, because a projection drops positions in arrays.
    if table.as_ref().is_some_and(TableWriter::has_given_columns) {
        asked.fields = Projection::default();
    }
    let (mut packer, encoding) = Packer::accepted(request.header("accept-encoding")?.unwrap_or_default());
    let (ending, media) = format.names();
    let name = format!("attachment; filename=\"{}.{ending}\"", file_name(&asked.col));
    let place = (asked.db.clone(), asked.col.clone());
    let (send_warning, warning) = std::sync::mpsc::channel();
    let mut answer = run(app, &request, place, true, move |out, read| {
        let source = read.database.source(asked.col.as_str());
        let projected = |document: Result<Found>| {
            let body = document?.body;
            if asked.fields.is_whole() {
                return Ok(body);
            }
            let mut fields = BytesMut::new();
            asked.fields.write(&body, &mut fields);
            Ok::<_, Error>(fields.freeze())
        };
        let mut text = Vec::new();
        if let Some(table) = &mut table {
            let budget = Budget::new(read.watch(out));
            find(source.clone(), &asked.find(), &budget)?.try_for_each(|found| table.observe(&projected(found)?))?;
            table.write_header(&mut text);
            send_warning.send(table.warning()).ok();
        }
        let budget = Budget::new(read.watch(out));
        let mut found = find(source, &asked.find(), &budget)?.map(projected);
        // An error before the first document is an error response rather than a truncated file.
        let first = found.next().transpose()?;
        out.begin(Ok((read.pin.index(), None)));
        let mut is_first = true;
        for document in first.into_iter().map(Ok).chain(found) {
            let document = document?;
            if let Some(table) = &mut table {
                table.write_row(&document, &mut text)?;
            } else if format == Format::Json {
                text.extend_from_slice(if is_first { b"[\n" } else { b",\n" });
                text.extend_from_slice(&json::exported(&document));
            } else {
                text.extend_from_slice(&json::exported(&document));
                text.push(b'\n');
            }
            is_first = false;
            if text.len() >= 16 << 10 {
                let packed = packer.put(&text);
                text.clear();
                out.write(|body| body.extend_from_slice(&packed))?;
            }
        }
        if format == Format::Json {
            text.extend_from_slice(if is_first { b"[]\n" } else { b"\n]\n" });
        }
        let packed = packer.put(&text);
        out.write(|body| body.extend_from_slice(&packed))?;
        Ok(out.write(|body| body.extend_from_slice(&packer.finish()))?)
    })
    .await?;
    answer.content_type = media;
    answer = answer.header("content-disposition", name).header("vary", "accept-encoding");
    if let Ok(Some(warning)) = warning.try_recv() {
        answer = answer.header("x-jettra-warning", warning);
    }
    Ok(encoding.into_iter().fold(answer, |answer, encoding| answer.header("content-encoding", encoding)))
}

/// The writer of a CSV export; `None` for the other formats.
fn table_writer(request: &Request, format: Format) -> Result<Option<TableWriter>> {
    let flag = |name: &str| Ok::<bool, Error>(request.query.parsed(name, "true or false")?.unwrap_or(false));
    let options = ExportOptions { typed: flag("typed")?, raw: flag("raw")? };
    if format != Format::Csv {
        if options.typed || options.raw {
            return Err(Error::bad_request("typed and raw apply only to format=csv"));
        }
        return Ok(None);
    }
    // A typed file holds the projected documents, whatever columns those need.
    let paths = request.query.get("fields").filter(|_| !options.typed).map(columns).unwrap_or_default();
    Ok(Some(TableWriter::new(paths, options)))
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

/// A collection's name as that of a file.
fn file_name(col: &CollectionName) -> String {
    col.as_str().chars().map(|c| if c.is_ascii_alphanumeric() || "-_.".contains(c) { c } else { '_' }).collect()
}

async fn import(app: &Arc<App>, request: Request) -> Result<Answer> {
    request.refuse_key()?;
    let (db, col) = (request.query.database()?, request.query.collection()?);
    writable(&request.principal, &db, &col)?;
    let options = ImportOptions::parse(|name| request.query.get(name))?;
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
    let compression = request.header("content-encoding")?.unwrap_or_default().to_owned();
    let upload = Upload::of(&request)?;
    if is_dry || matches!(mode, Mode::Merge | Mode::Insert) {
        // Whether a document is there is looked up here.
        app.cluster.ready_to_read(&request.call, Consistency::Linearizable, None).await?;
    }
    let loader = Loader::new(app.clone(), request.call.clone(), (db, col), mode, skips);
    let loader = if is_dry { loader.dry() } else { loader };
    let (max_document_bytes, reservation) = (app.config.max_body_bytes, Reservation::new(app));
    let loaded = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let limits = Limits { max_document_bytes, reserve: &|| reservation.acquire() };
        let mut documents = Documents::open(compressed::reader(&compression, upload)?, &options, limits)?;
        let report = loader.load(&mut documents, &reservation)?;
        Ok::<_, Error>((report, documents.finish()))
    });
    let (report, (detected, mut warnings)) = loaded.await.map_err(|e| Error::internal(e.to_string()))??;
    warnings.extend(id_warnings(&report, &detected));
    let has_failed = report.failed > 0;
    let response = ImportResponse {
        status: if is_dry { "checked" } else { "imported" },
        count: report.count,
        inserted: report.count - report.replaced,
        replaced: report.replaced,
        skipped: report.failed,
        failed: has_failed.then_some(report.failed),
        errors: has_failed.then_some(report.errors),
        detected,
        warnings,
        trial: report.trial,
    };
    Ok(report.index.into_iter().fold(Answer::json(&response)?, Answer::index))
}

fn id_warnings(report: &Report, detected: &Detected) -> Vec<String> {
    let mut warnings = Vec::new();
    if report.numeric_ids > 0 {
        warnings.push(format!(
            "_id is a number in {} of the documents and is stored as text, so 2 becomes \"2\"; fields that refer to these \
             ids stay numbers",
            report.numeric_ids
        ));
    }
    if report.replaced > 0 && detected.has_implicit_key() {
        warnings.push(format!(
            "the column id is the key, and {} of the rows had an id that was already in use; key=none makes every row a new \
             document",
            report.replaced
        ));
    }
    if report.trial.is_some() && report.count > MAX_TRIAL_IDS as u64 {
        warnings.push(format!("a dry run recognizes repeats only of the first {MAX_TRIAL_IDS} ids in the file"));
    }
    warnings
}

/// The response to an import.
#[derive(Serialize)]
struct ImportResponse {
    status: &'static str,
    count: u64,
    inserted: u64,
    replaced: u64,
    skipped: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    errors: Option<Vec<Refused>>,
    detected: Detected,
    warnings: Vec<String>,
    #[serde(flatten)]
    trial: Option<Trial>,
}
