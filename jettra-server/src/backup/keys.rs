//! The public keys for which a cluster encrypts its backups.

use serde::{Deserialize, Serialize};

use crate::state::Settings;
use crate::sys::age_key::{self, Recipients};

/// The values of `backupRecipients` and `backupUsers`, without comments.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupKeys {
    /// Empty if backups are not encrypted.
    pub data: String,
    /// Empty if backups omit the users.
    pub users: String,
}

impl BackupKeys {
    pub fn of(settings: &Settings) -> BackupKeys {
        let list = |text: &str| age_key::split(text).collect::<Vec<_>>().join(",");
        BackupKeys { data: list(&settings.backup_recipients), users: list(&settings.backup_users) }
    }

    pub fn is_empty(&self) -> bool {
        self.data.is_empty() && self.users.is_empty()
    }

    /// Whether the data is encrypted, and the users have a key that the data does not have.
    pub fn has_separate_users_key(&self) -> bool {
        let is_shared = |key: &str| age_key::split(&self.data).any(|other| other == key);
        !self.data.is_empty() && !age_key::split(&self.users).all(is_shared)
    }
}

/// The short forms of a list of keys, for messages.
pub fn labels(keys: &str) -> String {
    Recipients::parse(keys).map_or_else(|_| "an invalid key".to_owned(), |parsed| parsed.labels.join(", "))
}
