//! The text of a command: a place in it, and a reader that goes through it.

use sqlparser::tokenizer::Location;

use super::parameters::{Dollars, Parameters};
use crate::document::names::shown;
use crate::error::{Error, Result};

/// Where something stands in a text: line and column, both from 1 on; columns count characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    line: u64,
    column: u64,
}

impl Place {
    /// Where a text starts.
    pub const START: Place = Place { line: 1, column: 1 };

    /// What comes right after `text`.
    pub fn after(text: &str) -> Place {
        let line = text.rsplit('\n').next().unwrap_or_default();
        Place { line: 1 + text.matches('\n').count() as u64, column: 1 + line.chars().count() as u64 }
    }

    /// Where the SQL parser saw something; it knows no place for what it made itself.
    pub fn of(location: Location) -> Option<Place> {
        (location.line > 0).then_some(Place { line: location.line, column: location.column })
    }

    /// Reads what the SQL parser writes behind its messages: `3, Column: 5`.
    pub fn parse(text: &str) -> Option<Place> {
        let (line, column) = text.split_once(", Column: ")?;
        Some(Place { line: line.parse().ok()?, column: column.parse().ok()? })
    }

    /// `bad_request` that names the place.
    pub fn error(self, message: impl Into<String>) -> Error {
        self.named_in(Error::bad_request(message))
    }

    /// The same error with the place, unless it names one already.
    pub fn named_in(self, error: Error) -> Error {
        if error.detail("line").is_some() { error } else { error.with("line", self.line).with("column", self.column) }
    }
}

/// Goes through a text from its start to its end.
pub(super) struct Reader<'a> {
    text: &'a str,
    at: usize,
    parameters: Parameters<'a>,
    /// What `$` means where it is.
    pub dollars: Dollars,
}

impl<'a> Reader<'a> {
    pub fn new(text: &'a str, parameters: &'a [Vec<u8>]) -> Self {
        Reader { text, at: 0, parameters: Parameters::new(parameters), dollars: Dollars::Plain }
    }

    /// The value of a parameter, which comes next.
    pub fn parameter(&mut self) -> Result<&'a [u8]> {
        let place = self.place();
        let name = if self.take('?') { "?" } else { self.word() };
        let value = self.parameters.get(name).map_err(|message| place.error(message))?;
        match self.dollars.meant_in(value) {
            None => Ok(value),
            Some(meant) => Err(place.error(format!(
                "a parameter is a value, and {} would be more than that here: write it in the text",
                shown(&meant)
            ))),
        }
    }

    fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    /// Where it is now.
    pub fn place(&self) -> Place {
        Place::after(self.text.get(..self.at).unwrap_or_default())
    }

    /// Goes over white space and comments.
    pub fn skip_blank(&mut self) {
        loop {
            let rest = self.rest();
            let text = rest.trim_start();
            self.at += rest.len() - text.len();
            self.at += match text.get(..2) {
                Some("//" | "--") => text.find('\n').unwrap_or(text.len()),
                Some("/*") => text.get(2..).and_then(|inside| inside.find("*/")).map_or(text.len(), |end| end + 4),
                _ => return,
            };
        }
    }

    /// The next character, whatever it is.
    pub fn advance(&mut self) -> Option<char> {
        let next = self.rest().chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }

    /// The next character that is not blank, without going over it.
    pub fn peek(&mut self) -> Option<char> {
        self.skip_blank();
        self.rest().chars().next()
    }

    /// Goes over `wanted` where it comes next.
    pub fn take(&mut self, wanted: char) -> bool {
        let is_there = self.peek() == Some(wanted);
        if is_there {
            self.at += wanted.len_utf8();
        }
        is_there
    }

    pub fn expect(&mut self, wanted: char) -> Result<()> {
        if self.take(wanted) { Ok(()) } else { Err(self.unexpected(&format!("{wanted:?}"))) }
    }

    /// The characters from here on that are `wanted`.
    pub fn run(&mut self, wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let run = &rest[..rest.find(|c| !wanted(c)).unwrap_or(rest.len())];
        self.at += run.len();
        run
    }

    /// The next word: letters, digits, `_` and `$`; empty where there is none.
    pub fn word(&mut self) -> &'a str {
        self.skip_blank();
        self.run(|c| c.is_alphanumeric() || matches!(c, '_' | '$'))
    }

    /// Goes over this keyword, in whatever case it is written.
    pub fn keyword(&mut self, wanted: &str) -> Result<()> {
        let start = self.at;
        if self.word().eq_ignore_ascii_case(wanted) {
            return Ok(());
        }
        self.at = start;
        Err(self.unexpected(wanted))
    }

    /// The text between two quotes, with the escapes of JavaScript; the first quote comes next.
    pub fn quoted(&mut self) -> Result<String> {
        let start = self.place();
        let unfinished = || start.error("a text without its closing quote");
        let quote = self.advance().ok_or_else(unfinished)?;
        let mut text = String::new();
        loop {
            match self.advance().ok_or_else(unfinished)? {
                '\\' => self.escape(&mut text)?,
                c if c == quote => return Ok(text),
                c => text.push(c),
            }
        }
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
            // A line that goes on.
            Some('\n') => {}
            Some(c) if !c.is_alphanumeric() => text.push(c),
            _ => return Err(place.error("an unknown escape in a text")),
        }
        Ok(())
    }

    fn hex(&mut self, digits: usize) -> Option<u32> {
        let code = self.rest().get(..digits).filter(|code| code.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        self.at += digits;
        u32::from_str_radix(code, 16).ok()
    }

    /// `bad_request`: here stands something else than what is wanted.
    pub fn unexpected(&mut self, wanted: &str) -> Error {
        let found = match self.peek() {
            None => "the end".to_owned(),
            Some(c) if c.is_alphanumeric() => {
                let rest = self.rest();
                shown(rest.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default())
            }
            Some(c) => format!("{c:?}"),
        };
        self.place().error(format!("expected {wanted}, found {found}"))
    }

    /// Fails unless nothing more comes than a semicolon, and all parameters were asked for.
    pub fn end(&mut self) -> Result<()> {
        let has_ended = self.take(';');
        match self.peek() {
            None => self.parameters.finish().map_err(|message| self.place().error(message)),
            Some(_) if has_ended => {
                Err(self.place().error("one statement at a time: leave out what stands behind the semicolon"))
            }
            Some(_) => Err(self.unexpected("the end")),
        }
    }
}
