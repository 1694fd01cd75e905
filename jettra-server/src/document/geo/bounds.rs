//! The rectangles of longitudes and latitudes around a geometry.

use geo_types::Rect;

use super::Point;
use super::edge::Edge;
use super::effort::Effort;
use super::geometry::Geometry;
use super::grid::Grid;
use super::outline::Link;
use super::polygon::{OUTER, Polygon};
use super::sphere::Vector;

/// Beyond this many rectangles, neighbors are merged. Each is an index entry.
const MAX_RECTS: usize = 16;
/// Covers rounding errors and the tolerance of contact, in degrees.
const MARGIN: f64 = 5e-8;
/// Closer to a pole, the margin does not cover the error of a longitude.
const POLAR_LATITUDE: f64 = 89.999;
const NORTH_POLE: Vector = Vector { x: 0.0, y: 0.0, z: 1.0 };

/// A rectangle whose longitudes continue beyond the antimeridian.
#[derive(Clone, Copy, PartialEq)]
struct Extent {
    west: f64,
    east: f64,
    south: f64,
    north: f64,
}

impl Geometry {
    /// A few rectangles that together contain it. None crosses the antimeridian.
    pub fn bounds(&self) -> Vec<Rect> {
        let mut parts: Vec<_> = self.lines.chains().flat_map(|line| Extent::of_line(line).wrapped()).collect();
        parts.extend(self.polygons.iter().flat_map(polygon_extents));
        debug_assert!(!parts.is_empty());

        parts.sort_by_cached_key(|part| Grid::EARTH.code(Point { x: part.west, y: part.south }));
        let groups = parts.chunks(parts.len().div_ceil(MAX_RECTS));
        let merged = groups.filter_map(|group| group.iter().copied().reduce(Extent::union));
        merged.map(|all| Rect::new((all.west, all.south), (all.east, all.north))).collect()
    }
}

fn polygon_extents(polygon: &Polygon) -> Vec<Extent> {
    let has = |pole: Vector| polygon.rings_around(pole, &Effort::unlimited()).contains(&OUTER);
    let mut outer = Vec::new();
    let mut holes = Vec::new();
    for ring in polygon.outline.chains() {
        let extent = Extent::of_line(ring);
        if ring[0].chain == OUTER {
            let south = if has(-NORTH_POLE) { -90.0 } else { extent.south };
            let north = if has(NORTH_POLE) { 90.0 } else { extent.north };
            outer = Extent { south, north, ..extent }.wrapped();
        } else {
            holes.extend(extent.wrapped());
        }
    }

    // In a query, a hole may protrude.
    holes.retain(|hole| outer.iter().all(|part| part.union(*hole) != *part));
    [outer, holes].concat()
}

impl Extent {
    fn at(Point { x, y }: Point) -> Extent {
        Extent { west: x, east: x, south: y, north: y }
    }

    fn of_line(line: &[Link]) -> Extent {
        let mut previous = line[0].edge.from.point();
        let mut extent = Extent::at(previous);
        for link in line {
            let mut end = link.edge.to.point();
            end.x += 360.0 * libm::round((previous.x - end.x) / 360.0);
            previous = end;

            extent = extent.union(Extent::at(end));
            if let Some(y) = turning_latitude(link.edge) {
                extent = extent.union(Extent::at(Point { y, ..end }));
            }
        }
        extent
    }

    fn union(self, other: Extent) -> Extent {
        Extent {
            west: self.west.min(other.west),
            east: self.east.max(other.east),
            south: self.south.min(other.south),
            north: self.north.max(other.north),
        }
    }

    /// Adds the margin, and divides it at the antimeridian.
    fn wrapped(self) -> Vec<Extent> {
        let west = self.west - MARGIN;
        let east = self.east + MARGIN;
        let between = |west, east| Extent { west, east, south: self.south - MARGIN, north: self.north + MARGIN };

        if east - west >= 360.0 || self.north.max(-self.south) > POLAR_LATITUDE {
            vec![between(-180.0, 180.0)]
        } else if west < -180.0 {
            vec![between(-180.0, east), between(west + 360.0, 180.0)]
        } else if east > 180.0 {
            vec![between(-180.0, east - 360.0), between(west, 180.0)]
        } else {
            vec![between(west, east)]
        }
    }
}

/// The latitude at which an edge turns from north to south or the reverse, if it does.
fn turning_latitude(edge: Edge) -> Option<f64> {
    let normal = edge.normal();
    let first_climb = normal.cross(edge.from).z;
    let last_climb = normal.cross(edge.to).z;
    (first_climb * last_climb < 0.0).then(|| (90.0 - normal.point().y.abs()).copysign(first_climb))
}
