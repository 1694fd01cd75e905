//! The keys of geospatial indexes, and the search for those in a region.
//!
//! | Value | Key |
//! |---|---|
//! | Point | `section, partition, cell, x, y` |
//! | Shape | `section, partition, size class, cell, west, south, east, north, digest` for each of its rectangles |
//!
//! A rectangle is filed under its southwest corner. Within a size class, the rectangles that meet a region have that
//! corner at a bounded distance from it, so they are found as points are. The digest serves unique indexes.

use std::sync::{Arc, OnceLock};

use geo_types::Rect;

use crate::document::geo::Point;
use crate::document::geo::geometry::Geometry;
use crate::document::geo::grid::Grid;
use crate::document::geo::plane::rects_intersect;
use crate::document::geo::region::Region;

/// Marks the section of shapes, which follows all points.
const SHAPES: u8 = 0x80;
/// The smallest class is about 10 meters wide.
const SIZE_CLASSES: u8 = 12;

/// The rectangles whose longer side is at most 360° / 4ⁿ.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SizeClass(pub u8);

impl SizeClass {
    fn of(rect: Rect) -> SizeClass {
        let side = rect.width().max(rect.height());
        (0..SIZE_CLASSES).map(SizeClass).rfind(|class| side <= class.side()).unwrap_or(SizeClass(0))
    }

    fn side(self) -> f64 {
        360.0 / f64::from(1_u32 << (2 * self.0))
    }

    /// The way from the corner of a rectangle to beyond the opposite one.
    pub fn diagonal(self) -> Point {
        Point { x: 1.001, y: 1.001 } * self.side()
    }
}

/// The value of a key.
pub enum Location {
    Point(Point),
    Shape(SizeClass, Rect),
}

/// The bytes before the size class, given the bytes before the cell of a point.
pub fn shape_prefix(point_prefix: &[u8]) -> Vec<u8> {
    debug_assert!(!is_shape(point_prefix));
    [&[point_prefix[0] | SHAPES], &point_prefix[1..]].concat()
}

pub fn is_shape(key: &[u8]) -> bool {
    key.first().is_some_and(|section| section & SHAPES != 0)
}

pub(super) fn point_suffix(grid: Grid, point: Point) -> Vec<u8> {
    [grid.code(point), point.x.to_bits(), point.y.to_bits()].map(u64::to_be_bytes).concat()
}

pub(super) fn shape_suffixes(shape: &Geometry) -> Vec<Vec<u8>> {
    let digest = shape.digest().to_be_bytes();
    let suffix = |exact: Rect| {
        let down = |degrees: f64| (degrees as f32).next_down().to_be_bytes();
        let up = |degrees: f64| (degrees as f32).next_up().to_be_bytes();
        let sides = [down(exact.min().x), down(exact.min().y), up(exact.max().x), up(exact.max().y)];

        let rect = rect_of(sides);
        let code = Grid::EARTH.code(rect.min()).to_be_bytes();
        [&[SizeClass::of(rect).0][..], &code, sides.as_flattened(), &digest].concat()
    };
    shape.bounds().into_iter().map(suffix).collect()
}

fn rect_of(sides: [[u8; 4]; 4]) -> Rect {
    let [west, south, east, north] = sides.map(|side| f64::from(f32::from_be_bytes(side)));
    Rect::new((west, south), (east, north))
}

/// The cell code and the value of a key.
pub fn decode(key: &[u8]) -> (u64, Location) {
    let words = key.as_rchunks::<8>().1;
    if !is_shape(key) {
        let [code, x, y] = words.last_chunk::<3>().copied().unwrap_or_default().map(u64::from_be_bytes);
        return (code, Location::Point(Point { x: f64::from_bits(x), y: f64::from_bits(y) }));
    }

    let [code, ..] = words.last_chunk::<4>().copied().unwrap_or_default();
    let [sides @ .., _, _] = key.as_rchunks::<4>().1.last_chunk::<6>().copied().unwrap_or_default();
    let [class, ..] = key.last_chunk::<33>().copied().unwrap_or([0; 33]);
    (u64::from_be_bytes(code), Location::Shape(SizeClass(class.min(SIZE_CLASSES - 1)), rect_of(sides)))
}

/// Tests keys against a region. A scan reads the section of shapes as one range and skips ahead, so size classes
/// without entries cost nothing.
#[derive(Debug)]
pub struct RegionKeys {
    region: Arc<Region>,
    shape_prefix: Vec<u8>,
    /// For each size class, the ranges of codes that can have a match.
    covers: [OnceLock<Vec<(u64, u64)>>; SIZE_CLASSES as usize],
}

pub enum Verdict {
    /// A point that matches, or a shape that may.
    Accept,
    Reject,
    /// All keys before this one are rejected too.
    RejectUntil(Vec<u8>),
}

impl RegionKeys {
    pub fn new(region: Arc<Region>, point_prefix: &[u8]) -> RegionKeys {
        RegionKeys { region, shape_prefix: shape_prefix(point_prefix), covers: Default::default() }
    }

    pub fn test(&self, key: &[u8]) -> Verdict {
        let bounds = &self.region.bounds;
        let (code, location) = decode(key);
        let class = match location {
            Location::Point(point) if self.region.contains(point) => return Verdict::Accept,
            Location::Point(_) => return Verdict::Reject,
            Location::Shape(_, rect) if bounds.iter().any(|own| rects_intersect(own, &rect)) => return Verdict::Accept,
            Location::Shape(class, _) => class,
        };

        let cover = self.covers[usize::from(class.0)].get_or_init(|| {
            let corners = bounds.iter().map(|rect| Rect::new(rect.min() - class.diagonal(), rect.max()));
            Grid::EARTH.cover(&Vec::from_iter(corners))
        });
        let prefix = &self.shape_prefix[..];
        match cover.get(cover.partition_point(|(_, last)| *last < code)) {
            Some((first, _)) if *first <= code => Verdict::Reject,
            Some((first, _)) => Verdict::RejectUntil([prefix, &[class.0], &first.to_be_bytes()].concat()),
            None => Verdict::RejectUntil([prefix, &[class.0 + 1]].concat()),
        }
    }
}
