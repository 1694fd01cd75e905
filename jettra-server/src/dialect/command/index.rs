//! The specification of an index in `createIndexes`.

use super::arguments::{Argument, Arguments, Usage};
use crate::dialect::operation::Index;
use crate::document::index::EXTENDED_OPTIONS;
use crate::document::index::fault::IndexFault;
use crate::document::index::pattern::KeyPattern;
use crate::document::{Filter, ValueModel};
use crate::error::Result;

/// The options that [`parse_index`] reads in addition to [`EXTENDED_OPTIONS`].
pub const INDEX_OPTIONS: &[&str] =
    &["unique", "sparse", "name", "expireAfterSeconds", "partialFilterExpression", "prepareUnique"];

pub fn parse_index(fields: &dyn Arguments, keys: KeyPattern, model: ValueModel) -> Result<Index> {
    let mut options = Vec::new();
    for name in EXTENDED_OPTIONS {
        options.extend(fields.to_json(name, Usage::Query(model))?.map(|json| (*name, json)));
    }
    if let Some(is_in_background) = fields.flag("background")? {
        options.push(("background", is_in_background.to_string().into_bytes()));
    }
    if fields.is_set("prepareUnique")? {
        options.push(("prepareUnique", b"true".to_vec()));
    }
    if fields.flag("sparse")? == Some(false) {
        options.push(("listsSparse", b"true".to_vec()));
    }

    Ok(Index {
        keys,
        options,
        name: fields.string("name")?.map(String::from),
        is_unique: fields.is_set("unique")?,
        is_sparse: fields.is_set("sparse")?,
        filter: partial_filter(fields, model)?,
        expire_after_seconds: expiry(fields)?,
    })
}

fn partial_filter(fields: &dyn Arguments, model: ValueModel) -> Result<Option<Filter>> {
    const NAME: &str = "partialFilterExpression";
    let Some(json) = fields.to_json(NAME, Usage::Query(model))? else { return Ok(None) };
    Filter::parse_partial(&json, model).map(Some).map_err(|error| fields.locate(NAME, error))
}

/// Programs divide milliseconds by 1,000, and MongoDB drops the fraction.
fn expiry(fields: &dyn Arguments) -> Result<Option<u64>> {
    const NAME: &str = "expireAfterSeconds";
    if let Some(Argument::Fraction(Some(seconds @ 0..))) = fields.argument(NAME) {
        return Ok(Some(seconds as u64));
    }

    let seconds = fields.count(NAME).map_err(|error| error.with_fault_id(IndexFault::InvalidDefinition.id()))?;
    Ok(seconds.map(|seconds| seconds as u64))
}
