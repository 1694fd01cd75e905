//! The regions of `$geoWithin` and `$geoIntersects`.

use std::f64::consts::{PI, TAU};

use geo::{BoundingRect, Intersects, Polygon, Rect};

use super::grid::Grid;
use super::outline::Outline;
use super::sphere::{self, Vector};
use super::{Point, earth_point, flat_distance, float, pair, stored_point};
use crate::document::place::quoted;
use crate::document::value::Value;
use crate::error::{Error, Result};

/// The vertices of one region. Validating a ring takes quadratic time.
pub const MAX_VERTICES: usize = 10_000;
/// The coordinate reference system in which a polygon is the area to the left of its ring, however large.
const STRICT_WINDING: &str = "urn:x-mongodb:crs:strictwinding:EPSG:4326";
const DEFAULT_SYSTEMS: [&str; 2] = ["EPSG:4326", "urn:ogc:def:crs:OGC:1.3:CRS84"];

/// A set of points, which includes its boundary.
#[derive(Debug)]
pub struct Region {
    /// The operator and its operand, as they were written.
    pub operator: &'static str,
    pub json: Box<[u8]>,
    /// Rectangles that together contain the region.
    pub bounds: Vec<Rect>,
    form: Form,
}

#[derive(Debug)]
enum Form {
    Box,
    Circle(Point, f64),
    Polygon(Polygon),
    Cap(Vector, f64),
    Geometry(Geometry),
}

/// GeoJSON on the sphere.
#[derive(Debug, Default)]
struct Geometry {
    /// The outer ring of each polygon, and then its holes.
    polygons: Vec<Vec<Outline>>,
    /// A point is a line from itself to itself.
    lines: Vec<Outline>,
    is_oriented: bool,
    vertices: usize,
}

impl Region {
    pub fn parse(operator: &'static str, json: Value<'_>) -> Result<Region> {
        let (mut members, is_within) = (json.members(), operator != "$geoIntersects");
        let invalid = || {
            let others = ", $box (two corners), $polygon (three or more points), or $center or $centerSphere (a point and a radius)";
            Error::bad_request(format!(
                "{operator} takes $geometry{}, not {}",
                if is_within { others } else { "" },
                quoted(json)
            ))
        };
        let (form, bounds) = match (members.next(), members.next()) {
            (Some((name, operand)), None) if name == "$geometry" => {
                let geometry = Geometry::parse(operand)?;
                if is_within && !geometry.lines.is_empty() {
                    return Err(Error::bad_request(format!("{operator} takes a Polygon or a MultiPolygon")));
                }
                let bounds = geometry.bounds();
                (Form::Geometry(geometry), bounds)
            }
            (Some((name, operand)), None) if is_within => legacy(&name, &list(operand)?).ok_or_else(invalid)?,
            _ => return Err(invalid()),
        };
        Ok(Region { operator, json: json.into(), bounds, form })
    }

    pub fn contains(&self, point: Point) -> bool {
        self.bounds.iter().any(|rect| rect.intersects(&point))
            && match &self.form {
                Form::Box => true,
                Form::Circle(center, radius) => flat_distance(*center, point) <= *radius,
                Form::Polygon(polygon) => polygon.intersects(&point),
                _ if !Grid::EARTH.contains(point) => false,
                Form::Cap(center, angle) => center.angle(Vector::of(point)) <= *angle,
                Form::Geometry(geometry) => geometry.contains(Vector::of(point)),
            }
    }

    /// Whether a value is a point in the region or, if `elements` count, has such an element.
    ///
    /// # Errors
    /// `bad_request` for a stored shape that is not a point.
    pub fn holds(&self, value: Value<'_>, elements: bool) -> Result<bool> {
        match stored_point(value)? {
            Some(point) => Ok(self.contains(point)),
            None if elements => value.elements().try_fold(false, |found, one| Ok(found || self.holds(one, false)?)),
            None => Ok(false),
        }
    }
}

/// A shape that is given by coordinate pairs, and its bounds.
fn legacy(name: &str, operands: &[Value<'_>]) -> Option<(Form, Vec<Rect>)> {
    let length = |json: &Value<'_>| float(*json).filter(|length| *length >= 0.0);
    Some(match (name, operands) {
        ("$box", [a, b]) => (Form::Box, vec![Rect::new(pair(*a)?, pair(*b)?)]),
        ("$center", [center, radius]) => {
            let (center, radius) = (pair(*center)?, length(radius)?);
            let reach = Point { x: radius, y: radius } * 1.000_001;
            (Form::Circle(center, radius), vec![Rect::new(center - reach, center + reach)])
        }
        ("$centerSphere", [center, angle]) => {
            let (center, angle) = (earth_point(*center).ok()?, length(angle)?);
            (Form::Cap(Vector::of(center), angle), sphere::cap_bounds(center, angle))
        }
        ("$polygon", [_, _, _, ..]) => {
            let polygon = Polygon::new(operands.iter().copied().map(pair).collect::<Option<_>>()?, Vec::new());
            let bounds = vec![polygon.bounding_rect()?];
            (Form::Polygon(polygon), bounds)
        }
        _ => return None,
    })
}

fn list(json: Value<'_>) -> Result<Vec<Value<'_>>> {
    let values: Vec<_> = json.elements().take(MAX_VERTICES + 1).collect();
    if values.is_empty() || values.len() > MAX_VERTICES {
        return Err(Error::bad_request(format!(
            "a shape needs an array of 1 to {MAX_VERTICES} values, not {}",
            quoted(json)
        )));
    }
    Ok(values)
}

impl Geometry {
    fn parse(json: Value<'_>) -> Result<Geometry> {
        let mut geometry = Geometry::default();
        if let Some(crs) = json.member("crs") {
            let name = crs.member("properties").and_then(|all| all.member("name")).map(Value::text).unwrap_or_default();
            geometry.is_oriented = name == STRICT_WINDING;
            if !geometry.is_oriented && !DEFAULT_SYSTEMS.contains(&&*name) {
                return Err(Error::bad_request(format!("unknown coordinate reference system {}", quoted(crs))));
            }
        }
        let collected = json.member("geometries").map_or_else(|| Ok(vec![json]), list)?;
        for shape in collected {
            let kind = shape.member("type").map_or("Point".into(), Value::text);
            let coordinates = shape.member("coordinates").unwrap_or(shape);
            match kind.strip_prefix("Multi") {
                Some(kind) => list(coordinates)?.into_iter().try_for_each(|part| geometry.add(kind, part))?,
                None => geometry.add(&kind, coordinates)?,
            }
        }
        Ok(geometry)
    }

    fn add(&mut self, kind: &str, coordinates: Value<'_>) -> Result<()> {
        let line = match kind {
            "Point" => self.line(&[coordinates, coordinates])?,
            "LineString" => self.line(&list(coordinates)?)?,
            "Polygon" => {
                let rings = list(coordinates)?.into_iter().map(|ring| self.ring(ring)).collect::<Result<_>>()?;
                self.polygons.push(rings);
                return Ok(());
            }
            _ => return Err(Error::bad_request(format!("unknown GeoJSON type {}", quoted(kind)))),
        };
        self.lines.push(Outline::new(line));
        Ok(())
    }

    fn line(&mut self, positions: &[Value<'_>]) -> Result<Vec<Vector>> {
        self.vertices += positions.len();
        if positions.len() < 2 || self.vertices > MAX_VERTICES {
            return Err(Error::bad_request(format!("a shape must have 2 to {MAX_VERTICES} vertices")));
        }
        positions.iter().map(|position| earth_point(*position).map(Vector::of)).collect()
    }

    fn ring(&mut self, json: Value<'_>) -> Result<Outline> {
        let mut ring = self.line(&list(json)?)?;
        ring.dedup();
        let problem = if ring.first() != ring.last() {
            "is not closed"
        } else if ring.len() < 4 {
            "has fewer than three different vertices"
        } else if sphere::crosses_itself(&ring) {
            "crosses itself"
        } else {
            return Ok(Outline::new(ring));
        };
        Err(Error::bad_request(format!("the ring {} {problem}", quoted(json))))
    }

    fn outlines(&self) -> impl Iterator<Item = &Outline> {
        self.polygons.iter().flatten().chain(&self.lines)
    }

    fn contains(&self, point: Vector) -> bool {
        let in_smaller_side = |ring: &Outline| ring.opposite_area(point).abs() > TAU;
        let is_inside = |(outer, holes): (&Outline, &[Outline])| {
            let in_outer = if self.is_oriented { outer.opposite_area(point) < 0.0 } else { in_smaller_side(outer) };
            in_outer && !holes.iter().any(in_smaller_side)
        };
        self.polygons.iter().filter_map(|rings| rings.split_first()).any(is_inside)
            || self.outlines().any(|line| line.touches(point))
    }

    /// A cap that is smaller than a hemisphere contains the edges between its points.
    fn bounds(&self) -> Vec<Rect> {
        let vertices = || self.outlines().flat_map(|line| &line.vertices);
        let center = Vector::mean(vertices());
        let axis = Vector::of(center);
        let angle = vertices().map(|vertex| axis.angle(*vertex)).fold(0.0, f64::max);
        let is_enclosed = angle < 1.5 && !self.contains(Vector::of(sphere::antipode(center)));
        sphere::cap_bounds(center, if is_enclosed { angle } else { PI })
    }
}
