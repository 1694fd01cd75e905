//! The facts about a statement that no pass changes, and the position in its text that errors name.

use std::cell::Cell;

use sqlparser::ast::{Ident, ObjectName, ObjectNamePart};

use super::syntax::{self, Grammar};
use crate::dialect::action::Environment;
use crate::dialect::checks::Confirmations;
use crate::dialect::scalar::{ConstantBudget, Scalar};
use crate::dialect::text::SourcePosition;
use crate::document::ValueModel;
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::error::{Error, Result};

/// The items of one list, such as the columns of a `SELECT` or the assignments of a `SET`.
const MAX_LIST_ITEMS: usize = 1_000;

/// Whether a clause is present, its name, and what to use instead.
pub(super) type Unsupported<'t> = (bool, &'t str, &'t str);

pub(super) struct Input<'a> {
    text: &'a str,
    way: Grammar,
    environment: Environment,
    constants: Option<&'a dyn ConstantBudget>,
    confirmations: Option<&'a Confirmations>,
    /// The place of the last name or constant that was read. The syntax tree has none for other nodes.
    place: Cell<SourcePosition>,
}

impl<'a> Input<'a> {
    pub fn new(
        text: &'a str,
        way: Grammar,
        environment: Environment,
        constants: Option<&'a dyn ConstantBudget>,
        confirmations: Option<&'a Confirmations>,
    ) -> Self {
        Input { text, way, environment, constants, confirmations, place: Cell::new(SourcePosition::START) }
    }

    pub fn model(&self) -> ValueModel {
        self.environment.model
    }

    /// The time of the statement, in milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        self.environment.now_ms
    }

    /// The findings that the statement accepts; `None` if it is not checked.
    pub fn confirmations(&self) -> Option<&'a Confirmations> {
        self.confirmations
    }

    /// Whether both kinds of quotes mean text.
    pub fn is_jql(&self) -> bool {
        self.way == Grammar::Find
    }

    pub fn place(&self) -> SourcePosition {
        self.place.get()
    }

    pub fn move_to(&self, place: impl Into<Option<SourcePosition>>) {
        self.place.set(place.into().unwrap_or(self.place()));
    }

    pub fn move_to_name(&self, name: &Ident) {
        self.move_to(SourcePosition::of(name.span.start));
    }

    /// Whether the keyword `AS` precedes a name. The syntax tree does not record that for a column.
    pub fn follows_as(&self, name: &Ident) -> bool {
        syntax::follows_as(self.text, name.span.start)
    }

    /// `bad_request` at the current place.
    pub fn error(&self, message: impl Into<String>) -> Error {
        self.place().error(message)
    }

    /// Adds the current place to an error that has none.
    pub fn placed<T>(&self, result: Result<T>) -> Result<T> {
        result.map_err(|error| self.place().named_in(error))
    }

    /// Fails for the first clause that is present.
    pub fn reject(&self, clauses: &[Unsupported<'_>]) -> Result<()> {
        match clauses.iter().find(|(is_present, ..)| *is_present) {
            None => Ok(()),
            Some((_, clause, instead)) => Err(self.unsupported(clause, instead)),
        }
    }

    /// The error for valid SQL that is not supported.
    pub fn unsupported(&self, clause: &str, instead: &str) -> Error {
        let keyword = clause.split(' ').next().unwrap_or_default();
        if keyword.bytes().all(|byte| byte.is_ascii_uppercase()) {
            self.move_to(syntax::place_of(self.text, keyword));
        }

        let instead = if instead.is_empty() { String::new() } else { format!("; {instead}") };
        self.error(format!("{clause} is not supported{instead}"))
    }

    pub fn check_length(&self, items: &str, length: usize) -> Result<()> {
        if length > MAX_LIST_ITEMS {
            return Err(self.error(format!("{length} {items}; the limit is {MAX_LIST_ITEMS}")));
        }
        Ok(())
    }

    /// The parts of a field's name in a list or after `SET`.
    pub fn parts(&self, name: &ObjectName) -> Result<Vec<Ident>> {
        let mut parts = Vec::new();
        for part in &name.0 {
            let ObjectNamePart::Identifier(part) = part else {
                return Err(self.error(format!("{} is not a field", quote_truncated(&name.to_string()))));
            };
            parts.push(part.clone());
        }

        parts.iter().take(1).for_each(|first| self.move_to_name(first));
        Ok(parts)
    }

    pub fn path(&self, names: &[Ident]) -> Result<Path> {
        self.placed(Path::parse(&joined(names), self.model()))
    }

    pub fn path_below(&self, parent: &str, names: &[Ident]) -> Result<Path> {
        self.path(&[&[Ident::new(parent)], names].concat())
    }

    /// Evaluates an expression now, unless it needs a row.
    pub fn fold(&self, scalar: Scalar) -> Result<Scalar> {
        self.placed(scalar.folded(self.model(), self.constants))
    }
}

/// Names with dots between them, and without their quotes.
pub(super) fn joined(names: &[Ident]) -> String {
    names.iter().map(|name| &*name.value).collect::<Vec<_>>().join(".")
}
