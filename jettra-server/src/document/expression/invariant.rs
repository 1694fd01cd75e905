//! Values that a loop computes once. Each is computed at its first use, so an unused one causes no error.

use std::borrow::Cow;

use super::arguments::{Arguments, Scope};
use super::slot::{Slot, Stored};
use super::{Evaluated, Node, Prepared};
use crate::error::{Error, Result};

/// An array is sorted once it has been searched this many times.
const LINEAR_SEARCHES: usize = 16;

/// A part of a loop body that does not depend on the element.
#[derive(Debug, Clone)]
pub(super) struct Invariant {
    pub node: Node,
    /// The first variable of the loop, which has its slots, counted from the innermost variable.
    pub variable: usize,
    pub slot: usize,
}

impl Invariant {
    pub fn evaluate<'a>(&'a self, scope: Scope<'a, '_>) -> Result<Evaluated<'a>> {
        let slot =
            scope.slot(self.variable, self.slot).ok_or_else(|| Error::internal("an invariant is outside its loop"))?;
        if slot.value.get().is_some() {
            // The caller reads the value again.
            scope.note(slot.bytes(scope.document).map_or(0, <[u8]>::len))?;
        } else {
            let stored = self.node.evaluate(scope)?.map(|value| {
                let start = value.as_ptr().addr().wrapping_sub(scope.document.as_ptr().addr());
                if start < scope.document.len() && value.len() <= scope.document.len() - start {
                    Stored::InDocument(start..start + value.len())
                } else {
                    Stored::Owned(value.into_owned())
                }
            });
            slot.value.get_or_init(|| stored);
        }
        Ok(slot.bytes(scope.document).map(Cow::Borrowed))
    }
}

/// An invariant array, with direct access to its elements.
pub(super) struct IndexedArray<'a> {
    pub json: &'a [u8],
    offsets: &'a [u32],
    slot: &'a Slot,
}

impl<'a> Arguments<'a, '_> {
    /// Empty slots for one run of this loop.
    pub fn slots(&self) -> Vec<Slot> {
        let count = if let Prepared::Slots(count) = self.call.prepared { count } else { 0 };
        (0..count).map(|_| Slot::default()).collect()
    }

    /// Argument `n`, if an earlier iteration has found it to be an array, and has paid for reading it.
    pub fn indexed(&self, n: usize) -> Option<IndexedArray<'a>> {
        let Node::Invariant(invariant) = self.node(n)? else { return None };
        let slot = self.scope.slot(invariant.variable, invariant.slot)?;
        let json = slot.bytes(self.scope.document).filter(|json| json.starts_with(b"["))?;

        let offsets = slot.offsets.get_or_init(|| {
            let starts =
                self.model().value(json).elements().map(|element| element.as_ptr().addr() - json.as_ptr().addr());
            starts.chain([json.len()]).map(|offset| offset as u32).collect()
        });
        Some(IndexedArray { json, offsets, slot })
    }

    /// Like [`Arguments::indexed`], if the array is searched often enough for [`IndexedArray::position`].
    pub fn often_searched(&self, n: usize) -> Option<IndexedArray<'a>> {
        let array = self.indexed(n)?;
        array.slot.searches.update(|searches| searches + 1);
        (array.slot.searches.get() >= LINEAR_SEARCHES).then_some(array)
    }
}

impl<'a> IndexedArray<'a> {
    pub fn count(&self) -> usize {
        self.offsets.len() - 1
    }

    pub fn get(&self, index: usize) -> Option<&'a [u8]> {
        let [start, next] = *self.offsets.get(index..)?.first_chunk()?;
        Some(&self.json[start as usize..next as usize - 1])
    }

    /// The index of the first element that equals `wanted`, by binary search.
    pub fn position(&self, args: Arguments<'_, '_>, wanted: Evaluated<'_>) -> Result<Option<usize>> {
        let Some(wanted) = wanted.as_deref().map(|wanted| args.comparable(wanted)) else { return Ok(None) };
        let element = |index: u32| args.comparable(self.get(index as usize).unwrap_or_default());
        let sorted = self.slot.sorted.get_or_init(|| {
            let mut indexes = Vec::from_iter(0..self.count() as u32);
            indexes.sort_by(|a, b| args.compare(&element(*a), &element(*b)));
            indexes
        });

        // The probes are charged, so they must not depend on the version of the standard library.
        let mut candidates = &sorted[..];
        let mut found = None;
        while let (lower, [middle, upper @ ..]) = candidates.split_at(candidates.len() / 2) {
            let probe = element(*middle);
            args.scope.note(probe.len())?;
            let order = args.compare(&probe, &wanted);
            if order.is_eq() {
                found = Some(*middle as usize);
            }
            candidates = if order.is_lt() { upper } else { lower };
        }
        Ok(found)
    }
}
