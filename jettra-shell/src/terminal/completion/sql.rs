//! Completion in SQL and JQL.

use jettra_client::syntax::{Kind, Language, Token};

use super::{CURSOR, Completion, Names};
use crate::commands::Argument;
use crate::language::{name_of, sql, tokens, vocabulary};
use crate::text::is_identifier;

/// Completes a text that ends with [`CURSOR`]. `after` follows the cursor, and may have the `FROM` clause.
pub fn complete(text: &str, after: &str, names: Names<'_>) -> Option<Completion> {
    let typed = tokens(text, Language::Sql);
    let last = typed.last().filter(|last| last.end() == text.len() && !last.text.starts_with('\''))?;
    let quote = last.text.chars().next().filter(|_| last.kind == Kind::Quoted);

    let mut statement = typed.clone();
    let after = quote.and_then(|quote| after.strip_prefix(quote)).unwrap_or(after);
    statement.extend(tokens(after, Language::Sql).into_iter().take_while(|token| !token.is(";")));

    // `ship-t` is the beginning of a name that needs quotes, or else a subtraction.
    let complete_from = |joiners: &[&str]| {
        let mut first = typed.len() - 1;
        while let [.., part, joiner] = &typed[..first]
            && joiners.contains(&joiner.text)
            && part.kind != Kind::Symbol
            && part.end() + 1 == typed[first].start
        {
            first -= 2;
        }

        let prefix: String = typed[first..].iter().map(|token| name_of(token, Language::Sql)).collect();
        let mut completion =
            Completion::new(text.len() - CURSOR.len() - typed[first].start, prefix.strip_suffix(CURSOR)?);
        offer(&mut completion, &typed[..first], &statement, quote, names);
        (!completion.candidates.is_empty()).then_some(completion)
    };
    complete_from(&[".", "-"]).or_else(|| complete_from(&["."]))
}

fn offer(
    completion: &mut Completion,
    before: &[Token<'_>],
    statement: &[Token<'_>],
    quote: Option<char>,
    names: Names<'_>,
) {
    if sql::expects_collection(before) {
        completion.offer(names(Argument::Collection, ""), |name| identifier(name, quote));
        completion.offer(sql::common_tables(before), |name| identifier(name, quote));
        if completion.candidates.is_empty()
            && quote.is_none()
            && !completion.prefix.is_empty()
            && matches!(clause(before), "from" | "join")
        {
            completion.offer_keywords("GENERATE_SERIES UNNEST", "(");
        }
        return;
    }
    if let Some(keywords) = required_keywords(before) {
        return completion.offer_keywords(if quote.is_none() { keywords } else { "" }, " ");
    }

    let sources = sql::sources(statement);
    let is_join = statement.iter().any(|token| token.is("join"));
    let depth = completion.prefix.matches('.').count();
    let write = |path: &str| {
        let parts = path.split('.').enumerate().map(|(level, name)| identifier(name, quote.filter(|_| level == depth)));
        parts.collect::<Vec<_>>().join(".")
    };

    for source in &sources {
        let paths = names(Argument::Field, &source.collection);
        let at_depth = |depth: usize| paths.iter().filter(move |path| path.matches('.').count() == depth);
        let qualifier = &source.qualifier;
        if !is_join {
            completion.offer(at_depth(depth), write);
        }
        if depth > 0 && !qualifier.contains('.') {
            completion.offer(at_depth(depth - 1).map(|path| format!("{qualifier}.{path}")), write);
        } else if is_join || *qualifier != source.collection {
            completion.offer([qualifier], |name| identifier(name, quote) + ".");
        }
    }

    if completion.candidates.is_empty() {
        let paths = further_paths(statement, &sources, names);
        completion.offer(paths.iter().filter(|path| path.matches('.').count() == depth), write);
    }

    // The aliases in a `WITH` clause are the columns of the query after it.
    if matches!(clause(before), "group" | "order" | "having") || !sql::common_tables(before).is_empty() {
        let is_column = |alias: &String| sources.iter().all(|source| source.qualifier != *alias);
        completion.offer(sql::aliases(before).into_iter().filter(is_column), |name| identifier(name, quote));
    }

    // Fields are likelier than functions, and a list of columns takes nothing else.
    if completion.candidates.is_empty() && quote.is_none() && !matches!(clause(before), "into" | "index") {
        completion.offer_keywords(vocabulary::SQL_FUNCTIONS, "(");
        completion.offer_keywords(vocabulary::SQL_OPERANDS, " ");
        match before.last().map(|token| token.text.to_lowercase()).as_deref() {
            Some("select") => completion.offer_keywords("DISTINCT", " "),
            Some("(") => completion.offer_keywords("DISTINCT SELECT", " "),
            Some("case") => completion.offer_keywords("WHEN", " "),
            _ => {}
        }
    }
}

/// The unqualified fields of a join, and the fields of the elements of each `UNNEST`.
fn further_paths(statement: &[Token<'_>], sources: &[sql::Source], names: Names<'_>) -> Vec<String> {
    let arrays = sql::unnested(statement);
    let mut all = Vec::new();
    for source in sources {
        let paths = names(Argument::Field, &source.collection);
        for (alias, array) in &arrays {
            let prefix = format!("{}.", array.strip_prefix(&format!("{}.", source.qualifier)).unwrap_or(array));
            all.extend(
                paths.iter().filter_map(|path| path.strip_prefix(&prefix)).map(|path| format!("{alias}.{path}")),
            );
        }
        all.extend(paths);
    }

    // A field of several collections needs its qualifier.
    all.sort();
    all.chunk_by(|a, b| a == b).filter(|same| same.len() == 1).flatten().cloned().collect()
}

/// The keyword of the clause that these tokens end in.
fn clause(before: &[Token<'_>]) -> &'static str {
    const CLAUSES: &str = "with select from join where group having order limit offset into values update set index returning find aggregate";
    let mut keywords = sql::enclosing(before).filter_map(|token| CLAUSES.split(' ').find(|keyword| token.is(keyword)));
    match (keywords.next(), keywords.next()) {
        // `WITH ORDINALITY` is part of a source.
        (Some("with"), Some(source @ ("from" | "join"))) => source,
        (last, _) => last.unwrap_or_default(),
    }
}

/// The keywords that may follow, or `None` if an expression follows.
fn required_keywords(before: &[Token<'_>]) -> Option<&'static str> {
    let Some((last, rest)) = before.split_last() else { return Some("SELECT WITH INSERT UPDATE DELETE") };
    let count = |keyword: &str| before.iter().filter(|token| token.is(keyword)).count();
    let is_write = before[0].is("update") || before[0].is("delete");
    Some(match last.text.to_lowercase().as_str() {
        "group" if rest.last().is_some_and(|token| token.is("within")) => "",
        "within" => "GROUP",
        "with" if rest.last().is_some_and(|token| token.is(")")) => "ORDINALITY",
        "with" => "RECURSIVE",
        "ordinality" => "AS",
        "union" | "intersect" | "except" => "ALL SELECT",
        "(" if clause(before) == "with" => "SELECT",
        "all" if !rest.last().is_some_and(|token| token.is("select")) => "SELECT",
        "group" | "order" | "partition" => "BY",
        "inner" | "left" | "right" | "full" | "cross" | "outer" => "JOIN",
        "nulls" => "FIRST LAST",
        "unique" => "INDEX",
        "index" => "ON",
        "is" => "DISTINCT NOT NULL TRUE FALSE",
        "not" if rest.last().is_some_and(|token| token.is("is")) => "DISTINCT NULL TRUE FALSE",
        "not" if sql::ends_with_operand(rest) => "BETWEEN ILIKE IN LIKE",
        "as" | "limit" | "offset" | "values" | "in" | "." => "",
        _ if !sql::ends_with_operand(before) => return None,
        _ if count("case") > count("end") => "AND ELSE END IS OR THEN WHEN",
        _ => match clause(before) {
            "with" => "AS SELECT",
            "select" => "AS FROM UNION",
            "from" | "set" if is_write => "WHERE",
            "from" => "AS CROSS EXCEPT FULL GROUP INNER INTERSECT JOIN LEFT LIMIT ORDER RIGHT UNION WHERE",
            "join" if count("join") > count("on") + count("using") + count("cross") => "AS ON USING",
            "join" => "AND CROSS EXCEPT FULL GROUP INNER INTERSECT JOIN LEFT LIMIT ORDER RIGHT UNION WHERE",
            "where" if is_write => "AND BETWEEN ILIKE IN IS LIKE NOT OR RETURNING",
            "where" => "AND BETWEEN EXCEPT GROUP ILIKE IN INTERSECT IS LIKE LIMIT NOT OR ORDER UNION",
            "group" => "EXCEPT HAVING INTERSECT LIMIT ORDER UNION",
            "having" => "AND EXCEPT INTERSECT LIMIT OR ORDER UNION",
            "order" => "ASC DESC LIMIT NULLS",
            "limit" => "OFFSET",
            "into" if last.is(")") => "SELECT VALUES",
            "into" => "DOC SELECT",
            "values" => "RETURNING",
            "update" => "SET",
            "index" if count("on") == 0 => "ON",
            "index" => "ASC DESC",
            "find" => "LIMIT ORDER WHERE",
            "aggregate" => "PIPELINE",
            _ => "",
        },
    })
}

/// A name in SQL. Backticks are the default, because a word in double quotes can also be text.
fn identifier(name: &str, quote: Option<char>) -> String {
    if quote.is_none() && is_identifier(name) && !vocabulary::is_reserved(name) {
        return name.to_owned();
    }
    let quote = quote.unwrap_or('`');
    format!("{quote}{}{quote}", name.replace(quote, &format!("{quote}{quote}")))
}
