//! A quadtree over a rectangle. Its cells are numbered in Z-order (Morton, 1966), so each is one range of codes.

use geo_types::Rect;

use super::Point;

/// The levels below the root.
const DEPTH: u32 = 32;
/// The number of smallest cells along one side.
const SIDE: f64 = (1_u64 << DEPTH) as f64;
/// A cover has at most this many cells along a side of a rectangle. More cells mean more seeks and fewer keys.
const COVER_CELLS: u32 = 5;

#[derive(Debug, Clone, Copy)]
pub struct Grid {
    min: Point,
    max: Point,
}

impl Grid {
    pub const EARTH: Grid = Grid { min: Point { x: -180.0, y: -90.0 }, max: Point { x: 180.0, y: 90.0 } };

    pub fn square(min: f64, max: f64) -> Option<Grid> {
        (min < max && (max - min).is_normal())
            .then_some(Grid { min: Point { x: min, y: min }, max: Point { x: max, y: max } })
    }

    pub fn contains(&self, point: Point) -> bool {
        (self.min.x..=self.max.x).contains(&point.x) && (self.min.y..=self.max.y).contains(&point.y)
    }

    /// The column and row of the smallest cell at a point, or of the nearest one.
    fn position(&self, point: Point) -> (u32, u32) {
        let (offset, size) = (point - self.min, self.max - self.min);
        ((offset.x / size.x * SIDE) as u32, (offset.y / size.y * SIDE) as u32)
    }

    /// The code of the smallest cell at a point. It is stored, and uses only operations that IEEE 754 defines exactly.
    pub fn code(&self, point: Point) -> u64 {
        let (column, row) = self.position(point);
        interleave(column, row)
    }

    /// Sorted, disjoint ranges of codes, each with its first and last one, that include all points of the rectangles.
    pub fn cover(&self, rects: &[Rect]) -> Vec<(u64, u64)> {
        let mut ranges = Vec::new();
        for rect in rects {
            let (mut low, mut high, mut level) = (self.position(rect.min()), self.position(rect.max()), DEPTH);
            while (high.0 - low.0).max(high.1 - low.1) >= COVER_CELLS {
                (low, high, level) = ((low.0 / 2, low.1 / 2), (high.0 / 2, high.1 / 2), level - 1);
            }
            for column in low.0..=high.0 {
                ranges.extend((low.1..=high.1).map(|row| Cell { level, column, row }.codes()));
            }
        }
        ranges.sort_unstable();
        ranges.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1.saturating_add(1);
            if touches {
                kept.1 = kept.1.max(next.1);
            }
            touches
        });
        ranges
    }

    /// The area of a cell, with a margin for rounding errors.
    pub fn rect(&self, cell: Cell) -> Rect {
        let (size, cells) = (self.max - self.min, (1_u64 << cell.level) as f64);
        let corner = |offset: f64, margin: f64| {
            let fraction = |position: u32| (f64::from(position) + offset) / cells + margin / SIDE;
            self.min + Point { x: size.x * fraction(cell.column), y: size.y * fraction(cell.row) }
        };
        Rect::new(corner(0.0, -0.01), corner(1.0, 0.01))
    }
}

/// A node of the quadtree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cell {
    level: u32,
    column: u32,
    row: u32,
}

impl Cell {
    pub const ROOT: Cell = Cell { level: 0, column: 0, row: 0 };

    pub fn level(self) -> u32 {
        self.level
    }

    pub fn is_smallest(self) -> bool {
        self.level == DEPTH
    }

    /// Its first and last code.
    pub fn codes(self) -> (u64, u64) {
        let first = interleave(self.column, self.row).unbounded_shl(2 * (DEPTH - self.level));
        (first, first | u64::MAX.unbounded_shr(2 * self.level))
    }

    pub fn children(self) -> [Cell; 4] {
        [0, 1, 2, 3].map(|n| Cell { level: self.level + 1, column: 2 * self.column + n / 2, row: 2 * self.row + n % 2 })
    }
}

fn interleave(column: u32, row: u32) -> u64 {
    let spread = |value: u32| {
        // The masks are 0x0000FFFF0000FFFF, 0x00FF00FF00FF00FF and so on.
        let step = |bits: u64, shift: u32| (bits | bits << shift) & (u64::MAX / ((1 << shift) + 1));
        [16, 8, 4, 2, 1].into_iter().fold(u64::from(value), step)
    };
    spread(column) << 1 | spread(row)
}
