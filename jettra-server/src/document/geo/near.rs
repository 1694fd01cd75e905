//! A search for the nearest points and shapes: `$near`, `$nearSphere` and `$geoNear`.

use std::f64::consts::PI;

use geo_types::Rect;

use super::grid::Grid;
use super::sphere::{self, EARTH_METERS, Vector};
use super::{Point, earth_point, flat_distance, length, pair, stored_point, stored_shape};
use crate::document::names::quote_truncated;
use crate::document::parsing::context::quoted;
use crate::document::path::Path;
use crate::document::value::Value;
use crate::error::{Error, Result};

/// How distances are measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// In the plane, in the unit of the coordinates.
    Flat,
    Radians,
    Meters,
}

#[derive(Debug, Clone)]
pub struct Near {
    /// `None` stands for the field of the only geospatial index.
    pub path: Option<Path>,
    center: Point,
    axis: Vector,
    pub unit: Unit,
    pub min_distance: f64,
    pub max_distance: f64,
    /// The factor for reported distances.
    pub multiplier: f64,
}

impl Near {
    /// A search without limits around a coordinate pair or a GeoJSON point.
    pub fn around(json: Value<'_>, is_spherical: bool) -> Result<Near> {
        let is_point = json.member("type").is_none_or(|kind| kind.text() == "Point");
        let (center, unit) = match (pair(json), json.member("coordinates")) {
            (Some(_), _) if is_spherical => (earth_point(json)?, Unit::Radians),
            (Some(center), _) => (center, Unit::Flat),
            (None, Some(coordinates)) if is_point => (earth_point(coordinates)?, Unit::Meters),
            _ => {
                return Err(Error::bad_request(format!(
                    "{} is not a GeoJSON point or a coordinate pair",
                    quoted(json)
                )));
            }
        };
        let axis = Vector::of(center);
        Ok(Near { path: None, center, axis, unit, min_distance: 0.0, max_distance: f64::INFINITY, multiplier: 1.0 })
    }

    /// Parses the operators below a path; `None` if they include neither `$near` nor `$nearSphere`.
    pub fn parse(operators: Value<'_>) -> Result<Option<Near>> {
        let Some((operator, operand)) = operators.members().find(|(name, _)| name == "$near" || name == "$nearSphere")
        else {
            return Ok(None);
        };
        let mut near = match operand.member("$geometry") {
            Some(point) => Near { unit: Unit::Meters, ..Near::around(point, true)? },
            None => Near::around(operand, operator == "$nearSphere")?,
        };
        let inner = operand.members().filter(|(name, _)| name.starts_with('$') && name != "$geometry");
        let third = operand.elements().nth(2).map(|limit| ("$maxDistance".into(), limit));
        for (name, value) in operators.members().filter(|(name, _)| *name != operator).chain(inner).chain(third) {
            match &*name {
                "$minDistance" => near.min_distance = non_negative(&name, value)?,
                "$maxDistance" => near.max_distance = non_negative(&name, value)?,
                _ => {
                    return Err(Error::bad_request(format!(
                        "{} cannot be combined with {operator}: use $and",
                        quote_truncated(&name)
                    )));
                }
            }
        }
        Ok(Some(near))
    }

    /// The same search on a field.
    #[must_use]
    pub fn at(self, path: Path) -> Near {
        Near { path: Some(path), ..self }
    }

    fn of_angle(&self, angle: f64) -> f64 {
        if self.unit == Unit::Meters { angle * EARTH_METERS } else { angle }
    }

    /// `None` for a point of a `2d` index that is not on the sphere.
    pub fn distance(&self, point: Point) -> Option<f64> {
        if self.unit == Unit::Flat {
            return Some(flat_distance(self.center, point));
        }
        Grid::EARTH.contains(point).then(|| self.of_angle(self.axis.angle(Vector::of(point))))
    }

    /// A lower bound for the distances in a rectangle.
    pub fn least_distance(&self, rect: Rect) -> f64 {
        if self.unit != Unit::Flat {
            return self.of_angle(sphere::angle_to_rect(self.center, rect));
        }
        let (Point { x, y }, min, max) = (self.center, rect.min(), rect.max());
        flat_distance(self.center, Point { x: x.clamp(min.x, max.x), y: y.clamp(min.y, max.y) })
    }

    /// Whether all points of a rectangle are nearer than the minimum.
    pub fn is_too_near(&self, rect: Rect) -> bool {
        match self.unit {
            _ if self.min_distance == 0.0 => false,
            Unit::Flat => rect.to_lines().iter().all(|side| flat_distance(self.center, side.start) < self.min_distance),
            _ => self.of_angle(PI - sphere::angle_to_rect(sphere::antipode(self.center), rect)) < self.min_distance,
        }
    }

    /// The distance and the value of the nearest point or shape in a document.
    pub fn nearest<'a>(&self, document: Value<'a>) -> Option<(f64, Value<'a>)> {
        let values = self.path.as_ref()?.values(document).into_iter();
        let values = values.flat_map(|value| std::iter::once(value).chain(value.elements()));
        let measured = values.filter_map(|value| Some((self.distance_of(value)?, value)));
        measured.min_by(|a, b| a.0.total_cmp(&b.0))
    }

    fn distance_of(&self, value: Value<'_>) -> Option<f64> {
        match stored_point(value) {
            Some(point) => self.distance(point),
            None if self.unit == Unit::Flat => None,
            None => Some(self.of_angle(stored_shape(value)?.distance(self.axis))),
        }
    }
}

/// The value of an option that is a distance or a factor.
pub fn non_negative(name: &str, json: Value<'_>) -> Result<f64> {
    length(json).ok_or_else(|| Error::bad_request(format!("{name} takes a non-negative number, not {}", quoted(json))))
}
