//! Writes documents as CSV. A first pass over the documents finds the columns, and a second one writes the rows.
//!
//! A plain file has one column per path of nested fields. A typed file has one column per top-level field, declares its
//! type in the header, and is imported as the same documents.

use std::borrow::Cow;
use std::collections::HashMap;

use jettra_client::spreadsheet;

use super::cell::Shape;
use super::columns::Type;
use super::header::{array_of, is_path};
use super::{MAX_COLUMNS, MAX_HEADER_BYTES, ORDER_COLUMN, literal};
use crate::document::ValueModel;
use crate::document::date::Moment;
use crate::document::date::literal as date_literal;
use crate::document::extended::{Typed, number_text};
use crate::document::names::quote_truncated;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The maximum number of columns that a warning names.
const MAX_NAMED: usize = 5;

/// How documents are written as CSV.
#[derive(Debug, Clone, Copy)]
pub struct ExportOptions {
    /// Whether the header declares the column types.
    pub typed: bool,
    /// Whether text that a spreadsheet would run as a formula is written unescaped.
    pub raw: bool,
}

/// What the first pass found in one column.
#[derive(Default)]
struct Column {
    name: String,
    /// The type that holds all values so far.
    kind: Option<Type>,
    has_value: bool,
    /// Whether a string is unmistakably text, so that an import reads the whole column as text.
    has_text: bool,
    /// Whether an import of a plain file would change a value or the name.
    is_lossy: bool,
    /// The number of the latest document that had this column.
    latest_document: u64,
}

impl Column {
    fn observe(&mut self, json: Value<'_>, is_typed: bool) {
        self.has_value = true;
        let kind = match json.kind() {
            Kind::Null if !is_typed => return,
            Kind::Date if !is_typed && date_literal::instant(json).is_some() => Type::Date,
            _ if json.wrapped_kind().is_some() => Type::Json,
            Kind::Number => Type::Number,
            Kind::True | Kind::False => Type::Boolean,
            Kind::String if json != b"\"\"" => Type::String,
            _ => Type::Json,
        };
        // An import reads an `_id` as text unless it is an integer.
        self.is_lossy |=
            self.name == "_id" && kind != Type::String && !json.iter().all(|byte| matches!(byte, b'-' | b'0'..=b'9'));
        self.is_lossy |= json.starts_with(b"\"ObjectI") && literal::object_id(&json.text()).is_some();
        self.kind = Some(if self.kind.is_none_or(|known| known == kind) { kind } else { Type::Json });
        if kind == Type::String && !is_typed && !self.is_always_text(json.model()) {
            self.is_lossy |= json == b"\"null\"";
            self.has_text = self.has_text || {
                let text = json.text();
                let (shape, is_date) =
                    (Shape::of(&text), json.model().is_bson() && Moment::parse_stored(text.trim_ascii()).is_some());
                !is_date && !shape.is_number() && shape != Shape::Boolean && shape != Shape::Placeholder
            };
        }
    }

    fn is_always_text(&self, model: ValueModel) -> bool {
        self.name == "_id" && model.is_json()
    }

    fn survives_import(&self, model: ValueModel, is_fixed: bool) -> bool {
        match self.kind {
            _ if self.is_lossy || (!is_fixed && array_of(&self.name).is_some()) => false,
            Some(Type::Json) => false,
            Some(Type::String) => self.has_text || self.is_always_text(model),
            _ => true,
        }
    }
}

/// The role of a path when the columns are given.
enum Target {
    Column(usize),
    /// A column lies below this path.
    Prefix,
}

/// The cells of one document: the column and the JSON value of each.
type Cells<'d> = Vec<(usize, Cow<'d, [u8]>)>;

/// Writes documents as the rows of a CSV file.
pub struct TableWriter {
    options: ExportOptions,
    columns: Vec<Column>,
    paths: HashMap<String, Target>,
    /// Whether the columns are given rather than found.
    is_fixed: bool,
    /// Whether the documents are rows of SQL, in which NULL is an empty cell and empty text is `""`.
    is_sql: bool,
    needs_order: bool,
    header_bytes: usize,
    documents: u64,
    model: ValueModel,
}

impl TableWriter {
    /// A writer with the columns `paths`, or with all columns of the documents if `paths` is empty.
    pub fn new(paths: Vec<String>, options: ExportOptions, model: ValueModel) -> Self {
        let mut writer = TableWriter {
            options,
            columns: Vec::new(),
            paths: HashMap::new(),
            is_fixed: !paths.is_empty(),
            is_sql: false,
            needs_order: false,
            header_bytes: 0,
            documents: 0,
            model,
        };
        for path in paths {
            for (dot, _) in path.match_indices('.') {
                writer.paths.entry(path[..dot].to_owned()).or_insert(Target::Prefix);
            }
            if !matches!(writer.paths.get(&path), Some(Target::Column(_))) {
                writer.add_column(path);
            }
        }
        writer
    }

    /// Like [`TableWriter::new`], for the rows of an SQL statement.
    pub fn for_rows(columns: Vec<String>, raw: bool, model: ValueModel) -> Self {
        TableWriter { is_sql: true, ..TableWriter::new(columns, ExportOptions { typed: false, raw }, model) }
    }

    /// Whether the columns were given to [`TableWriter::new`].
    pub fn has_given_columns(&self) -> bool {
        self.is_fixed
    }

    /// The first pass: records the columns of a document.
    ///
    /// # Errors
    /// `too_large` or `bad_request` if the documents cannot be written without losing a value.
    pub fn observe(&mut self, document: &[u8]) -> Result<()> {
        self.documents += 1;
        let cells = self.cells(document)?;
        self.needs_order |= self.options.typed && !is_in_column_order(&cells);
        self.check_width()?;
        for (index, json) in cells {
            let column = &mut self.columns[index];
            if std::mem::replace(&mut column.latest_document, self.documents) == self.documents {
                return Err(Error::bad_request(format!(
                    "a document has two fields with the path {}, which one column cannot hold: use typed=true",
                    quote_truncated(&column.name)
                )));
            }
            column.observe(self.model.value(&json), self.options.typed);
        }
        Ok(())
    }

    /// Describes what a plain file does not preserve. The text is ASCII, so that it fits into an HTTP header.
    pub fn warning(&self) -> Option<String> {
        let list = |is_affected: &dyn Fn(&Column) -> bool| {
            let mut affected = self.columns.iter().filter(|column| is_affected(column));
            let names: Vec<String> =
                affected.by_ref().take(MAX_NAMED).map(|column| quote_truncated(&column.name)).collect();
            let more = affected.count();
            (!names.is_empty())
                .then(|| names.join(", ") + &if more > 0 { format!(" and {more} more") } else { String::new() })
        };
        let missing =
            list(&|column| self.documents > 0 && !column.has_value).map(|names| format!("no document has {names}"));
        let lossy =
            list(&|column| !self.options.typed && !column.survives_import(self.model, self.is_fixed)).map(|names| {
                format!("an import of this file would change the values or names of {names}; typed=true preserves them")
            });
        let warning = [missing, lossy].into_iter().flatten().collect::<Vec<_>>().join("; ");
        let ascii = |c: char| if c.is_ascii() { c.to_string() } else { c.escape_unicode().to_string() };
        (!warning.is_empty()).then(|| warning.chars().map(ascii).collect())
    }

    /// Appends the header to `out`.
    pub fn write_header(&self, out: &mut Vec<u8>) {
        let name = |column: &Column| {
            let name = self.escaped(Cow::Borrowed(column.name.as_str())).into_owned();
            if self.options.typed { format!("{name}:{}", column.kind.unwrap_or(Type::Json).name()) } else { name }
        };
        let names: Vec<String> =
            self.columns.iter().map(name).chain(self.needs_order.then(|| ORDER_COLUMN.to_owned())).collect();
        // Quotes keep a name from being mistaken for a byte order mark, for JSON, or for several names.
        let is_mistakable = |name: &str| name.starts_with(['\u{feff}', '{', '[']) || name.contains([';', '\t', '|']);
        write_record(names.iter().map(String::as_str), |_, name| is_mistakable(name), out);
    }

    /// The second pass: appends the row of a document to `out`.
    pub fn write_row(&mut self, document: &[u8], out: &mut Vec<u8>) -> Result<()> {
        let cells = self.cells(document)?;
        let mut row = vec![Cow::Borrowed(""); self.columns.len()];
        for (index, json) in &cells {
            let json = self.model.value(json);
            let is_json = self.options.typed && self.columns[*index].kind == Some(Type::Json);
            row[*index] = match json.kind() {
                Kind::String if !is_json => self.escaped(json.text()),
                Kind::Null if self.is_sql => Cow::Borrowed(""),
                _ if self.options.typed => String::from_utf8_lossy(json.bytes()),
                _ => plain_cell(json),
            };
        }
        if self.needs_order {
            let numbers = cells.iter().map(|(index, _)| (index + 1).to_string());
            let order = if is_in_column_order(&cells) { String::new() } else { numbers.collect::<Vec<_>>().join(" ") };
            row.push(Cow::Owned(order));
        }
        let is_empty_text = |column: usize, cell: &str| {
            self.is_sql && cell.is_empty() && cells.iter().any(|(index, json)| *index == column && **json == *b"\"\"")
        };
        write_record(row.iter().map(|cell| &**cell), is_empty_text, out);
        Ok(())
    }

    fn escaped<'t>(&self, text: Cow<'t, str>) -> Cow<'t, str> {
        if self.options.raw { text } else { spreadsheet::escape(text) }
    }

    fn add_column(&mut self, name: String) -> usize {
        self.header_bytes += name.len() + ":boolean".len();
        self.paths.insert(name.clone(), Target::Column(self.columns.len()));
        self.columns.push(Column { name, ..Column::default() });
        self.columns.len() - 1
    }

    fn check_width(&self) -> Result<()> {
        if self.columns.len() + usize::from(self.needs_order) <= MAX_COLUMNS && self.header_bytes <= MAX_HEADER_BYTES {
            return Ok(());
        }
        Err(Error::too_large(format!(
            "a CSV file has at most {MAX_COLUMNS} columns and {} MiB of column names, and the documents have more: choose \
             columns with fields=, or use format=ndjson",
            MAX_HEADER_BYTES >> 20
        )))
    }

    fn cells<'d>(&mut self, document: &'d [u8]) -> Result<Cells<'d>> {
        let (mut cells, mut path) = (Cells::new(), String::new());
        if !self.is_fixed {
            self.find_all(self.model.value(document), &mut path, false, &mut cells)?;
            return Ok(cells);
        }
        let mut found = Vec::new();
        self.find_given(self.model.value(document), &mut path, Route::default(), &mut found);
        found.sort_by_key(|(index, ..)| *index);
        for values in found.chunk_by(|a, b| a.0 == b.0) {
            cells.push(match values {
                [(index, json, false)] => (*index, Cow::Borrowed(json.bytes())),
                _ => {
                    let elements: Vec<&[u8]> = values.iter().map(|(_, json, _)| json.bytes()).collect();
                    (values[0].0, Cow::Owned([&b"["[..], &elements.join(&b',')[..], &b"]"[..]].concat()))
                }
            });
        }
        Ok(cells)
    }

    /// Collects every value of `object`, and adds the columns that are new. `path` is empty or ends with a dot.
    fn find_all<'d>(
        &mut self,
        object: Value<'d>,
        path: &mut String,
        is_dotted: bool,
        cells: &mut Cells<'d>,
    ) -> Result<()> {
        let start = path.len();
        for (name, member) in object.members() {
            path.truncate(start);
            path.push_str(&name);
            let is_dotted = is_dotted || name.contains('.');
            if !self.options.typed && member.kind() == Kind::Object && member != b"{}" {
                path.push('.');
                self.find_all(member, path, is_dotted, cells)?;
                continue;
            }
            let index = match self.paths.get(path.as_str()) {
                Some(Target::Column(index)) => *index,
                _ => {
                    let index = self.add_column(path.clone());
                    self.check_width()?;
                    let keeps_name =
                        if is_path(path) { !is_dotted } else { start == 0 && path.trim() == path.as_str() };
                    self.columns[index].is_lossy = !keeps_name;
                    index
                }
            };
            cells.push((index, Cow::Borrowed(member.bytes())));
        }
        Ok(())
    }

    /// Collects the values of the given columns below `container`, and for each whether its path crossed an array.
    fn find_given<'d>(
        &self,
        container: Value<'d>,
        path: &mut String,
        route: Route,
        found: &mut Vec<(usize, Value<'d>, bool)>,
    ) {
        let start = path.len();
        let visit = |name: &str, member: Value<'d>, path: &mut String, found: &mut Vec<(usize, Value<'d>, bool)>| {
            path.push_str(name);
            match self.paths.get(path.as_str()) {
                Some(Target::Column(index)) => found.push((*index, member, route.has_crossed_array)),
                Some(Target::Prefix) => {
                    path.push('.');
                    self.find_given(member, path, Route { is_element: false, ..route }, found);
                }
                None => {}
            }
            path.truncate(start);
        };
        for (name, member) in container.members() {
            // Directly below an array, a number is a position and not a name.
            if !(route.is_element && name.parse::<usize>().is_ok()) {
                visit(&name, member, path, found);
            }
        }
        for (position, element) in container.elements().enumerate() {
            visit(&position.to_string(), element, path, found);
            if element.kind() == Kind::Object {
                self.find_given(element, path, Route { has_crossed_array: true, is_element: true }, found);
            }
        }
    }
}

/// How a value was reached from the top of its document.
#[derive(Clone, Copy, Default)]
struct Route {
    has_crossed_array: bool,
    is_element: bool,
}

/// The text of a value other than a string in a plain file. ObjectIds, dates and numbers lose their Extended JSON wrapper.
fn plain_cell(json: Value<'_>) -> Cow<'_, str> {
    let unwrapped = json.wrapped_kind().and_then(|kind| match Typed::parse(json.bytes())? {
        Typed::ObjectId(id) => Some(id.to_string().into()),
        Typed::Date(ms) => Some(Moment::of_ms(ms)?.to_string().into()),
        _ => (kind == Kind::Number).then(|| String::from_utf8_lossy(number_text(json.bytes()))),
    });
    unwrapped.unwrap_or_else(|| String::from_utf8_lossy(json.bytes()))
}

fn is_in_column_order(cells: &[(usize, Cow<'_, [u8]>)]) -> bool {
    cells.is_sorted_by_key(|(index, _)| *index)
}

/// Appends a row with the quoting of RFC 4180. A row without cells is omitted.
fn write_record<'c>(
    cells: impl ExactSizeIterator<Item = &'c str>,
    needs_quotes: impl Fn(usize, &str) -> bool,
    out: &mut Vec<u8>,
) {
    let width = cells.len();
    for (index, cell) in cells.enumerate() {
        // A single empty cell without quotes would be an empty line.
        let is_special = cell.bytes().any(|byte| matches!(byte, b',' | b'"' | b'\r' | b'\n'));
        if is_special || needs_quotes(index, cell) || (width == 1 && cell.is_empty()) {
            out.push(b'"');
            out.extend_from_slice(cell.replace('"', "\"\"").as_bytes());
            out.push(b'"');
        } else {
            out.extend_from_slice(cell.as_bytes());
        }
        out.push(if index + 1 == width { b'\n' } else { b',' });
    }
}
