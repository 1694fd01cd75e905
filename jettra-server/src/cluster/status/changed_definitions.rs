//! The stored views and validators whose meaning differs between releases, for the doctor and an upgrade's dry run.

use jettra_client::wire::ChangedDefinition;

use crate::document::names::quote_truncated;
use crate::document::options::CollectionOptions;
use crate::error::{Error, Result};
use crate::state::State;
use crate::sys::environment::Blocking;

/// The definitions in one report. Further ones appear as these are rewritten.
const MAX_DEFINITIONS: usize = 1_000;

/// Searches this node's catalog. A view does not record the release that created it, so new ones are named too.
pub async fn find(state: &State, blocking: &Blocking) -> Result<Vec<ChangedDefinition>> {
    let state = state.clone();
    let search = blocking.spawn(move || {
        let all = state.all_collection_options();
        let changed = all.iter().filter_map(|(db, col, options)| describe(format!("{db}/{col}"), options));
        changed.take(MAX_DEFINITIONS).collect::<Vec<_>>()
    });
    search.await.map_err(|error| Error::internal(error.to_string()))
}

fn describe(collection: String, options: &CollectionOptions) -> Option<ChangedDefinition> {
    let path = quote_truncated(&options.changed_path()?);
    let subject = if options.view.is_some() { "the view" } else { "the validator of" };

    let meaning = if options.view.is_some() || options.validator_level().is_some() {
        "a field name; release 0.3.0 read it as a position in an array".to_owned()
    } else {
        "a position in an array; setting the validator again makes it a field name".to_owned()
    };

    let what = format!("{subject} {collection} has the path {path}, in which a number is {meaning}");
    let next = "rewrite each such path with collMod: use $arrayElemAt for a position, or $getField for a field";
    Some(ChangedDefinition::new(collection, what, next.to_owned()))
}
