//! Decides whether an update is committed as operators, which tolerate concurrent changes of other fields, or as a body.

use bytes::Bytes;

use super::session::{Operators, Session, failed};
use super::writes::Namespace;
use crate::document::MergePatch;
use crate::document::budget::steps::{MAX_STEPS, StepBudget};
use crate::document::libraries;
use crate::document::path::set::PathSet;
use crate::error::Result;
use crate::state::{Action, DeferredUpdate, Edit, RULES, Write};

/// The part of a commit's budget for deferred updates. Further updates are committed as bodies, which cost less.
const MAX_DEFERRED_STEPS: u64 = MAX_STEPS / 8;
/// Steps for each byte of a document with a deferred update. They limit the stored versions that a transaction retains.
const RETAINED_BYTE_STEPS: u64 = 16;
/// An update that depends on its whole document is committed as operators only to keep this many bytes out of the log.
pub(super) const MIN_SPARED_BYTES: usize = 16 << 10;

impl Session {
    /// Whether updates of this collection may be committed as operators.
    pub fn defers_updates(&self, place: &Namespace) -> bool {
        // Rules are checked and audited by their bodies.
        place.1.as_str() != RULES
    }

    /// Records that the result of a statement depends on `paths` of an existing document.
    pub fn depend_on(&self, place: &Namespace, id: &str, paths: &PathSet) -> Result<()> {
        let Some(body) = self.peek(place, id)? else { return self.document(place, id).map(drop) };
        let model = self.model(&place.0);

        let mut work = self.work.lock();
        let is_own = work.writes.document(place, id).is_some();
        work.record(
            place,
            || self.mark(place),
            |reads| match is_own {
                true => reads.observe_own(id, paths),
                false => reads.observe(id, model.value(&body), paths),
            },
        );
        Ok(())
    }

    /// A document as the transaction sees it. The caller records the read.
    pub(super) fn peek(&self, place: &Namespace, id: &str) -> Result<Option<Bytes>> {
        if let Some(own) = self.work.lock().writes.document(place, id) {
            return Ok(own);
        }
        self.state.collection_at(&place.0, place.1.as_str(), &self.pin).document(id).map_err(failed)
    }

    /// Records the dependencies of a patch or of operators that turned `old` into `new`. Returns the update for the
    /// commit, or `None` if the commit must carry `new`, which depends on the whole document.
    pub(super) fn defer(
        &self,
        place: &Namespace,
        write: &Write,
        operators: Option<Operators<'_>>,
        old: &[u8],
        new: &[u8],
    ) -> Result<Option<DeferredUpdate>> {
        let id = write.action.id().as_str();
        let old = self.model(&place.0).value(old);
        let parsed = operators.as_ref().map(|operators| operators.parsed);
        let update = match &write.action {
            // A slice would keep the whole request in memory.
            Action::Update { patch, .. } => {
                Some(DeferredUpdate::Patch(MergePatch::trusted(Bytes::copy_from_slice(patch.json()))))
            }
            _ => operators.map(|operators| operators.logged),
        };

        // A trial with the code of `apply` ensures that a commit without contention stores exactly `new`.
        let budget = StepBudget::new(MAX_DEFERRED_STEPS - self.work.lock().deferred_steps);
        let is_reproducible = |update: &DeferredUpdate| {
            budget.charge(RETAINED_BYTE_STEPS * old.len() as u64).is_ok()
                && libraries::is_replicable(|| {
                    update.apply(old, self.state.feature_level(), &budget).is_ok_and(|result| result == new)
                })
        };
        // A pipeline depends on the whole document.
        let is_useful = |update: &DeferredUpdate| {
            !matches!(update, DeferredUpdate::Operators(Edit::Pipeline(_), _))
                || new.len() >= update.bytes() + MIN_SPARED_BYTES
        };
        let Some(update) = update.filter(is_useful).filter(is_reproducible) else {
            return self.document(place, id).map(|_| None);
        };

        let paths = match &update {
            DeferredUpdate::Patch(patch) => PathSet::of_patch(old.model().value(patch.json())),
            DeferredUpdate::Operators(..) => parsed.map_or(PathSet::All, |parsed| parsed.dependencies(&old)),
        };
        let mut work = self.work.lock();
        work.deferred_steps += budget.used();
        debug_assert!(work.deferred_steps <= MAX_DEFERRED_STEPS);

        let is_own = work.writes.document(place, id).is_some();
        work.record(
            place,
            || self.mark(place),
            |reads| match is_own {
                true => reads.observe_own(id, &paths),
                false => reads.observe_base(id, old, &paths),
            },
        );
        Ok(Some(update))
    }

    fn mark(&self, (db, col): &Namespace) -> String {
        self.state.collection_at(db, col.as_str(), &self.pin).mark()
    }
}
