//! What an update statement does to each document.

use super::scalar::Scalar;
use crate::document::ValueModel;
use crate::document::path::Path;
use crate::document::update::Update;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::private_keys;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::query::logical::Pipeline;

/// The field names in all paths of one update. Each takes up to 1 KiB when it is parsed.
const MAX_PATH_COMPONENTS: usize = 250_000;

/// The change that an update makes to each matching document.
#[derive(Debug, Clone)]
pub enum Change {
    /// MongoDB update operators, such as `{"$set":{"a":1}}`.
    Operators(Vec<u8>),
    /// A replacement document, which keeps the same `_id`.
    Replacement(Vec<u8>),
    /// A `SET` clause whose values are computed from the document.
    Assignments(Assignments),
    /// Operators whose paths contain `$[name]`, with their `arrayFilters`.
    Filtered { operators: Vec<u8>, array_filters: Vec<u8> },
    /// Stages that compute the new document, as a JSON array.
    Pipeline(Vec<u8>),
}

impl Change {
    /// The change for the assignments of a `SET`.
    pub(super) fn assigning(assignments: Vec<(Path, Scalar)>, model: ValueModel) -> Result<Change> {
        if let Some(operators) = constant_set(&assignments) {
            return Ok(Change::Operators(operators));
        }
        let lowered = assignments.into_iter().map(|(path, value)| (path, value.lower(model))).collect();
        Ok(Change::Assignments(Assignments(Box::new(Update::computed(lowered, model)?))))
    }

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
    /// `bad_request`, or `too_large` for too many path components.
    pub fn editor(&self, model: ValueModel) -> Result<Update> {
        if let Change::Operators(operators) | Change::Filtered { operators, .. } = self {
            check_path_components(model.value(operators))?;
        }
        match self {
            Change::Operators(json) | Change::Replacement(json) => Update::parse(json, model),
            Change::Filtered { operators, array_filters } => Update::parse_filtered(operators, array_filters, model),
            Change::Assignments(assignments) => Ok(assignments.update().clone()),
            Change::Pipeline(json) => {
                private_keys::check(json)?;
                Ok(Update::pipeline(Pipeline::parse_update(json, model)?, model))
            }
        }
    }
}

/// Rejects operators whose tree of paths would take too much memory, before that tree is built.
fn check_path_components(operators: Value<'_>) -> Result<()> {
    // Every component takes at least one byte.
    if operators.len() <= MAX_PATH_COMPONENTS {
        return Ok(());
    }
    let mut components = 0;
    for (operator, operands) in operators.members().filter(|(_, operands)| operands.is_object()) {
        for (path, operand) in operands.members() {
            components += path.split('.').count();
            if operator == "$rename" && operand.kind() == Kind::String {
                components += operand.text().split('.').count();
            }
            if components > MAX_PATH_COMPONENTS {
                let message = format!(
                    "the paths of the update have more than {MAX_PATH_COMPONENTS} components in total: split the update"
                );
                return Err(Error::too_large(message).with("limit", MAX_PATH_COMPONENTS as u64));
            }
        }
    }
    Ok(())
}

/// The assignments of a `SET`, of which at least one reads the document.
#[derive(Debug, Clone)]
pub struct Assignments(Box<Update>);

impl Assignments {
    /// The update that applies them.
    pub fn update(&self) -> &Update {
        &self.0
    }
}

/// The `$set` for assignments whose values are all literals.
fn constant_set(assignments: &[(Path, Scalar)]) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    let mut operators = ObjectWriter::new(&mut out);
    let mut values = ObjectWriter::new(operators.key("$set"));
    for (path, value) in assignments {
        let Scalar::Literal(value) = value else { return None };
        values.key(path.text()).extend_from_slice(value.as_deref().unwrap_or(b"null"));
    }
    values.end();
    operators.end();
    Some(out)
}
