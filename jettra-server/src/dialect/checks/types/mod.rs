//! The questions about types: whether a comparison, a condition or a function meets only values that it cannot use.
//!
//! The statement itself cannot note this: an index or a hash table never pairs values of different types. So each
//! operand is traced to the collection that it reads, and is evaluated on its documents by the statement's own
//! expression. One comparable pair of values ends the search.
//!
//! - `origin`: the stored values behind the columns of a query; `collect`: the constructs of a statement that compare
//! - `constants`: those that allow for two types; `pairing`: the comparisons of two operands, and the exemptions
//! - `comparison`: one of them, and its finding; `values`: the search for its values
//! - `kinds`: the sets of types; `time_text`: times that are compared as text

mod collect;
mod comparison;
mod constants;
mod kinds;
mod origin;
mod pairing;
mod time_text;
mod values;

use comparison::Comparison;

use super::findings::{Confirmations, Finding, rejection};
use crate::dialect::scalar::{Function, Scalar};
use crate::dialect::select::Summary;
use crate::document::names::quote_truncated;
use crate::error::Error;

/// The comparisons of one statement.
#[derive(Debug, Default)]
pub(super) struct Comparisons {
    pub all: Vec<Comparison>,
    /// See [`super::Checks::is_harmed_by_mismatch`].
    pub is_harmed_by_mismatch: bool,
}

/// The error of an aggregate that skips text which spells a number. It sees every value, so it needs no search.
pub(in crate::dialect) fn skipped_text_error(
    summary: Summary,
    argument: &Scalar,
    confirmations: &Confirmations,
) -> Option<Error> {
    if !reads_only_numbers(summary) {
        return None;
    }
    let may_be_text = |value: &Scalar| {
        value.reads_row() && !matches!(value, Scalar::Test(..) | Scalar::Call(Function::Arithmetic(_), _))
    };
    let name = origin::alternatives(argument).into_iter().find(may_be_text)?.redacted(&[]);

    let text = format!(
        "an aggregate that reads only numbers skips text in {} that spells a number: use CAST(... AS DECIMAL)",
        quote_truncated(&name)
    );
    let finding = Finding::new(format!("{name} with number"), text);
    (!confirmations.has(|| finding.subject.clone())).then(|| rejection(&[finding]))
}

/// Whether an aggregate skips the values that are not numbers.
fn reads_only_numbers(summary: Summary) -> bool {
    match summary {
        Summary::Sum | Summary::Average | Summary::Deviation { .. } | Summary::Variance { .. } => true,
        Summary::Percentile(percentile) => percentile.is_continuous,
        Summary::Count | Summary::Least | Summary::Greatest | Summary::Array | Summary::Single => false,
    }
}
