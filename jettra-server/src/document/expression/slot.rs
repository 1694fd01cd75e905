//! The storage for values that a loop computes once.

use std::cell::{Cell, OnceCell};
use std::ops::Range;

use crate::document::Value;

/// The value of an invariant during one run of its loop.
#[derive(Debug, Default)]
pub(super) struct Slot {
    pub value: OnceCell<Option<Stored>>,
    /// For an array, the offset of each element, and then its length.
    pub offsets: OnceCell<Vec<u32>>,
    /// The indexes of the elements, in the order of their values.
    pub sorted: OnceCell<Vec<u32>>,
    pub searches: Cell<usize>,
}

#[derive(Debug)]
pub(super) enum Stored {
    InDocument(Range<usize>),
    Owned(Vec<u8>),
}

impl Slot {
    pub fn bytes<'a>(&'a self, document: Value<'a>) -> Option<&'a [u8]> {
        Some(match self.value.get()?.as_ref()? {
            Stored::InDocument(range) => &document.bytes()[range.clone()],
            Stored::Owned(bytes) => bytes,
        })
    }
}
