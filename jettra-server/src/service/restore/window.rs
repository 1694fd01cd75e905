//! Restores from the recovery window. It supplies the records that a backup of that moment would have contained.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use super::catalog::SourceCatalog;
use super::target::Target;
use super::{RestoreOptions, Restored};
use crate::cluster::Call;
use crate::document::IdentifiedDocument;
use crate::error::{Error, Result};
use crate::service::frame::Writing;
use crate::service::shared::Service;
use crate::state::{AsOf, Saved};

/// Restores from the database that `catalog`, the catalog of `past`, calls `from`. Blocks.
pub(in crate::service) fn from_window(
    service: &Arc<Service>,
    writing: Writing,
    call: &Call,
    (past, catalog): (&AsOf, Vec<Saved>),
    from: &str,
    options: &RestoreOptions,
    is_cancelled: Arc<AtomicBool>,
) -> Result<Restored> {
    let mut source = SourceCatalog::default();
    catalog.into_iter().for_each(|saved| source.take(saved, from));
    if let Some((col, _)) = options.collection.as_ref().filter(|(col, _)| !source.has_collection(col.as_str())) {
        return Err(Error::not_found(format!("at: {from} had no collection {col} at that point")));
    }
    source.check_obstacles(options, |id| past.obstacle(id))?;

    let mut target = source.begin(service, writing, call, options, from, is_cancelled)?;
    if let Err(error) = copy(past, &source, &mut target) {
        target.give_up();
        return Err(error);
    }
    let erased = source.copied_names(|id| past.has_later_erasure(id));
    source.warn_of_erased(&erased);
    let mut restored = source.finish(target)?;

    if source.database_id().is_some_and(|id| past.current_database_name(id).is_none()) {
        let state = service.cluster.state()?;
        source.report_access(&state, options, &mut restored);
    }
    Ok(restored)
}

fn copy(past: &AsOf, source: &SourceCatalog, target: &mut Target) -> Result<()> {
    for (id, col) in &source.copied {
        for document in past.documents(*id)? {
            let document = document?;
            let inserted = document.position;
            target.save_in_order(col, inserted, IdentifiedDocument { id: document.id, json: document.body })?;
        }
    }
    Ok(())
}
