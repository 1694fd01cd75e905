//! The table of commands. To add a command, write its file in one of the folders and add a line to [`TABLE`] and one to
//! `help/examples.txt`.

mod activity;
mod backup;
mod cluster;
mod command;
mod documents;
mod effect;
mod files;
mod help;
mod query;
mod relaxed;
mod retention;
mod schema;
mod session;
pub mod typed;
mod users;

pub use command::{Argument, Command, checked_name};
pub use documents::id::constructor_len;
pub use effect::with_missing_name;
pub use files::{expand_home, is_standard_input};
pub use help::group_names;
use jettra_client::nearest;
pub use query::fields::sample_paths;

use crate::failure::Failure;
use crate::parse::Word;
use crate::text;

/// The usage of `find`, whose options `explain` shares.
pub const FIND_USAGE: &str = query::find::COMMAND.usage;

/// All commands, in the order in which `help` lists them.
pub const TABLE: &[Command] = &[
    session::connect::COMMAND,
    session::login::COMMAND,
    session::logout::COMMAND,
    session::whoami::COMMAND,
    users::change_password::COMMAND,
    users::show_tokens::COMMAND,
    users::end_token::COMMAND,
    cluster::nodes::COMMAND,
    cluster::leader::COMMAND,
    cluster::status::COMMAND,
    cluster::doctor::COMMAND,
    cluster::health::COMMAND,
    cluster::events::COMMAND,
    cluster::report::COMMAND,
    cluster::register::COMMAND,
    cluster::deregister::COMMAND,
    cluster::promote::COMMAND,
    cluster::demote::COMMAND,
    cluster::stop::COMMAND,
    cluster::safe_to_stop::COMMAND,
    cluster::pause::COMMAND,
    cluster::resume::COMMAND,
    cluster::transfer::COMMAND,
    cluster::autopilot::COMMAND,
    cluster::placement::COMMAND,
    cluster::settings::COMMAND,
    cluster::log_level::COMMAND,
    cluster::upgrade::COMMAND,
    cluster::show_config::COMMAND,
    cluster::show_metrics::COMMAND,
    users::show_users::COMMAND,
    users::create_user::COMMAND,
    users::change_user::COMMAND,
    users::drop_user::COMMAND,
    users::show_audit::COMMAND,
    schema::show_dbs::COMMAND,
    session::use_db::COMMAND,
    schema::show_collections::COMMAND,
    schema::describe::COMMAND,
    schema::create_db::COMMAND,
    schema::create_col::COMMAND,
    schema::alter_col::COMMAND,
    schema::natural_order::COMMAND,
    schema::show_options::COMMAND,
    schema::rename_db::COMMAND,
    schema::rename_col::COMMAND,
    schema::drop_db::COMMAND,
    schema::drop_col::COMMAND,
    schema::show_indexes::COMMAND,
    schema::create_index::COMMAND,
    schema::drop_index::COMMAND,
    activity::show_index_usage::COMMAND,
    activity::show_slow_queries::COMMAND,
    activity::show_contention::COMMAND,
    activity::show_locks::COMMAND,
    activity::show_writers::COMMAND,
    activity::show_jobs::COMMAND,
    activity::show_operations::COMMAND,
    activity::kill::COMMAND,
    documents::insert::COMMAND,
    query::find::COMMAND,
    query::explain::COMMAND,
    query::aggregate::COMMAND,
    query::sql::COMMAND,
    query::steps::COMMAND,
    query::it::COMMAND,
    documents::get::COMMAND,
    query::count::COMMAND,
    documents::update::COMMAND,
    documents::patch::COMMAND,
    documents::delete::COMMAND,
    documents::batch::COMMAND,
    schema::check_rules::COMMAND,
    session::begin::COMMAND,
    session::commit::COMMAND,
    session::rollback::COMMAND,
    documents::import::COMMAND,
    documents::export::COMMAND,
    backup::create_backup::COMMAND,
    backup::show_backups::COMMAND,
    backup::schedule_backups::COMMAND,
    backup::alter_backup_schedule::COMMAND,
    backup::show_backup_schedule::COMMAND,
    backup::fetch_backup::COMMAND,
    backup::verify_backup::COMMAND,
    backup::restore::COMMAND,
    backup::undo::COMMAND,
    backup::show_restores::COMMAND,
    backup::drop_backup::COMMAND,
    documents::history::COMMAND,
    documents::show_version::COMMAND,
    documents::revert::COMMAND,
    retention::show_storage::COMMAND,
    retention::set_retention::COMMAND,
    retention::erase_documents::COMMAND,
    retention::purge_history::COMMAND,
    retention::show_cleanup::COMMAND,
    documents::watch::COMMAND,
    documents::watch::ALL_DATABASES,
    retention::show_resume_point::COMMAND,
    documents::tail::COMMAND,
    session::format::COMMAND,
    session::timing::COMMAND,
    session::source::COMMAND,
    session::edit::COMMAND,
    session::repeat::COMMAND,
    session::clear::COMMAND,
    help::COMMAND,
    session::exit::COMMAND,
];

/// Returns the command that `words` start with, and its arguments. The longest name wins, so `connect node` takes
/// precedence over `connect`.
pub fn find<'w, 's>(words: &'w [&'s str]) -> Option<(&'static Command, &'w [&'s str])> {
    let named = TABLE.iter().flat_map(|command| command.names().map(move |name| (command, name)));
    let begun = named.filter_map(|(command, name)| Some((command, after(name, words)?)));
    begun.min_by_key(|(_, after)| after.len())
}

/// Like [`find`], for a parsed statement.
pub fn named_by(statement: &[Word]) -> Option<(&'static Command, &[Word])> {
    let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
    let (command, arguments) = find(&words)?;
    Some((command, &statement[words.len() - arguments.len()..]))
}

/// The command that a statement runs, and its arguments.
///
/// # Errors
/// If the command is unknown, or a line of the statement could be a separate command.
pub fn recognize(statement: &[Word]) -> Result<(&'static Command, &[Word]), Failure> {
    if let Some(line) = statement.iter().find_map(|word| word.ambiguous_line.as_deref()) {
        let line: String = line.chars().take(60).collect();
        return Err(Failure::Message(format!(
            "the line {line:?} could continue the query before it or be a command of its own, so neither was run; end the query with \
             ';', or join the two lines"
        )));
    }

    let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
    named_by(statement).ok_or_else(|| Failure::Message(unknown(&words)))
}

/// Returns the words after `name` if `words` start with it, ignoring case.
pub fn after<'w, 's>(name: &str, words: &'w [&'s str]) -> Option<&'w [&'s str]> {
    let mut rest = words;
    for part in name.split(' ') {
        let (first, others) = rest.split_first()?;
        if !first.eq_ignore_ascii_case(part) {
            return None;
        }
        rest = others;
    }
    Some(rest)
}

/// The error message for an unknown command, with a suggestion if a name is similar.
pub fn unknown(words: &[&str]) -> String {
    // The word after a misspelt `login` may be a password, so do not echo it.
    let most = if begins_like_login(words) { 1 } else { 2 };
    let said: Vec<&str> = words.iter().take(most).copied().collect();
    let names = || TABLE.iter().flat_map(Command::names);
    let joined = said.join(" ");
    if jettra_client::syntax::is_script(&joined) {
        return "unknown command: the shell does not run JavaScript; write values into the statement, or use mongosh for scripts".into();
    }
    let two = nearest(&joined, names());
    let first = || nearest(said.first().copied().unwrap_or_default(), names());
    // `cluster` alone is not similar to any full name, but is the first word of several.
    let begun = || {
        TABLE
            .iter()
            .map(|command| command.name)
            .chain(names())
            .find(|name| name.split(' ').next() == said.first().copied())
    };
    let said = text::plain(&joined);
    // A single word that exactly starts a command's name is more likely incomplete than misspelt.
    let begins = if most == 2 && words.len() == 1 { begun() } else { None };
    match begins.or(two).or_else(first).or_else(begun) {
        Some(name) => format!("unknown command {said:?}; did you mean {name:?}? List the commands with: help"),
        None => format!("unknown command {said:?}; list the commands with: help"),
    }
}

/// The first words of lines that may contain a password: `login`, and its equivalents in other shells.
const LOGIN_WORDS: [&str; 4] = ["login", "auth", "password", "passwd"];

/// Whether the first word resembles one of [`LOGIN_WORDS`], and the words do not name another command.
pub fn begins_like_login(words: &[&str]) -> bool {
    let Some(first) = words.first() else { return false };
    let other_command = find(words).is_some_and(|(command, _)| command.name != "login");
    !other_command && nearest(first, LOGIN_WORDS.into_iter()).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_found_by_name_and_alias() {
        let found = |words: &[&str]| find(words).map(|(command, rest)| (command.name, rest.len()));
        assert_eq!(found(&["show", "version", "users", "a", "1_2"]), Some(("show version", 3)));
        assert_eq!(found(&["SHOW", "dbs"]), Some(("show dbs", 0)));
        assert_eq!(found(&["cluster", "add", "http://b"]), Some(("cluster register", 1)));
        assert_eq!(found(&["cluster", "nodes"]), Some(("federated nodes", 0)));
        assert_eq!(found(&[r"\c", "shop"]), Some(("use", 1)));
        assert_eq!(found(&["quit"]), Some(("exit", 0)));
        assert_eq!(found(&["connect", "http://a"]), Some(("connect", 1)));
        assert_eq!(found(&["connect", "node", "http://a"]), Some(("connect", 1)));
        assert_eq!(found(&["create", "database", "x"]), Some(("create db", 1)));
        assert_eq!(found(&["show"]), None);
    }

    #[test]
    fn an_unknown_command_is_named_with_the_nearest() {
        assert_eq!(
            unknown(&["fnid", "users"]),
            r#"unknown command "fnid users"; did you mean "find"? List the commands with: help"#
        );
        assert!(unknown(&["federated", "ndoes"]).contains(r#""federated nodes""#));
        assert!(unknown(&["cluster"]).contains(r#""cluster status""#));
        assert_eq!(unknown(&["xyzzy"]), r#"unknown command "xyzzy"; list the commands with: help"#);
    }

    #[test]
    fn the_table_is_in_order() {
        for command in TABLE {
            assert!(command.usage.trim_start_matches('[').starts_with(command.name), "{}", command.name);
            assert!(command.help.ends_with(|c: char| c.is_alphanumeric() || c == ')'), "{}", command.name);
            for other in TABLE {
                let hidden = other.name != command.name && command.name.starts_with(&format!("{} ", other.name));
                assert!(!hidden, "{} hides {}", other.name, command.name);
            }
        }
    }
}
