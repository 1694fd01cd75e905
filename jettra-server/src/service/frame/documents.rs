//! The handle that reaches documents, and the two checks before it: the read barrier and the quarantine.
//!
//! `cluster::tasks::quarantine` keeps a collection out of use if its copy on this node differs from that of a majority.
//! That decision is a log entry, so its check follows the barrier.

use std::collections::HashMap;
use std::ops::Deref;

use bytes::Bytes;

use crate::cluster::{Cluster, Consistency, Reach};
use crate::document::{CollectionName, DatabaseName, DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::query::{Database, MemoryCollection, Pinned};
use crate::service::context::Context;
use crate::service::query::sources;
use crate::service::shared::{Service, internal};
use crate::state::{AsOf, Doc, Pin, State, Version, When};

/// The documents that an operation reads.
#[derive(Clone, Copy)]
pub enum Extent<'a> {
    /// One collection or view.
    Collection(&'a DatabaseName, &'a str),
    Collections(&'a DatabaseName, &'a [String]),
    Unknown,
    /// None that the quarantine concerns: they were checked with their snapshot, or this node's copy is itself the subject.
    Exempt,
}

/// The entries that this node must have applied before a read.
#[derive(Clone, Copy)]
pub enum Barrier<'a> {
    /// Those that the request's read options require.
    Requested,
    /// Only those of them that touch a footprint. The caller reads nothing else, and reports at least the barrier's index.
    Footprint(Reach<'a>),
    /// All acknowledged ones, whatever the read options say.
    Linearizable,
    /// None, because the read has a snapshot, a lease or a term that its commit confirms.
    Passed,
}

impl Barrier<'_> {
    /// Returns a log index that a read then reflects, or 0 if it has not waited.
    ///
    /// # Errors
    /// `bad_request`, `no_leader`, `unavailable` (too far behind), `timeout` (`min_index` not reached),
    /// `conflict` (the request was parsed in an outdated value model).
    pub(super) async fn wait(self, service: &Service, context: &Context) -> Result<u64> {
        let reach = match self {
            Barrier::Requested => None,
            Barrier::Footprint(reach) => Some(reach),
            Barrier::Linearizable => {
                return service
                    .cluster
                    .ready_to_read_within(&context.call, Consistency::Linearizable, None, None)
                    .await;
            }
            Barrier::Passed => return Ok(0),
        };
        let options = context.read_options.clone()?;
        let index = service
            .cluster
            .ready_to_read_within(&context.call, options.consistency(), options.min_index, reach)
            .await?;
        service.check_models(context)?;
        Ok(index)
    }
}

/// This node's state, once a frame has allowed the read of its documents. The methods that read them may block.
#[derive(Clone)]
pub struct Documents {
    state: State,
    /// The log index of the barrier, or 0 without one.
    pub index: u64,
}

impl Deref for Documents {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}

#[allow(clippy::disallowed_methods, reason = "this is the handle")]
impl Documents {
    /// # Errors
    /// `unavailable` if the extent is in quarantine, so that a client turns to another node.
    pub(super) fn open(cluster: &Cluster, extent: Extent<'_>, index: u64) -> Result<Documents> {
        let consensus = cluster.consensus()?;
        let state = consensus.state();
        if is_quarantined(&state, consensus.id(), extent) {
            return Err(Error::unavailable(
                "this node's copy of a collection differs from that of the majority: use another node, and see GET \
                 /api/cluster/doctor",
            ));
        }
        Ok(Documents { state, index })
    }

    pub fn get(&self, db: &DatabaseName, col: &CollectionName, id: &DocumentId) -> Result<Option<Doc>> {
        self.state.get(db, col, id).map_err(internal)
    }

    pub fn versions(&self, db: &DatabaseName, col: &CollectionName, id: &DocumentId) -> Result<Vec<Version>> {
        self.state.versions(db, col, id).map_err(internal)
    }

    pub fn version(
        &self,
        db: &DatabaseName,
        col: &CollectionName,
        id: &DocumentId,
        version: Version,
    ) -> Result<Option<Doc>> {
        self.state.version(db, col, id, version).map_err(internal)
    }

    pub fn as_of(&self, when: When) -> Result<AsOf> {
        self.state.as_of(when)
    }

    /// A database at one revision, for the query engine.
    pub fn database(&self, db: DatabaseName, pin: Pin, model: ValueModel) -> Database {
        Database::at(self.state.clone(), db, pin, model)
    }

    /// Like [`Self::database`], for one stored collection.
    pub fn source(&self, db: &DatabaseName, col: &str, pin: &Pin, model: ValueModel) -> Pinned {
        Pinned::new(self.state.collection_at(db, col, pin), model)
    }

    /// A copy of a small collection, in which `overlay` replaces documents by id.
    pub fn overlaid(
        &self,
        (db, col): (&DatabaseName, &CollectionName),
        overlay: &HashMap<String, Bytes>,
        pin: &Pin,
        model: ValueModel,
    ) -> Result<MemoryCollection> {
        let documents = self.state.scan(db, col, None, pin).map(|doc| {
            let doc = doc.map_err(internal)?;
            let id = doc.id.to_string();
            let body = overlay.get(&id).cloned().unwrap_or(doc.body);
            Ok((id, body))
        });
        Ok(MemoryCollection::new(documents.collect::<Result<Vec<_>>>()?, model))
    }
}

fn is_quarantined(state: &State, member: u64, extent: Extent<'_>) -> bool {
    let Some(quarantine) = state.quarantine_of(member) else { return false };
    let reads = match extent {
        Extent::Exempt => return false,
        Extent::Collection(db, _) | Extent::Collections(db, _) if db.is_system() => return false,
        Extent::Collection(db, name) => sources::resolve(&state.approximate_pin(), db, vec![name.to_owned()]),
        Extent::Collections(db, names) => sources::resolve(&state.approximate_pin(), db, names.to_vec()),
        Extent::Unknown => None,
    };
    reads.is_none_or(|reads| reads.uses_any(&quarantine))
}
