//! Parsers for SQL, JQL and mongosh text, which all produce a [`Statement`].
//!
//! - `sql`: SQL, and JQL's `FIND`, translated from the syntax tree of `sqlparser`
//! - `jql`: the rest of JQL; `mongo`: shell text, with its `relaxed` JSON; `text`: their shared reader and positions;
//!   `parameters`: the values of `?` placeholders
//! - `command`: the arguments of MongoDB's commands, for shell text and for drivers
//! - `action`, `operation`, `change`, `insert`: what they all become
//! - `checks`: rejects SQL that the data contradicts
//! - `select`: turns a `SELECT` into a plan, `scalar`: its expressions; `data_type`: their types
//!
//! The module has no side effects: a statement reads through the query engine, and the caller executes its writes.
//! Unsupported syntax is never ignored; it is rejected with an error that names it.

mod action;
mod change;
pub mod checks;
pub mod command;
mod data_type;
mod insert;
mod jql;
mod mongo;
mod operation;
mod parameters;
mod relaxed;
mod scalar;
mod select;
mod sql;
#[cfg(test)]
mod tests;
mod text;

use serde_json::value::RawValue;

pub use action::{Action, Catalog, DatabaseCommand, Environment, Parsed, Settings};
pub use change::Change;
pub use data_type::ResultColumn;
pub use insert::InsertSelect;
pub use operation::{
    BulkOperation, BulkOperations, CollectionChange, Condition, Find, Index, IndexChoice, Modification, Operation,
    ParseCost, Returning, Statement,
};
pub use relaxed::literal;
pub use scalar::ConstantBudget;
pub use select::Select;

use crate::document::{DatabaseName, Value, ValueModel, json};
use crate::error::{Error, Result};
use checks::Checks;
use parameters::Dollars;
use sql::Grammar;
use text::{Reader, SourcePosition};

/// The size limit of SQL and JQL statements. A mongosh call has its documents and filters in its text, so only the limit of
/// its request applies.
const MAX_SQL_BYTES: usize = 64 << 10;
/// The most parameters that an SQL statement can use: each takes a character and a separator.
pub const MAX_PARAMETERS: usize = MAX_SQL_BYTES / 2;

/// What begins legal SQL that is not supported, and what to do instead.
const UNSUPPORTED: [(&str, &str); 11] = [
    ("ALTER", "documents of a collection may have any fields"),
    ("TRUNCATE", "use DELETE FROM c WHERE TRUE"),
    ("MERGE", "use db.c.updateOne(…, …, {upsert: true})"),
    ("BEGIN", "use POST /api/tx/begin"),
    ("START", "use POST /api/tx/begin"),
    ("COMMIT", "use POST /api/tx/commit"),
    ("ROLLBACK", "use POST /api/tx/rollback"),
    ("GRANT", "use POST /api/users"),
    ("REVOKE", "use PUT /api/users"),
    ("SHOW", "use GET /api/dbs, /api/dbs/{db}/cols or /api/index"),
    ("CALL", "there are no stored procedures"),
];

/// A result for a text that may contain typed values.
#[derive(Debug)]
pub struct Converted<T> {
    pub value: T,
    /// Whether the text has an ObjectId, a UUID or a date that a `json` database stores as a string.
    pub loses_types: bool,
}

/// [`parse_in`] without a catalog, for a statement that is an operation.
#[cfg(any(test, feature = "fuzzing"))]
pub fn parse(text: &str, parameters: &[Box<RawValue>], now_ms: u64, model: ValueModel) -> Result<Statement> {
    let environment = Environment { now_ms, model };
    match parse_in(text, parameters, environment, Catalog::default())?.value {
        Action::Operation(statement, _) => Ok(*statement),
        _ => Err(SourcePosition::START.error("the statement needs a node")),
    }
}

/// The database that a statement selects with `db.getSiblingDB()`. The statement must be parsed for that database.
///
/// # Errors
/// `bad_request` or `invalid_name`, with `line` and `column`.
pub fn sibling_database(text: &str) -> Result<Option<DatabaseName>> {
    let mut reader = Reader::new(text, &[], ValueModel::Json);
    if reader.word().eq_ignore_ascii_case("db") { mongo::sibling(&mut reader) } else { Ok(None) }
}

/// Parses a statement, whose first words determine its language. `parameters` are the values of `?`, or of `$1`, `$2`, …
///
/// # Errors
/// `bad_request` with `line` and `column`, `too_large` for SQL or JQL beyond 64 KiB, `invalid_name` for a collection's name.
pub fn parse_in(
    text: &str,
    parameters: &[Box<RawValue>],
    environment: Environment,
    catalog: Catalog<'_>,
) -> Result<Parsed> {
    let mut parsed = parse_in_model(text, parameters, environment, catalog)?;
    if let Action::Command(command) = &mut parsed.value
        && environment.model.is_json()
    {
        // A command converts its typed values itself, as it does for a driver.
        let environment = Environment { model: ValueModel::Bson, ..environment };
        let Action::Command(typed) = parse_in_model(text, parameters, environment, catalog)?.value else {
            return Err(Error::internal("the kind of a statement depends on the value model"));
        };
        command.json = typed.json;
    }
    Ok(parsed)
}

fn parse_in_model(
    text: &str,
    parameters: &[Box<RawValue>],
    environment: Environment,
    catalog: Catalog<'_>,
) -> Result<Parsed> {
    let Environment { now_ms, model, .. } = environment;
    let mut reader = Reader::new(text, &[], model);
    reader.skip_blank();
    let start = reader.place();
    let word = reader.word();
    let first = word.to_ascii_uppercase();

    let is_mongosh = (first == "DB" || word == "rs") && matches!(reader.peek(), Some('.' | '['));
    if !is_mongosh && text.len() > MAX_SQL_BYTES {
        return Err(Error::too_large(format!("the command has {} bytes; the limit is {MAX_SQL_BYTES}", text.len())));
    }
    let parameters =
        parameters.iter().enumerate().map(|(n, json)| parameter(n + 1, json, model)).collect::<Result<Vec<_>>>()?;

    let mut mongosh = Reader::new(text, &parameters, model);
    if is_mongosh {
        let action = mongo::parse(&mut mongosh, now_ms, catalog)?;
        return Ok(converted(action, &mongosh));
    }

    let parse_sql = |way| sql::parse(text, &parameters, way, environment, catalog);
    let statement = match &*first {
        "AGGREGATE" => jql::aggregate(&mut mongosh, now_ms),
        "FIND" => return parse_sql(Grammar::Find),
        "INSERT" => match jql::insert(&mut mongosh, now_ms)? {
            Some(statement) => Ok(statement),
            None => return parse_sql(Grammar::Sql),
        },
        "" if is_bracketed_query(text) => return parse_sql(Grammar::Sql),
        "SELECT" | "WITH" | "VALUES" | "REPLACE" | "UPDATE" | "DELETE" | "EXPLAIN" => return parse_sql(Grammar::Sql),
        "CREATE" | "DROP" => match &*reader.word().to_ascii_uppercase() {
            "INDEX" | "UNIQUE" => return parse_sql(Grammar::Sql),
            what => Err(start.error(match &*first {
                "CREATE" => format!("CREATE {what} is not supported; a collection is created by its first document"),
                _ => format!("DROP {what} is not supported; use db.c.drop() for a collection"),
            })),
        },
        _ if jettra_client::syntax::is_script(text) => Err(start.error(relaxed::no_javascript("this text"))),
        first => Err(not_a_command(start, first)),
    }?;

    Ok(converted(statement.into(), &mongosh))
}

/// Whether a text begins like `(SELECT …) UNION …`.
fn is_bracketed_query(text: &str) -> bool {
    let Ok(text) = text::without_comments(text) else { return false };
    let inside = text.trim_start_matches(|c: char| c == '(' || c.is_whitespace());
    let word = Reader::new(inside, &[], ValueModel::Json).word().to_ascii_uppercase();
    matches!(&*word, "SELECT" | "WITH" | "VALUES")
}

fn converted(action: Action, reader: &Reader<'_>) -> Parsed {
    let stores_types =
        matches!(&action, Action::Operation(statement, _) if statement.writes() && reader.conversions.are_in_data());
    Parsed { value: action, loses_types: reader.model.is_json() && stores_types, checks: Checks::default() }
}

/// Converts one value in mongosh text to JSON: a filter or a pipeline if `is_query`, and otherwise data to store.
///
/// # Errors
/// `bad_request` with `line` and `column`.
pub fn parse_value(text: &str, is_query: bool, now_ms: u64, model: ValueModel) -> Result<Converted<Vec<u8>>> {
    let mut reader = Reader::new(text, &[], model);
    // The result may become a stored definition.
    reader.binds_now = false;
    if is_query {
        reader.dollars = if reader.peek() == Some('[') { Dollars::Paths } else { Dollars::Operators };
    }
    let position = if is_query { relaxed::Position::Query } else { relaxed::Position::Document };
    let json = relaxed::value(&mut reader, relaxed::Dates { position, now_ms })?;
    reader.end()?;

    let is_output = |stage: Value<'_>| stage.member("$out").or(stage.member("$merge")).is_some();
    let is_stored = !is_query || (json.starts_with(b"[") && model.value(&json).elements().any(is_output));
    Ok(Converted { value: json, loses_types: model.is_json() && is_stored && reader.conversions.are_in_data() })
}

fn parameter(number: usize, json: &RawValue, model: ValueModel) -> Result<Vec<u8>> {
    let checked = json::compact(json.get().as_bytes(), model).map(|json| json.into_owned());
    checked.map_err(|error| Error::bad_request(format!("parameter {number} is not JSON: {error}")))
}

fn not_a_command(start: SourcePosition, first: &str) -> Error {
    match UNSUPPORTED.iter().find(|(name, _)| *name == first) {
        Some((name, instead)) => start.error(format!("{name} is not supported; {instead}")),
        None => start.error(
            "a command begins with SELECT, INSERT, REPLACE, UPDATE, DELETE, CREATE INDEX, DROP INDEX or EXPLAIN (SQL), \
             FIND or AGGREGATE (JQL), or db. (Mongo)",
        ),
    }
}
