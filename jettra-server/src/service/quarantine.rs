//! Keeps a collection out of use if its copy on this node differs from that of a majority.
//!
//! `cluster::tasks::quarantine` decides that. Each check belongs after the read barrier, because the decision is a log entry.
//! All errors are `unavailable`, so that a client turns to another node.

use super::context::Context;
use super::query::sources;
use super::shared::Service;
use crate::cluster::Consistency;
use crate::document::DatabaseName;
use crate::error::{Error, Result};

/// The data that an operation reads.
#[derive(Clone, Copy)]
pub(super) enum Extent<'a> {
    /// One collection or view.
    Collection(&'a DatabaseName, &'a str),
    Collections(&'a DatabaseName, &'a [String]),
    Unknown,
}

impl Service {
    /// Checks a read. A local one promises no agreement with other nodes, and shows an operator the difference.
    pub(super) fn check_quarantine(&self, context: &Context, extent: Extent<'_>) -> Result<()> {
        self.check_sound(extent).or_else(|error| match context.read_options.clone()?.consistency() {
            Consistency::Local { .. } => Ok(()),
            _ => Err(error),
        })
    }

    /// Checks the source of a write.
    pub(super) fn check_sound(&self, extent: Extent<'_>) -> Result<()> {
        let consensus = self.cluster.consensus()?;
        let state = consensus.state();
        let Some(quarantine) = state.quarantine_of(consensus.id()) else { return Ok(()) };

        let reads = match extent {
            Extent::Collection(db, _) | Extent::Collections(db, _) if db.is_system() => return Ok(()),
            Extent::Collection(db, name) => sources::resolve(&state.approximate_pin(), db, vec![name.to_owned()]),
            Extent::Collections(db, names) => sources::resolve(&state.approximate_pin(), db, names.to_vec()),
            Extent::Unknown => None,
        };
        if reads.is_some_and(|reads| !reads.uses_any(&quarantine)) {
            return Ok(());
        }
        Err(Error::unavailable(
            "this node's copy of a collection differs from that of the majority: use another node, and see GET \
             /api/cluster/doctor",
        ))
    }
}
