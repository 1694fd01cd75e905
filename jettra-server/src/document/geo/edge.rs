//! Arcs of great circles, and the predicates on them.
//!
//! Rounding moves a vertex off the meridian that it was meant to lie on, so contact has a tolerance. Everything else is
//! decided by exact orientation tests (Shewchuk, 1997).

use std::fmt;

use robust::{Coord3D, orient3d};

use super::sphere::Vector;

/// A point within this angle of an edge lies on it.
const TOLERANCE: f64 = 1e-15;

/// The shorter arc between two points, or a single point.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Edge {
    pub from: Vector,
    pub to: Vector,
}

impl Edge {
    pub fn at(point: Vector) -> Edge {
        Edge { from: point, to: point }
    }

    pub fn along(vertices: &[Vector]) -> impl Iterator<Item = Edge> {
        vertices.windows(2).map(|pair| Edge { from: pair[0], to: pair[1] })
    }

    pub fn reversed(self) -> Edge {
        Edge { from: self.to, to: self.from }
    }

    pub fn chord(self) -> Vector {
        self.to - self.from
    }

    /// Whether it is too short to have a direction, as between two longitudes of a pole.
    pub fn is_point(self) -> bool {
        self.chord().length() <= 8.0 * TOLERANCE
    }

    /// Whether it spans more than 120 degrees.
    pub fn is_long(self) -> bool {
        self.from.dot(self.to) < -0.5
    }

    /// The unit vector to the left of its plane; zero if the ends do not determine one accurately.
    pub fn normal(self) -> Vector {
        let normal = self.from.cross(self.chord());
        if normal.length() > 1e-3 * self.chord().length() + 1e-30 { normal.unit() } else { Vector::ZERO }
    }

    /// `None` if the ends are antipodes. Those of a meridian are not, because a pole keeps a trace of its longitude.
    pub fn middle(self) -> Option<Vector> {
        let sum = self.from + self.to;
        if !self.is_long() {
            return Some(sum.unit());
        }

        // The lengths of the ends differ by rounding, which tilts a small sum.
        let axis = self.chord().unit();
        let upright = sum - axis * sum.dot(axis);
        (upright.length() > 1e-3 * sum.length() + 1e-30).then(|| upright.unit())
    }

    /// Positive for a point on the left. The differences keep it accurate for short edges.
    fn side(self, point: Vector) -> f64 {
        point.dot((self.from - point).cross(self.chord()))
    }

    /// Exact. A point on the great circle counts as on the right.
    pub fn has_on_left(self, point: Vector) -> bool {
        let coordinates = |Vector { x, y, z }: Vector| Coord3D { x, y, z };
        orient3d(coordinates(self.to), coordinates(self.from), coordinates(Vector::ZERO), coordinates(point)) > 0.0
    }

    pub fn ends_at(self, point: Vector) -> bool {
        self.from.squared_chord(point).min(self.to.squared_chord(point)) <= TOLERANCE * TOLERANCE
    }

    pub fn touches(self, point: Vector) -> bool {
        let is_between = (self.from - point).dot(self.to - point) <= 0.0;
        self.ends_at(point) || (is_between && self.side(point).abs() <= TOLERANCE * self.chord().length())
    }

    /// Whether an end of one lies on the other.
    pub fn abuts(self, other: Edge) -> bool {
        self.touches(other.from) || self.touches(other.to) || other.touches(self.from) || other.touches(self.to)
    }

    /// Whether they cross, without a tolerance. If it passes through a vertex of a ring, exactly one edge there counts.
    pub fn crosses_exactly(self, other: Edge) -> bool {
        let starts_left = self.has_on_left(other.from);
        self.has_on_left(other.to) != starts_left
            && other.has_on_left(self.to) == starts_left
            && other.has_on_left(self.from) != starts_left
    }

    /// Whether they cross away from their ends.
    pub fn crosses(self, other: Edge) -> bool {
        !self.abuts(other) && self.crosses_exactly(other)
    }

    /// Whether they cross by an area that is not negligible beside the longer one.
    pub fn crosses_clearly(self, other: Edge) -> bool {
        let negligible = 8.0 * TOLERANCE * self.chord().length().max(other.chord().length());
        let sides = [self.side(other.from), self.side(other.to), other.side(self.from), other.side(self.to)];
        sides.iter().all(|side| side.abs() > negligible) && self.crosses(other)
    }

    /// The angle to its nearest point. Both directions give the same bits, so that neighbors tie.
    pub fn distance(self, point: Vector) -> f64 {
        let normal = (self.from + self.to).cross(self.chord());
        let inset = normal.cross(self.from).dot(point).min(self.to.cross(normal).dot(point));
        if inset > TOLERANCE * normal.length() && !self.is_point() {
            let foot = point - normal * (point.dot(normal) / normal.dot(normal));
            // The direction of a short vector is inaccurate.
            return if foot.length() > 0.5 { point.angle(foot.unit()) } else { libm::acos(foot.length()) };
        }
        point.angle(self.from).min(point.angle(self.to))
    }

    /// The signed area of its triangle with the antipode of `point` (Van Oosterom and Strackee, 1983). The sum over a
    /// ring is the area of the side without `point`, and is negative if `point` is on the left.
    pub fn opposite_area(self, point: Vector) -> f64 {
        -2.0 * libm::atan2(self.side(point), (self.from - point).dot(self.to - point))
    }
}

impl fmt::Display for Edge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the edge from {} to {}", self.from, self.to)
    }
}
