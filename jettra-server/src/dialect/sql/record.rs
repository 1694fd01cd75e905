//! Records the names and operands of a statement for the [diagnostics](crate::dialect::diagnostics).

use std::collections::BTreeSet;

use sqlparser::ast::Ident;

use super::binder::{Binder, Clause, Known};
use super::scope::Named;
use crate::dialect::diagnostics::{
    AliasCandidate, AliasDecisions, FieldReference, References, Role, equals_ignoring_case,
};
use crate::dialect::scalar::{Function, Scalar, SubqueryForm, Test, Type};
use crate::dialect::select::Summary;
use crate::document::path::Path;
use crate::document::value::Kind;

/// The aliases in another case that one statement can use. Each may take a scan.
const MAX_ALIAS_CANDIDATES: usize = 16;

/// The functions that return a number, other than those of [`Function::is_numeric`].
const INTEGER_FUNCTIONS: [&str; 11] = [
    "LENGTH",
    "CHAR_LENGTH",
    "CHARACTER_LENGTH",
    "UNIXEPOCH",
    "YEAR",
    "MONTH",
    "DAY",
    "HOUR",
    "MINUTE",
    "SECOND",
    "DATE_PART",
];

/// The state that all scopes of a statement share.
#[derive(Default)]
pub(super) struct Record<'a> {
    pub references: References,
    /// `None` if the caller cannot read documents. A name in another case is then a field.
    pub decisions: Option<&'a AliasDecisions>,
    /// Candidates that were bound as aliases provisionally.
    pub undecided: BTreeSet<AliasCandidate>,
    /// Whether the statement is an `UPDATE` or a `DELETE`, which `apply` may evaluate.
    pub is_modification: bool,
    /// The number of regular expressions.
    pub patterns: usize,
}

impl Binder<'_> {
    /// Records a use of a field of the collection at `source`.
    pub fn record_field(&mut self, source: usize, path: &Path, role: Role) {
        // Every document has an `_id`, and comparisons convert it.
        if path.is_id() && !matches!(role, Role::LikeOperand | Role::HiddenByAlias) {
            return;
        }

        // The statement itself reports a guessed field that no source has. Its type is checked wherever it occurs.
        let places = match role {
            _ if !self.guessed.contains(path.text()) => source..=source,
            Role::LikeOperand | Role::ComparedWithText | Role::ComparedWithNumber | Role::HiddenByAlias => {
                0..=self.scope.sources.len().saturating_sub(1)
            }
            _ => return,
        };
        for Named { shape, .. } in self.scope.sources.get(places).unwrap_or_default() {
            let is_column = shape.columns.iter().any(|column| path.names().next() == Some(&column.key));
            if let ([collection], false) = (&shape.collections[..], is_column) {
                let field = FieldReference { collection: collection.clone(), path: path.clone(), role };
                self.record.references.fields.entry(field).or_insert(self.here);
            }
        }
    }

    /// Records `names`, which were bound to a field.
    pub fn record_read(&mut self, names: &[Ident], source: usize, path: &Path) {
        self.record_field(source, path, Role::Read);
        let [name] = names else { return };
        if name.quote_style == Some('"') {
            self.record_field(source, path, Role::Quoted);
        }

        let Some(column) = self.similar_alias(&name.value) else { return };
        let is_its_operand = self.columns[column].scalar.has(&|part| field_name(part) == Some(path.text()));
        if self.is_whole_order_term() {
            self.record_field(source, path, Role::HidesAlias);
        } else if !self.clause.sees_columns() && !is_its_operand {
            self.record_field(source, path, Role::InvisibleAlias);
        }
    }

    /// Records a name that was bound to a column with the value `scalar`.
    pub fn record_column(&mut self, name: &str, scalar: &Scalar) {
        let is_that_field = field_name(scalar).is_some_and(|field| equals_ignoring_case(field, name));
        if is_that_field || self.is_whole_order_term() {
            return;
        }

        let Ok(path) = Path::parse(name, self.model) else { return };
        for source in 0..self.scope.sources.len() {
            self.record_field(source, &path, Role::HiddenByAlias);
        }
    }

    /// The column that `name` means although its alias has another case.
    pub fn column_in_other_case(&mut self, name: &str) -> Option<usize> {
        let decisions = self.record.decisions.filter(|_| self.clause.sees_columns())?;
        let column = self.similar_alias(name).filter(|_| !self.scope.has_column(&Ident::with_quote('"', name)))?;
        let collections = self.scope.collections().collect();
        let candidate = AliasCandidate { name: Path::parse(name, self.model).ok()?, collections };

        if let Some(means_alias) = decisions.get(&candidate) {
            return means_alias.then_some(column);
        }
        if decisions.len() + self.record.undecided.len() >= MAX_ALIAS_CANDIDATES {
            return None;
        }
        self.record.undecided.insert(candidate);
        Some(column)
    }

    /// The first column whose alias differs from `name` only in case, unless both readings give the same value.
    fn similar_alias(&self, name: &str) -> Option<usize> {
        let is_similar = |column: &Known| column.is_renamed && equals_ignoring_case(&column.name, name);
        let column = self.columns.iter().position(is_similar)?;

        let is_exact = self.columns.iter().any(|column| column.name == name);
        (!is_exact && field_name(&self.columns[column].scalar) != Some(name)).then_some(column)
    }

    /// Whether the current expression is an entire term of `ORDER BY`, where standard SQL prefers an alias to a field.
    fn is_whole_order_term(&self) -> bool {
        self.clause == Clause::OrderBy && self.depth_in_scope() == 1
    }

    /// Records the operands of a test that is false, not an error, for a value of the wrong type.
    pub fn record_operands(&mut self, scalar: &Scalar) {
        let Scalar::Test(test, operands) = scalar else { return };
        let model = self.model;
        let kind = |operand: &Scalar| operand.constant(model).map(|value| value.kind());

        match (test, &operands[..]) {
            // `NOT LIKE` and similar forms are one expression in the syntax tree.
            (Test::Not, [negated]) => self.record_operands(negated),
            (Test::Like(_), _) => operands.iter().for_each(|operand| self.record_like_operand(operand)),
            (Test::Compare(_) | Test::Between, [first, others @ ..]) => {
                for other in others {
                    self.record_comparison(first, kind(other));
                    self.record_comparison(other, kind(first));
                }
            }
            (Test::In(constants), [field]) => {
                // A list with several types already allows for either.
                let mut kinds = constants.values.iter().map(|value| model.value(value).kind());
                let common = kinds.next().filter(|first| kinds.all(|kind| kind == *first));
                self.record_comparison(field, common);
            }
            _ => {}
        }
    }

    fn record_comparison(&mut self, operand: &Scalar, constant: Option<Kind>) {
        let Scalar::Field { place, path } = operand else { return };
        match constant {
            Some(Kind::String) => self.record_field(*place, path, Role::ComparedWithText),
            Some(Kind::Date) => self.record_field(*place, path, Role::ComparedWithDate),
            Some(Kind::Number) => self.record_field(*place, path, Role::ComparedWithNumber),
            _ => {}
        }
    }

    /// Recursion is limited by the depth of expressions, and aggregates do not nest.
    fn record_like_operand(&mut self, operand: &Scalar) {
        match operand {
            Scalar::Field { place, path } => self.record_field(*place, path, Role::LikeOperand),
            Scalar::Call(Function::Named(function), values)
                if matches!(function.name, "COALESCE" | "IFNULL" | "NULLIF") =>
            {
                values.iter().for_each(|value| self.record_like_operand(value));
            }
            Scalar::Whole(column) => match self.aggregates.get(*column).cloned() {
                Some(aggregate) if matches!(aggregate.summary, Summary::Least | Summary::Greatest) => {
                    self.record_like_operand(&aggregate.of)
                }
                _ => self.record.references.has_non_text_like = true,
            },
            _ => self.record.references.has_non_text_like |= self.is_never_text(operand),
        }
    }

    fn is_never_text(&self, scalar: &Scalar) -> bool {
        match scalar {
            _ if self.model.is_json() && self.is_temporal(scalar) => false,
            Scalar::Test(Test::Subquery(_, SubqueryForm::Value { .. }), _) => false,
            Scalar::Test(..) | Scalar::Call(Function::Exact { .. }, _) => true,
            Scalar::Call(Function::Named(function), _) if INTEGER_FUNCTIONS.contains(&function.name) => true,
            Scalar::Call(Function::Cast { to, .. }, _) => !matches!(to, Type::Text(_)),
            Scalar::Call(function, _) => function.is_numeric(),
            _ => scalar.constant(self.model).is_some_and(|value| value.kind() != Kind::String),
        }
    }
}

fn field_name(scalar: &Scalar) -> Option<&str> {
    if let Scalar::Field { path, .. } = scalar { Some(path.text()) } else { None }
}
