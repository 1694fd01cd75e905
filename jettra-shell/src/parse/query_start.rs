//! Tells queries from shell commands by their first words. Both have `insert`, `update`, `delete`, `find`, `aggregate`, `create`,
//! `drop` and `explain`.

use jettra_client::syntax::{self, Language};

/// The decision depends on a line that has not been read yet.
#[derive(Debug, PartialEq, Eq)]
pub struct NeedsMoreInput;

/// Words after `CREATE` or `DROP` that only SQL has.
const SQL_OBJECTS: [&str; 9] =
    ["unique", "table", "view", "trigger", "procedure", "function", "or", "temp", "temporary"];
/// Words between `EXPLAIN` and its statement.
pub(super) const EXPLAIN_OPTIONS: [&str; 5] = ["analyze", "analyse", "verbose", "query", "plan"];

/// A word, a string or a single other character.
#[derive(Debug)]
pub(super) struct Piece {
    /// In lower case; empty at the end of the input.
    pub text: String,
    pub start: usize,
    /// Whether a line ends between the previous piece and this one.
    pub is_on_new_line: bool,
}

impl Piece {
    pub fn is_any(&self, words: &[&str]) -> bool {
        words.contains(&self.text.as_str())
    }

    pub fn is_json(&self) -> bool {
        self.text.trim_start_matches(['\'', '"']).starts_with(['{', '['])
    }

    pub fn is_end(&self) -> bool {
        self.is_any(&["", ";"])
    }

    pub fn is_name(&self) -> bool {
        !self.is_json() && self.text.starts_with(|c: char| c.is_alphanumeric() || "_$'\"`".contains(c))
    }
}

/// Looks ahead in a text, across comments and line ends.
#[derive(Clone)]
pub(super) struct Pieces<'a> {
    text: &'a str,
    at: usize,
    /// Whether the input ends with `text`.
    is_final: bool,
}

impl<'a> Pieces<'a> {
    pub fn new(text: &'a str, is_final: bool) -> Pieces<'a> {
        Pieces { text, at: 0, is_final }
    }

    pub fn next(&mut self) -> Result<Piece, NeedsMoreInput> {
        let start = self.at + syntax::blank_len(&self.text[self.at..]);
        let is_on_new_line = self.text[self.at..start].contains(syntax::is_line_end);
        let rest = &self.text[start..];
        let length = match rest.chars().next() {
            None if self.is_final => 0,
            None => return Err(NeedsMoreInput),
            Some('\'' | '"' | '`') => syntax::quoted_len(rest, Language::Sql).unwrap_or(rest.len()),
            Some(first) => name_len(rest).max(first.len_utf8()),
        };
        self.at = start + length;
        Ok(Piece { text: rest[..length].to_lowercase(), start, is_on_new_line })
    }
}

/// The length of a word, including the `-` and `.` of names such as `in-stock`.
fn name_len(text: &str) -> usize {
    let mut length = syntax::word_len(text);
    while length > 0 && text[length..].starts_with(['-', '.']) && !syntax::starts_comment(&text[length..]) {
        length += 1 + syntax::word_len(&text[length + 1..]);
    }
    length
}

/// If a statement is a query, the offset at which the query starts: 0, or after the word `sql` or `explain`.
///
/// # Errors
/// If `statement` ends too early to tell, and more input may follow.
pub fn query_start(statement: &str, is_final: bool) -> Result<Option<usize>, NeedsMoreInput> {
    let mut pieces = Pieces::new(statement, is_final);
    let first = pieces.next()?;
    if !first.is_any(&["sql", "explain"]) {
        return Ok(is_query(&first, pieces)?.then_some(0));
    }
    let mut next = pieces.next()?;
    let start = next.start;
    if first.text == "sql" || next.text == "(" {
        return Ok((!next.is_end()).then_some(start));
    }
    while next.is_any(&EXPLAIN_OPTIONS) {
        next = pieces.next()?;
    }
    Ok(is_query(&next, pieces)?.then_some(start))
}

fn is_query(first: &Piece, mut rest: Pieces<'_>) -> Result<bool, NeedsMoreInput> {
    // `insert into {…}` is about a collection named "into".
    let mut is_followed_by = |keywords: &[&str]| {
        Ok(rest.next()?.is_any(keywords) && rest.next().map(|name| !name.is_json() && !name.is_end())?)
    };
    match first.text.as_str() {
        "select" | "with" | "truncate" | "merge" => Ok(true),
        "(" => Ok(rest.next()?.is_any(&["select", "with", "values", "("])),
        "values" => Ok(rest.next()?.text == "("),
        "alter" => Ok(!rest.next()?.is_any(&["col", "collection", "backup"])),
        "db" => Ok(rest.next()?.is_any(&[".", "["])),
        "insert" => is_followed_by(&["into", "or"]),
        "replace" => is_followed_by(&["into"]),
        "find" | "aggregate" => is_followed_by(&["in"]),
        "delete" => Ok(rest.next()?.text == "from" && !rest.next()?.is_json()),
        "update" => is_sql_update(rest),
        "create" | "drop" => is_sql_definition(rest),
        word if word.starts_with("rs.") => Ok(first.start == 0),
        word => Ok(word.starts_with("db.")),
    }
}

/// `UPDATE c [[AS] alias] SET …`, as opposed to `update c id {…}`.
fn is_sql_update(mut rest: Pieces<'_>) -> Result<bool, NeedsMoreInput> {
    if !rest.next()?.is_name() {
        return Ok(false);
    }
    let mut next = rest.next()?;
    if next.text == "as" {
        next = rest.next()?;
    }
    if next.is_name() && !next.is_any(&["set", "join"]) {
        next = rest.next()?;
    }
    Ok(next.is_any(&["set", "join"]) && !rest.next()?.is_json())
}

/// `CREATE INDEX [name] ON …` and the like, as opposed to `create index c paths`.
fn is_sql_definition(mut rest: Pieces<'_>) -> Result<bool, NeedsMoreInput> {
    let object = rest.next()?;
    if object.text != "index" {
        return Ok(object.is_any(&SQL_OBJECTS));
    }
    let name = rest.next()?;
    if !name.is_name() || name.text == "on" {
        return Ok(name.text == "on");
    }
    let next = rest.next()?;
    Ok(next.text == "on" || (name.text == "if" && next.is_any(&["not", "exists"])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_are_told_from_commands_by_their_first_words() {
        for query in [
            "SELECT*FROM users",
            "(SELECT 1) UNION (SELECT 2)",
            "VALUES (1)",
            "insert\ninto users (a)",
            "UPDATE users SET a = 1",
            "UPDATE users AS u\nSET a = 1",
            "UPDATE \"my users\" u SET a = 1",
            "delete /* old */ from users",
            "DELETE--old\nFROM users",
            "FIND IN users WHERE a",
            "aggregate in users pipeline",
            "CREATE UNIQUE INDEX a",
            "create index on users (a)",
            "drop index a\non users",
            "DROP INDEX IF EXISTS a ON users",
            "db\n.users.find()",
            "db['users'].find()",
        ] {
            assert_eq!(query_start(query, true), Ok(Some(0)), "{query}");
        }
        // No command waits for the line after it.
        for command in [
            "insert users {}",
            "insert into {}",
            "update users ada {}",
            "update users set {}",
            "update users ada '{}'",
            "update users data-set-1 {}",
            "update users http://a {}",
            "delete users ada",
            "delete from-mail ada",
            "find in-stock",
            "find in {}",
            "create index users email --unique",
            "drop index users email",
            "create db shop",
            "explain users",
            "show dbs",
        ] {
            assert_eq!(query_start(&format!("{command}\n"), false), Ok(None), "{command}");
        }
        assert_eq!(query_start("EXPLAIN ANALYZE\nDELETE FROM c", true), Ok(Some(8)));
        assert_eq!(query_start("DELETE\n", false), Err(NeedsMoreInput));
    }
}
