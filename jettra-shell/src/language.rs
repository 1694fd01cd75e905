//! Where texts of a query language begin and end among the statements of the shell.
//!
//! SQL (`SELECT …`), JQL (`FIND IN …`) and what is typed in mongosh (`db.users.find({…})`) go to the node as they were
//! typed. They end as statements do, at `;` or at the end of a line, outside of quotes and brackets; but a line that
//! begins as no statement could (`WHERE …`, `.sort(…)`) goes on with the text before it, so that a query may be pasted
//! as it was laid out.

/// Words that begin a text alone.
const ALONE: [&str; 5] = ["select", "with", "alter", "truncate", "merge"];
/// Words that begin a line with which a text goes on. None of them begins a command of the shell.
const GO_ON: [&str; 23] = [
    "from", "where", "group", "having", "order", "limit", "offset", "join", "inner", "left", "right", "full", "cross",
    "on", "and", "or", "set", "values", "union", "when", "else", "pipeline", "doc",
];
/// Behind these stands a name, whatever it is: `SELECT * FROM doc`.
const BEFORE_NAMES: [&str; 6] = ["from", "join", "into", "in", "update", "on"];
/// What else begins such a line.
const SIGNS: [char; 5] = ['.', ',', '(', ')', '='];
/// What a text does not end with, beside [`GO_ON`].
const UNFINISHED: [&str; 14] =
    ["select", "distinct", "by", "as", "in", "not", "like", "between", "then", ",", "=", "<", ">", "|"];

/// Whether a statement with these first words is a text, now that its next word begins with `next`; nothing while that
/// cannot be told.
pub fn is_text(words: &[&str], next: char) -> Option<bool> {
    let words: Vec<String> = words.iter().map(|word| word.to_lowercase()).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    // `insert into {…}` is about a collection of that name.
    let is_json = matches!(next, '{' | '[');
    match words[..] {
        // `update users` alone is no command of the shell.
        ["update", _] | ["create" | "drop", "index", _] if next == '\n' => Some(true),
        [first] if ALONE.contains(&first) => Some(true),
        ["insert" | "update" | "delete" | "find" | "aggregate" | "create" | "drop"] => None,
        ["insert", "into"] | ["delete", "from"] | ["find" | "aggregate", "in"] => Some(!is_json),
        ["create", "unique" | "table" | "view"] | ["drop", "table" | "view"] => Some(true),
        ["update", _] | ["create" | "drop", "index"] => None,
        ["update", _, "set"] => Some(!is_json),
        ["create", "index", "on"] => Some(true),
        ["create" | "drop", "index", _] => None,
        ["create" | "drop", "index", _, "on"] => Some(true),
        _ => Some(false),
    }
}

/// What ends the comment that a text begins with, if it does.
fn end_of_comment(text: &str) -> Option<&'static str> {
    match text.as_bytes() {
        [b'#', ..] | [b'-', b'-', ..] | [b'/', b'/', ..] => Some("\n"),
        [b'/', b'*', ..] => Some("*/"),
        _ => None,
    }
}

/// A text without the comments in front of it.
pub fn behind_comments(text: &str) -> &str {
    let text = text.trim_start();
    let Some(end) = end_of_comment(text) else { return text };
    text.get(2..).and_then(|inside| inside.split_once(end)).map_or("", |(_, rest)| behind_comments(rest))
}

fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// What a character of a text, or behind it, comes to.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// It belongs to the text.
    On,
    /// It ends the text, and belongs to nothing.
    End,
    /// The text has ended `ago` bytes ago, at the end of a line: after so many bytes of `comments` follows something else.
    Ended { ago: usize, comments: usize },
}

/// Goes through a text to its end.
#[derive(Debug, Default)]
pub struct Scan {
    /// The brackets to close, the innermost last.
    open: Vec<char>,
    quote: Option<char>,
    /// Whether a `\` in quotes stands for the character behind it, as it does not in SQL.
    escapes: bool,
    is_escaped: bool,
    /// What the comment under way says so far, `-- …`.
    comment: Option<String>,
    last: char,
    /// The last word or sign, in small letters.
    token: String,
    /// The one before it.
    before: String,
    /// What came behind the end of a line, until it is known whether that goes on with the text.
    line: Option<String>,
    /// How much of it are whole comments.
    passed: usize,
}

impl Scan {
    /// Begins with a text of mongosh, or another one.
    pub fn new(is_mongo: bool) -> Scan {
        Scan { escapes: is_mongo, ..Scan::default() }
    }

    /// The quote or bracket that is open.
    pub fn open(&self) -> Option<char> {
        self.quote.or_else(|| self.open.last().copied())
    }

    /// How many bytes at the end are nothing but comments and blanks.
    pub fn rest(&self) -> Option<usize> {
        let line = self.line.as_ref()?;
        let new = line.get(self.passed..).unwrap_or_default().trim_start();
        (new.is_empty() || end_of_comment(new).is_some()).then_some(line.len())
    }

    /// Ends the comment under way, as the end of its line does.
    pub fn end_comment(&mut self) {
        self.comment = None;
    }

    /// Takes the next character.
    pub fn take(&mut self, c: char) -> Step {
        if let Some(line) = &mut self.line {
            let new = line.get(self.passed..).unwrap_or_default().trim_start();
            if let Some(end) = end_of_comment(new) {
                let is_over =
                    c == '\n' && end == "\n" || c == '/' && end == "*/" && new.len() > 2 && new.ends_with('*');
                line.push(c);
                self.passed = if is_over { line.len() } else { self.passed };
                return Step::On;
            }
            let begins_comment = matches!((new, c), ("", '-' | '/' | '#') | ("-", '-') | ("/", '/' | '*'));
            if is_in_word(c) || begins_comment || (new.is_empty() && c.is_whitespace()) {
                line.push(c);
                return Step::On;
            }
            let word = new.to_lowercase();
            if !(GO_ON.contains(&word.as_str()) || word.is_empty() && SIGNS.contains(&c)) {
                return Step::Ended { ago: line.len(), comments: self.passed };
            }
            self.line = None;
            self.passed = 0;
            self.before.clear();
            self.token = word;
        }
        let last = std::mem::replace(&mut self.last, c);
        match (self.quote, c) {
            (Some(_), _) if self.is_escaped => self.is_escaped = false,
            (Some(quote), '\\') => self.is_escaped = self.escapes || quote == '"',
            (Some(quote), _) if quote == c => self.quote = None,
            (Some(_), _) => {}
            (None, '\n') => {
                self.comment = None;
                let token = self.token.as_str();
                let is_name = BEFORE_NAMES.contains(&self.before.as_str());
                let goes_on = GO_ON.contains(&token) || UNFINISHED.contains(&token);
                if self.open.is_empty() && (is_name || !goes_on) {
                    self.line = Some(c.to_string());
                }
            }
            // `--yes` is for the shell, and no comment.
            (None, ';')
                if self.open.is_empty() && self.comment.as_ref().is_none_or(|said| said.trim_end() == "yes") =>
            {
                return Step::End;
            }
            (None, _) if self.comment.is_some() => self.comment.iter_mut().for_each(|said| said.push(c)),
            (None, '-') if last == '-' => self.comment = Some(String::new()),
            (None, '\'' | '"' | '`') => self.quote = Some(c),
            (None, '(' | '[' | '{') => self.open.push(c),
            (None, ')' | ']' | '}') => drop(self.open.pop()),
            (None, _) => {}
        }
        // A comment, and the blanks before it, are not what a line ends with.
        if self.comment.is_none() && !c.is_whitespace() && c != '-' {
            if !(is_in_word(last) && is_in_word(c)) {
                self.before = std::mem::take(&mut self.token);
            }
            self.token.extend(c.to_lowercase());
        }
        Step::On
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many words have to be known, and whether it is a text then.
    fn told(statement: &str) -> Option<(usize, bool)> {
        let words: Vec<&str> = statement.split(' ').collect();
        let next = |count: usize| words.get(count)?.chars().next();
        (1..words.len()).find_map(|count| Some((count, is_text(&words[..count], next(count)?)?)))
    }

    #[test]
    fn texts_are_told_from_commands_by_their_first_words() {
        for text in [
            "SELECT * FROM users",
            "insert into users (a)",
            "UPDATE users SET a = 1",
            "delete from users",
            "FIND IN users WHERE a",
            "aggregate in users pipeline",
            "CREATE UNIQUE INDEX a",
            "create index on users (a)",
            "drop index a on users",
        ] {
            assert!(told(text).is_some_and(|(_, is_text)| is_text), "{text}");
        }
        for command in [
            "insert users {}",
            "insert into {}",
            "update users ada {}",
            "update users set {}",
            "delete users ada",
            "find users limit",
            "find in {}",
            "create index users email --unique",
            "drop index users email",
            "create db shop",
            "show dbs",
        ] {
            assert!(!told(command).is_some_and(|(_, is_text)| is_text), "{command}");
        }
    }

    /// The text at the beginning of an input, and what follows it.
    fn cut(input: &str) -> (&str, &str) {
        let mut scan = Scan::new(input.starts_with("db"));
        for (at, c) in input.char_indices() {
            match scan.take(c) {
                Step::On => {}
                Step::End => return (&input[..at], &input[at..]),
                Step::Ended { ago, .. } => return input.split_at(at - ago),
            }
        }
        (input, "")
    }

    #[test]
    fn a_text_ends_where_nothing_is_open() {
        assert_eq!(cut("SELECT 'a;b' FROM c; use d"), ("SELECT 'a;b' FROM c", "; use d"));
        assert_eq!(cut(r"SELECT * FROM c WHERE a = 'x\'; use d").1, "; use d");
        assert_eq!(cut("db.c.find({a: 'x\\';'\n});").1, ";");
        assert_eq!(cut("SELECT a -- it's; all\nFROM c;").1, ";");
        assert_eq!(cut("DELETE FROM a --yes; DELETE FROM b").0, "DELETE FROM a --yes");
        assert_eq!(cut("SELECT a\nuse d").1, "\nuse d");
        assert_eq!(cut("SELECT * FROM doc\ncommit;").1, "\ncommit;");
        assert_eq!(cut("SELECT a FROM b JOIN limit\ncommit;").1, "\ncommit;");
        assert_eq!(cut("SELECT a FROM\ndoc\nWHERE b;").1, ";");
    }

    #[test]
    fn a_text_goes_on_over_lines_that_begin_no_statement() {
        assert_eq!(cut("SELECT\n  a,\n  b -- more\n\nFROM\n  c\nWHERE d\nORDER BY a;").1, ";");
        assert_eq!(cut("db.c.find({})\n  .sort({a: 1})\n  .limit(2)\nshow dbs").1, "\nshow dbs");
        assert_eq!(cut("SELECT a FROM b -- all,\nuse d").1, "\nuse d");
        assert_eq!(is_text(&["UPDATE", "users"], '\n'), Some(true));
    }
}
