//! The parts of key generation that the special indexes share.

use crate::document::Collation;
use crate::document::filter::{Condition, Test};
use crate::document::index::fault::IndexFault;
use crate::document::index::key::{self, KeyVersion, MAX_KEYS, Missing};
use crate::document::sort::SortPart;
use crate::document::value::order_key;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The total size of the keys that one document may have in one index.
const MAX_BYTES: usize = 32 << 20;

/// Collects the keys of one document.
#[derive(Default)]
pub struct Keys {
    keys: Vec<Vec<u8>>,
    bytes: usize,
}

impl Keys {
    /// Adds the concatenation of `parts`.
    pub fn add(&mut self, parts: &[&[u8]]) -> Result<()> {
        self.add_whole(parts)?;
        self.keys.last_mut().into_iter().for_each(key::cut);
        Ok(())
    }

    /// Adds a key without truncating it. The caller limits the length of each part.
    pub fn add_whole(&mut self, parts: &[&[u8]]) -> Result<()> {
        let key = parts.concat();
        self.bytes += key.len();
        if self.keys.len() == MAX_KEYS || self.bytes > MAX_BYTES {
            return Err(too_many());
        }
        self.keys.push(key);
        Ok(())
    }

    pub fn sorted(mut self) -> Vec<Vec<u8>> {
        self.keys.sort_unstable();
        self.keys.dedup();
        self.keys
    }
}

pub fn too_many() -> Error {
    Error::bad_request(format!(
        "the document has more than {MAX_KEYS} keys or {} MiB of keys in one index: index fewer fields",
        MAX_BYTES >> 20
    ))
}

/// The ordinary fields by whose values the entries of an index are grouped.
#[derive(Debug)]
pub struct Partition(pub Vec<SortPart>);

impl Partition {
    /// The key prefixes of a document. Without fields there is one, which is empty. Fields of one array give all
    /// combinations of their values, because the equalities of a query may hold for different elements.
    pub(super) fn of_document(&self, document: Value<'_>, version: KeyVersion) -> Result<Vec<Vec<u8>>> {
        Ok(key::of(&self.0, document, Missing::IsNull, Collation::SIMPLE, MAX_KEYS, version)?
            .iter()
            .map(|key| digest(key))
            .collect())
    }

    /// The key prefix of all documents that satisfy `conjuncts`, if these have an equality on each field. If the fields
    /// may have arrays, an array or null matches documents under other prefixes too.
    pub(crate) fn of_query(&self, conjuncts: &[&Test], may_have_arrays: bool) -> Option<Vec<u8>> {
        let mut key = Vec::new();
        for part in &self.0 {
            let operand = conjuncts.iter().find_map(|test| match test {
                _ if !test.suits(Collation::SIMPLE) => None,
                Test::At(path, Condition::Equal(operand)) if *path == part.path => Some(operand),
                Test::At(path, Condition::In(list)) if *path == part.path && list.len() == 1 => list.first(),
                _ => None,
            })?;
            if may_have_arrays && matches!(operand.kind(), Kind::Array | Kind::Null | Kind::Undefined) {
                return None;
            }
            order_key::push(&mut key, Some(operand.bytes()), part.is_descending, operand.value().model());
        }
        key::cut(&mut key);
        Some(digest(&key))
    }
}

fn digest(key: &[u8]) -> Vec<u8> {
    if key.is_empty() { Vec::new() } else { blake3::hash(key).as_bytes()[..16].to_vec() }
}

/// Rejects a document with an array at one of the paths or on the way to it.
pub fn reject_arrays(parts: &[SortPart], document: Value<'_>, fault: IndexFault) -> Result<()> {
    for SortPart { path, .. } in parts {
        let mut values = path.names().scan(document, |value, name| value.member(name).inspect(|next| *value = *next));
        if values.any(|value| value.kind() == Kind::Array) {
            return Err(fault.error(format!("{path} is an array, which a hashed or compound text index cannot hold")));
        }
    }
    Ok(())
}
