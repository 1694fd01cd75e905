//! What an update statement does to each document.

use bytes::Bytes;

use super::scalar::Scalar;
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::filter::Filter;
use crate::document::json::push_string;
use crate::document::path::Path;
use crate::document::update::Update;
use crate::error::Result;
use crate::query::aggregate::Pipeline;

/// What becomes of a document.
#[derive(Debug, Clone)]
pub enum Change {
    /// Operators as in MongoDB: `{"$set":{"a":1}}`.
    Operators(Vec<u8>),
    /// Another document, under the same `_id`.
    Replacement(Vec<u8>),
    /// `SET` with values that depend on the document.
    Assignments(Assignments),
    /// Operators whose paths contain `$[name]`, with their `arrayFilters`.
    Filtered { operators: Vec<u8>, array_filters: Vec<u8> },
    /// Stages that compute the new document, as a JSON array.
    Pipeline(Vec<u8>),
}

/// A [`Change`], parsed once for all documents of a statement.
pub enum Editor<'a> {
    Update(Update),
    Assignments(&'a Assignments),
    Pipeline(Pipeline),
}

impl Change {
    /// The update and its array filters as JSON, unless the change computes values with expressions.
    pub fn as_operators(&self) -> Option<(&[u8], &[u8])> {
        match self {
            Change::Operators(json) | Change::Replacement(json) => Some((json, b"[]")),
            Change::Filtered { operators, array_filters } => Some((operators, array_filters)),
            Change::Assignments(_) | Change::Pipeline(_) => None,
        }
    }

    /// Parses the change.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn editor(&self, model: ValueModel) -> Result<Editor<'_>> {
        match self {
            Change::Operators(json) | Change::Replacement(json) => Update::parse(json, model).map(Editor::Update),
            Change::Filtered { operators, array_filters } => {
                Update::parse_filtered(operators, array_filters, model).map(Editor::Update)
            }
            Change::Assignments(assignments) => Ok(Editor::Assignments(assignments)),
            Change::Pipeline(json) => Pipeline::parse_update(json, model).map(Editor::Pipeline),
        }
    }
}

impl Editor<'_> {
    /// The new version of a document that `filter` selected. `now_ms` is the value of `$currentDate`.
    ///
    /// # Errors
    /// `bad_request` if the change does not fit the document or changes its `_id`.
    pub fn apply(&self, document: &Bytes, filter: &Filter, now_ms: u64) -> Result<Vec<u8>> {
        match self {
            Editor::Update(update) => update.apply_matched(document, filter, now_ms),
            Editor::Assignments(assignments) => {
                Update::parse(&assignments.operators(document)?, filter.model())?.apply(document, now_ms)
            }
            Editor::Pipeline(pipeline) => {
                Update::replacement(filter.model().value(&pipeline.transform(document.clone())?))
                    .apply(document, now_ms)
            }
        }
    }

    /// The document that an upsert inserts if nothing matches `filter`.
    ///
    /// # Errors
    /// As [`Editor::apply`], and if the equalities of the filter contradict each other.
    pub fn upserted(&self, filter: &Filter, now_ms: u64) -> Result<Vec<u8>> {
        match self {
            Editor::Update(update) => update.upserted(filter, now_ms),
            Editor::Assignments(_) | Editor::Pipeline(_) => self.apply(&Update::seed(filter)?.into(), filter, now_ms),
        }
    }
}

/// The fields that are set, and to what.
#[derive(Debug, Clone)]
pub struct Assignments {
    values: Vec<(Path, Expression)>,
    is_constant: bool,
}

impl Assignments {
    pub(super) fn new(assignments: Vec<(Path, Scalar)>, model: ValueModel) -> Assignments {
        let is_constant = assignments.iter().all(|(_, value)| matches!(value, Scalar::Literal(_)));
        Assignments {
            values: assignments.into_iter().map(|(path, value)| (path, value.lower(model))).collect(),
            is_constant,
        }
    }

    /// The same operators for all documents, where none is needed for the values.
    pub(super) fn into_change(self) -> Change {
        match self.operators(&Bytes::new()) {
            Ok(operators) if self.is_constant => Change::Operators(operators),
            _ => Change::Assignments(self),
        }
    }

    /// The operators that set the fields of this document. All values are worked out of the document as it was.
    ///
    /// # Errors
    /// `bad_request` for what cannot be worked out.
    pub fn operators(&self, document: &Bytes) -> Result<Vec<u8>> {
        let row = std::slice::from_ref(document);
        let mut operators = b"{\"$set\":{".to_vec();
        for (n, (path, value)) in self.values.iter().enumerate() {
            if n > 0 {
                operators.push(b',');
            }
            push_string(&mut operators, path.text());
            operators.push(b':');
            operators.extend_from_slice(value.evaluate_row(row)?.as_deref().unwrap_or(b"null"));
        }
        operators.extend_from_slice(b"}}");
        Ok(operators)
    }
}
