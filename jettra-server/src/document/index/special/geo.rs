//! `2dsphere` indexes over points and shapes, and `2d` indexes over points. [`geo_key`] has the format of their keys.
//!
//! The coordinates of a point are exact, so queries test and rank points without reading documents. Each geospatial
//! field has its sections once without a partition, and in a compound index a second time with it.

use super::keys::{Keys, Partition};
use super::{geo_key, invalid, option, parts};
use crate::document::filter::Test;
use crate::document::geo::geojson::shape_type;
use crate::document::geo::geometry::Geometry;
use crate::document::geo::grid::Grid;
use crate::document::geo::{self, Point, float, float_json};
use crate::document::index::fault::IndexFault;
use crate::document::index::key::KeyVersion;
use crate::document::index::pattern::{KeyPattern, KeyType};
use crate::document::parsing::context::quoted;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::replay;

#[derive(Debug)]
pub struct GeoIndex {
    pub fields: Vec<SortPart>,
    pub partition: Partition,
    pub is_spherical: bool,
    pub grid: Grid,
    pub(super) options: Vec<(&'static str, Vec<u8>)>,
}

impl GeoIndex {
    pub(super) fn parse(pattern: &KeyPattern, given: Value<'_>) -> Result<GeoIndex> {
        let integer = |name: &str, min: i64, max: i64| {
            let checked = |value: Value<'_>| match value.integer() {
                Some(value) if (min..=max).contains(&value) => Ok(value.to_string().into_bytes()),
                _ => Err(invalid(format!("{name} must be an integer from {min} to {max}"))),
            };
            option(given, name).map(checked).transpose()
        };
        let (is_spherical, mut options) = (pattern.has(KeyType::Sphere), Vec::new());
        let grid = if is_spherical {
            // Version 1 is not sparse. The later ones differ only in MongoDB's storage.
            let version = integer("2dsphereIndexVersion", 2, 3)?;
            options.push(("2dsphereIndexVersion", version.unwrap_or_else(|| b"3".to_vec())));
            Grid::EARTH
        } else if pattern.0.first().is_some_and(|key| key.is_ordinary()) {
            return Err(invalid("the 2d field must be the first of its index"));
        } else {
            options.extend(integer("bits", 1, 32)?.map(|bits| ("bits", bits)));
            let mut bound = |name, default| {
                let Some(value) = option(given, name) else { return Some(default) };
                float(value).inspect(|value| options.push((name, float_json(*value, given.model()))))
            };
            let grid = bound("min", -180.0).zip(bound("max", 180.0)).and_then(|(min, max)| Grid::square(min, max));
            grid.ok_or_else(|| invalid("min and max must be finite numbers, and min the smaller one"))?
        };
        let keys = |is_ordinary| parts(pattern.0.iter().filter(|key| key.is_ordinary() == is_ordinary), given);
        Ok(GeoIndex { fields: keys(false)?, partition: Partition(keys(true)?), is_spherical, grid, options })
    }

    /// The bytes before the cell, for the field at a position. An empty partition stands for all documents.
    fn prefix(field: usize, partition: &[u8]) -> Vec<u8> {
        [&[2 * field as u8 + u8::from(!partition.is_empty())], partition].concat()
    }

    /// The bytes before the cell for a query on `path`, if that is a geospatial field of the index.
    pub(crate) fn prefix_of_query(&self, path: &Path, conjuncts: &[&Test]) -> Option<Vec<u8>> {
        let field = self.fields.iter().position(|field| field.path == *path)?;
        Some(GeoIndex::prefix(field, &self.partition.of_query(conjuncts, true).unwrap_or_default()))
    }

    pub(super) fn keys_of(&self, document: Value<'_>, version: KeyVersion, level: u64) -> Result<Vec<Vec<u8>>> {
        let mut partitions = self.partition.of_document(document, version)?;
        partitions.extend((!self.partition.0.is_empty()).then(Vec::new));

        let mut keys = Keys::default();
        for (field, SortPart { path, .. }) in self.fields.iter().enumerate() {
            for value in self.locations(path, document) {
                let shape = shape_type(value).filter(|_| self.is_spherical && geo::pair(value).is_none());
                let suffixes = match shape {
                    Some(kind) => geo_key::shape_suffixes(&checked_shape(kind, path, value, level)?),
                    None => vec![geo_key::point_suffix(self.grid, self.checked_point(path, value, level)?)],
                };

                for partition in &partitions {
                    let prefix = GeoIndex::prefix(field, partition);
                    let prefix = if shape.is_some() { geo_key::shape_prefix(&prefix) } else { prefix };
                    suffixes.iter().try_for_each(|suffix| keys.add(&[&prefix, suffix]))?;
                }
            }
        }
        Ok(keys.sorted())
    }

    /// The values that must be geometries. A `2d` index also takes arrays of points, and skips scalars.
    fn locations<'a>(&self, path: &Path, document: Value<'a>) -> Vec<Value<'a>> {
        let is_container = |value: Value<'_>| matches!(value.kind(), Kind::Array | Kind::Object);
        let mut locations = Vec::new();
        for value in path.values(document) {
            if !self.is_spherical && value.elements().next().is_some_and(is_container) {
                locations.extend(value.elements());
            } else if is_container(value) || (self.is_spherical && value.kind() > Kind::Null) {
                locations.push(value);
            }
        }
        locations.retain(|value| !matches!(value.bytes(), b"[]" | b"{}"));
        locations
    }

    fn checked_point(&self, path: &Path, value: Value<'_>, level: u64) -> Result<Point> {
        let point = if self.is_spherical { geo::stored_point(value) } else { geo::pair(value) };
        let is_typed_point = || value.member("type").is_some_and(|kind| kind.text() == "Point");
        let (fault, expected) = match point {
            Some(point) if self.grid.contains(point) => return Ok(point),
            None if self.is_spherical && replay::STORED_SHAPES.is_on(level) && !is_typed_point() => {
                (IndexFault::InvalidGeometry, "a coordinate pair or a GeoJSON geometry of a known type")
            }
            _ if self.is_spherical => (IndexFault::InvalidGeometry, "a point with a valid longitude and latitude"),
            Some(_) => (IndexFault::OutOfBounds, "between min and max of the 2d index"),
            None => (IndexFault::InvalidPair, "a coordinate pair"),
        };
        Err(fault.error(format!("Can't extract geo keys: {} at {path} is not {expected}", quoted(value))))
    }
}

fn checked_shape(kind: &str, path: &Path, value: Value<'_>, level: u64) -> Result<Geometry> {
    if !replay::STORED_SHAPES.is_on(level) {
        let message = format!("a stored {kind} is not supported: geospatial indexes and queries work on points only");
        return Err(IndexFault::InvalidGeometry.error(message));
    }

    let shape = Geometry::stored(value).and_then(|shape| shape.validate().map(|()| shape));
    shape.map_err(|cause| {
        let message = format!("Can't extract geo keys: invalid {kind} at {path}: {}", cause.message());
        IndexFault::InvalidGeometry.error(message)
    })
}
