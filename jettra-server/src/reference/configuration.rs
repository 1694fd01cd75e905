//! `docs/reference/configuration.md`.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::{bytes, check_region, count, millis, table};
use crate::config::{Config, Flags, KEYS, Key, Kind};
use crate::state::Settings;

/// The replicated settings, in the order of [`Settings`].
pub const SETTINGS: &[(&str, &str)] = &[
    (
        "maxDocumentBytes",
        "Maximum size of a document as JSON. A document of a `bson` database may meet it as BSON instead",
    ),
    ("maxVersions", "Previous versions retained per document beyond the recovery window"),
    ("maxVersionBytes", "Total size of the previous versions of one document"),
    ("tombstoneMs", "Time for which a deleted document can be restored"),
    (
        "maxChangeRevisions",
        "Revisions for which changes are retained for watchers; the versions that they carry may expire earlier",
    ),
    ("recoveryWindowMs", "Length of the [recovery window](../operate/history.md), limited by `tombstoneMs`"),
    ("recoveryWindowBytes", "Size of the recovery window, with every version counted at its full length"),
    ("recoveryWindowLocked", "1 [locks the recovery window](../operate/history.md#lock-the-window)"),
    (
        "changeStreamMs",
        "Time for which everything that [change streams](../guide/change-streams.md#how-far-back-a-stream-resumes) need is retained; 0 leaves that to the other settings",
    ),
    (
        "describeAppends",
        "1 makes change events [list only the elements](../guide/queries.md#updates-of-large-documents) that an update has appended to an array",
    ),
    ("requestMs", "Time for which the result of a request with an `Idempotency-Key` is retained"),
    ("maxRequests", "Number of such results"),
    ("maxRequestBytes", "Total size of such results"),
    ("sessionMs", "Time for which an idle client session is retained"),
    ("maxSessions", "Number of client sessions; nine tenths of it is the maximum number of logins"),
    ("maxSessionOutcomes", "Unacknowledged results per session"),
    ("maxDatabases", "Number of databases, excluding `_system`"),
    ("maxCollections", "Number of collections in all databases"),
    ("insertionOrder", "1 makes new collections keep insertion order, unless their database has its own default"),
    (
        "dropRevokesRoles",
        "1 makes the drop of a database also revoke [MongoDB's roles](../operate/roles.md#dropped-databases) on it",
    ),
    ("maxEvents", "Entries retained in the cluster event log"),
    ("maxEventBytes", "Total size of those entries"),
    ("eventMs", "Time for which a cluster event is retained"),
    ("digestCheckMs", "Interval between comparisons of the members' data"),
    ("scrubIntervalMs", "Interval at which each node verifies its disk; 0 pauses the scrub"),
    ("backupEveryMs", "Interval between scheduled backups, at least 10 s; 0 turns them off"),
    ("backupKeep", "Number of scheduled backups to retain"),
    ("backupContinuous", "1 archives all changes between scheduled backups"),
    ("backupBacklogBytes", "Changes that each node holds while the archive is unreachable; 0 means 1 GiB"),
    ("backupRemoveUploaded", "1 deletes a scheduled backup from its node once it is in the bucket"),
    ("backupTo", "Bucket that receives copies of scheduled backups, as `s3://bucket/folder`"),
    ("backupUsers", "Public age keys, separated by commas, for which full backups include the encrypted users"),
    ("backupRecipients", "Public age keys, separated by commas, for which backups and the archive are encrypted"),
    (
        "scramVerifiers",
        "1 stores [SCRAM verifiers](../operate/security.md#mongodb-clients); a node with `MongoPort` sets it at startup",
    ),
    (
        "autopilotVoters",
        "Number of voters that the [autopilot](../operate/autopilot.md) maintains, at least 3; 0 turns replacement off",
    ),
    ("autopilotReplaceAfterMs", "Time for which a voter is inactive before the autopilot replaces it"),
    ("autopilotRemoveAfterMs", "Further time before the autopilot removes the replaced member"),
    ("autopilotStableMs", "Time for which a member is healthy before the autopilot gives it leadership or a vote"),
    (
        "autopilotRebalance",
        "1 lets the autopilot [restore the spread](../operate/autopilot.md#restore-the-spread) of the voters over the zones",
    ),
];

/// A valid value for every setting.
pub fn all_settings() -> Map<String, Value> {
    // Unset optional settings are not serialized, so set them.
    let (backup_to, backup_users) = ("set".to_owned(), "set".to_owned());
    let all = Settings {
        backup_every_ms: 60_000,
        backup_keep: 1,
        recovery_window_locked: 1,
        change_stream_ms: 1,
        describe_appends: 1,
        insertion_order: 1,
        drop_revokes_roles: 1,
        backup_continuous: 1,
        backup_backlog_bytes: 1,
        backup_remove_uploaded: 1,
        backup_to,
        backup_users,
        backup_recipients: "set".to_owned(),
        scram_verifiers: 1,
        autopilot_voters: Some(3),
        autopilot_rebalance: 1,
        ..Settings::default()
    };
    all.with_window().with_scrub_interval().with_autopilot().to_map()
}

/// `value` in the unit that the name of its key or setting implies.
fn with_unit(name: &str, value: u64) -> String {
    match name {
        "Port" | "MongoPort" | "ProbePort" => value.to_string(),
        _ if name.ends_with("Bytes") => bytes(value),
        _ if name.ends_with("Ms") => millis(value),
        _ => count(value),
    }
}

/// The description and the default in a key's help.
fn split_help(key: &Key) -> (&'static str, &'static str) {
    key.help.strip_suffix(']').and_then(|help| help.rsplit_once(" [default: ")).unwrap_or((key.help, "none"))
}

fn key_row(key: &Key) -> [String; 4] {
    let (description, default) = split_help(key);
    let flag = key.flag.map(|flag| format!("<br>`--{flag}`")).unwrap_or_default();
    let values = match &key.kind {
        Kind::Text => "string".to_owned(),
        Kind::Secret => "secret".to_owned(),
        Kind::Switch => "boolean".to_owned(),
        Kind::List => "list".to_owned(),
        Kind::Number(range) => {
            format!("{} to {}", with_unit(key.name, *range.start()), with_unit(key.name, *range.end()))
        }
    };
    let default = default.parse().map_or_else(|_| default.to_owned(), |number| with_unit(key.name, number));
    [format!("**`{}`**<br>`{}`{flag}", key.name, key.env), values, default, description.to_owned()]
}

fn accepts(name: &str, value: u64) -> bool {
    Settings::check(&Map::from_iter([(name.to_owned(), value.into())])).is_ok()
}

/// The last value that the setting accepts on the way from `accepted` to `limit`, by bisection.
fn last_accepted(name: &str, mut accepted: u64, mut limit: u64) -> u64 {
    assert!(accepts(name, accepted), "{name} rejects {accepted}");
    if accepts(name, limit) {
        return limit;
    }
    while accepted.abs_diff(limit) > 1 {
        let middle = accepted.midpoint(limit);
        *(if accepts(name, middle) { &mut accepted } else { &mut limit }) = middle;
    }
    accepted
}

#[test]
fn the_page_lists_every_key_and_setting() {
    let rows = KEYS.iter().map(|key| key_row(key));
    check_region("configuration.md", "keys", &table(["Key, variable, flag", "Values", "Default", "Description"], rows));

    let (all, defaults) =
        (all_settings(), Settings::default().with_window().with_scrub_interval().with_autopilot().to_map());
    assert!(all.keys().eq(SETTINGS.iter().map(|(name, _)| name)), "describe every setting in SETTINGS: {all:?}");
    let rows = SETTINGS.iter().map(|&(name, description)| {
        let (values, default) = match all[name].as_u64() {
            Some(valid) => {
                let [min, max] = [0, u64::MAX].map(|limit| with_unit(name, last_accepted(name, valid, limit)));
                (format!("{min} to {max}"), with_unit(name, defaults.get(name).and_then(Value::as_u64).unwrap_or(0)))
            }
            None => ("string".to_owned(), "none".to_owned()),
        };
        [format!("`{name}`"), values, default, description.to_owned()]
    });
    check_region("configuration.md", "settings", &table(["Setting", "Values", "Default", "Description"], rows));
}

#[test]
fn the_help_states_the_real_defaults() {
    let config = Config::resolve(None, &BTreeMap::new(), &Flags::default()).unwrap().config;
    let effective: Value = serde_json::from_str(&config.masked_json()).unwrap();
    let mut compared = 0;
    for key in KEYS {
        if let Ok(stated) = serde_json::from_str::<Value>(split_help(key).1) {
            assert_eq!(effective[key.name], stated, "{}", key.name);
            compared += 1;
        }
    }
    assert!(compared >= 20, "only {compared} keys state a number or a boolean");
}
