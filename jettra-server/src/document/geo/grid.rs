//! A quadtree over a rectangle. Its cells are numbered in Z-order (Morton, 1966), so each is one range of codes.

use super::Point;

/// The levels below the root.
const DEPTH: u32 = 32;
/// The number of smallest cells along one side.
const SIDE: f64 = (1_u64 << DEPTH) as f64;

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
}

fn interleave(column: u32, row: u32) -> u64 {
    let spread = |value: u32| {
        // The masks are 0x0000FFFF0000FFFF, 0x00FF00FF00FF00FF and so on.
        let step = |bits: u64, shift: u32| (bits | bits << shift) & (u64::MAX / ((1 << shift) + 1));
        [16, 8, 4, 2, 1].into_iter().fold(u64::from(value), step)
    };
    spread(column) << 1 | spread(row)
}
