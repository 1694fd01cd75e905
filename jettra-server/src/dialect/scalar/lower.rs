//! Translates the syntax tree to the expressions that all query languages share.

use super::{Function, Scalar, Test};
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::expression::sql::{
    ARRAY, CAST, Conversion, DATE_ARITHMETIC, Definition, LIKE, LISTING, Parameter, Term, compare, logic, numbers,
};

impl Scalar {
    /// The expression that computes it. A subquery that has not been replaced by its result fails when it is evaluated.
    pub fn lower(&self, model: ValueModel) -> Expression {
        self.term(model).into_expression(model)
    }

    /// Recursion is limited by the depth of expressions, which the binder checks.
    fn term(&self, model: ValueModel) -> Term {
        let (definition, parameter) = match (self, self.operands()) {
            (Scalar::Literal(json), _) => return Term::literal(json.as_deref()),
            (Scalar::Field { place, path }, _) => return Term::field(*place, path.clone()),
            (Scalar::Whole(place), _) => return Term::column(*place),
            (Scalar::Call(Function::Convert(Conversion::Id), _), [operand]) if model.is_bson() => {
                return operand.term(model);
            }
            (Scalar::Call(function, _), _) => function.operator(),
            (Scalar::Window { .. } | Scalar::Outer { .. }, _) => (&logic::UNRESOLVED, Parameter::None),
            (Scalar::Test(test, _), _) => test.operator(),
        };

        let operands = self.operands().iter().map(|operand| operand.term(model)).collect();
        Term::call(definition, parameter, operands)
    }
}

impl Function {
    fn operator(&self) -> (&'static Definition, Parameter) {
        match *self {
            Function::Arithmetic(ref operators) => (&numbers::ARITHMETIC, Parameter::Arithmetic(operators.clone())),
            Function::DateArithmetic(ref operators) => (&DATE_ARITHMETIC, Parameter::DateArithmetic(operators.clone())),
            Function::Convert(conversion) => (conversion.definition(), Parameter::None),
            Function::Grouping(_) => (&logic::UNRESOLVED, Parameter::None),
            Function::Array => (&ARRAY, Parameter::None),
            Function::Listing(ref listing) => (&LISTING, Parameter::Listing(listing.clone())),
            Function::Negated => (&numbers::NEGATE, Parameter::None),
            Function::Case => (&logic::CASE, Parameter::None),
            Function::Switch => (&logic::SWITCH, Parameter::None),
            Function::Named(function) => (&function.value, Parameter::None),
            Function::Cast { to, is_lenient } => (&CAST, Parameter::Cast { to, is_lenient }),
        }
    }
}

impl Test {
    fn operator(&self) -> (&'static Definition, Parameter) {
        match self {
            Test::And => (&logic::AND, Parameter::None),
            Test::Or => (&logic::OR, Parameter::None),
            Test::Not => (&logic::NOT, Parameter::None),
            Test::IsDistinct => (&logic::IS_DISTINCT, Parameter::None),
            Test::IsNull => (&logic::IS_NULL, Parameter::None),
            Test::Is(Some(true)) => (&logic::IS_TRUE, Parameter::None),
            Test::Is(Some(false)) => (&logic::IS_FALSE, Parameter::None),
            Test::Is(None) => (&logic::IS_UNKNOWN, Parameter::None),
            Test::Compare(relation) => (&compare::COMPARE, Parameter::Relation(*relation)),
            Test::AnyOf(relation) => (&compare::ANY, Parameter::Relation(*relation)),
            Test::Between => (&compare::BETWEEN, Parameter::None),
            Test::In(constants) => (&compare::IN, Parameter::Constants(constants.clone())),
            Test::Like(like) => (&LIKE, Parameter::Like(like.clone())),
            Test::Subquery(..) => (&logic::UNRESOLVED, Parameter::None),
        }
    }
}
