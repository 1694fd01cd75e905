//! Reads a CSV file as documents.

use std::collections::VecDeque;

use serde::Serialize;

use super::builder::{CellReader, DocumentBuilder, RowError};
use super::cell::{Decimal, Shape};
use super::columns::{Column, Type};
use super::header::{self, Field, Names};
use super::inference::{Inferred, infer};
use super::layout::{self, Layout, is_year};
use super::records::{Record, Records, STRAY_QUOTE};
use super::{hints, literal};
use crate::document::ValueModel;
use crate::document::names::quote_truncated;
use crate::document::value::type_loss;
use crate::error::{Error, Result};
use crate::formats::encoding::{NOT_TEXT, Text};
use crate::formats::entry::{Entry, Limits};
use crate::formats::options::{ImportOptions, Key};

/// Column types are detected from this many rows, or from as many as fit into [`SAMPLE_BYTES`].
const SAMPLE_ROWS: usize = 10_000;
const SAMPLE_BYTES: usize = 1 << 20;
/// The maximum number of warnings that are listed.
const MAX_WARNINGS: usize = 50;
/// First cells that mark the last row as a sum of the others.
const TOTALS: [&str; 7] = ["total", "totals", "grand total", "sum", "summe", "gesamt", "somme"];

/// How a CSV file was read.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::formats) struct TableSummary {
    delimiter: char,
    decimal: Decimal,
    /// The line of the header.
    header: Option<u64>,
    typed: bool,
    /// The column that provides the `_id`.
    key: Option<String>,
    columns: Vec<ColumnSummary>,
    empty_rows: u64,
    #[serde(skip)]
    pub has_implicit_key: bool,
}

#[derive(Debug, Serialize)]
struct ColumnSummary {
    name: String,
    #[serde(rename = "type")]
    kind: &'static str,
}

/// The source of each document's `_id`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IdSource {
    /// The column `_id`.
    Own(usize),
    /// The column `id`, because it is text and there is no column `_id`.
    Implicit(usize),
    /// The column named by `key=`.
    Requested(usize),
    Generated,
}

/// The rows below the title lines, without the empty ones.
struct Rows<'r> {
    records: Records<'r>,
    first_line: u64,
    /// In a typed file, a row of empty cells is an empty document.
    keeps_empty: bool,
    empty: u64,
}

impl Rows<'_> {
    fn next_row(&mut self) -> Result<Option<Record>> {
        while let Some(row) = self.records.next_record()? {
            if row.line < self.first_line {
                continue;
            }
            if self.keeps_empty || !row.is_blank() {
                return Ok(Some(row));
            }
            self.empty += 1;
        }
        Ok(None)
    }

    /// Reads rows ahead. An error is the last item, so that the rows before it are imported.
    fn sample(&mut self) -> VecDeque<Result<Record>> {
        let (mut sample, mut bytes) = (VecDeque::new(), 0);
        while sample.len() < SAMPLE_ROWS && bytes < SAMPLE_BYTES {
            let Some(row) = self.next_row().transpose() else { break };
            bytes += row.as_ref().map_or(SAMPLE_BYTES, Record::memory);
            sample.push_back(row);
        }
        sample
    }
}

/// Reads the documents of a CSV file.
pub(in crate::formats) struct TableReader<'r> {
    rows: Rows<'r>,
    sample: VecDeque<Result<Record>>,
    limits: Limits<'r>,
    delimiter: u8,
    decimal: Decimal,
    header_line: Option<u64>,
    is_typed: bool,
    cells: CellReader,
    columns: Vec<Column>,
    fields: Vec<Field>,
    order_column: Option<usize>,
    /// The columns without a name. Only the first may have values.
    unnamed: Vec<usize>,
    /// The number of columns without the unnamed ones at the end.
    full_width: usize,
    /// A shorter row is rejected.
    min_width: usize,
    /// The number of imported rows that omit named columns, and the line of the first.
    short_rows: Option<(u64, u64)>,
    id_source: IdSource,
    /// The line of the latest row, if that row looks like a sum.
    total_line: Option<u64>,
    warnings: Vec<String>,
}

impl<'r> TableReader<'r> {
    pub fn open(text: Text<'r>, options: &ImportOptions, limits: Limits<'r>, model: ValueModel) -> Result<Self> {
        let mut warnings = Vec::new();
        let is_one_line = !text.prefix().iter().any(|byte| matches!(byte, b'\r' | b'\n'));
        let Layout { delimiter, first_line, has_header } = layout::detect(&text, options, &mut warnings)?;
        let mut rows =
            Rows { records: Records::new(text, delimiter, limits), first_line, keeps_empty: false, empty: 0 };
        let header = if has_header { rows.next_row()? } else { None };
        let mut names =
            header.as_ref().map(|header| Names::parse(header, options, model)).transpose()?.unwrap_or_default();
        rows.keeps_empty = names.is_typed;
        let sample = rows.sample();
        if sample.is_empty() && is_one_line {
            warnings
                .push("the file has no line ends and so no rows: curl -d removes them, so use --data-binary".into());
            names = Names::default();
        } else if sample.is_empty() {
            warnings.push("the file has no rows below its header".into());
        }
        if let (false, Some(Ok(first))) = (has_header, sample.front()) {
            names = Names::numbered(first.width());
        }
        if !names.names.is_empty() {
            names.declare(&options.types)?;
        }
        let trims = options.trim.unwrap_or_else(|| !names.is_typed && header.as_ref().is_some_and(is_padded));
        let cells = CellReader { trims, nulls: options.nulls.clone() };
        let is_unnamed = |index: &usize| !names.is_typed && names.names[*index].is_empty();
        let unnamed: Vec<usize> = (0..names.names.len()).filter(is_unnamed).collect();
        let full_width = (0..names.names.len()).rfind(|index| !is_unnamed(index)).map_or(0, |last| last + 1);
        // A row without any delimiter is more likely a note, or has another delimiter.
        let min_width = if names.is_typed { full_width } else { full_width.min(2) };
        let is_usable = |row: &&Record| row.is_text && (min_width..=names.names.len()).contains(&row.width());
        let usable: Vec<&Record> = sample.iter().flatten().filter(is_usable).collect();
        let Inferred { columns, decimal } =
            choose_types(&mut names, (&usable, &cells), (options, delimiter), &mut warnings, model)?;
        // In a file of mongoexport, every dot separates fields.
        let nest = options.nest.or(columns.iter().any(|column| column.has_literals).then_some(true));
        let fields = header::fields(&names, nest, options.arrays.unwrap_or(true))?;
        if options.arrays.is_none() {
            warnings.extend(header::array_warning(&names, &fields));
        }
        let id_source = id_source(&names, &columns, options.key.as_ref(), model)?;
        if let (Some(header), false) = (&header, names.is_typed) {
            warnings.extend(data_header_warning(header, &columns).filter(|_| options.header.is_none()));
            warnings.extend(numeric_id_warning(id_source, &columns, &usable).filter(|_| model.is_json()));
        }
        Ok(TableReader {
            rows,
            sample,
            limits,
            delimiter,
            decimal,
            header_line: header.map(|header| header.line),
            is_typed: names.is_typed,
            cells,
            columns,
            fields,
            order_column: names.order,
            unnamed,
            full_width,
            min_width,
            short_rows: None,
            id_source,
            total_line: None,
            warnings,
        })
    }

    pub fn text(&self) -> &Text<'r> {
        &self.rows.records.text
    }

    pub fn next_entry(&mut self) -> Result<Option<Entry>> {
        let row = match self.sample.pop_front() {
            Some(row) => Some(row?),
            None => self.rows.next_row()?,
        };
        let Some(row) = row else { return Ok(None) };
        let first = row.cell(0).trim_ascii();
        let is_total = TOTALS.iter().any(|word| word.len() == first.len() && word.eq_ignore_ascii_case(first));
        self.total_line = is_total.then_some(row.line);
        Ok(Some(match self.document(&row) {
            Ok(json) => Entry { needs_fresh_id: self.needs_fresh_id(&row), ..Entry::new(row.line, json) },
            Err(RowError::Invalid(message)) => Entry::rejected(row.line, message, row.excerpt(self.delimiter)),
            Err(RowError::Fatal(error)) => return Err(error),
        }))
    }

    fn needs_fresh_id(&self, row: &Record) -> bool {
        match self.id_source {
            IdSource::Own(_) | IdSource::Implicit(_) => false,
            IdSource::Requested(index) => self.cells.read(row, index).is_empty(),
            IdSource::Generated => true,
        }
    }

    fn check_shape(&self, row: &Record) -> Result<(), String> {
        if !row.is_text {
            return Err(NOT_TEXT.to_owned());
        }
        if row.has_stray_quote {
            return Err(STRAY_QUOTE.to_owned());
        }
        let (width, expected) = (row.width(), self.columns.len());
        if width < self.min_width || width > expected {
            return Err(format!(
                "the row has {width} {}, but the header has {expected}; check its quotes, or set delimiter= or header=",
                if width == 1 { "cell" } else { "cells" }
            ));
        }
        match self.unnamed.iter().skip(1).find(|index| !row.cell(**index).trim_ascii().is_empty()) {
            Some(index) => Err(format!("column {} has a value but no name; name it, or set header=", index + 1)),
            None => Ok(()),
        }
    }

    fn document(&mut self, row: &Record) -> Result<Vec<u8>, RowError> {
        self.check_shape(row).map_err(RowError::Invalid)?;
        let order = self.order_column.map(|index| row.cell(index)).filter(|order| !order.is_empty());
        let reordered = order.map(|order| reorder(&self.fields, order));
        let mut builder = DocumentBuilder {
            fields: &self.fields,
            columns: &mut self.columns,
            row,
            cells: &self.cells,
            limits: self.limits,
            out: Vec::with_capacity(256),
        };
        builder.out.push(b'{');
        if let IdSource::Requested(index) = self.id_source {
            builder.write_id(index)?;
        }
        builder.write_members(reordered.as_deref().unwrap_or(&self.fields[0].children))?;
        builder.out.push(b'}');
        if row.width() < self.full_width {
            self.short_rows.get_or_insert((0, row.line)).0 += 1;
        }
        Ok(builder.out)
    }

    pub fn summary(&self) -> TableSummary {
        let is_listed = |(index, column): &(usize, &Column)| {
            self.order_column != Some(*index) && !(column.name.is_empty() && column.kind.is_none())
        };
        let summarize = |(_, column): (usize, &Column)| ColumnSummary {
            name: column.name.clone(),
            kind: column.kind.unwrap_or(Type::Any).name(),
        };
        TableSummary {
            delimiter: char::from(self.delimiter),
            decimal: self.decimal,
            header: self.header_line,
            typed: self.is_typed,
            key: match self.id_source {
                IdSource::Own(index) | IdSource::Implicit(index) | IdSource::Requested(index) => {
                    Some(self.columns[index].name.clone())
                }
                IdSource::Generated => None,
            },
            columns: self.columns.iter().enumerate().filter(is_listed).map(summarize).collect(),
            empty_rows: self.rows.empty,
            has_implicit_key: matches!(self.id_source, IdSource::Implicit(_)),
        }
    }

    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.warnings.clone();
        if self.columns.iter().any(|column| column.has_lost_types) {
            warnings.insert(0, type_loss::WARNING.to_owned());
        }
        warnings.extend(self.columns.iter().filter_map(Column::mismatch_warning));
        if let Some(index) = self.unnamed.first().filter(|index| self.columns[**index].kind.is_some()) {
            warnings.push(format!("column {} has no name, so its values are in the field \"\"", index + 1));
        }
        if let Some((count, line)) = self.short_rows {
            let rows = if count == 1 { "1 row has".to_owned() } else { format!("{count} rows have") };
            warnings.push(format!(
                "{rows} fewer cells than the header (first in line {line}); the last fields were omitted"
            ));
        }
        if let Some(line) = self.total_line {
            warnings.push(format!("the last row (line {line}) looks like a total, and was read as a document"));
        }
        if warnings.len() > MAX_WARNINGS {
            let omitted = warnings.drain(MAX_WARNINGS..).count();
            warnings.push(format!("{omitted} more warnings are not listed"));
        }
        warnings
    }
}

/// Chooses the types of the `_id` and of the columns with literals, and leaves the others to [`infer`].
fn choose_types(
    names: &mut Names,
    (sample, reader): (&[&Record], &CellReader),
    (options, delimiter): (&ImportOptions, u8),
    warnings: &mut Vec<String>,
    model: ValueModel,
) -> Result<Inferred> {
    let is_detected: Vec<bool> = names.types.iter().map(Option::is_none).collect();
    let cells = |index: usize| sample.iter().map(move |row| reader.read(row, index));
    let is_object_id = |cell: &str| literal::object_id(cell).is_some();
    let has_literals = names
        .types
        .iter()
        .enumerate()
        .any(|(index, kind)| matches!(kind, None | Some(Type::ObjectId)) && cells(index).any(is_object_id));
    // In a `json` database, an ObjectId is text.
    let is_literal =
        |cell: &str| has_literals && ((model.is_bson() && is_object_id(cell)) || literal::value(cell, model).is_some());
    // Ids such as 1.1 and 1.10 must stay distinct, so only integers become numbers.
    let keeps_type =
        |index: &usize| model.is_bson() && cells(*index).all(|cell| is_plain_integer(cell) || is_literal(cell));
    if let Some(index) = names.position("_id").filter(|index| !keeps_type(index)) {
        names.types[index].get_or_insert(Type::String);
    }
    if has_literals {
        warnings.push(literal::TYPES_UNKNOWN.to_owned());
    }
    let evidence = |row, index| Some(reader.read(row, index)).filter(|cell| !is_literal(cell)).unwrap_or_default();
    let mut inferred = infer(names, sample, evidence, (options, delimiter), warnings, model)?;
    for (index, column) in inferred.columns.iter_mut().enumerate() {
        column.is_raw |= has_literals;
        column.has_lost_types = has_literals && model.is_json();
        if !is_detected[index] {
            continue;
        }
        column.has_literals = has_literals;
        let values: Vec<&str> = cells(index).filter(|cell| Shape::of(cell) != Shape::Placeholder).collect();
        if let (None, Some(first)) = (column.kind, values.first()) {
            column.kind = Some(if is_object_id(first) { Type::ObjectId } else { Type::Json });
        }
        warnings.extend(hints::warning(column, &values));
    }
    Ok(inferred)
}

fn is_plain_integer(cell: &str) -> bool {
    cell.parse::<i64>().is_ok_and(|integer| integer.to_string() == cell)
}

/// Whether the header has a space after every delimiter, as in `a, b, c`.
fn is_padded(header: &Record) -> bool {
    header.width() > 1 && header.cells().skip(1).all(|name| name.starts_with(' '))
}

fn id_source(names: &Names, columns: &[Column], requested: Option<&Key>, model: ValueModel) -> Result<IdSource> {
    let is_text = |index: &usize| {
        let column = &columns[*index];
        column.kind == Some(Type::String) || (column.is_declared && matches!(column.kind, Some(Type::Any | Type::Json)))
    };
    match (requested, names.position("_id")) {
        _ if columns.is_empty() => Ok(IdSource::Generated),
        (None, Some(index)) => Ok(IdSource::Own(index)),
        (Some(Key::Column(name)), Some(index)) if name == "_id" => Ok(IdSource::Own(index)),
        (Some(_), Some(_)) => Err(Error::bad_request("key: the file has a column _id, which is always the key")),
        (Some(Key::Column(name)), None) => {
            let missing = || Error::bad_request(format!("key: there is no column {}", quote_truncated(name)));
            names.position(name).map(IdSource::Requested).ok_or_else(missing)
        }
        (Some(Key::Generated), None) => Ok(IdSource::Generated),
        (None, None) if model.is_bson() => Ok(IdSource::Generated),
        (None, None) => Ok(names.position("id").filter(is_text).map_or(IdSource::Generated, IdSource::Implicit)),
    }
}

/// Warns if the header has a number above a column of numbers, as a file without a header would.
fn data_header_warning(header: &Record, columns: &[Column]) -> Option<String> {
    let looks_like_data = |column: &&Column| match (column.kind, Shape::of(&column.name)) {
        _ if literal::object_id(&column.name).is_some() => true,
        (Some(Type::Number), shape) => shape.is_number() && !is_year(&column.name),
        (kind, shape) => kind == Some(Type::Boolean) && shape == Shape::Boolean,
    };
    let name = quote_truncated(&columns.iter().find(looks_like_data)?.name);
    Some(format!("line {} was used as the header, but {name} looks like data; use header=none if it is", header.line))
}

/// Warns if the ids are numbers, because they become text while the columns that refer to them stay numbers.
fn numeric_id_warning(id_source: IdSource, columns: &[Column], sample: &[&Record]) -> Option<String> {
    let (IdSource::Own(index) | IdSource::Requested(index)) = id_source else { return None };
    let are_numbers = !sample.is_empty() && sample.iter().all(|row| Shape::of(row.cell(index)) == Shape::Integer);
    (are_numbers
        && columns.iter().any(|column| column.kind == Some(Type::Number) && column.name != columns[index].name))
    .then(|| {
        "the ids are numbers and were stored as text; use types= with string for any column that refers to them"
            .to_owned()
    })
}

/// The top-level fields, starting with the columns whose numbers `order` lists. Invalid numbers are ignored, so an edited
/// file can lose its field order but no value.
fn reorder(fields: &[Field], order: &str) -> Vec<usize> {
    let mut remaining: Vec<Option<usize>> = fields[0].children.iter().copied().map(Some).collect();
    let positions = order.split(' ').filter_map(|number| number.parse::<usize>().ok()?.checked_sub(1));
    let mut ordered: Vec<usize> = positions.filter_map(|position| remaining.get_mut(position)?.take()).collect();
    ordered.extend(remaining.into_iter().flatten());
    ordered
}
