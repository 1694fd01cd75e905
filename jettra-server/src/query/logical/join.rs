//! The join of SQL. `P` is the plan type, which contains joins in turn.

use std::hash::RandomState;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use super::nested::{Extension, Invocation};
use crate::document::expression::Expression;
use crate::document::expression::sql::compare::typed_text;
use crate::document::expression::sql::time_filter;
use crate::document::filter::{Condition, Operand, Test, sorted};
use crate::document::parsing::numeric_id;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::{CollectionName, Filter, Sort, Value};
use crate::query::memory::{RangeTable, Table};

/// The field of a row of [`Foreign::Elements`] that has the element.
pub const ELEMENT: &str = "element";
/// The field that has its position, from 1.
pub const ORDINALITY: &str = "ordinality";

/// Extends each row by the foreign rows that match it.
#[derive(Debug, Clone)]
pub struct Join<P> {
    pub foreign: Foreign<P>,
    pub kind: JoinKind,
    /// Equalities that `condition` implies. They only narrow the search.
    pub keys: Vec<JoinKey>,
    /// Without keys: searches of which each matching pair satisfies one. They too only narrow the search.
    pub searches: Vec<JoinSearch>,
    /// Columns that a pair has while `condition` is evaluated.
    pub extensions: Vec<Extension<P>>,
    pub condition: Expression,
    /// The number of columns of an input row.
    pub input_width: usize,
    pub foreign_width: usize,
    pub mode: JoinMode,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    /// Keeps the input rows without a match.
    Left,
    /// Also keeps the foreign rows without one.
    Full,
}

#[derive(Debug, Clone)]
pub enum Foreign<P> {
    Collection(Box<ForeignCollection>),
    Plan(Arc<P>),
    /// A plan that runs for each input row.
    Lateral(Invocation<P>),
    /// The elements of an array.
    Elements(Box<Expression>),
}

#[derive(Debug, Clone)]
pub struct ForeignCollection {
    pub name: CollectionName,
    /// Matches every document that can be in the result.
    pub filter: Filter,
    /// A condition on the document alone. It cannot fail, so it does not matter which documents it is evaluated for.
    pub condition: Expression,
    /// The fields that the statement reads.
    pub fields: FieldSet,
    /// The order in which an index must return the documents, for a reader that needs only the first ones.
    pub order: Option<Sort>,
}

/// How a join is read. This affects only its cost.
#[derive(Debug, Clone)]
pub enum JoinMode {
    /// The reader may stop early.
    Streaming,
    /// All rows are read, so the join may collect its input before it chooses how to find the matches.
    Exhaustive,
    /// The plan runs many times with the same foreign rows.
    Repeated(Arc<JoinState>),
}

/// The hash table of a join, and the work that decides when to build it.
#[derive(Debug, Default)]
pub struct JoinState {
    /// `None` if the table did not fit into memory, and an index serves instead.
    pub table: OnceLock<Option<Arc<Table>>>,
    pub hasher: RandomState,
    pub is_indexed: OnceLock<bool>,
    /// The table for [`Join::searches`]; `None` if it did not fit into memory.
    pub range_table: OnceLock<Option<Arc<RangeTable>>>,
    pub is_search_indexed: OnceLock<bool>,
    pub lookups: AtomicU64,
    /// The documents that those index lookups have read.
    pub examined: AtomicU64,
}

#[derive(Debug, Clone)]
pub struct JoinKey {
    /// Reads the input row.
    pub local: Expression,
    /// Reads the foreign row alone.
    pub foreign: Expression,
    /// The stored field that `foreign` reads, if an index can find its values.
    pub field: Option<Path>,
    /// Whether `local` is an `_id`, so that a number in `field` stands for its text.
    pub is_local_id: bool,
    /// Whether text may equal the date or the ObjectId that it spells.
    pub converts_text: bool,
    /// Whether `field` is read as a time, which it may have in any form.
    pub is_chronological: bool,
}

#[derive(Debug, Clone)]
pub enum JoinSearch {
    /// The sides are equal, or the side that is an array contains the other.
    Equal(JoinKey, Option<ArraySide>),
    /// One or two foreign values are within their limits.
    Ranges(Vec<JoinRange>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArraySide {
    Local,
    Foreign,
}

/// The limits are inclusive, and read the input row.
#[derive(Debug, Clone)]
pub struct JoinRange {
    pub foreign: Expression,
    /// The stored field that `foreign` reads, if an index can find its values.
    pub field: Option<Path>,
    /// Whether `field` is read as a time, which it may have in any form.
    pub is_chronological: bool,
    pub lower: Option<Expression>,
    pub upper: Option<Expression>,
}

impl<P> Join<P> {
    /// The foreign fields of its keys or searches; `None` for a computed value.
    pub fn fields(&self) -> Vec<Option<&Path>> {
        let mut fields: Vec<_> = self.keys.iter().map(|key| key.field.as_ref()).collect();
        for search in &self.searches {
            match search {
                JoinSearch::Equal(key, _) => fields.push(key.field.as_ref()),
                JoinSearch::Ranges(ranges) => fields.extend(ranges.iter().map(|range| range.field.as_ref())),
            }
        }
        fields
    }
}

impl JoinSearch {
    pub(super) fn expressions_mut(&mut self) -> Vec<&mut Expression> {
        let ranges = match self {
            JoinSearch::Equal(key, _) => return vec![&mut key.local, &mut key.foreign],
            JoinSearch::Ranges(ranges) => ranges.iter_mut(),
        };
        ranges.flat_map(|range| range.lower.iter_mut().chain(&mut range.upper).chain([&mut range.foreign])).collect()
    }
}

impl JoinKey {
    /// A value to ask whether an index can serve a join. As a string and a time, it suits every key and range.
    pub(in crate::query) const EXAMPLE: &'static [u8] = b"\"2000-01-01\"";

    /// The filter that finds the candidates for some local values.
    pub(in crate::query) fn probe<'a>(&self, values: impl IntoIterator<Item = Value<'a>>) -> Filter {
        let model = self.local.model();
        let Some(field) = &self.field else { return Filter::all(model) };
        if self.is_chronological {
            let test = time_filter::among(field, values, model);
            return test.map_or_else(|| Filter::all(model), |test| Filter::new(test, model));
        }

        let mut operands = Vec::new();
        for value in values {
            operands.push(Operand::new(value));
            if self.is_local_id {
                operands.extend(numeric_id::number(value).map(Operand::new));
            }
            if self.converts_text {
                operands.extend(typed_text(value).map(|typed| Operand::new(model.value(&typed))));
            }
        }

        let condition = if operands.len() == 1 {
            Condition::Equal(operands.remove(0))
        } else {
            Condition::In(sorted(operands).into())
        };
        Filter::new(Test::At(field.clone(), condition), model)
    }
}
