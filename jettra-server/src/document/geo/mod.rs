//! Points, and the geometry that queries apply to them.

pub mod grid;
pub mod near;
mod outline;
pub mod region;
mod sphere;

use super::index_fault::IndexFault;
use super::model::ValueModel;
use super::numeric::Numeric;
use super::place::quoted;
use super::value::{Kind, Value};
use crate::error::{Error, Result};

/// On the sphere, `x` is the longitude and `y` the latitude, in degrees.
pub type Point = geo::Coord<f64>;

/// The types of RFC 7946 other than `Point`.
const SHAPES: [&str; 6] =
    ["LineString", "Polygon", "MultiPoint", "MultiLineString", "MultiPolygon", "GeometryCollection"];

/// A finite number as a float, without a negative zero.
pub fn float(json: Value<'_>) -> Option<f64> {
    let value = match json.kind() {
        Kind::Number if json.wrapped_kind().is_some() => Numeric::of(json).ok()?.to_f64(),
        Kind::Number => std::str::from_utf8(&json).ok()?.parse().ok()?,
        _ => return None,
    };
    value.is_finite().then_some(value + 0.0)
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

/// A coordinate pair or a GeoJSON point in a document; `None` for a value that is not a geometry.
///
/// # Errors
/// `bad_request` for another GeoJSON shape.
pub fn stored_point(json: Value<'_>) -> Result<Option<Point>> {
    if let Some(point) = pair(json) {
        return Ok(Some(point));
    }
    match json.member("type").map(Value::text).as_deref() {
        Some("Point") => {
            Ok(json.member("coordinates").and_then(pair).filter(|point| grid::Grid::EARTH.contains(*point)))
        }
        Some(shape) if SHAPES.contains(&shape) => Err(IndexFault::InvalidGeometry
            .error(format!("a stored {shape} is not supported: geospatial indexes and queries work on points only"))),
        _ => Ok(None),
    }
}

/// A longitude and a latitude in a query.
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
