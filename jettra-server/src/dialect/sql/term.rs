//! An expression between the passes: its names are resolved, but its operands are not converted yet.

use std::sync::Arc;

use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Function, Operator, Relation, Scalar, Test, Type};
use crate::dialect::select::{Analytic, Derived, Summary};
use crate::dialect::text::SourcePosition;
use crate::document::ValueModel;
use crate::document::expression::sql::{Direction, Listing};
use crate::query::logical::Frame;

#[derive(Clone)]
pub(super) struct Term {
    pub kind: Kind,
    pub operands: Vec<Term>,
    /// Unknown for an operation until the pass `infer` has run.
    pub data_type: DataType,
    /// The place of its last name or constant.
    pub place: SourcePosition,
}

/// An expression that has been through all passes.
#[derive(Clone, PartialEq)]
pub(super) struct Typed {
    pub scalar: Scalar,
    pub data_type: DataType,
}

#[derive(Clone)]
pub(super) enum Kind {
    /// A constant, a field, or the copy of a column.
    Value(Scalar),
    Call(Function),
    Test(Test),
    /// The first operand is one of the others.
    In,
    Like {
        escape: Option<char>,
        ignores_case: bool,
    },
    /// The operators between the operands, from left to right.
    Arithmetic(Vec<Operator>),
    Negation,
    /// `EXTRACT` of this field.
    Extract(String),
    /// A constant with the name of its type, such as `DATE '2026-01-31'`.
    TypedConstant(Type),
    Aggregate(AggregateCall),
    /// `GROUPING` of some keys.
    Grouping,
    Window(Box<WindowCall>),
    /// The current element of an `UNNEST` among the columns.
    Expansion,
    Subquery(Box<Subquery>),
}

/// Its operands are the arguments, followed by the condition of `FILTER`.
#[derive(Clone)]
pub(super) struct AggregateCall {
    pub name: &'static str,
    pub form: AggregateForm,
    pub is_distinct: bool,
    pub has_filter: bool,
}

#[derive(Clone)]
pub(super) enum AggregateForm {
    Value(Summary),
    /// The value is converted to a boolean.
    Boolean(Summary),
    /// The arguments are the value, the separator and the keys of the order.
    Listing(Listing),
}

/// Its operands are the arguments, followed by the keys of the partition and those of the order.
#[derive(Clone)]
pub(super) struct WindowCall {
    pub name: &'static str,
    pub function: WindowFunction,
    pub partition_keys: usize,
    pub order: Vec<Direction>,
    pub frame: Frame,
}

#[derive(Clone)]
pub(super) enum WindowFunction {
    /// A function without arguments.
    Ranking(Analytic),
    /// The arguments are the value and, optionally, its default.
    Shift(i64),
    Nth(u64),
    Last,
    Aggregate(AggregateCall),
}

/// Its operands are the values on the left of `IN` or `ANY`.
#[derive(Clone)]
pub(super) struct Subquery {
    pub table: Arc<Derived>,
    /// A value for each parameter of the table.
    pub arguments: Vec<Scalar>,
    pub usage: SubqueryUsage,
}

#[derive(Clone)]
pub(super) enum SubqueryUsage {
    Exists,
    Value(DataType),
    /// Whether the comparison holds for any row, or, if it is negated, fails for any.
    Any {
        relation: Relation,
        is_negated: bool,
        /// The columns, as fields at place 0.
        columns: Vec<Typed>,
        /// The number of a parameter for each operand.
        parameters: Vec<usize>,
    },
}

impl Term {
    pub fn value(Typed { scalar, data_type }: Typed, place: SourcePosition) -> Term {
        Term { kind: Kind::Value(scalar), operands: Vec::new(), data_type, place }
    }

    pub fn operation(kind: Kind, operands: Vec<Term>, place: SourcePosition) -> Term {
        Term { kind, operands, data_type: DataType::Unknown, place }
    }

    pub fn as_value(&self) -> Option<&Scalar> {
        if let Kind::Value(scalar) = &self.kind { Some(scalar) } else { None }
    }

    /// Whether its value depends on the row or on a subquery.
    pub fn reads_row(&self) -> bool {
        match &self.kind {
            Kind::Value(scalar) => scalar.reads_row(),
            Kind::Aggregate(_) | Kind::Grouping | Kind::Window(_) | Kind::Expansion | Kind::Subquery(_) => true,
            _ => self.operands.iter().any(Term::reads_row),
        }
    }

    /// The approximate bytes of its lowered form.
    pub fn size(&self) -> usize {
        self.as_value().map_or(size_of::<Scalar>(), Scalar::size) + self.operands.iter().map(Term::size).sum::<usize>()
    }
}

impl Typed {
    pub fn constant(literal: Scalar, model: ValueModel) -> Typed {
        debug_assert!(matches!(literal, Scalar::Literal(_)));
        Typed { data_type: DataType::of_constant(literal.constant(model)), scalar: literal }
    }

    /// Whether it is read from a row or a subquery as it is.
    pub fn is_column(&self) -> bool {
        matches!(self.scalar, Scalar::Field { .. } | Scalar::Outer { .. } | Scalar::Test(Test::Subquery(..), _))
    }
}
