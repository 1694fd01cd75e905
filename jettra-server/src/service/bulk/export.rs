//! Exports a collection as a JSON, NDJSON or CSV file.

use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};
use crate::formats::compressed::Packer;
use crate::formats::table::{ExportOptions, TableWriter};
use crate::formats::{Format, json};
use crate::query::exec;
use crate::query::logical::{FindProjection, Plan};
use crate::service::activity::subject::Subject;
use crate::service::catalog::system_views;
use crate::service::context::{Context, Namespace};
use crate::service::query::rows::QueryResult;
use crate::service::query::spec::FindSpec;
use crate::service::query::view::{self, Head, QueryError, Scope, View};
use crate::service::shared::Service;
use crate::service::stream::{Output, Sink};
use crate::state::{Pin, State};

/// Text is compressed and sent in blocks of this size.
const BLOCK_BYTES: usize = 16 << 10;

/// The form of an exported file.
pub struct FileOptions {
    pub format: Format,
    pub csv: ExportOptions,
    pub compressor: Packer,
}

/// An exported file.
pub struct Export {
    pub file: QueryResult<Output>,
    /// Names what the file cannot represent exactly.
    pub warning: Option<String>,
}

/// Exports all documents that match `spec`; its limit is ignored.
///
/// # Errors
/// `not_found` if the collection does not exist, because an empty file could replace a good one.
pub async fn export(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: FindSpec,
    FileOptions { format, csv, compressor }: FileOptions,
) -> Result<Export> {
    let fields = spec.fields.clone();
    let model = service.model(context, &db).await.unwrap_or(ValueModel::Json);
    let (scan, mut projection) = FindSpec { limit: Some(0), ..spec }.parse(&col, model)?;
    let mut table = table_writer(format, csv, fields.as_deref().filter(|_| projection.is_plain()), model)?;
    // Named columns are looked up in the stored document, because a projection drops positions in arrays.
    if table.as_ref().is_some_and(TableWriter::has_given_columns) {
        projection = FindProjection::whole(model);
    }
    let subject = Subject::Scan("export", scan.clone());
    let plan = Plan::find(scan, projection);
    let (send_warning, warning) = std::sync::mpsc::channel();
    let scope =
        Scope { is_full_scan: true, is_one_collection: true, ..Scope::parsed_in(model, (db.clone(), col.clone())) };
    let cluster = service.cluster.clone();
    let file = view::stream(service, context, scope, subject, move |sink, view| {
        check_exists(&cluster.state()?, &view.pin, &(db, col))?;

        let mut text = Vec::new();
        if let Some(table) = &mut table {
            // The header needs a first pass over the documents.
            exec::run(plan.clone(), &view.executor)?.try_for_each(|document| table.observe(&document?))?;
            table.write_header(&mut text);
            send_warning.send(table.warning()).ok();
        }
        FileWriter { format, table, compressor, text }.write(sink, view, plan)
    })
    .await?;
    Ok(Export { file, warning: warning.try_recv().ok().flatten() })
}

fn check_exists(state: &State, at: &Pin, (db, col): &Namespace) -> Result<()> {
    if state.collection_at(db, col.as_str(), at).exists() {
        return Ok(());
    }
    if !at.has_database(db.as_str()) {
        return Err(Error::not_found(format!("database {db} does not exist: check its name")));
    }
    if col.as_str() == system_views::NAME {
        return Ok(());
    }
    Err(Error::not_found(format!("database {db} has no collection {col}: check its name")))
}

struct FileWriter {
    format: Format,
    table: Option<TableWriter>,
    compressor: Packer,
    /// Output that is not compressed yet.
    text: Vec<u8>,
}

impl FileWriter {
    fn write(self, sink: &mut Sink<Head>, view: &View, plan: Plan) -> Result<(), QueryError> {
        let FileWriter { format, mut table, mut compressor, mut text } = self;
        let mut documents = exec::run(plan, &view.executor)?;
        // An error before the first document is an error response rather than a truncated file.
        let first = documents.next().transpose()?;
        sink.start(view.head());
        let model = view.database.model();
        let mut is_first = true;
        for document in first.into_iter().map(Ok).chain(documents) {
            let document = document?;
            view.operation.add_returned(1);
            if let Some(table) = &mut table {
                table.write_row(&document, &mut text)?;
            } else if format == Format::Json {
                text.extend_from_slice(if is_first { b"[\n" } else { b",\n" });
                text.extend_from_slice(&json::exported(model.value(&document)));
            } else {
                text.extend_from_slice(&json::exported(model.value(&document)));
                text.push(b'\n');
            }
            is_first = false;
            if text.len() >= BLOCK_BYTES {
                let block = compressor.put(&text);
                text.clear();
                sink.write(|out| out.extend_from_slice(&block))?;
            }
        }
        if format == Format::Json {
            text.extend_from_slice(if is_first { b"[]\n" } else { b"\n]\n" });
        }
        let block = compressor.put(&text);
        sink.write(|out| out.extend_from_slice(&block))?;
        Ok(sink.write(|out| out.extend_from_slice(&compressor.finish()))?)
    }
}

/// The writer of a CSV export; `None` for the other formats.
fn table_writer(
    format: Format,
    options: ExportOptions,
    fields: Option<&str>,
    model: ValueModel,
) -> Result<Option<TableWriter>> {
    if format != Format::Csv {
        if options.typed || options.raw {
            return Err(Error::bad_request("typed and raw apply only to format=csv"));
        }
        return Ok(None);
    }
    // A typed file holds the projected documents, whatever columns those need.
    let paths = fields.filter(|_| !options.typed).map(|fields| columns(fields, model)).unwrap_or_default();
    Ok(Some(TableWriter::new(paths, options, model)))
}

/// The paths that a projection includes, in its order.
fn columns(fields: &str, model: ValueModel) -> Vec<String> {
    if !fields.trim_start().starts_with('{') {
        return fields.split(',').map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect();
    }
    let projection = crate::document::json::compact(fields.as_bytes(), model).unwrap_or_default();
    let is_included = |flag: Value<'_>| flag != b"false" && !flag.equals(model.value(b"0"));
    model
        .value(&projection)
        .members()
        .filter(|(_, flag)| is_included(*flag))
        .map(|(name, _)| name.into_owned())
        .collect()
}
