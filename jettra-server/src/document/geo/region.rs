//! The regions of `$geoWithin` and `$geoIntersects`.

use std::sync::Arc;

use geo_types::{Polygon, Rect};

use super::effort::Effort;
use super::geometry::Geometry;
use super::grid::Grid;
use super::outline::Outline;
use super::sphere::{self, Vector};
use super::{Point, earth_point, flat_distance, length, pair, plane, stored_point, stored_shape};
use crate::document::budget::steps::Shape;
use crate::document::parsing::context::quoted;
use crate::document::value::Value;
use crate::error::{Error, Result};

/// The vertices of a `$polygon`, all of which are tested for each point.
pub const MAX_FLAT_VERTICES: usize = 10_000;
/// The tests for comparing a region with the shapes in one value, which take a few seconds and cannot be canceled.
const MAX_TESTS: u64 = 1 << 28;
/// The tests for each stored value in `apply`, and the further ones for each value in the operand of the region.
const METERED_TESTS: u64 = 256;
const METERED_TESTS_PER_VALUE: u64 = 2;
const TEST_STEPS: u64 = 4;
const INTERSECTS: &str = "$geoIntersects";

/// A set of points, which includes its boundary.
#[derive(Debug, Clone)]
pub struct Region {
    /// The operator and its operand, as they were written.
    pub operator: &'static str,
    pub json: Box<[u8]>,
    /// Rectangles that together contain the region.
    pub bounds: Vec<Rect>,
    form: Arc<Form>,
    /// Whether it is compared only with shapes that an index has validated.
    trusts_shapes: bool,
    /// The limit on tests for each stored value, if `apply` evaluates the region.
    tests_per_value: Option<u64>,
}

#[derive(Debug)]
enum Form {
    Box,
    Circle(Point, f64),
    Polygon(Polygon),
    Cap(Vector, f64),
    Geometry(Geometry),
}

impl Region {
    pub fn parse(operator: &'static str, json: Value<'_>) -> Result<Region> {
        let mut members = json.members();
        let is_within = operator != INTERSECTS;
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
                let mut geometry = Geometry::queried(operand)?;
                if is_within && geometry.polygons.is_empty() {
                    return Err(Error::bad_request(format!("{operator} takes a Polygon or a MultiPolygon")));
                }
                if is_within {
                    geometry.lines = Outline::default();
                }

                let bounds = geometry.bounds();
                (Form::Geometry(geometry), bounds)
            }
            (Some((name, operand)), None) if is_within => legacy(&name, &list(operand)?).ok_or_else(invalid)?,
            _ => return Err(invalid()),
        };
        Ok(Region {
            operator,
            json: json.into(),
            bounds,
            form: Arc::new(form),
            trusts_shapes: false,
            tests_per_value: None,
        })
    }

    /// Parses a region for `apply`. Its comparisons stop at the work that [`Region::steps_per_value`] pays for.
    pub fn parse_metered(operator: &'static str, json: Value<'_>) -> Result<Region> {
        let tests = METERED_TESTS + METERED_TESTS_PER_VALUE * Shape::of(&json).values;
        Ok(Region { tests_per_value: Some(tests), ..Region::parse(operator, json)? })
    }

    /// The same region, for values that a `2dsphere` index has accepted.
    pub fn for_indexed_shapes(&self) -> Region {
        Region { trusts_shapes: true, ..self.clone() }
    }

    /// The steps of [`Region::holds`] for each value, at any depth, in its argument.
    pub fn steps_per_value(&self) -> u64 {
        TEST_STEPS * self.tests_per_value.unwrap_or(MAX_TESTS)
    }

    pub fn contains(&self, point: Point) -> bool {
        self.bounds.iter().any(|rect| plane::rect_contains(rect, point))
            && match &*self.form {
                Form::Box => true,
                Form::Circle(center, radius) => flat_distance(*center, point) <= *radius,
                Form::Polygon(polygon) => plane::polygon_contains(polygon, point),
                _ if !Grid::EARTH.contains(point) => false,
                Form::Cap(center, angle) => center.angle(Vector::of(point)) <= *angle,
                Form::Geometry(geometry) => geometry.covers(Vector::of(point)),
            }
    }

    /// Whether a stored shape can match. Regions in the plane contain only points.
    pub fn is_spherical(&self) -> bool {
        matches!(*self.form, Form::Cap(..) | Form::Geometry(_))
    }

    /// An estimate, in bytes.
    pub fn memory(&self) -> usize {
        let parsed = match &*self.form {
            Form::Geometry(geometry) => geometry.memory(),
            Form::Polygon(polygon) => size_of_val(&polygon.exterior().0[..]),
            Form::Box | Form::Circle(..) | Form::Cap(..) => 0,
        };
        size_of::<Region>() + self.json.len() + parsed
    }

    /// Whether a value is a point or a valid shape that matches or, if `elements` count, has such an element.
    ///
    /// # Errors
    /// `too_large` if the comparison takes too much work.
    pub fn holds(&self, value: Value<'_>, elements: bool) -> Result<bool> {
        let tests = self.tests_per_value.map_or(MAX_TESTS, |tests| tests * Shape::of(&value).values);
        let effort = Effort::new(tests.min(MAX_TESTS));
        let matches = self.matches(value, elements, &effort);
        if effort.is_exhausted() {
            return Err(Error::too_large(format!(
                "the region of {} and the stored shape {} are too intricate to compare: simplify one of them",
                self.operator,
                quoted(value)
            )));
        }
        Ok(matches)
    }

    fn matches(&self, value: Value<'_>, elements: bool, effort: &Effort) -> bool {
        if let Some(point) = stored_point(value) {
            return self.contains(point);
        }
        if self.is_spherical()
            && let Some(shape) = stored_shape(value)
        {
            // Validation costs more than the comparison.
            return self.matches_shape(&shape, effort) && (self.trusts_shapes || shape.validate().is_ok());
        }
        elements && value.elements().any(|element| self.matches(element, false, effort))
    }

    fn matches_shape(&self, shape: &Geometry, effort: &Effort) -> bool {
        match &*self.form {
            Form::Geometry(geometry) if self.operator == INTERSECTS => geometry.intersects(shape, effort),
            Form::Geometry(geometry) => geometry.contains(shape, effort),
            Form::Cap(center, angle) => shape.is_in_cap(*center, *angle),
            Form::Box | Form::Circle(..) | Form::Polygon(_) => false,
        }
    }
}

/// A shape that is given by coordinate pairs, and its bounds.
fn legacy(name: &str, operands: &[Value<'_>]) -> Option<(Form, Vec<Rect>)> {
    Some(match (name, operands) {
        ("$box", [a, b, ..]) => (Form::Box, vec![Rect::new(pair(*a)?, pair(*b)?)]),
        ("$center", [center, radius]) => {
            let center = pair(*center)?;
            let radius = length(*radius)?;
            let reach = Point { x: radius, y: radius } * 1.000_001;
            (Form::Circle(center, radius), vec![Rect::new(center - reach, center + reach)])
        }
        ("$centerSphere", [center, angle]) => {
            let center = earth_point(*center).ok()?;
            let angle = length(*angle)?;
            (Form::Cap(Vector::of(center), angle), sphere::cap_bounds(center, angle))
        }
        ("$polygon", [_, _, _, ..]) => {
            let polygon = Polygon::new(operands.iter().copied().map(pair).collect::<Option<_>>()?, Vec::new());
            let bounds = vec![plane::bounding_rect(&polygon)?];
            (Form::Polygon(polygon), bounds)
        }
        _ => return None,
    })
}

fn list(json: Value<'_>) -> Result<Vec<Value<'_>>> {
    let values: Vec<_> = json.elements().take(MAX_FLAT_VERTICES + 1).collect();
    if values.is_empty() || values.len() > MAX_FLAT_VERTICES {
        return Err(Error::bad_request(format!(
            "a shape needs an array of 1 to {MAX_FLAT_VERTICES} values, not {}",
            quoted(json)
        )));
    }
    Ok(values)
}
