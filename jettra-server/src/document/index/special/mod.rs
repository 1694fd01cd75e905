//! Hashed, wildcard, text, geospatial and vector indexes: their definitions and keys. All of this is replicated logic.
//!
//! A hashed index is stored like an ascending one. In the other kinds, the ordinary fields of a compound index form a
//! *partition*: a hash of their values precedes the key, so a query can use them if it has an equality on each.

pub mod geo;
pub mod geo_key;
mod keys;
#[cfg(test)]
mod tests;
pub mod text;
pub mod vector;
pub mod wildcard;

use std::sync::Arc;

use self::geo::GeoIndex;
use self::text::TextIndex;
use self::vector::VectorIndex;
use self::wildcard::WildcardIndex;
use super::fault::IndexFault;
use super::key::KeyVersion;
use super::pattern::{Key, KeyPattern, KeyType};
use crate::document::budget::steps::{Shape, StepBudget, VALUE_STEPS, charge_path};
use crate::document::sort::SortPart;
use crate::document::value::Value;
use crate::error::{Error, Result};

/// The options that belong to one type of key.
pub const TYPED_OPTIONS: [(&str, KeyType); 12] = [
    ("weights", KeyType::Text),
    ("default_language", KeyType::Text),
    ("language_override", KeyType::Text),
    ("textIndexVersion", KeyType::Text),
    ("analyzer", KeyType::Text),
    ("2dsphereIndexVersion", KeyType::Sphere),
    ("bits", KeyType::Plane),
    ("min", KeyType::Plane),
    ("max", KeyType::Plane),
    (vector::FIELDS, KeyType::Vector),
    (vector::DIMENSIONS, KeyType::Vector),
    (vector::SIMILARITY, KeyType::Vector),
];

/// An index with a key that is not simply ascending or descending.
#[derive(Debug)]
pub struct SpecialIndex {
    /// The keys as MongoDB lists them.
    pub pattern: KeyPattern,
    pub layout: Layout,
}

#[derive(Debug)]
pub enum Layout {
    Hashed(Vec<SortPart>),
    Wildcard(WildcardIndex),
    Text(Arc<TextIndex>),
    Geo(GeoIndex),
    Vector(VectorIndex),
}

impl SpecialIndex {
    /// `None` for an ordinary index. `options` is the whole definition.
    pub(in crate::document) fn parse(pattern: &KeyPattern, options: Value<'_>) -> Result<Option<SpecialIndex>> {
        let mut given = TYPED_OPTIONS.iter().filter(|(name, _)| option(options, name).is_some());
        if let Some((name, kind)) = given.find(|(_, kind)| !pattern.has(*kind)) {
            return Err(invalid(format!("the option {name} applies only to a {} index", kind.name())));
        }
        let special: Vec<&Key> = pattern.0.iter().filter(|key| !key.is_ordinary()).collect();
        if option(options, "wildcardProjection").is_some() && !special.iter().any(|key| key.kind.is_direction()) {
            return Err(Error::bad_request("the option wildcardProjection applies only to a wildcard index"));
        }
        let Some(kind) = special.first().map(|key| key.kind) else { return Ok(None) };
        let may_repeat = matches!(kind, KeyType::Text | KeyType::Sphere | KeyType::Vector);
        if let Some(other) = special[1..].iter().find(|key| key.kind != kind || !may_repeat) {
            return Err(invalid(format!("{} and {} need separate indexes", special[0].path, other.path)));
        }
        let layout = match kind {
            KeyType::Vector => Layout::Vector(VectorIndex::parse(pattern, options)?),
            KeyType::Hashed => Layout::Hashed(parts(&pattern.0, options)?),
            KeyType::Text => Layout::Text(Arc::new(TextIndex::parse(pattern, options)?)),
            KeyType::Sphere | KeyType::Plane => Layout::Geo(GeoIndex::parse(pattern, options)?),
            KeyType::Ascending | KeyType::Descending => Layout::Wildcard(WildcardIndex::parse(pattern, options)?),
        };
        let index = SpecialIndex { pattern: text::listed_pattern(pattern), layout };
        index.check_common_options(options).map(|()| Some(index))
    }

    fn check_common_options(&self, options: Value<'_>) -> Result<()> {
        let unsupported: &[&str] = match self.layout {
            Layout::Hashed(_) => &["unique"],
            Layout::Vector(_) => &["unique", "sparse", "expireAfterSeconds", "filter", "hidden", "collation"],
            Layout::Wildcard(_) => &["unique", "sparse", "expireAfterSeconds"],
            Layout::Geo(_) if self.pattern.0.len() > 1 => &["unique", "expireAfterSeconds"],
            Layout::Text(_) | Layout::Geo(_) => &["expireAfterSeconds"],
        };
        match unsupported.iter().find(|name| option(options, name).is_some_and(|value| value != b"false")) {
            Some(name) => Err(invalid(format!("this {} index does not support the option {name}", self.type_name()))),
            None => Ok(()),
        }
    }

    pub fn type_name(&self) -> &'static str {
        match &self.layout {
            Layout::Hashed(_) => "hashed",
            Layout::Wildcard(_) => "wildcard",
            Layout::Text(_) => "text",
            Layout::Vector(_) => "vector",
            Layout::Geo(index) if index.is_spherical => "2dsphere",
            Layout::Geo(_) => "2d",
        }
    }

    /// The options of its type, as MongoDB lists them.
    pub(in crate::document) fn options(&self) -> Vec<(&'static str, Vec<u8>)> {
        match &self.layout {
            Layout::Hashed(_) => Vec::new(),
            Layout::Vector(index) => vec![(vector::FIELDS, index.json.clone())],
            Layout::Wildcard(index) => index.options(),
            Layout::Text(index) => index.options(),
            Layout::Geo(index) => index.options.clone(),
        }
    }

    /// The usual reason that a document cannot be indexed.
    pub(crate) fn key_fault(&self) -> IndexFault {
        match &self.layout {
            Layout::Hashed(_) => IndexFault::ArrayInHashedIndex,
            Layout::Wildcard(_) | Layout::Vector(_) => IndexFault::InvalidDefinition,
            Layout::Text(_) => IndexFault::UnknownLanguage,
            Layout::Geo(index) if index.is_spherical => IndexFault::InvalidGeometry,
            Layout::Geo(_) => IndexFault::InvalidPair,
        }
    }

    /// The sorted keys of a document; `None` if they are those of an ordinary index.
    pub(in crate::document) fn keys_of(
        &self,
        document: Value<'_>,
        version: KeyVersion,
        level: u64,
    ) -> Result<Option<Vec<Vec<u8>>>> {
        match &self.layout {
            Layout::Hashed(parts) => keys::reject_arrays(parts, document, self.key_fault()).map(|()| None),
            Layout::Vector(_) => Ok(Some(Vec::new())),
            Layout::Wildcard(index) => index.keys_of(document, version).map(Some),
            Layout::Text(index) => index.keys_of(document).map(Some),
            Layout::Geo(index) => index.keys_of(document, version, level).map(Some),
        }
    }

    /// Charges for [`SpecialIndex::keys_of`].
    pub(in crate::document) fn charge(&self, budget: &StepBudget, document: Value<'_>, shape: Shape) -> Result<()> {
        let charge_paths = |parts: &[SortPart]| {
            parts.iter().try_for_each(|part| charge_path(budget, &part.path, (document, shape), 4 * VALUE_STEPS))
        };
        let traversal = shape.traversal();
        match &self.layout {
            Layout::Vector(_) => Ok(()),
            Layout::Hashed(parts) => charge_paths(parts),
            Layout::Wildcard(index) => charge_paths(&index.partition.0).and_then(|()| budget.charge(2 * traversal)),
            Layout::Geo(index) => charge_paths(&index.partition.0).and_then(|()| charge_paths(&index.fields)),
            Layout::Text(index) => {
                charge_paths(&index.ordinary.0)?;
                budget.charge(2 * traversal)?;
                budget.charge(index.analysis_steps(document))
            }
        }
    }
}

fn option<'a>(options: Value<'a>, name: &str) -> Option<Value<'a>> {
    options.member(name).filter(|value| !value.is_null())
}

fn parts<'k>(keys: impl IntoIterator<Item = &'k Key>, options: Value<'_>) -> Result<Vec<SortPart>> {
    keys.into_iter().map(|key| key.to_part(options.model()).map_err(|error| invalid(error.message()))).collect()
}

fn invalid(message: impl Into<String>) -> Error {
    IndexFault::InvalidDefinition.error(message)
}
