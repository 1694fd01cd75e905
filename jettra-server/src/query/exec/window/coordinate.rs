//! The sort key of a row as a number, for ranges, slopes and areas.

use crate::document::ValueModel;
use crate::document::date::literal;
use crate::document::extended::Typed;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::query::exec::row::Row;
use crate::query::logical::{KeyType, Window, WindowOrder};

/// These begin a cell with a binary number. Other numbers are stored as JSON.
const INTEGER: u8 = 0;
const DOUBLE: u8 = 1;

#[derive(Clone, Copy)]
pub(super) struct Coordinate {
    /// For a date, the milliseconds since 1970.
    pub number: Numeric,
    pub is_date: bool,
}

/// `None` unless the value is a number or a date.
pub(super) fn of_value(value: Value<'_>) -> Result<Option<Coordinate>> {
    let ms = match value.kind() {
        Kind::Number => return Ok(Some(Coordinate { number: Numeric::of(value)?, is_date: false })),
        Kind::Date if let Some(Typed::Date(ms)) = Typed::parse(value.bytes()) => Some(ms),
        Kind::String if value.model().is_json() => literal::instant(value).map(|moment| moment.ms()),
        _ => None,
    };
    Ok(ms.map(|ms| Coordinate { number: Numeric::long(ms, value.model()), is_date: true }))
}

/// The coordinate of the first sort key. A key of the wrong type is an error in a pipeline, and `None` in SQL.
pub(super) fn of_row(spec: &Window, row: &Row, model: ValueModel) -> Result<Option<Coordinate>> {
    let sort = match &spec.order {
        WindowOrder::Paths(sort) => sort,
        WindowOrder::Keys(keys) => {
            let Some(key) = keys.first() else { return Ok(None) };
            let Some(value) = key.value(row.columns(), model)? else { return Ok(None) };
            return Ok(of_value(model.value(&value))?.filter(|found| !found.is_date));
        }
    };

    let value = sort.parts.first().and_then(|part| part.path.value(model.value(row.document())));
    let found = value.map(of_value).transpose()?.flatten();
    for key_type in &spec.key_types {
        let expected = match (key_type, found.map(|found| found.is_date)) {
            (KeyType::Number, Some(false)) | (KeyType::Date, Some(true)) | (KeyType::NumberOrDate, Some(_)) => continue,
            // The date operators of a `json` database accept milliseconds too.
            (KeyType::Date, Some(false)) if model.is_json() => continue,
            (KeyType::Number, _) => "a number if there is no unit",
            (KeyType::Date, _) => "a date if there is a unit",
            (KeyType::NumberOrDate, _) => "a number or a date",
        };
        let value = value.map_or_else(|| "missing".to_owned(), quoted);
        return Err(Error::bad_request(format!("the sortBy field must be {expected}, but it is {value}")));
    }
    Ok(found)
}

/// Appends a number in a form that is cheap to read repeatedly.
pub(super) fn encode(number: Numeric, cell: &mut Vec<u8>) {
    let (tag, bytes) = match number {
        Numeric::Int(value) => (INTEGER, i64::from(value).to_le_bytes()),
        Numeric::Long(value) => (INTEGER, value.to_le_bytes()),
        Numeric::Double(value) => (DOUBLE, value.to_le_bytes()),
        Numeric::Exact(_) | Numeric::Decimal(_) => return cell.extend(number.to_json()),
    };
    cell.push(tag);
    cell.extend_from_slice(&bytes);
}

/// The inverse of [`encode`]; `None` for an empty cell.
pub(super) fn decode(cell: &[u8], model: ValueModel) -> Result<Option<Numeric>> {
    Ok(match (cell.first(), cell.last_chunk::<8>()) {
        (None, _) => None,
        (Some(&INTEGER), Some(bytes)) => Some(Numeric::Long(i64::from_le_bytes(*bytes))),
        (Some(&DOUBLE), Some(bytes)) => Some(Numeric::Double(f64::from_le_bytes(*bytes))),
        _ => Some(Numeric::of(model.value(cell))?),
    })
}
