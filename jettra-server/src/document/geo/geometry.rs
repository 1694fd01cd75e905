//! A GeoJSON geometry on the sphere, and the relations between two of them.

use std::f64::consts::{FRAC_PI_2, PI};

use super::edge::Edge;
use super::effort::Effort;
use super::outline::Outline;
use super::polygon::{Polygon, Side};
use super::sphere::Vector;

/// The memory of an edge, with its share of the strips.
pub(super) const EDGE_BYTES: usize = 128;

#[derive(Debug)]
pub struct Geometry {
    /// A point is a line from itself to itself.
    pub(super) lines: Outline,
    pub(super) polygons: Vec<Polygon>,
}

impl Geometry {
    pub(super) fn edges(&self) -> impl Iterator<Item = Edge> {
        self.lines.edges().chain(self.polygons.iter().flat_map(|polygon| polygon.outline.edges()))
    }

    /// An estimate, in bytes.
    pub(super) fn memory(&self) -> usize {
        const POLYGON_BYTES: usize = 256;

        let of_polygon = |polygon: &Polygon| POLYGON_BYTES + EDGE_BYTES * polygon.outline.links.len();
        EDGE_BYTES * self.lines.links.len() + self.polygons.iter().map(of_polygon).sum::<usize>()
    }

    /// A hash of its edges, which does not depend on the notation of their coordinates. It is stored.
    pub fn digest(&self) -> u64 {
        self.edges().fold(self.polygons.len() as u64, |seed, edge| {
            let ends = [edge.from, edge.to].map(|end| end.bits().map(u64::to_be_bytes));
            xxhash_rust::xxh3::xxh3_64_with_seed(ends.as_flattened().as_flattened(), seed)
        })
    }

    /// Whether a point is inside or on it.
    pub(super) fn covers(&self, point: Vector) -> bool {
        let effort = Effort::unlimited();
        self.polygons.iter().any(|polygon| polygon.covers(point, &effort)) || self.lines.touches(point, &effort)
    }

    /// The angle to its nearest point.
    pub(super) fn distance(&self, point: Vector) -> f64 {
        if self.covers(point) { 0.0 } else { self.edges().map(|edge| edge.distance(point)).fold(PI, f64::min) }
    }

    /// Whether all of it is within an angle of `center`. No polygon may be larger than a hemisphere.
    pub(super) fn is_in_cap(&self, center: Vector, angle: f64) -> bool {
        // Only a cap that is smaller than a hemisphere is convex.
        self.edges().all(|edge| center.angle(edge.from).max(center.angle(edge.to)) <= angle)
            && (angle < FRAC_PI_2 || self.distance(-center) >= PI - angle)
    }

    /// Whether each point, line and polygon of `other` is in one of its polygons.
    pub(super) fn contains(&self, other: &Geometry, effort: &Effort) -> bool {
        let has_lines = other
            .lines
            .chains()
            .all(|line| self.any_polygon(effort, |own| own.contains_line(line.iter().map(|link| link.edge), effort)));
        has_lines && other.polygons.iter().all(|polygon| self.any_polygon(effort, |own| own.contains(polygon, effort)))
    }

    pub(super) fn intersects(&self, other: &Geometry, effort: &Effort) -> bool {
        lines_meet(&self.lines, &other.lines, effort)
            || self.any_polygon(effort, |own| enters(&other.lines, own, effort))
            || other.any_polygon(effort, |polygon| {
                enters(&self.lines, polygon, effort) || self.any_polygon(effort, |own| own.overlaps(polygon, effort))
            })
    }

    fn any_polygon(&self, effort: &Effort, test: impl FnMut(&Polygon) -> bool) -> bool {
        self.polygons.iter().take_while(|_| effort.spend()).any(test)
    }
}

fn lines_meet(one: &Outline, other: &Outline, effort: &Effort) -> bool {
    if one.links.len() > other.links.len() {
        return lines_meet(other, one, effort);
    }
    one.edges()
        .any(|edge| other.any_near(edge, effort, |link| edge.abuts(link.edge) || edge.crosses_exactly(link.edge)))
}

/// Whether a polygon has one of the points or a piece of one of the lines. As in MongoDB, a line need only touch a
/// polygon that has the strict winding order.
fn enters(lines: &Outline, polygon: &Polygon, effort: &Effort) -> bool {
    let edges = lines.edges_in(polygon.ball, effort);
    edges.iter().any(|edge| edge.from == edge.to && polygon.covers(edge.from, effort))
        || polygon.has_piece(edges, Side::Inside, effort)
        || (polygon.is_oriented && lines_meet(lines, &polygon.outline, effort))
}
