//! The top-level fields that a projection includes.

use jettra_client::syntax::{Language, Token};

use super::mongosh::{Nesting, Role};
use super::{inspect, name_of, tokens};

/// The fields of a list such as `name,address.city`, or of an object. `None` if it only excludes fields.
pub fn of_fields(fields: &str) -> Option<Vec<String>> {
    if fields.trim_start().starts_with('{') {
        return of_object(&tokens(fields, Language::JavaScript));
    }
    included(fields.split(',').map(|path| (path.trim().to_owned(), true)).filter(|(path, _)| !path.is_empty()))
}

/// The fields of a mongosh `find` with a projection, or of a pipeline that ends with one.
pub fn of_query(query: &str) -> Option<Vec<String>> {
    match inspect::first_word(query).as_str() {
        "db" => last_projection(query, Role::Options),
        "aggregate" => of_pipeline(&query[query.find('[')?..]),
        _ => None,
    }
}

/// The fields of a pipeline whose last stage, apart from those that select or order rows, is `$project` or `$group`.
pub fn of_pipeline(pipeline: &str) -> Option<Vec<String>> {
    last_projection(pipeline, Role::Stage)
}

fn last_projection(text: &str, root: Role) -> Option<Vec<String>> {
    let tokens = tokens(text, Language::JavaScript);
    let mut nesting = Nesting::new(root);
    let mut fields = None;

    for (index, token) in tokens.iter().enumerate() {
        let objects = nesting.scopes.iter().filter(|scope| scope.bracket == "{").count();
        let starts_value = index > 0 && matches!(tokens[index - 1].text, ":" | "," | "(");
        match nesting.scopes.last().map(|scope| (scope.role, scope.name.as_str(), scope.is_at_value)) {
            _ if !starts_value => {}
            Some((_, "find" | "projection", _)) if objects == 0 && nesting.value_role() == Role::Paths => {
                fields = of_object(&tokens[index..]);
            }
            Some((Role::Stage, stage, true)) if objects == 1 => match stage {
                "$match" | "$sort" | "$limit" | "$skip" => {}
                "$project" => fields = of_object(&tokens[index..]),
                "$group" => fields = included(members(&tokens[index..]).into_iter().map(|(key, _)| (key, true))),
                _ => fields = None,
            },
            _ => {}
        }
        nesting.take(token);
    }
    fields
}

fn of_object(tokens: &[Token<'_>]) -> Option<Vec<String>> {
    included(members(tokens).into_iter().map(|(key, value)| (key, !matches!(value, "0" | "false"))))
}

/// The keys of the object that `tokens` start with, each with the first token of its value.
fn members<'a>(tokens: &[Token<'a>]) -> Vec<(String, &'a str)> {
    let mut members = Vec::new();
    let mut key = String::new();
    let mut depth = 0;
    for pair in tokens.windows(2) {
        match pair[0].text {
            "{" | "[" | "(" => depth += 1,
            "}" | "]" | ")" => depth -= 1,
            ":" if depth == 1 => members.push((key.clone(), pair[1].text)),
            "," if depth == 1 => key.clear(),
            _ if depth == 1 => key += &name_of(&pair[0], Language::JavaScript),
            _ => {}
        }
        if depth <= 0 {
            break;
        }
    }
    members
}

fn included(paths: impl Iterator<Item = (String, bool)>) -> Option<Vec<String>> {
    let mut fields = vec!["_id".to_owned()];
    let mut has_inclusion = false;
    for (path, is_included) in paths {
        let field = path.split('.').next().unwrap_or_default();
        has_inclusion |= is_included;
        if !is_included {
            fields.retain(|known| *known != path);
        } else if !fields.iter().any(|known| known == field) {
            fields.push(field.to_owned());
        }
    }
    has_inclusion.then_some(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_inclusion_names_the_fields() {
        for (query, expected) in [
            ("db.c.find({a: 1}, {b: 1, 'c.d': 1, 'c.e': true}).sort({x: 1})", Some("_id,b,c")),
            ("db.c.find().projection({_id: 0, n: {$add: ['$a', 1]}})", Some("n")),
            ("db.c.find({a: 1}, {b: 0})", None),
            ("db.c.find({a: 1})", None),
            ("db.c.aggregate([{$group: {_id: null, n: {$sum: 1}}}, {$sort: {n: 1}}])", Some("_id,n")),
            ("db.c.aggregate([{$project: {a: 1}}, {$set: {b: 1}}])", None),
            ("db.c.aggregate([{$unionWith: {coll: 'd', pipeline: [{$project: {a: 1}}]}}])", None),
            ("AGGREGATE IN c PIPELINE [{$project: {a: 1}}]", Some("_id,a")),
        ] {
            assert_eq!(of_query(query).map(|fields| fields.join(",")).as_deref(), expected, "{query}");
        }
        assert_eq!(of_fields("name, address.city").unwrap(), ["_id", "name", "address"]);
    }
}
