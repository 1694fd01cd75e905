//! Rejects documents by a substring search, which is several times faster than following a path.

use regex_automata::MatchKind;
use regex_automata::util::prefilter::Prefilter;

use super::{Condition, Filter, Test};

/// Further searches rarely reject more documents.
const MAX_NEEDLES: usize = 3;

/// Strings that a matching document must contain, unless it has an escape and so may spell them differently.
pub struct Needles {
    strings: Vec<Prefilter>,
    escape: Prefilter,
}

fn searcher(text: &[u8]) -> Option<Prefilter> {
    Prefilter::new(MatchKind::LeftmostFirst, &[text])
}

impl Needles {
    /// The needles of a filter, if it has any.
    pub fn of(filter: &Filter) -> Option<Needles> {
        let mut strings = Vec::new();
        for test in filter.conjuncts() {
            match test {
                Test::At(_, Condition::Equal(operand)) if strings.len() < MAX_NEEDLES => {
                    let text = operand.bytes();
                    if operand.collation().is_simple() && text.starts_with(b"\"") && !text.contains(&b'\\') {
                        strings.extend(searcher(text));
                    }
                }
                // Beside other conditions the field usually exists, and the search would be wasted.
                Test::At(path, Condition::Exists(true)) if filter.conjuncts().len() == 1 => {
                    let is_plain = |name: &&str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
                    let name = path.names().next().filter(is_plain);
                    strings.extend(name.and_then(|name| searcher(format!("\"{name}\"").as_bytes())));
                }
                Test::At(_, Condition::In(_) | Condition::Compare(..) | Condition::Date(_) | Condition::Exists(_)) => {}
                // A later needle would hide an error of this test.
                _ => break,
            }
        }
        if strings.is_empty() { None } else { Some(Needles { strings, escape: searcher(b"\\")? }) }
    }

    /// Whether the filter is certain to reject a document without an error.
    pub fn rule_out(&self, document: &[u8]) -> bool {
        let lacks = |needle: &Prefilter| needle.find(document, (0..document.len()).into()).is_none();
        self.strings.iter().any(lacks) && lacks(&self.escape)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::ValueModel;

    #[test]
    fn needles_rule_out_only_documents_that_do_not_match() {
        for (filter, document, is_ruled_out) in [
            (r#"{"a.b":"x"}"#, r#"{"a":{"b":"xy"}}"#, true),
            (r#"{"n":{"$gt":1},"a":"x","b":"y"}"#, r#"{"n":2,"a":"x"}"#, true),
            (r#"{"a.b":"x"}"#, r#"{"a":[{"b":["x"]}]}"#, false),
            (r#"{"a":"x"}"#, r#"{"a":"\u0078"}"#, false),
            (r#"{"a":"\u0078"}"#, r#"{"a":"x"}"#, false),
            (r#"{"a":"x"}"#, r#"{"a":{"$symbol":"x"}}"#, false),
            (r#"{"a.0":{"$exists":true}}"#, r#"{"ab":[1]}"#, true),
            (r#"{"a.0":{"$exists":true}}"#, r#"{"\u0061":[1]}"#, false),
            (r#"{"a":{"$ne":"x"}}"#, "{}", false),
            (r#"{"$or":[{"a":"x"},{"b":1}]}"#, r#"{"b":1}"#, false),
            (r#"{"$expr":{"$divide":[1,"$n"]},"a":"x"}"#, r#"{"n":0}"#, false),
        ] {
            let parsed = Filter::parse(filter.as_bytes(), ValueModel::Bson).unwrap();
            let found = Needles::of(&parsed).is_some_and(|needles| needles.rule_out(document.as_bytes()));
            assert_eq!(found, is_ruled_out, "{filter} on {document}");
            assert_eq!(parsed.matches(document.as_bytes()).ok() == Some(false), is_ruled_out, "{filter} on {document}");
        }
    }
}
