//! The insertion order of a capped collection at a pinned revision.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::collection::CollectionView;
use crate::state::model::Halt;
use crate::state::model::catalog::options::{Usage, id_prefix, position_in, position_key};
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

/// The documents of a capped collection by position. Positions ascend, but have gaps.
pub struct CappedOrder {
    view: Arc<CollectionView>,
    /// Identifies the collection, whatever its name.
    pub id: CollectionId,
}

impl CollectionView {
    /// The insertion order, if the collection is capped.
    pub fn capped_order(self: &Arc<Self>) -> Option<CappedOrder> {
        Some(CappedOrder { id: self.stored_options()?.capped_order()?, view: self.clone() })
    }
}

impl CappedOrder {
    /// The positions after the last eviction, up to that of the next insert.
    pub fn retained(&self) -> Result<Range<u64>, Halt> {
        let usage = self.first(Usage::PREFIX)?.map(|key| Usage::of_key(&key)).transpose()?.unwrap_or_default();
        Ok(usage.evicted + 1..usage.writes + 1)
    }

    pub fn position(&self, id: &str) -> Result<Option<u64>, Halt> {
        self.first(&id_prefix(id))?.map(|key| position_in(&key)).transpose()
    }

    /// The positions in a range that have a document, with its id.
    pub fn ids(&self, range: Range<u64>, order: Order) -> impl Iterator<Item = Result<(u64, String), Halt>> + use<> {
        let (from, to) = (position_key(range.start), position_key(range.end.max(range.start)));
        self.view
            .entries(self.id, &from, Some(&to), order)
            .map(|entry| entry.and_then(|(key, id)| Ok((position_in(&key)?, id))))
    }

    fn first(&self, prefix: &[u8]) -> Result<Option<Bytes>, Halt> {
        self.view.first_key(self.id, prefix, &keys::after_prefix(prefix).unwrap_or_default())
    }
}
