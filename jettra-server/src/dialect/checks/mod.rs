//! The checks of SQL: a statement fails if the data contradicts it, and never for mere absence.
//!
//! A collection has no schema, so a misspelt name is NULL, values of two types are unequal, and the statement succeeds.
//! The binder therefore records its questions. They are answered at the statement's own revision and on its own thread,
//! so a check needs no barrier. Each answer is one document, or the absence of one:
//!
//! 1. A document that agrees with the statement ends the question. Its id is cached, so this usually costs one read.
//! 2. Otherwise a sample may raise a suspicion. The documents that a write selects count as a part of it.
//! 3. Only a suspicion justifies a search of the whole collection, and only that search can prove an absence.
//!
//! - `references`: the record of the binder; `names`, `types`: its questions; `spelling`: names that are nearly the same
//! - `evidence`: the reader that answers them; `proofs`: its cache; `alias`: a name whose meaning the reader decides
//! - `inquiry`: one run, and its decision; `findings`: the error, and the comments that confirm a finding

mod alias;
mod evidence;
mod findings;
mod inquiry;
mod names;
mod proofs;
mod references;
mod spelling;
mod types;

use std::sync::Arc;

pub use alias::{AliasCandidate, AliasDecisions};
pub(super) use evidence::is_stored;
pub(super) use findings::{Confirmations, Finding};
pub use proofs::Proofs;
pub(super) use references::{Beside, Part, References, Role, Use};
pub(super) use spelling::{equals_ignoring_case, is_near, near_path};
use types::Comparisons;
pub(super) use types::skipped_text_error;

use super::operation::Statement;
use super::select::Source;
use crate::document::{CollectionName, DatabaseName, ValueModel};

/// How a node checks one statement.
#[derive(Debug, Clone)]
pub struct Checker {
    pub db: DatabaseName,
    pub proofs: Arc<Proofs>,
    /// If false, the documents still decide what a name means, but nothing is checked.
    pub is_strict: bool,
    /// Whether a message may name stored fields, types and values.
    pub may_read: bool,
}

/// The checks of one statement. By default there are none.
#[derive(Debug, Clone, Default)]
pub struct Checks(Option<Arc<Questions>>);

#[derive(Debug)]
struct Questions {
    checker: Checker,
    confirmations: Confirmations,
    references: References,
    comparisons: Comparisons,
    /// The collection of an `UPDATE` or a `DELETE`.
    target: Option<CollectionName>,
    /// The collections that must exist: those in the subqueries of a write.
    required: Vec<CollectionName>,
    /// Whether it is a write that depends on documents which it does not select.
    has_sources: bool,
}

impl Checks {
    /// Gives a statement that searches documents its checks. Those of another statement are returned.
    pub(super) fn attach(
        statement: &mut Statement,
        references: References,
        confirmations: Confirmations,
        checker: &Checker,
        model: ValueModel,
    ) -> Checks {
        let mut questions = Questions {
            checker: checker.clone(),
            confirmations,
            references,
            comparisons: Comparisons::default(),
            target: None,
            required: Vec::new(),
            has_sources: false,
        };

        let mut remaining = Checks::default();
        let place = match without_wrappers(statement) {
            Statement::Select(select) => {
                questions.comparisons = Comparisons::of_query(&select.query, model);
                &mut select.checks
            }
            Statement::InsertSelect(insert) => {
                let query = &insert.select.query;
                let sources: Vec<_> = query.blocks().into_iter().flat_map(|block| &block.sources).collect();
                questions.require_all_but(|name| {
                    let is_source = |source: &&Source| matches!(source, Source::Stored(own) if own == name);
                    *name == insert.collection || sources.iter().any(is_source)
                });
                questions.comparisons = Comparisons::of_query(query, model);
                questions.has_sources = true;
                &mut insert.select.checks
            }
            Statement::Modify { collection, modification } => {
                let condition = &mut modification.condition;
                if let Some(test) = condition.sql() {
                    let assignments = &questions.references.assignments;
                    questions.comparisons =
                        Comparisons::of_write(collection, test, &condition.subqueries, assignments, model);
                    questions.references.add_counterparts(test);
                }
                questions.require_all_but(|name| *name == *collection);
                questions.target = Some(collection.clone());
                questions.has_sources = condition.has_subqueries();
                &mut condition.checks
            }
            _ => &mut remaining,
        };
        *place = Checks(Some(Arc::new(questions)));
        remaining
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Whether a value of an unexpected type can make a write select a document, or store another value in it.
    pub fn is_harmed_by_mismatch(&self) -> bool {
        self.0.as_ref().is_some_and(|questions| questions.comparisons.is_harmed_by_mismatch)
    }
}

impl Questions {
    fn require_all_but(&mut self, is_optional: impl Fn(&CollectionName) -> bool) {
        self.required = self.references.collections.iter().filter(|name| !is_optional(name)).cloned().collect();
    }
}

fn without_wrappers(statement: &mut Statement) -> &mut Statement {
    match statement {
        Statement::Explain(inner) | Statement::Returning(inner, _) => without_wrappers(inner),
        other => other,
    }
}
