//! mongosh text: `db.<collection>.<method>(…)` with cursor methods, `db.<method>(…)` and `rs.<method>(…)`.
//!
//! A method only names its arguments as a command does. [`super::command`] parses them, as it does for drivers.
//!
//! - `call`, `options`, `target`: the arguments and the collection of a call
//! - `methods`, `cursor`: the tables of methods; `unsupported`: the equivalents of other methods
//! - `reads`, `writes`, `indexes`, `collections`: methods that become operations
//! - `helpers`, `users`: methods that become database commands

mod call;
mod collections;
mod cursor;
mod helpers;
mod indexes;
mod methods;
mod options;
mod reads;
mod search_indexes;
mod target;
mod unsupported;
mod users;
mod writes;

use self::call::Call;
use self::cursor::Chain;
use self::methods::{COLLECTION_METHODS, DATABASE_METHODS, DatabaseMethod, REPLICA_SET_METHODS};
use self::target::Target;
use self::unsupported::look_up;
use super::action::{Action, Catalog};
use super::relaxed::no_javascript;
use super::text::Reader;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;

/// More parts than a valid collection name can have. A long statement could otherwise have millions.
const MAX_NAME_PARTS: usize = 512;

/// The rows of the reference page, for the methods of a collection, a cursor, `db` and `rs`.
#[cfg(test)]
pub(super) fn reference() -> [Vec<[String; 2]>; 4] {
    use crate::document::parsing::table::Entry;
    [
        COLLECTION_METHODS.iter().map(Entry::row).collect(),
        cursor::CURSOR_METHODS.iter().map(Entry::row).collect(),
        DATABASE_METHODS.iter().map(Entry::row).collect(),
        REPLICA_SET_METHODS.iter().map(Entry::row).collect(),
    ]
}

/// Parses one statement. `catalog` is that of its [`sibling`], if it has one.
///
/// # Errors
/// `bad_request` with `line` and `column`.
pub(super) fn parse(reader: &mut Reader<'_>, now_ms: u64, catalog: Catalog<'_>) -> Result<Action> {
    if reader.word() == "rs" {
        reader.expect('.')?;
        let call = next_call(reader, now_ms)?;
        return database_method(look_up(REPLICA_SET_METHODS, "rs.", &call)?, call, reader, now_ms, catalog);
    }

    sibling(reader)?;
    match first_call(reader, now_ms)? {
        (Some(collection), call) => collection_method(Target::new(collection, catalog), call, reader, now_ms),
        (None, call) => database_method(look_up(DATABASE_METHODS, "db.", &call)?, call, reader, now_ms, catalog),
    }
}

/// Reads any `.getSiblingDB("name")` after `db`, and returns the last name.
pub(super) fn sibling(reader: &mut Reader<'_>) -> Result<Option<DatabaseName>> {
    let mut database = None;
    while reader.take_call("getSiblingDB") {
        if !matches!(reader.peek(), Some('"' | '\'')) {
            return Err(reader.unexpected("a name in quotes"));
        }
        let place = reader.place();
        database = Some(DatabaseName::parse(&reader.quoted()?).map_err(|error| place.named_in(error))?);
        reader.expect(')')?;
    }
    Ok(database)
}

fn collection_method(mut target: Target<'_>, mut call: Call, reader: &mut Reader<'_>, now_ms: u64) -> Result<Action> {
    let mut chain = Chain::new(call.model);
    if call.method == "explain" {
        reader.expect('.')?;
        let explain = std::mem::replace(&mut call, next_call(reader, now_ms)?);
        chain.explain_before(explain, &call)?;
    }
    let method = look_up(COLLECTION_METHODS, "", &call)?;
    read_chain(&mut chain, &mut call, reader, now_ms)?;

    let action = method(&mut call, &mut target)?;
    call.end()?;
    reader.end()?;
    if target.needs_indexes { Ok(Action::NeedsIndexes(target.collection)) } else { chain.finish(action, &call) }
}

fn database_method(
    method: DatabaseMethod,
    mut call: Call,
    reader: &mut Reader<'_>,
    now_ms: u64,
    catalog: Catalog<'_>,
) -> Result<Action> {
    let mut chain = Chain::new(call.model);
    read_chain(&mut chain, &mut call, reader, now_ms)?;

    let action = method(&mut call, catalog)?;
    call.end()?;
    reader.end()?;
    chain.finish(action, &call)
}

/// Reads the cursor methods after a call, and passes their options to it.
fn read_chain(chain: &mut Chain, call: &mut Call, reader: &mut Reader<'_>, now_ms: u64) -> Result<()> {
    while reader.take('.') {
        chain.add(next_call(reader, now_ms)?, call)?;
    }
    call.chained.override_with(&mut chain.options);
    Ok(())
}

/// The call after a dot.
fn next_call(reader: &mut Reader<'_>, now_ms: u64) -> Result<Call> {
    reader.skip_blank();
    let place = reader.place();
    let name = reader.word();
    if !name.is_empty() && reader.peek().is_none_or(|next| matches!(next, '.' | ';')) {
        return Err(place.error(no_javascript(&format!("{name} without parentheses"))));
    }
    Call::read(reader, name, place, now_ms)
}

/// `.users.find(…)`, `["users"].find(…)` or `.getCollection("users").find(…)`: the collection, if any, and the call.
fn first_call(reader: &mut Reader<'_>, now_ms: u64) -> Result<(Option<CollectionName>, Call)> {
    let mut names: Vec<String> = Vec::new();
    let start = reader.place();
    loop {
        if names.len() > MAX_NAME_PARTS {
            return Err(start.error("the name of the collection is too long"));
        }

        if reader.take('[') {
            match reader.peek() {
                Some('"' | '\'') => names.push(reader.quoted()?),
                _ => return Err(reader.unexpected("a name in quotes")),
            }
            reader.expect(']')?;
            continue;
        }
        reader.expect('.')?;
        reader.skip_blank();
        let place = reader.place();
        let name = reader.word();
        if name.is_empty() {
            return Err(reader.unexpected("a name"));
        }
        if reader.peek() != Some('(') {
            names.push(name.to_owned());
            continue;
        }
        let mut call = Call::read(reader, name, place, now_ms)?;
        if names.is_empty() && name == "getCollection" {
            names.push(call.text("a name")?.1);
            call.end()?;
            continue;
        }
        if names.is_empty() {
            return Ok((None, call));
        }
        let collection = CollectionName::parse(&names.join(".")).map_err(|error| start.named_in(error))?;
        return Ok((Some(collection), call));
    }
}
