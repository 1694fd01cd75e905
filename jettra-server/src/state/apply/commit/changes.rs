//! Reads the changes since a snapshot, within limits that are the same on every replica.

use std::ops::Bound;

use crate::replay;
use crate::state::model::{ApplyError, Change, ChangeRecord, Changed};
use crate::state::stage::Stage;
use crate::storage::{ChunkLimit, keys};

/// The change records of other collections that one command skips.
const MAX_SKIPPED_RECORDS: usize = 2_000_000;
/// The changes that one command examines. A transaction that is further behind aborts with a conflict.
const MAX_EXAMINED_CHANGES: usize = 50_000;
/// Steps to decode and examine one change.
const CHANGE_STEPS: u64 = 200;
const STEP: ChunkLimit = ChunkLimit { pairs: 4_000, bytes: 1 << 20 };

/// Visits the changes after revision `since`, at least those of the collections that `is_relevant` accepts by database and
/// name. Returns false if they are too many, compacted or possibly redacted.
pub(in crate::state::apply) fn visit_changes_since(
    stage: &Stage<'_>,
    since: u64,
    is_relevant: impl Fn(&str, &str) -> bool,
    mut look: impl FnMut(&ChangeRecord<'_>, &Change) -> Result<(), ApplyError>,
) -> Result<bool, ApplyError> {
    // This uses the replicated floors, not the records that this replica still has, so all replicas decide alike.
    if since + 1 < stage.meta.changes_floor.max(stage.meta.redacted_below()) {
        return Ok(false);
    }
    let mut from = Bound::Excluded(keys::change(since, u32::MAX));
    let end = keys::change(stage.rev, 0);
    let may_skip = stage.core.has(replay::OBSERVED_READS);
    let mut looked_at = 0;
    let mut skipped = 0;

    loop {
        let chunk = stage.chunk(from, &end, STEP)?;
        let Some((last, _)) = chunk.last() else { return Ok(true) };
        from = Bound::Excluded(last.clone());
        for (key, value) in &chunk {
            if may_skip && Changed::only_collection(value).is_some_and(|(db, col)| !is_relevant(db, col)) {
                skipped += 1;
                if skipped > MAX_SKIPPED_RECORDS || stage.budget.charge(CHANGE_STEPS).is_err() {
                    return Ok(false);
                }
                continue;
            }

            let record = ChangeRecord::decode(key, value)?;
            for change in &record.changes {
                // Count changes, because chunk boundaries differ between replicas.
                looked_at += 1;
                if looked_at > MAX_EXAMINED_CHANGES {
                    return Ok(false);
                }
                if stage.budget.charge(CHANGE_STEPS).is_err() {
                    return Ok(false);
                }
                look(&record, change)?;
            }
        }
    }
}
