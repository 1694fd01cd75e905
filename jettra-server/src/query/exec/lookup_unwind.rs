//! `$lookup` followed by `$unwind` of its result. The matches of a document are joined and unwound in batches, so their
//! total size has no limit.

use std::sync::Arc;

use super::lookup::{Foreign, Remainder};
use super::row::{self, Row, Rows};
use super::unwind::unwound;
use crate::query::logical::Unwind;
use crate::query::memory::Reservation;

/// A batch ends with the match that reaches this size. Only matches that fit into one batch are cached.
const MAX_BATCH_BYTES: usize = 1 << 20;

pub(super) fn run(mut foreign: Foreign, unwind: Arc<Unwind>, mut input: Rows, memory: Reservation) -> Rows {
    let batch_bytes = MAX_BATCH_BYTES.min(memory.budget().max_required_bytes() / 16);
    let mut pairs = None::<Rows>;
    let mut unfinished = None::<(Row, Remainder)>;
    let mut index = 0;

    row::from_fn(move || {
        loop {
            if let Some(pair) = pairs.as_mut().and_then(Iterator::next) {
                index += 1;
                return pair.map(Some);
            }
            pairs = None;

            let (batch, parent) = match unfinished.take() {
                Some((parent, remainder)) => (foreign.join_more(parent.document(), remainder, batch_bytes)?, parent),
                None => {
                    let Some(parent) = input.next().transpose()? else { return Ok(None) };
                    index = 0;
                    (foreign.join(parent.document(), batch_bytes)?, parent)
                }
            };
            unfinished = batch.remainder.map(|remainder| (parent, remainder));
            pairs = Some(unwound(unwind.clone(), Row::Document(batch.document), index, memory.sibling())?);
        }
    })
}
