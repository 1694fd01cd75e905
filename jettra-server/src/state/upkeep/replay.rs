//! Rolls a restored backup forward with redo records. No node may use the state meanwhile.
//!
//! Effects need only the settings, the retention policies and the orders of collections, which are updated with each
//! record. Loading the whole catalog for each change of it would take quadratic time, so that is done at intervals.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::history::HistorySweep;
use crate::state::machine::State;
use crate::state::model::{
    Account, CatalogDoc, Effect, EffectKind, FEATURE_DOC, Halt, Note, Redo, SETTINGS_DOC, SettingsDoc, Stats, checksum,
    options_of_doc, parse_id, system,
};
use crate::state::read::{RestoreSelection, Saved};
use crate::state::stage::Stage;
use crate::state::view::{Core, View};
use crate::storage::Urgency;
use crate::storage::keys::{self, CollectionId};

/// A changed catalog is loaded after records of this many times its size, and of at least [`MIN_RELOAD_BYTES`].
const RELOAD_FACTOR: u64 = 4;
const MIN_RELOAD_BYTES: u64 = 1 << 20;

/// Space is freed after writes of this fraction of the state, so the work is proportional to the writes.
const GROWTH_DIVISOR: u64 = 4;
const MIN_GROWTH_BYTES: u64 = 16 << 20;
/// The engine postpones its steps during a compaction. These are the pause between steps and their total time.
const RELEASE_PAUSE: Duration = Duration::from_millis(2);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(600);
/// A rewrite that has made no progress for this long is left to the node, since the disk may be too full for it.
const REWRITE_STALL_LIMIT: Duration = Duration::from_secs(30);

/// A replay in progress. The state is usable only after [`Replay::finish`]. All methods block.
pub struct Replay<'a> {
    state: &'a State,
    /// The collections that may have documents in the store.
    collections: BTreeSet<CollectionId>,
    /// The indexes that may have entries in the store.
    indexes: BTreeSet<CollectionId>,
    /// The size of the records since the catalog in memory became outdated, if it is.
    outdated_bytes: Option<u64>,
}

impl<'a> Replay<'a> {
    pub fn new(state: &'a State) -> Self {
        let view = state.view();
        let collections = view.core.stored_collections();
        Replay { state, collections, indexes: view.core.catalog.entry_ids(), outdated_bytes: None }
    }

    /// Applies the record of the next revision, and verifies the digests that it states.
    pub fn apply(&mut self, redo: &Redo) -> Result<(), Halt> {
        self.apply_effects(redo, &redo.effects()?)
    }

    /// Like [`Self::apply`] for a state that has only the records which `wanted` [needs](RestoreSelection::needs).
    pub fn apply_to(&mut self, redo: &Redo, wanted: &RestoreSelection) -> Result<(), Halt> {
        let mut effects = redo.effects()?;
        effects.retain(|effect| effect.kind == EffectKind::SetWindow || wanted.includes(effect.target));
        self.apply_effects(redo, &effects)
    }

    fn apply_effects(&mut self, redo: &Redo, effects: &[Effect]) -> Result<(), Halt> {
        self.state.staged(|stage| stage_record(stage, redo, effects))?;
        effects.iter().for_each(|effect| self.track(effect));
        self.outdated_bytes = self.outdated_bytes.map(|bytes| bytes + redo.bytes.len() as u64);

        let interval = MIN_RELOAD_BYTES.max(RELOAD_FACTOR * self.state.view().stats.get(system::CATALOG).bytes);
        let raises_level = effects.iter().any(|effect| effect.target == system::SETTINGS && effect.id == FEATURE_DOC);
        // A target that this revision has both written and released matches its digest only after the release.
        if raises_level || self.outdated_bytes >= Some(interval) || self.check(redo.rev, effects).is_err() {
            self.reload_catalog()?;
            self.check(redo.rev, effects)?;
        }

        if self.state.owes() {
            self.state.reclaim_owed()?;
        }
        self.state.limit_replay_space()?;
        if self.state.is_filling() {
            self.state.durable_point()?;
        }
        Ok(())
    }

    /// Brings the catalog in memory up to date, and frees disk space.
    pub fn finish(mut self) -> Result<(), Halt> {
        self.reload_catalog()?;
        self.state.free_replay_space()
    }

    fn track(&mut self, effect: &Effect) {
        match effect.kind {
            EffectKind::Save | EffectKind::Remove if system::is_system(effect.target) => {
                self.outdated_bytes.get_or_insert(0);
            }
            EffectKind::Save => {
                self.collections.insert(effect.target);
            }
            EffectKind::Enter => {
                self.indexes.insert(effect.target);
            }
            _ => {}
        }
    }

    fn check(&self, rev: u64, effects: &[Effect]) -> Result<(), Halt> {
        let view = self.state.view();
        for Effect { kind, target, data, .. } in effects {
            if *kind == EffectKind::Check && data[..] != checksum(view.stats.get(*target)) {
                return Err(Halt::damage(format!("collection {target} does not match its digest at revision {rev}")));
            }
        }
        Ok(())
    }

    /// Reads the catalog and the settings again, and releases the collections and indexes that are gone.
    fn reload_catalog(&mut self) -> Result<(), Halt> {
        let core = View::load(self.state.store())?.core;
        let collections = &self.collections - &core.stored_collections();
        let collections = collections.into_iter().map(|id| (id, Note::Collection { collection: id }));
        let indexes = &self.indexes - &core.catalog.entry_ids();
        let indexes = indexes.into_iter().map(|id| (id, Note::Index { index: id }));

        self.state.staged(|stage| {
            // The first batch of this revision numbered its notes from 0.
            for ((id, note), n) in collections.chain(indexes).zip(u32::MAX / 2..) {
                stage.create(keys::garbage(stage.rev, n), note.encode());
                stage.set_stats(id, Stats::default());
            }
            stage.core = core;

            // This batch is not a revision, so it must not advance the recovery window.
            let meta = stage.meta.clone();
            stage.commit();
            stage.meta = meta;
            Ok(())
        })?;
        *self = Replay::new(self.state);
        Ok(())
    }
}

impl RestoreSelection {
    /// Whether a replay of only these collections needs a record of a full backup. It needs no index entries.
    pub fn needs(&self, key: &[u8]) -> bool {
        match key.first().copied() {
            Some(keys::META) => true,
            Some(keys::STATS | keys::CURRENT | keys::HISTORY) => {
                keys::collection(key).is_some_and(|id| self.includes(id))
            }
            _ => false,
        }
    }

    fn includes(&self, collection: CollectionId) -> bool {
        system::is_system(collection) || self.collections.contains(&collection)
    }
}

fn stage_record(stage: &mut Stage<'_>, redo: &Redo, effects: &[Effect]) -> Result<(), Halt> {
    let position = stage.meta.position.clone();
    stage.begin(redo.rev.saturating_sub(stage.meta.base), &position)?;
    stage.meta.time_ms = redo.time_ms();

    for effect in effects {
        follow_definition(stage, effect)?;
        stage_effect(stage, effect)?;
    }
    stage.commit();

    if let Some(window) = effects.iter().find_map(Effect::window) {
        stage.meta.window = Some(window);
    }
    Ok(())
}

/// Updates the definitions in memory on which later effects depend.
fn follow_definition(stage: &mut Stage<'_>, Effect { kind, target, id, data }: &Effect) -> Result<(), Halt> {
    let number = || parse_id(id).ok_or_else(|| Halt::damage(format!("the archived catalog id {id:?} is invalid")));
    match (*kind, *target) {
        (EffectKind::Save, system::SETTINGS) if id == SETTINGS_DOC => {
            stage.core.settings = Arc::new(system::parse::<SettingsDoc>(data, "the settings")?.settings);
        }
        (EffectKind::Save, system::RETENTION) => Arc::make_mut(&mut stage.core.policies).load(id, data)?,
        (EffectKind::Remove, system::RETENTION) => {
            Arc::make_mut(&mut stage.core.policies).remove(CollectionId(number()?));
        }
        (EffectKind::Save, system::CATALOG) => follow_order(&mut stage.core, number()?, data)?,
        _ => {}
    }
    Ok(())
}

/// Adopts a catalog document if it gives a collection an insertion order, or removes one.
fn follow_order(core: &mut Core, id: u64, body: &[u8]) -> Result<(), Halt> {
    if let CatalogDoc::Options { collection, model, options, validator_level } =
        system::parse(body, "a document of the catalog")?
    {
        let (collection, stored) = options_of_doc(id, &collection, model, &options, validator_level)?;
        if stored.order() != core.catalog.options(collection).and_then(|known| known.order()) {
            Arc::make_mut(&mut core.catalog).set_options(collection, stored);
        }
    }
    Ok(())
}

fn stage_effect(stage: &mut Stage<'_>, Effect { kind, target, id, data }: &Effect) -> Result<(), Halt> {
    match kind {
        EffectKind::Save if !system::is_system(*target) && !Saved::is_valid_body(data) => {
            Err(Halt::damage(format!("the archived document {id:?} is not valid compact JSON")))
        }
        EffectKind::Save => stage.save(*target, id, data.clone()),
        EffectKind::Remove => stage.remove(*target, id).map(drop),
        EffectKind::Enter => stage.enter(*target, data, id),
        EffectKind::Leave => stage.leave(*target, data, id),
        EffectKind::Erase => stage.erase(*target, id),
        EffectKind::Truncate => {
            let oldest = keys::number(data, 0).ok_or_else(|| Halt::damage("an archived truncation is invalid"))?;
            stage.truncate_history(*target, id, oldest)
        }
        EffectKind::Check | EffectKind::SetWindow | EffectKind::Link => Ok(()),
    }
}

// A replay frees disk space as the background tasks of a running node would.
impl State {
    /// Removes from the files the data that a finished replay has erased or purged. Returns false if it had to give up.
    /// No node may use the state. Blocks.
    #[allow(clippy::disallowed_methods, reason = "offline restores are not simulated")]
    pub fn rewrite_after_replay(&self) -> Result<bool, Halt> {
        if self.unfinished_purge()?.is_none() {
            return Ok(true);
        }

        // The engine can drop a record only once it has the deletion.
        let store = self.store();
        store.durable_point()?;

        let mut from = vec![0];
        let mut advanced = Instant::now();
        while let Some(next) = store.erase_deleted(&from, &[u8::MAX])? {
            if next != from {
                from = next;
                advanced = Instant::now();
            } else if advanced.elapsed() < REWRITE_STALL_LIMIT {
                std::thread::sleep(RELEASE_PAUSE);
            } else {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Calls [`Self::free_replay_space`] if enough has been written since the last call.
    fn limit_replay_space(&self) -> Result<(), Halt> {
        let due_bytes = self.ledger().lock().replay_cleanup_bytes;
        if self.store().applied_bytes() < due_bytes { Ok(()) } else { self.free_replay_space() }
    }

    /// Removes expired history, released collections and overwritten documents from the disk. No node may use the
    /// state. Blocks.
    #[allow(clippy::disallowed_methods, reason = "offline restores are not simulated")]
    fn free_replay_space(&self) -> Result<(), Halt> {
        while self.reclaim_owed()? > 0 {}
        let mut sweep = HistorySweep::without_routine_work();
        while sweep.step(self)? {}

        let store = self.store();
        store.compress_writes(true)?;
        let began = Instant::now();
        while store.release_space(Urgency::Quiet)? && began.elapsed() < RELEASE_TIMEOUT {
            std::thread::sleep(RELEASE_PAUSE);
        }

        let data_bytes = self.data_bytes();
        let mut ledger = self.ledger().lock();
        let bytes = data_bytes + ledger.accounts.values().map(Account::bytes).sum::<u64>();
        ledger.replay_cleanup_bytes = store.applied_bytes() + MIN_GROWTH_BYTES.max(bytes / GROWTH_DIVISOR);
        Ok(())
    }
}
