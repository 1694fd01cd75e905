//! Warnings about columns that may have had another type before they were exported.

use super::columns::{Column, Type};
use super::{cell, literal};
use crate::document::date::Moment;
use crate::document::names::quote_truncated;

/// The number of significant digits that identifies any double.
const DOUBLE_DIGITS: usize = 17;
const MONTHS: &str = "january february march april may june july august september october november december";

/// The warning for a column without a declared type. `cells` are its values in the sample.
pub(super) fn warning(column: &Column, cells: &[&str]) -> Option<String> {
    let (first, is_bson) = (quote_truncated(cells.first()?), column.model.is_bson());
    let all = |is_such: &dyn Fn(&str) -> bool| cells.iter().all(|cell| is_such(cell));
    let is_container = |cell: &str| cell.starts_with(['{', '[']) && literal::value(cell, column.model).is_some();
    let is_iso_date = |cell: &str| Moment::parse_stored(cell).is_some();
    let kept =
        |what: &str, kind: &str| format!("{what} such as {first} were kept as text; types= with {kind} converts them");
    let remark = match column.kind? {
        Type::Number if is_bson => {
            let precise = cells.iter().find(|cell| exceeds_double(cell))?;
            format!("{} was rounded to a double; types= with decimal keeps its digits", quote_truncated(precise))
        }
        // An `_id` of a `json` database is always text.
        _ if column.name == "_id" && !is_bson => return None,
        Type::String if is_bson && all(&literal::is_hex_id) => kept("possible ObjectIds", "objectId"),
        Type::String if all(&cell::is_incomplete_number) => kept("numbers", "number"),
        Type::String if all(&is_container) => kept("arrays or objects", "json"),
        Type::String if is_bson && all(&is_iso_date) => kept("dates", "date"),
        Type::String if is_bson && 2 * cells.iter().filter(|cell| is_iso_date(cell)).count() >= cells.len() => {
            let other = quote_truncated(cells.iter().find(|cell| !is_iso_date(cell))?);
            format!("its dates were kept as text because {other} is not one; types= with date rejects such rows")
        }
        Type::String if all(&|cell| !is_iso_date(cell) && cell::year_first_date(cell).is_some()) => {
            kept("dates", "ymd")
        }
        Type::String if all(&is_date_with_month_name) => {
            format!("dates such as {first} were kept as text, which does not sort by date; export them as ISO 8601")
        }
        _ => return None,
    };
    Some(format!("column {}: {remark}", quote_truncated(&column.name)))
}

fn exceeds_double(cell: &str) -> bool {
    let mantissa = cell.split(['e', 'E']).next().unwrap_or_default().trim_matches(['-', '0', '.', ',']);
    cell.contains(['.', ',']) && mantissa.bytes().filter(u8::is_ascii_digit).count() > DOUBLE_DIGITS
}

/// Recognizes `4-Mar-24`, `March 4, 2024` and JavaScript's `Mon Mar 04 2024 …`.
fn is_date_with_month_name(cell: &str) -> bool {
    let words = || cell.split([' ', '-', ',', '.']).filter(|word| !word.is_empty()).take(4);
    let is_month = |word: &str| {
        MONTHS.split(' ').any(|month| word.eq_ignore_ascii_case(month) || word.eq_ignore_ascii_case(&month[..3]))
    };
    words().any(is_month) && words().filter(|word| word.parse::<u16>().is_ok()).count() == 2
}
