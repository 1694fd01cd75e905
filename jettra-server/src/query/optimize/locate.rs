//! Plans the search of a single-document update that `apply` evaluates.

use std::ops::Bound;

use bytes::Bytes;

use super::access::{self, Access};
use crate::document::{Filter, Sort, ValueModel};
use crate::error::Result;
use crate::query::source::{Entry, Found, Index, Items, Source};
use crate::state;
use crate::storage::Order;
use crate::sys::random::to_hex;

/// Ranges that one command may name.
const MAX_RANGES: usize = 64;

/// The definitions of a collection's indexes, which are all that the planner reads.
struct Definitions {
    indexes: Vec<Index>,
    model: ValueModel,
}

impl Source for Definitions {
    fn model(&self) -> ValueModel {
        self.model
    }

    fn indexes(&self) -> &[Index] {
        &self.indexes
    }

    fn count(&self) -> u64 {
        0
    }

    fn document(&self, _: &str) -> Result<Option<Bytes>> {
        Ok(None)
    }

    fn documents(&self, _: Bound<&str>, _: Bound<&str>, _: Order) -> Items<Found> {
        Box::new(std::iter::empty())
    }

    fn entries(&self, _: u64, _: &[u8], _: Option<&[u8]>, _: Order) -> Items<Entry> {
        Box::new(std::iter::empty())
    }
}

/// Where the first document that passes `filter` in the order of `sort` is, or any such document if there is no `sort`.
/// `None` if finding it needs a scan of the collection or a sort.
pub fn locate<'a>(
    indexes: impl Iterator<Item = &'a state::Index>,
    filter: &Filter,
    sort: Option<&Sort>,
) -> Option<state::Access> {
    let indexes = Definitions { indexes: indexes.map(Index::from).collect(), model: filter.model() };
    let plan = access::plan(&indexes, filter, sort.unwrap_or(&Sort::by_id(filter.model())), true, None).ok()?;
    match plan.access {
        Access::Documents { ids, .. } => match &ids[..] {
            [(Bound::Included(id), Bound::Included(same))] if id == same => Some(state::Access::Id(id.clone())),
            _ => None,
        },
        Access::Index(access) if (plan.is_in_order || sort.is_none()) && access.ranges.len() <= MAX_RANGES => {
            Some(state::Access::Index {
                index: access.index.id,
                ranges: access.ranges.iter().map(|(from, to)| (to_hex(from), to.as_deref().map(to_hex))).collect(),
                is_descending: access.order == Order::Descending,
                is_multikey: access.index.is_multikey,
            })
        }
        Access::Index(_) | Access::Union(_) => None,
    }
}
