//! Where a query ends: at `;`, at the end of the input, or at the end of a line if the query is complete and the next line starts a
//! known command. Any other line continues the query, so that a query with a syntax error is rejected as a whole.

use jettra_client::nearest;
use jettra_client::syntax::{self, Kind, Language, Lexer, Token};

use super::confirmations;
use super::query_start::{NeedsMoreInput, Piece, Pieces, query_start};
use super::query_state::{Alias, QueryState, is_inner_keyword};
use super::statement::{Stop, opener};
use super::steps_prefix;
use crate::commands::{self, TABLE};

/// The flag that answers the shell's question in advance. It looks like a comment, but a `;` after it ends the query.
pub(super) const YES: &str = "--yes";
/// Commands that are never taken for names, so that they run without waiting for the next line of a pipe.
const TRANSACTION_WORDS: [&str; 3] = ["begin", "commit", "rollback"];
/// Commands that are newer than scripts which use these words as aliases. Wherever such an alias is valid, it wins.
const ALIAS_WORDS: [&str; 7] = ["describe", "edit", "format", "it", "repeat", "source", "timing"];
/// Words that follow a field in a condition.
const PREDICATES: [&str; 8] = ["is", "in", "not", "like", "ilike", "between", "and", "or"];
/// Words that follow the alias of a collection.
const CLAUSES: [&str; 12] =
    ["where", "join", "inner", "left", "on", "group", "order", "having", "limit", "offset", "set", ","];

/// How the line after a complete query is read.
#[derive(Debug, PartialEq, Eq)]
enum Reading {
    Continuation,
    Command,
    Ambiguous,
}

/// Finds the end of a query, in a text that grows by whole lines.
#[derive(Debug)]
pub struct QueryScan {
    /// Where the query starts in its statement.
    pub start: usize,
    /// Where it ends so far, including comments on its last line.
    pub end: usize,
    /// Where `--yes` stands, if it follows the last token.
    pub yes: Option<(usize, usize)>,
    /// The first line that could both continue the query and be a command.
    pub ambiguous_line: Option<String>,
    lexer: Lexer,
    state: QueryState,
    /// Whether a line has ended since the last token.
    is_on_new_line: bool,
}

impl QueryScan {
    /// A scan of the query at `start` in `statement`.
    pub fn new(statement: &str, start: usize) -> QueryScan {
        let language = Language::of(&statement[start..]);
        let (lexer, state) = (Lexer::new(language, start), QueryState::new(language));
        QueryScan { start, end: start, yes: None, ambiguous_line: None, lexer, state, is_on_new_line: false }
    }

    /// Whether the query cannot end where it is.
    pub fn is_unfinished(&self) -> bool {
        self.state.is_unfinished()
    }

    /// Whether the query has shown that nothing follows: by `--yes`, or by the document of JQL's `INSERT`.
    pub fn has_explicit_end(&self) -> bool {
        self.yes.is_some() || self.state.has_document()
    }

    /// Continues the scan. `text` starts with the statement, and the input ends with it if `is_final`.
    pub fn advance(&mut self, text: &str, is_final: bool) -> Stop {
        loop {
            // The lexer moves only when the token has been dealt with.
            let mut lexer = self.lexer;
            let Some(token) = lexer.next(text) else { return Stop::Exhausted(self.state.open()) };
            if !token.is_closed {
                return Stop::Exhausted(Some(opener(token.text)));
            }
            if token.is_blank() {
                if let Some(end) = self.take_blank(&token) {
                    return self.end_at_semicolon(text, end);
                }
            } else if token.text == ";" && self.state.open().is_none() {
                return self.end_at_semicolon(text, token.end());
            } else {
                let line = &text[token.start..];
                match self.reading(&text[..token.start], line, is_final) {
                    Err(NeedsMoreInput) => return Stop::Exhausted(None),
                    Ok(Reading::Command) => return Stop::Ended(token.start),
                    Ok(Reading::Continuation) => {}
                    Ok(Reading::Ambiguous) => {
                        self.ambiguous_line.get_or_insert_with(|| line[..syntax::line_len(line)].to_owned());
                    }
                }
                self.state.take(&token);
                (self.end, self.yes, self.is_on_new_line) = (token.end(), None, false);
            }
            self.lexer = lexer;
        }
    }

    /// Ends the statement after the `;` that precedes `end`, and after a `--yes` and confirmations on the rest of its line.
    fn end_at_semicolon(&mut self, text: &str, mut end: usize) -> Stop {
        let rest = text[end..].trim_start_matches([' ', '\t']);
        if let Some(after) = rest.strip_prefix(YES) {
            let next = after[confirmations::trailing_len(after)..].trim_start_matches([' ', '\t']);
            if next.is_empty() || next.starts_with(syntax::is_line_end) {
                end = text.len() - after.len();
                self.yes = Some((end - YES.len(), end));
            }
        }
        Stop::Ended(end + confirmations::trailing_len(&text[end..]))
    }

    /// Returns the end of the statement if the token is `--yes;`.
    fn take_blank(&mut self, token: &Token<'_>) -> Option<usize> {
        let after_yes = token.text.strip_prefix(YES).filter(|_| self.state.open().is_none());
        let after_yes = after_yes.map(|rest| rest[confirmations::trailing_len(rest)..].trim_start());
        if let Some(rest) = after_yes.filter(|rest| rest.is_empty() || rest.starts_with(';')) {
            self.yes = Some((token.start, token.start + YES.len()));
            return rest.strip_prefix(';').map(|next| token.end() - next.len());
        }
        if token.kind != Kind::Space && !self.is_on_new_line {
            self.end = token.end();
        }
        self.is_on_new_line |= token.text.contains(syntax::is_line_end);
        None
    }

    /// How `next`, the input from the next token on, is read after `query`.
    fn reading(&self, query: &str, next: &str, is_final: bool) -> Result<Reading, NeedsMoreInput> {
        if !self.is_on_new_line || self.state.is_unfinished() {
            return Ok(Reading::Continuation);
        }
        let mut pieces = Pieces::new(next, is_final);
        let first = pieces.next()?;
        if self.state.takes_as_body(&first.text) {
            return Ok(Reading::Continuation);
        }
        let is_command = starts_command(next, is_final)?;
        let alias = self.state.alias().filter(|_| !first.is_any(&TRANSACTION_WORDS));
        let Some(alias) = alias.filter(|_| is_command || resembles_command(&first)) else {
            return Ok(if is_command { Reading::Command } else { Reading::Continuation });
        };
        let second = pieces.next()?;
        let has_clause = starts_clause(alias, &second, pieces, next, is_final)?;
        let is_alone = second.is_end() || second.is_on_new_line;
        if first.is_any(&ALIAS_WORDS) && (is_alone || has_clause) {
            return Ok(Reading::Continuation);
        }
        Ok(match (is_command, is_alone, has_clause) {
            (_, true, true) | (false, false, _) => Reading::Continuation,
            (true, false, true) => Reading::Ambiguous,
            (true, false, false) => Reading::Command,
            // An alias that nothing refers to has no effect, so the word is meant as a command, or is a mistyped one.
            (_, true, false) => match (is_command, is_qualifier(query, &first.text)) {
                (true, false) => Reading::Command,
                (false, true) => Reading::Continuation,
                _ => Reading::Ambiguous,
            },
        })
    }
}

/// Whether `word` and the pieces after it start a clause that may follow an alias. Offsets refer to `text`.
fn starts_clause(
    alias: Alias,
    word: &Piece,
    mut rest: Pieces<'_>,
    text: &str,
    is_final: bool,
) -> Result<bool, NeedsMoreInput> {
    if !word.is_any(if alias == Alias::Column { &["from", ","] } else { &CLAUSES }) {
        return Ok(false);
    }
    let next = rest.next()?;
    if word.is_any(&["group", "order"]) {
        return Ok(next.text == "by");
    }
    // In `count limit` and `insert set {…}`, the word is the name of a collection.
    let is_argument = !word.is_on_new_line
        && (next.is_end() || next.is_json() || (next.is_on_new_line && starts_command(&text[next.start..], is_final)?));
    Ok(!is_argument)
}

/// Whether a word is a mistyped command of one word, such as `comit`.
fn resembles_command(word: &Piece) -> bool {
    let names = TABLE.iter().filter(|command| !command.takes_arguments()).map(|command| command.name);
    !word.is_any(&CLAUSES)
        && nearest(&word.text, names.filter(|name| !name.contains(' ') && !ALIAS_WORDS.contains(name))).is_some()
}

/// Whether a query contains `name.`.
fn is_qualifier(query: &str, name: &str) -> bool {
    let tokens: Vec<Token<'_>> = syntax::tokens(query, Language::Sql).filter(|token| !token.is_blank()).collect();
    tokens.windows(2).any(|pair| pair[0].is(name) && pair[1].text == ".")
}

/// Whether the next piece starts no statement, but continues an expression or a clause.
fn is_mid_query(mut rest: Pieces<'_>) -> Result<bool, NeedsMoreInput> {
    let next = rest.next()?;
    Ok(match next.text.as_str() {
        "end" => rest.next()?.text != "token",
        word => is_inner_keyword(word) || !(next.is_name() || next.is_end() || word == "?"),
    })
}

/// Whether a word starts a comment and cannot be a flag.
fn is_plain_comment(word: &str) -> bool {
    syntax::starts_comment(word) && (word == "--" || !word.starts_with("--"))
}

/// Whether a text starts with a query, or with a shell command and arguments that it could take. A line such as `count > 1` is
/// part of a condition.
fn starts_command(text: &str, is_final: bool) -> Result<bool, NeedsMoreInput> {
    let mut pieces = Pieces::new(text, is_final);
    let first = pieces.next()?;
    // These can begin a query, but after one they continue it.
    if first.is_any(&["(", "values"]) {
        return Ok(false);
    }
    if first.text == "with" {
        let name = pieces.next()?;
        if name.text == "ordinality" {
            return Ok(false);
        }
        return Ok(name.text == "recursive" || pieces.next()?.is_any(&["as", "("]));
    }
    if first.text == "steps" {
        return steps_prefix::starts_command(text, is_final);
    }
    if first.is_any(&["alter", "truncate", "merge"]) {
        return pieces.next().map(|next| next.is_name() && !next.is_any(&PREDICATES));
    }
    if query_start(text, is_final)?.is_some() {
        return Ok(true);
    }
    let line = text.split([';', '\n', '\r']).next().unwrap_or_default();
    let words: Vec<&str> = line.split_whitespace().take(8).collect();
    let Some((command, arguments)) = commands::find(&words) else { return Ok(false) };
    Ok(match arguments {
        [] if command.required_arguments() > 0 => false,
        [] if words.len() == 1 && !first.is_any(&TRANSACTION_WORDS) => !is_mid_query(pieces)?,
        [] => true,
        // A comment must not hide that the next word continues the query.
        [next, ..] if is_plain_comment(next) && !first.is_any(&TRANSACTION_WORDS) && is_mid_query(pieces)? => false,
        // `users` is a likely alias, and its only argument is a flag.
        [first, ..] if !command.takes_arguments() || command.name == "show users" => syntax::starts_comment(first),
        [first, ..] if first.starts_with(['=', '<', '>', '!', '(', '+', '*', '%', '|', ',']) => false,
        ["-" | "/", ..] => command.name == "import",
        [first, second, ..] if PREDICATES.iter().any(|word| word.eq_ignore_ascii_case(first)) => {
            second.starts_with(['{', '[', '-'])
        }
        _ => true,
    })
}
