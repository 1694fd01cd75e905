//! The collections and aliases of an SQL or JQL statement.

use jettra_client::syntax::{Kind, Language, Token};

use super::name_of;
use super::vocabulary::is_keyword;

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
        [.., distinct, from] if distinct.is("distinct") && from.is("from") => false,
        [earlier @ .., comma] if comma.is(",") => is_in_from(earlier),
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

/// The tokens from the last to the first, without those in closed brackets.
pub fn enclosing<'t, 'a>(before: &'t [Token<'a>]) -> impl Iterator<Item = &'t Token<'a>> {
    let mut depth = 0_usize;
    before.iter().rev().filter(move |token| {
        depth += usize::from(token.is(")"));
        let is_outside = depth == 0;
        depth = depth.saturating_sub(usize::from(token.is("(")));
        is_outside
    })
}

/// Whether these tokens end directly in a `FROM` clause.
fn is_in_from(before: &[Token<'_>]) -> bool {
    const BOUNDARIES: [&str; 9] = ["from", "(", "[", "select", "where", "by", "window", "limit", "returning"];
    let mut rest = enclosing(before).skip_while(|token| !BOUNDARIES.iter().any(|word| token.is(word)));
    rest.next().is_some_and(|token| token.is("from")) && !rest.next().is_some_and(|token| token.is("distinct"))
}

/// The names that `WITH` defines.
pub fn common_tables(tokens: &[Token<'_>]) -> Vec<String> {
    let defines =
        |at: &usize| tokens[at - 1].is("as") && ["(", "materialized", "not"].iter().any(|word| tokens[*at].is(word));
    let names = (1..tokens.len()).filter(defines).filter_map(|at| enclosing(&tokens[..at - 1]).next());
    names.map(|name| name_of(name, Language::Sql)).collect()
}

/// Whether the source at a position is a function such as `UNNEST` or a name from `WITH`, and so not a collection.
pub fn is_computed_source(tokens: &[Token<'_>], at: usize) -> bool {
    let name = name_of(&tokens[at], Language::Sql);
    let is_call = tokens.get(at + 1).is_some_and(|next| next.is("("))
        && (tokens[at].is("unnest") || tokens[at].is("generate_series"));
    is_call || tokens[at].is("lateral") || common_tables(tokens).iter().any(|known| known.eq_ignore_ascii_case(&name))
}

/// The alias of each `UNNEST(path)`, with that path.
pub fn unnested(tokens: &[Token<'_>]) -> Vec<(String, String)> {
    let at_call = |at: usize| {
        let rest = tokens.get(at + 2..)?;
        let (path, after) = rest.split_at(rest.iter().position(|token| token.is(")"))?);
        let names =
            after.iter().skip(1).skip_while(|token| ["with", "ordinality", "as"].iter().any(|word| token.is(word)));

        // In `AS t(item, n)`, the element is the first column.
        let alias = match names.take(3).collect::<Vec<_>>()[..] {
            [_, open, column] if open.is("(") => column,
            [alias, ..] if is_name(alias) => alias,
            _ => return None,
        };
        Some((name_of(alias, Language::Sql), path.iter().map(|part| name_of(part, Language::Sql)).collect::<String>()))
    };
    (0..tokens.len()).filter(|at| tokens[*at].is("unnest")).filter_map(at_call).collect()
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
        if is_computed_source(tokens, at) {
            continue;
        }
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
