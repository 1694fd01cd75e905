//! Lets an insert pass the leases that protect only the results of queries which it does not match.
//!
//! Without this, a holder that inserts outside its transaction would wait for its own lease, and so would everyone else.

use std::collections::BTreeSet;

use super::claims::{Claims, Queries};
use super::table::Ticket;
use crate::document::budget::steps::StepBudget;
use crate::state::{Action, Condition, Op, State, Write};
use crate::sys::environment::Blocking;

/// The leases that are tested for one command. It waits for any further ones.
pub(super) const MAX_TESTED: usize = 64;
/// A command with more writes waits without a test.
const MAX_WRITES: usize = 1_024;
/// The work of all tests for one command.
const MAX_STEPS: u64 = 1 << 25;

/// The `leases` that a command need not wait for. A wrong prediction costs a holder a retry.
pub(super) async fn unaffected_leases(
    state: State,
    op: &Op,
    leases: impl FnOnce() -> Vec<(Ticket, Claims)>,
    blocking: &Blocking,
) -> BTreeSet<Ticket> {
    let writes: &[Write] = match op {
        Op::Write(write) => std::slice::from_ref(write),
        Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::InsertSlice { writes, .. } | Op::Commit { writes, .. } => {
            writes
        }
        _ => return BTreeSet::new(),
    };
    let leases = if writes.len() <= MAX_WRITES { leases() } else { Vec::new() };
    if leases.is_empty() {
        return BTreeSet::new();
    }

    let writes = writes.to_vec();
    let test = blocking.spawn(move || {
        let budget = StepBudget::new(MAX_STEPS);
        let runs = writes.chunk_by(|a, b| a.db == b.db && a.col == b.col);
        let runs: Vec<_> = runs.map(|run| (run, inserted_bodies(&state, run))).collect();

        let is_affected = |lease: &Claims| {
            let mut relevant = Claims::default();
            for (run, bodies) in &runs {
                match (lease.queries(run[0].db.as_str(), run[0].col.as_str()), bodies) {
                    (Some(queries), Some(bodies)) if matches_none(queries, bodies, state.feature_level(), &budget) => {}
                    _ => relevant.add_writes(run),
                }
            }
            relevant.overlaps(lease)
        };
        BTreeSet::from_iter(leases.iter().filter(|(_, lease)| !is_affected(lease)).map(|(ticket, _)| *ticket))
    });
    test.await.unwrap_or_default()
}

/// The documents of writes to one collection, if all of them are new.
fn inserted_bodies<'a>(state: &State, writes: &'a [Write]) -> Option<Vec<&'a [u8]>> {
    let first = writes.first()?;
    let collection = state.collection_at(&first.db, first.col.as_str(), &state.pin());

    let body = |write: &'a Write| {
        let Action::Save(document) = &write.action else { return None };
        let is_new = write.condition == Some(Condition::Absent)
            || matches!(collection.document_with_rev(document.id.as_str()), Ok(None));
        is_new.then_some(&document.json[..])
    };
    writes.iter().map(body).collect()
}

fn matches_none(queries: &Queries, bodies: &[&[u8]], level: u64, budget: &StepBudget) -> bool {
    queries.filters.iter().all(|filter| {
        let Ok(filter) = filter.parse(level, queries.model, budget) else { return false };
        bodies.iter().all(|body| filter.matches(body, budget).is_ok_and(|matches| !matches))
    })
}
