//! Recognizes the keys of JettraDBVM, the predecessor of JettraDB, so that its configuration files can be reused.

use serde_json::Value;

/// The key that configured a JettraDBVM cluster.
const FEDERATED_SERVERS: &str = "FederatedServers";
/// Obsolete keys that are ignored. The cluster itself and the stored users replace these settings.
const OBSOLETE_KEYS: [&str; 4] = ["Role", "SessionTimeout", "ClusterID", "Mode"];
/// The prefixes of other obsolete keys.
const PREFIXES: [&str; 2] = ["system_", "admin"];

/// Returns the settings to use instead if the key is a non-empty `FederatedServers`. If that key were ignored, each node
/// would silently create its own standalone database.
pub(super) fn needs_another_cluster(name: &str, value: &Value) -> Option<&'static str> {
    let is_empty = match value {
        Value::Array(servers) => servers.is_empty(),
        Value::String(servers) => servers.trim().is_empty(),
        Value::Null => true,
        _ => false,
    };
    (name.eq_ignore_ascii_case(FEDERATED_SERVERS) && !is_empty).then_some(
        "\"distributed\": true on every node, \"Bootstrap\": true on the first node only, and \"Peers\" to the URLs \
         of the other nodes",
    )
}

/// Whether `name` is an obsolete key that can be ignored.
pub(super) fn is_without_meaning(name: &str) -> bool {
    let known = OBSOLETE_KEYS.iter().chain(&[FEDERATED_SERVERS]).any(|key| key.eq_ignore_ascii_case(name));
    known || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
