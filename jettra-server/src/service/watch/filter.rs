//! The filter of a change stream.

use jettra_client::wire::ErrorCode;

use crate::document::filter::ParseContext;
use crate::document::value::private_keys;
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
        private_keys::check(text.as_bytes())?;

        // The feed evaluates the filters of all watchers, outside the memory pool, so they have the smaller limits.
        let place = |model: ValueModel| ParseContext { has_text_ids: model.is_json(), ..ParseContext::root(model) };
        let parse = |other: ValueModel| match Filter::parse_in_context(text.as_bytes(), &place(other)) {
            Err(error) if other == model => Err(error),
            parsed => Ok(parsed.ok()),
        };
        Ok(WatchFilter { json: parse(ValueModel::Json)?, bson: parse(ValueModel::Bson)? })
    }

    /// Parses a filter that must be valid in at least one model.
    pub fn parse_in_either_model(text: &str) -> Result<WatchFilter> {
        WatchFilter::parse(text, ValueModel::Json).or_else(|_| WatchFilter::parse(text, ValueModel::Bson))
    }

    /// Whether a document matches. It does not if the filter is invalid in its model, or has no value for it.
    ///
    /// # Errors
    /// `too_large` if a work limit prevents the decision.
    pub fn matches(&self, document: &[u8], model: ValueModel) -> Result<bool> {
        let filter = if model.is_json() { &self.json } else { &self.bson };
        match filter.as_ref().map_or(Ok(false), |filter| filter.matches(document)) {
            Err(error) if error.code() != ErrorCode::TooLarge => Ok(false),
            result => result,
        }
    }
}
