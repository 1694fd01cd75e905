//! Predicts conflicts from the first statement of a transaction, which a driver sends before the snapshot is taken.
//!
//! - After a conflict in the collection of that statement, transactions that begin with the same write take turns.
//! - Conflicts in other collections cannot be predicted, but they grow with concurrency. If they are frequent,
//!   transactions that begin with the same shape share a number of turns, called lanes, which adapts to their rate.

use std::collections::BTreeMap;
use std::time::Duration;

use jettra_client::wire::QueryShape;
use tokio::time::Instant;

use crate::cluster::Claims;

/// How long a conflict affects transactions that begin with the same write.
const MEMORY: Duration = Duration::from_secs(30);
/// The statements, and the shapes, that a node remembers.
const MAX_ENTRIES: usize = 1_024;
const MIN_LANES: u64 = 4;
const MAX_LANES: u64 = 32;
/// The first attempts from which the number of lanes is adjusted.
const SAMPLE: u32 = 32;
/// With at most this many conflicts in a sample, the lanes are doubled.
const FEW_CONFLICTS: u32 = 2;
/// With this many, they are halved.
const MANY_CONFLICTS: u32 = 8;
/// With this many in the fewest lanes, the conflicts have another cause, and the limit is suspended.
const UNRELATED_CONFLICTS: u32 = 16;

/// An update or a delete that begins a transaction.
#[derive(Debug, Clone)]
pub struct FirstWrite {
    pub db: String,
    pub col: String,
    /// A hash of the collection and of the statement without its values.
    pub shape: u64,
    /// A hash of the shape and the values of the filter.
    pub key: u64,
}

#[derive(Default)]
pub(super) struct Turns {
    /// By [`FirstWrite::key`].
    statements: BTreeMap<u64, LastConflict>,
    /// By [`FirstWrite::shape`].
    shapes: BTreeMap<u64, (LastConflict, Lanes)>,
}

struct LastConflict {
    at: Instant,
    query: QueryShape,
}

#[derive(Default)]
struct Lanes {
    /// `None` is no limit.
    count: Option<u64>,
    attempts: u32,
    conflicts: u32,
    suspended_until: Option<Instant>,
}

impl Lanes {
    fn record(&mut self, is_conflict: bool, now: Instant) {
        if self.suspended_until.is_some_and(|until| now < until) {
            return;
        }
        self.attempts += 1;
        self.conflicts += u32::from(is_conflict);

        if self.conflicts >= UNRELATED_CONFLICTS {
            self.count = None;
            self.suspended_until = Some(now + MEMORY);
        } else if self.conflicts >= MANY_CONFLICTS && self.count != Some(MIN_LANES) {
            self.count = Some(self.count.map_or(MAX_LANES, |count| count / 2));
        } else if self.attempts < SAMPLE {
            return;
        } else if self.conflicts <= FEW_CONFLICTS {
            self.count = self.count.map(|count| count * 2).filter(|count| *count <= MAX_LANES);
        }

        self.attempts = 0;
        self.conflicts = 0;
    }
}

impl Turns {
    /// Adds the turns that a transaction must wait for. If there are any, returns the query that had the conflict.
    pub fn claim(&self, first: &FirstWrite, claims: &mut Claims) -> Option<QueryShape> {
        let mut cause = self.statements.get(&first.key);

        if let Some((conflict, Lanes { count: Some(count), .. })) = self.shapes.get(&first.shape) {
            claims.add_turn(first.shape.wrapping_add(first.key % count));
            cause = cause.or(Some(conflict));
        }

        let cause = cause?;
        claims.add_turn(first.key);
        Some(cause.query.clone())
    }

    /// Records a conflict in the collection of a first statement.
    pub fn mark_contended(&mut self, key: u64, query: &QueryShape, now: Instant) {
        if self.statements.len() < MAX_ENTRIES {
            self.statements.insert(key, LastConflict { at: now, query: query.clone() });
        }
    }

    /// Records a first attempt that committed, or that had a `conflict` in another collection.
    pub fn record_attempt(&mut self, shape: u64, conflict: Option<&QueryShape>, now: Instant) {
        if let Some(query) = conflict {
            let lanes = self.shapes.remove(&shape).map(|(_, lanes)| lanes).unwrap_or_default();
            if self.shapes.len() < MAX_ENTRIES {
                self.shapes.insert(shape, (LastConflict { at: now, query: query.clone() }, lanes));
            }
        }

        if let Some((_, lanes)) = self.shapes.get_mut(&shape) {
            lanes.record(conflict.is_some(), now);
        }
    }

    pub fn expire(&mut self, now: Instant) {
        self.statements.retain(|_, conflict| now < conflict.at + MEMORY);
        self.shapes.retain(|_, (conflict, _)| now < conflict.at + MEMORY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHAPE: u64 = 1_000;

    /// How many of 100 transactions with different keys can run concurrently.
    fn concurrency(turns: &Turns) -> u64 {
        let mut taken = Claims::default();
        let mut running = 0;
        for key in 0..100 {
            let claims = claims_of(turns, key);
            running += u64::from(!claims.overlaps(&taken));
            taken.merge(&claims);
        }
        running
    }

    fn claims_of(turns: &Turns, key: u64) -> Claims {
        let mut claims = Claims::default();
        turns.claim(&FirstWrite { db: "db".into(), col: "c".into(), shape: SHAPE, key }, &mut claims);
        claims
    }

    fn run_with_conflicts(turns: &mut Turns, one_in: u32) {
        let now = Instant::now();
        for attempt in 0..10 * SAMPLE {
            turns.record_attempt(SHAPE, (attempt % one_in == 0).then_some(&QueryShape::default()), now);
        }
    }

    #[test]
    fn only_a_recently_contended_statement_takes_turns() {
        let now = Instant::now();
        let mut turns = Turns::default();
        turns.mark_contended(1, &QueryShape::default(), now);
        assert_ne!(claims_of(&turns, 1), Claims::default());
        assert_eq!(claims_of(&turns, 2), Claims::default());

        turns.expire(now + MEMORY);
        assert_eq!(claims_of(&turns, 1), Claims::default());
    }

    #[test]
    fn lanes_follow_the_rate_of_conflicts_unless_they_do_not_help() {
        let mut turns = Turns::default();
        for (one_in, expected) in [(8, 100), (3, MIN_LANES), (8, MIN_LANES), (40, 100), (1, 100)] {
            run_with_conflicts(&mut turns, one_in);
            assert_eq!(concurrency(&turns), expected, "with one conflict in {one_in} attempts");
        }
    }
}
