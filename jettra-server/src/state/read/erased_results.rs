//! Finds the stored results of writes that must lose their ids and documents, after an erasure or a purge.

use std::collections::BTreeSet;

use super::erasure::{Load, READ, erase, read};
use crate::state::apply::redacted;
use crate::state::command::{ErasureStep, Op};
use crate::state::machine::State;
use crate::state::model::{Envelope, Halt, Outcome, system};
use crate::storage::keys::{self, CollectionId};

/// A scan of `_requests` and then of `_sessions`.
pub(super) struct ResultScan {
    collection: CollectionId,
    after: Vec<u8>,
}

impl ResultScan {
    pub fn new() -> ResultScan {
        ResultScan { collection: system::REQUESTS, after: keys::current_prefix(system::REQUESTS) }
    }

    /// Reads a limited number of records, and returns those in which `edit` changes an outcome; `None` at the end.
    pub fn advance(
        &mut self,
        state: &State,
        mut edit: impl FnMut(&mut Outcome) -> Result<bool, Halt>,
    ) -> Result<Option<(CollectionId, Vec<String>)>, Halt> {
        let collection = self.collection;
        let chunk = read(state, &self.after, &keys::current_end(collection))?;
        if chunk.is_empty() {
            if collection == system::SESSIONS {
                return Ok(None);
            }
            *self = ResultScan { collection: system::SESSIONS, after: keys::current_prefix(system::SESSIONS) };
        }

        let mut records = Vec::new();
        let mut load = Load::default();
        for (key, value) in chunk {
            self.after = key.to_vec();
            let Some(body) = Envelope::decode_owned(value)?.into_body() else { continue };
            if redacted(collection, &body, &mut edit)?.is_some() {
                let id = keys::current_id(&key).ok_or_else(|| Halt::damage("the id of a stored result is invalid"))?;
                records.push(id.to_owned());
                if load.add(body.len()) {
                    break;
                }
            }
        }
        Ok(Some((collection, records)))
    }
}

/// The search for the results of the writes that a purge covers.
pub struct PurgedResults {
    purged_rev: u64,
    /// `None` at the end.
    scan: Option<ResultScan>,
}

impl PurgedResults {
    /// The state must have applied the purge at `purged_rev`.
    pub fn new(purged_rev: u64) -> PurgedResults {
        PurgedResults { purged_rev, scan: Some(ResultScan::new()) }
    }

    pub fn is_done(&self) -> bool {
        self.scan.is_none()
    }

    /// Reads a limited number of records, and returns the command for those that need one. Blocks.
    pub fn advance(&mut self, state: &State) -> Result<Option<Op>, Halt> {
        let Some(scan) = &mut self.scan else { return Ok(None) };
        let purged_rev = self.purged_rev;
        let view = state.view();
        debug_assert!(view.rev() >= purged_rev);
        let mut spared = view.core.stored_collections();
        spared.retain(|id| view.core.policies.of(*id).purged.rev < purged_rev);

        let mut revs = Vec::new();
        let found = scan.advance(state, |outcome| {
            let is_purged =
                outcome.rev < purged_rev && outcome.redact(None) && !wrote_only(state, outcome.rev, &spared)?;
            if is_purged {
                revs.push(outcome.rev);
            }
            Ok(is_purged)
        })?;
        let Some((collection, records)) = found else {
            self.scan = None;
            return Ok(None);
        };
        Ok((!records.is_empty()).then(|| erase(ErasureStep::PurgedResults { revs, collection, records })))
    }
}

/// Whether the change log shows that the entry at `rev` has written documents, and only in `collections`. An outcome does
/// not name its collection.
fn wrote_only(state: &State, rev: u64, collections: &BTreeSet<CollectionId>) -> Result<bool, Halt> {
    let mut changes = read(state, &keys::change(rev.saturating_sub(1), u32::MAX), &keys::change(rev + 1, 0))?;
    if READ.is_reached_by(&changes) {
        return Ok(false);
    }

    let collection = |record: &[u8]| CollectionId(keys::number(record, 0).unwrap_or(0));
    changes.retain(|(_, record)| !system::is_system(collection(record)));
    Ok(!changes.is_empty() && changes.iter().all(|(_, record)| collections.contains(&collection(record))))
}
