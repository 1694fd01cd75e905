//! What a query does, judged by its tokens: comments and strings do not count.

use std::ops::Range;

use jettra_client::syntax::{self, Kind, Language, Token};

use super::{name_of, sql, tokens};

/// The prefix with which [`counting`] explains an SQL statement.
pub const EXPLAIN: &str = "EXPLAIN ";
/// The methods that change the documents that one filter matches.
const FILTERED_WRITES: &str = "deleteOne deleteMany remove update updateOne updateMany replaceOne findAndModify \
    findOneAndDelete findOneAndUpdate findOneAndReplace";

/// The first word of a query, in lower case.
pub fn first_word(query: &str) -> String {
    let rest = &query[syntax::blank_len(query)..];
    rest[..syntax::word_len(rest)].to_lowercase()
}

/// Whether a statement is an SQL query, which may also begin with `WITH`, `VALUES` or a bracket.
pub fn is_select(query: &str) -> bool {
    let first = syntax::tokens(query, Language::Sql).find(|token| !token.is_blank() && !token.is("("));
    first.is_some_and(|first| first.is("select") || first.is("with") || first.is("values"))
}

/// Whether a statement is an SQL write of documents or definitions, which may also begin with `WITH`.
pub fn is_sql_write(query: &str) -> bool {
    let has = |word: &str| syntax::tokens(query, Language::Sql).any(|token| token.is(word));
    match first_word(query).as_str() {
        "insert" | "replace" | "update" | "delete" | "merge" | "truncate" | "create" | "drop" | "alter" => true,
        "with" => ["into", "update", "delete"].into_iter().any(has),
        _ => false,
    }
}

/// Whether the author of a statement expects that it may have no effect, so that neither a note nor `--must-find` applies.
pub fn may_do_nothing(query: &str) -> bool {
    let has = |word: &str| syntax::tokens(query, Language::Sql).any(|token| token.is(word));
    match first_word(query).as_str() {
        "db" => methods(query).iter().any(|method| matches!(*method, "runCommand" | "adminCommand" | "aggregate")),
        "create" | "drop" => has("if") && has("exists"),
        _ => has("into"),
    }
}

/// The methods that a mongosh query calls.
pub fn methods(query: &str) -> Vec<&str> {
    let tokens = tokens(query, Language::of(query));
    let calls = tokens.windows(3).filter(|call| call[0].text == "." && call[2].text == "(");
    calls.map(|call| call[1].text).collect()
}

/// The positions of the calls of `passwordPrompt()`.
pub fn password_prompts(query: &str) -> Vec<Range<usize>> {
    let tokens = tokens(query, Language::of(query));
    let calls = tokens.windows(3).filter(|call| call[0].text == "passwordPrompt" && call[1].is("(") && call[2].is(")"));
    calls.map(|call| call[0].start..call[2].end()).collect()
}

/// A query up to its last token, so that more can be appended to it.
pub fn without_trailing_comments(query: &str) -> &str {
    &query[..tokens(query, Language::of(query)).last().map_or(0, Token::end)]
}

/// What to tell a person before a query runs, if it deletes or overwrites data.
pub fn warning(query: &str) -> Option<&'static str> {
    let words: Vec<String> = query.split_whitespace().take(3).map(str::to_lowercase).collect();
    let verb = if words == ["insert", "or", "replace"] { "replace".to_owned() } else { first_word(query) };
    let mut actions = methods(query);
    if verb == "db" && actions.contains(&"explain") {
        return None;
    }
    if actions.contains(&"bulkWrite") {
        // Its operations are the names of members. The warning about deletes takes precedence.
        let tokens = tokens(query, Language::JavaScript);
        actions.extend(
            tokens.windows(3).filter(|name| name[0].text == "{" && name[2].text == ":").map(|name| unquoted(&name[1])),
        );
        actions.retain(|action| action.ends_with("One") || action.ends_with("Many"));
        actions.sort_unstable();
    }
    let tokens = tokens(query, Language::of(query));
    let command =
        tokens.windows(4).find(|call| matches!(call[0].text, "runCommand" | "adminCommand") && call[1].is("("));
    actions.extend(command.map(|call| unquoted(if call[2].is("{") { &call[3] } else { &call[2] })));
    actions.push(&verb);
    actions.into_iter().find_map(|action| match action {
        "delete" | "drop" | "dropIndex" | "dropIndexes" | "dropSearchIndex" | "convertToCapped" | "deleteMany"
        | "deleteOne" | "findOneAndDelete" | "remove" => Some("This statement deletes data."),
        "update" | "findAndModify" | "updateMany" | "updateOne" | "replaceOne" | "findOneAndUpdate"
        | "findOneAndReplace" => Some("This statement modifies data."),
        "dropDatabase" => Some("This statement deletes the database and all its collections."),
        "dropUser" | "dropAllUsers" | "dropAllUsersFromDatabase" => Some("This statement deletes users."),
        "stepDown" | "replSetStepDown" => Some("This statement changes the leader."),
        "replace" => Some("This statement overwrites the documents that have the same ids."),
        _ => None,
    })
}

/// A statement that writes nothing, and whose plan reports the number of documents that `query` would change or delete.
pub fn counting(query: &str) -> Option<String> {
    let verb = first_word(query);
    if verb != "db" {
        return matches!(verb.as_str(), "update" | "delete").then(|| format!("{EXPLAIN}{query}"));
    }

    let tokens = tokens(query, Language::JavaScript);
    let is_selector = |name: &str| matches!(name, "getSiblingDB" | "getCollection");
    let call = tokens.windows(3).find(|call| call[0].is(".") && call[2].is("(") && !is_selector(call[1].text))?;
    match call[1].text {
        "drop" if receiver_name(query).is_some_and(|name| !name.is_empty()) => {
            Some(format!("{}countDocuments({{}}).explain()", &query[..call[1].start]))
        }
        // Appended to a comment, `.explain()` would be ignored and the write would run.
        method if FILTERED_WRITES.split(' ').any(|write| write == method) => {
            Some(format!("{}.explain()", without_trailing_comments(query)))
        }
        _ => None,
    }
}

/// The database in which a mongosh call runs, if it names one.
pub fn other_database(query: &str) -> Option<String> {
    if methods(query).contains(&"adminCommand") {
        return Some("admin".to_owned());
    }
    let tokens = tokens(query, Language::of(query));
    let call = tokens.windows(3).rfind(|call| call[0].text == "getSiblingDB" && call[1].is("("))?;
    Some(name_of(&call[2], Language::JavaScript))
}

/// The collections that a query, or a pipeline alone, expects to exist.
pub fn collections(query: &str) -> Vec<String> {
    let is_pipeline = query.starts_with('[');
    let language = if is_pipeline { Language::JavaScript } else { Language::of(query) };
    let tokens = tokens(query, language);
    // The collections are those of another database.
    if tokens.iter().any(|token| token.text == "getSiblingDB") {
        return Vec::new();
    }

    let mut names = match language {
        _ if is_pipeline => Vec::new(),
        Language::JavaScript => {
            let is_expected = |method: &str| !matches!(method, "drop" | "bulkWrite") && !method.starts_with("insert");
            receiver(&tokens).filter(|(_, method)| is_expected(method)).map(|(name, _)| name).into_iter().collect()
        }
        Language::Sql => sources(query, &tokens),
    };
    for (at, _) in tokens.iter().enumerate().filter(|(_, token)| unquoted(token) == "$lookup") {
        let from = tokens[at..].windows(3).find(|member| unquoted(&member[0]) == "from" && member[1].text == ":");
        names.extend(from.map(|member| unquoted(&member[2]).to_owned()));
    }
    names.sort();
    names.dedup();
    names
}

/// The collection whose method a mongosh query calls.
pub fn receiver_name(query: &str) -> Option<String> {
    receiver(&tokens(query, Language::JavaScript)).map(|(name, _)| name)
}

/// The collection and the first method of a mongosh query.
fn receiver<'a>(tokens: &[Token<'a>]) -> Option<(String, &'a str)> {
    let is_call = |call: &[Token<'_>]| call[1].text == "(" && call[0].text != "getCollection";
    let method = tokens.windows(2).position(is_call)?;
    let parts =
        tokens.get(1..method)?.iter().filter(|token| token.kind != Kind::Symbol && token.text != "getCollection");
    let name = parts.map(|part| name_of(part, Language::JavaScript)).collect::<Vec<_>>().join(".");
    Some((name, tokens[method].text))
}

/// The collections after `FROM`, `JOIN`, `UPDATE` and JQL's `IN`, outside of brackets.
fn sources(query: &str, tokens: &[Token<'_>]) -> Vec<String> {
    let (mut names, mut depth) = (Vec::new(), 0);
    for (at, pair) in tokens.windows(2).enumerate() {
        let (keyword, name) = (&pair[0], &pair[1]);
        depth +=
            i32::from(matches!(keyword.text, "(" | "[" | "{")) - i32::from(matches!(keyword.text, ")" | "]" | "}"));
        let is_other_use = at > 0 && (tokens[at - 1].is("distinct") || tokens[at - 1].text == ".");
        let introduces = match keyword.text.to_lowercase().as_str() {
            "from" | "join" => depth == 0 && !is_other_use && !sql::is_computed_source(tokens, at + 1),
            "update" => at == 0,
            "in" => at == 1,
            _ => false,
        };
        match name.kind {
            Kind::Quoted if introduces => names.push(unquoted(name).to_owned()),
            // JQL takes names such as `order-lines` without quotes.
            Kind::Word if introduces => {
                let rest = query[name.start..].split(|c: char| !(c.is_alphanumeric() || "_.-".contains(c)));
                names.extend(rest.take(1).filter_map(|name| name.split("--").next()).map(str::to_owned));
            }
            _ => {}
        }
    }
    names
}

fn unquoted<'a>(token: &Token<'a>) -> &'a str {
    token.text.trim_matches(['\'', '"', '`'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bulk_write_gets_the_warning_of_its_most_destructive_operation() {
        let bulk = |operations: &str| warning(&format!("db.c.bulkWrite([{operations}])"));
        assert_eq!(bulk("{insertOne: {document: {remove: 'deleteOne'}}}"), None);
        assert_eq!(bulk("{updateOne: {}}"), warning("db.c.findOneAndReplace({}, {})"));
        assert_eq!(bulk("{updateOne: {}}, {'deleteMany': {}}"), Some("This statement deletes data."));
        assert_eq!(warning("db.c.findOneAndDelete({})"), Some("This statement deletes data."));
    }

    #[test]
    fn only_queries_that_destroy_data_have_a_warning() {
        for query in [
            "/* a */ update c SET n = 0",
            "DELETE FROM c",
            "db.c./**/deleteMany /**/ ({})",
            "db.c.updateOne(",
            "db.dropDatabase()",
            "db.runCommand({'drop': 'c'})",
            "db.runCommand('dropDatabase')",
        ] {
            assert!(warning(query).is_some(), "{query}");
        }
        for query in [
            "SELECT 'a.drop()' FROM c",
            "db.c.find() // .remove(",
            "db.c.explain().deleteMany({})",
            "INSERT INTO updates (a) VALUES (1)",
        ] {
            assert_eq!(warning(query), None, "{query}");
        }
    }

    #[test]
    fn a_write_is_counted_by_its_plan() {
        for (query, expected) in [
            ("delete FROM c WHERE a", Some("EXPLAIN delete FROM c WHERE a")),
            ("db.c.deleteMany({}) // all", Some("db.c.deleteMany({}).explain()")),
            ("db.getCollection('c').drop()", Some("db.getCollection('c').countDocuments({}).explain()")),
            ("db.c.bulkWrite([{deleteOne: {filter: {}}}])", None),
            ("REPLACE INTO c (_id) VALUES (1)", None),
        ] {
            assert_eq!(counting(query).as_deref(), expected, "{query}");
        }
    }

    #[test]
    fn collections_are_found_in_every_language() {
        for (query, expected) in [
            ("SELECT 'from x' FROM a JOIN \"b c\" ON a.x IS DISTINCT FROM y -- from z", "a,b c"),
            ("SELECT TRIM(' ' FROM x) FROM a", "a"),
            ("UPDATE a SET n = 1 WHERE n IN (1)", "a"),
            ("AGGREGATE IN a-b PIPELINE [{$lookup: {from: 'c'}}]", "a-b,c"),
            ("db.a.b.find({from: 'x'}).limit(1)", "a.b"),
            ("db['a'].countDocuments()", "a"),
            ("db.getCollection('a').find()", "a"),
            (r#"[{"$lookup": {"from": "c"}}]"#, "c"),
            ("WITH w AS (SELECT 1), v(n) AS (SELECT 2) SELECT * FROM W JOIN v ON TRUE JOIN a ON TRUE", "a"),
            ("SELECT * FROM a CROSS JOIN UNNEST(b) c CROSS JOIN LATERAL UNNEST(c.d) e", "a"),
            ("db.a.drop()", ""),
            ("INSERT INTO a (n) VALUES (1)", ""),
        ] {
            assert_eq!(collections(query).join(","), expected, "{query}");
        }
    }
}
