//! Prints the results and errors of a script. The standard output carries only results.

use std::io::{self, IsTerminal};

use jettra_client::RowStream;
use serde_json::Value;

use crate::cursor::{self, Cursor};
use crate::failure::{Class, Failure};
use crate::language::projection;
use crate::output::{self, Format, Report, RowKind, RowStyle};
use crate::parameters::BoundQuery;
use crate::shell::Shell;

/// The source of the header of an empty CSV result.
pub enum Columns<'a> {
    /// The node knows the columns of SQL and JQL.
    Query(&'a BoundQuery<'a>),
    /// The fields that a projection includes, if the statement has one.
    Projected(Option<Vec<String>>),
}

impl<'a> Columns<'a> {
    pub fn of_query(query: &'a BoundQuery<'a>) -> Self {
        match projection::of_query(&query.text) {
            Some(fields) => Columns::Projected(Some(fields)),
            None => Columns::Query(query),
        }
    }
}

impl Shell {
    /// Returns the first page of a result at the prompt, and otherwise prints the whole result.
    ///
    /// # Errors
    /// If the result is broken off, or cannot be written.
    pub async fn list(&mut self, rows: RowStream, kind: RowKind, columns: Columns<'_>) -> Result<Report, Failure> {
        // At the prompt, the format can change between pages.
        let is_typed = if self.is_at_prompt() { self.is_bson().await } else { self.shows_constructors().await };
        let style = RowStyle { kind, is_typed };
        if self.is_at_prompt() {
            return self.show_page(Cursor::new(rows, style)).await;
        }

        if let Some(layout) = self.layout() {
            return cursor::print_pages(&self.output, rows, style, layout).await.map(|()| Report::Nothing);
        }

        let writer = cursor::write_rows(cursor::row_writer(&self.output, self.settings.format, style), rows).await?;
        if writer.is_empty_csv() && self.prints_only_results() {
            return self.empty_csv(columns).await;
        }
        writer.finish().map(|()| Report::Nothing)
    }

    /// Whether confirmations stay out of the standard output.
    pub fn prints_only_results(&self) -> bool {
        !self.is_interactive
    }

    /// The format of everything but the rows of a query.
    pub fn result_format(&self) -> Format {
        self.settings.format.unwrap_or_else(|| if io::stdout().is_terminal() { Format::Table } else { Format::Ndjson })
    }

    /// Prints the result of a statement that no person has typed.
    ///
    /// # Errors
    /// [`Failure::Output`] if the output is closed or full.
    pub fn print(&self, report: &Report) -> Result<(), Failure> {
        let format = self.result_format();
        if !self.prints_only_results() {
            return output::print_to(&self.output, report, format);
        }

        match report {
            Report::SessionChange(..) | Report::ClearScreen => Ok(()),
            // `json` has one value for each command.
            Report::Confirmation(sentence, _) if format != Format::Json => self.output.confirm(sentence),
            Report::Message(_, Value::Null) if format.is_csv() => Ok(()),
            Report::Message(_, json) | Report::Problem(_, json) if format.is_csv() => {
                let values = json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice);
                let rows: Vec<String> = values.iter().map(Value::to_string).collect();
                let style = RowStyle { kind: RowKind::Documents, is_typed: false };
                let table = style.render(rows.iter().map(String::as_str), format)?;
                if table.is_empty() { Ok(()) } else { self.output.line(&table) }
            }
            _ => output::print_to(&self.output, report, format),
        }
    }

    /// Prints an error, and returns its exit code.
    pub fn report(&self, failure: &Failure) -> u8 {
        output::print_failure(failure, self.settings.format.unwrap_or_default(), self.class(failure));
        self.exit_code(failure)
    }

    pub fn exit_code(&self, failure: &Failure) -> u8 {
        self.class(failure).exit_code()
    }

    fn class(&self, failure: &Failure) -> Class {
        if self.is_transaction_failed { failure.class_in_failed_transaction() } else { failure.class() }
    }

    /// The CSV of a result without rows: its header, if the statement names the columns.
    pub async fn empty_csv(&self, columns: Columns<'_>) -> Result<Report, Failure> {
        let names = match columns {
            Columns::Projected(names) => names,
            Columns::Query(query) => {
                match self.outside().result_columns(self.database()?, &query.text, &query.values).await {
                    Ok(columns) => columns.map(|columns| columns.into_iter().map(|column| column.name).collect()),
                    // The statement has succeeded, and may have written.
                    Err(error) => {
                        output::note(&format!(
                            "the empty result has no header, because the node did not name its columns: {error}"
                        ));
                        None
                    }
                }
            }
        };
        Ok(names.map_or(Report::Nothing, |names| Report::Page(output::csv_header(&names, self.result_format()))))
    }
}
