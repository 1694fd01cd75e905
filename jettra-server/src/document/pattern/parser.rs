//! The state of the parser: the remaining text and the active flags.

/// The error is the reason that a pattern is rejected.
pub(super) type Parsed<T> = Result<T, String>;

#[derive(Clone, Copy, Default)]
pub(super) struct Flags {
    pub ignores_case: bool,
    pub is_unicode: bool,
    pub is_multiline: bool,
    pub is_dot_all: bool,
    pub is_extended: bool,
    pub is_ungreedy: bool,
    pub captures_only_names: bool,
}

impl Flags {
    pub fn set(&mut self, letter: char, is_on: bool) -> Parsed<()> {
        *match letter {
            'i' => &mut self.ignores_case,
            'm' => &mut self.is_multiline,
            's' => &mut self.is_dot_all,
            'x' => &mut self.is_extended,
            'U' => &mut self.is_ungreedy,
            'n' => &mut self.captures_only_names,
            other => return Err(format!("the flag {other} is not supported")),
        } = is_on;
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Parser<'a> {
    pub rest: &'a str,
    pub flags: Flags,
    /// Between `\Q` and `\E`.
    pub is_quoting: bool,
    /// Whether `\u` and `\U` are escapes.
    pub has_extensions: bool,
    /// See `Rejection::is_unsupported`.
    pub is_unsupported: bool,
    pub groups: Vec<Option<String>>,
    pub ranges: usize,
}

impl<'a> Parser<'a> {
    pub fn take(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    pub fn take_any<const N: usize>(&mut self, prefixes: [&'static str; N]) -> Option<&'static str> {
        prefixes.into_iter().find(|prefix| self.take(prefix))
    }

    pub fn character(&mut self) -> Option<char> {
        let first = self.rest.chars().next()?;
        self.rest = &self.rest[first.len_utf8()..];
        Some(first)
    }

    /// Takes at most `limit` ASCII characters.
    pub fn take_while(&mut self, limit: usize, accepts: impl Fn(&u8) -> bool) -> &'a str {
        let (taken, rest) = self.rest.split_at(self.rest.bytes().take(limit).take_while(accepts).count());
        self.rest = rest;
        taken
    }

    /// Takes the text before `end`, and `end` itself.
    pub fn until(&mut self, end: char) -> Parsed<&'a str> {
        let (taken, rest) = self.rest.split_once(end).ok_or_else(|| format!("missing closing {end}"))?;
        self.rest = rest;
        Ok(taken)
    }

    pub fn skip_quote_marks(&mut self) {
        loop {
            if self.take(r"\E") {
                self.is_quoting = false;
            } else if !self.is_quoting && self.take(r"\Q") {
                self.is_quoting = true;
            } else {
                return;
            }
        }
    }
}
