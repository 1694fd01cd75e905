//! Names, constants and operators.

use sqlparser::ast::{BinaryOperator, CaseWhen, Expr, Ident, InTarget, UnaryOperator, Value, ValueWithSpan};

use super::operands::without_brackets;
use super::walker::Walker;
use crate::dialect::scalar::{Function, Operator, Relation, Scalar, Test};
use crate::dialect::sql::names::{Meaning, Site};
use crate::dialect::sql::term::{Kind, Term};
use crate::dialect::text::SourcePosition;
use crate::document::expression::sql::numbers;
use crate::error::{Error, Result};

impl Walker<'_, '_> {
    pub fn expression(&mut self, expression: &Expr) -> Result<Term> {
        self.context.counters.enter_expression()?;
        self.depth += 1;
        let term = self.node(without_brackets(expression));
        self.depth -= 1;
        self.context.counters.leave_expression();
        term
    }

    fn node(&mut self, expression: &Expr) -> Result<Term> {
        match expression {
            Expr::Identifier(name) => self.name(std::slice::from_ref(name)),
            Expr::CompoundIdentifier(names) => self.name(names),
            Expr::Value(value) => self.value(value).map(|value| self.literal(value)),
            Expr::TypedString(typed) => self.typed_string(typed),
            Expr::Interval(interval) => self.interval(interval),
            Expr::Array(array) if array.named => {
                let elements = self.alternatives(&array.elem.iter().collect::<Vec<_>>(), false)?;
                Ok(self.operation(Kind::Call(Function::Array), elements))
            }
            Expr::BinaryOp { left, op, right } => self.binary(expression, left, op, right),
            Expr::UnaryOp { op, expr } => self.unary(op, expr),
            Expr::Case { case_token: _, end_token: _, operand, conditions, else_result } => {
                self.case(operand.as_deref(), conditions, else_result.as_deref())
            }
            Expr::Subquery(query) => self.scalar_subquery(query),
            Expr::Cast { .. }
            | Expr::Extract { .. }
            | Expr::Substring { .. }
            | Expr::Position { .. }
            | Expr::AtTimeZone { .. }
            | Expr::Trim { .. }
            | Expr::Ceil { .. }
            | Expr::Floor { .. }
            | Expr::Function(_) => self.call(expression),
            _ => self.predicate(expression),
        }
    }

    fn predicate(&mut self, expression: &Expr) -> Result<Term> {
        let (test, is_negated) = match expression {
            Expr::IsDistinctFrom(left, right) => (self.comparison(Test::IsDistinct, left, right)?, false),
            Expr::IsNotDistinctFrom(left, right) => (self.comparison(Test::IsDistinct, left, right)?, true),
            Expr::IsNull(one) => (self.test_of(Test::IsNull, one, &[])?, false),
            Expr::IsNotNull(one) => (self.test_of(Test::IsNull, one, &[])?, true),
            Expr::IsTrue(one) => (self.test_of(Test::Is(Some(true)), one, &[])?, false),
            Expr::IsNotTrue(one) => (self.test_of(Test::Is(Some(true)), one, &[])?, true),
            Expr::IsFalse(one) => (self.test_of(Test::Is(Some(false)), one, &[])?, false),
            Expr::IsNotFalse(one) => (self.test_of(Test::Is(Some(false)), one, &[])?, true),
            Expr::IsUnknown(one) => (self.test_of(Test::Is(None), one, &[])?, false),
            Expr::IsNotUnknown(one) => (self.test_of(Test::Is(None), one, &[])?, true),
            Expr::Between { expr, negated, low, high } => (self.test_of(Test::Between, expr, &[low, high])?, *negated),
            Expr::In { expr, target, negated, global: false } => (self.membership(expr, target)?, *negated),
            Expr::Like { negated, any: false, expr, pattern, escape_char } => {
                (self.like(expr, pattern, escape_char.as_deref(), false)?, *negated)
            }
            Expr::ILike { negated, any: false, expr, pattern, escape_char } => {
                (self.like(expr, pattern, escape_char.as_deref(), true)?, *negated)
            }
            Expr::AnyOp { left, compare_op, right, is_some: _ } if let Some(relation) = relation(compare_op) => {
                (self.any(left, relation, right)?, false)
            }
            Expr::AllOp { left, compare_op, right } if let Expr::Subquery(query) = &**right => {
                let Some(relation) = relation(compare_op) else {
                    return Err(self
                        .input
                        .error(format!("the operator {compare_op} is not supported with ANY or ALL")));
                };
                (self.quantified(left, relation, query, true)?, false)
            }
            Expr::Exists { subquery, negated } => (self.exists(subquery)?, *negated),
            other => return Err(self.unsupported(other)),
        };
        Ok(self.negated_if(is_negated, test))
    }

    fn name(&mut self, names: &[Ident]) -> Result<Term> {
        names.iter().take(1).for_each(|first| self.input.move_to_name(first));
        self.unquoted_names += usize::from(names.last().is_some_and(|name| name.quote_style.is_none()));
        if let [word @ Ident { quote_style: Some('"'), .. }] = names
            && self.input.is_jql()
        {
            return Ok(self.literal(Scalar::text(&word.value)));
        }

        let is_nested = self.context.counters.depth() > 1;
        let site = Site { clause: self.clause, is_whole_item: self.depth == 1, is_nested };
        match self.context.names.name(names, site)? {
            Meaning::Field(field) => Ok(Term::value(field, self.input.place())),
            Meaning::Column(position) => self.column(position)?.ok_or_else(|| Error::internal("a column is missing")),
        }
    }

    /// A literal or a parameter.
    pub(super) fn value(&mut self, value: &ValueWithSpan) -> Result<Scalar> {
        self.input.move_to(SourcePosition::of(value.span.start));
        match &value.value {
            Value::Number(digits, false) => self.number(digits),
            Value::SingleQuotedString(text) => Ok(Scalar::text(text)),
            Value::Boolean(truth) => Ok(Scalar::literal(truth.to_string().into_bytes())),
            Value::Null => Ok(Scalar::Literal(None)),
            Value::Placeholder(name) => self.context.counters.parameter(name),
            other => {
                let message =
                    format!("the constant {other} is not supported; use a number, 'text', TRUE, FALSE or NULL");
                Err(self.input.error(message))
            }
        }
    }

    fn number(&self, digits: &str) -> Result<Scalar> {
        let json = numbers::literal(digits, self.input.model());
        json.map(Scalar::literal).ok_or_else(|| self.input.error(format!("invalid number: {digits}")))
    }

    fn test_of(&mut self, test: Test, subject: &Expr, others: &[&Expr]) -> Result<Term> {
        let operands = self.subject_and_others(subject, others.iter().copied())?;
        Ok(self.test(test, operands))
    }

    fn comparison(&mut self, test: Test, left: &Expr, right: &Expr) -> Result<Term> {
        let sides = self.sides(left, right)?;
        Ok(self.test(test, sides))
    }

    fn unary(&mut self, operator: &UnaryOperator, operand: &Expr) -> Result<Term> {
        match (operator, operand) {
            (UnaryOperator::Not, _) => self.test_of(Test::Not, operand, &[]),
            (UnaryOperator::Minus, Expr::Value(ValueWithSpan { value: Value::Number(digits, false), span })) => {
                self.input.move_to(SourcePosition::of(span.start));
                Ok(self.literal(self.number(&format!("-{digits}"))?))
            }
            (UnaryOperator::Minus, _) => {
                let operand = self.expression(operand)?;
                Ok(self.operation(Kind::Negation, vec![operand]))
            }
            (UnaryOperator::Plus, _) => self.expression(operand),
            _ => Err(self.input.error(format!("the operator {operator} is not supported"))),
        }
    }

    /// Operators of one kind that follow each other are one term, however many they are.
    fn binary(&mut self, whole: &Expr, left: &Expr, operator: &BinaryOperator, right: &Expr) -> Result<Term> {
        match operator {
            BinaryOperator::And | BinaryOperator::Or => {
                let test = if *operator == BinaryOperator::And { Test::And } else { Test::Or };
                let operands = self.expressions(Chain::of(whole, |next| next == operator).operands)?;
                Ok(self.test(test, operands))
            }
            BinaryOperator::StringConcat => {
                let operands = self.alternatives(&Chain::of(whole, |next| next == operator).operands, false)?;
                self.function("CONCAT", operands)
            }
            _ if arithmetic(operator).is_some() => {
                let chain = Chain::of(whole, |next| arithmetic(next).is_some());
                let operators = chain.operators.into_iter().filter_map(arithmetic).collect();
                let operands = self.expressions(chain.operands)?;
                Ok(self.operation(Kind::Arithmetic(operators), operands))
            }
            _ => match relation(operator) {
                Some(relation) => self.comparison(Test::Compare(relation), left, right),
                None => self.pattern_operator(operator, left, right),
            },
        }
    }

    /// `~`, `~*`, `!~` and `!~*`.
    fn pattern_operator(&mut self, operator: &BinaryOperator, text: &Expr, pattern: &Expr) -> Result<Term> {
        // In PostgreSQL, a dot also matches a line break.
        let (options, is_negated) = match operator {
            BinaryOperator::PGRegexMatch => ("s", false),
            BinaryOperator::PGRegexIMatch => ("is", false),
            BinaryOperator::PGRegexNotMatch => ("s", true),
            BinaryOperator::PGRegexNotIMatch => ("is", true),
            _ => return Err(self.input.error(format!("the operator {operator} is not supported"))),
        };

        let mut operands = self.subject_and_others(text, [pattern])?;
        operands.push(self.literal(Scalar::text(options)));
        let test = self.pattern_match(operands)?;
        Ok(self.negated_if(is_negated, test))
    }

    fn any(&mut self, value: &Expr, relation: Relation, operand: &Expr) -> Result<Term> {
        if let Expr::Subquery(query) = operand {
            return self.quantified(value, relation, query, false);
        }

        let array = self.expression(operand)?;
        let value = self.compared_with(value, &array)?;
        Ok(self.test(Test::AnyOf(relation), vec![value, array]))
    }

    fn membership(&mut self, value: &Expr, target: &InTarget) -> Result<Term> {
        match target {
            InTarget::List(items) => {
                let operands = self.subject_and_others(value, items)?;
                Ok(self.operation(Kind::In, operands))
            }
            InTarget::Subquery(query) => self.quantified(value, Relation::Equal, query, false),
            InTarget::Unnest(_) | InTarget::Table { .. } => {
                Err(self.input.unsupported("IN without a list", "use x = ANY(path)"))
            }
        }
    }

    fn like(&mut self, text: &Expr, pattern: &Expr, escape: Option<&Expr>, ignores_case: bool) -> Result<Term> {
        let operands = self.subject_and_others(text, [pattern])?;
        let escape = match escape {
            None => Some('\\'),
            Some(Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(escape), span: _ }))
                if escape.chars().count() <= 1 =>
            {
                escape.chars().next()
            }
            Some(_) => return Err(self.input.error("ESCAPE takes one character: ESCAPE '!'")),
        };
        Ok(self.operation(Kind::Like { escape, ignores_case }, operands))
    }

    fn case(&mut self, subject: Option<&Expr>, branches: &[CaseWhen], default: Option<&Expr>) -> Result<Term> {
        let before = self.unquoted_names;
        let conditions = branches.iter().map(|branch| &branch.condition);
        let mut conditions = match subject {
            Some(subject) => self.subject_and_others(subject, conditions)?,
            None => self.expressions(conditions)?,
        };
        let subject = subject.map(|_| conditions.remove(0));

        let results: Vec<&Expr> = branches.iter().map(|branch| &branch.result).chain(default).collect();
        let mut results = self.alternatives(&results, self.unquoted_names > before)?;
        let default = results.pop_if(|_| default.is_some()).unwrap_or_else(|| self.literal(Scalar::Literal(None)));

        let function = if subject.is_some() { Function::Switch } else { Function::Case };
        let branches = conditions.into_iter().zip(results).flat_map(|(condition, result)| [condition, result]);
        Ok(self.operation(Kind::Call(function), branches.chain([default]).chain(subject).collect()))
    }

    fn unsupported(&self, expression: &Expr) -> Error {
        let (name, instead) = match expression {
            Expr::AllOp { .. } => ("ALL", ""),
            Expr::AnyOp { .. } | Expr::Like { .. } | Expr::ILike { .. } => ("this form of ANY", "use x = ANY(path)"),
            Expr::SimilarTo { .. } => ("SIMILAR TO", "use LIKE"),
            Expr::RLike { .. } => ("REGEXP", "use the operator ~"),
            Expr::Collate { .. } => ("COLLATE", "text compares by the default collation of the collection"),
            Expr::Array(_) => ("a list in square brackets", "write ARRAY[1, 2]"),
            Expr::Tuple(_) => ("a list in brackets", "compare one by one"),
            Expr::CompoundFieldAccess { .. } | Expr::JsonAccess { .. } => {
                ("a subscript", "places of arrays count from 0 in paths: lines.0.sku")
            }
            Expr::GroupingSets(_) | Expr::Cube(_) | Expr::Rollup(_) => {
                ("this form of GROUP BY", "use one SELECT for each")
            }
            Expr::Overlay { .. } => ("OVERLAY", ""),
            Expr::Convert { .. } => ("CONVERT", "use CAST"),
            Expr::MemberOf(_) => ("MEMBER OF", "use x = ANY(path)"),
            _ => ("this expression", ""),
        };
        self.input.unsupported(name, instead)
    }
}

/// Operands with an operator between each two.
struct Chain<'e> {
    operands: Vec<&'e Expr>,
    operators: Vec<&'e BinaryOperator>,
}

impl<'e> Chain<'e> {
    /// Takes `a + b - c` apart in a loop, because its tree is as deep as it is long.
    fn of(mut expression: &'e Expr, continues: impl Fn(&BinaryOperator) -> bool) -> Self {
        let mut chain = Chain { operands: Vec::new(), operators: Vec::new() };
        while let Expr::BinaryOp { left, op, right } = expression
            && continues(op)
        {
            chain.operands.push(right);
            chain.operators.push(op);
            expression = left;
        }

        chain.operands.push(expression);
        chain.operands.reverse();
        chain.operators.reverse();
        chain
    }
}

fn relation(operator: &BinaryOperator) -> Option<Relation> {
    match operator {
        BinaryOperator::Eq => Some(Relation::Equal),
        BinaryOperator::NotEq => Some(Relation::NotEqual),
        BinaryOperator::Lt => Some(Relation::Less),
        BinaryOperator::LtEq => Some(Relation::LessOrEqual),
        BinaryOperator::Gt => Some(Relation::Greater),
        BinaryOperator::GtEq => Some(Relation::GreaterOrEqual),
        _ => None,
    }
}

fn arithmetic(operator: &BinaryOperator) -> Option<Operator> {
    match operator {
        BinaryOperator::Plus => Some(Operator::Add),
        BinaryOperator::Minus => Some(Operator::Subtract),
        BinaryOperator::Multiply => Some(Operator::Multiply),
        BinaryOperator::Divide => Some(Operator::Divide),
        BinaryOperator::Modulo => Some(Operator::Remainder),
        _ => None,
    }
}
