//! Expressions of the syntax tree as [`Scalar`]s.

use sqlparser::ast::{BinaryOperator, CaseWhen, Expr, InTarget, UnaryOperator, Value, ValueWithSpan};

use super::binder::{Binder, Clause};
use crate::dialect::ambiguity::Usage;
use crate::dialect::scalar::{Constants, Function, Like, Operator, Relation, Scalar, Test};
use crate::dialect::text::Place;
use crate::document::expression::sql::compare::typed_text;
use crate::document::expression::sql::numbers;
use crate::document::extended::Typed;
use crate::document::numeric_id;
use crate::document::value::Kind;
use crate::error::{Error, Result};

impl Binder<'_> {
    /// An expression, with its names resolved.
    pub fn scalar(&mut self, mut expression: &Expr) -> Result<Scalar> {
        while let Expr::Nested(inside) = expression {
            expression = inside;
        }

        let scalar = self.deeper(|binder| binder.unnested(expression))?;
        self.record_operands(&scalar);

        Ok(match scalar {
            Scalar::Call(function, operands) if self.is_exact && function.is_numeric() => {
                let keeps_types = matches!(self.clause, Clause::Set | Clause::Constant);
                Scalar::Call(Function::Exact { function: Box::new(function), keeps_types }, operands)
            }
            scalar => scalar,
        })
    }

    fn unnested(&mut self, expression: &Expr) -> Result<Scalar> {
        match expression {
            Expr::Identifier(name) => self.name(std::slice::from_ref(name)),
            Expr::CompoundIdentifier(names) => self.name(names),
            Expr::Value(value) => self.literal(value),
            Expr::TypedString(typed) => {
                let text = self.literal(&typed.value)?;
                let to = self.type_of(&typed.data_type)?;
                self.typed_constant(to, text)
            }
            Expr::Interval(interval) => self.interval(interval),
            Expr::Array(array) if array.named => self.array(&array.elem),
            Expr::IsDistinctFrom(left, right) => self.distinct_from(left, right),
            Expr::IsNotDistinctFrom(left, right) => self.distinct_from(left, right).map(not),
            Expr::BinaryOp { op, .. } => self.binary(expression, op),
            Expr::UnaryOp { op, expr } => self.unary(op, expr),
            Expr::IsNull(one) => self.test(Test::IsNull, one),
            Expr::IsNotNull(one) => self.test(Test::IsNull, one).map(not),
            Expr::IsTrue(one) => self.test(Test::Is(Some(true)), one),
            Expr::IsNotTrue(one) => self.test(Test::Is(Some(true)), one).map(not),
            Expr::IsFalse(one) => self.test(Test::Is(Some(false)), one),
            Expr::IsNotFalse(one) => self.test(Test::Is(Some(false)), one).map(not),
            Expr::IsUnknown(one) => self.test(Test::Is(None), one),
            Expr::IsNotUnknown(one) => self.test(Test::Is(None), one).map(not),
            Expr::Between { expr, negated, low, high } => {
                self.between(expr, low, high).map(|test| negated_if(*negated, test))
            }
            Expr::In { expr, target, negated, global: false } => {
                self.among(expr, target).map(|test| negated_if(*negated, test))
            }
            Expr::Like { negated, any: false, expr, pattern, escape_char } => {
                self.like(expr, pattern, escape_char.as_deref(), false).map(|test| negated_if(*negated, test))
            }
            Expr::ILike { negated, any: false, expr, pattern, escape_char } => {
                self.like(expr, pattern, escape_char.as_deref(), true).map(|test| negated_if(*negated, test))
            }
            Expr::AnyOp { left, compare_op, right, is_some: _ } => {
                let Some(relation) = relation(compare_op) else { return Err(self.refused(expression)) };
                if let Expr::Subquery(query) = &**right {
                    return self.quantified(left, compare_op, query, false);
                }
                let array = self.scalar(right)?;
                let one = self.against(left, &array)?;
                let array =
                    if matches!(relation, Relation::Equal | Relation::NotEqual) { as_id(array, &one) } else { array };
                Ok(Scalar::Test(Test::AnyOf(relation), vec![one, self.folded(array)?]))
            }
            Expr::Case { case_token: _, end_token: _, operand, conditions, else_result } => {
                self.case(operand.as_deref(), conditions, else_result.as_deref())
            }
            Expr::AllOp { left, compare_op, right } if let Expr::Subquery(query) = &**right => {
                self.quantified(left, compare_op, query, true)
            }
            Expr::Subquery(query) => self.scalar_subquery(query),
            Expr::Exists { subquery, negated } => self.exists(subquery).map(|test| negated_if(*negated, test)),
            Expr::Cast { .. }
            | Expr::Extract { .. }
            | Expr::Substring { .. }
            | Expr::Position { .. }
            | Expr::AtTimeZone { .. }
            | Expr::Trim { .. }
            | Expr::Ceil { .. }
            | Expr::Floor { .. }
            | Expr::Function(_) => self.call(expression),
            other => Err(self.refused(other)),
        }
    }

    fn test(&mut self, test: Test, operand: &Expr) -> Result<Scalar> {
        Ok(Scalar::Test(test, vec![self.scalar(operand)?]))
    }

    fn array(&mut self, elements: &[Expr]) -> Result<Scalar> {
        Ok(Scalar::Call(Function::Array, self.beside(&elements.iter().collect::<Vec<_>>(), false)?))
    }

    fn distinct_from(&mut self, left: &Expr, right: &Expr) -> Result<Scalar> {
        let mut equality = self.comparison(Relation::Equal, left, right)?;
        Ok(Scalar::Test(Test::IsDistinct, equality.operands_mut().to_vec()))
    }

    fn between(&mut self, value: &Expr, low: &Expr, high: &Expr) -> Result<Scalar> {
        let value = self.scalar(value)?;
        let low = self.against(low, &value)?;
        let high = self.against(high, &value)?;
        self.check_id_order(&value, &low)?;
        self.check_id_order(&value, &high)?;

        let mut operands = vec![value, low, high];
        self.align(&mut operands)?;
        Ok(Scalar::Test(Test::Between, operands))
    }

    /// `~`, `~*`, `!~` and `!~*`.
    fn pattern_operator(&mut self, operator: &BinaryOperator, text: &Expr, pattern: &Expr) -> Result<Scalar> {
        // In PostgreSQL, a dot also matches a line break.
        let (options, is_negated) = match operator {
            BinaryOperator::PGRegexMatch => ("s", false),
            BinaryOperator::PGRegexIMatch => ("is", false),
            BinaryOperator::PGRegexNotMatch => ("s", true),
            BinaryOperator::PGRegexNotIMatch => ("is", true),
            _ => return Err(self.error(format!("the operator {operator} is not supported"))),
        };

        let text = self.scalar(text)?;
        let pattern = self.against(pattern, &text)?;
        Ok(negated_if(is_negated, self.pattern_match(vec![text, pattern, Scalar::text(options)])?))
    }

    /// A constant.
    pub fn literal(&mut self, value: &ValueWithSpan) -> Result<Scalar> {
        self.see(Place::of(value.span.start));
        match &value.value {
            Value::Number(digits, false) => self.number(digits),
            Value::SingleQuotedString(text) => Ok(Scalar::text(text)),
            Value::Boolean(truth) => Ok(Scalar::literal(truth.to_string().into_bytes())),
            Value::Null => Ok(Scalar::Literal(None)),
            Value::Placeholder(name) => self.parameter(name),
            other => {
                Err(self
                    .error(format!("the constant {other} is not supported; use a number, 'text', TRUE, FALSE or NULL")))
            }
        }
    }

    fn number(&self, digits: &str) -> Result<Scalar> {
        // An exact literal stays as written, unless it is beyond the range of an int64 or a double.
        let written = numbers::json_number(digits).filter(|json| self.is_exact && Typed::parse(json).is_some());
        written
            .or_else(|| numbers::literal(digits, self.model))
            .map(Scalar::literal)
            .ok_or_else(|| self.error(format!("invalid number: {digits}")))
    }

    fn unary(&mut self, operator: &UnaryOperator, operand: &Expr) -> Result<Scalar> {
        match (operator, operand) {
            (UnaryOperator::Not, _) => self.test(Test::Not, operand),
            (UnaryOperator::Minus, Expr::Value(ValueWithSpan { value: Value::Number(digits, false), span })) => {
                self.see(Place::of(span.start));
                self.number(&format!("-{digits}"))
            }
            (UnaryOperator::Minus, _) => Ok(match self.scalar(operand)? {
                interval if self.is_temporal(&interval) => {
                    self.arithmetic(vec![Operator::Multiply], vec![interval, Scalar::literal(b"-1".to_vec())])
                }
                number => Scalar::Call(Function::Negated, vec![number]),
            }),
            (UnaryOperator::Plus, _) => self.scalar(operand),
            _ => Err(self.error(format!("the operator {operator} is not supported"))),
        }
    }

    /// Operators of one kind that follow each other are one expression, however many they are.
    fn binary(&mut self, expression: &Expr, operator: &BinaryOperator) -> Result<Scalar> {
        let chain = |is_same: fn(&BinaryOperator) -> bool| chain(expression, is_same);
        match operator {
            BinaryOperator::And => self.all(Test::And, chain(|operator| *operator == BinaryOperator::And)),
            BinaryOperator::Or => self.all(Test::Or, chain(|operator| *operator == BinaryOperator::Or)),
            BinaryOperator::StringConcat => {
                let (first, others) = chain(|operator| *operator == BinaryOperator::StringConcat);
                let operands = std::iter::once(first).chain(others.into_iter().map(|(_, operand)| operand));
                let operands = self.beside(&operands.collect::<Vec<_>>(), false)?;
                self.function("CONCAT", operands)
            }
            operator if arithmetic(operator).is_some() => {
                let (first, others) = chain(|operator| arithmetic(operator).is_some());
                let operators = others.iter().filter_map(|(operator, _)| arithmetic(operator)).collect();
                let operands = std::iter::once(first).chain(others.into_iter().map(|(_, operand)| operand));
                let operands = operands.map(|operand| self.scalar(operand)).collect::<Result<_>>()?;
                Ok(self.arithmetic(operators, operands))
            }
            operator => match (relation(operator), expression) {
                (Some(relation), Expr::BinaryOp { left, right, .. }) => self.comparison(relation, left, right),
                (None, Expr::BinaryOp { left, right, .. }) => self.pattern_operator(operator, left, right),
                _ => Err(self.error(format!("the operator {operator} is not supported"))),
            },
        }
    }

    fn all(&mut self, test: Test, (first, others): Chain<'_>) -> Result<Scalar> {
        let operands = std::iter::once(first).chain(others.into_iter().map(|(_, operand)| operand));
        Ok(Scalar::Test(test, operands.map(|operand| self.scalar(operand)).collect::<Result<_>>()?))
    }

    fn comparison(&mut self, relation: Relation, left: &Expr, right: &Expr) -> Result<Scalar> {
        let mut sides = if self.lone_quoted(left).is_some() && self.lone_quoted(right).is_none() {
            let right = self.scalar(right)?;
            if right.reads_row() {
                // On the left, a double-quoted word is usually a name.
                self.note(left, Usage::QuotedOperand);
            }
            [self.against(left, &right)?, self.folded(right)?]
        } else {
            let left = self.scalar(left)?;
            let left = self.folded(left)?;
            let right = self.against(right, &left)?;
            [left, right]
        };
        self.align(&mut sides)?;
        self.compared(relation, sides)
    }

    /// The comparison of two bound values.
    pub fn compared(&self, relation: Relation, [left, right]: [Scalar; 2]) -> Result<Scalar> {
        if !matches!(relation, Relation::Equal | Relation::NotEqual) {
            self.check_id_order(&left, &right)?;
            self.check_id_order(&right, &left)?;
            return Ok(Scalar::Test(Test::Compare(relation), vec![left, right]));
        }
        let left = self.folded(as_id(left, &right))?;
        let right = self.folded(as_id(right, &left))?;
        Ok(Scalar::Test(Test::Compare(relation), vec![left, right]))
    }

    /// Rejects an ordering comparison of `_id` with a number, which would never be true.
    fn check_id_order(&self, field: &Scalar, bound: &Scalar) -> Result<()> {
        match bound {
            Scalar::Literal(Some(json))
                if field.is_id() && self.model.value(json).kind() == Kind::Number && self.model.is_json() =>
            {
                Err(self.error(numeric_id::range_message(json)))
            }
            _ => Ok(()),
        }
    }

    /// An expression, worked out already where no row is needed for it.
    pub fn folded_scalar(&mut self, expression: &Expr) -> Result<Scalar> {
        let scalar = self.scalar(expression)?;
        self.placed(scalar.folded(self.model, self.shared.constants))
    }

    /// Evaluates a constant operand. A time is left to [`Self::align`], since its value would look like any text.
    fn folded(&self, scalar: Scalar) -> Result<Scalar> {
        if self.is_temporal(&scalar) {
            Ok(scalar)
        } else {
            self.placed(scalar.folded(self.model, self.shared.constants))
        }
    }

    /// What stands against `other`: a lone double-quoted word is text where the other one is a field.
    fn against(&mut self, expression: &Expr, other: &Scalar) -> Result<Scalar> {
        match self.lone_quoted(expression) {
            Some(text) if other.reads_row() => {
                if self.quotes_names {
                    self.note(expression, Usage::QuotedOperand);
                }
                Ok(Scalar::text(text))
            }
            _ => {
                if let (Scalar::Field { path, .. }, Clause::Where) = (other, self.clause) {
                    self.note(expression, Usage::BareOperand(path.clone()));
                }
                let scalar = self.scalar(expression)?;
                self.folded(scalar)
            }
        }
    }

    fn among(&mut self, expression: &Expr, target: &InTarget) -> Result<Scalar> {
        let items = match target {
            InTarget::List(items) => items,
            InTarget::Subquery(query) => return self.quantified(expression, &BinaryOperator::Eq, query, false),
            InTarget::Unnest(_) | InTarget::Table { .. } => {
                return Err(self.unsupported("IN without a list", "use x = ANY(path)"));
            }
        };
        let mut operands = vec![self.scalar(expression)?];
        for item in items {
            operands.push(self.against(item, &operands[0])?);
        }
        self.align(&mut operands)?;

        let is_field = matches!(operands[0], Scalar::Field { .. });
        let mut constants = Vec::new();
        for item in operands.split_off(1) {
            let item = self.folded(as_id(item, &operands[0]))?;
            match (item.constant(self.model).and_then(typed_text), item) {
                (None, Scalar::Literal(constant)) => constants.push(constant),
                // Computed text is itself converted, and would then match other spellings of the same date.
                (Some(typed), Scalar::Literal(text)) if is_field => constants.extend([text, Some(typed.into())]),
                (_, other) => operands.push(other),
            }
        }
        Ok(Scalar::Test(Test::In(Constants::new(constants, self.model)), operands))
    }

    fn like(&mut self, text: &Expr, pattern: &Expr, escape: Option<&Expr>, ignores_case: bool) -> Result<Scalar> {
        let text = self.scalar(text)?;
        let pattern = self.against(pattern, &text)?;
        let escape = match escape {
            None => Some('\\'),
            Some(Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(escape), span: _ }))
                if escape.chars().count() <= 1 =>
            {
                escape.chars().next()
            }
            Some(_) => return Err(self.error("ESCAPE takes one character: ESCAPE '!'")),
        };
        let like = self.placed(Like::new(pattern.constant(self.model), escape, ignores_case))?;
        Ok(Scalar::Test(Test::Like(like), vec![text, pattern]))
    }

    fn case(&mut self, operand: Option<&Expr>, conditions: &[CaseWhen], otherwise: Option<&Expr>) -> Result<Scalar> {
        let before = self.plain_names;
        let mut operand = operand.map(|operand| self.scalar(operand)).transpose()?;
        let mut operands = Vec::with_capacity(2 * conditions.len() + 2);
        for CaseWhen { condition, .. } in conditions {
            operands.push(match &operand {
                Some(operand) => as_id(self.against(condition, operand)?, operand),
                None => self.scalar(condition)?,
            });
        }
        if let Some(compared) = operand.take() {
            operands.push(compared);
            self.align(&mut operands)?;
            operand = operands.pop();
        }

        let has_plain = self.plain_names > before;
        let results: Vec<&Expr> = conditions.iter().map(|when| &when.result).chain(otherwise).collect();
        for (place, result) in self.beside(&results, has_plain)?.into_iter().enumerate() {
            operands.insert((2 * place + 1).min(operands.len()), result);
        }
        if otherwise.is_none() {
            operands.push(Scalar::Literal(None));
        }
        let function = if operand.is_some() { Function::Switch } else { Function::Case };
        operands.extend(operand);
        Ok(Scalar::Call(function, operands))
    }

    /// The error for an expression that is not supported.
    fn refused(&mut self, expression: &Expr) -> Error {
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
        self.unsupported(name, instead)
    }
}

/// Wraps the other side of an equality with `_id`, so that a number stands for its text.
fn as_id(scalar: Scalar, other: &Scalar) -> Scalar {
    if other.is_id() && !scalar.is_id() { Scalar::Call(Function::AsId, vec![scalar]) } else { scalar }
}

/// The first operand, and each further one behind its operator.
type Chain<'e> = (&'e Expr, Vec<(&'e BinaryOperator, &'e Expr)>);

/// Takes `a + b - c` apart, which is a tree as deep as it is long.
fn chain(mut expression: &Expr, is_same: fn(&BinaryOperator) -> bool) -> Chain<'_> {
    let mut others = Vec::new();
    while let Expr::BinaryOp { left, op, right } = expression {
        if !is_same(op) {
            break;
        }
        others.push((op, &**right));
        expression = left;
    }
    others.reverse();
    (expression, others)
}

pub(super) fn relation(operator: &BinaryOperator) -> Option<Relation> {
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

fn not(test: Scalar) -> Scalar {
    Scalar::Test(Test::Not, vec![test])
}

fn negated_if(is_negated: bool, test: Scalar) -> Scalar {
    if is_negated { not(test) } else { test }
}
