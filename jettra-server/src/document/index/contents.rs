//! The values at an index's paths that its keys do not tell apart.
//!
//! `5`, `5.0` and `[5]` have the same key. An index can answer for its documents only if it has never met such
//! values, so `apply` records them. This is replicated logic.

use serde::{Deserialize, Serialize};

use crate::document::collation::Collation;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::value::{Kind, Value};

/// A set of the classes below.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents(u8);

impl Contents {
    pub const NONE: Contents = Contents(0);
    /// An array at a path or on the way to it.
    pub const ARRAYS: Contents = Contents(1);
    /// A value with the key of a missing field or of an empty array.
    pub const NULLS: Contents = Contents(2);
    /// A value that has another type or spelling than the one that its key decodes to.
    pub const VARIANTS: Contents = Contents(4);
    /// All classes, which is assumed for an index that has not recorded them.
    pub const UNKNOWN: Contents = Contents(7);

    /// The contents of an index with this collation, where different strings can share a key.
    pub fn under(self, collation: &Collation) -> Contents {
        if collation.is_simple() { self } else { Contents(self.0 | Contents::VARIANTS.0) }
    }

    pub fn has(self, class: Contents) -> bool {
        self.0 & class.0 != 0
    }

    /// The union.
    #[must_use]
    pub fn and(self, other: Contents) -> Contents {
        Contents(self.0 | other.0)
    }

    /// Adds the classes that occur in a document.
    #[must_use]
    pub fn with(self, keys: &[SortPart], document: Value<'_>) -> Contents {
        if self == Contents::UNKNOWN {
            return self;
        }
        keys.iter().map(|part| Contents::of_path(&part.path, document)).fold(self, Contents::and)
    }

    fn of_path(path: &Path, document: Value<'_>) -> Contents {
        let mut value = document;
        for name in path.names() {
            let Some(member) = value.member(name) else { return Contents::NONE };
            if member.kind() == Kind::Array {
                let values = path.values(document).into_iter();
                let values =
                    values.flat_map(|value| value.elements().chain((value.kind() != Kind::Array).then_some(value)));
                return values.map(Contents::of_value).fold(Contents::ARRAYS, Contents::and);
            }
            value = member;
        }
        Contents::of_value(value)
    }

    pub(in crate::document) fn of_value(value: Value<'_>) -> Contents {
        let is_regular = match value.kind() {
            Kind::Null | Kind::Undefined => return Contents::NULLS,
            Kind::Array => return Contents::UNKNOWN,
            Kind::Object | Kind::Code => false,
            Kind::Number => value != b"-0" && value.iter().all(|byte| matches!(byte, b'-' | b'0'..=b'9')),
            Kind::String => value.starts_with(b"\"") && !value.windows(2).any(|pair| matches!(pair, br"\u" | br"\/")),
            _ => true,
        };
        if is_regular { Contents::NONE } else { Contents::VARIANTS }
    }
}
