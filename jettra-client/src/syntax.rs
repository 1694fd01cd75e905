//! The lexer that the server and the shell share, so that they agree on strings, comments and regex literals.
//!
//! | | SQL and JQL | mongosh, and JSON in JQL or in a shell command |
//! |---|---|---|
//! | strings | `'…'`, `"…"`, `` `…` ``; a doubled quote stands for itself | the same quotes, with `\` escapes |
//! | comments | `--`, `/* */`; `//` and `#` only at the start of a line | all four, anywhere |
//! | regex literals | none | `/…/flags` where a value is expected |
//!
//! A line ends at LF or CR. This module is not part of the client's stable API.

/// The rules by which a text is lexed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Language {
    /// SQL and JQL. The JSON after JQL's `DOC` or `PIPELINE` is lexed as JavaScript.
    Sql,
    /// mongosh, and relaxed JSON.
    JavaScript,
}

impl Language {
    /// The language of a statement, judged by its first word.
    pub fn of(statement: &str) -> Language {
        let rest = &statement[blank_len(statement)..];
        let word = &rest[..word_len(rest)];
        if word.eq_ignore_ascii_case("db") || word == "rs" { Language::JavaScript } else { Language::Sql }
    }
}

/// The class of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Whitespace, including line ends and byte order marks.
    Space,
    /// A comment. A line comment does not include its line end.
    Comment,
    /// `//` or `#` in the middle of a line of SQL, with the rest of that line. Other databases read these as operators, so
    /// the statement is rejected; nothing inside the token ends a statement.
    MisplacedComment,
    /// Letters, digits, `_` and `$`.
    Word,
    /// A string or a quoted name, with its quotes.
    Quoted,
    /// A regex literal, with its slashes and flags.
    Regex,
    /// Any other character.
    Symbol,
}

/// A piece of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token<'a> {
    /// Its class.
    pub kind: Kind,
    /// Its source text.
    pub text: &'a str,
    /// Its offset in bytes.
    pub start: usize,
    /// False for a string or block comment that the text ends in.
    pub is_closed: bool,
}

impl Token<'_> {
    /// The offset of the byte after the token.
    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }

    /// Whether the token is whitespace or a comment.
    pub fn is_blank(&self) -> bool {
        matches!(self.kind, Kind::Space | Kind::Comment | Kind::MisplacedComment)
    }

    /// Whether the token is this word or symbol, in any case.
    pub fn is(&self, text: &str) -> bool {
        self.text.eq_ignore_ascii_case(text)
    }
}

/// A position in a text. It does not borrow the text, so lexing can resume after whole lines have been appended.
#[derive(Debug, Clone, Copy)]
pub struct Lexer {
    language: Language,
    at: usize,
    /// Whether only blanks precede the position in its line or statement.
    is_line_start: bool,
    /// Whether the last token that is not blank introduces a JSON value.
    expects_value: bool,
}

impl Lexer {
    /// A lexer at the byte offset `at`.
    pub fn new(language: Language, at: usize) -> Lexer {
        Lexer { language, at, is_line_start: true, expects_value: false }
    }

    /// The next token of `text`, or `None` at its end.
    pub fn next<'a>(&mut self, text: &'a str) -> Option<Token<'a>> {
        let rest = text.get(self.at..)?;
        let (kind, length) = self.measure(rest, rest.chars().next()?);
        let text = &rest[..length.unwrap_or(rest.len())];
        let token = Token { kind, text, start: self.at, is_closed: length.is_some() };
        self.at = token.end();
        if token.is_blank() {
            self.is_line_start |= text.contains(is_line_end);
            return Some(token);
        }
        if self.expects_value && matches!(text, "{" | "[") {
            self.language = Language::JavaScript;
        }
        self.is_line_start = text == ";";
        self.expects_value = match self.language {
            Language::Sql => token.is("doc") || token.is("pipeline"),
            Language::JavaScript => matches!(text, ":" | "," | "(" | "["),
        };
        Some(token)
    }

    /// The class and length of the token that `rest` starts with; no length if it is not closed.
    fn measure(&self, rest: &str, first: char) -> (Kind, Option<usize>) {
        let is_sql = self.language == Language::Sql;
        match first {
            _ if is_space(first) => (Kind::Space, Some(rest.len() - rest.trim_start_matches(is_space).len())),
            _ if starts_comment(rest) => {
                let is_misplaced = is_sql && !self.is_line_start && (first == '#' || rest.starts_with("//"));
                (if is_misplaced { Kind::MisplacedComment } else { Kind::Comment }, comment_len(rest))
            }
            '\'' | '"' | '`' => (Kind::Quoted, quoted_len(rest, self.language)),
            '/' if !is_sql && self.expects_value => {
                // An unclosed literal ends with its line, and the parser rejects it.
                let length = regex_len(rest).map(|length| length + word_len(&rest[length..]));
                (Kind::Regex, Some(length.unwrap_or_else(|| line_len(rest))))
            }
            _ => match word_len(rest) {
                0 => (Kind::Symbol, Some(first.len_utf8())),
                length => (Kind::Word, Some(length)),
            },
        }
    }
}

/// All tokens of a text, blanks included.
pub fn tokens(text: &str, language: Language) -> impl Iterator<Item = Token<'_>> {
    let mut lexer = Lexer::new(language, 0);
    std::iter::from_fn(move || lexer.next(text))
}

/// Whether a text starts like JavaScript that is not a call on `db`: with a keyword, a function of mongosh or an assignment.
pub fn is_script(text: &str) -> bool {
    const WORDS: [&str; 14] = [
        "const",
        "let",
        "var",
        "function",
        "for",
        "while",
        "if",
        "try",
        "await",
        "async",
        "print",
        "printjson",
        "load",
        "console",
    ];
    let text = &text[blank_len(text)..];
    let (word, rest) = text.split_at(word_len(text));
    WORDS.contains(&word) || (!word.is_empty() && rest.trim_start().starts_with('='))
}

/// Whether mongosh text may contain a password. The text need not be valid.
pub fn has_password(text: &str) -> bool {
    const WORDS: [&str; 4] = ["pwd", "createUser", "updateUser", "changeUserPassword"];
    let is_marker = |word: &str| WORDS.iter().any(|marker| word.eq_ignore_ascii_case(marker));
    let is_call = |rest: &str| rest.trim_start().starts_with('(');
    text.split(|c: char| !c.is_alphanumeric()).any(is_marker) || text.split("auth").skip(1).any(is_call)
}

/// Whether a character ends a line.
pub fn is_line_end(c: char) -> bool {
    matches!(c, '\n' | '\r')
}

/// Whether a character is whitespace. A byte order mark counts, since concatenated files have one in the middle.
pub fn is_space(c: char) -> bool {
    c.is_whitespace() || c == '\u{feff}'
}

/// Whether a text starts with any of the four comment markers.
pub fn starts_comment(text: &str) -> bool {
    matches!(text.as_bytes(), [b'#', ..] | [b'-', b'-', ..] | [b'/', b'/' | b'*', ..])
}

/// The length of the first line, without its line end.
pub fn line_len(text: &str) -> usize {
    text.find(is_line_end).unwrap_or(text.len())
}

/// The length of the word that a text starts with, or 0.
pub fn word_len(text: &str) -> usize {
    text.find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '$'))).unwrap_or(text.len())
}

/// The length of the comment that a text starts with; `None` for a block comment that is not closed.
pub fn comment_len(text: &str) -> Option<usize> {
    match text.strip_prefix("/*") {
        Some(inside) => inside.find("*/").map(|end| end + "/**/".len()),
        None => Some(line_len(text)),
    }
}

/// The length of the whitespace and comments that a text starts with.
pub fn blank_len(text: &str) -> usize {
    let mut rest = text.trim_start_matches(is_space);
    while starts_comment(rest) {
        rest = rest[comment_len(rest).unwrap_or(rest.len())..].trim_start_matches(is_space);
    }
    text.len() - rest.len()
}

/// The length of the string that a text starts with, quotes included; `None` if it is not closed.
pub fn quoted_len(text: &str, language: Language) -> Option<usize> {
    let bytes = text.as_bytes();
    let quote = *bytes.first()?;
    let mut at = 1;
    loop {
        at += match (*bytes.get(at)?, language) {
            (b'\\', Language::JavaScript) => 2,
            (byte, Language::Sql) if byte == quote && bytes.get(at + 1) == Some(&quote) => 2,
            (byte, _) if byte == quote => return Some(at + 1),
            _ => 1,
        };
    }
}

/// The length of the regex literal that a text starts with, up to its closing slash; `None` if its line ends first.
pub fn regex_len(text: &str) -> Option<usize> {
    let (mut at, mut is_in_class) = (1, false);
    loop {
        match *text.as_bytes().get(at)? {
            b'\n' => return None,
            b'/' if !is_in_class => return Some(at + 1),
            b'\\' => at += 1,
            b'[' => is_in_class = true,
            b']' => is_in_class = false,
            _ => {}
        }
        at += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tokens of one kind in a statement.
    fn of_kind(text: &str, kind: Kind) -> Vec<&str> {
        let all: Vec<Token<'_>> = tokens(text, Language::of(text)).collect();
        assert_eq!(all.iter().map(|token| token.text).collect::<String>(), text);
        all.iter().filter(|token| token.kind == kind).map(|token| token.text).collect()
    }

    #[test]
    fn a_backslash_escapes_only_in_javascript() {
        assert_eq!(of_kind(r#"SELECT 'a\', "b\", 'it''s'"#, Kind::Quoted), [r"'a\'", r#""b\""#, "'it''s'"]);
        assert_eq!(of_kind(r"db.c.find({a: 'a\'; \é'})", Kind::Quoted), [r"'a\'; \é'"]);
        assert_eq!(of_kind(r"INSERT INTO c DOC {a: 'it\'s'}", Kind::Quoted), [r"'it\'s'"]);
    }

    #[test]
    fn comments_hide_quotes_and_semicolons() {
        let sql = "SELECT /* don't; */ a -- it's; so\r// b'\n # c;\nFROM c // d; 'e";
        assert_eq!(of_kind(sql, Kind::Comment), ["/* don't; */", "-- it's; so", "// b'", "# c;"]);
        assert_eq!(of_kind(sql, Kind::MisplacedComment), ["// d; 'e"]);
        assert_eq!(of_kind("/**/ db.c.find('//') // a; b", Kind::Comment), ["/**/", "// a; b"]);
        assert!(!tokens("/*/", Language::Sql).next().unwrap().is_closed);
    }

    #[test]
    fn a_slash_starts_a_regex_only_in_place_of_a_value() {
        assert_eq!(of_kind(r"db.c.find({a: /[/'(]\/;/i, b: [/--/]})", Kind::Regex), [r"/[/'(]\/;/i", "/--/"]);
        assert_eq!(of_kind("AGGREGATE IN c PIPELINE [{$match: {a: /'/}}]", Kind::Regex), ["/'/"]);
        assert!(of_kind("SELECT a / 2, b / 3 FROM c", Kind::Regex).is_empty());
    }
}
