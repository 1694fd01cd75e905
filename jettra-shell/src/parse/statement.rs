//! Statements and their words, and the result of scanning one.

/// The words of one command.
pub type Statement = Vec<Word>;

/// One word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    /// The word's value, without its quotes.
    pub text: String,
    /// In a query, a line that could also be a command of its own. Such a query must not run.
    pub ambiguous_line: Option<String>,
    /// The line of the input in which its statement begins, from 1.
    pub line: u64,
    /// The byte offset of the word's start in the input.
    pub(super) start: usize,
    /// The byte offset of the word's end in the input.
    pub(super) end: usize,
    pub(super) kind: Kind,
}

/// The syntactic form of a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Without quotes or brackets.
    Plain,
    /// In quotes.
    Quoted,
    /// In brackets.
    Json,
    /// An entire statement in a query language.
    Text,
}

impl Word {
    pub(super) fn new(text: String, (start, end): (usize, usize), kind: Kind) -> Word {
        Word { text, ambiguous_line: None, line: 1, start, end, kind }
    }

    /// Whether the word is a statement in a query language.
    pub fn is_text(&self) -> bool {
        self.kind == Kind::Text
    }

    /// The byte offsets of the word's start and end in the input.
    pub fn place(&self) -> (usize, usize) {
        (self.start, self.end)
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Whether the word is JSON or a query, as opposed to a simple argument.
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
