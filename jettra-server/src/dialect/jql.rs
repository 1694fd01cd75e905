//! Parses the JQL statements that have no SQL equivalent: `INSERT INTO c DOC {…}` and `AGGREGATE IN c PIPELINE […]`.

use super::operation::Statement;
use super::parameters::Dollars;
use super::relaxed::{self, Dates, Position};
use super::text::Reader;
use crate::document::names::CollectionName;
use crate::document::value::Kind;
use crate::error::Result;
use crate::query::logical::Pipeline;

/// Parses `INSERT INTO c DOC {…}`. Returns `None` if the text has another form, such as SQL's `INSERT`.
pub(super) fn insert(reader: &mut Reader<'_>, now_ms: u64) -> Result<Option<Statement>> {
    if reader.keyword("INSERT").is_err() || reader.keyword("INTO").is_err() {
        return Ok(None);
    }
    let collection = collection(reader, "DOC");
    if reader.keyword("DOC").is_err() {
        return Ok(None);
    }
    let document =
        value_of(reader, Dates { position: Position::Document, now_ms }, Kind::Object, "a document in braces")?;
    Ok(Some(Statement::Insert { collection: collection?, documents: vec![document] }))
}

/// Parses `AGGREGATE IN c PIPELINE […]`.
pub(super) fn aggregate(reader: &mut Reader<'_>, now_ms: u64) -> Result<Statement> {
    reader.dollars = Dollars::Paths;
    reader.keyword("AGGREGATE")?;
    reader.keyword("IN")?;
    let collection = collection(reader, "PIPELINE")?;
    reader.keyword("PIPELINE")?;
    let pipeline =
        value_of(reader, Dates { position: Position::Query, now_ms }, Kind::Array, "a list of stages in brackets")?;
    Ok(Statement::aggregate(&collection, Pipeline::parse(&pipeline, reader.model)?))
}

/// Reads a collection name, which is either quoted or ends at the next space. `keyword` follows it.
fn collection(reader: &mut Reader<'_>, keyword: &str) -> Result<CollectionName> {
    let quote = reader.peek().filter(|c| matches!(c, '"' | '\'' | '`'));
    let place = reader.place();
    let name = match quote {
        Some(_) => reader.quoted()?,
        None => reader.name_before(keyword).to_owned(),
    };
    CollectionName::parse(&name).map_err(|error| place.named_in(error))
}

/// Reads the value that ends the statement. It must be of `kind`; `wanted` describes that kind in the error.
fn value_of(reader: &mut Reader<'_>, dates: Dates, kind: Kind, wanted: &str) -> Result<Vec<u8>> {
    reader.skip_blank();
    let place = reader.place();
    let json = relaxed::value(reader, dates)?;
    if reader.model.value(&json).kind() != kind {
        return Err(place.error(format!("expected {wanted}")));
    }
    reader.end()?;
    Ok(json)
}
