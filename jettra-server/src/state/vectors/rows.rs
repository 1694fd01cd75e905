//! Sets of the rows of a table, as bitmaps.

/// The rows of the largest segment.
pub const MAX_ROWS: usize = 256;

/// The place of a row in one table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowId {
    pub(super) segment: usize,
    pub(super) row: usize,
}

/// A set of the rows of one segment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RowMask([u64; MAX_ROWS / 64]);

impl RowMask {
    pub fn first(count: usize) -> RowMask {
        RowMask(std::array::from_fn(|word| !u64::MAX.unbounded_shl(count.saturating_sub(64 * word) as u32)))
    }

    #[inline(always)]
    pub fn contains(&self, row: usize) -> bool {
        self.0[row / 64] & (1 << (row % 64)) != 0
    }

    pub fn insert(&mut self, row: usize) {
        self.0[row / 64] |= 1 << (row % 64);
    }
}

/// A set of the rows of one table.
#[derive(Debug)]
pub struct RowSet(pub(super) Vec<RowMask>);

impl RowSet {
    /// An empty set for the same table.
    pub fn cleared(&self) -> RowSet {
        RowSet(vec![RowMask::default(); self.0.len()])
    }

    pub fn bytes(&self) -> usize {
        size_of_val(&self.0[..])
    }

    pub fn count(&self) -> usize {
        self.0.iter().flat_map(|mask| mask.0).map(|word| word.count_ones() as usize).sum()
    }

    pub fn contains(&self, id: RowId) -> bool {
        self.0[id.segment].contains(id.row)
    }

    pub fn insert(&mut self, id: RowId) {
        self.0[id.segment].insert(id.row);
    }

    pub fn remove(&mut self, id: RowId) {
        self.0[id.segment].0[id.row / 64] &= !(1 << (id.row % 64));
    }

    pub fn intersect(&mut self, other: &RowSet) {
        self.combine(other, |word, other| word & other);
    }

    pub fn unite(&mut self, other: &RowSet) {
        self.combine(other, |word, other| word | other);
    }

    fn combine(&mut self, other: &RowSet, operator: impl Fn(u64, u64) -> u64) {
        debug_assert_eq!(self.0.len(), other.0.len());
        for (mask, other) in self.0.iter_mut().zip(&other.0) {
            mask.0.iter_mut().zip(other.0).for_each(|(word, other)| *word = operator(*word, other));
        }
    }
}
