//! Syntax highlighting of the input line: commands, strings, numbers, operators and keywords.

use jettra_client::syntax::{self, Language};

use crate::commands::{self, Argument};
use crate::language::{self, sql, vocabulary};
use crate::parse::{self, Kind};
use crate::text::colour::{self, NUMBER, STRING};

/// Longer input is not highlighted, because each key press highlights all of it again.
const MAX_INPUT_BYTES: usize = 16 * 1024;

const COMMAND: &str = colour::BOLD;
const COMMENT: &str = colour::DIM;
const OPERATOR: &str = "35";
const FIELD: &str = "36";
const FUNCTION: &str = "34";
const ALIAS: &str = "3";
const FILE: &str = "4";

/// Adds ANSI colour codes to the input, and changes nothing else.
pub fn highlighted(input: &str) -> String {
    if input.len() > MAX_INPUT_BYTES {
        return input.to_owned();
    }
    let mut out = String::with_capacity(input.len() * 2);
    let mut at = 0;
    for statement in parse::read(input).statements {
        let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
        let found = commands::find(parse::without_repeat(&words)).or_else(|| commands::find(&words));
        let named = found.map_or(0, |(_, arguments)| words.len() - arguments.len());
        for (place, word) in statement.iter().enumerate() {
            let (start, end) = word.place();
            // Skip a word that is not in the input, such as an implied `sql`.
            let (Some(before), Some(text)) = (input.get(at..start), input.get(start..end)) else { continue };
            out.push_str(before);
            let is_file =
                place >= named && found.is_some_and(|(command, _)| command.argument(place - named) == Argument::File);
            match word.kind() {
                _ if is_file => colour::push(&mut out, text, Some(FILE)),
                Kind::Json => tokens(&mut out, text, false),
                Kind::Text => tokens(&mut out, text, true),
                Kind::Quoted => colour::push(&mut out, text, Some(STRING)),
                Kind::Plain => colour::push(&mut out, text, (place < named).then_some(COMMAND)),
            }
            at = end;
        }
    }
    out.push_str(&input[at..]);
    out
}

/// Highlights a JSON argument or a query.
fn tokens(out: &mut String, text: &str, is_query: bool) {
    let language = if is_query { Language::of(text) } else { Language::JavaScript };
    let is_sql = language == Language::Sql;
    let aliases = if is_sql { sql::aliases(&language::tokens(text, language)) } else { Vec::new() };
    for token in syntax::tokens(text, language) {
        // A field may be a path: `address.city: …`.
        let path = text[token.end()..].trim_start_matches(|c: char| c.is_alphanumeric() || matches!(c, '_' | '.'));
        let is_field = path.trim_start().starts_with(':');
        let painted = match token.kind {
            syntax::Kind::Space | syntax::Kind::Symbol => None,
            syntax::Kind::Comment | syntax::Kind::MisplacedComment => Some(COMMENT),
            syntax::Kind::Word if token.text.starts_with('$') => Some(OPERATOR),
            _ if !is_sql && token.text.trim_start_matches(['"', '\'']).starts_with('$') => {
                Some(if is_field { OPERATOR } else { FIELD })
            }
            _ if is_sql && token.text.starts_with('`') => Some(FIELD),
            _ if is_field => Some(FIELD),
            syntax::Kind::Quoted | syntax::Kind::Regex => Some(STRING),
            _ if token.text.starts_with(|c: char| c.is_ascii_digit()) => Some(NUMBER),
            _ if matches!(token.text, "true" | "false" | "null") => Some(NUMBER),
            _ if is_sql && text[..token.start].ends_with('.') => Some(FIELD),
            _ if is_sql && vocabulary::is_keyword(token.text) => Some(COMMAND),
            _ if text[token.end()..].starts_with('(') => Some(FUNCTION),
            _ => aliases.iter().any(|alias| alias == token.text).then_some(ALIAS),
        };
        colour::push(out, token.text, painted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The highlighted parts of an input, each with its colour code.
    fn parts(input: &str) -> Vec<String> {
        let painted = highlighted(input);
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
        assert_eq!(parts("db.users.find({$or: [{é: 1"), ["34 find", "35 $or", "36 é", "33 1"]);
        assert_eq!(parts("select max(o.n) from c o"), ["1 select", "34 max", "3 o", "36 n", "1 from", "3 o"]);
        assert_eq!(parts("repeat import a.csv c"), ["1 repeat", "1 import", "4 a.csv"]);
        assert_eq!(parts("aggregate c [{'$unwind': '$a'}]"), ["1 aggregate", "35 '$unwind'", "36 '$a'"]);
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
