//! The state of the resolver: a scope for each query that is being bound.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use sqlparser::ast::{Ident, ObjectName, ObjectNamePart};

use super::scope::{CommonTable, NamedColumn, Scope, position_of};
use crate::dialect::checks::{AliasCandidate, AliasDecisions, Checks, Part, References};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Block, FieldFinder, Unqualified};
use crate::dialect::sql::input::Input;
use crate::document::CollectionName;
use crate::error::Result;
use crate::query::logical::StarReads;

pub(in crate::dialect::sql) struct Resolver<'a> {
    pub(super) input: &'a Input<'a>,
    /// From the outermost query to the current one. It is never empty.
    pub(super) levels: Vec<Level>,
    /// By the number of a parameter, the value that it stands for. `None` if the planner supplies it.
    pub(super) captures: Vec<Option<Capture>>,
    /// The visible tables of `WITH`, with the innermost one last.
    tables: Vec<CommonTable>,
    pub(super) documents: Documents<'a>,
    /// `None` if the caller cannot read documents. A name in another case than an alias is then a field.
    pub(super) decisions: Option<&'a AliasDecisions>,
    pub(super) findings: Findings,
    pub(super) star_reads: Arc<StarReads>,
    /// The part of the statement that has the latest name.
    pub(super) part: Part,
}

/// The names of one `SELECT` or write.
#[derive(Default)]
pub(super) struct Level {
    pub scope: Scope,
    /// The columns of the list so far.
    pub columns: Vec<NamedColumn>,
    /// Whether the list also has the `*` of a collection.
    pub has_star: bool,
    /// The keys of `GROUP BY`. In `HAVING`, they hide columns of the same names.
    pub grouped: Vec<Scalar>,
    /// The parameters and working tables that the query takes from enclosing ones.
    free: BTreeSet<usize>,
    pub doubts: Doubts,
}

/// The names that must be checked against the documents before a query runs.
#[derive(Default)]
pub(super) struct Doubts {
    /// Whether a field was named in double quotes, which suggests that other double-quoted words are names too.
    pub quotes_names: bool,
    /// In a subquery of a write, the fields that are named without a collection.
    pub unqualified: Vec<Unqualified>,
    /// The unqualified fields of a join, whose source only the documents can decide.
    pub guessed: BTreeSet<String>,
}

/// A value of an enclosing query.
#[derive(PartialEq)]
pub(super) struct Capture {
    pub level: usize,
    pub value: Scalar,
}

/// The access to the documents that decide unqualified fields.
#[derive(Clone, Copy)]
pub(in crate::dialect::sql) enum Documents<'a> {
    /// The statement writes, so its meaning must not depend on them.
    Unused,
    Later,
    Available(&'a FieldFinder<'a>),
}

/// The facts about a whole statement.
#[derive(Default)]
pub(in crate::dialect::sql) struct Findings {
    pub references: References,
    /// The checks that follow from them, unless the statement runs those itself.
    pub checks: Checks,
    /// Names that were bound as aliases until the documents decide.
    pub undecided: BTreeSet<AliasCandidate>,
    /// Whether a field was bound that the documents may bind differently.
    pub is_provisional: bool,
}

impl<'a> Resolver<'a> {
    pub fn new(input: &'a Input<'a>, documents: Documents<'a>, decisions: Option<&'a AliasDecisions>) -> Self {
        Resolver {
            input,
            levels: vec![Level::default()],
            captures: Vec::new(),
            tables: Vec::new(),
            documents,
            decisions,
            findings: Findings::default(),
            star_reads: Arc::default(),
            part: Part::Other,
        }
    }

    pub fn into_findings(self) -> Findings {
        self.findings
    }

    pub fn is_provisional(&self) -> bool {
        self.findings.is_provisional
    }

    /// The number of enclosing queries.
    pub fn level(&self) -> usize {
        self.levels.len() - 1
    }

    pub(super) fn current(&self) -> &Level {
        &self.levels[self.level()]
    }

    pub(super) fn current_mut(&mut self) -> &mut Level {
        let level = self.level();
        &mut self.levels[level]
    }

    pub fn scope(&self) -> &Scope {
        &self.current().scope
    }

    pub fn scope_mut(&mut self) -> &mut Scope {
        &mut self.current_mut().scope
    }

    /// Makes only the sources at these places visible, and returns the previous ones.
    pub fn replace_visible(&mut self, places: Range<usize>) -> Range<usize> {
        std::mem::replace(&mut self.scope_mut().visible, places)
    }

    pub fn enter_query(&mut self) {
        self.levels.push(Level::default());
    }

    /// Returns the parameters of the query that has ended.
    pub fn leave_query(&mut self) -> Vec<usize> {
        debug_assert!(self.level() > 0);
        self.levels.pop().into_iter().flat_map(|level| level.free).collect()
    }

    /// Gives a block the names that the planner must check.
    pub fn close(&mut self, block: &mut Block) {
        block.star_reads = self.star_reads.clone();
        let level = self.current_mut();
        block.unqualified = std::mem::take(&mut level.doubts.unqualified);
        block.is_correlated = !level.free.is_empty();
    }

    /// The parameter for a value of the enclosing query at `level`.
    pub(super) fn capture(&mut self, level: usize, value: Scalar) -> Scalar {
        let capture = Some(Capture { level, value });
        let number = self.captures.iter().position(|known| *known == capture).unwrap_or_else(|| {
            self.captures.push(capture);
            self.captures.len() - 1
        });

        self.add_parameter(number);
        Scalar::Outer { number }
    }

    /// A number that no other parameter or working table has.
    pub fn new_parameter(&mut self) -> usize {
        self.captures.push(None);
        self.captures.len() - 1
    }

    /// Makes the current query take a parameter from an enclosing one.
    pub fn add_parameter(&mut self, number: usize) {
        self.current_mut().free.insert(number);
    }

    /// Returns whether the current query has taken the parameter.
    pub fn remove_parameter(&mut self, number: usize) -> bool {
        self.current_mut().free.remove(&number)
    }

    /// The values for the parameters of a nested query. Those from further out become parameters of this query too.
    pub fn arguments(&mut self, parameters: &[usize]) -> Vec<Scalar> {
        let mut arguments = Vec::new();
        for &number in parameters {
            arguments.push(match &self.captures[number] {
                Some(capture) if capture.level == self.level() => capture.value.clone(),
                _ => {
                    self.add_parameter(number);
                    Scalar::Outer { number }
                }
            });
        }
        arguments
    }

    /// Resolves a collection name, which must be a single identifier, quoted or not.
    pub fn collection(&mut self, name: &ObjectName) -> Result<CollectionName> {
        let [ObjectNamePart::Identifier(word)] = &name.0[..] else {
            let message = format!("{name} is not a collection of this database; quote a name that has a dot in it");
            return Err(self.input.error(message));
        };

        self.input.move_to_name(word);
        let collection = self.input.placed(CollectionName::parse(&word.value))?;
        self.findings.references.collections.insert(collection.clone());
        Ok(collection)
    }

    pub fn common_tables(&mut self) -> &mut Vec<CommonTable> {
        &mut self.tables
    }

    /// The innermost table of `WITH` with this name, which hides a collection.
    pub fn common_table(&mut self, name: &Ident) -> Option<&mut CommonTable> {
        let distance = position_of(self.tables.iter().rev().map(|table| &*table.name), name)?;
        self.tables.iter_mut().nth_back(distance)
    }
}
