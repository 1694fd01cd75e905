//! What an update statement does to each document.

use bytes::Bytes;

use super::scalar::Scalar;
use crate::document::filter::Filter;
use crate::document::json::push_string;
use crate::document::path::Path;
use crate::document::update::{Update, UpdateTime};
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
    pub fn editor(&self) -> Result<Editor<'_>> {
        match self {
            Change::Operators(json) | Change::Replacement(json) => Update::parse(json).map(Editor::Update),
            Change::Filtered { operators, array_filters } => {
                Update::parse_filtered(operators, array_filters).map(Editor::Update)
            }
            Change::Assignments(assignments) => Ok(Editor::Assignments(assignments)),
            Change::Pipeline(json) => Pipeline::parse_update(json).map(Editor::Pipeline),
        }
    }
}

impl Editor<'_> {
    /// The new version of a document that `filter` selected. `time` is the value of `$currentDate`.
    ///
    /// # Errors
    /// `bad_request` if the change does not fit the document or changes its `_id`.
    pub fn apply(&self, document: &Bytes, filter: &Filter, time: UpdateTime) -> Result<Vec<u8>> {
        match self {
            Editor::Update(update) => update.apply_matched(document, filter, time),
            Editor::Assignments(assignments) => {
                Update::parse(&assignments.operators(document)?)?.apply(document, time.ms)
            }
            Editor::Pipeline(pipeline) => {
                Update::replacement(&pipeline.transform(document.clone())?).apply(document, time.ms)
            }
        }
    }

    /// The document that an upsert inserts if nothing matches `filter`.
    ///
    /// # Errors
    /// As [`Editor::apply`], and if the equalities of the filter contradict each other.
    pub fn upserted(&self, filter: &Filter, time: UpdateTime) -> Result<Vec<u8>> {
        match self {
            Editor::Update(update) => update.upserted(filter, time),
            Editor::Assignments(_) | Editor::Pipeline(_) => self.apply(&Update::seed(filter)?.into(), filter, time),
        }
    }
}

/// The fields that are set, and to what.
#[derive(Debug, Clone)]
pub struct Assignments(Vec<(Path, Scalar)>);

impl Assignments {
    pub(super) fn new(assignments: Vec<(Path, Scalar)>) -> Assignments {
        Assignments(assignments)
    }

    /// The same operators for all documents, where none is needed for the values.
    pub(super) fn into_change(self) -> Change {
        let is_constant = self.0.iter().all(|(_, value)| matches!(value, Scalar::Literal(_)));
        match self.operators(&Bytes::new()) {
            Ok(operators) if is_constant => Change::Operators(operators),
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
        for (n, (path, value)) in self.0.iter().enumerate() {
            if n > 0 {
                operators.push(b',');
            }
            push_string(&mut operators, path.text());
            operators.push(b':');
            operators.extend_from_slice(value.value(row)?.as_deref().unwrap_or(b"null"));
        }
        operators.extend_from_slice(b"}}");
        Ok(operators)
    }
}
