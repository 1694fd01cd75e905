//! The step budget of one command, and the cost of reading documents.
//!
//! `apply` runs commands one at a time, so the work of one delays all others. Every replica must reject the same commands,
//! so work is counted, not timed. A step is meant to be roughly a nanosecond of an optimized build.
//!
//! All costs, here and wherever a [`StepBudget`] is charged, are replicated logic: changing one needs a new feature level.

use std::cell::Cell;
use std::rc::Rc;

use crate::document::json::Structure;
use crate::document::path::Path;
use crate::document::value::Value;
use crate::error::{Error, Result};
use crate::replay;

/// The steps that one command may take.
pub const MAX_STEPS: u64 = 1 << 32;

/// Steps to encode, sort and compare one value of an index key or a rule.
pub(in crate::document) const VALUE_STEPS: u64 = 100;
/// Steps to pass one member of an object, and to look up its name among the wanted ones.
pub(in crate::document) const MEMBER_STEPS: u64 = 64;

/// The steps that a command has taken. Clones share the count.
#[derive(Debug, Clone)]
pub struct StepBudget {
    used: Rc<Cell<u64>>,
    limit: Cell<u64>,
    /// Beyond this many steps the command is abandoned without a trace, to be applied again on a thread that may block.
    allowance: u64,
    /// The feature level whose prices apply; 0 if the budget was given none.
    level: u64,
}

impl StepBudget {
    /// A budget with this limit.
    pub fn new(limit: u64) -> StepBudget {
        StepBudget { used: Rc::default(), limit: Cell::new(limit), allowance: u64::MAX, level: 0 }
    }

    /// The same budget with the prices of a feature level.
    #[must_use]
    pub fn with_level(self, level: u64) -> StepBudget {
        StepBudget { level, ..self }
    }

    /// Whether the prices that this constant of [`crate::feature`] introduced apply.
    pub fn has(&self, feature: u64) -> bool {
        self.level >= feature
    }

    /// A budget for a part of this command, with its own count. It also ends where this budget would.
    #[must_use]
    pub fn part(&self, limit: u64) -> StepBudget {
        StepBudget { allowance: self.available(), level: self.level, ..StepBudget::new(limit) }
    }

    /// The steps beyond which a charge fails on every node.
    pub fn limit(&self) -> u64 {
        self.limit.get()
    }

    /// Raises the limit to at least `limit`. A budget that was exceeded stays so, and clones keep their limit.
    pub fn raise_limit(&self, limit: u64) {
        self.limit.set(self.limit().max(limit));
    }

    /// The budget of a command at a feature level. Below [`replay::APPLY_BUDGET`] steps are counted but not limited.
    pub fn at_level(level: u64) -> StepBudget {
        StepBudget::new(StepBudget::limit_at(level)).with_level(level)
    }

    fn limit_at(level: u64) -> u64 {
        if replay::APPLY_BUDGET.is_on(level) { MAX_STEPS } else { u64::MAX }
    }

    /// Starts the budget of the next command, which also stops after `allowance` steps; see [`StepBudget::is_deferred`].
    pub fn restart(&mut self, level: u64, allowance: u64) {
        debug_assert_eq!(Rc::strong_count(&self.used), 1, "no clone outlives its command");
        self.used.set(0);
        self.limit.set(StepBudget::limit_at(level));
        self.allowance = allowance;
        self.level = level;
    }

    /// Counts steps that are about to be taken.
    ///
    /// # Errors
    /// `too_large` if they exceed the limit or the allowance.
    pub fn charge(&self, steps: u64) -> Result<()> {
        self.used.set(self.used().saturating_add(steps));
        if self.used() <= self.limit().min(self.allowance) { Ok(()) } else { Err(self.exhaust()) }
    }

    /// Precedes slow work that is not counted because only this node has to do it.
    ///
    /// # Errors
    /// If there is an allowance; the command is then [deferred](StepBudget::is_deferred).
    pub fn require_blocking_thread(&self) -> Result<()> {
        if self.allowance == u64::MAX { Ok(()) } else { Err(self.exhaust()) }
    }

    /// Marks the budget as exceeded, and returns the error that says so.
    pub fn exhaust(&self) -> Error {
        self.used.set(u64::MAX);
        Error::too_large(
            "checking rules and updating indexes for this request exceeds the work limit of one write: write fewer or smaller \
             documents at once, or simplify or drop the rules and indexes of the collection",
        )
        .with("limit", self.limit())
    }

    /// The steps charged so far.
    pub fn used(&self) -> u64 {
        self.used.get()
    }

    /// The steps that can still be charged.
    pub fn available(&self) -> u64 {
        match self.limit().min(self.allowance) {
            u64::MAX => u64::MAX,
            cap => cap.saturating_sub(self.used()),
        }
    }

    /// Whether the command has exceeded its allowance. Its result then depends on this node and must be discarded.
    pub fn is_deferred(&self) -> bool {
        self.used() > self.allowance
    }
}

/// The dimensions of a JSON value that determine the cost of reading it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Shape {
    bytes: u64,
    /// The number of values at any depth, counting an empty container twice.
    pub values: u64,
    /// The deepest nesting of containers; 0 for a scalar.
    pub depth: u64,
}

impl Shape {
    /// Measures checked, compact JSON.
    pub fn of(json: &[u8]) -> Shape {
        let structure = Structure::of(json);
        Shape { bytes: json.len() as u64, values: 1 + structure.separators, depth: structure.max_depth }
    }

    /// An upper bound of [`Shape::of`] that is far cheaper, because it does not tell strings from structure.
    pub fn bound(json: &[u8]) -> Shape {
        let (mut openings, mut commas) = (0, 0);
        // Sums of one byte let the compiler use vector instructions.
        for chunk in json.chunks(128) {
            openings += u64::from(chunk.iter().map(|byte| u8::from(byte | 0x20 == b'{')).sum::<u8>());
            commas += u64::from(chunk.iter().map(|byte| u8::from(*byte == b',')).sum::<u8>());
        }
        Shape { bytes: json.len() as u64, values: 1 + openings + commas, depth: openings }
    }

    /// Steps to scan the value once.
    pub fn scan(self) -> u64 {
        self.bytes / 2 + 6 * self.values
    }

    /// Steps to visit every value at any depth.
    pub(in crate::document) fn traversal(self) -> u64 {
        self.scan() * (1 + self.depth) + self.values * VALUE_STEPS
    }

    /// Steps to follow a path: the value is scanned again at each level.
    pub fn walk(self, path: &Path) -> u64 {
        self.scan() * (path.names().len() as u64).min(self.depth)
    }

    /// The combined shape of the values at a path.
    pub(crate) fn at(path: &Path, document: Value<'_>) -> Shape {
        let mut all = Shape::default();
        path.any(document, &mut |value| {
            let one = Shape::of(&value);
            all = Shape {
                bytes: all.bytes + one.bytes,
                values: all.values + one.values,
                depth: all.depth.max(one.depth),
            };
            false
        });
        all
    }
}

/// Charges for finding the values at `path` and for `per_value` steps on each value in them.
pub fn charge_path(
    budget: &StepBudget,
    path: &Path,
    (document, shape): (Value<'_>, Shape),
    per_value: u64,
) -> Result<()> {
    budget.charge(shape.walk(path))?;
    let found = Shape::at(path, document);
    budget.charge(found.scan() * (1 + found.depth) + found.values.saturating_mul(per_value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn punctuation_in_strings_is_not_structure() {
        let shape = Shape::of(br#"{"a,[":"\",{\\","b":[1,[2]]}"#);
        assert_eq!((shape.values, shape.depth), (6, 3));
        assert_eq!(Shape::of(b"12"), Shape { bytes: 2, values: 1, depth: 0 });
    }

    #[test]
    fn the_bound_counts_all_punctuation() {
        assert_eq!(Shape::bound(br#"{"a,[":[1,2]}"#), Shape { bytes: 13, values: 6, depth: 3 });
        assert_eq!(Shape::bound(&[b','; 1000]).values, 1001);
    }
}
