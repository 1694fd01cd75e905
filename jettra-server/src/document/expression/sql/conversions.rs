//! The conversions that the binder puts around values which are compared, sorted or aggregated. SQL has no name for them.

use std::borrow::Cow;

use super::date_arithmetic::Time;
use super::interval::Interval;
use super::{Definition, compare};
use crate::document::expression::Evaluated;
use crate::document::expression::arguments::Arguments;
use crate::document::parsing::numeric_id;
use crate::document::value::compose::ArrayWriter;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// Each leaves NULL as it is. The first three convert the elements of an array.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Conversion {
    /// A number as the id that it stands for in a `json` database.
    Id,
    /// A time or an interval in the one form that sorts chronologically. Other text gives NULL.
    Chronological,
    /// Like `Chronological`, but other text stays as it is.
    ChronologicalKey,
    /// The same value, but no longer a field. Its text may therefore equal a date or an ObjectId.
    Computed,
    /// An interval with months as a number of days.
    Days,
    /// The array of a value's `ChronologicalKey` and the value, so that the least of them can be found.
    Keyed,
    /// The value in such an array.
    Unkeyed,
}

macro_rules! definition {
    ($name:literal, $conversion:ident) => {{
        static DEFINITION: Definition = Definition::new($name, 1, 1, |args| Conversion::$conversion.run(args));
        &DEFINITION
    }};
}

impl Conversion {
    pub fn definition(self) -> &'static Definition {
        match self {
            Conversion::Id => &compare::AS_ID,
            Conversion::Chronological => definition!("CHRONOLOGICAL", Chronological),
            Conversion::ChronologicalKey => definition!("CHRONOLOGICAL KEY", ChronologicalKey),
            Conversion::Computed => definition!("COMPUTED", Computed),
            Conversion::Days => definition!("DAYS", Days),
            Conversion::Keyed => definition!("KEYED", Keyed),
            Conversion::Unkeyed => definition!("UNKEYED", Unkeyed),
        }
    }

    fn run<'a>(self, args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
        let Some(value) = args.value(0)? else { return Ok(None) };
        Ok(self.apply(args.model().value(&value)).map(|converted| converted.into_owned().into()))
    }

    /// `None` is NULL.
    pub fn apply(self, value: Value<'_>) -> Option<Cow<'_, [u8]>> {
        let unchanged = Cow::Borrowed(value.bytes());
        match self {
            Conversion::Id => Some(numeric_id::of_each(value)),
            Conversion::Chronological | Conversion::ChronologicalKey if value.kind() == Kind::Array => {
                // Nested arrays stay, so that the recursion ends.
                let convert =
                    |element| if is_array(element) { Some(element.bytes().into()) } else { self.apply(element) };
                Some(array(value.elements().map(convert)))
            }
            Conversion::Chronological => {
                chronological(value).map(Cow::Owned).or((value.kind() != Kind::String).then_some(unchanged))
            }
            Conversion::ChronologicalKey => Some(chronological(value).map_or(unchanged, Cow::Owned)),
            Conversion::Computed => Some(unchanged),
            Conversion::Days => {
                let interval = Some(value).filter(|value| value.kind() == Kind::String).and_then(Interval::of);
                Some(interval.map_or(unchanged, |interval| interval.flattened().to_json(value.model()).into()))
            }
            Conversion::Keyed => Some(array([Conversion::ChronologicalKey.apply(value), Some(unchanged)].into_iter())),
            Conversion::Unkeyed => value.elements().nth(1).map(|value| value.bytes().into()),
        }
    }
}

fn is_array(value: Value<'_>) -> bool {
    value.kind() == Kind::Array
}

/// `None` for a value that is neither a time nor an interval, and for a date, which has only one form.
fn chronological(value: Value<'_>) -> Option<Vec<u8>> {
    if value.kind() == Kind::Date {
        return None;
    }

    match Time::of(value) {
        Some(time) => Some(Time { is_date: false, ..time }.to_json(value.model())),
        // Rounding to milliseconds makes three times ten minutes equal to half an hour.
        None => Some(Interval::of(value)?.flattened().to_json(value.model())),
    }
}

fn array<'v>(elements: impl Iterator<Item = Option<Cow<'v, [u8]>>>) -> Cow<'static, [u8]> {
    let mut out = Vec::new();
    let mut writer = ArrayWriter::new(&mut out);
    elements.for_each(|element| writer.push(element.as_deref().unwrap_or(b"null")));
    writer.end();
    out.into()
}
