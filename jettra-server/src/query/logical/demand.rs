//! What the stages of a plan need from its scan.

use crate::document::path::Path;

/// Allows a scan to return stand-ins that it builds from an index. Whole documents satisfy every demand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Demand {
    Documents,
    /// Only the number of rows matters.
    Count,
    /// Only `_id` and one top-level field are read, or one of them. An index does not record the order of more fields.
    Fields {
        has_id: bool,
        field: Option<Box<str>>,
    },
    /// Only the first occurrence of each value at a path matters, with arrays taken element by element. The values are
    /// sorted afterwards.
    Values(Path),
    /// Only the first row for each combination of values at `paths` matters, and the number of rows if `is_counted`.
    /// Unless `needs_first`, nothing but those values is read.
    Groups {
        paths: Vec<Path>,
        needs_first: bool,
        is_counted: bool,
    },
    /// Any `size` random documents will do.
    Sample {
        size: usize,
    },
}
