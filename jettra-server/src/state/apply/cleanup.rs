//! Records that erased data must be removed from the files of every member, and how far each member is.
//!
//! The record is replicated state, so it survives restarts and failovers, and reaches a lagging member in its snapshot.

use std::sync::Arc;

use super::{history, json};
use crate::state::model::{ApplyError, CLEANUPS_DOC, CleanupProgress, CleanupReport, Cleanups, CommandResult, system};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

type Result<T> = std::result::Result<T, ApplyError>;

/// The removed members that are remembered because they left before their files were clean.
const MAX_REMOVED_MEMBERS: usize = 32;

/// Makes every member remove from its files whatever has been deleted from `collections`, their indexes and the system's
/// records, up to and including this entry.
///
/// It changes the window, which a failed command does not restore, so nothing may fail after it.
pub(super) fn request(stage: &mut Stage<'_>, collections: &[CollectionId]) -> Result<()> {
    let now = stage.now();
    for id in collections {
        history::change_policy(stage, *id, |policy| policy.erased = now.rev)?;
    }
    change(stage, |cleanups| cleanups.record(now))?;

    // This starts the rewrite of the store's files, as for any purge.
    if let Some(window) = &mut stage.meta.window {
        window.purged = now;
    }
    Ok(())
}

/// Records the progress of the member `raft_id`. A delayed report may replace a newer one; the member then reports again.
pub(super) fn report(
    stage: &mut Stage<'_>,
    raft_id: u64,
    progress: &CleanupProgress,
    seen: u64,
) -> Result<CommandResult> {
    if !stage.core.members.values().any(|member| member.raft_id == raft_id) {
        return Ok(CommandResult::Done { changed: false });
    }

    let now = stage.now();
    change(stage, |cleanups| cleanups.report(raft_id, progress, seen, now))?;
    Ok(CommandResult::Done { changed: true })
}

/// Brings the list of members up to date, applies `edit` and stores the result.
fn change(stage: &mut Stage<'_>, edit: impl FnOnce(&mut Cleanups)) -> Result<()> {
    let before = Arc::clone(&stage.core.cleanups);
    let members = Arc::clone(&stage.core.members);
    let mut cleanups = Cleanups::clone(&before);

    for member in members.values() {
        let progress = before.progress_of(member.raft_id);
        let report = CleanupReport { node: member.id.clone(), progress, cleaned_ms: stage.now_ms() };
        cleanups.reports.entry(member.raft_id).or_insert(report);
    }

    // A member that was removed before it was done has taken its files with it, and must still be named.
    let is_member = |raft_id: u64| members.values().any(|member| member.raft_id == raft_id);
    cleanups.reports.retain(|raft_id, report| is_member(*raft_id) || report.progress.confirmed < before.due_rev());
    let removed: Vec<u64> = cleanups.reports.keys().copied().filter(|raft_id| !is_member(*raft_id)).collect();
    for raft_id in removed.iter().rev().skip(MAX_REMOVED_MEMBERS) {
        cleanups.reports.remove(raft_id);
    }

    edit(&mut cleanups);
    let confirmed = members.values().map(|member| cleanups.progress_of(member.raft_id).confirmed).min();
    cleanups.completed = cleanups.completed.max(confirmed.unwrap_or(0));

    stage.save(system::CLEANUPS, CLEANUPS_DOC, json(&cleanups)?)?;
    stage.core.cleanups = Arc::new(cleanups);
    Ok(())
}
