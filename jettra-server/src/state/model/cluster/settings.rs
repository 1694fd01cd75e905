//! The replicated cluster settings.

use std::time::Duration;

use jettra_client::wire::AutopilotPolicy;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::document::names::quote_truncated;
use crate::document::options::INSERTION_ORDER;
use crate::error::{Error, Result};
use crate::sys::{age_key, s3};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
const MIB: u64 = 1 << 20;
/// A limit below one of these three defaults overrides the recovery window, so `apply` depends on them.
pub const DEFAULT_VERSIONS: u32 = 100;
pub const DEFAULT_VERSION_BYTES: u64 = 64 * MIB;
const DEFAULT_CHANGE_REVISIONS: u64 = 1_000_000;
const DEFAULT_WINDOW_MS: u64 = 60 * 60 * 1000;
const DEFAULT_WINDOW_BYTES: u64 = 4 << 30;

/// Every limit that affects `apply` is here, so that replicas agree. The configuration file only seeds the settings at
/// bootstrap.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Settings {
    /// The maximum size of a document.
    pub max_document_bytes: u64,
    /// The previous versions that are retained per document.
    pub max_versions: u32,
    /// The total size of the previous versions that are retained per document.
    pub max_version_bytes: u64,
    /// How long a deleted document can be restored, in milliseconds of cluster time.
    pub tombstone_ms: u64,
    /// The number of revisions that the change log retains.
    pub max_change_revisions: u64,
    /// The length of the recovery window, if it was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_window_ms: Option<u64>,
    /// The logical size beyond which the recovery window is shortened, if it was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_window_bytes: Option<u64>,
    /// 1 if only an administrator can shorten the recovery window.
    #[serde(skip_serializing_if = "is_zero")]
    pub recovery_window_locked: u64,
    /// How long everything that change streams need is retained, whatever the other retention settings say; 0 if it is off.
    #[serde(skip_serializing_if = "is_zero")]
    pub change_stream_ms: u64,
    /// 1 if a change record has only the elements that an update has appended to an array.
    #[serde(skip_serializing_if = "is_zero")]
    pub describe_appends: u64,
    /// How long the outcome of an idempotent request is retained, in milliseconds of cluster time.
    pub request_ms: u64,
    /// The maximum number of stored outcomes of idempotent requests.
    pub max_requests: u64,
    /// Bytes of those outcomes.
    pub max_request_bytes: u64,
    /// How long an idle session is retained, in milliseconds of cluster time.
    pub session_ms: u64,
    /// The maximum number of sessions, and also of token records.
    pub max_sessions: u64,
    /// The maximum number of unacknowledged outcomes per session.
    pub max_session_outcomes: u32,
    /// The maximum number of databases, excluding `_system`.
    pub max_databases: u32,
    /// The maximum number of collections in all databases.
    pub max_collections: u32,
    /// 1 if new collections keep insertion order, unless their database or their options say otherwise.
    #[serde(skip_serializing_if = "is_zero")]
    pub insertion_order: u64,
    /// 1 if dropping a database also revokes MongoDB's roles on it.
    #[serde(skip_serializing_if = "is_zero")]
    pub drop_revokes_roles: u64,
    /// The maximum number of entries in the cluster event log.
    pub max_events: u64,
    /// Bytes of those events.
    pub max_event_bytes: u64,
    /// The maximum age of an event. It is enforced when the next event is written.
    pub event_ms: u64,
    /// The interval between comparisons of the replicas' digests.
    pub digest_check_ms: u64,
    /// The interval between the starts of two scrub passes, if it was set; 0 pauses the scrub.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scrub_interval_ms: Option<u64>,
    /// The interval between scheduled backups; 0 disables them.
    #[serde(skip_serializing_if = "is_zero")]
    pub backup_every_ms: u64,
    /// The number of scheduled backups to retain.
    #[serde(skip_serializing_if = "is_zero")]
    pub backup_keep: u64,
    /// 1 if changes are archived between scheduled backups.
    #[serde(skip_serializing_if = "is_zero")]
    pub backup_continuous: u64,
    /// The bytes of changes that a node holds while the archive is unreachable; 0 means 1 GiB.
    #[serde(skip_serializing_if = "is_zero")]
    pub backup_backlog_bytes: u64,
    /// 1 if a node deletes a scheduled backup once it is in the bucket.
    #[serde(skip_serializing_if = "is_zero")]
    pub backup_remove_uploaded: u64,
    /// The destination of off-site copies, as `s3://bucket/folder`; empty if there is none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub backup_to: String,
    /// The public keys with which full backups encrypt the users; empty to omit the users.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub backup_users: String,
    /// The public keys for which backups and archive segments are encrypted; empty for no encryption.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub backup_recipients: String,
    /// 1 if the cluster stores a SCRAM verifier beside each password hash, for clients of MongoDB's protocol.
    #[serde(skip_serializing_if = "is_zero")]
    pub scram_verifiers: u64,
    /// The wanted number of voters, if it was ever set; 0 disables replacement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autopilot_voters: Option<u64>,
    /// How long a voter is inactive before it is replaced, if it was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autopilot_replace_after_ms: Option<u64>,
    /// How long a replaced voter stays inactive before it is removed, if it was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autopilot_remove_after_ms: Option<u64>,
    /// How long a member is healthy before it receives leadership or a vote, if it was set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub autopilot_stable_ms: Option<u64>,
    /// 1 if the autopilot swaps running voters with spares to spread the votes over the zones.
    #[serde(skip_serializing_if = "is_zero")]
    pub autopilot_rebalance: u64,
    /// A setting of 0.6 and 0.7 that has no effect. It is only stored, so that their states and log entries keep their bytes.
    #[serde(skip_serializing_if = "is_zero")]
    pub manual_moves: u64,
}

/// Newer settings are omitted until they are set, so that the stored bytes stay the same at older feature levels.
#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde hands it over so")]
fn is_zero(value: &u64) -> bool {
    *value == 0
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            max_document_bytes: 16 * MIB,
            max_versions: DEFAULT_VERSIONS,
            max_version_bytes: DEFAULT_VERSION_BYTES,
            tombstone_ms: 7 * DAY_MS,
            max_change_revisions: DEFAULT_CHANGE_REVISIONS,
            recovery_window_ms: None,
            recovery_window_bytes: None,
            recovery_window_locked: 0,
            change_stream_ms: 0,
            describe_appends: 0,
            request_ms: DAY_MS,
            max_requests: 1_000_000,
            max_request_bytes: 256 * MIB,
            session_ms: DAY_MS,
            max_sessions: 100_000,
            max_session_outcomes: 256,
            max_databases: 1_000,
            max_collections: 10_000,
            insertion_order: 0,
            drop_revokes_roles: 0,
            max_events: 10_000,
            max_event_bytes: 8 * MIB,
            event_ms: 365 * DAY_MS,
            digest_check_ms: 5 * 60 * 1000,
            scrub_interval_ms: None,
            backup_every_ms: 0,
            backup_keep: 0,
            backup_continuous: 0,
            backup_backlog_bytes: 0,
            backup_remove_uploaded: 0,
            backup_to: String::new(),
            backup_users: String::new(),
            backup_recipients: String::new(),
            scram_verifiers: 0,
            autopilot_voters: None,
            autopilot_replace_after_ms: None,
            autopilot_remove_after_ms: None,
            autopilot_stable_ms: None,
            autopilot_rebalance: 0,
            manual_moves: 0,
        }
    }
}

/// The name, minimum and maximum of each numeric setting.
const BOUNDS: &[(&str, u64, u64)] = &[
    ("maxDocumentBytes", 1 << 10, 16 * MIB),
    ("maxVersions", 0, 100_000),
    ("maxVersionBytes", 0, 1 << 40),
    ("tombstoneMs", 0, 3_650 * DAY_MS),
    ("maxChangeRevisions", 100, 1_000_000_000),
    ("recoveryWindowMs", 0, 365 * DAY_MS),
    ("recoveryWindowBytes", MIB, 1 << 50),
    (Settings::WINDOW_LOCKED, 0, 1),
    ("changeStreamMs", 0, 365 * DAY_MS),
    ("describeAppends", 0, 1),
    ("requestMs", 60_000, 365 * DAY_MS),
    ("maxRequests", 1_000, 100_000_000),
    ("maxRequestBytes", MIB, 1 << 40),
    ("sessionMs", 60_000, 365 * DAY_MS),
    ("maxSessions", 100, 10_000_000),
    ("maxSessionOutcomes", 16, 4_096),
    ("maxDatabases", 1, 100_000),
    ("maxCollections", 4, 1_000_000),
    (INSERTION_ORDER, 0, 1),
    ("dropRevokesRoles", 0, 1),
    ("maxEvents", 10, 1_000_000),
    ("maxEventBytes", 64 << 10, 1 << 30),
    ("eventMs", 60_000, 3_650 * DAY_MS),
    ("digestCheckMs", 1_000, DAY_MS),
    (Settings::SCRUB_INTERVAL, 0, 365 * DAY_MS),
    (BACKUP_EVERY, 0, 365 * DAY_MS),
    (BACKUP_KEEP, 0, 1_000),
    (BACKUP_CONTINUOUS, 0, 1),
    (BACKUP_BACKLOG, 0, 1 << 40),
    (BACKUP_REMOVE_UPLOADED, 0, 1),
    (SCRAM_VERIFIERS, 0, 1),
    (Settings::AUTOPILOT_VOTERS, 0, 9),
    (Settings::AUTOPILOT_REPLACE_AFTER, 1_000, 365 * DAY_MS),
    (Settings::AUTOPILOT_REMOVE_AFTER, 1_000, 365 * DAY_MS),
    (Settings::AUTOPILOT_STABLE, 1_000, DAY_MS),
    ("autopilotRebalance", 0, 1),
];

/// The name of [`Settings::scram_verifiers`].
pub const SCRAM_VERIFIERS: &str = "scramVerifiers";
/// The name of [`Settings::backup_every_ms`].
pub const BACKUP_EVERY: &str = "backupEveryMs";
/// The name of [`Settings::backup_keep`].
pub const BACKUP_KEEP: &str = "backupKeep";
/// The name of [`Settings::backup_continuous`].
pub const BACKUP_CONTINUOUS: &str = "backupContinuous";
/// The name of [`Settings::backup_backlog_bytes`].
pub const BACKUP_BACKLOG: &str = "backupBacklogBytes";
/// The name of [`Settings::backup_remove_uploaded`].
pub const BACKUP_REMOVE_UPLOADED: &str = "backupRemoveUploaded";
/// The name of [`Settings::backup_to`].
pub const BACKUP_TO: &str = "backupTo";
/// Longer values are truncated in events and audit entries.
const MAX_REPORTED_CHARS: usize = 100;
const MAX_BUCKET_URL_BYTES: usize = 1_000;
const MAX_RECIPIENTS_BYTES: usize = 64 << 10;
const MIN_BACKUP_INTERVAL_MS: u64 = 10_000;

impl Settings {
    /// Validates `changes` before they are proposed. `apply` must not, because the ranges may differ between versions.
    ///
    /// # Errors
    /// `bad_request` for an unknown name or an invalid value.
    pub fn check(changes: &Map<String, Value>) -> Result<()> {
        for (name, value) in changes {
            if name == Self::BACKUP_RECIPIENTS || name == Self::BACKUP_USERS {
                check_recipients(value).map_err(|why| Error::bad_request(format!("{name}: {why}")))?;
                continue;
            }
            if name == BACKUP_TO {
                check_bucket_url(value)?;
                continue;
            }
            if name == "manualMoves" {
                return Err(Error::bad_request(
                    "manualMoves was removed, because a member's new URL now always needs a majority without it or an \
                     operator: omit the setting",
                ));
            }
            let Some((_, least, most)) = BOUNDS.iter().find(|(known, ..)| known == name) else {
                let names: Vec<&str> = BOUNDS.iter().map(|(name, ..)| *name).collect();
                let message =
                    format!("unknown setting {}: the settings are {}", quote_truncated(name), names.join(", "));
                return Err(Error::bad_request(message));
            };
            if !value.as_u64().is_some_and(|value| (*least..=*most).contains(&value)) {
                let value = quote_truncated(&value.to_string()).to_string();
                return Err(Error::bad_request(format!("{name}: {value} is not an integer from {least} to {most}")));
            }
            if name == Self::AUTOPILOT_VOTERS && matches!(value.as_u64(), Some(1 | 2)) {
                return Err(Error::bad_request(format!(
                    "{name}: fewer than 3 voters have no majority after a failure: use at least 3, or 0 to disable replacement"
                )));
            }
            if name == BACKUP_EVERY && value.as_u64().is_some_and(|ms| (1..MIN_BACKUP_INTERVAL_MS).contains(&ms)) {
                let message = format!(
                    "{name}: the interval must be at least {MIN_BACKUP_INTERVAL_MS} ms, or 0 to disable scheduled \
                         backups"
                );
                return Err(Error::bad_request(message));
            }
        }
        Ok(())
    }

    /// Returns a copy of the settings with `changes` applied by name.
    ///
    /// # Errors
    /// `bad_request` for a value of the wrong type.
    pub fn with(&self, changes: &Map<String, Value>) -> Result<Settings> {
        let mut all = self.to_map();
        all.extend(changes.clone());
        serde_json::from_value(Value::Object(all)).map_err(|error| Error::bad_request(format!("the settings: {error}")))
    }

    /// The length of the recovery window. Only `changeStreamMs` extends it beyond the retention of deleted documents.
    pub fn window_ms(&self) -> u64 {
        self.recovery_window_ms.unwrap_or(DEFAULT_WINDOW_MS).min(self.tombstone_ms).max(self.change_stream_ms)
    }

    /// Whether the recovery window overrides the lowered limits in these settings, instead of yielding to them.
    pub fn retains_for_streams(&self) -> bool {
        self.change_stream_ms > 0
    }

    /// The size limit of the recovery window.
    pub fn window_bytes(&self) -> u64 {
        self.recovery_window_bytes.unwrap_or(DEFAULT_WINDOW_BYTES)
    }

    /// The name of [`Self::recovery_window_locked`].
    pub const WINDOW_LOCKED: &str = "recoveryWindowLocked";

    pub fn is_window_locked(&self) -> bool {
        self.recovery_window_locked != 0
    }

    /// The name of [`Self::scrub_interval_ms`].
    pub const SCRUB_INTERVAL: &str = "scrubIntervalMs";

    /// The effective value of [`Self::scrub_interval_ms`].
    pub fn scrub_interval(&self) -> Duration {
        Duration::from_millis(self.scrub_interval_ms.unwrap_or(DAY_MS))
    }

    /// These settings with the default of the scrub's interval spelled out.
    pub fn with_scrub_interval(mut self) -> Settings {
        self.scrub_interval_ms.get_or_insert(DAY_MS);
        self
    }

    /// The name of [`Self::autopilot_voters`].
    pub const AUTOPILOT_VOTERS: &str = "autopilotVoters";
    /// The name of [`Self::autopilot_replace_after_ms`].
    pub const AUTOPILOT_REPLACE_AFTER: &str = "autopilotReplaceAfterMs";
    /// The name of [`Self::autopilot_remove_after_ms`].
    pub const AUTOPILOT_REMOVE_AFTER: &str = "autopilotRemoveAfterMs";
    /// The name of [`Self::autopilot_stable_ms`].
    pub const AUTOPILOT_STABLE: &str = "autopilotStableMs";

    /// The autopilot's effective policy.
    pub fn autopilot(&self) -> AutopilotPolicy {
        let mut policy = AutopilotPolicy::default();
        policy.voters = self.autopilot_voters.unwrap_or(policy.voters);
        policy.replace_after_ms = self.autopilot_replace_after_ms.unwrap_or(policy.replace_after_ms);
        policy.remove_after_ms = self.autopilot_remove_after_ms.unwrap_or(policy.remove_after_ms);
        policy.stable_ms = self.autopilot_stable_ms.unwrap_or(policy.stable_ms);
        policy
    }

    /// These settings with the autopilot's defaults spelled out.
    #[cfg(test)]
    pub fn with_autopilot(mut self) -> Settings {
        let policy = self.autopilot();
        self.autopilot_voters = Some(policy.voters);
        self.autopilot_replace_after_ms = Some(policy.replace_after_ms);
        self.autopilot_remove_after_ms = Some(policy.remove_after_ms);
        self.autopilot_stable_ms = Some(policy.stable_ms);
        self
    }

    /// Whether `maxChangeRevisions` overrides the recovery window.
    pub fn lowers_changes(&self) -> bool {
        self.max_change_revisions < DEFAULT_CHANGE_REVISIONS && !self.retains_for_streams()
    }

    /// These settings with the defaults of the recovery window spelled out.
    pub fn with_window(mut self) -> Settings {
        self.recovery_window_ms.get_or_insert(DEFAULT_WINDOW_MS);
        self.recovery_window_bytes.get_or_insert(DEFAULT_WINDOW_BYTES);
        self
    }

    /// Truncates long values for an event or an audit entry.
    pub fn for_report(mut changes: Map<String, Value>) -> Map<String, Value> {
        for value in changes.values_mut() {
            if let Some(long) = value.as_str().filter(|text| text.len() > MAX_REPORTED_CHARS) {
                *value = long.chars().take(MAX_REPORTED_CHARS).chain(['…']).collect::<String>().into();
            }
        }
        changes
    }

    /// The name of [`Self::backup_recipients`].
    pub const BACKUP_RECIPIENTS: &str = "backupRecipients";
    /// The name of [`Self::backup_users`].
    pub const BACKUP_USERS: &str = "backupUsers";

    /// Whether changes are archived. That requires scheduled backups, from which a restore starts.
    pub fn is_backup_continuous(&self) -> bool {
        self.backup_continuous == 1 && self.backup_every_ms > 0
    }

    /// The effective value of [`Self::backup_backlog_bytes`].
    pub fn max_backlog_bytes(&self) -> u64 {
        if self.backup_backlog_bytes == 0 { 1_024 * MIB } else { self.backup_backlog_bytes }
    }

    /// All settings by name.
    pub fn to_map(&self) -> Map<String, Value> {
        match serde_json::to_value(self) {
            Ok(Value::Object(map)) => map,
            _ => Map::new(),
        }
    }
}

/// Accepts a bucket URL or an empty string.
fn check_bucket_url(place: &Value) -> Result<()> {
    let fits = |place: &str| place.len() <= MAX_BUCKET_URL_BYTES && (place.is_empty() || s3::parse(place).is_ok());
    if place.as_str().is_some_and(fits) {
        return Ok(());
    }
    let place = quote_truncated(&place.to_string()).to_string();
    Err(Error::bad_request(format!(
        "{BACKUP_TO}: {place} is not a bucket URL: use \"s3://bucket/folder\", or \"\" to disable copies"
    )))
}

/// Accepts public keys that can encrypt together, or an empty string.
fn check_recipients(keys: &Value) -> std::result::Result<(), String> {
    let Some(keys) = keys.as_str().filter(|keys| keys.len() <= MAX_RECIPIENTS_BYTES) else {
        return Err("expected a public key, several separated by commas, or \"\" for none".to_owned());
    };
    // The parser would skip one in a comment.
    if age_key::has_private_key(keys) {
        return Err("the value contains a private key, which must not be stored: use the public key".to_owned());
    }
    age_key::Recipients::parse(keys)?.encrypt(&[]).map(drop).map_err(|e| e.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_has_bounds_that_its_default_keeps() {
        let all = Settings {
            backup_every_ms: MIN_BACKUP_INTERVAL_MS,
            backup_keep: 1,
            recovery_window_locked: 1,
            change_stream_ms: 1,
            describe_appends: 1,
            insertion_order: 1,
            drop_revokes_roles: 1,
            backup_continuous: 1,
            backup_backlog_bytes: 1,
            backup_remove_uploaded: 1,
            scram_verifiers: 1,
            autopilot_rebalance: 1,
            ..Settings::default().with_window().with_scrub_interval().with_autopilot()
        }
        .to_map();
        let names: Vec<&str> = BOUNDS.iter().map(|(name, ..)| *name).collect();
        assert_eq!(all.keys().map(String::as_str).collect::<Vec<_>>(), names);
        assert_eq!(Settings::check(&all), Ok(()));
        let defaults = Settings::default().to_map();
        assert_eq!(Settings::default().with(&defaults), Ok(Settings::default()));
    }

    #[test]
    fn a_removed_setting_keeps_its_stored_bytes() {
        let logged = Map::from_iter([("manualMoves".to_owned(), 1.into())]);
        let stored = serde_json::to_string(&Settings::default().with(&logged).unwrap()).unwrap();
        assert!(stored.ends_with(r#""digestCheckMs":300000,"manualMoves":1}"#), "{stored}");

        let reopened: Settings = serde_json::from_str(&stored).unwrap();
        assert_eq!(serde_json::to_string(&reopened.with(&Map::new()).unwrap()).unwrap(), stored);
    }

    #[test]
    fn some_are_changed_and_what_is_wrong_is_named() {
        let map = |value: Value| value.as_object().unwrap().clone();
        let changed = Settings::default().with(&map(serde_json::json!({"maxVersions": 7}))).unwrap();
        assert_eq!(changed, Settings { max_versions: 7, ..Settings::default() });
        for (wrong, told) in [
            (serde_json::json!({"maxVersion": 7}), "maxVersion"),
            (serde_json::json!({"maxVersions": "7"}), "maxVersions"),
            (serde_json::json!({"maxRequests": 1}), "from 1000 to"),
            (serde_json::json!({"maxVersions": 1e30}), "maxVersions"),
            (serde_json::json!({"manualMoves": 0}), "was removed"),
            (serde_json::json!({"backupTo": "/mnt"}), "s3://"),
            (serde_json::json!({"backupUsers": "age1x"}), "backup key"),
            (serde_json::json!({"backupUsers": 1}), "a public key"),
        ] {
            let error = Settings::check(&map(wrong)).unwrap_err();
            assert!(error.message().contains(told), "{error}");
        }
    }
}
