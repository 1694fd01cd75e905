//! Compares the documents of both sides.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, RandomState};

use mongodb::bson::RawDocument;

use super::context::Context;
use super::document::{Id, is_identical};
use super::error::Result;
use super::scan::{Order, Scan, documents, lookup, total_bytes};
use super::scope::Namespace;
use super::screen::Meter;

/// Beyond this many documents without a counterpart, they are looked up by id.
const MAX_UNMATCHED: usize = 10_000;
const SOURCE: usize = 0;
const TARGET: usize = 1;

pub struct Difference {
    pub id: Id,
    pub kind: DifferenceKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DifferenceKind {
    Missing,
    Extra,
    Changed,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            DifferenceKind::Missing => write!(f, "{} is missing in the target", self.id),
            DifferenceKind::Extra => write!(f, "{} exists only in the target", self.id),
            DifferenceKind::Changed => write!(f, "{} has different contents", self.id),
        }
    }
}

/// Pairs the documents of two scans by id. The servers need not agree on the order: that only saves lookups.
#[derive(Default)]
struct Matcher {
    /// For each side, the hashes of the documents that the other side has not returned.
    unmatched: [HashMap<Id, u64>; 2],
    differing: Vec<Id>,
    hasher: RandomState,
}

impl Matcher {
    fn add(&mut self, side: usize, document: &RawDocument) -> Result<()> {
        let id = Id::of(document)?;
        let hash = self.hasher.hash_one(document.as_bytes());
        match self.unmatched[1 - side].remove(&id) {
            Some(other) if other == hash => {}
            Some(_) => self.differing.push(id),
            None if self.unmatched[side].contains_key(&id) => self.differing.push(id),
            None => drop(self.unmatched[side].insert(id, hash)),
        }
        Ok(())
    }

    /// Returns the ids that need a lookup.
    fn take_candidates(&mut self, is_last: bool) -> Vec<Id> {
        let mut ids = std::mem::take(&mut self.differing);
        if is_last || self.unmatched.iter().map(HashMap::len).sum::<usize>() > MAX_UNMATCHED {
            ids.extend(self.unmatched.iter_mut().flat_map(HashMap::drain).map(|(id, _)| id));
        }
        ids
    }
}

/// One pass over a collection on both sides.
pub struct Comparison<'a> {
    context: &'a Context<'a>,
    namespace: &'a Namespace,
    /// `None` after its end.
    scans: [Option<Scan<'a>>; 2],
    matcher: Matcher,
}

impl<'a> Comparison<'a> {
    pub async fn new(context: &'a Context<'a>, namespace: &'a Namespace) -> Result<Self> {
        let source = Scan::new(&context.source, namespace, Order::Id { after: None }).await?;
        let target = Scan::new(&context.target, namespace, Order::Id { after: None }).await?;
        Ok(Comparison { context, namespace, scans: [Some(source), Some(target)], matcher: Matcher::default() })
    }

    /// Reads a batch from the side that is behind. Returns `None` when every document has been compared.
    pub async fn step(&mut self, meter: &Meter<'_>) -> Result<Option<Vec<Difference>>> {
        let open = self.scans.iter_mut().zip([SOURCE, TARGET]).filter_map(|(scan, side)| Some((scan.as_mut()?, side)));
        let Some((scan, side)) = open.min_by_key(|(_, side)| self.matcher.unmatched[*side].len()) else {
            return Ok(None);
        };

        if let Some(batch) = scan.next().await? {
            let documents = documents(&batch)?;
            documents.iter().try_for_each(|document| self.matcher.add(side, document))?;
            if side == SOURCE {
                meter.add(self.namespace, documents.len(), total_bytes(&documents));
            }
        } else {
            self.scans[side] = None;
        }

        let candidates = self.matcher.take_candidates(self.scans.iter().all(Option::is_none));
        by_id(self.context, self.namespace, &candidates).await.map(Some)
    }
}

/// Compares the current versions of documents.
pub async fn by_id(context: &Context<'_>, namespace: &Namespace, mut ids: &[Id]) -> Result<Vec<Difference>> {
    let mut differences = Vec::new();
    while !ids.is_empty() {
        let originals = lookup(&context.source, namespace, ids).await?;
        let copies = lookup(&context.target, namespace, &ids[..originals.len()]).await?;

        for (id, versions) in ids.iter().zip(originals.iter().zip(&copies)) {
            let kind = match versions {
                (Some(_), None) => DifferenceKind::Missing,
                (None, Some(_)) => DifferenceKind::Extra,
                (Some(original), Some(copy)) if !is_identical(original, copy) => DifferenceKind::Changed,
                _ => continue,
            };
            differences.push(Difference { id: id.clone(), kind });
        }
        ids = &ids[copies.len()..];
    }
    Ok(differences)
}

#[cfg(test)]
mod tests {
    use mongodb::bson::rawdoc;

    use super::*;

    #[test]
    fn an_id_that_two_shards_return_is_a_candidate() {
        let mut matcher = Matcher::default();
        for side in [SOURCE, SOURCE, TARGET] {
            matcher.add(side, &rawdoc! { "_id": 1 }).unwrap();
        }

        assert_eq!(matcher.take_candidates(true).len(), 1);
    }

    #[test]
    fn only_changed_missing_and_extra_documents_are_candidates_in_any_order() {
        let mut matcher = Matcher::default();
        for (side, id, value) in [(0, 1, 0), (0, 2, 0), (0, 3, 0), (1, 4, 0), (1, 2, 9), (1, 1, 0)] {
            matcher.add(side, &rawdoc! { "_id": id, "v": value }).unwrap();
        }
        let id = |n: i32| Id::of(&rawdoc! { "_id": n }).unwrap();

        assert_eq!(matcher.take_candidates(false), [id(2)]);
        assert_eq!(matcher.take_candidates(true), [id(3), id(4)]);
    }

    #[test]
    fn unmatched_documents_are_released_at_a_limit() {
        let mut matcher = Matcher::default();
        for id in 0..=MAX_UNMATCHED as i32 {
            matcher.add(SOURCE, &rawdoc! { "_id": id }).unwrap();
        }

        assert_eq!(matcher.take_candidates(false).len(), MAX_UNMATCHED + 1);
    }
}
