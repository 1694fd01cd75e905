//! The syntax tree of SQL expressions, after names are resolved.
//!
//! - `lower`: the translation to the shared expressions, which evaluate it
//! - `redact`: an expression without its values
//! - `superset`: derives a filter from a condition, so that the condition can use indexes

mod lower;
mod redact;
pub(super) mod superset;
#[cfg(test)]
mod tests;

pub(super) use crate::document::expression::sql::{
    Arithmetic as Operator, Constants, Conversion, FUNCTIONS, Like, Relation, Type,
};

use crate::document::expression::sql::{Definition, Listing, similarity_of};
use crate::document::parsing::table::{self, Entry};
use crate::document::path::Path;
use crate::document::vector::Similarity;
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};

/// Limits the values that a statement computes while it is parsed.
pub trait ConstantBudget {
    /// Precedes a computation whose result may be far larger than its text.
    fn begin_expansion(&self) -> Result<()>;

    /// Counts the result of such a computation.
    fn retain(&self, bytes: usize) -> Result<()>;
}

/// An expression whose names are resolved. It is evaluated on a row, whose columns are called places. A column holds a
/// document or a computed value, such as an aggregate. An empty column is NULL.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Scalar {
    Literal(Option<Box<[u8]>>),
    /// The value at `path` in the document of the column `place`. Arrays are not searched.
    Field {
        place: usize,
        path: Path,
    },
    /// The entire value of this column.
    Whole(usize),
    /// The result of a window function. The binder replaces it by a [`Scalar::Whole`] once its column is known.
    Window {
        window: usize,
        call: usize,
    },
    /// A parameter of a correlated query: a value of an enclosing row. The planner replaces it by a field.
    Outer {
        number: usize,
    },
    Call(Function, Vec<Scalar>),
    Test(Test, Vec<Scalar>),
}

/// Computes a value from operands. Except for `CASE` and lazy functions, the result is NULL if an operand is.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Function {
    /// Applies the operators from left to right. There is one operator fewer than operands.
    Arithmetic(Vec<Operator>),
    /// Like `Arithmetic`, but the operands may also be times and intervals.
    DateArithmetic(Vec<Operator>),
    Convert(Conversion),
    /// `GROUPING` of the keys at these positions. The planner replaces it by a constant for each grouping set.
    Grouping(Vec<usize>),
    /// The array of the operands, including NULL.
    Array,
    /// The result of `ARRAY_AGG` or `STRING_AGG`, from the collected entries.
    Listing(Listing),
    Negated,
    /// Conditions, each followed by its result; then the result if none is true.
    Case,
    /// Values, each followed by its result; then the result if none equals the last operand; then that operand.
    Switch,
    /// A function of the library.
    Named(&'static Entry<Definition>),
    Cast {
        to: Type,
        /// Whether the result is NULL if the conversion fails.
        is_lenient: bool,
    },
}

impl Function {
    /// A function of the library that the binder itself calls.
    pub fn named(name: &str) -> Result<Function> {
        table::find(FUNCTIONS, name)
            .map(Function::Named)
            .ok_or_else(|| Error::internal(format!("{name} is not a function")))
    }

    /// Its name, if it gives NULL instead of an error for an operand that is not a time or not an array.
    pub fn lenient_name(&self) -> Option<&'static str> {
        let Function::Named(entry) = self else { return None };
        match entry.name {
            "DATE" | "TIME" | "DATETIME" | "UNIXEPOCH" | "JULIANDAY" | "STRFTIME" | "YEAR" | "MONTH" | "DAY"
            | "HOUR" | "MINUTE" | "SECOND" | "DATE_PART" | "DATE_TRUNC" | "TIMEZONE" | "FROM_TIMEZONE" | "AGE"
            | "TO_CHAR" => Some(entry.name),
            "CARDINALITY" | "JSON_ARRAY_LENGTH" | "JSONB_ARRAY_LENGTH" | "ARRAY_TO_STRING" => Some(entry.name),
            _ => None,
        }
    }

    /// Whether it computes a number that depends on the value model.
    pub fn is_numeric(&self) -> bool {
        match self {
            Function::Arithmetic(_) | Function::DateArithmetic(_) | Function::Negated => true,
            Function::Convert(_) | Function::Grouping(_) | Function::Array | Function::Listing(_) => false,
            Function::Named(function) => {
                matches!(function.name, "ROUND" | "FLOOR" | "CEILING" | "ABS" | "TRUNC" | "MOD" | "DIV" | "JULIANDAY")
            }
            Function::Cast { to, .. } => {
                matches!(to, Type::Whole | Type::Long | Type::Number | Type::Double | Type::Decimal { .. })
            }
            Function::Case | Function::Switch => false,
        }
    }
}

/// A predicate over operands, in three-valued logic: true, false or unknown.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Test {
    /// Every operand is true.
    And,
    /// At least one operand is true.
    Or,
    /// The operand is false.
    Not,
    /// The first operand has this relation to the second.
    Compare(Relation),
    /// The first operand is at least the second and at most the third.
    Between,
    /// The first operand equals one of the constants or one of the other operands.
    In(Constants),
    /// The first operand, a string, matches the pattern in the second.
    Like(Like),
    IsNull,
    /// The two differ, where NULL counts as a value.
    IsDistinct,
    /// `IS TRUE`, `IS FALSE` or, with `None`, `IS UNKNOWN`.
    Is(Option<bool>),
    /// The first operand has this relation to some element of the second, which is an array.
    AnyOf(Relation),
    /// The subquery with this number. The planner replaces it by its result, or by the column that has it.
    Subquery(usize, SubqueryForm),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SubqueryForm {
    Exists,
    /// `IN` or `ANY`.
    Any,
    /// The only column of its only row.
    Value,
}

impl Scalar {
    /// A string literal.
    pub fn text(text: &str) -> Scalar {
        let mut json = Vec::with_capacity(text.len() + 2);
        crate::document::json::push_string(&mut json, text);
        Scalar::Literal(Some(json.into()))
    }

    /// A literal from checked, compact JSON. JSON's `null` becomes NULL.
    pub fn literal(json: Vec<u8>) -> Scalar {
        Scalar::Literal((json != b"null").then(|| json.into()))
    }

    /// The value of a literal other than NULL.
    pub fn constant(&self, model: ValueModel) -> Option<Value<'_>> {
        if let Scalar::Literal(Some(json)) = self { Some(model.value(json)) } else { None }
    }

    pub fn operands(&self) -> &[Scalar] {
        match self {
            Scalar::Call(_, operands) | Scalar::Test(_, operands) => operands,
            Scalar::Literal(_)
            | Scalar::Field { .. }
            | Scalar::Whole(_)
            | Scalar::Window { .. }
            | Scalar::Outer { .. } => &[],
        }
    }

    pub fn operands_mut(&mut self) -> &mut [Scalar] {
        match self {
            Scalar::Call(_, operands) | Scalar::Test(_, operands) => operands,
            Scalar::Literal(_)
            | Scalar::Field { .. }
            | Scalar::Whole(_)
            | Scalar::Window { .. }
            | Scalar::Outer { .. } => &mut [],
        }
    }

    /// Applies `change` to each part, after its operands.
    pub fn rewrite(&mut self, change: &mut dyn FnMut(&mut Scalar)) {
        self.operands_mut().iter_mut().for_each(|operand| operand.rewrite(change));
        change(self);
    }

    /// Whether `wanted` accepts this expression or any of its subexpressions.
    pub fn has(&self, wanted: &dyn Fn(&Scalar) -> bool) -> bool {
        wanted(self) || self.operands().iter().any(|part| part.has(wanted))
    }

    /// The approximate memory of the expression, in bytes.
    pub fn size(&self) -> usize {
        let own = if let Scalar::Literal(Some(json)) = self { json.len() } else { 0 };
        size_of::<Scalar>() + own + self.operands().iter().map(Scalar::size).sum::<usize>()
    }

    /// How it compares two vectors, if it is a call of such a function.
    pub fn similarity(&self) -> Option<Similarity> {
        if let Scalar::Call(Function::Named(function), _) = self { similarity_of(function.name) } else { None }
    }

    /// Its path, if it is a field.
    pub fn field_name(&self) -> Option<&str> {
        if let Scalar::Field { path, .. } = self { Some(path.text()) } else { None }
    }

    /// The field, if it is one that is converted for a chronological comparison.
    pub fn time_field(&self) -> Option<&Scalar> {
        let Scalar::Call(Function::Convert(Conversion::Chronological | Conversion::ChronologicalKey), operands) = self
        else {
            return None;
        };
        operands.first().filter(|operand| matches!(operand, Scalar::Field { .. }))
    }

    #[must_use]
    pub fn converted(self, conversion: impl Into<Option<Conversion>>) -> Scalar {
        match conversion.into() {
            Some(conversion) => Scalar::Call(Function::Convert(conversion), vec![self]),
            None => self,
        }
    }

    /// Whether its value depends on the row or on a subquery.
    pub fn reads_row(&self) -> bool {
        self.has(&|part| {
            matches!(
                part,
                Scalar::Field { .. }
                    | Scalar::Whole(_)
                    | Scalar::Window { .. }
                    | Scalar::Outer { .. }
                    | Scalar::Test(Test::Subquery(..), _)
            )
        })
    }

    /// Replaces the expression by its value if it does not depend on the row (constant folding).
    ///
    /// # Errors
    /// `bad_request` if it cannot be evaluated, as for a division by 0.
    pub fn folded(self, model: ValueModel, budget: Option<&dyn ConstantBudget>) -> Result<Scalar> {
        if matches!(self, Scalar::Literal(_)) || self.reads_row() {
            return Ok(self);
        }
        let budget = budget.filter(|_| self.can_expand());
        budget.map_or(Ok(()), ConstantBudget::begin_expansion)?;

        let value: Option<Box<[u8]>> = self.lower(model).evaluate_row(&[])?.map(|value| value.into_owned().into());
        budget.map_or(Ok(()), |budget| budget.retain(value.as_ref().map_or(0, |value| value.len())))?;
        Ok(Scalar::Literal(value))
    }

    /// Whether it can compute a large value from small ones.
    pub fn can_expand(&self) -> bool {
        const EXPANDING: [&str; 8] =
            ["REPEAT", "LPAD", "RPAD", "REPLACE", "GENERATE_SERIES", "CONCAT_WS", "ARRAY_TO_STRING", "STRING_TO_ARRAY"];
        self.has(&|part| matches!(part, Scalar::Call(Function::Named(entry), _) if EXPANDING.contains(&entry.name)))
    }
}
