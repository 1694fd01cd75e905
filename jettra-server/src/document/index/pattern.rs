//! The keys of an index as users write them, such as `{"city":1,"location":"2dsphere"}`.

use crate::document::json::push_string;
use crate::document::model::ValueModel;
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::sort::{MAX_SORT_PATHS, SortPart};
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The name that stands for all fields.
pub const WILDCARD: &str = "$**";
/// The fields of a text index count as one key, so a pattern may exceed [`MAX_SORT_PATHS`] paths.
const MAX_PATHS: usize = 256;

/// How one path is indexed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyType {
    Ascending,
    Descending,
    Hashed,
    Text,
    Sphere,
    Plane,
    Vector,
}

impl KeyType {
    fn parse(json: Value<'_>) -> Option<KeyType> {
        match json.integer() {
            Some(1) => Some(KeyType::Ascending),
            Some(-1) => Some(KeyType::Descending),
            _ => [KeyType::Hashed, KeyType::Text, KeyType::Sphere, KeyType::Plane, KeyType::Vector]
                .into_iter()
                .find(|known| known.name() == json.text()),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            KeyType::Ascending => "1",
            KeyType::Descending => "-1",
            KeyType::Hashed => "hashed",
            KeyType::Text => "text",
            KeyType::Sphere => "2dsphere",
            KeyType::Plane => "2d",
            KeyType::Vector => "vector",
        }
    }

    pub fn is_direction(self) -> bool {
        matches!(self, KeyType::Ascending | KeyType::Descending)
    }

    fn push_json(self, out: &mut Vec<u8>) {
        if self.is_direction() { out.extend_from_slice(self.name().as_bytes()) } else { push_string(out, self.name()) }
    }
}

/// One key of a pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    /// A path, which may end in [`WILDCARD`].
    pub path: String,
    pub kind: KeyType,
}

impl Key {
    pub fn is_wildcard(&self) -> bool {
        self.path.rsplit('.').next() == Some(WILDCARD)
    }

    /// Whether it is one path in ascending or descending order.
    pub fn is_ordinary(&self) -> bool {
        self.kind.is_direction() && !self.is_wildcard()
    }

    pub(in crate::document) fn to_part(&self, model: ValueModel) -> Result<SortPart> {
        Ok(SortPart { path: Path::parse(&self.path, model)?, is_descending: self.kind == KeyType::Descending })
    }
}

/// The keys of an index, in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyPattern(pub Vec<Key>);

impl KeyPattern {
    /// Reads an object such as `{"a":1,"b":"text"}`.
    pub fn of_json(json: Value<'_>) -> Result<KeyPattern> {
        if !json.is_object() {
            return Err(Error::bad_request("the keys of an index are an object such as {\"age\":-1,\"name\":1}"));
        }
        let keys = json.members().map(|(path, kind)| match KeyType::parse(kind) {
            Some(kind) => Ok(Key { path: path.into_owned(), kind }),
            None => Err(Error::bad_request(format!(
                "{} takes 1 (ascending) or -1 (descending), or \"text\", \"2dsphere\", \"2d\" or \"hashed\", not {}",
                quote_truncated(&path),
                crate::document::parsing::context::quoted(kind)
            ))),
        });
        KeyPattern::checked(keys, json.model())
    }

    /// Reads an array such as `[["a",1],["b","text"]]`.
    pub(in crate::document) fn of_pairs(json: Value<'_>) -> Result<KeyPattern> {
        let invalid = || Error::bad_request("keys must be an array such as [[\"a\",1],[\"b\",-1]]");
        if json.kind() != Kind::Array {
            return Err(invalid());
        }
        let keys = json.elements().map(|pair| match pair.elements().take(3).collect::<Vec<_>>()[..] {
            [path, kind] if path.kind() == Kind::String => {
                Ok(Key { path: path.text().into_owned(), kind: KeyType::parse(kind).ok_or_else(invalid)? })
            }
            _ => Err(invalid()),
        });
        KeyPattern::checked(keys, json.model())
    }

    fn checked(given: impl Iterator<Item = Result<Key>>, model: ValueModel) -> Result<KeyPattern> {
        let mut keys: Vec<Key> = Vec::new();
        for key in given.take(MAX_PATHS + 1) {
            let key = key?;
            if key.path != WILDCARD {
                Path::parse(key.path.strip_suffix(".$**").unwrap_or(&key.path), model)?;
            }
            if keys.iter().any(|other| other.path == key.path) {
                return Err(Error::bad_request(format!("keys: {} appears twice", key.path)));
            }
            keys.push(key);
        }
        let limit = if keys.iter().filter(|key| key.kind != KeyType::Text).count() > MAX_SORT_PATHS {
            MAX_SORT_PATHS
        } else {
            MAX_PATHS
        };
        if keys.len() > limit {
            return Err(Error::bad_request(format!("keys: {} paths exceed the limit of {limit}", keys.len())));
        }
        Ok(KeyPattern(keys))
    }

    pub fn of_parts(parts: &[SortPart]) -> KeyPattern {
        let key = |part: &SortPart| Key {
            path: part.path.to_string(),
            kind: if part.is_descending { KeyType::Descending } else { KeyType::Ascending },
        };
        KeyPattern(parts.iter().map(key).collect())
    }

    /// Whether it is `{"_id":1}`.
    pub fn is_primary(&self) -> bool {
        matches!(&self.0[..], [Key { path, kind: KeyType::Ascending }] if path == "_id")
    }

    pub fn has(&self, kind: KeyType) -> bool {
        self.0.iter().any(|key| key.kind == kind)
    }

    /// The name that MongoDB's drivers give the index by default, such as `a_1_b_text`.
    pub fn driver_name(&self) -> String {
        self.0.iter().map(|key| format!("{}_{}", key.path, key.kind.name())).collect::<Vec<_>>().join("_")
    }

    /// The pattern as a JSON object.
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        self.0.iter().for_each(|key| key.kind.push_json(object.key(&key.path)));
        object.end();
        out
    }

    /// Appends the pattern as an array of pairs.
    pub fn push_pairs(&self, out: &mut Vec<u8>) {
        let mut pairs = ArrayWriter::new(out);
        for key in &self.0 {
            let mut pair = ArrayWriter::new(pairs.element());
            push_string(pair.element(), &key.path);
            key.kind.push_json(pair.element());
            pair.end();
        }
        pairs.end();
    }
}
