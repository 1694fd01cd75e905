//! The collections, aliases and fields of an SQL or JQL statement.

use jettra_client::syntax::{Kind, Language, Token};

use super::vocabulary::is_keyword;
use super::{name_of, tokens};

/// A collection that a statement names.
pub struct Source {
    pub collection: String,
    /// The alias, or else the collection.
    pub qualifier: String,
}

/// Whether a token can name a field, a collection or an alias.
pub fn is_name(token: &Token<'_>) -> bool {
    match token.kind {
        Kind::Word => !token.text.starts_with(|c: char| c == '$' || c.is_ascii_digit()) && !is_keyword(token.text),
        Kind::Quoted => !token.text.starts_with('\''),
        _ => false,
    }
}

/// Whether the name of a collection follows these tokens.
pub fn expects_collection(before: &[Token<'_>]) -> bool {
    match before {
        [.., dot, _] if dot.is(".") => false,
        [.., function, open, _, _]
            if open.is("(") && ["extract", "substring", "trim"].iter().any(|name| function.is(name)) =>
        {
            false
        }
        [.., last] if last.is("from") || last.is("join") || last.is("into") || last.is("update") => true,
        [first, .., last] if last.is("on") => first.is("create") || first.is("drop"),
        [_, last] => last.is("in"),
        _ => false,
    }
}

/// Whether these tokens end with a complete operand, so that an operator, an alias or a clause follows.
pub fn ends_with_operand(before: &[Token<'_>]) -> bool {
    match before {
        [.., previous, star] if star.is("*") => {
            ["select", "distinct", ",", ".", "("].iter().any(|text| previous.is(text))
        }
        [.., last] if last.kind == Kind::Symbol => last.is(")") || last.is("?"),
        [.., dot, _] if dot.is(".") => true,
        [.., last] => {
            !is_keyword(last.text) || ["null", "true", "false", "end", "asc", "desc"].iter().any(|word| last.is(word))
        }
        [] => false,
    }
}

/// The collections of a statement, including those of its subqueries.
pub fn sources(tokens: &[Token<'_>]) -> Vec<Source> {
    let mut sources = Vec::new();
    for at in (0..tokens.len()).filter(|at| expects_collection(&tokens[..*at]) && is_name(&tokens[*at])) {
        let alias = tokens[at + 1..].iter().find(|token| !token.is("as")).filter(|token| is_name(token));
        let qualifier = name_of(alias.unwrap_or(&tokens[at]), Language::Sql);
        sources.push(Source { collection: name_of(&tokens[at], Language::Sql), qualifier });
    }
    sources
}

/// The aliases that a statement gives to columns and collections.
pub fn aliases(tokens: &[Token<'_>]) -> Vec<String> {
    let is_alias = |at: &usize| is_name(&tokens[*at]) && (tokens[at - 1].is("as") || ends_with_operand(&tokens[..*at]));
    (1..tokens.len()).filter(is_alias).map(|at| name_of(&tokens[at], Language::Sql)).collect()
}

/// The names of the fields that a statement mentions. Each part of a path is listed by itself.
pub fn fields(statement: &str) -> Vec<String> {
    let tokens = tokens(statement, Language::Sql);
    let mut declared = aliases(&tokens);
    declared.extend(sources(&tokens).into_iter().map(|source| source.collection));

    // A word in double quotes may be text, and a word before a string is a type.
    let is_field = |at: &usize| {
        let is_call = tokens.get(at + 1).is_some_and(|next| next.text.starts_with(['(', '\'']));
        is_name(&tokens[*at]) && !tokens[*at].text.starts_with('"') && !is_call
    };
    let names = (0..tokens.len()).filter(is_field).map(|at| name_of(&tokens[at], Language::Sql));
    names.filter(|name| !declared.contains(name)).collect()
}
