//! The structure and the words of SQL and mongosh text, as far as completion, highlighting and advice need them.
//!
//! This is not a parser: it works on incomplete text, and the node decides whether a statement is valid.

pub mod inspect;
pub mod mongosh;
pub mod projection;
pub mod sql;
pub mod vocabulary;

use jettra_client::syntax::{self, Kind, Language, Token};

/// The tokens of a text, without spaces and comments.
pub fn tokens(text: &str, language: Language) -> Vec<Token<'_>> {
    syntax::tokens(text, language).filter(|token| !token.is_blank()).collect()
}

/// The name that a token stands for, without its quotes and their escapes. The closing quote may be missing.
pub fn name_of(token: &Token<'_>, language: Language) -> String {
    if token.kind != Kind::Quoted {
        return token.text.to_owned();
    }

    let escape = if language == Language::Sql { char::from(token.text.as_bytes()[0]) } else { '\\' };
    let mut characters = token.text[1..token.text.len() - usize::from(token.is_closed)].chars();
    let mut name = String::new();
    while let Some(c) = characters.next() {
        name.extend(if c == escape { characters.next() } else { Some(c) });
    }
    name
}

/// The paths that a mongosh call or a pipeline expects stored documents to have. The node checks those of SQL.
pub fn fields(statement: &str) -> Vec<String> {
    match inspect::first_word(statement).as_str() {
        "db" => mongosh::fields(statement, mongosh::Role::Options),
        "aggregate" => mongosh::fields(statement, mongosh::Role::Stage),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_references_to_stored_fields_count() {
        for (statement, expected) in [
            ("db.c.find({a: {$gt: 1}, $or: [{'b.c': '$x'}], d: {e: 1}}, {f: 1}).sort({g: 1})", "a,b.c,d,f,g"),
            ("db.c.updateOne({a: {$elemMatch: {b: 1}}}, {$set: {c: 1}}, {upsert: true})", "a,a.b"),
            ("db.c.aggregate([{$group: {_id: '$a', n: {$sum: '$b'}}}, {$sort: {n: 1}}])", "a,b"),
            ("db.c.aggregate([{$project: {a: 1, n: '$$NOW'}}, {$count: 'm'}, {$match: {m: 1}}])", "a"),
            ("db.c.distinct('a')", "a"),
            ("db.c.insertOne({a: '$b'})", ""),
        ] {
            assert_eq!(fields(statement).join(","), expected, "{statement}");
        }
    }
}
