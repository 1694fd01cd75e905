//! The simulator's view of a state: whether its memory agrees with its store, and which work it has left.
//!
//! Both answers come from a second [`State`] on the same store, so they do not depend on the bookkeeping that they judge.

use std::ops::Bound;
use std::sync::Arc;

use super::scrub::{SCRUB_STEP, Scrub, Scrubbed};
use crate::document::validation::rule::RuleCache;
use crate::state::machine::State;
use crate::state::model::{Halt, Meta, staging_name, system};
use crate::state::view::{Core, View};
use crate::storage::keys;
use crate::sys::environment::Amounts;

/// The characters that a message quotes on each side of a difference.
const CONTEXT_CHARS: usize = 200;

impl State {
    /// Compares everything that this state keeps in memory with its store, and recounts the store. Nothing may write meanwhile.
    ///
    /// # Errors
    /// [`Halt::Damage`] for the first difference.
    pub(crate) fn check_bookkeeping(&self) -> Result<(), Halt> {
        let reopened = State::open(Arc::clone(self.store()))?;
        compare_views(&self.view(), &reopened.view())?;
        self.check_caches()?;
        self.check_tombstones()?;

        // The scrub also derives the index entries from the documents.
        reopened.verify()?;
        let mut scrub = Scrub::new(&reopened);
        while scrub.step(SCRUB_STEP)? != Scrubbed::Pass {}
        Ok(())
    }

    fn check_tombstones(&self) -> Result<(), Halt> {
        let collections = Arc::clone(&self.ledger().lock().without_tombstones);
        for collection in collections.iter() {
            for pair in self.store().scan_prefix(&keys::history_prefix(*collection)) {
                if let Some((_, id, keys::TOMBSTONE_REV)) = keys::history_parts(&pair?.0) {
                    return Err(Halt::damage(format!("the tombstone of {id} in {collection} is not known")));
                }
            }
        }
        Ok(())
    }

    /// The work that the store shows to be due at `now_ms`.
    pub(crate) fn unfinished_work(&self, now_ms: u64) -> Result<Amounts, Halt> {
        let reopened = State::open(Arc::clone(self.store()))?;
        let view = reopened.view();
        let core = &view.core;

        let has_overdue = reopened.has_overdue(now_ms)?;
        let passwords = core.users.values().filter_map(|user| user.retained.as_ref());
        let mut names = Vec::new();
        for (name, database) in core.catalog.databases() {
            names.push(name.as_str());
            names.extend(database.collections.iter().map(|(name, _)| name.as_str()));
        }

        let work = [
            ("index builds", reopened.builds().len()),
            ("expiry of documents", usize::from(has_overdue)),
            ("expiry of retained passwords", passwords.filter(|old| old.has_expired(now_ms)).count()),
            ("advance of the recovery window", usize::from(reopened.is_history_due(now_ms))),
            ("removal of purged data", usize::from(reopened.unfinished_purge()?.is_some())),
            ("cleanup after an erasure", usize::from(core.cleanups.completed < core.cleanups.due_rev())),
            ("staging areas of restores", names.into_iter().filter_map(staging_name).count()),
        ];
        let mut work: Amounts = work.into_iter().map(|(name, count)| (name.to_owned(), count as u64)).collect();
        reopened.count_garbage(&view, &mut work)?;
        Ok(work)
    }

    fn count_garbage(&self, view: &View, work: &mut Amounts) -> Result<(), Halt> {
        let mut existing = view.core.stored_collections();
        existing.extend(view.core.catalog.entry_ids());
        let is_released =
            |key: &[u8]| keys::collection(key).is_some_and(|id| !system::is_system(id) && !existing.contains(&id));
        let first_change = keys::change(view.meta.changes_floor, 0);

        for pair in self.store().scan(Bound::Unbounded, Bound::Unbounded) {
            let (key, _) = pair?;
            let name = match key[0] {
                keys::GARBAGE => "garbage notes",
                keys::EXPIRY if view.meta.window.is_some() => "notes of tombstones",
                keys::CHANGES if key[..] < first_change[..] => "compacted changes",
                keys::CURRENT | keys::HISTORY if is_released(&key) => "records of released collections",
                keys::ENTRIES if is_released(&key) => "entries of dropped indexes",
                _ => continue,
            };
            *work.entry(name.to_owned()).or_default() += 1;
        }
        Ok(())
    }
}

fn compare_views(live: &View, stored: &View) -> Result<(), Halt> {
    // Text also covers the fields that are added later, and the compiled definitions, which have no equality.
    let describe = |view: &View| {
        let meta = Meta {
            #[cfg(feature = "planted-bugs")]
            forgotten_before: 0,
            ..view.meta.clone()
        };
        let core = Core { rule_cache: RuleCache::default(), ..view.core.clone() };
        format!("{meta:?} {core:?} {:?}", view.stats)
    };
    let live_text = describe(live);
    let stored_text = describe(stored);

    if live_text != stored_text {
        let equal = live_text.chars().zip(stored_text.chars()).take_while(|(live, stored)| live == stored).count();
        let excerpt = |text: &str| -> String {
            text.chars().skip(equal.saturating_sub(CONTEXT_CHARS)).take(2 * CONTEXT_CHARS).collect()
        };
        let message = format!("the view has `{}`, and the store `{}`", excerpt(&live_text), excerpt(&stored_text));
        return Err(Halt::damage(message));
    }

    // Their text omits the secrets.
    if live.core.users != stored.core.users || live.core.cluster != stored.core.cluster {
        return Err(Halt::damage("the credentials in the view are not the stored ones"));
    }
    Ok(())
}
