//! The values, comparisons and types that conditions name.

use std::cmp::Ordering;

use crate::document::extended::BsonType;
use crate::document::number::Number;
use crate::document::value::Kind;
use crate::document::{Collation, Value, ValueModel};

/// How values are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Comparison {
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// The constant operand of a condition, as checked, compact JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Operand {
    pub(super) bytes: Box<[u8]>,
    pub(super) model: ValueModel,
    /// Simple unless the value has a string.
    pub(super) collation: Collation,
    /// Whether it keeps the simple collation in every query.
    pub(super) is_binary: bool,
}

/// A type that `$type` can test for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TypeName {
    /// One BSON type, in a `bson` database.
    Bson(BsonType),
    Null,
    Bool,
    Number,
    Int,
    String,
    Object,
    Array,
}

/// Whether sorted operands include null, which at most two others precede.
pub(crate) fn has_null(operands: &[Operand]) -> bool {
    operands.iter().take(3).any(Operand::is_null)
}

pub(super) fn is_in(operands: &[Operand], value: Value<'_>) -> bool {
    operands.binary_search_by(|operand| operand.compare(value)).is_ok()
}

/// Whether a number is NaN, which is neither less nor greater than another.
pub(crate) fn is_nan(number: &[u8]) -> bool {
    number.first() == Some(&b'{') && Number::of(number).is_nan()
}

impl Operand {
    pub fn new(value: Value<'_>) -> Operand {
        Operand { bytes: value.into(), model: value.model(), collation: Collation::default(), is_binary: false }
    }

    /// An operand that is always compared by code points, such as the prefix of a pattern.
    pub fn binary(value: Value<'_>) -> Operand {
        Operand { is_binary: true, ..Operand::new(value) }
    }

    pub fn collation(&self) -> &Collation {
        &self.collation
    }

    pub(super) fn compare(&self, value: Value<'_>) -> Ordering {
        self.collation.compare(self.value(), value)
    }

    pub fn value(&self) -> Value<'_> {
        self.model.value(&self.bytes)
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub fn is_null(&self) -> bool {
        self.value().is_null()
    }

    pub fn kind(&self) -> Kind {
        self.value().kind()
    }

    pub(super) fn equals(&self, value: Value<'_>) -> bool {
        self.collation.equals(self.value(), value)
    }
}

impl Comparison {
    /// Whether a value equal to the operand matches.
    pub fn takes_equal(self) -> bool {
        matches!(self, Comparison::LessOrEqual | Comparison::GreaterOrEqual)
    }

    /// Whether the operand is an upper bound.
    pub fn is_below(self) -> bool {
        matches!(self, Comparison::Less | Comparison::LessOrEqual)
    }

    pub(super) fn holds(self, value: Value<'_>, operand: &Operand) -> bool {
        let is_comparable = match (value.kind(), operand.kind()) {
            (Kind::Number, Kind::Number) => is_nan(&value) == is_nan(operand.bytes()),
            (_, Kind::MinKey | Kind::MaxKey) => true,
            (kind, other) => kind.is_comparable(other),
        };
        is_comparable && self.accepts(operand.compare(value).reverse())
    }

    /// Whether a value with this order relative to the operand passes.
    pub(super) fn accepts(self, order: Ordering) -> bool {
        match order {
            Ordering::Equal => self.takes_equal(),
            Ordering::Less => self.is_below(),
            Ordering::Greater => !self.is_below(),
        }
    }
}

impl TypeName {
    pub const ALL: [(&'static str, TypeName); 7] = [
        ("null", TypeName::Null),
        ("bool", TypeName::Bool),
        ("number", TypeName::Number),
        ("int", TypeName::Int),
        ("string", TypeName::String),
        ("object", TypeName::Object),
        ("array", TypeName::Array),
    ];

    pub(super) fn is_of(self, value: Value<'_>) -> bool {
        let kind = value.kind();
        match self {
            TypeName::Bson(wanted) => kind.is_comparable(wanted.kind) && BsonType::name_of(value) == wanted.name,
            TypeName::Null => kind == Kind::Null,
            TypeName::Bool => matches!(kind, Kind::False | Kind::True),
            TypeName::Number => kind == Kind::Number,
            TypeName::Int => kind == Kind::Number && Number::of(&value).is_whole(),
            TypeName::String => kind == Kind::String,
            TypeName::Object => kind == Kind::Object,
            TypeName::Array => kind == Kind::Array,
        }
    }
}
