//! Warnings about `JETTRA_` variables that no program reads.

use std::collections::BTreeMap;

use jettra_client::nearest;

use super::keys::KEYS;
use crate::sys::secret_file;

/// The start of the name of every variable of this product.
pub(super) const PREFIX: &str = "JETTRA_";

/// The variable that names the configuration file, as `--config` does.
pub(super) const CONFIG_PATH: &str = "JETTRA_CONFIG";

/// The variables of the shell, which often shares a node's environment, and that of builds with injected bugs.
const READ_ELSEWHERE: &[&str] = &[
    "JETTRA_CACERT",
    "JETTRA_CERT",
    "JETTRA_HISTORY",
    "JETTRA_KEY",
    "JETTRA_LOCK_DB",
    "JETTRA_LOCK_NAME",
    "JETTRA_LOCK_TOKEN",
    "JETTRA_MIGRATE_SOURCE",
    "JETTRA_MIGRATE_SOURCE_FILE",
    "JETTRA_MIGRATE_TARGET",
    "JETTRA_MIGRATE_TARGET_FILE",
    "JETTRA_NEW_PASSWORD",
    "JETTRA_NEW_PASSWORD_FILE",
    "JETTRA_PASSWORD",
    "JETTRA_PASSWORD_FILE",
    "JETTRA_PLANTED_BUG",
    "JETTRA_SHELL_CONFIG",
    "JETTRA_URL",
    "JETTRA_USER",
];

/// The variables that configure a node.
pub(super) fn known() -> Vec<String> {
    let files = KEYS.iter().filter(|key| key.is_secret()).map(|key| format!("{}{}", key.env, secret_file::SUFFIX));
    KEYS.iter().map(|key| key.env).chain([CONFIG_PATH]).map(str::to_owned).chain(files).collect()
}

/// One warning for each unknown variable. It omits the value, which may be a secret.
pub(super) fn warn_of_unknown(env: &BTreeMap<String, String>) -> Vec<String> {
    let known = known();
    let mut warnings = Vec::new();
    for (name, value) in env {
        let is_read = known.contains(name) || READ_ELSEWHERE.contains(&name.as_str());
        if name.starts_with(PREFIX) && !value.is_empty() && !is_read && !is_service_link(name, env) {
            warnings.push(format!("unknown variable {name} is ignored: {}", hint(name, &known)));
        }
    }
    warnings
}

/// Whether Kubernetes has set `name` for a Service, or Docker for a link. Both also set `<SERVICE>_PORT` to a URL.
fn is_service_link(name: &str, env: &BTreeMap<String, String>) -> bool {
    let is_url = |value: &str| ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme));
    let services = env.iter().filter(|(_, value)| is_url(value)).filter_map(|(name, _)| name.strip_suffix("_PORT"));
    let mut endings = services.filter_map(|service| name.strip_prefix(service));
    if endings.any(|ending| matches!(ending, "_PORT" | "_NAME") || ending.starts_with("_ENV_")) {
        return true;
    }

    // These are recognized by their form, because a container may override `JETTRA_PORT` with a number.
    let words: Vec<&str> = name.split('_').collect();
    words.windows(2).any(|pair| matches!(pair, ["SERVICE", "HOST" | "PORT"]))
        || words.windows(3).any(|triple| matches!(triple, ["PORT", _, "TCP" | "UDP" | "SCTP"]))
}

fn hint(name: &str, known: &[String]) -> String {
    let without_suffix = name.strip_suffix(secret_file::SUFFIX);
    if let Some(key) = KEYS.iter().find(|key| Some(key.env) == without_suffix) {
        return format!("only secrets have a variable with {}; set {}", secret_file::SUFFIX, key.env);
    }

    // With the common prefix, all short names would resemble each other.
    let candidates: Vec<String> = known.iter().map(|name| name.trim_start_matches(PREFIX).to_lowercase()).collect();
    match nearest(name.trim_start_matches(PREFIX), candidates.iter().map(String::as_str)) {
        Some(meant) => format!("did you mean {PREFIX}{}?", meant.to_uppercase()),
        None => "see --help for the keys".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(assignments: &str) -> Vec<String> {
        let pairs = assignments.split_whitespace().filter_map(|assignment| assignment.split_once('='));
        warn_of_unknown(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    #[test]
    fn an_unknown_variable_is_named_with_a_hint() {
        for (name, hint) in [
            ("JETTRA_DATADIR", "did you mean JETTRA_DATA_DIR?"),
            ("JETTRA_MONGODB_PORT", "did you mean JETTRA_MONGO_PORT?"),
            ("JETTRA_ADMIN_PASSWD_FILE", "did you mean JETTRA_ADMIN_PASSWORD_FILE?"),
            ("JETTRA_TLS_KEY_FILE", "only secrets have a variable with _FILE; set JETTRA_TLS_KEY"),
            ("JETTRA_COLOUR", "see --help for the keys"),
        ] {
            let found = warnings(&format!("{name}=1 JETTRA_PORT=tcp://192.0.2.1:8080"));
            assert_eq!(found, [format!("unknown variable {name} is ignored: {hint}")]);
        }
    }

    #[test]
    fn variables_of_the_shell_and_of_service_links_get_no_warning() {
        let found = warnings(
            "PATH=/bin JETTRA_EMPTY= JETTRA_CONFIG=c.json JETTRA_URL=u JETTRA_PASSWORD_FILE=p JETTRA_CLUSTER_SECRET_FILE=s
             JETTRA_PORT=8080 JETTRA_SERVICE_HOST=192.0.2.1 JETTRA_SERVICE_PORT_HTTP=8080 JETTRA_PORT_8080_TCP_PROTO=tcp
             JETTRA_DB_PORT=tcp://192.0.2.1:8080 JETTRA_DB_NAME=/app/jettra-db JETTRA_DB_ENV_LANG=C",
        );
        assert!(found.is_empty(), "{found:?}");
    }
}
