//! The join of SQL.

use crate::document::expression::Expression;
use crate::document::filter::{Condition, Operand, Test};
use crate::document::path::Path;
use crate::document::{CollectionName, Filter, Value, numeric_id};

/// Extends each row by the documents of another collection whose `field` equals `value`.
#[derive(Debug, Clone)]
pub struct Join {
    pub collection: CollectionName,
    /// Matches every document of the collection that can be in the result.
    pub filter: Filter,
    pub field: Path,
    pub value: Expression,
    /// Whether `value` is an `_id`, so that a number in `field` stands for its text.
    pub is_value_id: bool,
    /// The whole `ON` clause, which is evaluated for each candidate.
    pub condition: Expression,
    /// Whether a row without a match is kept.
    pub is_outer: bool,
}

impl Join {
    /// The filter that finds the candidates for one value.
    pub(in crate::query) fn probe(&self, value: Value<'_>) -> Filter {
        let condition = match numeric_id::number(value).filter(|_| self.is_value_id) {
            Some(number) => Condition::In([Operand::new(number), Operand::new(value)].into()),
            None => Condition::Equal(Operand::new(value)),
        };
        Filter::new(Test::At(self.field.clone(), condition), value.model()).and(self.filter.clone())
    }
}
