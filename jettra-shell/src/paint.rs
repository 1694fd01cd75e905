//! Colours of what is typed: commands, strings, numbers, operators, words of query languages.

use crate::commands;
use crate::line::{self, Kind};
use crate::vocabulary::KEYWORDS;

/// What is longer is shown as it is: it is painted anew at each key.
const LONGEST: usize = 16 * 1024;

const COMMAND: &str = "1";
const COMMENT: &str = "2";
const STRING: &str = "32";
const NUMBER: &str = "33";
const OPERATOR: &str = "35";
const FIELD: &str = "36";

/// An input with its colours. Nothing else of it changes.
pub fn painted(input: &str) -> String {
    if input.len() > LONGEST {
        return input.to_owned();
    }
    let mut out = String::with_capacity(input.len() * 2);
    let mut at = 0;
    for statement in line::shown(input) {
        let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
        let named = commands::find(&words).map_or(0, |(_, arguments)| words.len() - arguments.len());
        for (place, word) in statement.iter().enumerate() {
            let (start, end) = word.place();
            // The word `sql` may not have been typed.
            let (Some(before), Some(text)) = (input.get(at..start), input.get(start..end)) else { continue };
            out.push_str(before);
            match word.kind() {
                Kind::Json => tokens(&mut out, text, false),
                Kind::Text => tokens(&mut out, text, true),
                Kind::Quoted => colour(&mut out, text, Some(STRING)),
                Kind::Plain => colour(&mut out, text, (place < named).then_some(COMMAND)),
            }
            at = end;
        }
    }
    out.push_str(&input[at..]);
    out
}

fn colour(out: &mut String, text: &str, colour: Option<&str>) {
    match colour.filter(|_| !text.is_empty()) {
        // A new line of the terminal begins without a colour.
        Some(colour) => out.extend(["\x1b[", colour, "m", text, "\x1b[0m"]),
        None => out.push_str(text),
    }
}

/// Paints JSON, or a text of a query language.
fn tokens(out: &mut String, mut text: &str, is_query: bool) {
    while let Some(first) = text.chars().next() {
        let (length, painted) = token(text, first, is_query);
        let (token, rest) = text.split_at(length);
        colour(out, token, painted);
        text = rest;
    }
}

/// The length of the token that a text begins with, and its colour.
fn token(text: &str, first: char, is_query: bool) -> (usize, Option<&'static str>) {
    let names = |length: usize| text[length..].trim_start().starts_with(':');
    let while_in = |is_in: fn(char) -> bool| text.find(|c| !is_in(c)).unwrap_or(text.len());
    match first {
        '"' | '\'' | '`' => {
            let length = quoted(text, first);
            (length, Some(if names(length) { FIELD } else { STRING }))
        }
        '-' if is_query && text.starts_with("--") => (text.find('\n').unwrap_or(text.len()), Some(COMMENT)),
        _ if first.is_ascii_digit() => (while_in(|c| c.is_ascii_alphanumeric() || c == '.'), Some(NUMBER)),
        _ if first.is_alphabetic() || matches!(first, '_' | '$') => {
            let length = while_in(|c| c.is_alphanumeric() || matches!(c, '_' | '$' | '.'));
            let word = &text[..length];
            let is_keyword = || is_query && KEYWORDS.split(' ').any(|keyword| keyword.eq_ignore_ascii_case(word));
            let painted = match word {
                _ if first == '$' => Some(OPERATOR),
                _ if names(length) => Some(FIELD),
                "true" | "false" | "null" => Some(NUMBER),
                _ => is_keyword().then_some(COMMAND),
            };
            (length, painted)
        }
        _ => (first.len_utf8(), None),
    }
}

/// The length of what stands in quotes, with them; up to the end where they are open.
fn quoted(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        if c == quote && !is_escaped {
            return at + 1;
        }
        is_escaped = c == '\\' && !is_escaped;
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The painted parts of an input, with their colours.
    fn parts(input: &str) -> Vec<String> {
        let painted = painted(input);
        let mut plain = String::new();
        let mut parts = Vec::new();
        for (number, part) in painted.split("\x1b[").enumerate() {
            let (colour, text) = if number == 0 { ("0", part) } else { part.split_once('m').unwrap() };
            plain.push_str(text);
            if colour != "0" {
                parts.push(format!("{colour} {text}"));
            }
        }
        assert_eq!(plain, input, "only colours are added");
        parts
    }

    #[test]
    fn commands_json_and_queries_have_their_colours() {
        assert_eq!(
            parts("show dbs; find users {born: {$lt: 1900}, \"a\": 'x\\'y', b: true} --limit 2"),
            ["1 show", "1 dbs", "1 find", "36 born", "35 $lt", "33 1900", "36 \"a\"", "32 'x\\'y'", "36 b", "33 true"]
        );
        assert_eq!(
            parts("select name from users -- all\nwhere a = 'b"),
            ["1 select", "1 from", "2 -- all", "1 where", "32 'b"]
        );
        assert_eq!(parts("db.users.find({$or: [{é: 1"), ["35 $or", "36 é", "33 1"]);
        assert_eq!(parts("explain select 1"), ["1 explain", "1 select", "33 1"]);
    }

    #[test]
    fn nothing_that_is_typed_is_changed_or_lost() {
        for input in [
            "",
            ";",
            "fnid users",
            "get users 'a b",
            "insert é {\"a",
            " sql  select",
            "# c\nshow",
            "a \"\\",
            "update users\n",
        ] {
            for (end, _) in input.char_indices() {
                parts(&input[..end]);
            }
            parts(input);
        }
    }
}
