//! The total order of values: null < numbers < strings < objects < arrays < false < true.
//!
//! Values are equal if neither precedes the other: `1` equals `1.0`, and objects are equal if they have the same members
//! in the same order.

use std::cmp::Ordering;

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
            ) if kinds.0 == kind && self.model().is_bson() => self.order_key().cmp(&other.order_key()),
            (Kind::Object, Kind::Object) => {
                let (mut a, mut b) = (self.members(), other.members());
                loop {
                    match (a.next(), b.next()) {
                        (Some((a_key, a)), Some((b_key, b))) => match a_key.cmp(&b_key).then_with(|| a.compare(b)) {
                            Ordering::Equal => {}
                            order => return order,
                        },
                        (a, b) => return a.is_some().cmp(&b.is_some()),
                    }
                }
            }
            (Kind::Array, Kind::Array) => {
                let (mut a, mut b) = (self.elements(), other.elements());
                loop {
                    match (a.next(), b.next()) {
                        (Some(a), Some(b)) => match a.compare(b) {
                            Ordering::Equal => {}
                            order => return order,
                        },
                        (a, b) => return a.is_some().cmp(&b.is_some()),
                    }
                }
            }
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
