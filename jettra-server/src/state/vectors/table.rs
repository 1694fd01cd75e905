//! The cached vectors of one field. A change gives a new table, which shares the unchanged segments.

use std::sync::Arc;

use jettra_client::wire::Position;

use super::filter_keys::FilterRanges;
use super::rows::{RowId, RowMask, RowSet};
use super::segment::{Row, Segment, max_rows};
use crate::state::model::Stats;

/// The ids that a table describes. Within them, a document without a row has no usable vector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Extent {
    Empty,
    Through(String),
    All,
}

impl Extent {
    pub fn contains(&self, id: &str) -> bool {
        match self {
            Extent::Empty => false,
            Extent::Through(last) => id <= last.as_str(),
            Extent::All => true,
        }
    }
}

pub enum RowChange {
    Put(Row<'static>),
    Remove(String),
}

impl RowChange {
    pub fn id(&self) -> &str {
        match self {
            RowChange::Put(Row { id, .. }) | RowChange::Remove(id) => id,
        }
    }
}

/// Each id of the extent is in the state that it had at some moment from `synced` to `newest_rev`. The table is
/// therefore correct at any revision, except for the ids written between that revision and either end of this interval.
#[derive(Clone)]
pub struct VectorTable {
    pub(super) segments: Arc<[Arc<Segment>]>,
    pub(super) bytes: usize,
    /// The memory that the next segment needed when the table was truncated.
    pub(super) missing_bytes: usize,
    pub extent: Extent,
    pub(in crate::state) synced: Position,
    pub(in crate::state) newest_rev: u64,
    /// The statistics of the collection, if all rows are from one state of it.
    pub(in crate::state) stats: Option<Stats>,
    /// The number of earlier tables that were discarded because they could not be updated.
    pub(in crate::state) generation: u64,
}

impl VectorTable {
    pub(in crate::state) fn empty(generation: u64) -> VectorTable {
        VectorTable {
            segments: Arc::default(),
            bytes: 0,
            missing_bytes: 0,
            extent: Extent::Empty,
            synced: Position::after(0),
            newest_rev: 0,
            stats: None,
            generation,
        }
    }

    pub fn all_rows(&self) -> RowSet {
        RowSet(self.segments.iter().map(|segment| RowMask::first(segment.row_count())).collect())
    }

    /// The rows that may have a value of a filter field in `ranges`.
    pub fn rows_within(&self, ranges: &FilterRanges) -> RowSet {
        let rows = |segment: &Arc<Segment>| {
            let mut mask = RowMask::default();
            ranges.visit_rows(&segment.filter_keys, |row| mask.insert(row));
            mask
        };
        RowSet(self.segments.iter().map(rows).collect())
    }

    pub fn id(&self, id: RowId) -> String {
        self.segments[id.segment].id(id.row)
    }

    pub fn find(&self, id: &str) -> Option<RowId> {
        let segment = self.segments.partition_point(|segment| &*segment.last_id < id);
        Some(RowId { segment, row: self.segments.get(segment)?.find(id)? })
    }

    /// Applies changes that are in id order.
    pub(in crate::state) fn apply(&mut self, changes: Vec<RowChange>, dimensions: usize) {
        debug_assert!(changes.is_sorted_by(|a, b| a.id() < b.id()));
        if changes.is_empty() {
            return;
        }

        let capacity = max_rows(dimensions);
        let mut changes = changes.into_iter().peekable();
        let mut segments = Vec::with_capacity(self.segments.len() + 1);
        let mut rest = &self.segments[..];
        let mut rows = Vec::new();

        while let Some(change) = changes.peek() {
            // The last segment takes the ids after it.
            let unchanged = rest.partition_point(|segment| &*segment.last_id < change.id());
            let unchanged = unchanged.min(rest.len().saturating_sub(1));
            segments.extend_from_slice(&rest[..unchanged]);
            rest = &rest[unchanged..];

            // A segment that has become small is merged with its successor.
            while rows.len() <= capacity / 4
                && let Some(segment) = rest.split_off_first()
            {
                self.bytes -= segment.bytes();
                for row in segment.rows() {
                    let mut is_replaced = false;
                    while let Some(change) = changes.next_if(|change| change.id() <= row.id.as_str()) {
                        is_replaced = change.id() == row.id;
                        rows.extend(new_row(change));
                    }
                    if !is_replaced {
                        rows.push(row);
                    }
                }
            }
            if rest.is_empty() {
                rows.extend(changes.by_ref().filter_map(new_row));
            }

            // Equal parts leave room for inserts in each.
            let parts = rows.len().div_ceil(capacity);
            for part in 0..parts {
                let part = &rows[part * rows.len() / parts..(part + 1) * rows.len() / parts];
                let segment = Segment::new(part, dimensions);
                self.bytes += segment.bytes();
                segments.push(Arc::new(segment));
            }
            rows.clear();
        }

        segments.extend_from_slice(rest);
        self.segments = segments.into();
        debug_assert_eq!(self.bytes, self.segments.iter().map(|segment| segment.bytes()).sum::<usize>());
    }

    /// Removes the last segments until the table fits into `max_bytes`.
    pub(super) fn truncate(&mut self, max_bytes: usize) {
        if self.bytes <= max_bytes {
            return;
        }

        let mut kept = &self.segments[..];
        while self.bytes > max_bytes
            && let Some(last) = kept.split_off_last()
        {
            self.missing_bytes = last.bytes();
            self.bytes -= last.bytes();
        }
        self.extent = kept.last().map_or(Extent::Empty, |last| Extent::Through(last.last_id.to_string()));
        self.segments = kept.into();
    }
}

fn new_row<'a>(change: RowChange) -> Option<Row<'a>> {
    match change {
        RowChange::Put(row) => Some(row),
        RowChange::Remove(_) => None,
    }
}
