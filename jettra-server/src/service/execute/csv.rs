//! The rows of an SQL statement as CSV.

use super::outcome::Outcome;
use crate::dialect::{ResultColumn, Select};
use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::formats::table::TableWriter;
use crate::query::exec;
use crate::service::query::view::{BUFFERED_BYTES, Head, QueryError, View};
use crate::service::stream::{Output, Sink};

/// Runs a query. If its columns depend on the documents, a first run finds them.
pub(super) fn write_query(select: &Select, is_raw: bool, sink: &mut Sink<Head>, view: &View) -> Result<(), QueryError> {
    let plan = select.plan(&view.executor)?;
    let mut table = writer(select.columns(), is_raw, view.database.model());
    if !table.has_given_columns() {
        exec::run(plan.clone(), &view.executor)?.try_for_each(|row| table.observe(&row?))?;
    }

    let mut text = Vec::new();
    table.write_header(&mut text);
    for row in exec::run(plan, &view.executor)? {
        table.write_row(&row?, &mut text)?;
        view.operation.add_returned(1);
        // Until the response has started, a failure is an error response rather than a truncated file.
        if sink.has_started() || text.len() > BUFFERED_BYTES {
            sink.start(view.head());
            sink.write(|out| out.extend_from_slice(&text))?;
            text.clear();
        }
    }
    Ok(sink.complete(view.head(), text[..].into())?)
}

/// Converts the rows of `RETURNING`, which are in memory.
pub(super) fn of_write(
    outcome: Outcome,
    columns: Option<Vec<ResultColumn>>,
    is_raw: bool,
    model: ValueModel,
) -> Result<Outcome> {
    let convert = |output| {
        let Output::Complete(json) = output else { return Err(Outcome::unexpected()) };
        let rows = || model.value(&json).elements();

        let mut table = writer(columns, is_raw, model);
        rows().try_for_each(|row| table.observe(&row))?;
        let mut text = Vec::new();
        table.write_header(&mut text);
        rows().try_for_each(|row| table.write_row(&row, &mut text))?;
        Ok(Output::Complete(text.into()))
    };
    let Outcome::Returned(returned, effect) = outcome else { return Err(Outcome::unexpected()) };
    returned.try_map(convert).map(|rows| Outcome::Returned(rows, effect)).map_err(|error| {
        let message = format!("the write was applied, but its rows cannot be returned as CSV: {}", error.message());
        Error::new(error.code(), message).with("applied", true)
    })
}

fn writer(columns: Option<Vec<ResultColumn>>, is_raw: bool, model: ValueModel) -> TableWriter {
    TableWriter::for_rows(columns.into_iter().flatten().map(|column| column.name).collect(), is_raw, model)
}
