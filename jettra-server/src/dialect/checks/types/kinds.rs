//! Sets of the types of values.

use super::time_text::{is_time_prefix, is_time_text};
use crate::document::expression::sql::compare::typed_text;
use crate::document::parsing::numeric_id;
use crate::document::value::{Kind, Value};

/// The types of some values. Two values can be compared if their sets intersect.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Kinds(u32);

/// The name of one value of a type, and of several.
const NAMES: [(Kinds, &str, &str); 12] = [
    (Kinds::stored(Kind::Number), "number", "numbers"),
    (Kinds::stored(Kind::String), "text", "text"),
    (Kinds::TIME_TEXT, "text", "times as text"),
    (Kinds::stored(Kind::True), "boolean", "booleans"),
    (Kinds::stored(Kind::Array), "array", "arrays"),
    (Kinds::stored(Kind::Object), "object", "objects"),
    (Kinds::stored(Kind::Date), "date", "dates"),
    (Kinds::stored(Kind::ObjectId), "ObjectId", "ObjectIds"),
    (Kinds::stored(Kind::Binary), "binary", "binary values"),
    (Kinds::stored(Kind::Timestamp), "timestamp", "timestamps"),
    (Kinds::stored(Kind::Regex), "regex", "regexes"),
    (Kinds::UNREADABLE, "unreadable", "values that it cannot read"),
];

/// How a comparison reads text.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    /// Whether text may equal the date or the ObjectId that it spells.
    pub converts_text: bool,
    /// Whether it is an order, in which a time and other text are not comparable.
    pub is_order: bool,
    /// Whether text may equal the number that it spells, as an id of a `json` database does.
    pub compares_ids: bool,
}

impl Kinds {
    /// A stored value that an operand turns into NULL. It is comparable with nothing.
    pub const UNREADABLE: Kinds = Kinds(1);
    const TIME_TEXT: Kinds = Kinds(1 << 31);

    pub const fn stored(kind: Kind) -> Kinds {
        match kind {
            Kind::Null => Kinds(0),
            Kind::False => Kinds::stored(Kind::True),
            kind => Kinds(1 << kind as u32),
        }
    }

    pub fn of(value: Value<'_>, reading: Reading) -> Kinds {
        let own = Kinds::stored(value.kind());
        if value.kind() != Kind::String {
            return own;
        }
        if reading.compares_ids && numeric_id::number(value).is_some() {
            return own.and(Kinds::stored(Kind::Number));
        }

        let text = match reading.is_order {
            true if is_time_prefix(&value.text()) => own.and(Kinds::TIME_TEXT),
            true if is_time_text(value) => Kinds::TIME_TEXT,
            _ => own,
        };
        let typed = if reading.converts_text { typed_text(value) } else { None };
        typed.map_or(text, |typed| text.and(Kinds::stored(value.model().value(&typed).kind())))
    }

    #[must_use]
    pub fn and(self, other: Kinds) -> Kinds {
        Kinds(self.0 | other.0)
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether it has text, and all of that spells times.
    pub fn is_time_text(self) -> bool {
        self.is_comparable(Kinds::TIME_TEXT) && !self.is_comparable(Kinds::stored(Kind::String))
    }

    pub fn is_comparable(self, other: Kinds) -> bool {
        self.0 & other.0 & !Kinds::UNREADABLE.0 != 0
    }

    /// The name of the type of one value.
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(kinds, ..)| self.0 & kinds.0 != 0).map_or("value", |(_, name, _)| name)
    }

    /// The names of its types in the plural.
    pub fn plural(self) -> String {
        let names: Vec<_> =
            NAMES.iter().filter(|(kinds, ..)| self.0 & kinds.0 != 0).map(|(.., plural)| *plural).collect();
        if names.is_empty() { "values of another type".to_owned() } else { names.join(" and ") }
    }
}
