//! `2dsphere` and `2d` indexes over points. A key is `section | partition | cell | x | y`.
//!
//! The coordinates are exact, so queries test and rank points without reading documents. Each geospatial field has one
//! section without a partition, and in a compound index a second one with it.

use super::keys::{Keys, Partition};
use super::{invalid, option, parts};
use crate::document::filter::Test;
use crate::document::geo::grid::Grid;
use crate::document::geo::{self, Point, float, float_json};
use crate::document::index_fault::IndexFault;
use crate::document::index_key::KeyVersion;
use crate::document::index_pattern::{KeyPattern, KeyType};
use crate::document::path::Path;
use crate::document::place::quoted;
use crate::document::sort::SortPart;
use crate::document::value::{Kind, Value};
use crate::error::Result;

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

    /// The cell code and the point of a key.
    pub fn decode(key: &[u8]) -> (u64, Point) {
        let [code, x, y] =
            key.as_rchunks::<8>().1.last_chunk::<3>().copied().unwrap_or_default().map(u64::from_be_bytes);
        (code, Point { x: f64::from_bits(x), y: f64::from_bits(y) })
    }

    pub(super) fn keys_of(&self, document: Value<'_>, version: KeyVersion) -> Result<Vec<Vec<u8>>> {
        let mut partitions = self.partition.of_document(document, version)?;
        let mut keys = Keys::default();
        partitions.extend((!self.partition.0.is_empty()).then(Vec::new));
        for (field, SortPart { path, .. }) in self.fields.iter().enumerate() {
            for value in self.locations(path, document) {
                let point = self.checked_point(path, value)?;
                let suffix = [self.grid.code(point), point.x.to_bits(), point.y.to_bits()].map(u64::to_be_bytes);
                for partition in &partitions {
                    keys.add(&[&GeoIndex::prefix(field, partition), suffix.as_flattened()])?;
                }
            }
        }
        Ok(keys.sorted())
    }

    /// The values that must be points. A `2d` index also takes arrays of points, and skips scalars.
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

    fn checked_point(&self, path: &Path, value: Value<'_>) -> Result<Point> {
        let point = if self.is_spherical { geo::stored_point(value)? } else { geo::pair(value) };
        let (fault, expected) = match point {
            Some(point) if self.grid.contains(point) => return Ok(point),
            _ if self.is_spherical => (IndexFault::InvalidGeometry, "a point with a valid longitude and latitude"),
            Some(_) => (IndexFault::OutOfBounds, "between min and max of the 2d index"),
            None => (IndexFault::InvalidPair, "a coordinate pair"),
        };
        Err(fault.error(format!("Can't extract geo keys: {} at {path} is not {expected}", quoted(value))))
    }
}
