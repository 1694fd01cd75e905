//! Finds the keys that a cluster has used last, which may be newer than those of a restore point.
//!
//! The newest full backup names its keys. A change after that backup is only in the archive, in a segment that is
//! already encrypted for the new keys.

use super::archive::ReadError;
use super::keys::BackupKeys;
use super::recovery::Inventory;
use super::shelf::time_in;
use super::source::Source;
use super::timeline::Timeline;

/// The state from which a new cluster starts.
pub struct RestoredPoint {
    pub cluster_tag: String,
    /// `None` for a backup file whose name does not show it.
    pub timeline: Option<Timeline>,
    pub rev: u64,
    pub time_ms: u64,
    pub keys: BackupKeys,
}

/// The last keys of the cluster on any of its `timelines` in `folder`. Blocks.
///
/// # Errors
/// The keys have changed or may have, but the new ones cannot be read.
pub fn find(
    folder: &Source,
    timelines: impl IntoIterator<Item = Timeline>,
    point: &RestoredPoint,
) -> Result<BackupKeys, String> {
    let mut later = Vec::new();
    for timeline in timelines {
        let inventory = folder.inventory(&timeline.tag(&point.cluster_tag), None)?;
        let end_ms = inventory.periods().last().map_or(u64::MAX, |(_, end)| end.time);
        let is_own = point.timeline == Some(timeline);
        if is_own || end_ms >= point.time_ms {
            later.push((end_ms, is_own, inventory));
        }
    }
    // Revisions of different timelines are not comparable.
    later.sort_by_key(|(end_ms, ..)| *end_ms);

    let mut keys = point.keys.clone();
    for (_, is_own, inventory) in later {
        let newer = of_timeline(folder, &inventory, is_own.then_some(point))?;
        keys.users = newer.users;
        // A restore never turns encryption off.
        if !newer.data.is_empty() {
            keys.data = newer.data;
        }
    }
    Ok(keys)
}

/// The last keys of one timeline, on which `point` lies if it is given.
fn of_timeline(folder: &Source, inventory: &Inventory, point: Option<&RestoredPoint>) -> Result<BackupKeys, String> {
    let base = inventory.bases.last();
    let base_time = base.map_or("", |base| time_in(&base.name));
    if let Some(newer) = inventory.unreadable.iter().find(|file| time_in(&file.name) >= base_time)
        && !inventory.is_archived()
    {
        return Err(newer.error.clone());
    }

    match (base, point) {
        (Some(base), _) if point.is_none_or(|point| point.rev < base.point.rev) => {
            let mut backup = folder.peek(&base.name, base.bytes)?;
            let has_key = backup.unlock(&folder.identities).is_ok();
            follow_archive(folder, inventory, base.point.rev, backup.keys(), has_key)
        }
        (_, Some(point)) => follow_archive(folder, inventory, point.rev, Ok(point.keys.clone()), true),
        _ => Err(format!("a timeline in {} has no full backup", folder.repository)),
    }
}

/// Applies the archived changes after revision `rev` to its `keys`. `has_key` says whether that revision is readable.
fn follow_archive(
    folder: &Source,
    inventory: &Inventory,
    rev: u64,
    mut keys: Result<BackupKeys, String>,
    mut has_key: bool,
) -> Result<BackupKeys, String> {
    let mut is_complete = true;
    for segment in inventory.read_after(folder.runtime.handle(), rev) {
        match segment {
            Ok(records) => {
                has_key = true;
                for record in records.iter().filter(|record| record.rev > rev) {
                    if let Some(settings) = record.settings().map_err(|e| e.to_string())? {
                        keys = Ok(BackupKeys::of(&settings));
                        is_complete = true;
                    }
                }
            }
            // Only a change of keys makes the archive unreadable from some point on.
            Err(ReadError::Locked(error)) if has_key => keys = Err(error),
            Err(ReadError::Unavailable(error)) => return Err(error),
            Err(ReadError::Locked(_) | ReadError::Lost(_)) => is_complete = false,
        }
    }

    if !is_complete && keys.as_ref().is_ok_and(|keys| !keys.is_empty()) {
        (folder.warn)(&format!(
            "not checked: whether the keys changed in the unreadable segments after revision {rev}"
        ));
    }
    keys
}
