//! Finds the first run of equal sort values that has a match, in an index that does not give the order within a run.
//!
//! The proposer of a `modify` walks to estimate the work, and `apply` to find the document. Each call of the
//! [`KeyReader`] is charged there, so their sequence must not change.

use super::IndexDefinition;
use super::key_conditions::{KeyConditions, RejectedRun, bound_past};
use crate::document::value::key_parts;
use crate::storage::Order;

/// The first rejected keys are each followed by a seek. In a queue, they begin the long runs of finished jobs and
/// precede those of deleted entries.
const EAGER_SEEKS: usize = 12;

/// The live entries of an index in the direction of a walk. A truncated key is an error.
pub trait KeyReader {
    type Error;

    /// Opens a range that is not empty, and returns the key of its first entry.
    fn seek(&mut self, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>, Self::Error>;
    /// The key of the next entry in that range.
    fn next_key(&mut self) -> Result<Option<Vec<u8>>, Self::Error>;
    /// Examines the documents with a key, and returns whether one of them matches.
    fn visit(&mut self, key: &[u8]) -> Result<bool, Self::Error>;
}

pub struct KeyWalk<'a> {
    pub index: &'a IndexDefinition,
    pub conditions: &'a KeyConditions,
    pub order: Order,
    /// The number of leading paths whose values are equal within a run.
    pub run_paths: usize,
}

impl KeyWalk<'_> {
    /// Visits the accepted keys of ascending `ranges` up to the end of the run of the first match, if there is one.
    pub fn run<R: KeyReader>(&self, mut ranges: Vec<(Vec<u8>, Vec<u8>)>, reader: &mut R) -> Result<bool, R::Error> {
        if self.order == Order::Ascending {
            ranges.reverse();
        }
        let mut eager_seeks = EAGER_SEEKS;
        let mut has_match = false;

        while let Some((from, to)) = ranges.pop() {
            let mut next = if from < to { reader.seek(&from, &to)? } else { None };
            let mut rejected = RejectedRun::default();
            let mut matched = None;

            let resume_at = loop {
                let Some(key) = next else { break None };
                let Some(target) = self.conditions.skip_target(&key, self.index, self.order) else {
                    let past = bound_past(&key, self.order);
                    matched = reader.visit(&key)?.then_some(key);
                    break Some(past);
                };

                if eager_seeks > 0 {
                    eager_seeks -= 1;
                    break Some(target);
                }
                if let Some(target) = rejected.add(target) {
                    break Some(target);
                }
                next = reader.next_key()?;
            };

            ranges.extend(
                resume_at.map(|bound| if self.order == Order::Ascending { (bound, to) } else { (from, bound) }),
            );
            if let Some(key) = matched {
                has_match = true;
                self.keep_run_of(&key, &mut ranges);
            }
        }
        Ok(has_match)
    }

    /// A run can span several ranges.
    fn keep_run_of(&self, key: &[u8], ranges: &mut [(Vec<u8>, Vec<u8>)]) {
        let paths = self.index.keys.get(..self.run_paths).unwrap_or_default();
        let length = key_parts::last_of(key, paths, self.index.model).map_or(0, |part| part.end());
        let end = bound_past(&key[..length], self.order);

        for (from, to) in ranges {
            match self.order {
                Order::Ascending if *to > end => to.clone_from(&end),
                Order::Descending if *from < end => from.clone_from(&end),
                _ => {}
            }
        }
    }
}
