//! Returns a list of collections or indexes in batches.

use tokio::sync::Mutex;

use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::listing_state::Listing;
use crate::mongo::request::{Reply, Request};

/// These cursors are outside the memory pool. Beyond either limit, the first batch has the whole list.
const MAX_LISTINGS: usize = 64;
const MAX_LISTING_BYTES: usize = 256 << 10;

pub fn open(request: &Request<'_>, namespace: String, rows: &[impl AsRef<[u8]>], model: ValueModel) -> Result<Reply> {
    let server = request.server;
    let size = request.fields.nested("cursor")?.coerced_count("batchSize")?.unwrap_or(usize::MAX);
    let bytes: usize = rows.iter().map(|row| row.as_ref().len()).sum();
    if rows.len() <= size || bytes > MAX_LISTING_BYTES || server.listings.count() >= MAX_LISTINGS {
        return Batch::whole(server, &namespace, rows, model);
    }

    let rows = rows.iter().map(|row| row.as_ref().to_vec()).collect();
    let mut listing = Listing { namespace: namespace.clone(), model, rows };
    let batch = fill(&mut listing, Batch::first(server), size)?;
    let random = &request.service.environment().random;
    batch.finish(&namespace, Some(server.listings.insert(&request.context, listing, random)?), b"{}")
}

pub fn more(request: &Request<'_>, id: i64, listing: &Mutex<Listing>, size: usize) -> Result<Reply> {
    let mut listing =
        listing.try_lock().map_err(|_| Error::busy(format!("cursor {id} is in use by another request")))?;
    let batch = fill(&mut listing, Batch::next(request.server), size);

    let stays_open = batch.is_ok() && !listing.rows.is_empty();
    if !stays_open {
        request.server.listings.remove(&request.context.principal, id);
    }
    batch?.finish(&listing.namespace, stays_open.then_some(id), b"{}")
}

fn fill(listing: &mut Listing, mut batch: Batch, size: usize) -> Result<Batch> {
    while batch.rows() < size
        && let Some(row) = listing.rows.front()
        && batch.add(row, listing.model)?
    {
        listing.rows.pop_front();
    }
    Ok(batch)
}
