//! Points and shapes, and the geometry that queries apply to them.
//!
//! - `sphere`, `edge`, `outline`, `polygon`, [`geometry`]: from vectors up to the relations between shapes
//! - [`geojson`], `validate`, `sweep`, `skip_list`: parsing and validation; `effort` limits their work
//! - [`grid`], `bounds`: the cells and rectangles in index keys
//! - [`region`], [`near`]: the query operators
//!
//! `apply` parses, validates and bounds stored shapes, so those results, error texts and counts of tests are replicated
//! logic, and so are the regions of validators and partial indexes.
//! They use only `libm`, `robust` and the operations that IEEE 754 defines exactly.

mod bounds;
mod edge;
mod effort;
pub mod geojson;
pub mod geometry;
pub mod grid;
pub mod near;
mod outline;
pub mod plane;
mod polygon;
pub mod region;
mod skip_list;
mod sphere;
mod sweep;
#[cfg(test)]
mod tests;
mod validate;

use super::budget::steps::Shape;
use super::model::ValueModel;
use super::number::numeric::Numeric;
use super::parsing::context::quoted;
use super::value::{Kind, Value};
use crate::error::{Error, Result};

/// On the sphere, `x` is the longitude and `y` the latitude, in degrees.
pub type Point = geo_types::Coord<f64>;

/// A finite number as a float, without a negative zero.
pub fn float(json: Value<'_>) -> Option<f64> {
    let value = match json.kind() {
        Kind::Number if json.wrapped_kind().is_some() => Numeric::of(json).ok()?.to_f64(),
        Kind::Number => std::str::from_utf8(&json).ok()?.parse().ok()?,
        _ => return None,
    };
    value.is_finite().then_some(value + 0.0)
}

/// A non-negative number, which may be infinite.
fn length(json: Value<'_>) -> Option<f64> {
    let is_infinite = matches!(json.bytes(), br#"{"$numberDouble":"Infinity"}"# | br#"{"$numberDecimal":"Infinity"}"#);
    if is_infinite { Some(f64::INFINITY) } else { float(json).filter(|value| *value >= 0.0) }
}

/// A float as a value of the model; null if the model cannot represent it.
pub fn float_json(value: f64, model: ValueModel) -> Vec<u8> {
    Numeric::of_f64(value, model).map_or_else(|| b"null".to_vec(), Numeric::to_json)
}

/// A coordinate pair: the first two values of an array or an object.
pub fn pair(json: Value<'_>) -> Option<Point> {
    let mut values = json.elements().chain(json.members().map(|(_, value)| value));
    Some(Point { x: float(values.next()?)?, y: float(values.next()?)? })
}

/// A coordinate pair or a GeoJSON point in a document.
pub fn stored_point(json: Value<'_>) -> Option<Point> {
    if let Some(point) = pair(json) {
        return Some(point);
    }
    if json.member("type")?.text() != "Point" {
        return None;
    }
    json.member("coordinates").and_then(pair).filter(|point| grid::Grid::EARTH.contains(*point))
}

/// Any other GeoJSON geometry in a document, unless it is malformed.
fn stored_shape(json: Value<'_>) -> Option<geometry::Geometry> {
    geojson::shape_type(json)?;
    geometry::Geometry::stored(json).ok()
}

/// An estimate of the memory that the shapes in a document take when they are parsed.
pub fn parsed_bytes(document: &[u8]) -> usize {
    // Every position, ring and polygon is an array or an object. The bound on the depth counts those.
    geometry::EDGE_BYTES * Shape::bound(document).depth as usize
}

/// A longitude and a latitude.
fn earth_point(json: Value<'_>) -> Result<Point> {
    let point = pair(json).filter(|point| grid::Grid::EARTH.contains(*point));
    point.ok_or_else(|| {
        Error::bad_request(format!(
            "{} is not a longitude from -180 to 180 and a latitude from -90 to 90",
            quoted(json)
        ))
    })
}

fn flat_distance(a: Point, b: Point) -> f64 {
    let Point { x, y } = a - b;
    (x * x + y * y).sqrt()
}
