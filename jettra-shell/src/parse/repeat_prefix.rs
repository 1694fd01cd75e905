//! The word `repeat` and its options, which precede a complete statement of any kind.

use jettra_client::syntax;

use super::statement::{Kind, Statement, Word};

/// If `text` starts with `repeat` and a statement on the same line, the words before that statement and its offset.
pub(super) fn split(text: &str) -> Option<(Statement, usize)> {
    let mut words = Statement::new();
    let mut at = 0;
    loop {
        let rest = text[at..].trim_start_matches([' ', '\t']);
        let word = rest.split(|c| syntax::is_space(c) || c == ';').next().filter(|word| !word.is_empty())?;
        at = text.len() - rest.len();

        if words.is_empty() && !word.eq_ignore_ascii_case("repeat") {
            return None;
        }
        // Each option has one value.
        if words.len() % 2 == 1 && !matches!(word, "--every" | "--count") {
            return (!syntax::starts_comment(word)).then_some((words, at));
        }

        words.push(Word::new(word.to_owned(), (at, at + word.len()), Kind::Plain));
        at += word.len();
    }
}

/// The words of the statement that a `repeat` runs, or all words of any other statement.
pub fn without_repeat<'w, 's>(words: &'w [&'s str]) -> &'w [&'s str] {
    let Some(mut rest) = crate::commands::after("repeat", words) else { return words };
    while let ["--every" | "--count", _, after @ ..] = rest {
        rest = after;
    }
    rest
}
