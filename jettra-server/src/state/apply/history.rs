//! `history`: retention policies, purges, and the release of dropped collections.

use std::sync::Arc;

use jettra_client::wire::Retention;

use super::{cleanup, json, window_lock};
use crate::error::Error;
use crate::state::command::HistoryOp;
use crate::state::model::{
    ApplyError, CommandResult, DEFAULT_POLICY, Dropped, InheritedLimits, Note, Policy, Settings, Stats, id_text,
    staging_name, system,
};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

type Result<T> = std::result::Result<T, ApplyError>;

/// The dropped collections that one `advance` releases.
const MAX_RELEASES: usize = 1_000;

pub(super) fn run(stage: &mut Stage<'_>, op: &HistoryOp) -> Result<CommandResult> {
    match op {
        HistoryOp::Erase(step) => return super::erasure::run(stage, step),
        HistoryOp::Advance => release_expired(stage)?,
        HistoryOp::Shorten if stage.core.settings.is_window_locked() => release_expired(stage)?,
        HistoryOp::Shorten => {
            if let Some(window) = &mut stage.meta.window {
                window.shrink(None, window.bytes() / 2);
            }
            release_expired(stage)?;
        }
        HistoryOp::SetRetention { db, col, retention } => return set_retention(stage, db, col, *retention),
        HistoryOp::Purge { db, col } => purge(stage, db.as_deref(), col.as_deref())?,
        HistoryOp::Clean => cleanup::request(stage, &[])?,
        HistoryOp::ReportCleanup { raft_id, progress, seen } => {
            return cleanup::report(stage, *raft_id, progress, *seen);
        }
    }
    Ok(CommandResult::Done { changed: true })
}

pub(super) fn change_policy(stage: &mut Stage<'_>, id: CollectionId, change: impl FnOnce(&mut Policy)) -> Result<()> {
    let mut policy = Policy { changed: stage.rev, ..stage.core.policies.of(id).clone() };
    change(&mut policy);
    stage.save(system::RETENTION, &id_text(id.0), json(&policy)?)?;
    Arc::make_mut(&mut stage.core.policies).set(id, policy);
    Ok(())
}

/// Exempts the existing history from earlier changes of the retention. The recovery window opens with this entry.
pub(super) fn inherit(stage: &mut Stage<'_>) -> Result<()> {
    debug_assert!(stage.meta.window.is_none());
    if stage.core.catalog.collection_count() == 0 {
        return Ok(());
    }
    change_policy(stage, DEFAULT_POLICY, |policy| policy.inherited = Some(InheritedLimits::NONE))
}

/// Ends the present limits of a policy. `next` are the cluster's settings from now on.
fn close_limits(stage: &mut Stage<'_>, id: CollectionId, next: &Settings) -> Result<()> {
    let Some(window) = stage.meta.window.clone() else { return Ok(()) };
    let (settings, now) = (Arc::clone(&stage.core.settings), stage.now());
    change_policy(stage, id, |policy| {
        policy.close_limits(&settings, window.floor_of(id), now);
        policy.limit_inherited(&settings, next);
    })
}

/// Must be called before the cluster's settings change to `new`.
pub(super) fn prepare_for_settings(stage: &mut Stage<'_>, new: &Settings) -> Result<()> {
    let limits = |settings: &Settings| {
        (settings.max_versions, settings.max_version_bytes, settings.tombstone_ms, settings.retains_for_streams())
    };
    if limits(&stage.core.settings) == limits(new) {
        return Ok(());
    }

    // A collection with its own floor needs its own policy to remember that floor. It must copy the default one first.
    let mut ids = stage.core.policies.ids();
    let stored = stage.core.stored_collections();
    let own_floors = stage.meta.window.iter().flat_map(|window| window.own_floors()).map(|(id, _)| *id);
    let without_policy: Vec<_> = own_floors.filter(|id| stored.contains(id) && !ids.contains(id)).collect();
    ids.splice(0..0, without_policy);

    ids.into_iter().try_for_each(|id| close_limits(stage, id, new))
}

fn set_retention(stage: &mut Stage<'_>, db: &str, col: &str, retention: Retention) -> Result<CommandResult> {
    let id = stage.core.catalog.collection(db, col).filter(|id| !system::is_system(*id));
    let id = id.ok_or_else(|| Error::not_found(format!("database {db} has no collection {col}: create it first")))?;
    let changed = stage.core.policies.of(id).own != retention;
    if changed {
        // A copy in a staging area gets the retention of its source.
        if staging_name(db).is_none() && staging_name(col).is_none() {
            window_lock::check_retention(stage, id, retention)?;
        }

        let settings = Arc::clone(&stage.core.settings);
        close_limits(stage, id, &settings)?;
        change_policy(stage, id, |policy| policy.set_own(retention, &settings))?;
    }
    Ok(CommandResult::Done { changed })
}

/// Retains the documents of a collection that has just left the catalog, or releases them if they cannot be restored.
pub(super) fn retire(stage: &mut Stage<'_>, id: CollectionId, dropped: Dropped) -> Result<()> {
    let settings = &stage.core.settings;
    let is_retained = stage.meta.window.is_some()
        && settings.window_ms() > 0
        && !stage.core.policies.of(id).retains_nothing(settings)
        && staging_name(&dropped.db).is_none()
        && staging_name(&dropped.col).is_none();
    if !is_retained {
        return release(stage, id);
    }

    window_lock::check_drop(stage)?;
    stage.window_bytes += stage.stats(id).bytes;
    change_policy(stage, id, |policy| policy.dropped = Some(dropped))
}

/// Hands the documents of a dropped collection to the reclaimer.
pub(super) fn release(stage: &mut Stage<'_>, id: CollectionId) -> Result<()> {
    if stage.remove(system::RETENTION, &id_text(id.0))? {
        Arc::make_mut(&mut stage.core.policies).remove(id);
    }
    stage.note_garbage(&Note::Collection { collection: id });
    stage.set_stats(id, Stats::default());
    Ok(())
}

fn release_expired(stage: &mut Stage<'_>) -> Result<()> {
    let Some(window) = &stage.meta.window else { return Ok(()) };
    let expired = stage.core.policies.releasable(&stage.core.settings, window, stage.now_ms());
    expired.into_iter().take(MAX_RELEASES).try_for_each(|id| release(stage, id))
}

fn purge(stage: &mut Stage<'_>, db: Option<&str>, col: Option<&str>) -> Result<()> {
    let (core, now) = (stage.core.clone(), stage.now());
    let database = db.and_then(|db| core.catalog.database(db));
    let is_selected = |name: &str| col.is_none_or(|col| col == name);
    for (id, dropped) in core.policies.dropped() {
        let is_inside = db.is_none_or(|db| db == dropped.db) || database.is_some_and(|db| db.id == dropped.database);
        if is_inside && is_selected(&dropped.col) {
            release(stage, id)?;
        }
    }
    let collections = database.into_iter().flat_map(|database| &database.collections);
    let ids = match db {
        Some(_) => collections.filter(|(name, _)| is_selected(name.as_str())).map(|(_, id)| *id).collect(),
        None => stage.core.policies.ids(),
    };
    if let Some(db) = db.filter(|_| ids.is_empty() && Arc::ptr_eq(&core.policies, &stage.core.policies)) {
        let name = col.map_or_else(|| db.to_owned(), |col| format!("{db}/{col}"));
        let message = format!("{name} does not exist and is not retained: check the name, or purge all databases");
        return Err(Error::not_found(message).into());
    }
    for id in ids {
        change_policy(stage, id, |policy| (policy.purged, policy.former) = (now, Vec::new()))?;
    }
    if let Some(window) = &mut stage.meta.window {
        window.purged = now;
        if db.is_none() {
            window.clear(now);
        }
    }
    Ok(())
}
