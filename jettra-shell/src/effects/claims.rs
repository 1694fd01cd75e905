//! The commands and statements that are confirmed even if they change nothing.
//!
//! The others fail in that case, report a count, or confirm a state that holds either way, as `set retention` does. `delete`
//! states its own claim, because it must first resolve its id.

use jettra_client::syntax::{Kind, Language};

use super::items::{Item, Listing, MemberState};
use super::{Claim, Condition};
use crate::commands::is_reserved;
use crate::language::{inspect, name_of, tokens};
use crate::shell::Shell;

/// The claim of a command, if it needs a test. The command itself reports invalid arguments.
pub fn claim_of(shell: &Shell, command: &str, arguments: &[&str]) -> Option<Claim> {
    let current = shell.database.as_deref();
    if arguments.contains(&"--dry-run") {
        return None;
    }

    Some(match (command, arguments) {
        ("create db", [name, ..]) => Claim::creates(Item::Database((*name).to_owned())),
        ("drop db", [name]) => Claim::removes(Item::Database((*name).to_owned())),
        ("create col", [name, ..]) => Claim::creates(collection(current?, name)?),
        ("drop col", [name]) => Claim::removes(collection(current?, name)?),
        ("create index", _) => adds_index(current?, arguments.iter().find(|word| !word.starts_with("--"))?),
        ("drop index", [collection, name]) => removes_index(current?, collection, &format!("no index {name:?}")),

        ("change user", [_, "discard-old"]) => {
            changes_user(false).saying("the user has no retained password, so nothing was discarded".to_owned())
        }
        ("change user", [_, changes @ ..]) if !changes.contains(&"password") => {
            changes_user(changes.iter().all(|change| change.starts_with("revoke=")))
        }
        ("end token", [id]) if *id != "all" => Claim::removes(Item::Login((*id).to_owned()))
            .saying(format!("no active login has the token id {id}, so nothing was revoked")),

        ("cluster pause", [node]) => moves(node, MemberState::Paused, "was already paused"),
        ("cluster resume", [node]) => moves(node, MemberState::Active, "was not paused"),
        ("cluster promote" | "cluster register", [node]) => moves(node, MemberState::Voter, "was already a voter"),
        ("cluster demote", [node]) | ("cluster register", [node, "--replica"] | ["--replica", node]) => {
            moves(node, MemberState::Replica, "was already a read replica")
        }

        ("sql", [query]) => match inspect::first_word(query).as_str() {
            "db" => of_mongosh(current?, &shell.parameters.bind_query(query).ok()?.text)?,
            "create" => of_create_index(current?, query)?,
            _ => return None,
        },
        _ => return None,
    })
}

fn of_mongosh(database: &str, query: &str) -> Option<Claim> {
    let tokens = tokens(query, Language::JavaScript);
    let call = tokens.windows(2).position(|pair| pair[1].text == "(" && pair[0].text != "getCollection")?;
    let argument = tokens.get(call + 2).filter(|token| token.kind == Kind::Quoted);
    let argument = argument.map(|token| name_of(token, Language::JavaScript));
    let receiver = inspect::receiver_name(query)?;

    Some(match tokens[call].text {
        "getSiblingDB" => {
            let rest = &query[tokens.get(call + 3)?.end()..];
            // The node rejects a second one, and the recursion must end.
            if inspect::methods(&format!("db{rest}")).contains(&"getSiblingDB") {
                return None;
            }
            of_mongosh(&argument?, &format!("db{rest}"))?
        }
        "dropDatabase" => Claim::removes(Item::Database(database.to_owned())),
        "createCollection" | "createView" => Claim::creates(collection(database, &argument?)?),
        "drop" => Claim::removes(collection(database, &receiver)?),
        "createIndex" | "createIndexes" | "ensureIndex" => adds_index(database, &receiver),
        "dropIndexes" => removes_index(database, &receiver, "no such index"),
        "grantRolesToUser" => changes_user(false),
        "revokeRolesFromUser" => changes_user(true),
        _ => return None,
    })
}

/// `CREATE INDEX … ON collection (…)`. With `IF NOT EXISTS`, its author expects that it may do nothing.
fn of_create_index(database: &str, query: &str) -> Option<Claim> {
    let tokens = tokens(query, Language::Sql);
    let on = tokens.iter().position(|token| token.is("on"))?;
    let [name, bracket] = tokens.get(on + 1..)?.first_chunk()?;

    let is_conditional = tokens[..on].iter().any(|token| token.is("exists"));
    (bracket.is("(") && !is_conditional).then(|| adds_index(database, &name_of(name, Language::Sql)))
}

/// `None` for a collection that listings may omit.
fn collection(database: &str, name: &str) -> Option<Item> {
    let is_listed = !is_reserved(name) && !name.starts_with("system.");
    is_listed.then(|| Item::Collection { database: database.to_owned(), name: name.to_owned() })
}

fn indexes(database: &str, collection: &str) -> Condition {
    Condition::Unchanged(Listing::Indexes { database: database.to_owned(), collection: collection.to_owned() })
}

fn adds_index(database: &str, collection: &str) -> Claim {
    let note = format!("{collection} already has this index, so nothing was created");
    Claim { void_if: indexes(database, collection), note, is_search: false }
}

fn removes_index(database: &str, collection: &str, missing: &str) -> Claim {
    let note = format!("{database}.{collection} has {missing}, so nothing was deleted");
    Claim { void_if: indexes(database, collection), note, is_search: true }
}

fn changes_user(only_revokes: bool) -> Claim {
    let note = if only_revokes {
        "the user has no such role, so nothing was revoked; list the roles with: show users"
    } else {
        "the user's roles and databases were already as requested, so nothing was changed"
    };
    Claim { void_if: Condition::Unchanged(Listing::Users), note: note.to_owned(), is_search: only_revokes }
}

/// The claim to have put a member into a state.
fn moves(node: &str, state: MemberState, instead: &str) -> Claim {
    Claim::creates(Item::Member { node: node.to_owned(), state }).saying(format!("{node} {instead}"))
}
