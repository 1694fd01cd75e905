//! The keys of a compound index whose paths lead into the same array: one for each element. This is replicated logic.
//!
//! The planner relies on two properties:
//! - Values that come from the same element of every array that their paths share occur together in a key.
//! - Each path has the values that it would have in an index of its own. If an element lacks a field and that index would
//!   not show it, the key repeats another element's value.
//!
//! A unique index gives up the second property for missing fields, so that it rejects the same documents as MongoDB: it
//! always stores null for them, and if it is sparse, it has no key for an element that lacks all fields. A path such
//! as `items.0.sku` gets no null for the other elements.
//!
//! Programs rely on which documents conflict. A document that version 1 accepts therefore keeps the keys of version 1 in
//! a unique index: always in a `json` database, and in a `bson` database if it would otherwise gain a key.

use std::collections::{BTreeMap, BTreeSet};

use super::IndexDefinition;
use super::key::{self, KeyVersion, MAX_JSON_KEYS};
use crate::document::model::caused_by;
use crate::document::path::{Path, place};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result, ValueFault};
use crate::replay;

/// For each path of the index, a position in [`Column::values`]. It is 0 for the paths that a partial row does not cover.
type Row = Vec<usize>;
type Rows = BTreeSet<Row>;

impl IndexDefinition {
    /// The version that a new index gets.
    pub(crate) fn newest_key_version(&self) -> KeyVersion {
        let mut first_names = BTreeSet::new();
        let may_share_array = self.ordinary_parts().iter().any(|part| !first_names.insert(part.path.prefix(1)));
        if may_share_array { KeyVersion::PerElement } else { KeyVersion::PerPath }
    }

    /// Whether its keys for missing fields may differ from the values that filters and sorts see.
    pub(crate) fn has_unique_elements(&self) -> bool {
        self.key_version == KeyVersion::PerElement && self.unique
    }

    /// Whether an element that lacks all fields has no key.
    fn omits_elements(&self) -> bool {
        self.has_unique_elements() && self.sparse
    }

    /// Whether a document that matches null at a path may lack that key.
    pub(crate) fn omits_nulls(&self) -> bool {
        let enters_position = || self.keys.iter().any(|part| part.path.has_position() && !part.path.ends_in_position());
        self.has_unique_elements() && (self.sparse || (self.model.is_bson() && enters_position()))
    }

    /// Replaces the error for a document that the index would accept if it were rebuilt.
    pub(in crate::document) fn advise_rebuild(&self, error: Error, document: &[u8], level: u64) -> Error {
        let key_version = self.newest_key_version();
        let is_outdated = self.key_version == KeyVersion::PerPath && key_version == KeyVersion::PerElement;
        if !is_outdated || !replay::ELEMENT_KEYS.is_on(level) {
            return error;
        }

        let rebuilt = IndexDefinition { key_version, ..self.clone() };
        if rebuilt.keys_at(document, level).is_err() {
            return error;
        }
        let message = format!(
            "the index {} was created before feature level {} and cannot hold several fields of one array: to rebuild \
             it, drop it and create it again",
            crate::document::names::quote_truncated(&self.name),
            replay::ELEMENT_KEYS.level
        );
        caused_by(Error::bad_request(message), ValueFault::ParallelArrays, self.model)
    }

    /// The sorted keys of a document in which two paths share an array.
    pub(in crate::document) fn element_keys(&self, document: Value<'_>, max_keys: usize) -> Result<Vec<Vec<u8>>> {
        let all = Vec::from_iter(0..self.keys.len());
        let columns: Vec<_> = all.iter().map(|column| Column::of(self, *column, document)).collect();
        let fits_version_1 = columns.iter().filter(|column| column.sorted > 1).count() <= 1;
        let released_keys =
            || key::of(&self.keys, document, self.missing(), self.collation(), max_keys, KeyVersion::PerPath);
        if fits_version_1 && self.unique && !self.model.is_bson() {
            return released_keys();
        }

        let spare_parallel_rows = if fits_version_1 { MAX_JSON_KEYS } else { 0 };
        let mut walk = Walk { index: self, columns, max_keys, spare_parallel_rows };

        let mut rows = walk.rows(&all, 0, Some(document))?;
        if self.omits_elements() {
            rows.remove(&Row::from_iter(walk.columns.iter().map(|column| column.gap)));
        } else if !self.omits_nulls() {
            walk.add_unused_values(&mut rows)?;
        }
        debug_assert!(!rows.is_empty());

        key::check_bytes(rows.iter().flat_map(|row| walk.values(row)).map(<[u8]>::len).sum(), document)?;
        let keys = key::finished(rows.iter().map(|row| Vec::from_iter(walk.values(row)).concat()).collect());

        if fits_version_1
            && self.unique
            && let Ok(released) = released_keys()
            && keys.iter().any(|key| released.binary_search(key).is_err())
        {
            return Ok(released);
        }
        Ok(keys)
    }
}

/// The encoded values of one path in the whole document.
struct Column {
    values: Vec<Vec<u8>>,
    /// The number of values that the path has on its own. They come first, in order.
    sorted: usize,
    /// The position of the value for an element that lacks the field.
    gap: usize,
}

impl Column {
    fn of(index: &IndexDefinition, column: usize, document: Value<'_>) -> Column {
        let part = &index.keys[column];
        let encode = |rest| key::values(part, rest, index.missing(), index.collation(), index.model);
        let mut values = encode(part.path.enter(document));
        let missing = encode(part.path.section(0..0, None)).concat();
        let sorted = values.len();

        let gap = match values.binary_search(&missing) {
            Ok(position) if !index.omits_elements() => position,
            Err(_) if !index.unique => 0,
            _ => {
                values.push(missing);
                sorted
            }
        };
        Column { values, sorted, gap }
    }
}

/// Follows all paths through a document together. The methods take the columns whose first `depth` names lead to a value.
struct Walk<'a> {
    index: &'a IndexDefinition,
    columns: Vec<Column>,
    max_keys: usize,
    /// The rows that may still result from combining separate arrays. Version 1 accepts such arrays if the elements of
    /// all but one differ only in missing fields.
    spare_parallel_rows: usize,
}

impl<'a> Walk<'a> {
    fn path(&self, column: usize) -> &'a Path {
        &self.index.keys[column].path
    }

    fn values(&self, row: &[usize]) -> impl Iterator<Item = &[u8]> {
        self.columns.iter().zip(row).map(|(column, position)| &column.values[*position][..])
    }

    /// Groups columns by their next name, which is `None` for a path that ends here.
    fn by_name(&self, columns: &[usize], depth: usize) -> BTreeMap<Option<&'a str>, Vec<usize>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for column in columns {
            groups.entry(self.path(*column).names().nth(depth)).or_default().push(*column);
        }
        groups
    }

    fn rows(&mut self, columns: &[usize], depth: usize, value: Option<Value<'_>>) -> Result<Rows> {
        match value {
            Some(value) if columns.len() > 1 && value != b"[]" => match value.kind() {
                Kind::Array => self.of_array(columns, depth, value),
                _ => self.of_element(&self.by_name(columns, depth), depth, value),
            },
            _ => self.separately(columns, depth, value),
        }
    }

    /// Combines all values of each column.
    fn separately(&mut self, columns: &[usize], depth: usize, value: Option<Value<'_>>) -> Result<Rows> {
        let mut product = Rows::new();
        for &column in columns {
            let path = self.path(column);
            let rest = path.section(depth..path.names().len(), value);
            let mut rows = Rows::new();
            if rest.any(&mut |_| true) {
                rest.sort_values(self.index.model, &mut |value| {
                    if rows.len() <= self.max_keys {
                        rows.insert(self.row(column, Some(value)));
                    }
                });
            } else {
                rows.insert(self.row(column, None));
            }

            key::check_count(path, rows.len(), self.max_keys)?;
            product = self.multiply(product, rows)?;
        }
        Ok(product)
    }

    /// An element that is itself an array is not entered.
    fn of_element(
        &mut self,
        groups: &BTreeMap<Option<&str>, Vec<usize>>,
        depth: usize,
        element: Value<'_>,
    ) -> Result<Rows> {
        let mut product = Rows::new();
        for (name, columns) in groups {
            if let Some(name) = name {
                let rows = self.rows(columns, depth + 1, element.member(name))?;
                product = self.multiply(product, rows)?;
            } else {
                for column in columns {
                    product = self.multiply(product, Rows::from([self.row(*column, Some(element))]))?;
                }
            }
        }
        Ok(product)
    }

    fn of_array(&mut self, columns: &[usize], depth: usize, array: Value<'_>) -> Result<Rows> {
        let mut product = Rows::new();
        let mut fields = BTreeMap::new();
        for (name, columns) in self.by_name(columns, depth) {
            let Some((name, position)) = name.zip(name.and_then(place)) else {
                fields.insert(name, columns);
                continue;
            };
            let rows = if array.elements().any(|element| element.member(name).is_some()) {
                // The number is both a position and a field name.
                self.separately(&columns, depth, Some(array))?
            } else {
                self.rows(&columns, depth + 1, array.elements().nth(position))?
            };
            product = self.multiply(product, rows)?;
        }
        if fields.is_empty() {
            return Ok(product);
        }

        let mut rows = Rows::new();
        for element in array.elements() {
            rows.extend(self.of_element(&fields, depth, element)?);
            key::check_count(self.path(columns[0]), rows.len(), self.max_keys)?;
        }
        self.multiply(product, rows)
    }

    /// The partial row for one value.
    fn row(&self, column: usize, value: Option<Value<'_>>) -> Row {
        let Column { values, sorted, gap } = &self.columns[column];
        let position = value.and_then(|value| {
            let mut key = Vec::with_capacity(32);
            self.index.collation().push_key(
                &mut key,
                Some(&value),
                self.index.keys[column].is_descending,
                value.model(),
            );
            values[..*sorted].binary_search(&key).ok()
        });

        let mut row = vec![0; self.columns.len()];
        row[column] = position.unwrap_or(*gap);
        row
    }

    /// Combines partial rows that cover different columns. `left` is empty before the first factor.
    fn multiply(&mut self, left: Rows, right: Rows) -> Result<Rows> {
        debug_assert!(!right.is_empty());
        if left.is_empty() {
            return Ok(right);
        }

        if let Some((one, other)) = varying_column(&left).zip(varying_column(&right)) {
            let spare = self.spare_parallel_rows.checked_sub(left.len() * right.len());
            self.spare_parallel_rows =
                spare.ok_or_else(|| key::parallel_arrays(self.path(one), self.path(other), self.index.model))?;
        }
        let pairs = left.iter().flat_map(|one| right.iter().map(move |other| one.iter().zip(other)));
        Ok(pairs.map(|cells| cells.map(|(one, other)| one + other).collect()).collect())
    }

    /// A path with a position can count as null because of an element at another position.
    fn add_unused_values(&self, rows: &mut Rows) -> Result<()> {
        for (n, column) in self.columns.iter().enumerate() {
            if column.gap < column.sorted && rows.iter().all(|row| row[n] != column.gap) {
                let mut copies = Vec::from_iter(rows.iter().cloned());
                copies.iter_mut().for_each(|row| row[n] = column.gap);
                rows.extend(copies);
                key::check_count(self.path(n), rows.len(), self.max_keys)?;
            }
        }
        Ok(())
    }
}

/// A column in which the rows differ, if there are several.
fn varying_column(rows: &Rows) -> Option<usize> {
    rows.first()?.iter().zip(rows.last()?).position(|(first, last)| first != last)
}
