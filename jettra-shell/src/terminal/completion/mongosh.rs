//! Completion in mongosh text and in JSON arguments.

use jettra_client::syntax::{Kind, Language};

use super::{CURSOR, Completion, Names, quoted};
use crate::commands::Argument;
use crate::language::mongosh::{Nesting, Role};
use crate::language::{inspect, name_of, tokens, vocabulary};
use crate::text::is_identifier;

/// Completes a text that ends with [`CURSOR`]. `root` is its role if it is a JSON argument.
pub fn complete(text: &str, root: Role, collection: &str, names: Names<'_>) -> Option<Completion> {
    let tokens = tokens(text, Language::JavaScript);
    let last = tokens.last().filter(|last| last.end() == text.len() && last.kind != Kind::Regex)?;
    let quote = last.text.chars().next().filter(|_| last.kind == Kind::Quoted);

    // A name that needs quotes may have been begun without them.
    let unquoted_start = text.trim_end_matches(|c: char| c.is_alphanumeric() || "_$.-".contains(c)).len();
    let start = if quote.is_some() { last.start } else { unquoted_start };
    let typed = text[start..].strip_suffix(CURSOR)?;
    let prefix = if quote.is_some() { name_of(last, Language::JavaScript) } else { text[start..].to_owned() };

    let before = &tokens[..tokens.partition_point(|token| token.start < start)];
    let mut nesting = Nesting::new(root);
    before.iter().for_each(|token| nesting.take(token));
    let Some(scope) = nesting.scopes.last() else { return member(&text[..start], typed, names) };
    if !matches!(before.last()?.text, "{" | "[" | "(" | "," | ":") {
        return None;
    }

    let mut completion = Completion::new(typed.len(), prefix.strip_suffix(CURSOR)?);
    let paths = || names(Argument::Field, collection);
    if scope.bracket == "{" && !scope.is_at_value {
        offer_keys(&mut completion, &nesting, scope.role, quote, paths);
        return Some(completion);
    }

    let string = |name: &str| quoted(name, quote.unwrap_or('"'));
    let collections = || names(Argument::Collection, "");
    match (scope.name.as_str(), scope.role) {
        _ if matches!(before, [db, bracket] if db.is("db") && bracket.is("[")) => {
            completion.offer(collections(), |name| string(name) + "]");
        }
        ("getCollection", _) => completion.offer(collections(), |name| string(name) + ")"),
        ("getSiblingDB", _) => completion.offer(names(Argument::Database, ""), |name| string(name) + ")"),
        ("from" | "coll" | "into" | "viewOn", Role::Options) | ("$out" | "$merge" | "$unionWith", Role::Stage) => {
            completion.offer(collections(), string);
        }
        ("distinct" | "localField", Role::Options) | ("$unset", Role::Stage) if scope.position == 0 => {
            completion.offer(paths(), string);
        }
        _ if nesting.value_role() == Role::Expression && (quote.is_some() || typed.starts_with('$')) => {
            completion.offer(paths().iter().map(|path| format!("${path}")), string);
            completion.offer(["$$ROOT", "$$NOW", "$$REMOVE"], string);
        }
        _ if quote.is_none() && !typed.is_empty() && scope.bracket != "(" => {
            completion.offer(vocabulary::LITERALS.split_whitespace(), str::to_owned);
        }
        _ => {}
    }
    Some(completion)
}

fn offer_keys(
    completion: &mut Completion,
    nesting: &Nesting<'_>,
    role: Role,
    quote: Option<char>,
    paths: impl Fn() -> Vec<String>,
) {
    let key = |name: &str| match quote {
        None if is_identifier(name.trim_start_matches('$')) => name.to_owned(),
        _ => quoted(name, quote.unwrap_or('"')),
    };

    let owner = nesting.scopes.iter().rev().nth(1).map_or("", |scope| scope.name.as_str());
    let has_paths =
        matches!(role, Role::Filter | Role::Element | Role::Paths | Role::Document | Role::Assignments | Role::Output);
    if !has_paths || completion.prefix.starts_with('$') {
        return completion.offer(vocabulary::keys(role, owner).split_whitespace(), key);
    }

    // One level at a time. In a document, a key with a dot would not be a path.
    let depth = if role == Role::Document { 0 } else { completion.prefix.matches('.').count() };
    let parent = nesting.parent_path();
    let paths = paths();
    let relative = paths.iter().filter_map(|path| path.strip_prefix(&parent));
    completion.offer(relative.filter(|path| path.matches('.').count() == depth), key);
}

/// Completes a collection or a method. `typed` is the dotted name that follows `head`.
fn member(head: &str, typed: &str, names: Names<'_>) -> Option<Completion> {
    let (object, path) = typed.split_once('.')?;
    let calls = inspect::methods(head);
    let method = |name: &str| format!(".{name}(");
    let mut completion = Completion::new(1 + path.len(), path);

    let methods = match (object, calls.last().copied()) {
        ("rs", _) => vocabulary::REPLICA_SET_METHODS,
        ("db", _) | ("", Some("getSiblingDB")) => {
            if object == "db" {
                completion.offer(names(Argument::Collection, ""), accessor);
            }
            if let Some((collection, begun)) = path.rsplit_once('.') {
                begun.clone_into(&mut completion.prefix);
                let methods = vocabulary::COLLECTION_METHODS.split_whitespace();
                completion.offer(methods, |name| accessor(collection) + &method(name));
                return Some(completion);
            }
            vocabulary::DATABASE_METHODS
        }
        ("", None | Some("getCollection")) => vocabulary::COLLECTION_METHODS,
        ("", Some("count" | "size" | "itcount" | "toArray")) => "",
        ("", _) if calls.contains(&"find") => vocabulary::CURSOR_METHODS,
        ("", _) if calls.contains(&"aggregate") => "explain pretty toArray",
        ("", Some("explain")) => "aggregate countDocuments deleteMany distinct find updateMany",
        _ => "",
    };
    completion.offer(methods.split_whitespace().filter(|name| !calls.contains(name)), method);
    Some(completion)
}

/// The text after `db` that names a collection.
fn accessor(collection: &str) -> String {
    if collection.split('.').all(is_identifier) {
        format!(".{collection}")
    } else {
        format!("[{}]", quoted(collection, '"'))
    }
}
