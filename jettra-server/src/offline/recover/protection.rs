//! Keeps a restore from rolling the keys of the backups back with the data.
//!
//! An earlier key may have leaked, and an earlier state may have had no encryption. If the new cluster cannot get the
//! newest keys, its schedule is turned off. The restore itself still succeeds, because the data may be needed urgently.

use serde_json::{Map, Value};

use super::load::warn;
use crate::backup::keys::{BackupKeys, labels};
use crate::backup::newest_keys::{self, RestoredPoint};
use crate::backup::source::Source;
use crate::state::{BACKUP_EVERY, Settings, State};

/// Gives `state` the newest keys of its cluster in the folder of `source`, or turns its schedule off.
pub(super) fn keep_newest(state: &State, source: Source, point: &RestoredPoint) -> Result<(), String> {
    let changes = match newest(source, point).and_then(|keys| changes_for(&point.keys, keys)) {
        Ok(changes) if changes.is_empty() => return Ok(()),
        Ok(changes) => {
            warn(
                "the keys of the backups were changed after the restore point, and the new cluster uses the newest ones; \
                 --old-backup-keys keeps those of the restore point",
            );
            changes
        }
        Err(why) => {
            warn(&format!("cannot continue with the newest keys of the backups: {why}"));
            warn(
                "scheduled backups are turned off: set backupRecipients and backupUsers, and then run alter backup \
                 schedule every=INTERVAL; --old-backup-keys continues with the keys of the restore point instead",
            );
            Map::from_iter([(BACKUP_EVERY.to_owned(), Value::from(0))])
        }
    };
    state.change_restored_settings(&changes).map_err(|e| e.to_string())
}

fn newest(source: Source, point: &RestoredPoint) -> Result<BackupKeys, String> {
    let is_file = !source.is_folder();
    let folder = source.into_folder();
    let mut clusters = match folder.backed_up() {
        Ok(clusters) => clusters,
        // A single file may be in any directory.
        Err(why) if is_file => {
            warn(&format!("not checked: whether later backups have other keys: {why}"));
            return Ok(point.keys.clone());
        }
        Err(why) => return Err(why),
    };

    // The other clusters in a folder may have other owners, so their keys are never used.
    newest_keys::find(&folder, clusters.remove(&point.cluster_tag).unwrap_or_default(), point)
}

/// The valid change of the settings from the keys `old` to `new`.
fn changes_for(old: &BackupKeys, new: BackupKeys) -> Result<Map<String, Value>, String> {
    let mut changes = Map::new();
    if new.data != old.data {
        changes.insert(Settings::BACKUP_RECIPIENTS.to_owned(), new.data.into());
    }
    if new.users != old.users {
        changes.insert(Settings::BACKUP_USERS.to_owned(), new.users.into());
    }
    Settings::check(&changes).map_err(|e| e.message().to_owned())?;

    Ok(changes)
}

/// Says how the backups of the new cluster are protected, if it has a schedule or keys.
pub(super) fn report(settings: &Settings) {
    let keys = BackupKeys::of(settings);
    if !keys.data.is_empty() {
        warn(&format!("new backups are encrypted for {} (setting backupRecipients)", labels(&keys.data)));
    } else if settings.backup_every_ms > 0 {
        warn("the backup schedule continues without encryption");
    }
    if !keys.users.is_empty() {
        warn(&format!("the users in new backups need {} (setting backupUsers)", labels(&keys.users)));
    }
}
