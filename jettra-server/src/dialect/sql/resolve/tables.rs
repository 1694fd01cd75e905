//! The names of SQL's aggregate, window and table functions, and the parts of a call to one.

use jettra_client::nearest;
use sqlparser::ast::{DuplicateTreatment, Expr, FunctionArgumentList, OrderByExpr};

use crate::dialect::select::Summary;
use crate::document::number::percentile::Percentile;
use crate::document::parsing::table::{Entry, entry};

/// The functions that return rows.
pub(in crate::dialect::sql) const TABLE_FUNCTIONS: [&str; 2] = ["UNNEST", "GENERATE_SERIES"];

/// A function that needs `OVER`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Builtin {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    First,
    Last,
    Nth,
}

pub(in crate::dialect) static WINDOW_FUNCTIONS: &[Entry<Builtin>] = &[
    entry("ROW_NUMBER", "`()`: the position in the partition, from 1", Builtin::RowNumber),
    entry("RANK", "`()`: the position of the first peer", Builtin::Rank),
    entry("DENSE_RANK", "`()`: the rank without gaps", Builtin::DenseRank),
    entry("PERCENT_RANK", "`()`: (rank - 1) / (rows - 1), or 0 for a single row", Builtin::PercentRank),
    entry("CUME_DIST", "`()`: the fraction of the rows up to the last peer", Builtin::CumeDist),
    entry("NTILE", "`(n)`: the number of the row's bucket, of `n` with nearly equal sizes", Builtin::Ntile),
    entry("LAG", "`(value, n?, default?)`: the value one or `n` rows earlier, or else `default`", Builtin::Lag),
    entry("LEAD", "`(value, n?, default?)`: the value one or `n` rows later, or else `default`", Builtin::Lead),
    entry("FIRST_VALUE", "`(value)`: the value for the first row of the frame", Builtin::First),
    entry("LAST_VALUE", "`(value)`: the value for the last row of the frame", Builtin::Last),
    entry("NTH_VALUE", "`(value, n)`: the value for row `n` of the frame, from 1", Builtin::Nth),
];

/// The arguments of an aggregate, and how its result is computed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::dialect) enum Form {
    Value(Summary),
    /// The value is converted to a boolean.
    Boolean(Summary),
    Array,
    Text,
    Percentile {
        is_continuous: bool,
    },
}

const MEDIAN: Percentile = Percentile { fraction: 0.5, is_continuous: true, is_descending: false };

pub(in crate::dialect) static AGGREGATES: &[Entry<Form>] = &[
    entry(
        "COUNT",
        "`(*)`: the number of rows; `(value)`: the number of values that are not NULL",
        Form::Value(Summary::Count),
    ),
    entry("SUM", "The sum of the numbers, or NULL if there are none", Form::Value(Summary::Sum)),
    entry("AVG", "The mean of the numbers", Form::Value(Summary::Average)),
    entry("MIN", "The least value", Form::Value(Summary::Least)),
    entry("MAX", "The greatest value", Form::Value(Summary::Greatest)),
    entry("ANY_VALUE", "One of the values", Form::Value(Summary::Least)),
    entry("BOOL_AND", "Whether all values are true", Form::Boolean(Summary::Least)),
    entry("BOOL_OR", "Whether any value is true", Form::Boolean(Summary::Greatest)),
    entry("ARRAY_AGG", "`(value [ORDER BY …])`: the array of the values, including NULL", Form::Array),
    entry(
        "STRING_AGG",
        "`(value, separator? [ORDER BY …])`: the values as one text, by default with commas",
        Form::Text,
    ),
    entry("GROUP_CONCAT", "The same as `STRING_AGG`", Form::Text),
    entry(
        "STDDEV_POP",
        "The population standard deviation of the numbers",
        Form::Value(Summary::Deviation { is_sample: false }),
    ),
    entry("STDDEV_SAMP", "The sample standard deviation", Form::Value(Summary::Deviation { is_sample: true })),
    entry("STDDEV", "The same as `STDDEV_SAMP`", Form::Value(Summary::Deviation { is_sample: true })),
    entry("VAR_POP", "The population variance", Form::Value(Summary::Variance { is_sample: false })),
    entry("VAR_SAMP", "The sample variance", Form::Value(Summary::Variance { is_sample: true })),
    entry("VARIANCE", "The same as `VAR_SAMP`", Form::Value(Summary::Variance { is_sample: true })),
    entry(
        "PERCENTILE_CONT",
        "`(fraction) WITHIN GROUP (ORDER BY number)`: interpolates between the two nearest numbers",
        Form::Percentile { is_continuous: true },
    ),
    entry(
        "PERCENTILE_DISC",
        "Like `PERCENTILE_CONT`: the first number whose position reaches the fraction",
        Form::Percentile { is_continuous: false },
    ),
    entry("MEDIAN", "`PERCENTILE_CONT(0.5)` of the numbers", Form::Value(Summary::Percentile(MEDIAN))),
];

/// The parts of a call between its name and `OVER`.
#[derive(Clone, Copy)]
pub(super) struct CallArguments<'e> {
    pub list: &'e FunctionArgumentList,
    pub within_group: &'e [OrderByExpr],
    pub filter: Option<&'e Expr>,
}

impl CallArguments<'_> {
    pub fn is_distinct(&self) -> bool {
        self.list.duplicate_treatment == Some(DuplicateTreatment::Distinct)
    }
}

/// The end of the message for an unknown function.
pub(super) fn suggestion(name: &str, known: &[&str]) -> String {
    // `nearest` compares in lowercase.
    let lowercase: Vec<String> = known.iter().map(|name| name.to_ascii_lowercase()).collect();
    match nearest(name, lowercase.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {}?", near.to_ascii_uppercase()),
        None => format!("expected one of {}", known.join(" ")),
    }
}
