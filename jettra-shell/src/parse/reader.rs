//! Splits an input into statements, as it arrives.

use jettra_client::syntax::{self, Language};

use super::command::CommandScan;
use super::confirmations::{self, append_comments};
use super::query_end::{QueryScan, YES};
use super::query_start::{NeedsMoreInput, query_start};
use super::repeat_prefix;
use super::statement::{Kind, Statement, Stop, Word};
use super::steps_prefix;
use crate::language::inspect;

/// An input that has been split into statements.
#[derive(Debug, Default)]
pub struct Input {
    /// The statements that have words, in order. If something is open, the last one may be cut off.
    pub statements: Vec<Statement>,
    /// What is still open at the end: a quote, a bracket or a comment.
    pub open: Option<&'static str>,
    /// Whether the input ends in a query that cannot end there, such as after `WHERE` or a comma.
    pub is_incomplete: bool,
    /// Whether the last statement extends to the end of the input, without a terminator.
    unfinished: bool,
    /// The JSON argument or query in which the input ends, if any.
    inside: Option<Inside>,
}

impl Input {
    /// The statements without one that is cut off.
    pub fn runnable(&self) -> &[Statement] {
        &self.statements[..self.statements.len() - usize::from(self.open.is_some() && self.unfinished)]
    }
}

/// The JSON argument or query in which an input ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inside {
    /// The preceding words of the statement.
    pub before: Vec<String>,
    /// The JSON or query text typed so far.
    pub text: String,
}

/// The end of an input, where completion happens.
#[derive(Debug, PartialEq, Eq)]
pub struct Tail {
    /// The words of the statement before the word under the cursor.
    pub before: Vec<String>,
    /// The part of the word under the cursor that has been typed.
    pub word: String,
    /// The byte offset of that word in the input.
    pub start: usize,
}

/// Splits a complete input into statements.
pub fn read(input: &str) -> Input {
    let mut reader = Reader::default();
    reader.push(input);
    reader.end()
}

/// Returns the JSON argument or query in which `input` ends, if any.
pub fn inside(input: &str) -> Option<Inside> {
    read(input).inside
}

/// The end of an input, or nothing where completion makes no sense: inside a comment, a query or JSON.
pub fn tail(input: &str) -> Option<Tail> {
    let mut read = read(input);
    if read.open == Some("/*") || read.inside.is_some() {
        return None;
    }
    let mut words = if read.unfinished { read.statements.pop().unwrap_or_default() } else { Vec::new() };
    let under_cursor = words.pop_if(|word| word.end == input.len());
    let before = words.into_iter().map(|word| word.text).collect();
    match under_cursor {
        Some(word) if word.kind != Kind::Plain && read.open.is_none() => None,
        Some(word) => Some(Tail { before, word: word.text, start: word.start }),
        None => Some(Tail { before, word: String::new(), start: input.len() }),
    }
}

/// Splits an input into statements as it arrives. A scan resumes where it stopped, so long statements take linear time.
#[derive(Debug, Default)]
pub struct Reader {
    buffer: String,
    /// The number of bytes of the input that were dropped from the front of `buffer`.
    dropped: usize,
    /// Where the current statement starts in `buffer`.
    start: usize,
    /// The number of line feeds in the input before `counted`, an offset in `buffer`.
    line_feeds: u64,
    counted: usize,
    scan: Option<Scan>,
    /// `repeat` or `steps` with its options, if they precede the current statement.
    prefix: Statement,
    /// The `/* confirm … */` comments that precede the current statement.
    confirmations: Vec<String>,
    /// Their length in bytes.
    confirmation_bytes: usize,
    /// The statements that have ended and were not taken yet.
    whole: Vec<Statement>,
}

#[derive(Debug)]
enum Scan {
    Command(CommandScan),
    Query(QueryScan),
}

impl Reader {
    /// Reads the next piece of the input.
    pub fn push(&mut self, piece: &str) {
        self.count_lines();
        self.counted = 0;
        self.buffer.drain(..self.start);
        self.dropped += std::mem::take(&mut self.start);
        let before = self.buffer.len();
        self.buffer.push_str(piece);
        // Only whole lines are scanned, so that no word or comment marker is cut in two.
        if let Some(line_end) = piece.rfind(syntax::is_line_end) {
            self.advance(before + line_end + 1, false);
        }
    }

    /// The statements that have ended since the last call.
    pub fn whole(&mut self) -> Vec<Statement> {
        std::mem::take(&mut self.whole)
    }

    /// The length of the statement that has not ended yet, in bytes.
    pub fn pending(&self) -> usize {
        self.buffer.len() - self.start + self.confirmation_bytes
    }

    /// Whether any text of a further statement has been read.
    pub fn has_started_statement(&self) -> bool {
        !self.buffer[self.start..].trim().is_empty()
    }

    /// Whether the statement that has not ended yet is an SQL write, or may turn out to be one, as `UPDATE c` does.
    pub(super) fn is_in_sql_write(&self) -> bool {
        let statement = &self.buffer[self.start..];
        match &self.scan {
            None => inspect::is_sql_write(statement),
            Some(Scan::Command(_)) => false,
            Some(Scan::Query(query)) => {
                let is_explained = inspect::first_word(statement) == "explain";
                !is_explained && !query.has_explicit_end() && inspect::is_sql_write(&statement[query.start..])
            }
        }
    }

    /// Ends the input.
    pub fn end(mut self) -> Input {
        let open = self.advance(self.buffer.len(), true);
        let mut input = Input { open, unfinished: self.scan.is_some(), ..Input::default() };
        if let Some(mut scan) = self.scan.take() {
            let rest = &self.buffer[self.start..];
            input.inside = match &mut scan {
                Scan::Query(query) => {
                    input.is_incomplete = query.is_unfinished();
                    query.end = if open.is_some() { rest.len() } else { query.end };
                    let before = rest[..query.start].split_whitespace().take(1).map(str::to_owned).collect();
                    Some(Inside { before, text: rest[query.start..].to_owned() })
                }
                Scan::Command(_) => None,
            };
            let is_in_json = matches!(&scan, Scan::Command(command) if command.is_in_json());
            self.finish(scan, self.buffer.len());
            if is_in_json && let Some((json, before)) = self.whole.last().and_then(|words| words.split_last()) {
                let before = before.iter().map(|word| word.text.clone()).collect();
                input.inside = Some(Inside { before, text: json.text.clone() });
            }
        }
        Input { statements: self.whole, ..input }
    }

    /// Scans the buffer up to `limit`. Returns what is open there.
    fn advance(&mut self, limit: usize, is_final: bool) -> Option<&'static str> {
        loop {
            if self.scan.is_none() && !self.skip_separators(limit) {
                return (self.start < limit).then_some("/*");
            }
            let text = &self.buffer[self.start..limit];
            if self.scan.is_none()
                && let Some((words, length)) = repeat_prefix::split(text).or_else(|| steps_prefix::split(text))
            {
                let words = self.placed(words);
                self.prefix.extend(words);
                self.start += length;
                continue;
            }
            let mut scan = match self.scan.take() {
                Some(scan) => scan,
                None => match query_start(text, is_final) {
                    Ok(Some(start)) => Scan::Query(QueryScan::new(text, start)),
                    Ok(None) => Scan::Command(CommandScan::default()),
                    Err(NeedsMoreInput) => return None,
                },
            };
            let stop = match &mut scan {
                Scan::Command(command) => command.advance(text),
                Scan::Query(query) => query.advance(text, is_final),
            };
            match stop {
                Stop::Ended(length) => self.finish(scan, self.start + length),
                Stop::Exhausted(open) => {
                    self.scan = Some(scan);
                    return open;
                }
            }
        }
    }

    /// Skips whitespace, comments and semicolons. Returns whether a statement starts before `limit`.
    fn skip_separators(&mut self, limit: usize) -> bool {
        loop {
            let rest = self.buffer[self.start..limit].trim_start_matches(|c| syntax::is_space(c) || c == ';');
            self.start = limit - rest.len();
            if !syntax::starts_comment(rest) {
                return !rest.is_empty();
            }
            let Some(length) = syntax::comment_len(rest) else { return false };
            if confirmations::is_confirmation(&rest[..length]) {
                self.confirmations.push(rest[..length].to_owned());
                self.confirmation_bytes += length;
            }
            self.start += length;
        }
    }

    /// Ends the current statement at the offset `end` in the buffer.
    fn finish(&mut self, scan: Scan, end: usize) {
        let text = &self.buffer[self.start..end];
        let mut comments = std::mem::take(&mut self.confirmations);
        let words = match scan {
            Scan::Command(command) => command.finish(text),
            Scan::Query(query) => {
                let tail = text[query.end..].replace(YES, " ");
                let following = confirmations::all_in(&tail);
                // Without a `;`, a comment on a line between two statements may be meant for either.
                if !syntax::tokens(&tail, Language::JavaScript).any(|token| token.text == ";") {
                    self.confirmations.clone_from(&following);
                }
                comments.extend(confirmations::all_in(&text[..query.start]));
                comments.extend(following);
                query_words(query, text, &comments)
            }
        };
        self.confirmation_bytes = self.confirmations.iter().map(String::len).sum();

        let mut statement = std::mem::take(&mut self.prefix);
        statement.extend(self.placed(words));
        self.whole.push(statement);
        self.start = end;
    }

    fn count_lines(&mut self) {
        self.line_feeds += self.buffer[self.counted..self.start].matches('\n').count() as u64;
        self.counted = self.start;
    }

    /// Converts offsets in the current statement to offsets in the input.
    fn placed(&mut self, mut words: Statement) -> Statement {
        self.count_lines();
        for word in &mut words {
            word.line = self.line_feeds + 1;
            word.start += self.dropped + self.start;
            word.end += self.dropped + self.start;
        }
        words
    }
}

/// `sql` or `explain`, the query with the `comments` that stand next to it, and possibly `--yes`.
fn query_words(query: QueryScan, statement: &str, comments: &[String]) -> Statement {
    let word = |(start, end): (usize, usize), kind| Word::new(statement[start..end].to_owned(), (start, end), kind);
    let command = match query.start {
        0 => Word::new("sql".to_owned(), (0, 0), Kind::Plain),
        _ => word((0, syntax::word_len(statement)), Kind::Plain),
    };
    let mut text = Word { ambiguous_line: query.ambiguous_line, ..word((query.start, query.end), Kind::Text) };
    append_comments(&mut text.text, comments);
    [command, text].into_iter().chain(query.yes.map(|place| word(place, Kind::Plain))).collect()
}
