//! Scans a table for the rows whose distances have the lowest bounds, with the CPU's best vector instructions.

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, i8x32, i16x16, i32x8};

use super::quantize::{BLOCK, QuantizedQuery};
use super::rows::{RowId, RowMask, RowSet};
use super::segment::Segment;
use super::table::VectorTable;
use crate::storage::Cores;

/// A segment is read at this many places in turn. Memory limits the scan, and the CPU prefetches each stream.
const STREAMS: usize = 4;
/// Scanning these bytes takes longer than starting a thread.
const BYTES_PER_WORKER: usize = 6 << 20;

/// A row that may be among the nearest.
#[derive(Debug, Clone, Copy)]
pub struct Candidate {
    pub row: RowId,
    pub min_distance: f64,
}

impl Candidate {
    /// The peak memory of a scan for each wanted candidate.
    pub const SCAN_BYTES: usize = 2 * size_of::<Candidate>() * (Cores::MAX_WORKERS + 2);
}

/// Collects the `count` lowest candidates.
struct Lowest {
    candidates: Vec<Candidate>,
    count: usize,
    /// At least `count` candidates are at or below it, once it is finite.
    threshold: f64,
}

impl Lowest {
    fn new(count: usize) -> Lowest {
        debug_assert!(count > 0);
        Lowest { candidates: Vec::with_capacity(2 * count), count, threshold: f64::INFINITY }
    }

    #[inline(always)]
    fn offer(&mut self, candidate: Candidate) {
        debug_assert!(candidate.min_distance.is_finite());
        if candidate.min_distance < self.threshold {
            self.push(candidate);
        }
    }

    #[cold]
    fn push(&mut self, candidate: Candidate) {
        self.candidates.push(candidate);
        if self.candidates.len() == 2 * self.count {
            self.candidates.select_nth_unstable_by(self.count - 1, |a, b| a.min_distance.total_cmp(&b.min_distance));
            self.candidates.truncate(self.count);
            self.threshold = self.candidates[self.count - 1].min_distance;
        }
    }
}

impl VectorTable {
    /// The `count` of `rows` with the lowest bounds, in ascending order.
    pub(in crate::state) fn nearest(
        &self,
        query: &QuantizedQuery,
        rows: &RowSet,
        count: usize,
        cores: &Cores,
    ) -> Vec<Candidate> {
        let level = Level::new();
        let workers = rows.count() * query.codes.len() / BYTES_PER_WORKER;
        let scan = |lowest: &mut Lowest, n: usize| {
            if rows.0[n] != RowMask::default() {
                dispatch!(level, simd => scan_segment(simd, &self.segments[n], n, rows.0[n], query, lowest));
            }
        };

        let mut all = Lowest::new(count);
        for part in cores.fold(self.segments.len(), workers, || Lowest::new(count), scan) {
            part.candidates.into_iter().for_each(|candidate| all.offer(candidate));
        }
        all.candidates.sort_unstable_by(|a, b| a.min_distance.total_cmp(&b.min_distance));
        all.candidates.truncate(count);
        all.candidates
    }

    /// A lower bound of the distance of a row.
    pub fn min_distance(&self, query: &QuantizedQuery, id: RowId) -> f64 {
        dispatch!(Level::new(), simd => bound(simd, &self.segments[id.segment], id.row, query))
    }
}

// These functions get the selected instructions only by being inlined into `dispatch!`.

#[inline(always)]
fn scan_segment<S: Simd>(
    simd: S,
    segment: &Segment,
    number: usize,
    rows: RowMask,
    query: &QuantizedQuery,
    lowest: &mut Lowest,
) {
    let stream_rows = segment.row_count().div_ceil(STREAMS);
    for offset in 0..stream_rows {
        for stream in 0..STREAMS {
            let row = stream * stream_rows + offset;
            if rows.contains(row) {
                let min_distance = bound(simd, segment, row, query);
                lowest.offer(Candidate { row: RowId { segment: number, row }, min_distance });
            }
        }
    }
}

#[inline(always)]
fn bound<S: Simd>(simd: S, segment: &Segment, row: usize, query: &QuantizedQuery) -> f64 {
    // The last block may reach into the next row, where the query has zeros.
    let codes = &segment.codes[row * segment.dimensions..][..query.codes.len()];

    let mut sums = i32x8::splat(simd, 0);
    for (codes, weights) in codes.as_chunks::<BLOCK>().0.iter().zip(query.codes.as_chunks::<BLOCK>().0) {
        let (low, high) = simd.widen_i8x32(i8x32::from_slice(simd, codes));
        let low = simd.pairwise_dot_product_i16x16(low, i16x16::from_slice(simd, &weights[..BLOCK / 2]));
        let high = simd.pairwise_dot_product_i16x16(high, i16x16::from_slice(simd, &weights[BLOCK / 2..]));
        sums += low + high;
    }
    query.min_distance(simd.reduce_sum_i32x8(sums), segment.scalings[row])
}
