//! The definition of a vector index. It has no entries, so it is ready at once and never rejects a write.

use std::sync::Arc;

use super::{invalid, option};
use crate::document::IndexDefinition;
use crate::document::index::pattern::{Key, KeyPattern, KeyType};
use crate::document::json::push_string;
use crate::document::names::quote_truncated;
use crate::document::parsing::context::quoted;
use crate::document::path::Path;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};
use crate::document::vector::{MAX_DIMENSIONS, MAX_FILTERS, Similarity, VectorField};
use crate::error::Result;

/// The list of vector and filter fields, as in a definition of Atlas. It is the stored form.
pub const FIELDS: &str = "fields";
/// These two options are a short form of [`FIELDS`] that applies to each key.
pub const DIMENSIONS: &str = "numDimensions";
pub const SIMILARITY: &str = "similarity";
pub const OPTIONS: [&str; 3] = [FIELDS, DIMENSIONS, SIMILARITY];

/// The size of [`FIELDS`] as JSON.
pub const MAX_FIELDS_BYTES: usize = 64 << 10;
/// These tune an approximate index. They are only listed, because an exact search has no use for them.
const TUNING: [(&str, Kind); 3] =
    [("quantization", Kind::String), ("indexingMethod", Kind::String), ("hnswOptions", Kind::Object)];

#[derive(Debug)]
pub struct VectorIndex {
    pub fields: Vec<VectorField>,
    /// [`FIELDS`], with the members of each in a fixed order.
    pub json: Vec<u8>,
}

impl VectorIndex {
    pub(super) fn parse(pattern: &KeyPattern, options: Value<'_>) -> Result<VectorIndex> {
        if let Some(key) = pattern.0.iter().find(|key| key.kind != KeyType::Vector) {
            return Err(invalid(format!("a vector index has only vector keys: give {} its own index", key.path)));
        }
        let Some(fields) = option(options, FIELDS) else {
            return VectorIndex::of_fields(options.model().value(&expand(pattern, options)));
        };

        if option(options, DIMENSIONS).or(option(options, SIMILARITY)).is_some() {
            return Err(invalid("specify either fields, or numDimensions and similarity"));
        }
        let index = VectorIndex::of_fields(fields)?;
        if index.pattern() != *pattern {
            return Err(invalid("the keys of a vector index must be the paths of its vector fields"));
        }
        Ok(index)
    }

    fn of_fields(list: Value<'_>) -> Result<VectorIndex> {
        if list.len() > MAX_FIELDS_BYTES {
            return Err(invalid(format!("fields has {} bytes; the limit is {MAX_FIELDS_BYTES}", list.len())));
        }

        let mut fields = Vec::new();
        let mut filters = Vec::new();
        let mut json = Vec::new();
        let mut array = ArrayWriter::new(&mut json);
        for field in list.elements() {
            match parse_field(field, array.element())? {
                Field::Vector(vector) => fields.push(vector),
                Field::Filter(path) => filters.push(path),
            }
        }
        array.end();

        filters.truncate(MAX_FILTERS);
        let filters: Arc<[Path]> = filters.into();
        fields.iter_mut().for_each(|field| field.filters = filters.clone());

        if fields.is_empty() {
            return Err(invalid("fields must be an array with at least one field of the type vector"));
        }
        Ok(VectorIndex { fields, json })
    }

    fn pattern(&self) -> KeyPattern {
        let key = |field: &VectorField| Key { path: field.path.to_string(), kind: KeyType::Vector };
        KeyPattern(self.fields.iter().map(key).collect())
    }
}

impl IndexDefinition {
    /// The vector index with these [`FIELDS`].
    pub fn of_vector_fields(name: &str, fields: Value<'_>) -> Result<IndexDefinition> {
        let index = VectorIndex::of_fields(fields)?;

        let mut json = Vec::new();
        let mut object = ObjectWriter::new(&mut json);
        push_string(object.key("name"), name);
        index.pattern().push_pairs(object.key("keys"));
        object.key(FIELDS).extend(index.json);
        push_string(object.key("model"), fields.model().as_str());
        object.end();
        IndexDefinition::parse(&json)
    }
}

/// The [`FIELDS`] that the short form stands for.
fn expand(pattern: &KeyPattern, options: Value<'_>) -> Vec<u8> {
    let mut json = Vec::new();
    let mut array = ArrayWriter::new(&mut json);
    for key in &pattern.0 {
        let mut object = ObjectWriter::new(array.element());
        push_string(object.key("type"), "vector");
        push_string(object.key("path"), &key.path);
        for name in [DIMENSIONS, SIMILARITY] {
            object.key(name).extend_from_slice(member(options, name).bytes());
        }
        object.end();
    }
    array.end();
    json
}

/// A member, or null.
fn member<'a>(object: Value<'a>, name: &str) -> Value<'a> {
    object.member(name).unwrap_or(object.model().value(b"null"))
}

enum Field {
    Vector(VectorField),
    Filter(Path),
}

/// Parses a field and appends its stored form.
fn parse_field(json: Value<'_>, out: &mut Vec<u8>) -> Result<Field> {
    let kind = member(json, "type").text();
    let is_vector = match &*kind {
        "vector" => true,
        "filter" => false,
        "autoEmbed" | "text" => {
            return Err(invalid(format!("the field type {kind} is not supported: store embeddings, and use vector")));
        }
        _ => return Err(invalid(format!("the type of a field must be vector or filter: {}", quoted(json)))),
    };

    let is_known = |name: &str| match name {
        "type" | "path" => true,
        DIMENSIONS | SIMILARITY => is_vector,
        _ => is_vector && TUNING.iter().any(|(known, _)| *known == name),
    };
    if let Some((name, _)) = json.members().find(|(name, _)| !is_known(name)) {
        return Err(invalid(format!("a {kind} field does not take the option {}", quote_truncated(&name))));
    }
    let path = Path::parse(&member(json, "path").text(), json.model())
        .map_err(|error| invalid(format!("the path of a {kind} field: {}", error.message())))?;

    let mut object = ObjectWriter::new(out);
    push_string(object.key("type"), &kind);
    push_string(object.key("path"), path.text());
    let field = if is_vector { Field::Vector(parse_vector(path, json, &mut object)?) } else { Field::Filter(path) };
    object.end();
    Ok(field)
}

fn parse_vector(path: Path, json: Value<'_>, object: &mut ObjectWriter<'_>) -> Result<VectorField> {
    let wrong = |name: &str, wanted: &str| {
        invalid(format!("{name} of the vector field {path} must be {wanted}, not {}", quoted(member(json, name))))
    };

    let dimensions = member(json, DIMENSIONS).integer().and_then(|count| usize::try_from(count).ok());
    let Some(dimensions @ 1..=MAX_DIMENSIONS) = dimensions else {
        return Err(wrong(DIMENSIONS, &format!("an integer from 1 to {MAX_DIMENSIONS}")));
    };
    let similarity = Similarity::ALL.into_iter().find(|known| known.name() == member(json, SIMILARITY).text());
    let similarity = similarity.ok_or_else(|| wrong(SIMILARITY, "cosine, dotProduct or euclidean"))?;

    object.key(DIMENSIONS).extend(dimensions.to_string().bytes());
    push_string(object.key(SIMILARITY), similarity.name());
    for (name, kind) in TUNING {
        let Some(value) = option(json, name) else { continue };
        if value.kind() != kind {
            return Err(wrong(name, if kind == Kind::String { "a string" } else { "an object" }));
        }
        object.key(name).extend_from_slice(value.bytes());
    }
    Ok(VectorField { path, dimensions, similarity, filters: Arc::default() })
}
