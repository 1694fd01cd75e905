//! Lines → statements → words.
//!
//! Statements end at `;` or at the end of a line, outside of quotes and JSON. A word that begins
//! with `{` or `[` is JSON and goes on to the bracket that closes it, blanks, `;` and line ends
//! included. A word in `'…'` is taken as it is; in `"…"`, `\"` and `\\` stand for `"` and `\`. A
//! statement that begins with `#` or `--` is a comment.
//!
//! A text of a query language, such as `SELECT …`, is the one word of the command `sql`: see `language`.

use crate::language::{self, Scan, Step};

/// A command as it was typed: its words.
pub type Statement = Vec<Word>;

/// One word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    /// What it means, quotes taken off.
    pub text: String,
    /// Where it begins in the input, bytes.
    start: usize,
    /// Where it ends.
    end: usize,
    /// How it was written.
    kind: Kind,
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

/// An input taken apart.
#[derive(Debug, Default)]
pub struct Input {
    /// The statements that have words, in order.
    pub statements: Vec<Statement>,
    /// What is still open at the end: a quote, or a bracket.
    pub open: Option<char>,
    /// Whether the end of the input belongs to the last statement.
    unfinished: bool,
    /// The JSON or the text in which the input ends.
    inside: Option<Inside>,
}

/// The JSON, or the text of a query language, in which an input ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inside {
    /// The words of its statement before it.
    pub before: Vec<String>,
    /// What there is of it.
    pub text: String,
}

/// The end of an input, where completion happens.
#[derive(Debug, PartialEq, Eq)]
pub struct Tail {
    /// The words before the one under the cursor.
    pub before: Vec<String>,
    /// The beginning of the word under the cursor.
    pub word: String,
    /// Where that word begins, bytes.
    pub start: usize,
}

/// Takes an input apart.
pub fn read(input: &str) -> Input {
    let mut reader = Reader::default();
    reader.push(input);
    reader.end()
}

/// The statements of an input as it looks: with what is still open at its end.
pub fn shown(input: &str) -> Vec<Statement> {
    let mut reader = Reader::default();
    reader.push(input);
    let kind = match reader.place {
        Place::Quoted { .. } => Kind::Quoted,
        Place::Json { .. } => Kind::Json,
        _ => Kind::Text,
    };
    let start = reader.start;
    let Input { mut statements, open, unfinished, .. } = reader.end();
    if open.is_some() {
        let open = Word { text: String::new(), start, end: input.len(), kind };
        match statements.last_mut().filter(|_| unfinished) {
            Some(statement) => statement.push(open),
            None => statements.push(vec![open]),
        }
    }
    statements
}

/// The JSON, or the text of a query language, in which an input ends, if it does.
pub fn inside(input: &str) -> Option<Inside> {
    read(input).inside
}

/// The end of an input, or nothing where completion makes no sense: inside of quotes or JSON.
pub fn tail(input: &str) -> Option<Tail> {
    let mut read = read(input);
    if read.open.is_some() || read.inside.is_some() {
        return None;
    }
    let mut words = if read.unfinished { read.statements.pop().unwrap_or_default() } else { Vec::new() };
    let under_cursor = words.pop_if(|word| word.end == input.len());
    let before = words.into_iter().map(|word| word.text).collect();
    match under_cursor {
        Some(word) if word.kind != Kind::Plain => None,
        Some(word) => Some(Tail { before, word: word.text, start: word.start }),
        None => Some(Tail { before, word: String::new(), start: input.len() }),
    }
}

/// Takes an input apart piece by piece, looking at each character once: what was open at the end of a piece
/// goes on in the next.
#[derive(Debug, Default)]
pub struct Reader {
    /// The statements that are whole.
    whole: Vec<Statement>,
    /// The words of the statement under way.
    statement: Statement,
    /// The word under way.
    word: String,
    /// Where that began in the input, bytes.
    start: usize,
    /// How much was read, bytes.
    at: usize,
    place: Place,
    /// What was typed of the statement under way, as long as it may turn out to be a text.
    typed: Option<String>,
}

/// What the next character belongs to.
#[derive(Debug, Default)]
enum Place {
    #[default]
    Between,
    Comment,
    Plain,
    Quoted {
        quote: char,
        /// Whether the last character was a `\` that may stand for the next one.
        escaped: bool,
    },
    Json {
        /// The brackets to close, the innermost last.
        open: Vec<char>,
        /// The quote of the string under way. People write `'`, too.
        string: Option<char>,
        /// Whether the last character was a `\` in a string.
        escaped: bool,
    },
    Text(Scan),
}

impl Reader {
    /// Reads on.
    pub fn push(&mut self, piece: &str) {
        for c in piece.chars() {
            self.take(c);
            self.at += c.len_utf8();
        }
    }

    /// The statements that have become whole since this was last asked.
    pub fn whole(&mut self) -> Vec<Statement> {
        std::mem::take(&mut self.whole)
    }

    /// How long the word under way is, bytes.
    pub fn pending(&self) -> usize {
        self.word.len()
    }

    /// What the input comes to if it ends here.
    pub fn end(mut self) -> Input {
        let inside = self.inside();
        let open = match &mut self.place {
            Place::Between | Place::Comment => None,
            Place::Plain => {
                self.end_word_at(self.at, Kind::Plain);
                None
            }
            Place::Quoted { quote, .. } => Some(*quote),
            Place::Json { string: Some(quote), .. } => Some(*quote),
            Place::Json { open, .. } => open.last().copied(),
            Place::Text(scan) => match scan.open() {
                None => {
                    scan.end_comment();
                    match scan.rest() {
                        Some(ago) => self.end_text(ago, ago),
                        // Also tells whether its last line goes on with it.
                        None => self.take(';'),
                    }
                    None
                }
                open => open,
            },
        };
        let unfinished = !self.statement.is_empty();
        self.end_statement();
        Input { statements: self.whole, open, unfinished, inside }
    }

    fn inside(&self) -> Option<Inside> {
        let inside = matches!(self.place, Place::Json { .. } | Place::Text(_));
        let before = || self.statement.iter().map(|word| word.text.clone()).collect();
        inside.then(|| Inside { before: before(), text: self.word.clone() })
    }

    fn take(&mut self, c: char) {
        if let Some(typed) = &mut self.typed {
            typed.push(c);
        }
        let begins_mongo = self.word == "db" && matches!(c, '.' | '[') && self.leading() == self.statement.len();
        match &mut self.place {
            Place::Between => self.begin(c),
            Place::Comment if c == '\n' => self.place = Place::Between,
            Place::Comment => {}
            Place::Plain if c.is_whitespace() || c == ';' => {
                self.end_word_at(self.at, Kind::Plain);
                self.begin(c);
            }
            Place::Plain if self.word == "-" && c == '-' && self.statement.is_empty() => {
                self.word.clear();
                self.place = Place::Comment;
            }
            // `filter={…}` is one word.
            Place::Plain if matches!(c, '{' | '[') && self.word.ends_with('=') => {
                self.place = Place::Json { open: Vec::new(), string: None, escaped: false };
                self.take_json(c);
            }
            Place::Plain if begins_mongo => self.begin_text(),
            Place::Plain => self.word.push(c),
            Place::Quoted { escaped, .. } if *escaped => {
                *escaped = false;
                if !matches!(c, '"' | '\\') {
                    self.word.push('\\');
                }
                self.word.push(c);
            }
            Place::Quoted { quote: '"', escaped } if c == '\\' => *escaped = true,
            Place::Quoted { quote, .. } if c == *quote => self.end_word_with(c, Kind::Quoted),
            Place::Quoted { .. } => self.word.push(c),
            Place::Json { .. } => self.take_json(c),
            Place::Text(scan) => match scan.take(c) {
                Step::On => self.word.push(c),
                Step::End => self.end_text(0, 0),
                Step::Ended { ago, comments } => {
                    self.end_text(ago, comments);
                    self.take(c);
                }
            },
        }
    }

    /// How many words stand before what may be a text: `explain` or `sql`, if it is there.
    fn leading(&self) -> usize {
        let first = self.statement.first().map(|word| word.text.to_lowercase());
        usize::from(matches!(first.as_deref(), Some("explain" | "sql")))
    }

    /// Whether the statement under way is a text, now that its next word begins with this character.
    fn is_text(&mut self, next: char) -> bool {
        let leading = self.leading();
        if self.statement.len() == leading {
            self.typed = Some(next.to_string());
            return self.statement.first().is_some_and(|word| word.text.eq_ignore_ascii_case("sql"));
        }
        let words: Vec<&str> = self.statement[leading..].iter().map(|word| word.text.as_str()).collect();
        let told = if self.typed.is_some() { language::is_text(&words, next) } else { Some(false) };
        if told == Some(false) {
            self.typed = None;
        }
        told == Some(true)
    }

    /// Takes what was typed so far of the statement for the beginning of a text.
    fn begin_text(&mut self) {
        let before = self.statement.split_off(self.leading());
        self.start = before.first().map_or(self.start, |word| word.start);
        self.word.clear();
        let typed = self.typed.take().unwrap_or_default();
        self.place = Place::Text(Scan::new(typed.starts_with("db")));
        for c in typed.chars() {
            self.take(c);
        }
    }

    /// Ends the text under way so many bytes ago, and reads anew what came since, behind the `comments`.
    fn end_text(&mut self, ago: usize, comments: usize) {
        let since = self.word.split_off(self.word.len() - ago).split_off(comments);
        self.word.truncate(self.word.trim_end().len());
        if self.statement.is_empty() {
            let (start, end) = (self.start, self.start);
            self.statement.push(Word { text: "sql".to_owned(), start, end, kind: Kind::Plain });
        }
        self.at -= ago;
        self.end_word_at(self.at, Kind::Text);
        self.end_statement();
        self.at += comments;
        for c in since.chars() {
            self.take(c);
            self.at += c.len_utf8();
        }
    }

    /// Takes a character that stands between words.
    fn begin(&mut self, c: char) {
        self.start = self.at;
        match c {
            '\n' if !self.statement.is_empty() && self.is_text(c) => self.begin_text(),
            ';' | '\n' => self.end_statement(),
            '#' if self.statement.is_empty() => self.place = Place::Comment,
            blank if blank.is_whitespace() => {}
            next if self.is_text(next) => self.begin_text(),
            '{' | '[' => {
                self.place = Place::Json { open: Vec::new(), string: None, escaped: false };
                self.take_json(c);
            }
            quote @ ('\'' | '"') => self.place = Place::Quoted { quote, escaped: false },
            first => {
                self.word.push(first);
                self.place = Place::Plain;
            }
        }
    }

    fn take_json(&mut self, c: char) {
        let Place::Json { open, string, escaped } = &mut self.place else { return };
        self.word.push(c);
        match (c, *string) {
            _ if *escaped => *escaped = false,
            ('\\', Some(_)) => *escaped = true,
            (_, Some(quote)) if c == quote => *string = None,
            (_, Some(_)) => {}
            ('"' | '\'', None) => *string = Some(c),
            ('{' | '[', None) => open.push(c),
            ('}' | ']', None) => {
                open.pop();
                if open.is_empty() {
                    self.end_word_with(c, Kind::Json);
                }
            }
            _ => {}
        }
    }

    /// Ends a word whose last character is this one, which is under way.
    fn end_word_with(&mut self, last: char, kind: Kind) {
        let end = self.at + last.len_utf8();
        self.end_word_at(end, kind);
    }

    fn end_word_at(&mut self, end: usize, kind: Kind) {
        self.statement.push(Word { text: std::mem::take(&mut self.word), start: self.start, end, kind });
        self.place = Place::Between;
    }

    fn end_statement(&mut self) {
        if !self.statement.is_empty() {
            self.whole.push(std::mem::take(&mut self.statement));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(input: &str) -> Vec<Vec<String>> {
        let read = read(input);
        assert_eq!(read.open, None, "{input}");
        read.statements.iter().map(|words| words.iter().map(|word| word.text.clone()).collect()).collect()
    }

    #[test]
    fn statements_end_at_semicolons_and_lines() {
        assert_eq!(
            words("use db; show dbs ;\n\n count users"),
            [vec!["use", "db"], vec!["show", "dbs"], vec!["count", "users"]]
        );
        assert_eq!(words(" ;; \n"), Vec::<Vec<String>>::new());
        assert_eq!(words("# a comment; with more\nshow dbs"), [["show", "dbs"]]);
    }

    #[test]
    fn a_comment_does_not_end_a_text() {
        for comment in ["-- and; not paying", "/* and\n not paying */", "// so", "# so\n\n  -- and so"] {
            let text = format!("DELETE FROM users WHERE active = false\n{comment}\nAND plan = 'free'");
            assert_eq!(words(&format!("{text};\nshow dbs")), [vec!["sql", &text], vec!["show", "dbs"]]);
        }
        assert_eq!(words("SELECT 1\n-- next\nshow dbs"), [vec!["sql", "SELECT 1"], vec!["show", "dbs"]]);
        assert_eq!(words("SELECT 1\n/* so */ # so\nshow dbs"), [vec!["sql", "SELECT 1"], vec!["show", "dbs"]]);
        for last in ["\n-- done", "\n# done\n", "\n/* done", "\n// a\n -- b", "\n"] {
            assert_eq!(words(&format!("DELETE FROM users{last}")), [["sql", "DELETE FROM users"]], "{last:?}");
        }
        assert_eq!(words("SELECT 1\n- 2").len(), 2);
    }

    #[test]
    fn json_is_one_word_whatever_is_in_it() {
        assert_eq!(
            words("export c f filter={a: {$gt: 1}} sort=a"),
            [["export", "c", "f", "filter={a: {$gt: 1}}", "sort=a"]]
        );
        let json = r#"{"a": "x; } ' \" y", "b": [1, {"c": 2}]}"#;
        assert_eq!(
            words(&format!("insert users {json}; count users")),
            [vec!["insert", "users", json], vec!["count", "users"]]
        );
        assert_eq!(words("insert users {\n \"a\": 1\n}"), [["insert", "users", "{\n \"a\": 1\n}"]]);
        assert_eq!(words("insert t [1];count t").len(), 2);
    }

    #[test]
    fn quotes_keep_words_together() {
        assert_eq!(words("get users 'a b; c'"), [["get", "users", "a b; c"]]);
        assert_eq!(words(r#"get users "say \"hi\" \\ \n""#), [["get", "users", r#"say "hi" \ \n"#]]);
        assert_eq!(words("get users ''"), [["get", "users", ""]]);
        assert_eq!(words("get users O'Brien"), [["get", "users", "O'Brien"]]);
        assert_eq!(words(r#"insert users '{"a":1}'"#), [["insert", "users", r#"{"a":1}"#]]);
    }

    #[test]
    fn pieces_are_read_as_the_whole_is() {
        let input = "use é; insert t {\"a\": \"x\\\" }\", \"b\": [1]}\n# c; d\r\nget t \"q \\\\ \\n\"; 'x;\n'";
        let whole = read(input).statements;
        let mut reader = Reader::default();
        let mut statements = Vec::new();
        for c in input.chars() {
            reader.push(c.encode_utf8(&mut [0; 4]));
            statements.extend(reader.whole());
        }
        statements.extend(reader.end().statements);
        assert_eq!(statements, whole);
        assert_eq!(whole.len(), 4, "{whole:?}");
    }

    #[test]
    fn texts_of_query_languages_are_one_word() {
        let sql = "select name from users where name = 'a; b' and b='{'";
        assert_eq!(
            words(&format!("use db; {sql} ; show dbs")),
            [vec!["use", "db"], vec!["sql", sql], vec!["show", "dbs"]]
        );
        assert_eq!(words(&format!("sql  {sql}")), [["sql", sql]]);
        let mongo = "db.users.find({name: 'O\\'Brien; x',\n b: 1}).limit(2)";
        assert_eq!(
            words(&format!("explain {mongo}\n  .skip(1)\nuse db")),
            [vec!["explain", &format!("{mongo}\n  .skip(1)")], vec!["use", "db"]]
        );
        assert_eq!(
            words("-- all; of it\nSELECT *\nFROM a\n\nfind a"),
            [vec!["sql", "SELECT *\nFROM a"], vec!["find", "a"]]
        );
        assert_eq!(
            words("UPDATE  \"a b\" SET c=1;delete a b"),
            [vec!["sql", "UPDATE  \"a b\" SET c=1"], vec!["delete", "a", "b"]]
        );
        assert_eq!(
            words("explain users {}; explain select 1"),
            [vec!["explain", "users", "{}"], vec!["explain", "select 1"]]
        );
        assert_eq!(
            words("insert db {a: '}'}; db; use db.x"),
            [vec!["insert", "db", "{a: '}'}"], vec!["db"], vec!["use", "db.x"]]
        );
        assert_eq!(read("db.users.find({").open, Some('{'));
        assert_eq!(read("select 'a").open, Some('\''));
    }

    #[test]
    fn what_is_open_is_told() {
        assert_eq!(read("insert users {\"a\": [1,").open, Some('['));
        assert_eq!(read("insert users {\"a\": \"x}").open, Some('"'));
        assert_eq!(read("get users 'x").open, Some('\''));
        assert_eq!(read("show dbs; insert users {").statements.len(), 2, "the first is whole, the second begun");
    }

    #[test]
    fn the_tail_is_what_is_completed() {
        let tail_of = |input: &str| tail(input).map(|tail| (tail.before, tail.word, tail.start));
        let strings = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        assert_eq!(tail_of("show d"), Some((strings(&["show"]), "d".into(), 5)));
        assert_eq!(tail_of("use db; show "), Some((strings(&["show"]), String::new(), 13)));
        assert_eq!(tail_of("use db;"), Some((strings(&[]), String::new(), 7)));
        assert_eq!(tail_of("insert é {\"a"), None);
        assert_eq!(tail_of("get 'a"), None);
        assert_eq!(tail_of("select a"), None);
        let inside_of = |input: &str| inside(input).map(|inside| (inside.before, inside.text));
        assert_eq!(inside_of("find users {\"$g"), Some((strings(&["find", "users"]), "{\"$g".into())));
        assert_eq!(inside_of("use a; select b fr"), Some((Vec::new(), "select b fr".into())));
        assert_eq!(inside_of("find users {}"), None);
    }
}
