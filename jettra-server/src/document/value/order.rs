//! The total order of values: null < numbers < strings < objects < arrays < false < true.
//!
//! Values are equal if neither precedes the other: `1` equals `1.0`, and objects are equal if they have the same members
//! in the same order.

use std::cmp::Ordering;

use super::order_key::compare_lists;
use super::{Kind, Value};
use crate::document::collation::Collation;
use crate::document::json::compare_plain;
use crate::document::number;

impl Value<'_> {
    /// Compares two values of the same model.
    pub fn compare(self, other: Value<'_>) -> Ordering {
        debug_assert_eq!(self.model(), other.model());
        let (a, b, kinds) = (self.bytes(), other.bytes(), (self.kind(), other.kind()));
        match kinds {
            (Kind::Number, Kind::Number) => number::compare(a, b),
            (Kind::String, Kind::String) => compare_plain(a, b).unwrap_or_else(|| self.text().cmp(&other.text())),
            // Stored ObjectIds and dates of one length sort as their text does.
            (Kind::ObjectId, Kind::ObjectId) => a.cmp(b),
            (Kind::Date, Kind::Date) if a.ends_with(b"Z\"}") && b.ends_with(b"Z\"}") => a.cmp(b),
            (
                Kind::Object | Kind::Binary | Kind::Date | Kind::Timestamp | Kind::Regex | Kind::DbPointer | Kind::Code,
                kind,
            ) if kinds.0 == kind && self.model().is_bson() => Collation::SIMPLE.compare_keys(self, other),
            (Kind::Object, Kind::Object) => compare_lists(self.members(), other.members(), |(a_key, a), (b_key, b)| {
                a_key.cmp(&b_key).then_with(|| a.compare(b))
            }),
            (Kind::Array, Kind::Array) => compare_lists(self.elements(), other.elements(), |a, b| a.compare(b)),
            _ => kinds.0.cmp(&kinds.1),
        }
    }

    /// Whether two values of the same model are equal in the order of values.
    pub fn equals(self, other: Value<'_>) -> bool {
        self.bytes() == other.bytes() || self.compare(other).is_eq()
    }

    /// Bytes that sort as the value does.
    pub fn order_key(self) -> Vec<u8> {
        Collation::SIMPLE.key(self)
    }
}
