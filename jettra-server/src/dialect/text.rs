//! A reader for statement text, and positions in that text.
//!
//! The extent of comments, strings and regex literals comes from [`syntax`], which the shell uses too.

use std::cell::Cell;

use jettra_client::syntax::{self, Kind, Language};
use sqlparser::tokenizer::Location;

use super::parameters::{Dollars, Parameters};
use crate::document::ValueModel;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// A position in a text. Lines and columns start at 1, and columns count characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SourcePosition {
    line: u64,
    column: u64,
}

impl SourcePosition {
    /// Where a text starts.
    pub const START: SourcePosition = SourcePosition { line: 1, column: 1 };

    /// The position immediately after `text`.
    pub fn after(text: &str) -> SourcePosition {
        SourcePosition::START.advanced_by(text)
    }

    /// The place after `text`, if `text` starts here.
    fn advanced_by(self, text: &str) -> SourcePosition {
        text.chars().fold(self, |SourcePosition { line, column }, c| match c {
            '\n' => SourcePosition { line: line + 1, column: 1 },
            _ => SourcePosition { line, column: column + 1 },
        })
    }

    /// Converts a location of the SQL parser. Returns `None` for a token that the parser synthesized, which has line 0.
    pub fn of(location: Location) -> Option<SourcePosition> {
        (location.line > 0).then_some(SourcePosition { line: location.line, column: location.column })
    }

    /// Parses the position at the end of a message of the SQL parser, such as `3, Column: 5`.
    pub fn parse(text: &str) -> Option<SourcePosition> {
        let (line, column) = text.split_once(", Column: ")?;
        Some(SourcePosition { line: line.parse().ok()?, column: column.parse().ok()? })
    }

    /// A `bad_request` error at this position.
    pub fn error(self, message: impl Into<String>) -> Error {
        self.named_in(Error::bad_request(message))
    }

    /// Adds this position to an error, unless it already has one.
    pub fn named_in(self, error: Error) -> Error {
        if error.line().is_some() { error } else { error.with_line(self.line).with("column", self.column) }
    }
}

/// SQL with a space in place of each character of its comments, so that all tokens keep their line and column.
///
/// # Errors
/// `bad_request` for a comment that is not closed, or that could be an operator.
pub(super) fn without_comments(sql: &str) -> Result<String> {
    let mut plain = String::with_capacity(sql.len());
    for token in syntax::tokens(sql, Language::Sql) {
        let error = |message| Err(SourcePosition::after(&plain).error(message));
        match token.kind {
            Kind::MisplacedComment => {
                return error("in SQL, // and # start a comment only at the start of a line: use --");
            }
            Kind::Comment if !token.is_closed => return error("a comment without its closing */"),
            Kind::Comment | Kind::Space => plain.extend(token.text.chars().map(|c| if c == '\n' { c } else { ' ' })),
            _ => plain.push_str(token.text),
        }
    }
    Ok(plain)
}

/// A cursor over the text of a JQL or shell statement.
pub(super) struct Reader<'a> {
    text: &'a str,
    at: usize,
    /// The last offset whose place was computed, so that the text is counted only once.
    counted: Cell<(usize, SourcePosition)>,
    parameters: Parameters<'a>,
    /// The meaning of `$` at the current position.
    pub dollars: Dollars,
    /// Whether `$$NOW` becomes the time of the statement.
    pub binds_now: bool,
    /// Whether the value is the options of a method, whose `let` has expressions.
    pub is_in_options: bool,
    /// Whether arithmetic is allowed. In a file of data, `555-1234` is a mistake.
    pub computes: bool,
    pub model: ValueModel,
    pub conversions: Conversions,
}

impl<'a> Reader<'a> {
    pub fn new(text: &'a str, parameters: &'a [Vec<u8>], model: ValueModel) -> Self {
        let counted = Cell::new((0, SourcePosition::START));
        Reader {
            text,
            at: 0,
            counted,
            parameters: Parameters::new(parameters),
            binds_now: true,
            is_in_options: false,
            computes: true,
            dollars: Dollars::Plain,
            model,
            conversions: Conversions::default(),
        }
    }

    /// Consumes a placeholder and returns its value.
    pub fn parameter(&mut self) -> Result<&'a [u8]> {
        let place = self.place();
        let name = if self.take('?') { "?" } else { self.word() };
        let value = self.parameters.get(name).map_err(|message| place.error(message))?;
        match self.dollars.find_injection(self.model.value(value)) {
            None => Ok(value),
            Some(meant) => Err(place.error(format!(
                "a parameter is a value, but {} would be an operator or a path here: write it in the statement",
                quote_truncated(&meant)
            ))),
        }
    }

    /// The text that has not been read yet.
    pub fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    /// The current position.
    pub fn place(&self) -> SourcePosition {
        let (from, known) =
            Some(self.counted.get()).filter(|(from, _)| *from <= self.at).unwrap_or((0, SourcePosition::START));
        let place = known.advanced_by(self.text.get(from..self.at).unwrap_or_default());
        self.counted.set((self.at, place));
        place
    }

    /// Skips whitespace and comments.
    pub fn skip_blank(&mut self) {
        self.at += syntax::blank_len(self.rest());
    }

    /// Consumes the next character, even if it is whitespace.
    pub fn advance(&mut self) -> Option<char> {
        let next = self.rest().chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }

    /// Skips whitespace and comments, and returns the next character without consuming it.
    pub fn peek(&mut self) -> Option<char> {
        self.skip_blank();
        self.rest().chars().next()
    }

    /// Consumes `wanted` if it comes next, and returns whether it did.
    pub fn take(&mut self, wanted: char) -> bool {
        let is_there = self.peek() == Some(wanted);
        if is_there {
            self.at += wanted.len_utf8();
        }
        is_there
    }

    /// Skips `.method(` if it comes next.
    pub fn take_call(&mut self, method: &str) -> bool {
        let start = self.at;
        let is_there = self.take('.') && self.word() == method && self.take('(');
        if !is_there {
            self.at = start;
        }
        is_there
    }

    pub fn expect(&mut self, wanted: char) -> Result<()> {
        if self.take(wanted) { Ok(()) } else { Err(self.unexpected(&format!("{wanted:?}"))) }
    }

    /// Consumes the longest run of characters that satisfy `wanted`.
    pub fn run(&mut self, wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let run = &rest[..rest.find(|c| !wanted(c)).unwrap_or(rest.len())];
        self.at += run.len();
        run
    }

    /// Consumes the next word of letters, digits, `_` and `$`. The result is empty if no word follows.
    pub fn word(&mut self) -> &'a str {
        self.skip_blank();
        let word = &self.rest()[..syntax::word_len(self.rest())];
        self.at += word.len();
        word
    }

    /// An unquoted collection name of JQL, which `keyword` follows. A name may contain `--`, so that starts a comment only if
    /// the keyword comes after the comment.
    pub fn name_before(&mut self, keyword: &str) -> &'a str {
        let (start, rest) = (self.at, self.rest());
        let name = self.run(|c| !c.is_whitespace() && !"([{;\"'`".contains(c));
        let Some((length, _)) = name.char_indices().find(|(at, _)| syntax::starts_comment(&name[*at..])) else {
            return name;
        };
        let next = &rest[length + syntax::blank_len(&rest[length..])..];
        if !next[..syntax::word_len(next)].eq_ignore_ascii_case(keyword) {
            return name;
        }
        self.at = start + length;
        &name[..length]
    }

    /// The pattern of a regex literal, whose opening slash comes next. The flags are left unread.
    pub fn regex(&mut self) -> Result<String> {
        let rest = self.rest();
        let length = syntax::regex_len(rest);
        let length = length.ok_or_else(|| self.place().error("a regular expression without its closing slash"))?;
        self.at += length;
        let mut pattern = String::new();
        let mut characters = rest.get(1..length - 1).unwrap_or_default().chars();
        while let Some(c) = characters.next() {
            match (c == '\\').then(|| characters.next()).flatten() {
                Some('/') => pattern.push('/'),
                escaped => pattern.extend([c].into_iter().chain(escaped)),
            }
        }
        Ok(pattern)
    }

    /// Consumes a keyword, ignoring case. If it fails, the next word is left unread.
    pub fn keyword(&mut self, wanted: &str) -> Result<()> {
        let start = self.at;
        if self.word().eq_ignore_ascii_case(wanted) {
            return Ok(());
        }
        self.at = start;
        Err(self.unexpected(wanted))
    }

    /// Consumes a quoted string and decodes its JavaScript escapes. The reader must be at the opening quote.
    pub fn quoted(&mut self) -> Result<String> {
        let length = syntax::quoted_len(self.rest(), Language::JavaScript);
        let end = self.at + length.ok_or_else(|| self.place().error("a string without its closing quote"))?;
        self.advance();
        let mut text = String::new();
        while let Some(c) = self.advance().filter(|_| self.at < end) {
            match c {
                '\\' => self.escape(&mut text)?,
                c => text.push(c),
            }
        }
        Ok(text)
    }

    fn escape(&mut self, text: &mut String) -> Result<()> {
        let place = self.place();
        match self.advance() {
            Some('n') => text.push('\n'),
            Some('t') => text.push('\t'),
            Some('r') => text.push('\r'),
            Some('b') => text.push('\u{8}'),
            Some('f') => text.push('\u{c}'),
            Some('u') => {
                let wrong = || place.error("\\u takes four hex digits, and half a pair takes the other half");
                let first = self.hex(4).ok_or_else(wrong)?;
                let scalar = match first {
                    0xD800..0xDC00 if self.rest().starts_with("\\u") => {
                        self.at += 2;
                        let second = self.hex(4).filter(|unit| (0xDC00..0xE000).contains(unit)).ok_or_else(wrong)?;
                        0x10000 + ((first - 0xD800) << 10) + (second - 0xDC00)
                    }
                    other => other,
                };
                text.push(char::from_u32(scalar).ok_or_else(wrong)?);
            }
            Some('x') => {
                let code = self.hex(2).and_then(char::from_u32);
                text.push(code.ok_or_else(|| place.error("\\x takes two hex digits"))?);
            }
            // A backslash before a line break continues the line.
            Some('\n') => {}
            Some('\r') => self.at += usize::from(self.rest().starts_with('\n')),
            Some(c) if !c.is_alphanumeric() => text.push(c),
            _ => return Err(place.error("an unknown escape in a string")),
        }
        Ok(())
    }

    fn hex(&mut self, digits: usize) -> Option<u32> {
        let code = self.rest().get(..digits).filter(|code| code.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        self.at += digits;
        u32::from_str_radix(code, 16).ok()
    }

    /// A `bad_request` error that names the expected input and the input that was found instead.
    pub fn unexpected(&mut self, wanted: &str) -> Error {
        let found = match self.peek() {
            None => "the end".to_owned(),
            Some(c) if c.is_alphanumeric() => {
                let rest = self.rest();
                quote_truncated(rest.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default())
            }
            Some(c) => format!("{c:?}"),
        };
        self.place().error(format!("expected {wanted}, found {found}"))
    }

    /// Checks that at most a semicolon remains, and that every parameter was used.
    pub fn end(&mut self) -> Result<()> {
        let has_ended = self.take(';');
        match self.peek() {
            None => self.parameters.finish().map_err(|message| self.place().error(message)),
            Some(_) if has_ended => {
                Err(self.place().error("one statement at a time: remove the text after the semicolon"))
            }
            Some(_) if syntax::is_script(self.rest()) => {
                Err(self.place().error("expected the end, found JavaScript, which is not supported"))
            }
            Some(_) => Err(self.unexpected("the end")),
        }
    }
}

/// Where ObjectIds, UUIDs and dates have occurred in the text that was read so far. A `json` database stores them
/// as strings.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Conversions {
    /// Whether the reader is in a filter or in options, rather than in data to store.
    pub is_in_filter: bool,
    /// An upsert stores the values of its filter.
    pub has_upsert: bool,
    occur_in_data: bool,
    occur_in_filter: bool,
}

impl Conversions {
    /// Records a typed value at the current position.
    pub fn record(&mut self) {
        self.occur_in_filter |= self.is_in_filter;
        self.occur_in_data |= !self.is_in_filter;
    }

    /// Whether writing the text stores a typed value.
    pub fn are_in_data(self) -> bool {
        self.occur_in_data || (self.occur_in_filter && self.has_upsert)
    }
}
