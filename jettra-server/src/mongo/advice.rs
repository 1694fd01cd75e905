//! Rewords the remedies in error messages that only an HTTP client could follow.
//!
//! Messages also come from stored outcomes and from members of earlier releases, so they are translated on their way out.

/// A phrase and its replacement. A phrase precedes those that it contains.
const REMEDIES: &[(&str, &str)] = &[
    (", or repeat it with the same Idempotency-Key", ", unless the driver retries it"),
    ("this Idempotency-Key ", "this transaction number "),
    ("allow more time with timeout=", "allow more time with maxTimeMS"),
    (", a statement of POST /api/command", ""),
    ("(see GET /api/explain)", "(see explain)"),
    ("GET /api/dbs lists", "listDatabases lists"),
    ("GET /api/dbs/*/cols lists", "listCollections lists"),
    ("GET /api/users lists", "usersInfo lists"),
    ("administrators make them: POST /api/dbs", "only an administrator can create it"),
    ("(POST /api/index)", "(createIndexes)"),
    ("POST /api/change-password with oldPassword and newPassword", "use `change password` in jettra-shell"),
    ("with POST /api/change-password", "with `change password` in jettra-shell"),
    ("with POST /api/cluster/register and the other cluster routes", "with the cluster commands of jettra-shell"),
    ("curl -X POST http://<a member>/api/cluster/register -d '*'", "run `cluster register` in jettra-shell"),
    ("curl -X POST */api/cluster/upgrade", "run `cluster upgrade` in jettra-shell"),
    ("see GET /api/cluster/doctor", "run `cluster doctor` in jettra-shell"),
    ("see GET /api/cluster", "run `cluster status` in jettra-shell"),
];

/// The message for the user of a driver.
pub fn for_driver(message: &str) -> String {
    let mut message = message.to_owned();
    for (phrase, replacement) in REMEDIES {
        // An asterisk stands for a name or a URL.
        let (head, tail) = phrase.split_once('*').unwrap_or((phrase, ""));
        let Some((before, rest)) = message.rsplit_once(head) else { continue };
        let Some((_, after)) = rest.split_once(tail) else { continue };
        message = [before, replacement, after].concat();
    }
    message
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const SHARED_CODE: &str =
        "auth cluster/local cluster/routing document error mongo net query raft service state transaction";
    /// Files whose remedies no command of a driver can return.
    const UNREACHABLE: &str = "tests tests.rs advice.rs auth/credentials.rs auth/logins.rs auth/mod.rs split_brain.rs \
        service/admin/history.rs apply/membership.rs";

    fn check(path: &Path) {
        if UNREACHABLE.split(' ').any(|name| path.ends_with(name)) {
            return;
        }
        if let Ok(entries) = path.read_dir() {
            return entries.for_each(|entry| check(&entry.unwrap().path()));
        }

        let source = std::fs::read_to_string(path).unwrap_or_default();
        let lines = source.lines().map(str::trim_start).take_while(|line| *line != "mod tests {");
        let code = lines.filter(|line| !line.starts_with("//")).collect::<Vec<_>>().join("\n").replace("\\\n", "");
        let mentions_http =
            |line: &str| ["/api/", "Idempotency-Key", "timeout="].iter().any(|term| line.contains(term));

        // A driver cannot name a version.
        for line in code.lines().filter(|line| mentions_http(line) && !line.contains("/api/versions")) {
            assert!(!mentions_http(&for_driver(line)), "add a remedy for {}: {line}", path.display());
        }
    }

    #[test]
    fn no_message_recommends_http_to_a_driver() {
        for folder in SHARED_CODE.split(' ') {
            check(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(folder));
        }

        let message = "database d has no collection /api/c; GET /api/dbs/d/cols lists them";
        assert_eq!(for_driver(message), "database d has no collection /api/c; listCollections lists them");
    }
}
