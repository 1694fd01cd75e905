//! Finds unique keys that differ in MongoDB but not in JettraDB, such as the double 9.99 and the decimal 9.99.
//!
//! A key that this search misses makes its index build fail, which also precedes the cutover.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};

use mongodb::bson::{Bson, Document, RawBson, RawBsonRef, RawDocument, doc};

use crate::migrate::canonical::{MAX_EXACT_INTEGER, with_plain_numbers};
use crate::migrate::catalog::{Definition, index_name};
use crate::migrate::document::{Id, number};
use crate::migrate::endpoint::Endpoint;
use crate::migrate::error::Result;
use crate::migrate::scan::lookup;
use crate::migrate::scope::Namespace;

/// For the keys of one collection. Later keys are only compared with those that fit.
const MAX_REMEMBERED_BYTES: usize = 32 << 20;
/// The memory of a remembered key, apart from its id.
const KEY_BYTES: usize = 128;
const MAX_CANDIDATES: usize = 1_000;

struct UniqueIndex<'a> {
    name: &'a str,
    paths: Vec<Vec<&'a str>>,
    definition: Option<&'a Document>,
}

/// The hashes of a key.
#[derive(Clone, Copy)]
struct Key {
    as_stored: u64,
    as_compared: u64,
}

/// The keys of one collection that contain a fraction or a decimal.
pub struct UniqueKeys<'a> {
    indexes: Vec<UniqueIndex<'a>>,
    /// The first document with each key, by [`Key::as_compared`].
    holders: HashMap<u64, (Key, Id)>,
    remembered_bytes: usize,
    /// Positions in `indexes`, with two documents that seem to collide.
    candidates: Vec<(usize, [Id; 2])>,
    hasher: RandomState,
}

impl<'a> UniqueKeys<'a> {
    pub fn new(definition: &'a Definition) -> Self {
        let mut indexes = vec![UniqueIndex { name: "_id_", paths: vec![vec!["_id"]], definition: None }];
        for index in definition.unique_indexes() {
            let Ok(keys) = index.get_document("key") else { continue };
            // Text and geospatial indexes do not have the values as their keys.
            if keys.values().all(|kind| kind.as_str().is_none()) {
                let paths = keys.keys().map(|path| path.split('.').collect()).collect();
                indexes.push(UniqueIndex { name: index_name(index), paths, definition: Some(index) });
            }
        }

        let hasher = RandomState::new();
        UniqueKeys { indexes, holders: HashMap::new(), remembered_bytes: 0, candidates: Vec::new(), hasher }
    }

    pub fn add(&mut self, document: &RawDocument) -> Result<()> {
        for position in 0..self.indexes.len() {
            for key in self.keys(&self.indexes[position], document)? {
                let id = Id::of(document)?;
                if let Some((first, holder)) = self.holders.get(&key.as_compared) {
                    if first.as_stored != key.as_stored && *holder != id && self.candidates.len() < MAX_CANDIDATES {
                        self.candidates.push((position, [holder.clone(), id]));
                    }
                } else if self.remembered_bytes < MAX_REMEMBERED_BYTES {
                    self.remembered_bytes += KEY_BYTES + id.size();
                    self.holders.insert(key.as_compared, (key, id));
                }
            }
        }
        Ok(())
    }

    /// The names of indexes, each with two documents that collide in it.
    pub async fn collisions(&self, source: &Endpoint<'_>, namespace: &Namespace) -> Result<Vec<(&'a str, [Id; 2])>> {
        let mut collisions = Vec::new();
        for (position, ids) in &self.candidates {
            // The key may have moved during the scan.
            let index = &self.indexes[*position];
            let [Some(first), Some(second)] = &lookup(source, namespace, ids).await?[..] else { continue };
            let taken: HashSet<u64> = self.keys(index, first)?.iter().map(|key| key.as_compared).collect();
            let collides = self.keys(index, second)?.iter().any(|key| taken.contains(&key.as_compared));

            if collides && index.has_both(source, namespace, ids).await? {
                collisions.push((index.name, ids.clone()));
            }
        }
        Ok(collisions)
    }

    fn keys(&self, index: &UniqueIndex<'_>, document: &RawDocument) -> Result<Vec<Key>> {
        let columns: Vec<_> = index.paths.iter().map(|path| values_at(document.into(), path)).collect();
        // The keys of several paths into one array are not all combinations of their values.
        let is_ambiguous = columns.iter().filter(|values| values.len() > 1).count() > 1;
        if is_ambiguous || columns.iter().any(Vec::is_empty) {
            return Ok(Vec::new());
        }

        let mut keys = Vec::new();
        for row in 0..columns.iter().map(Vec::len).max().unwrap_or(0) {
            let values = columns.iter().map(|values| values[row % values.len()]);
            if values.clone().any(has_inexact_number) {
                let values = Bson::Array(values.map(decode).collect::<Result<_>>()?);
                let as_compared = self.hash(index, with_plain_numbers(&values))?;
                keys.push(Key { as_stored: self.hash(index, values)?, as_compared });
            }
        }
        Ok(keys)
    }

    fn hash(&self, index: &UniqueIndex<'_>, values: Bson) -> Result<u64> {
        Ok(self.hasher.hash_one((index.name, doc! { "key": values }.to_vec()?)))
    }
}

impl UniqueIndex<'_> {
    /// Whether both documents match the filter of a partial index.
    async fn has_both(&self, source: &Endpoint<'_>, namespace: &Namespace, ids: &[Id; 2]) -> Result<bool> {
        let option = |name: &str| self.definition.and_then(|index| index.get_document(name).ok());
        let Some(filter) = option("partialFilterExpression") else { return Ok(true) };
        let collation = option("collation").cloned().unwrap_or_else(|| doc! { "locale": "simple" });

        let query = doc! { "_id": { "$in": [decode(ids[0].value())?, decode(ids[1].value())?] }, "$and": [filter] };
        let command = doc! { "count": &namespace.name, "query": query, "collation": collation };
        Ok(number(&source.run(&namespace.db, command).await?, "n") >= 2)
    }
}

fn decode(value: RawBsonRef<'_>) -> Result<Bson> {
    Ok(Bson::try_from(RawBson::from(value))?)
}

/// The values that an index has for a path. A position in an array yields none.
fn values_at<'d>(value: RawBsonRef<'d>, path: &[&str]) -> Vec<RawBsonRef<'d>> {
    match (value, path) {
        (RawBsonRef::Array(array), []) => array.into_iter().flatten().collect(),
        (_, []) => vec![value],
        (RawBsonRef::Array(_), [name, ..]) if name.parse::<usize>().is_ok() => Vec::new(),
        (RawBsonRef::Array(array), _) => {
            let documents = array.into_iter().flatten().filter(|element| element.as_document().is_some());
            documents.flat_map(|element| values_at(element, path)).collect()
        }
        (RawBsonRef::Document(fields), [name, rest @ ..]) => {
            values_at(fields.get(name).ok().flatten().unwrap_or(RawBsonRef::Null), rest)
        }
        _ => vec![RawBsonRef::Null],
    }
}

fn has_inexact_number(value: RawBsonRef<'_>) -> bool {
    match value {
        RawBsonRef::Double(n) => n.fract() != 0.0 || n.abs() > MAX_EXACT_INTEGER,
        RawBsonRef::Decimal128(_) => true,
        RawBsonRef::Array(array) => array.into_iter().flatten().any(has_inexact_number),
        RawBsonRef::Document(fields) => fields.iter().flatten().any(|(_, value)| has_inexact_number(value)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use mongodb::bson::{Decimal128, rawdoc};

    use super::*;

    #[test]
    fn only_whole_keys_of_different_documents_are_candidates() {
        let indexes = vec![doc! { "name": "i", "key": { "shop": 1, "a.price": 1 }, "unique": true }];
        let definition = Definition { options: doc! {}, indexes };
        let decimal: Decimal128 = "9.990".parse().unwrap();

        for (other, count) in [
            (rawdoc! { "_id": 2, "shop": 1.0, "a": { "price": decimal } }, 1),
            (rawdoc! { "_id": 2, "shop": 1, "a": [{ "price": 5 }, { "price": [decimal] }] }, 1),
            (rawdoc! { "_id": decimal }, 1),
            (rawdoc! { "_id": 2, "shop": 2, "a": { "price": decimal } }, 0),
            (rawdoc! { "_id": 2, "a": { "price": [9.99, decimal] } }, 0),
        ] {
            let mut keys = UniqueKeys::new(&definition);
            keys.add(&rawdoc! { "_id": 9.99, "shop": 1, "a": { "price": 9.99 } }).unwrap();
            keys.add(&other).unwrap();
            assert_eq!(keys.candidates.len(), count, "{other:?}");
        }
    }
}
