//! A polygon with holes on the sphere, and its relations to points, lines and other polygons.
//!
//! As in MongoDB, a piece of a line belongs to the area immediately on its left. Rings are directed so that their
//! polygon is on the left. Polygons that only share a border therefore do not intersect, and each contains itself.

use std::collections::BTreeSet;
use std::f64::consts::TAU;

use super::edge::Edge;
use super::effort::Effort;
use super::outline::{Ball, Outline};
use super::sphere::{AXIS, AXIS_NORMALS, Vector};

/// The position of the outer ring.
pub const OUTER: usize = 0;
/// A ring that halves the sphere, within this area, encloses its left side.
const AREA_TOLERANCE: f64 = 1e-12;

/// The positions of the rings that enclose a point.
pub type Rings = BTreeSet<usize>;

#[derive(Debug)]
pub struct Polygon {
    pub outline: Outline,
    /// Contains the whole area.
    pub ball: Ball,
    pub is_oriented: bool,
    around_axis: Rings,
    around_antipode: Rings,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Inside,
    Outside,
}

impl Polygon {
    /// A ring encloses its smaller side. If `is_oriented`, the outer one encloses its left side.
    pub fn new(mut rings: Vec<Vec<Vector>>, is_oriented: bool) -> Polygon {
        let mut around_axis = Rings::new();
        let mut is_large = false;
        for (position, ring) in rings.iter_mut().enumerate() {
            debug_assert_eq!(ring.first(), ring.last());
            let area: f64 = Edge::along(ring).map(|edge| edge.opposite_area(AXIS)).sum();
            let has_axis_on_left = area < 0.0;
            let left_area = if has_axis_on_left { 2.0 * TAU + area } else { area };

            let is_left_smaller = left_area <= TAU + AREA_TOLERANCE;
            let encloses_left = is_left_smaller || (is_oriented && position == OUTER);
            is_large |= encloses_left && !is_left_smaller;
            if encloses_left == has_axis_on_left {
                around_axis.insert(position);
            }
            if encloses_left != (position == OUTER) {
                ring.reverse();
            }
        }

        let outline = Outline::new(&rings);
        let ball = outline.ball().filter(|ball| ball.radius < 1.0 && !is_large).unwrap_or(Ball::ALL);
        let mut around_antipode = around_axis.clone();
        let polygon = Polygon { outline, ball, is_oriented, around_axis, around_antipode: Rings::new() };

        for path in Edge::along(&[AXIS, AXIS_NORMALS[0], -AXIS]) {
            polygon.travel(path, &mut around_antipode, &Effort::unlimited());
        }
        Polygon { around_antipode, ..polygon }
    }

    /// Turns the rings around the start of a path into those around its end.
    pub fn travel(&self, path: Edge, rings: &mut Rings, effort: &Effort) {
        self.outline.any_near(path, effort, |link| {
            if path.crosses_exactly(link.edge) && !rings.remove(&link.chain) {
                rings.insert(link.chain);
            }
            false
        });
    }

    /// A ring that touches the point may be included or not.
    pub fn rings_around(&self, point: Vector, effort: &Effort) -> Rings {
        if !self.ball.contains(point) {
            return Rings::new();
        }

        let (from, known) =
            if point.dot(AXIS) > 0.0 { (AXIS, &self.around_axis) } else { (-AXIS, &self.around_antipode) };
        let mut rings: Rings = known.iter().copied().take_while(|_| effort.spend()).collect();
        self.travel(Edge { from, to: point }, &mut rings, effort);
        rings
    }

    fn encloses(&self, point: Vector, effort: &Effort) -> bool {
        self.rings_around(point, effort).last() == Some(&OUTER)
    }

    /// Whether a point is inside or on the boundary.
    pub fn covers(&self, point: Vector, effort: &Effort) -> bool {
        self.ball.contains(point) && (self.encloses(point, effort) || self.outline.touches(point, effort))
    }

    /// Whether they have an area in common.
    pub fn overlaps(&self, other: &Polygon, effort: &Effort) -> bool {
        self.has_piece(other.outline.edges_in(self.ball, effort), Side::Inside, effort)
            || other.has_piece(self.outline.edges_in(other.ball, effort), Side::Inside, effort)
    }

    pub fn contains(&self, other: &Polygon, effort: &Effort) -> bool {
        // The reversed rings bound the rest of the sphere, which must not overlap `other`.
        let complement = || self.outline.edges_in(other.ball, effort).into_iter().rev().map(Edge::reversed);
        self.contains_line(other.outline.edges(), effort) && !other.has_piece(complement(), Side::Inside, effort)
    }

    /// The line may be a single point.
    pub fn contains_line(&self, edges: impl Iterator<Item = Edge>, effort: &Effort) -> bool {
        let mut edges = edges.peekable();
        edges.peek().is_some_and(|first| self.covers(first.from, effort))
            && !self.has_piece(edges, Side::Outside, effort)
    }

    /// Whether a piece of one of the edges, longer than a point, is on the `wanted` side.
    pub fn has_piece(&self, edges: impl IntoIterator<Item = Edge>, wanted: Side, effort: &Effort) -> bool {
        let mut previous_end = None;
        let mut cuts = Vec::new();
        for edge in edges.into_iter().take_while(|_| effort.spend()).filter(|edge| !edge.is_point()) {
            // A line changes sides only where it meets the boundary.
            let mut may_change = previous_end.replace(edge.to) != Some(edge.from);
            let crosses = self.outline.any_near(edge, effort, |link| {
                if !edge.abuts(link.edge) {
                    return edge.crosses_exactly(link.edge);
                }
                may_change = true;
                if edge.touches(link.edge.from) {
                    cuts.push(link.edge.from);
                }
                false
            });
            if crosses {
                return true;
            }

            if may_change {
                cuts.extend([edge.from, edge.to]);
                cuts.sort_by(|a, b| edge.from.squared_chord(*a).total_cmp(&edge.from.squared_chord(*b)));
                if Edge::along(&cuts).any(|piece| self.side_of(piece, effort) == Some(wanted)) {
                    return true;
                }
                cuts.clear();
            }
        }
        false
    }

    /// The side of a piece that runs along one edge or meets the boundary at most at its ends. `None` for a point.
    fn side_of(&self, piece: Edge, effort: &Effort) -> Option<Side> {
        let middle = piece.middle().filter(|_| !piece.is_point())?;
        let mut is_on_boundary = false;
        let follows_ring = self.outline.any_near(Edge::at(middle), effort, |link| {
            let is_along = link.edge.touches(piece.from) && link.edge.touches(piece.to);
            is_on_boundary |= is_along;
            is_along && link.edge.chord().dot(piece.chord()) > 0.0
        });

        let is_inside = if is_on_boundary { follows_ring } else { self.encloses(middle, effort) };
        Some(if is_inside { Side::Inside } else { Side::Outside })
    }
}
