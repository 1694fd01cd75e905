//! A hash table over the foreign collection of a `$lookup` that no index serves.
//!
//! The table maps hashes of the join key to document ids. It only narrows the search: the join condition is still
//! evaluated on each candidate, so a hash collision cannot change a result.

use std::hash::{BuildHasher, RandomState};

use super::Context;
use super::memory::Held;
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::filter::{Condition, Filter, Operand, Test};
use crate::document::order_key;
use crate::document::path::Path;
use crate::document::sort::Sort;
use crate::error::Result;

/// The largest table, which leaves half of a request's memory to the other stages.
const MAX_TABLE_BYTES: usize = crate::query::budget::MEMORY / 2;
/// Memory per document in addition to its id, and per key, with room for vector growth.
const ID_OVERHEAD: usize = 48;
const ENTRY_BYTES: usize = 24;

/// The join key of a foreign document.
#[derive(Clone, Copy)]
pub(super) enum ForeignKey<'a> {
    /// `foreignField`, which matches as an equality filter does.
    Field(&'a Path),
    /// One side of an `$eq` expression.
    Expression(&'a Expression),
}

/// Document ids by the hash of their join keys.
pub(super) struct LookupTable {
    hasher: RandomState,
    /// In ascending order.
    ids: Vec<Operand>,
    /// Hashes with positions in `ids`, sorted.
    entries: Vec<(u64, usize)>,
    model: ValueModel,
}

impl LookupTable {
    /// Reads the collection once. Returns `None` if the table does not fit in memory.
    pub fn build(
        collection: &str,
        key: ForeignKey<'_>,
        context: Context<'_>,
        held: &mut Held<'_>,
    ) -> Result<Option<LookupTable>> {
        let mut table =
            LookupTable { hasher: RandomState::new(), ids: Vec::new(), entries: Vec::new(), model: context.model };
        let mut total = 0;
        for document in context.collections.find(
            collection,
            &Filter::all(context.model),
            &Sort::by_id(context.model),
            context.budget,
        )? {
            let document = document?;
            let id = context.model.value(&document).member("_id").unwrap_or(context.model.value(b""));
            let hashes = table.hashes(key, &document)?;
            let bytes = id.len() + ID_OVERHEAD + hashes.len() * ENTRY_BYTES;
            if total + bytes > MAX_TABLE_BYTES || held.take(bytes).is_err() {
                held.give_back(total);
                return Ok(None);
            }
            total += bytes;
            let position = table.ids.len();
            table.entries.extend(hashes.into_iter().map(|hash| (hash, position)));
            table.ids.push(Operand::new(id));
        }
        table.entries.sort_unstable();
        Ok(Some(table))
    }

    /// A filter on `_id` that matches every document with one of these keys. `None` is a missing value.
    pub fn candidates<'v>(&self, keys: impl Iterator<Item = Option<&'v [u8]>>) -> Result<Filter> {
        let mut positions = Vec::new();
        for hash in keys.map(|key| self.hash(key)) {
            let first = self.entries.partition_point(|(other, _)| *other < hash);
            let entries = self.entries[first..].iter().take_while(|(other, _)| *other == hash);
            positions.extend(entries.map(|(_, position)| *position));
        }
        positions.sort_unstable();
        positions.dedup();
        let ids = positions.into_iter().map(|position| self.ids[position].clone()).collect();
        Ok(Filter::new(Test::At(Path::parse("_id", self.model)?, Condition::In(ids)), self.model))
    }

    fn hashes(&self, key: ForeignKey<'_>, document: &[u8]) -> Result<Vec<u64>> {
        let values = match key {
            ForeignKey::Expression(expression) => {
                return Ok(vec![self.hash(expression.evaluate(document)?.as_deref())]);
            }
            ForeignKey::Field(path) => path.values(self.model.value(document)),
        };
        if values.is_empty() {
            return Ok(vec![self.hash(Some(b"null"))]);
        }
        let keys = values.into_iter().flat_map(|value| value.elements().chain([value]));
        Ok(keys.map(|key| self.hash(Some(&key))).collect())
    }

    fn hash(&self, key: Option<&[u8]>) -> u64 {
        let mut bytes = Vec::new();
        order_key::push(&mut bytes, key, false, self.model);
        self.hasher.hash_one(bytes)
    }
}
