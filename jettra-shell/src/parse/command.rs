//! Splits a shell command into words.

use jettra_client::syntax::{self, Language, Lexer};

use super::statement::{Kind, Statement, Stop, Word, opener};
use crate::commands::{self, TABLE};

/// Finds the words of a command, in a text that grows by whole lines.
#[derive(Debug, Default)]
pub(super) struct CommandScan {
    words: Statement,
    /// The offset after the last whole word or comment.
    at: usize,
    json: Option<JsonScan>,
}

/// A word whose brackets are still open.
#[derive(Debug)]
struct JsonScan {
    lexer: Lexer,
    brackets: Vec<&'static str>,
    /// The word so far, with spaces in place of comments.
    text: String,
}

impl CommandScan {
    /// Continues the scan. `text` starts with the command.
    pub fn advance(&mut self, text: &str) -> Stop {
        loop {
            if let Some(json) = &mut self.json {
                match json.advance(text) {
                    Stop::Ended(end) => {
                        let word = std::mem::take(&mut json.text);
                        self.json = None;
                        self.push(word, end, Kind::Json);
                    }
                    exhausted => return exhausted,
                }
            }
            let rest = text[self.at..].trim_start_matches(|c| syntax::is_space(c) && !syntax::is_line_end(c));
            self.at = text.len() - rest.len();
            match rest.chars().next() {
                None => return Stop::Exhausted(None),
                Some(';' | '\n' | '\r') => return Stop::Ended(self.at + 1),
                Some('\'' | '"') => match quoted(rest) {
                    Some((word, length)) => self.push(word, self.at + length, Kind::Quoted),
                    None => return Stop::Exhausted(Some(opener(rest))),
                },
                Some(_) if self.is_comment(rest) => match syntax::comment_len(rest) {
                    Some(length) => self.at += length,
                    None => return Stop::Exhausted(Some(opener(rest))),
                },
                Some(_) => self.take_unquoted(rest),
            }
        }
    }

    /// The words, including a string or JSON that `text` ends in.
    pub fn finish(mut self, text: &str) -> Statement {
        let rest = &text[self.at..];
        if self.json.is_some() {
            self.push(rest.to_owned(), text.len(), Kind::Json);
        } else if rest.starts_with(['\'', '"']) {
            let closed = quoted(&format!("{rest}{}", &rest[..1]));
            self.push(closed.map_or_else(|| rest[1..].to_owned(), |(word, _)| word), text.len(), Kind::Quoted);
        }
        self.words
    }

    /// Whether the scan has stopped inside JSON.
    pub fn is_in_json(&self) -> bool {
        self.json.is_some()
    }

    fn push(&mut self, text: String, end: usize, kind: Kind) {
        self.words.push(Word::new(text, (self.at, end), kind));
        self.at = end;
    }

    fn take_unquoted(&mut self, rest: &str) {
        // An unknown command is probably mistyped SQL or JavaScript. Its brackets and strings must not be run as commands.
        let is_foreign = self.is_unknown(&rest[..syntax::word_len(rest)]);
        let mut previous = None;
        let call = commands::constructor_len(rest).filter(|_| !is_foreign).unwrap_or(0);
        for (at, c) in rest.char_indices().skip_while(|(at, _)| *at < call).chain([(rest.len(), ';')]) {
            // `filter={…}` is one word.
            if (matches!(c, '{' | '[') && matches!(previous, None | Some('='))) || (is_foreign && "([{".contains(c)) {
                let lexer = Lexer::new(Language::JavaScript, self.at + at);
                self.json = Some(JsonScan { lexer, brackets: Vec::new(), text: rest[..at].to_owned() });
                return;
            }
            let starts_string =
                is_foreign && matches!(c, '\'' | '"') && matches!(previous, Some('=' | ',' | '<' | '>'));
            if syntax::is_space(c) || c == ';' || starts_string {
                return self.push(rest[..at].to_owned(), self.at + at, Kind::Plain);
            }
            previous = Some(c);
        }
    }

    /// Whether no command starts with the statement's first word, which is `next` if there is none yet.
    fn is_unknown(&self, next: &str) -> bool {
        let first = self.words.first().map_or(next, |word| &word.text);
        let mut names = TABLE.iter().flat_map(|command| command.names());
        !names.any(|name| name.split(' ').next().is_some_and(|word| word.eq_ignore_ascii_case(first)))
    }

    /// Whether a comment starts here. Ids, paths, passwords and flags may start with a comment marker too, so it counts only where
    /// it cannot be an argument.
    fn is_comment(&self, rest: &str) -> bool {
        if !syntax::starts_comment(rest) {
            return false;
        }
        let words: Vec<&str> = self.words.iter().map(|word| word.text.as_str()).collect();
        let Some((command, arguments)) = commands::find(&words) else { return true };
        let marker = if rest.starts_with('#') { "#" } else { &rest[..2] };
        let is_separate = rest[marker.len()..].starts_with(char::is_whitespace) || rest == marker;
        let is_complete = arguments.len() >= command.required_arguments();
        match marker {
            _ if command.name == "login" && arguments.len() < 2 => false,
            "/*" => is_complete || (is_separate && rest[..syntax::line_len(rest)].contains("*/")),
            // `connect //host` lacks its scheme.
            "//" => is_complete && (is_separate || command.name != "connect"),
            // Its options cannot begin with `#`.
            "#" if matches!(
                command.name,
                "create db" | "watch" | "show users" | "change password" | "verify backup"
            ) =>
            {
                is_complete
            }
            "#" => is_complete && (is_separate || !command.takes_optional_arguments()),
            _ => is_complete && is_separate,
        }
    }
}

impl JsonScan {
    fn advance(&mut self, text: &str) -> Stop {
        loop {
            let mut lexer = self.lexer;
            let Some(token) = lexer.next(text) else { return Stop::Exhausted(self.brackets.last().copied()) };
            if !token.is_closed {
                return Stop::Exhausted(Some(opener(token.text)));
            }
            self.lexer = lexer;
            self.text.push_str(if token.kind == syntax::Kind::Comment { " " } else { token.text });
            match token.text {
                "{" | "[" | "(" => self.brackets.push(opener(token.text)),
                "}" | "]" | ")" => drop(self.brackets.pop()),
                _ => {}
            }
            if self.brackets.is_empty() {
                return Stop::Ended(token.end());
            }
        }
    }
}

/// The value and the length of the quoted word that a text starts with; `None` if it is not closed.
fn quoted(text: &str) -> Option<(String, usize)> {
    if let Some(rest) = text.strip_prefix('\'') {
        return rest.split_once('\'').map(|(value, _)| (value.to_owned(), value.len() + 2));
    }
    let length = syntax::quoted_len(text, Language::JavaScript)?;
    let mut value = String::new();
    let mut characters = text[1..length - 1].chars().peekable();
    while let Some(c) = characters.next() {
        value.push(characters.next_if(|next| c == '\\' && matches!(next, '"' | '\\')).unwrap_or(c));
    }
    Some((value, length))
}
