//! The kinds of metadata that a query can request.

/// An operand of `$meta`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meta {
    TextScore,
    Distance,
    Point,
    VectorScore,
    IndexKey,
    /// The rank that `$sample` drew.
    Random,
}

/// The metadata that a query reads. Index keys and random ranks are attached only on demand.
#[derive(Debug, Clone, Copy, Default)]
pub struct MetaSet(u8);

impl MetaSet {
    pub fn add(&mut self, meta: Meta) {
        self.0 |= 1 << meta as u8;
    }

    pub fn has(self, meta: Meta) -> bool {
        self.0 & (1 << meta as u8) != 0
    }
}
