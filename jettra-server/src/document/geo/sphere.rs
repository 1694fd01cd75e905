//! Distances and polygons on the unit sphere. Edges are arcs of great circles, and angles are in radians.

use std::f64::consts::{FRAC_PI_2, PI};

use geo::Rect;

use super::Point;

/// The radius that MongoDB assumes.
pub const EARTH_METERS: f64 = 6_378_100.0;
/// A point within this angle of an edge lies on it.
const TOLERANCE: f64 = 1e-15;

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Vector([f64; 3]);

impl Vector {
    pub fn of(point: Point) -> Vector {
        let ((sin_x, cos_x), (sin_y, cos_y)) = (libm::sincos(point.x.to_radians()), libm::sincos(point.y.to_radians()));
        Vector([cos_x * cos_y, sin_x * cos_y, sin_y])
    }

    /// The point in the direction of the sum.
    pub fn mean<'a>(vectors: impl Iterator<Item = &'a Vector>) -> Point {
        let [x, y, z] = vectors.fold([0.0; 3], |sum, vector| std::array::from_fn(|n| sum[n] + vector.0[n]));
        Point { x: libm::atan2(y, x).to_degrees(), y: libm::atan2(z, libm::hypot(x, y)).to_degrees() }
    }

    fn minus(self, other: Vector) -> Vector {
        Vector(std::array::from_fn(|n| self.0[n] - other.0[n]))
    }

    fn dot(self, Vector([x, y, z]): Vector) -> f64 {
        self.0[0] * x + self.0[1] * y + self.0[2] * z
    }

    fn cross(self, Vector([x, y, z]): Vector) -> Vector {
        let [a, b, c] = self.0;
        Vector([b * z - c * y, c * x - a * z, a * y - b * x])
    }

    fn length(self) -> f64 {
        self.dot(self).sqrt()
    }

    /// The square of the straight distance.
    pub fn squared_chord(self, other: Vector) -> f64 {
        self.minus(other).dot(self.minus(other))
    }

    pub fn angle(self, other: Vector) -> f64 {
        libm::atan2(self.cross(other).length(), self.dot(other))
    }

    /// Positive to the left of the edge from `a` to `b`. The differences keep it accurate for short edges.
    fn side(self, a: Vector, b: Vector) -> f64 {
        self.dot(a.minus(self).cross(b.minus(self)))
    }

    /// Whether it lies on a line through these vertices.
    pub fn is_on(self, line: &[Vector]) -> bool {
        edges(line).any(|(a, b)| {
            a.minus(self).dot(b.minus(self)) <= 0.0 && self.side(a, b).abs() <= TOLERANCE * a.minus(b).length()
        })
    }

    /// The area of the side of a closed ring that does not contain this point; negative if the point is on the left. It is
    /// the sum of the triangles between each edge and the antipode (Van Oosterom and Strackee, 1983).
    pub fn opposite_area(self, ring: &[Vector]) -> f64 {
        edges(ring).map(|(a, b)| -2.0 * libm::atan2(self.side(a, b), a.minus(self).dot(b.minus(self)))).sum()
    }
}

fn edges(line: &[Vector]) -> impl Iterator<Item = (Vector, Vector)> {
    line.windows(2).map(|pair| (pair[0], pair[1]))
}

/// Whether two edges of a ring cross.
pub fn crosses_itself(ring: &[Vector]) -> bool {
    edges(ring).enumerate().any(|(n, (a, b))| {
        let (normal, length) = (a.cross(b.minus(a)), a.minus(b).length());
        edges(&ring[n + 1..]).filter(|(c, d)| normal.dot(*c) * normal.dot(*d) < 0.0).any(|(c, d)| {
            let sides = [c.side(a, b), -d.side(a, b), -a.side(c, d), b.side(c, d)];
            sides.iter().all(|side| side * sides[0].signum() > TOLERANCE * length)
        })
    })
}

pub fn antipode(point: Point) -> Point {
    Point { x: point.x - 180_f64.copysign(point.x), y: -point.y }
}

/// One or two rectangles that contain all points within an angle of `center`.
pub fn cap_bounds(center: Point, angle: f64) -> Vec<Rect> {
    let angle = (angle + 1e-9).min(PI);
    let (south, north) = (center.y - angle.to_degrees(), center.y + angle.to_degrees());
    let between = |west: f64, east: f64| Rect::new((west, south), (east, north));
    if center.y.abs().to_radians() + angle >= FRAC_PI_2 {
        return vec![between(-180.0, 180.0)];
    }
    let width = libm::asin((libm::sin(angle) / libm::cos(center.y.to_radians())).min(1.0)).to_degrees();
    let wrapped = (center.x.abs() + width >= 180.0).then(|| center.x - 360_f64.copysign(center.x));
    [center.x].into_iter().chain(wrapped).map(|x| between(x - width, x + width)).collect()
}

/// A lower bound, despite rounding, for the angle between a point and a rectangle of longitudes and latitudes.
pub fn angle_to_rect(point: Point, rect: Rect) -> f64 {
    (least_angle(point, rect) - 1e-12).max(0.0)
}

fn least_angle(point: Point, rect: Rect) -> f64 {
    let (min, max) = (rect.min(), rect.max());
    let (south, north) = (min.y.clamp(-90.0, 90.0), max.y.clamp(-90.0, 90.0));
    let (west, east) = (min.x.clamp(-180.0, 180.0), max.x.clamp(-180.0, 180.0));
    if (west..=east).contains(&point.x) {
        return (point.y - point.y.clamp(south, north)).abs().to_radians();
    }
    let gap = (west - point.x).rem_euclid(360.0).min((point.x - east).rem_euclid(360.0));
    // With the nearer side rotated to longitude 0, the point projects onto it at this latitude.
    let rotated = Vector::of(Point { x: gap, y: point.y });
    let nearest = libm::atan2(rotated.0[2], rotated.0[0]).to_degrees();
    let angle = |y: f64| rotated.angle(Vector::of(Point { x: 0.0, y }));
    if (south..=north).contains(&nearest) { angle(nearest) } else { angle(south).min(angle(north)) }
}
