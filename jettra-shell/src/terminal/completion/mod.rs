//! The candidates of the Tab key. Each is written as its position requires, with quotes if necessary.

mod files;
mod mongosh;
mod sql;
#[cfg(test)]
mod tests;
mod words;

use jettra_client::syntax::{self, Language};

use crate::commands::{self, Argument};
use crate::language::inspect;
use crate::language::mongosh::Role;
use crate::parse::{self, Inside};
use crate::text;

/// Appended at the cursor, so that the text ends in a word or a string even if nothing of it has been typed.
const CURSOR: &str = "x";

/// Returns the names of a kind that the cluster knows. For fields, the second argument is the collection.
pub type Names<'a> = &'a dyn Fn(Argument, &str) -> Vec<String>;

/// One way to continue the input.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Candidate {
    /// The text in the list of candidates.
    pub name: String,
    /// The text to insert.
    pub replacement: String,
}

/// The candidates for the text before the cursor.
#[derive(Debug, Default)]
pub struct Completion {
    /// The number of bytes before the cursor that a candidate replaces.
    pub replaced: usize,
    /// The beginning of the name, without quotes.
    prefix: String,
    pub candidates: Vec<Candidate>,
}

impl Completion {
    fn new(replaced: usize, prefix: &str) -> Completion {
        Completion { replaced, prefix: prefix.to_owned(), candidates: Vec::new() }
    }

    /// Adds the names that start with the prefix, as `write` spells them.
    fn offer(&mut self, names: impl IntoIterator<Item = impl AsRef<str>>, write: impl Fn(&str) -> String) {
        for name in names.into_iter().filter(|name| name.as_ref().starts_with(&self.prefix)) {
            self.candidates.push(Candidate { name: name.as_ref().to_owned(), replacement: write(name.as_ref()) });
        }
    }

    /// Adds the matching ones of some space-separated SQL words, in the case of the prefix.
    fn offer_keywords(&mut self, keywords: &str, suffix: &str) {
        let upper = self.prefix.to_uppercase();
        for keyword in keywords.split_whitespace().filter(|keyword| keyword.starts_with(&upper)) {
            let name =
                if self.prefix.starts_with(char::is_lowercase) { keyword.to_lowercase() } else { keyword.to_owned() };
            self.candidates.push(Candidate { replacement: format!("{name}{suffix}"), name });
        }
    }
}

/// The candidates between the two parts of an input.
pub fn complete(before: &str, after: &str, names: Names<'_>) -> Completion {
    // The rest of a word would stay attached to the candidate.
    if syntax::word_len(after) > 0 {
        return Completion::default();
    }

    let mut completion = match parse::inside(&format!("{before}{CURSOR}")) {
        Some(inside) => complete_inside(&inside, after, names),
        None => words::complete(before, names),
    }
    .unwrap_or_default();
    debug_assert!(before.is_char_boundary(before.len() - completion.replaced));

    // Do not double a parenthesis, or the end of an open string, that follows the cursor.
    let is_in_string = before[before.len() - completion.replaced..].contains(['"', '\'', '`']);
    for Candidate { replacement, .. } in &mut completion.candidates {
        let ending = replacement.rfind(|c| c == '(' || (is_in_string && matches!(c, '"' | '\'' | '`')));
        if let Some(at) = ending.filter(|at| *at > 0 && after.starts_with(replacement[*at..].trim_end())) {
            replacement.truncate(at);
        }
    }

    completion.candidates.retain(|candidate| text::plain(&candidate.replacement) == candidate.replacement);
    completion.candidates.sort();
    completion.candidates.dedup();
    completion
}

/// Completes a query or a JSON argument that ends with [`CURSOR`].
fn complete_inside(inside: &Inside, after: &str, names: Names<'_>) -> Option<Completion> {
    let text = inside.text.as_str();
    let words: Vec<&str> = inside.before.iter().map(String::as_str).collect();
    let command = commands::find(parse::without_repeat(&words));

    if let Some((command, arguments)) = command.filter(|(command, rest)| command.name != "sql" && !rest.is_empty()) {
        let (option, _) = text.split_once(['=', '{', '['])?;
        let option =
            if option.is_empty() { arguments[1..].last().unwrap_or(&"").trim_start_matches('-') } else { option };
        let role = match (command.name, option) {
            ("insert" | "update" | "patch", _) => Role::Document,
            (_, "sort" | "fields") | ("create index", "") => Role::Paths,
            ("aggregate", "") => Role::Stage,
            (_, "filter") | ("find" | "count" | "explain" | "watch" | "tail", "") => Role::Filter,
            _ => Role::Options,
        };
        return mongosh::complete(text, role, arguments[0], names);
    }
    if text.starts_with(['{', '[']) {
        return None;
    }

    let verb = inspect::first_word(text);
    if matches!(verb.as_str(), "db" | "rs") {
        return mongosh::complete(text, Role::Options, &inspect::receiver_name(text).unwrap_or_default(), names);
    }

    // JQL embeds JSON.
    let tokens = crate::language::tokens(text, Language::Sql);
    let Some(json) = tokens.iter().find(|token| matches!(token.text, "{" | "[")) else {
        return sql::complete(text, after, names);
    };
    let role = if verb == "aggregate" { Role::Stage } else { Role::Document };
    mongosh::complete(&text[json.start..], role, &crate::language::sql::sources(&tokens).first()?.collection, names)
}

/// A string of JavaScript, or with `"` also a word of a shell command.
fn quoted(name: &str, quote: char) -> String {
    format!("{quote}{}{quote}", name.replace('\\', "\\\\").replace(quote, &format!("\\{quote}")))
}
