//! Estimates of the memory that the validator needs. They are replicated logic.

use serde_json::Value;

/// The memory of one compiled or copied value, without its text.
const VALUE_BYTES: u64 = 256;

/// The members or elements of a value, each with the bytes that it adds to a JSON pointer at most.
pub(super) fn children(value: &Value) -> impl Iterator<Item = (u64, &Value)> {
    let members = value.as_object().into_iter().flatten().map(|(name, member)| (1 + 2 * name.len() as u64, member));
    members.chain(value.as_array().into_iter().flatten().map(|element| (8, element)))
}

/// The memory of a compiled schema at a pointer of this length, without its patterns. Each part stores its full pointer.
pub(super) fn compiled_bytes(schema: &Value, pointer: u64) -> u64 {
    let parts: u64 = children(schema).map(|(segment, part)| compiled_bytes(part, pointer + segment)).sum();
    // `not` keeps a copy of its schema for the error.
    let copy = schema.get("not").map_or(0, copy_bytes);
    VALUE_BYTES + pointer + schema.as_str().map_or(0, |text| text.len() as u64) + parts + copy
}

pub(super) fn copy_bytes(value: &Value) -> u64 {
    let parts: u64 = children(value).map(|(segment, part)| segment + copy_bytes(part)).sum();
    VALUE_BYTES / 2 + value.as_str().map_or(0, |text| text.len() as u64) + parts
}

/// The most that the error of one test copies from a schema. Each value of a list counts as a test.
pub(super) fn error_bytes(schema: &Value) -> u64 {
    let operands = ["const", "not", "pattern"].into_iter().filter_map(|keyword| schema.get(keyword));
    let lists = ["enum", "required"].into_iter().filter_map(|keyword| schema.get(keyword)?.as_array());
    let nested = children(schema).map(|(segment, part)| segment + error_bytes(part));
    operands.chain(lists.flatten()).map(copy_bytes).chain(nested).max().unwrap_or(0)
}

/// The memory of one error for each value of a document, given the size of an error at its root. Each stores its pointer.
pub(super) fn errors_bytes(document: &Value, error: u64) -> u64 {
    error + children(document).map(|(segment, value)| errors_bytes(value, error + segment)).sum::<u64>()
}

/// The length of the longest JSON pointer in a value.
pub(super) fn longest_pointer(value: &Value) -> u64 {
    children(value).map(|(segment, part)| segment + longest_pointer(part)).max().unwrap_or(0)
}

/// About the length of a value as text, which an error may quote.
pub(super) fn text_bytes(value: &Value) -> u64 {
    let parts: u64 = children(value).map(|(segment, part)| segment + text_bytes(part)).sum();
    value.as_str().map_or(0, |text| text.len() as u64) + parts
}
