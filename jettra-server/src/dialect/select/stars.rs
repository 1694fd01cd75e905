//! Gives the fields of several `*` in one list the same names in every row.

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use super::fields::SAMPLE_DOCUMENTS;
use super::tree::{Block, Column, Output, Query, Source};
use crate::dialect::scalar::Scalar;
use crate::document::CollectionName;
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::logical::JoinedNames;
use crate::storage::Order;

/// The bytes of one collection that are read for its names.
const MAX_SAMPLE_BYTES: usize = 1 << 20;

/// An earlier source keeps the name of a field even in the rows that lack it. The first documents of each collection
/// therefore claim their names before any row does.
pub(super) fn name_fields(block: &mut Block, executor: &Executor) -> Result<()> {
    let Output::Columns(columns) = &mut block.output else { return Ok(()) };
    let stars: Vec<usize> = (0..columns.len()).filter(|n| matches!(columns[*n], Column::Members(_))).collect();
    let Some((_, earlier @ [_, ..])) = stars.split_last() else { return Ok(()) };

    let names = Arc::new(JoinedNames::new(block.star_reads.clone()));
    let is_column = |key: &str| columns.iter().any(|column| matches!(column, Column::Named(name, _) if name == key));
    for &position in earlier {
        let (Column::Members(Scalar::Whole(place)), None) = (&columns[position], &block.groups) else { continue };
        let Some(collection) = collection_of(&block.sources[*place]) else { continue };
        let Some(source) = executor.collections.for_estimates(collection.as_str()) else { continue };

        let mut bytes = 0;
        for found in source.documents(Unbounded, Unbounded, Order::Ascending).take(SAMPLE_DOCUMENTS) {
            let body = found?.body;
            for (field, _) in block.model.value(&body).members().filter(|(field, _)| !is_column(field)) {
                names.name(position, &field, is_column)?;
            }

            bytes += body.len();
            if bytes > MAX_SAMPLE_BYTES {
                break;
            }
        }
    }

    for column in columns {
        if let Column::Members(document) = column {
            *column = Column::Joined(document.clone(), names.clone());
        }
    }
    Ok(())
}

/// The collection whose documents are the rows of a source.
fn collection_of(source: &Source) -> Option<&CollectionName> {
    match source {
        Source::Stored(collection) => Some(collection),
        Source::Derived(table, _) => match &table.query {
            Query::Block(block) if matches!(block.output, Output::Document) => collection_of(block.sources.first()?),
            _ => None,
        },
        Source::Elements(_) | Source::WorkingTable(_) => None,
    }
}
