//! Points and distances on the unit sphere. Angles are in radians.

use std::f64::consts::{FRAC_PI_2, PI};
use std::fmt;
use std::ops::{Add, Mul, Neg, Sub};

use geo_types::Rect;

use super::Point;

/// The radius that MongoDB assumes.
pub const EARTH_METERS: f64 = 6_378_100.0;
/// An arbitrary direction. Unlike a pole, it is not a vertex of real data, and no edge points at it.
pub const AXIS: Vector = Vector { x: -0.36201292282867537, y: -0.5490300133721253, z: -0.7533343800210126 };
/// Perpendicular to [`AXIS`] and to each other.
pub const AXIS_NORMALS: [Vector; 2] = [
    Vector { x: 0.44008649189512405, y: -0.8130777432030791, z: 0.38108852404556964 },
    Vector { x: -0.8217484550374783, y: -0.19357331408123307, z: 0.5359653428339615 },
];

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Vector {
    pub x: f64,
    pub y: f64,
    pub z: f64,
}

impl Vector {
    pub const ZERO: Vector = Vector { x: 0.0, y: 0.0, z: 0.0 };

    // `to_radians` and `to_degrees` do not specify their precision.
    pub fn of(point: Point) -> Vector {
        let (sin_x, cos_x) = libm::sincos(point.x * (PI / 180.0));
        let (sin_y, cos_y) = libm::sincos(point.y * (PI / 180.0));
        Vector { x: cos_x * cos_y, y: sin_x * cos_y, z: sin_y }
    }

    pub fn point(self) -> Point {
        let Vector { x, y, z } = self;
        Point { x: libm::atan2(y, x), y: libm::atan2(z, (x * x + y * y).sqrt()) } * (180.0 / PI)
    }

    /// Equal for equal vectors.
    pub fn bits(self) -> [u64; 3] {
        [(self.x + 0.0).to_bits(), (self.y + 0.0).to_bits(), (self.z + 0.0).to_bits()]
    }

    pub fn dot(self, other: Vector) -> f64 {
        self.x * other.x + self.y * other.y + self.z * other.z
    }

    pub fn cross(self, Vector { x, y, z }: Vector) -> Vector {
        Vector { x: self.y * z - self.z * y, y: self.z * x - self.x * z, z: self.x * y - self.y * x }
    }

    pub fn length(self) -> f64 {
        self.dot(self).sqrt()
    }

    /// Zero stays zero.
    pub fn unit(self) -> Vector {
        self * (1.0 / self.length().max(f64::MIN_POSITIVE))
    }

    /// The square of the straight distance.
    pub fn squared_chord(self, other: Vector) -> f64 {
        let chord = self - other;
        chord.dot(chord)
    }

    pub fn angle(self, other: Vector) -> f64 {
        libm::atan2(self.cross(other).length(), self.dot(other))
    }
}

impl Add for Vector {
    type Output = Vector;

    fn add(self, other: Vector) -> Vector {
        Vector { x: self.x + other.x, y: self.y + other.y, z: self.z + other.z }
    }
}

impl Sub for Vector {
    type Output = Vector;

    fn sub(self, other: Vector) -> Vector {
        Vector { x: self.x - other.x, y: self.y - other.y, z: self.z - other.z }
    }
}

impl Mul<f64> for Vector {
    type Output = Vector;

    fn mul(self, factor: f64) -> Vector {
        Vector { x: self.x * factor, y: self.y * factor, z: self.z * factor }
    }
}

impl Neg for Vector {
    type Output = Vector;

    fn neg(self) -> Vector {
        Vector { x: -self.x, y: -self.y, z: -self.z }
    }
}

/// The GeoJSON position, rounded to nine decimals.
impl fmt::Display for Vector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rounded = |degrees: f64| libm::round(degrees * 1e9) / 1e9 + 0.0;
        let Point { x, y } = self.point();
        write!(f, "[{},{}]", rounded(x), rounded(y))
    }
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
    let nearest = libm::atan2(rotated.z, rotated.x).to_degrees();
    let angle = |y: f64| rotated.angle(Vector::of(Point { x: 0.0, y }));
    if (south..=north).contains(&nearest) { angle(nearest) } else { angle(south).min(angle(north)) }
}
