//! Imports a JSON, NDJSON or CSV file into a collection.

use std::io::Read;
use std::sync::Arc;

use jettra_client::wire::Effect;

pub use super::bulk_load::{DryRun, Mode, RowError};
use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::formats::compressed;
use crate::formats::documents::{Detected, Documents, Limits};
use crate::formats::options::ImportOptions;
use crate::service::access;
use crate::service::bulk::bulk_load::{Loader, MAX_DRY_RUN_IDS, Report, Reservation};
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Barrier, Extent, Need};
use crate::service::shared::Service;

/// How a file is read and written.
pub struct ImportSpec {
    pub file: ImportOptions,
    /// The name of the compression, such as `gzip`; empty for none.
    pub compression: String,
    pub mode: Mode,
    /// Whether invalid rows are reported and skipped. Otherwise the first one stops the import.
    pub skips_errors: bool,
    pub is_dry_run: bool,
}

/// The result of an import.
pub struct ImportResult {
    pub inserted: u64,
    pub replaced: u64,
    pub skipped: u64,
    /// The first of the skipped rows.
    pub errors: Vec<RowError>,
    pub detected: Detected,
    pub warnings: Vec<String>,
    pub dry_run: Option<DryRun>,
    /// The log index of the last batch.
    pub index: Option<u64>,
    /// A dry run has none.
    pub effect: Option<Effect>,
}

/// Imports `file`, which is read on a blocking thread. The import is not atomic: an error says how many documents were
/// written before it.
pub async fn import(
    service: &Arc<Service>,
    context: &Context,
    (db, col): Namespace,
    spec: ImportSpec,
    file: impl Read + Send + 'static,
) -> Result<ImportResult> {
    let writing = service.write(context, Need::Change(access::WRITE, &db, &col))?;
    let permit = service.imports.clone().try_acquire_owned();
    let permit = permit.map_err(|_| Error::busy("too many files are being imported: try again in a moment"))?;
    if spec.is_dry_run || matches!(spec.mode, Mode::Merge | Mode::Insert) {
        // These look up existing documents in this node's state.
        writing.documents(service, context, Extent::Collection(&db, col.as_str()), Barrier::Linearizable).await?;
    }
    let model = service.model(context, &db).await.unwrap_or(ValueModel::Json);
    let loader =
        Loader::new(service.clone(), writing, context.call.clone(), (db, col), spec.mode, spec.skips_errors, model);
    let loader = if spec.is_dry_run { loader.dry() } else { loader };
    let (max_document_bytes, reservation) = (service.config.max_body_bytes, Reservation::new(service));
    let (report, (detected, mut warnings)) = service
        .blocking(move || {
            let _permit = permit;
            let limits = Limits { max_document_bytes, reserve: &|| reservation.acquire() };
            let mut documents =
                Documents::open(compressed::reader(&spec.compression, file)?, &spec.file, limits, model)?;
            let report = loader.load(&mut documents, &reservation)?;
            Ok((report, documents.finish()))
        })
        .await?;
    warnings.extend(id_warnings(&report, &detected));
    Ok(ImportResult {
        effect: report.trial.is_none().then(|| Effect::new(report.replaced, report.count, report.rev)),
        inserted: report.count - report.replaced,
        replaced: report.replaced,
        skipped: report.failed,
        errors: report.errors,
        detected,
        warnings,
        dry_run: report.trial,
        index: report.index,
    })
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
    if report.replaced > 0 && detected.has_keyed_records {
        warnings.push(format!(
            "{} of the records had an id that was already in use; key=none makes every record without an _id a new \
             document",
            report.replaced
        ));
    }
    if report.trial.is_some() && report.count > MAX_DRY_RUN_IDS as u64 {
        warnings.push(format!("a dry run recognizes repeats only of the first {MAX_DRY_RUN_IDS} ids in the file"));
    }
    warnings
}
