//! The filter of a change stream.

use crate::document::{Filter, ValueModel};
use crate::error::Result;

/// A filter in both value models. A stream follows a database's name, and a database of the other model may take that name.
pub(super) struct WatchFilter {
    json: Option<Filter>,
    bson: Option<Filter>,
}

impl WatchFilter {
    /// Parses a filter that must be valid in `model`.
    pub fn parse(text: &str, model: ValueModel) -> Result<WatchFilter> {
        let parse = |other: ValueModel| match Filter::parse(text.as_bytes(), other) {
            Err(error) if other == model => Err(error),
            parsed => Ok(parsed.ok()),
        };
        Ok(WatchFilter { json: parse(ValueModel::Json)?, bson: parse(ValueModel::Bson)? })
    }

    /// Whether a document matches. None does if the filter is invalid in its model.
    pub fn matches(&self, document: &[u8], model: ValueModel) -> bool {
        let filter = if model.is_json() { &self.json } else { &self.bson };
        filter.as_ref().is_some_and(|filter| filter.matches(document).unwrap_or(false))
    }
}
