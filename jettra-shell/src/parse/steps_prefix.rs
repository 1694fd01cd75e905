//! The word `steps` and its option, which precede a query.

use jettra_client::syntax;

use super::query_start::{NeedsMoreInput, Pieces};
use super::statement::{Kind, Statement, Word};

/// If `text` starts with `steps` and a statement on the same line, the words before that statement and its offset.
pub(super) fn split(text: &str) -> Option<(Statement, usize)> {
    let mut words = Statement::new();
    let mut at = 0;
    loop {
        let rest = text[at..].trim_start_matches([' ', '\t']);
        let word = rest.split(|c| syntax::is_space(c) || c == ';').next().filter(|word| !word.is_empty())?;
        at = text.len() - rest.len();

        match words.len() {
            0 if !word.eq_ignore_ascii_case("steps") => return None,
            1 if word == "--continue" => {}
            // Any other option would be taken for a comment, and the next line for the statement.
            1 | 3 => return (!syntax::starts_comment(word) || word.starts_with("/*")).then_some((words, at)),
            _ => {}
        }

        words.push(Word::new(word.to_owned(), (at, at + word.len()), Kind::Plain));
        at += word.len();
    }
}

/// Whether `steps` at the start of a line is the command. Before anything but a write, it is a name in a query.
pub(super) fn starts_command(text: &str, is_final: bool) -> Result<bool, NeedsMoreInput> {
    let Some((_, at)) = split(text) else { return Ok(false) };
    let verb = Pieces::new(&text[at..], is_final).next()?;
    Ok(verb.is_any(&["update", "delete", "db"]) || verb.text.starts_with("db."))
}
