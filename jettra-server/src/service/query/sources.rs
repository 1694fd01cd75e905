//! The collections that a query reads, so that it need not wait for writes to others.

use std::collections::BTreeSet;

use crate::dialect::Operation;
use crate::document::DatabaseName;
use crate::planted::inject;
use crate::query::logical::Pipeline;
use crate::service::budgets::parsing::ParseCost;
use crate::state::{Pin, ReadFootprint};

/// A query on more collections and views waits for all entries.
const MAX_SOURCES: usize = 64;

/// The collections and views that an operation names; `None` unless it reads only their documents.
pub fn named_by(operation: &Operation<'_>) -> Option<Vec<String>> {
    match operation {
        Operation::Find(find) => Some(vec![find.scan.collection.to_string()]),
        Operation::Count(scan) | Operation::Distinct { scan, .. } => Some(vec![scan.collection.to_string()]),
        Operation::Aggregate { scan, pipeline } => pipeline.sources(&scan.collection),
        Operation::Select(select) => Some(select.sources()),
        _ => None,
    }
}

/// The read set of a query on `names`, with views resolved at the revision `at`.
pub fn resolve(at: &Pin, db: &DatabaseName, mut names: Vec<String>) -> Option<ReadFootprint> {
    let mut resolved = BTreeSet::new();
    while let Some(name) = names.pop() {
        let options = at.collection_options(db, &name);
        inject!(ReadPastView, options = None);
        if resolved.insert(name)
            && let Some(options) = options
            && let Some(view) = &options.view
        {
            // This runs on an async thread and outside the memory budget of requests.
            if !ParseCost::of_json([&view.pipeline]).is_small() {
                return None;
            }
            let pipeline = Pipeline::parse_view(&view.pipeline, options.model, view.semantics).ok()?;
            names.extend(pipeline.sources(view.source.as_str())?);
        }

        if resolved.len() > MAX_SOURCES {
            return None;
        }
    }
    ReadFootprint::of_collections(at, db, resolved)
}
