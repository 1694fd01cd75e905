//! Names that are nearly the same.

use crate::document::Value;
use crate::document::value::Kind;

/// With fewer letters, names that are one edit apart are usually different words, such as `tag` and `tax`.
const MIN_LETTERS: usize = 5;
/// The depth to which a document is searched for a near path.
const MAX_DEPTH: usize = 8;
const ID: &str = "_id";
/// The short last words of names that are no codes of a language or a unit.
const COMMON_ENDINGS: [&str; 6] = ["at", "by", "id", "no", "on", "to"];

pub(in crate::dialect) fn equals_ignoring_case(one: &str, other: &str) -> bool {
    if one.is_ascii() && other.is_ascii() {
        return one.eq_ignore_ascii_case(other);
    }
    one.chars().flat_map(char::to_uppercase).eq(other.chars().flat_map(char::to_uppercase))
}

/// Whether two different names or paths are equal apart from case, `_` and `.`, or apart from one typing error.
pub(in crate::dialect) fn is_near(one: &str, other: &str) -> bool {
    fn folded(name: &str) -> impl Iterator<Item = char> {
        name.chars().filter(|c| !matches!(c, '_' | '.')).flat_map(char::to_lowercase)
    }

    if folded(one).eq(folded(other)) {
        return one != other;
    }
    if one.len().abs_diff(other.len()) > size_of::<char>() || one.split('.').count() != other.split('.').count() {
        return false;
    }
    let mut differing = one.split('.').zip(other.split('.')).filter(|(one, other)| !equals_ignoring_case(one, other));
    differing.next().is_some_and(|(one, other)| is_typing_error(one, other)) && differing.next().is_none()
}

/// Whether either path may be written in place of the other.
pub(super) fn may_be_confused(one: &str, other: &str) -> bool {
    is_near(one, other) || is_end_of(one, other) || is_end_of(other, one)
}

fn is_end_of(end: &str, path: &str) -> bool {
    path.strip_suffix(end).is_some_and(|start| start.ends_with('.'))
}

/// Names that differ in digits or in a final code are meant to differ, such as `line2`, `start_x` or `name_es`.
fn is_typing_error(one: &str, other: &str) -> bool {
    let (a, b) = without_common_ends(one, other);
    if a.chars().chain(b.chars()).all(|c| c.is_ascii_digit()) {
        return false;
    }

    let letters = |name: &str| name.chars().filter(|c| c.is_alphabetic()).count();
    let longest = letters(one).max(letters(other));
    match (a.chars().count(), b.chars().count()) {
        (2, 2) => longest > 2 && a.chars().zip(b.chars().rev()).all(|(a, b)| is_same_letter(a, b)),
        (1, 1) if differ_in_code(one, other) => false,
        (0 | 1, 0 | 1) => longest >= MIN_LETTERS,
        _ => false,
    }
}

/// Whether only their last words differ, and those have one or two characters and are no common endings.
fn differ_in_code(one: &str, other: &str) -> bool {
    let is_code = |word: &str| word.len() <= 2 && !COMMON_ENDINGS.iter().any(|end| end.eq_ignore_ascii_case(word));
    let (stem, word) = split_last_word(one);
    let (other_stem, other_word) = split_last_word(other);
    !stem.is_empty() && stem == other_stem && is_code(word) && is_code(other_word)
}

/// Splits a name in snake case or camel case before its last word.
fn split_last_word(name: &str) -> (&str, &str) {
    let begins_word = |(at, c): &(usize, char)| {
        let before = &name[..*at];
        before.ends_with('_') || (c.is_uppercase() && before.ends_with(char::is_lowercase))
    };
    name.split_at(name.char_indices().rfind(begins_word).map_or(0, |(at, _)| at))
}

fn is_same_letter(one: char, other: char) -> bool {
    one == other || one.to_lowercase().eq(other.to_lowercase())
}

fn without_common_ends<'n>(one: &'n str, other: &'n str) -> (&'n str, &'n str) {
    let mut one = one.chars();
    let mut other = other.chars();
    while one.clone().next().zip(other.clone().next()).is_some_and(|(a, b)| is_same_letter(a, b)) {
        one.next();
        other.next();
    }
    while one.clone().next_back().zip(other.clone().next_back()).is_some_and(|(a, b)| is_same_letter(a, b)) {
        one.next_back();
        other.next_back();
    }
    (one.as_str(), other.as_str())
}

/// The first path of a document that is [near](is_near) `written`, or that ends with it.
pub(in crate::dialect) fn near_path(written: &str, document: Value<'_>) -> Option<String> {
    let mut path = String::new();
    if find_near(written, document, &mut path, 0) {
        return Some(path);
    }
    // This comes last, because `ID` more likely stands for a stored `id`.
    (is_near(written, ID) && document.member(ID).is_some()).then(|| ID.to_owned())
}

/// `path` leads to `parent`, and is extended to the result.
fn find_near(written: &str, parent: Value<'_>, path: &mut String, depth: usize) -> bool {
    let next = written.split('.').nth(depth).unwrap_or_default();
    let position: Option<usize> = next.parse().ok();

    // Only a path that names an array leads into its elements, so `sku` does not stand for `items.sku`.
    if parent.kind() == Kind::Array && position.is_none() {
        let length = path.len();
        let mut objects = parent.elements().filter(|element| element.kind() == Kind::Object);
        return written.strip_prefix(path.as_str()).is_some_and(|rest| rest.starts_with('.'))
            && objects.any(|element| {
                path.truncate(length);
                find_near(written, element, path, depth)
            });
    }

    let length = path.len();
    let mut visit = |name: &str, child: Value<'_>| {
        path.truncate(length);
        if depth > 0 {
            path.push('.');
        }
        path.push_str(name);
        (path.as_str() != ID && is_near(written, path))
            || is_end_of(written, path)
            || find_near(written, child, path, depth + 1)
    };

    match parent.kind() {
        _ if depth == MAX_DEPTH => false,
        Kind::Object => parent.members().any(|(name, child)| visit(&name, child)),
        Kind::Array => {
            let element = position.and_then(|position| parent.elements().nth(position));
            element.is_some_and(|element| visit(next, element))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::ValueModel;

    #[test]
    fn typing_errors_are_near_and_siblings_are_not() {
        let pairs = |text: &'static str| text.split(' ').map(|pair| pair.split_once('/').unwrap());
        let near = "Name/name id/_id userId/user_id address_city/address.city login/logins cancelled_ta/cancelled_at \
                    stauts/status user/users év/Év adrdess.city/address.city created_ar/created_at userIf/userId";
        let far = "name/name tax/tag line2/line1 line/line2 min_x/min_y start_x/start_y choiceA/choiceB \
                   created_by/created_at address.zip/address.tip items.1.sku/items.0.sku name_es/name_en \
                   titleDe/titleDa readings_1d/readings_1h";

        for (text, expected) in [(near, true), (far, false)] {
            for (one, other) in pairs(text) {
                assert_eq!([is_near(one, other), is_near(other, one)], [expected; 2], "{one} and {other}");
            }
        }
    }

    #[test]
    fn a_path_is_found_by_its_end_but_not_inside_an_array() {
        let document = ValueModel::Json.value(br#"{"items":[{"sku":1}],"address":{"geo":{},"city":"Oslo"}}"#);
        assert_eq!(near_path("city", document).as_deref(), Some("address.city"));
        assert_eq!(near_path("items.0.SKU", document).as_deref(), Some("items.0.sku"));
        assert_eq!(near_path("items.SKU", document).as_deref(), Some("items.sku"));
        assert_eq!(near_path("sku", document), None);
    }
}
