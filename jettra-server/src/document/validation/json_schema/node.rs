//! The parsed form of a schema.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use crate::document::budget::metered_pattern::MeteredPattern;
use crate::document::value::{Kind, Value};

/// A schema or subschema.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub keywords: Vec<Keyword>,
    /// `title` and `description`, which reports repeat.
    pub annotations: Vec<(&'static str, String)>,
}

#[derive(Debug)]
pub(super) struct Keyword {
    pub name: &'static str,
    /// The operand as JSON, if it is short enough for a report.
    pub operand: Option<Box<[u8]>>,
    /// Values of other types satisfy the keyword.
    pub applies_to: Option<Kind>,
    pub check: Check,
}

#[derive(Debug)]
pub(super) enum Check {
    /// Names of BSON types, or `number`.
    Type(Vec<&'static str>),
    /// The [`value_key`] of each allowed value.
    Enum(BTreeSet<Vec<u8>>),
    /// A number lies on `side` of the limit.
    Bound {
        limit: Box<[u8]>,
        side: Ordering,
        is_exclusive: bool,
    },
    MultipleOf(Box<[u8]>),
    /// The number of characters, elements or members equals the limit or lies on `side` of it.
    Length {
        limit: usize,
        side: Ordering,
    },
    Pattern(Box<MeteredPattern>),
    UniqueItems,
    /// The schema of the elements from a position on. `None` forbids them.
    Items {
        from: usize,
        schema: Option<Node>,
    },
    Tuple(Vec<Node>),
    Required(Vec<String>),
    Properties(Vec<(String, Node)>),
    PatternProperties(Vec<(MeteredPattern, Node)>),
    /// The schema of the members that have none of the names and match none of the patterns. `None` forbids them.
    AdditionalProperties {
        names: BTreeSet<String>,
        patterns: Vec<MeteredPattern>,
        schema: Option<Node>,
    },
    /// Schemas that apply to an object if it has a member.
    Dependencies(Vec<(String, Node)>),
    AllOf(Vec<Node>),
    AnyOf(Vec<Node>),
    OneOf(Vec<Node>),
    Not(Node),
}

/// A key that equal values share. Unlike in a filter, the order of an object's members does not matter.
///
/// It recurses once for each level of nesting, so it uses plain loops, and keeps the 2 KiB of a hasher off the stack.
pub(super) fn value_key(value: Value<'_>) -> Vec<u8> {
    let mut hasher = new_hasher(&[value.kind() as u8]);
    match value.kind() {
        Kind::Array => {
            for element in value.elements() {
                hasher.update(&value_key(element));
            }
        }
        Kind::Object => {
            // A sum is independent of the order, and needs no memory.
            let mut sum = 0_u128;
            for (name, member) in value.members() {
                let key = value_key(member);
                let hash = new_hasher(&key).update(name.as_bytes()).finalize();
                sum = sum.wrapping_add(u128::from_be_bytes(std::array::from_fn(|n| hash.as_bytes()[n])));
            }
            hasher.update(&sum.to_be_bytes());
        }
        _ => {
            hasher.update(&value.order_key());
        }
    }
    hasher.finalize().as_bytes().to_vec()
}

#[inline(never)]
fn new_hasher(start: &[u8]) -> Box<blake3::Hasher> {
    let mut hasher = Box::new(blake3::Hasher::new());
    hasher.update(start);
    hasher
}
