//! The state of a cursor of `listCollections` or `listIndexes` between commands.

use std::collections::VecDeque;

use crate::document::ValueModel;

pub struct Listing {
    pub namespace: String,
    pub model: ValueModel,
    /// The rows that have not been returned, as JSON.
    pub rows: VecDeque<Vec<u8>>,
}
