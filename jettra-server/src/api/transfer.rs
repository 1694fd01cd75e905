//! Documents in and out as files: JSON, one document a line, tables.

use std::io::Read;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::BodyDataStream;
use bytes::{Buf, Bytes};
use futures_util::StreamExt as _;
use serde::Serialize;
use tokio::runtime::Handle;

use super::answer::Answer;
use super::documents::writable;
use super::loader::{Loader, Mode, Refused, Trial};
use super::queries::{Asked, run};
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::Role;
use crate::cluster::Consistency;
use crate::document::names::shown;
use crate::document::{CollectionName, value};
use crate::error::{Error, Result};
use crate::query::source::Found;
use crate::query::{Budget, Find, find};
use crate::transfer::compressed::{self, Packer};
use crate::transfer::documents::documents;
use crate::transfer::{Format, table};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/export", Access::Role(Role::Reader), Read, ["db", "col", "format?", "filter?", "sort?", "fields?"], "a collection as a file: format=json, ndjson or csv", export),
    route!(POST "/api/import", Access::Role(Role::WriteReader), Upload, ["db", "col", "format?", "mode?", "on_error?", "types?", "dry_run?"], "writes the documents of a file: mode=upsert, insert or merge; on_error=stop or skip; dry_run=true says what would come of it", import),
];

/// Bytes that have to come of a file within a minute, since it has one of few places.
const SLOWEST: usize = 64 << 10;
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
        let source = read.database.source(asked.col.as_str());
        let shown = |document: Result<Found>| {
            let mut body = bytes::BytesMut::new();
            asked.fields.write(&document?.body, &mut body);
            Ok::<_, Error>(body)
        };
        let (mut text, mut named) = (Vec::new(), named);
        if format == Format::Csv {
            if named.is_empty() {
                let sample = Find { limit: Some(SAMPLE), ..asked.find() };
                named = table::columns_of(find(source.clone(), &sample, &budget)?.map(shown))?;
            }
            row(named.iter().map(String::as_str), &mut text)?;
        }
        let mut found = find(source, &asked.find(), &budget)?.map(shown);
        // What fails at once is an error, and no file.
        let first = found.next().transpose()?;
        let are_parted = table::are_parted(&named);
        out.begin(Ok((read.pin.index(), None)));
        if format == Format::Json {
            text.push(b'[');
        }
        let mut is_first = true;
        for document in first.into_iter().map(Ok).chain(found) {
            let document = document?;
            match format {
                Format::Csv => {
                    let columns = named.iter().zip(&are_parted);
                    let cells = columns.map(|(name, is_parted)| table::cell(&document, name, &named, *is_parted));
                    let cells: Vec<String> = cells.collect();
                    row(cells.iter().map(String::as_str), &mut text)?;
                }
                Format::Json | Format::Lines => {
                    if format == Format::Json {
                        text.extend_from_slice(if is_first { b"\n" } else { b",\n" });
                    }
                    text.extend_from_slice(&document);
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
    let loader = Loader::new(app.clone(), request.call.clone(), (db, col), mode, skips);
    let (loader, most) = (if is_dry { loader.dry() } else { loader }, app.config.max_body_bytes);
    let loaded = tokio::task::spawn_blocking(move || {
        let _turn = turn;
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
    errors: Option<Vec<Refused>>,
    #[serde(flatten)]
    trial: Option<Trial>,
}
