//! Statements and their words, and the result of scanning one.

/// A command as it was typed: its words.
pub type Statement = Vec<Word>;

/// One word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    /// What it means, quotes taken off.
    pub text: String,
    /// In a query, a line that could also be a command of its own. Such a query must not run.
    pub ambiguous_line: Option<String>,
    /// The line of the input in which its statement begins, from 1.
    pub line: u64,
    /// Where it begins in the input, bytes.
    pub(super) start: usize,
    /// Where it ends.
    pub(super) end: usize,
    /// How it was written.
    pub(super) kind: Kind,
}

/// How a word is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// As it is.
    Plain,
    /// In quotes.
    Quoted,
    /// In brackets.
    Json,
    /// As text of a query language.
    Text,
}

impl Word {
    pub(super) fn new(text: String, (start, end): (usize, usize), kind: Kind) -> Word {
        Word { text, ambiguous_line: None, line: 1, start, end, kind }
    }

    /// Whether it is a text of a query language.
    pub fn is_text(&self) -> bool {
        self.kind == Kind::Text
    }

    /// Where it begins and ends in the input, bytes.
    pub fn place(&self) -> (usize, usize) {
        (self.start, self.end)
    }

    /// How it is written.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Whether it is a document, or a text with values in it, and no argument.
    pub fn is_data(&self) -> bool {
        matches!(self.kind, Kind::Json | Kind::Text) || self.text.starts_with(['{', '['])
    }
}

/// Why the scan of a statement stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// The statement has ended, and the rest of the input starts at this offset.
    Ended(usize),
    /// The text has run out, possibly inside this quote, bracket or comment.
    Exhausted(Option<&'static str>),
}

/// The quote, bracket or comment marker that a text starts with.
pub fn opener(text: &str) -> &'static str {
    ["'", "\"", "`", "(", "[", "{"].into_iter().find(|opener| text.starts_with(opener)).unwrap_or("/*")
}
