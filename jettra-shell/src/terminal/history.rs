//! The history file, and the filter that keeps passwords out of it.

use std::path::PathBuf;

use jettra_client::syntax;

use crate::commands::begins_like_login;
use crate::parse::{self, Statement, Word};
use crate::platform;
use crate::text;

/// Lowercase fragments which suggest that a query contains a password.
const PASSWORD_MARKERS: [&str; 6] = [".auth(", "createuser", "updateuser", "passw", "pwd", "identified by"];

/// Whether to add a line to the history. Empty lines and lines that may contain a secret are excluded.
pub fn is_worth_keeping(typed: &str) -> bool {
    if typed.to_ascii_uppercase().contains("AGE-SECRET-KEY-") {
        return false;
    }

    let statements = parse::read(typed).statements;
    !typed.trim().is_empty() && !text::has_credentials(typed) && !statements.iter().any(may_contain_password)
}

fn may_contain_password(statement: &Statement) -> bool {
    let words: Vec<&str> = statement.iter().map(|word| word.text.as_str()).collect();
    let words = parse::without_repeat(&words);
    let is_password = |word: &&str| word.to_lowercase().starts_with("password=");
    // `change password` prompts for the passwords, so an argument may be a password typed by mistake.
    let says_passwords = matches!(words[..], [first, second, _, ..] if first.eq_ignore_ascii_case("change") && second.eq_ignore_ascii_case("password"));
    begins_like_login(words)
        || says_passwords
        || words.iter().any(is_password)
        || statement.iter().any(|word| is_user_and_host(word) || is_query_with_password(word))
}

fn is_query_with_password(word: &Word) -> bool {
    let text = word.text.to_lowercase();
    word.is_text()
        && (syntax::has_password(&word.text) || PASSWORD_MARKERS.iter().any(|telling| text.contains(telling)))
}

/// Whether a word looks like `user:password@host`, a URL without its scheme.
fn is_user_and_host(word: &Word) -> bool {
    !word.is_data() && word.text.split_once(':').is_some_and(|(_, rest)| rest.contains('@'))
}

/// The path of the history file: `JETTRA_HISTORY`, or else a file in the user's state directory, if there is one.
pub fn file() -> Option<PathBuf> {
    platform::path_in("JETTRA_HISTORY").or_else(|| Some(platform::state_directory()?.join("jettra/history")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_stay_out_of_the_history() {
        for kept in [
            "insert logins {\"a\":1}",
            "connect http://host:8080",
            "find users {\"mail\":\"ada@host.example\"}",
            "insert t {\"site\":\"http://a.example/\",\"mail\":\"b@c\"}",
            "get users ada@host.example",
            "count login",
            "db.users.find({mail:'ada@host.example'})",
            "select * from users where mail = 'a:b@c'",
        ] {
            assert!(is_worth_keeping(kept), "{kept}");
        }
        for dropped in [
            "restore archive shop identity=AGE-SECRET-KEY-1X",
            "show dbs; LOGIN admin secret",
            "logn admin hunter3",
            "lgoin hunter3",
            "auth admin hunter3",
            "connect http://admin:hunter2@host",
            "conect admin:hunter2@host",
            "use shop; connect 'https://admin:hun/ter2@host'",
            "insert t {\"url\":\"http://a:hunter2@host\"}",
            "db.auth(\"admin\", \"hunter3\")",
            "db.createUser({user: 'eva', pwd: 'hunter3'})",
            "ALTER USER eva PASSWORD 'hunter3'",
            "db.auth ('admin', 'hunter3')",
            "repeat login admin hunter3",
            "  ",
        ] {
            assert!(!is_worth_keeping(dropped), "{dropped}");
        }
    }
}
