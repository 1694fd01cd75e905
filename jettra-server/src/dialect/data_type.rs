//! The types that SQL infers for its expressions. They decide how values are compared, and never how they print.

use crate::document::ValueModel;
use crate::document::expression::sql::Conversion;
use crate::document::value::{Kind, Value};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum DataType {
    /// A stored field, for example.
    #[default]
    Unknown,
    Null,
    Boolean,
    Number,
    Text,
    Array(Box<DataType>),
    /// The `_id` of a document. In a `json` database it is text, for which a number may stand.
    Id,
    /// An id in some rows, and perhaps a number in others.
    IdOrOther,
    /// A sum or a difference of fields, which may be numbers or times.
    Arithmetic,
    /// A constant of BSON's type date, such as `ISODate(…)`. It is compared with stored values as it is.
    Date,
    /// A date, or text that spells a time. `DATE(…)` gives text in a `bson` database too.
    Time,
    /// The difference of two times, which is a number of days.
    Days,
    /// A number of days, or text if it has months.
    Interval,
    /// A time or an interval, depending on a field.
    Temporal,
    /// A time or an interval in some rows, and perhaps ordinary text in others.
    TemporalOrOther,
}

/// The name and the type of a column of a result.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct ResultColumn {
    pub name: String,
    /// `None` if the type depends on the documents.
    #[serde(rename = "type")]
    pub type_name: Option<&'static str>,
}

impl DataType {
    pub fn of_constant(value: Option<Value<'_>>) -> DataType {
        match value.map(Value::kind) {
            None => DataType::Null,
            Some(Kind::True | Kind::False) => DataType::Boolean,
            Some(Kind::Number) => DataType::Number,
            Some(Kind::String) => DataType::Text,
            Some(Kind::Date) => DataType::Date,
            Some(Kind::Array) => DataType::Array(Box::default()),
            Some(_) => DataType::Unknown,
        }
    }

    /// Whether every value must be a time or an interval, so that comparisons are chronological.
    pub fn is_temporal(&self) -> bool {
        matches!(self, DataType::Time | DataType::Days | DataType::Interval | DataType::Temporal)
    }

    pub fn element(&self) -> DataType {
        if let DataType::Array(element) = self { (**element).clone() } else { DataType::Unknown }
    }

    /// The type of a value that has either type.
    pub fn or(self, other: DataType, model: ValueModel) -> DataType {
        use DataType::*;

        match (self, other) {
            (one, other) if one == other => one,
            (Null, one) | (one, Null) => one,
            (Array(one), Array(other)) => Array(Box::new(one.or(*other, model))),
            (Days, Number) | (Number, Days) => Days,
            (Interval, Number | Days) | (Number | Days, Interval) => Interval,
            (Time, Date) | (Date, Time) => Time,
            (Text, one) | (one, Text) if one.is_temporal() => TemporalOrOther,
            (TemporalOrOther, _) | (_, TemporalOrOther) | (Date, Text) | (Text, Date) => TemporalOrOther,
            (one, other) if one.is_temporal() || other.is_temporal() => Temporal,
            (Id, Text) | (Text, Id) if model.is_json() => Id,
            (Id | IdOrOther, _) | (_, Id | IdOrOther) if model.is_json() => IdOrOther,
            (Number, Arithmetic) | (Arithmetic, Number) => Arithmetic,
            _ => Unknown,
        }
    }

    /// The same type for a construct in which released versions accept any text as the other side of a comparison.
    pub fn lenient(self) -> DataType {
        match self {
            DataType::Days => DataType::Arithmetic,
            temporal if temporal.is_temporal() => DataType::TemporalOrOther,
            other => other,
        }
    }

    /// The conversion after which values of this type sort correctly.
    pub fn sort_key(&self) -> Option<Conversion> {
        let has_many_forms =
            matches!(self, DataType::Time | DataType::Interval | DataType::Temporal | DataType::TemporalOrOther);
        has_many_forms.then_some(Conversion::ChronologicalKey)
    }

    /// The conversion after which equal values of this type are duplicates.
    pub fn equality_key(&self) -> Option<Conversion> {
        if *self == DataType::IdOrOther { Some(Conversion::Id) } else { self.sort_key() }
    }

    /// Its name for clients.
    pub fn name(&self) -> Option<&'static str> {
        Some(match self {
            DataType::Boolean => "boolean",
            DataType::Number | DataType::Days => "number",
            DataType::Text => "text",
            DataType::Array(_) => "array",
            DataType::Id => "id",
            DataType::Date | DataType::Time => "date",
            DataType::Interval => "interval",
            DataType::Unknown
            | DataType::Null
            | DataType::IdOrOther
            | DataType::Arithmetic
            | DataType::Temporal
            | DataType::TemporalOrOther => return None,
        })
    }
}

/// The columns of a result, from their names and their types in the same order.
pub(super) fn result_columns(names: Vec<&str>, types: &[DataType]) -> Vec<ResultColumn> {
    debug_assert_eq!(names.len(), types.len());
    let column =
        |(name, data_type): (&str, &DataType)| ResultColumn { name: name.to_owned(), type_name: data_type.name() };
    names.into_iter().zip(types).map(column).collect()
}
