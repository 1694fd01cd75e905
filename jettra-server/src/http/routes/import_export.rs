//! Import and export of files.

use std::sync::Arc;

use serde::Serialize;

use super::queries::find_spec;
use crate::document::{CollectionName, ValueModel};
use crate::error::{Error, Result};
use crate::formats::Format;
use crate::formats::compressed::Packer;
use crate::formats::documents::Detected;
use crate::formats::options::ImportOptions;
use crate::formats::table::ExportOptions;
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::not_one_of;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::http::upload::Upload;
use crate::service::access;
use crate::service::access::{READ, WRITE};
use crate::service::bulk::export::{self, Export, FileOptions};
use crate::service::bulk::import::{self, DryRun, ImportSpec, Mode, RowError};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/export", Access::Role(READ), Read, ["db", "col", "format?", "filter?", "sort?", "fields?", "typed?", "raw?"], export),
    route!(POST "/api/import", Access::Role(WRITE), Upload, ["db", "col", "format?", "mode?", "on_error?", "dry_run?", "encoding?", "records?", "delimiter?", "decimal?", "header?", "types?", "key?", "nest?", "arrays?", "null?", "trim?", "typed?", "raw?", "detect?"], import, BodyKind::Data),
];

async fn export(app: &Arc<App>, request: &Request) -> Result<Response> {
    let query = &request.query;
    let format = Format::parse(query.get("format").unwrap_or("json"))?;
    let (namespace, spec) = (query.namespace()?, find_spec(query)?);
    let csv = ExportOptions { typed: query.flag("typed")?, raw: query.flag("raw")? };
    let (compressor, encoding) = Packer::accepted(request.header("accept-encoding")?.unwrap_or_default());
    let (extension, media_type) = format.names();
    let disposition = format!("attachment; filename=\"{}.{extension}\"", file_name(&namespace.1));
    let options = FileOptions { format, csv, compressor };
    let Export { file, warning } = export::export(&app.service, &request.context, namespace, spec, options).await?;
    let mut response =
        Response::query_output(file)?.header("content-disposition", disposition).header("vary", "accept-encoding");
    response.content_type = media_type;
    response.headers.extend(warning.map(|warning| ("x-jettra-warning", warning)));
    response.headers.extend(encoding.map(|encoding| ("content-encoding", encoding.to_owned())));
    Ok(response)
}

/// Converts a collection's name to a safe file name.
fn file_name(col: &CollectionName) -> String {
    col.as_str().chars().map(|c| if c.is_ascii_alphanumeric() || "-_.".contains(c) { c } else { '_' }).collect()
}

async fn import(app: &Arc<App>, request: &Request) -> Result<Response> {
    request.reject_idempotency_key()?;
    let (db, col) = request.query.namespace()?;
    access::check_write(&request.context.principal, &db, &col)?;
    let model = app.service.model_for_upload(&request.context, &db).await.unwrap_or(ValueModel::Json);
    let spec = import_spec(request, model)?;
    let status = if spec.is_dry_run { "checked" } else { "imported" };
    let result = import::import(&app.service, &request.context, (db, col), spec, Upload::of(request)?).await?;
    let has_errors = result.skipped > 0;
    let response = ImportResponse {
        status,
        count: result.inserted + result.replaced,
        inserted: result.inserted,
        replaced: result.replaced,
        skipped: result.skipped,
        failed: has_errors.then_some(result.skipped),
        errors: has_errors.then_some(result.errors),
        detected: result.detected,
        warnings: result.warnings,
        dry_run: result.dry_run,
    };
    let response = result.effect.iter().fold(Response::json(&response)?, Response::effect);
    Ok(result.index.into_iter().fold(response, Response::index))
}

fn import_spec(request: &Request, model: ValueModel) -> Result<ImportSpec> {
    let query = &request.query;
    let file = ImportOptions::parse(|name| query.get(name), model)?;
    let mode = match query.get("mode").unwrap_or("upsert") {
        "upsert" => Mode::Upsert,
        "insert" => Mode::Insert,
        "merge" => Mode::Merge,
        other => return Err(not_one_of("mode", other, "upsert, insert, merge")),
    };
    let skips_errors = match query.get("on_error").unwrap_or("stop") {
        "stop" => false,
        "skip" => true,
        other => return Err(not_one_of("on_error", other, "stop, skip")),
    };
    let is_dry_run = query.flag("dry_run")?;
    if request.header("content-type")?.is_some_and(|kind| kind.trim_start().to_lowercase().starts_with("multipart/")) {
        return Err(Error::bad_request(
            "multipart forms are not supported: send the file as the body, with curl --data-binary @FILE or -T FILE -X POST",
        ));
    }
    let compression = request.header("content-encoding")?.unwrap_or_default().to_owned();
    Ok(ImportSpec { file, compression, mode, skips_errors, is_dry_run })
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
    errors: Option<Vec<RowError>>,
    detected: Detected,
    warnings: Vec<String>,
    #[serde(flatten)]
    dry_run: Option<DryRun>,
}
