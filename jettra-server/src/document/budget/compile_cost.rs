//! The cost of parsing a regular expression, which the size of its matcher does not show.
//!
//! A class is looked up, merged and case-folded even if the matcher omits it, as in `[\s\S]{0}`. Folding visits every
//! character of a class, which takes milliseconds for a wide one. These costs are replicated logic.

use std::convert::Infallible;

use regex_syntax::ast::parse::ParserBuilder;
use regex_syntax::ast::{self, Ast, ClassSetBinaryOp, ClassSetItem, Visitor};

/// How often a pattern is parsed: for each size that is tried, and for the cost of its matches.
const PASSES: u64 = 4;
/// Steps to look up a named class and to merge it into another.
const CLASS_STEPS: u64 = 32_000;
/// The same for a property with a value, such as `\p{age=15.0}`, which may be the union of many tables.
const PROPERTY_STEPS: u64 = 1_000_000;
/// Steps to insert a character into a named class.
const INSERT_STEPS: u64 = 2_000;
/// Steps to fold the case of one character.
const FOLD_STEPS: u64 = 4;
const ALL_CHARACTERS: u64 = 0x11_0000;
/// The characters of `\w` that lie in ranges with case.
const WORD_CHARACTERS: u64 = 16_000;

/// The steps to parse a pattern, in the syntax of the `regex` crate or of PCRE.
pub(in crate::document) fn parse_steps(pattern: &str, options: &str) -> u64 {
    let lookups = lookup_steps(pattern);
    let bytes = pattern.len() as u64;
    let insertions = bytes * (bytes / 2 + if lookups > 0 { INSERT_STEPS } else { 0 });

    let folded = if may_ignore_case(pattern, options) {
        range_characters(pattern).max(class_characters(pattern, options))
    } else {
        0
    };
    PASSES * (lookups + insertions + FOLD_STEPS * folded)
}

fn lookup_steps(pattern: &str) -> u64 {
    let has_value = |rest: &str| rest.split('}').next().is_some_and(|name| name.contains(['=', ':']));
    let escapes = pattern.match_indices('\\').map(|(at, _)| match pattern[at + 1..].split_at_checked(1) {
        Some(("p" | "P", rest)) if has_value(rest) => PROPERTY_STEPS,
        Some((letter, _)) if "dDhHpPsSvVwW".contains(letter) => CLASS_STEPS,
        _ => 0,
    });
    escapes.sum::<u64>() + CLASS_STEPS * pattern.matches("[:").count() as u64
}

fn may_ignore_case(pattern: &str, options: &str) -> bool {
    // Under the flag x, spaces and comments may precede the question mark.
    let sets_flag = |rest: &str| rest.chars().take_while(|c| c.is_ascii_alphabetic() || *c == '^').any(|c| c == 'i');
    options.contains('i') || pattern.split('?').skip(1).any(sets_flag)
}

/// A bound on the characters in ranges, which is all that the parser for PCRE folds.
fn range_characters(pattern: &str) -> u64 {
    let of_range = |end: &str| {
        let mut characters = end.chars();
        match (characters.next(), characters.next()) {
            (Some('\\'), Some('x' | 'u' | 'U' | 'o' | 'N' | 'Q' | 'E')) => ALL_CHARACTERS,
            (Some('\\'), Some(last)) | (Some(last), _) => last.into(),
            (None, _) => 0,
        }
    };
    pattern.split('-').skip(1).map(of_range).sum()
}

/// A bound on the characters that the `regex` crate folds. It folds a class again at each level of nesting.
fn class_characters(pattern: &str, options: &str) -> u64 {
    let Ok(tree) = ParserBuilder::new().ignore_whitespace(options.contains('x')).build().parse(pattern) else {
        return 0;
    };
    let Ok(characters) = ast::visit(&tree, Folding::default());
    characters
}

#[derive(Default)]
struct Folding {
    /// The enclosing classes and set operations.
    depth: u64,
    characters: u64,
}

impl Visitor for Folding {
    type Output = u64;
    type Err = Infallible;

    fn finish(self) -> Result<u64, Infallible> {
        Ok(self.characters)
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), Infallible> {
        self.depth = 1;
        if matches!(node, Ast::ClassUnicode(_)) {
            self.characters += ALL_CHARACTERS;
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        let characters = match item {
            ClassSetItem::Range(range) => u64::from(range.end.c).saturating_sub(range.start.c.into()),
            ClassSetItem::Perl(class) if !class.negated => WORD_CHARACTERS,
            ClassSetItem::Perl(_) | ClassSetItem::Unicode(_) => ALL_CHARACTERS,
            ClassSetItem::Ascii(class) if class.negated => ALL_CHARACTERS,
            ClassSetItem::Bracketed(class) if class.negated => ALL_CHARACTERS,
            _ => 0,
        };
        self.characters += characters * self.depth;
        self.depth += u64::from(matches!(item, ClassSetItem::Bracketed(_)));
        Ok(())
    }

    fn visit_class_set_item_post(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        self.depth -= u64::from(matches!(item, ClassSetItem::Bracketed(_)));
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ClassSetBinaryOp) -> Result<(), Infallible> {
        self.depth += 1;
        Ok(())
    }

    fn visit_class_set_binary_op_post(&mut self, _: &ClassSetBinaryOp) -> Result<(), Infallible> {
        self.depth -= 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_wide_classes_that_ignore_case_are_expensive() {
        for cheap in [r"^[\w.+-]+@[a-z0-9-]+\.[a-z]{2,}$", r"(?i)^[а-я ]+\S*[^<>]$", r"[\s\S]\p{L}[\x00-\x{10ffff}]"]
        {
            assert!(parse_steps(cheap, "") < 1_000_000, "{cheap}");
        }
        for wide in [r"[\s\S]", r"\p{Any}", r"[a[^b]]", r"[a[:^digit:]]", r"(?=[ -\x{10ffff}])", "[ -\u{10ffff}]"] {
            for (flags, options) in [("", "i"), ("(?i)", ""), ("(?x)( ?si)", "")] {
                assert!(parse_steps(&format!("{flags}{wide}"), options) > 16_000_000, "{flags}{wide}");
            }
        }
    }
}
