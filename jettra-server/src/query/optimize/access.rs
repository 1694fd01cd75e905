//! Access paths: the ways in which a scan can find its documents.

use std::ops::Bound;
use std::sync::Arc;

use super::range::Range;
use crate::document::filter::{Filter, Pattern};
use crate::document::index::PRIMARY;
use crate::document::index::key_conditions::KeyConditions;
use crate::document::index::special::Layout;
use crate::document::index::special::geo_key::RegionKeys;
use crate::document::sort::{Sort, SortPart};
use crate::document::value::key_parts::{self, KeyPart};
use crate::query::source::Index;
use crate::storage::Order;

/// Ids between two bounds.
pub type IdRange = (Bound<String>, Bound<String>);
/// Keys from one on and before another; `None` is the end of the index.
pub type KeyRange = (Vec<u8>, Option<Vec<u8>>);

/// The most ordered streams that are merged.
pub const MAX_MERGED: usize = 200;
pub const ALL_IDS: IdRange = (Bound::Unbounded, Bound::Unbounded);

#[derive(Debug, Clone)]
pub enum Access {
    /// The documents themselves. `order` is the direction in which they have the order of the query, if they do.
    /// For a query in insertion order, an ordered path over all ids reads them by position.
    Documents {
        ids: Arc<[IdRange]>,
        order: Option<Order>,
    },
    Index(Arc<IndexAccess>),
    /// One path for each branch of an `$or`.
    Union(Vec<Access>),
}

#[derive(Debug)]
pub struct IndexAccess {
    pub index: Index,
    /// The wanted values at the first paths of the index.
    pub bounds: Vec<Vec<Range>>,
    /// The number of those paths at which single values are wanted.
    pub equalities: usize,
    /// The keys within `bounds`, in ascending order.
    pub ranges: Vec<KeyRange>,
    /// Conditions that `ranges` do not express, and that a key can be tested for.
    pub key_filters: Vec<KeyFilter>,
    /// The conditions on the key of each branch of an `$or` in `residual`.
    pub alternatives: Option<KeyConditions>,
    /// The conditions that need the document. For a truncated key or a shape, the whole filter is evaluated instead.
    pub residual: Filter,
    pub order: Option<IndexOrder>,
    /// The bytes before the first value of each key: the partition and the path in a wildcard index.
    pub key_offset: usize,
}

/// A condition on the value at `position` of a key.
#[derive(Debug)]
pub struct KeyFilter {
    pub position: usize,
    pub test: KeyTest,
}

#[derive(Debug)]
pub enum KeyTest {
    /// In the encoding and order of the index.
    Within(Vec<Range>),
    Matches(Pattern),
    /// The point or the rectangle of a geospatial key.
    Inside(Box<RegionKeys>),
}

/// How an index gives the order of a query.
#[derive(Debug, PartialEq, Eq)]
pub struct IndexOrder {
    pub direction: Order,
    /// The positions of the paths that the order begins with. Earlier paths are constant within a stream.
    pub sorted: std::ops::Range<usize>,
    pub ties: Ties,
    /// The parts of the index that are merged: the constant prefix of each, and its ranges.
    pub streams: Vec<(Vec<u8>, Vec<KeyRange>)>,
}

/// The treatment of a run of entries that are equal at the sorted paths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ties {
    InOrder,
    /// The run is read in the other direction.
    Reversed,
    /// The run is sorted by the tiebreaker.
    SortIds(Order),
    SortDocuments,
}

/// How much of the query's order a path gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sortedness {
    Unsorted,
    /// Runs of any length remain to be sorted.
    Prefix,
    Sorted,
}

impl Access {
    /// A scan of the whole collection.
    pub fn all(sort: &Sort) -> Access {
        Access::Documents { ids: [ALL_IDS].into(), order: tiebreaker_order(sort) }
    }

    /// The direction in which it reads the whole collection by position, if it does.
    pub fn natural_direction(&self, sort: &Sort) -> Option<Order> {
        match self {
            Access::Documents { order, .. } if sort.uses_insertion && !self.is_narrowed() => *order,
            _ => None,
        }
    }

    /// The name of the index.
    pub fn name(&self) -> &str {
        self.as_index().map_or(PRIMARY, |access| &access.index.definition.name)
    }

    pub fn as_index(&self) -> Option<&Arc<IndexAccess>> {
        if let Access::Index(access) = self { Some(access) } else { None }
    }

    /// The branches of a union, or the path itself.
    pub fn branches(&self) -> &[Access] {
        if let Access::Union(branches) = self { branches } else { std::slice::from_ref(self) }
    }

    /// Whether it reads only a part of the collection.
    pub fn is_narrowed(&self) -> bool {
        match self {
            Access::Documents { ids, .. } => **ids != [ALL_IDS],
            Access::Index(access) => !access.bounds.is_empty(),
            Access::Union(_) => true,
        }
    }

    /// Whether keys alone decide which documents match.
    pub fn is_covered(&self) -> bool {
        self.branches().iter().all(|branch| branch.as_index().is_some_and(|access| access.residual.is_all()))
    }

    /// Whether each of its ranges has at most one document.
    pub fn is_unique(&self) -> bool {
        match self {
            Access::Documents { ids, .. } => ids.iter().all(|range| single_id(range).is_some()),
            Access::Index(access) => access.index.definition.unique && access.has_whole_keys(),
            Access::Union(_) => false,
        }
    }

    /// The number of paths at which it looks up single values.
    pub fn equalities(&self) -> usize {
        self.as_index().map_or(usize::from(self.is_unique()), |access| access.equalities)
    }

    pub fn sortedness(&self) -> Sortedness {
        match self {
            Access::Documents { order, .. } => order.map_or(Sortedness::Unsorted, |_| Sortedness::Sorted),
            Access::Index(access) => {
                access.order.as_ref().map_or(Sortedness::Unsorted, |order| order.ties.sortedness())
            }
            Access::Union(branches) if branches.iter().map(Access::streams).sum::<usize>() > MAX_MERGED => {
                Sortedness::Unsorted
            }
            Access::Union(branches) => branches.iter().map(Access::sortedness).min().unwrap_or(Sortedness::Sorted),
        }
    }

    /// The number of ordered streams of a path that is not a union.
    pub fn streams(&self) -> usize {
        self.as_index().and_then(|access| access.order.as_ref()).map_or(1, |order| order.streams.len())
    }

    /// Whether it returns its first documents before it has read all.
    pub fn is_ordered(&self) -> bool {
        self.sortedness() > Sortedness::Unsorted
    }
}

impl IndexAccess {
    pub fn keys(&self) -> &[SortPart] {
        &self.index.definition.keys
    }

    /// The value for the last of the first `paths` paths of a key; `None` if the key ends too early.
    pub fn key_part<'k>(&self, key: &'k [u8], paths: usize) -> Option<KeyPart<'k>> {
        let mut part =
            key_parts::last_of(key.get(self.key_offset..)?, &self.keys()[..paths], self.index.definition.model)?;
        part.prefix = &key[..self.key_offset + part.prefix.len()];
        Some(part)
    }

    /// Whether it comes from `special_path`.
    pub fn is_special(&self) -> bool {
        !matches!(self.index.definition.layout(), None | Some(Layout::Hashed(_)))
    }

    /// Whether each range is a single key.
    pub fn has_whole_keys(&self) -> bool {
        self.equalities == self.keys().len()
    }

    /// Whether exactly the matching documents have a key in the ranges.
    pub fn is_exact(&self) -> bool {
        self.residual.is_all() && self.key_filters.is_empty()
    }

    pub fn direction(&self) -> Order {
        self.order.as_ref().map_or(Order::Ascending, |order| order.direction)
    }
}

impl Ties {
    pub fn sortedness(self) -> Sortedness {
        if matches!(self, Ties::InOrder | Ties::Reversed) { Sortedness::Sorted } else { Sortedness::Prefix }
    }
}

/// The direction of a sort that `_id` alone decides.
pub fn id_order(sort: &Sort) -> Option<Order> {
    tiebreaker_order(sort).filter(|_| !sort.uses_insertion)
}

/// The direction of a sort that insertion alone decides.
pub fn position_order(sort: &Sort) -> Option<Order> {
    tiebreaker_order(sort).filter(|_| sort.uses_insertion)
}

/// The direction of a sort that its tiebreaker alone decides.
pub fn tiebreaker_order(sort: &Sort) -> Option<Order> {
    sort.parts.first().map_or(Some(Order::Ascending), |part| sort.is_id(part).then(|| direction(part.is_descending)))
}

pub fn direction(is_descending: bool) -> Order {
    if is_descending { Order::Descending } else { Order::Ascending }
}

pub fn single_id(range: &IdRange) -> Option<&String> {
    match range {
        (Bound::Included(id), Bound::Included(same)) if id == same => Some(id),
        _ => None,
    }
}
