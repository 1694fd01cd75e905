//! The operands of comparisons, and the meaning of a word in double quotes.
//!
//! In SQL such a word is a name, unless it stands alone against a field. In JQL it is always text.

use sqlparser::ast::{Expr, Ident, Value};

use super::walker::Walker;
use crate::dialect::checks::{Beside, Role};
use crate::dialect::scalar::Scalar;
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::term::Term;
use crate::error::Result;

impl Walker<'_, '_> {
    /// The two sides of a comparison.
    pub(super) fn sides(&mut self, left: &Expr, right: &Expr) -> Result<Vec<Term>> {
        if let (Some(word), None) = (self.quoted_word(left), self.quoted_word(right)) {
            let right = self.expression(right)?;
            if right.reads_row() {
                // On the left, a double-quoted word is usually a name.
                return Ok(vec![self.quoted_text(word, None), right]);
            }
            return Ok(vec![self.compared_with(left, &right)?, right]);
        }

        let sides = self.subject_and_others(left, [right])?;
        self.check_correlation(left, &sides[1]);
        Ok(sides)
    }

    /// A correlation or the condition of a join usually compares two fields.
    fn check_correlation(&mut self, operand: &Expr, other: &Term) {
        let is_usually_field =
            matches!(other.as_value(), Some(Scalar::Outer { .. })) || (self.clause == Clause::On && other.reads_row());
        if is_usually_field && self.context.names.is_write() {
            let role = Role::SingleQuotedText(self.stored_field(other));
            self.context.names.record_if_text(operand, &role);
        }
    }

    fn stored_field(&self, term: &Term) -> Option<Beside> {
        self.context.names.stored_field(term.as_value()?)
    }

    /// A value, followed by those that it is compared with.
    pub(super) fn subject_and_others<'e>(
        &mut self,
        subject: &Expr,
        others: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Vec<Term>> {
        let mut operands = vec![self.expression(subject)?];
        for other in others {
            operands.push(self.compared_with(other, &operands[0])?);
        }

        // A test of constants, such as `'status' = 'open'`, probably has the wrong quotes.
        if let Expr::Value(constant) = without_brackets(subject)
            && let Value::SingleQuotedString(text) = &constant.value
            && !operands.iter().any(Term::reads_row)
        {
            self.context.names.record_text(text, &Role::SingleQuotedText(None));
        }
        Ok(operands)
    }

    /// An operand that is compared with `other`.
    pub(super) fn compared_with(&mut self, operand: &Expr, other: &Term) -> Result<Term> {
        if let Some(word) = self.quoted_word(operand).filter(|_| other.reads_row()) {
            // After a name in double quotes, the word may be a name even if it is also a stored value.
            let beside = self.stored_field(other).filter(|_| !self.context.names.quotes_names());
            return Ok(self.quoted_text(word, beside));
        }

        self.check_correlation(operand, other);
        let term = self.expression(operand)?;
        if self.clause == Clause::Where
            && let Some(field) = bare_field(operand, &term)
            && let Some(beside) = self.stored_field(other)
        {
            self.context.names.record_use(field, Role::BareOperand(beside), term.place);
        }
        Ok(term)
    }

    /// The value of an assignment in `SET`.
    pub fn assigned_value(&mut self, value: &Expr) -> Result<Term> {
        if let Some(word) = self.quoted_word(value) {
            return Ok(self.quoted_text(word, None));
        }

        let term = self.expression(value)?;
        if let Some(field) = bare_field(value, &term) {
            self.context.names.record_use(field, Role::BareValue, term.place);
        }
        Ok(term)
    }

    /// A value in the `VALUES` of an `INSERT`, where both kinds of quotes mean text.
    pub fn inserted_value(&mut self, value: &Expr) -> Result<Scalar> {
        match self.quoted_word(value) {
            Some(word) => Ok(Scalar::text(&word.value)),
            None => self.constant(value),
        }
    }

    fn quoted_text(&mut self, word: &Ident, beside: Option<Beside>) -> Term {
        self.context.names.record_text(&word.value, &Role::DoubleQuotedText(beside));
        self.literal(Scalar::text(&word.value))
    }

    /// Values that replace each other or are concatenated. Among unquoted names, some authors mean a double-quoted word as
    /// text and others as a name, so it is rejected. `has_unquoted` says that such names precede the values.
    pub(super) fn alternatives(&mut self, expressions: &[&Expr], has_unquoted: bool) -> Result<Vec<Term>> {
        let before = self.unquoted_names;
        let terms = self.expressions(expressions.iter().copied())?;

        let is_ambiguous = (has_unquoted || self.unquoted_names > before) && !self.input.is_jql();
        let Some(word) = expressions.iter().find_map(|one| self.quoted_word(one)).filter(|_| is_ambiguous) else {
            return Ok(terms);
        };
        let word = &word.value;
        let source = self.context.names.scope().sources.first().map_or("c", |source| &source.name);
        Err(self.input.error(format!("\"{word}\" could be text or a field: write '{word}', or {source}.\"{word}\"")))
    }

    /// A double-quoted word that stands alone, unless the statement defines that name.
    fn quoted_word<'e>(&self, expression: &'e Expr) -> Option<&'e Ident> {
        let Expr::Identifier(word) = without_brackets(expression) else { return None };
        (word.quote_style == Some('"') && !self.context.names.is_defined(&word.value)).then_some(word)
    }
}

/// The value of an expression that is a single word without quotes.
fn bare_field<'t>(expression: &Expr, term: &'t Term) -> Option<&'t Scalar> {
    term.as_value()
        .filter(|_| matches!(without_brackets(expression), Expr::Identifier(word) if word.quote_style.is_none()))
}

pub(super) fn without_brackets(mut expression: &Expr) -> &Expr {
    while let Expr::Nested(inside) = expression {
        expression = inside;
    }
    expression
}
