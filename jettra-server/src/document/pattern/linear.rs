//! Matches PCRE patterns in linear time with the `regex` crate.
//!
//! PCRE's `$` also matches before a newline that ends the text, and its multi-line `^` does not match after one. The crate
//! has no such anchors, but it has two kinds of line. So that newline is replaced by a byte that UTF-8 lacks, which becomes
//! the terminator of `(?m)`. The other newlines end the lines of `(?mR)`, from which `\r` is hidden in the same way.

use std::borrow::Cow;

use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::hir::{HirKind, Literal};

use super::{Groups, TooMuchWork};

pub(super) const FINAL_NEWLINE: u8 = 0xFF;
pub(super) const RETURN: u8 = 0xFE;
/// The bytes that searches may read again after matches inside a character.
const MAX_REREAD_BYTES: usize = 1 << 30;
/// The crate searches for longer plain text with an automaton, in time proportional to the product of both lengths.
const MAX_SHORT_LITERAL_BYTES: usize = 100;

/// The special treatment that the anchors of a pattern require.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Needs {
    pub final_newline: bool,
    pub returns: bool,
    /// `\B` also holds between the bytes of one character.
    pub boundary_check: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Linear {
    regex: Regex,
    needs: Needs,
    /// The only text that the pattern matches, if that is long.
    literal: Option<Box<str>>,
}

fn long_literal(source: &str) -> Option<Box<str>> {
    if source.len() <= MAX_SHORT_LITERAL_BYTES {
        return None;
    }
    let HirKind::Literal(Literal(bytes)) = regex_syntax::parse(source).ok()?.into_kind() else { return None };
    std::str::from_utf8(&bytes).ok().map(Box::from)
}

impl Linear {
    pub fn new(source: &str, needs: Needs, max_bytes: usize) -> Result<Linear, regex::Error> {
        let mut builder = RegexBuilder::new(source);
        builder.line_terminator(FINAL_NEWLINE).size_limit(max_bytes).dfa_size_limit(super::cache_bytes(max_bytes));
        Ok(Linear { regex: builder.build()?, needs, literal: long_literal(source) })
    }

    pub fn source(&self) -> &str {
        self.regex.as_str()
    }

    fn subject<'t>(&self, text: &'t str) -> Cow<'t, [u8]> {
        let mut bytes = Cow::Borrowed(text.as_bytes());
        if self.needs.final_newline && text.ends_with('\n') {
            bytes.to_mut()[text.len() - 1] = FINAL_NEWLINE;
        }
        if self.needs.returns {
            text.match_indices('\r').for_each(|(offset, _)| bytes.to_mut()[offset] = RETURN);
        }
        bytes
    }

    pub fn is_match(&self, text: &str) -> Result<bool, TooMuchWork> {
        if self.literal.is_some() || (self.needs.boundary_check && !text.is_ascii()) {
            return Ok(self.groups(text, 0)?.is_some());
        }
        Ok(self.regex.is_match(&self.subject(text)))
    }

    pub fn groups(&self, text: &str, mut from: usize) -> Result<Option<Groups>, TooMuchWork> {
        if let Some(literal) = self.literal.as_deref() {
            from = text.ceil_char_boundary(from);
            return Ok(text[from..].find(literal).map(|at| vec![Some(from + at..from + at + literal.len())]));
        }

        let subject = self.subject(text);
        for _ in 0..=MAX_REREAD_BYTES / text.len().max(1) {
            let Some(captures) = self.regex.captures_at(&subject, from) else { return Ok(None) };
            let start = captures.get_match().start();
            if text.is_char_boundary(start) {
                return Ok(Some(captures.iter().map(|group| Some(group?.range())).collect()));
            }
            from = text.ceil_char_boundary(start);
        }
        Err(TooMuchWork)
    }
}
