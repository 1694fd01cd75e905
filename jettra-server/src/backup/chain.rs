//! Selects the segments of one history in an archive.
//!
//! A cluster and its copy may both add a segment before one of them notices the other. The archive's own history is the
//! one that leads to its head. Any other segment is either a replica's upload of the same records, or foreign.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::{Archive, Head, Segment};
use super::outage::Retries;
use crate::state::{Redo, When};

/// The segments that a recovery may use.
pub struct Selection {
    /// In the order of their first revisions.
    pub own: Vec<Segment>,
    /// The segments that contradict them.
    pub foreign: Vec<Segment>,
}

/// Reads single records to compare histories.
pub struct Selector<'a> {
    pub archive: &'a Archive,
    pub retries: &'a Retries,
}

impl Selector<'_> {
    /// Divides `segments`, which are in the order of their first revisions. Those after `when` are not compared.
    pub async fn select(&self, segments: &[Segment], head: Option<Head>, when: Option<When>) -> Selection {
        let mut own = ancestors(segments, head);
        let mut own_ends: BTreeSet<_> = own.iter().map(end_of).collect();
        let own_names: BTreeSet<_> = own.iter().map(Segment::name).collect();
        let last_needed = own.iter().rfind(|segment| when.is_some_and(|when| segment.end.is_after(when)));
        let last_rev = last_needed.map_or(u64::MAX, |segment| segment.end.rev);

        let mut foreign: Vec<Segment> = Vec::new();
        for segment in segments.iter().filter(|segment| !own_names.contains(&segment.name())) {
            let is_duplicate = segment.hash != 0 && own_ends.contains(&end_of(segment));
            let has_foreign_parent = segment.link != 0 && foreign.iter().any(|one| end_of(one) == start_of(segment));
            let needs_check = !is_duplicate && segment.first <= last_rev;
            if needs_check && (has_foreign_parent || self.contradicts(*segment, &own).await) {
                foreign.push(*segment);
            } else {
                own_ends.insert(end_of(segment));
                own.push(*segment);
            }
        }

        own.sort_by_key(|segment| segment.first);
        Selection { own, foreign }
    }

    /// Whether `segment` differs from `own` at the last revision that they share.
    async fn contradicts(&self, segment: Segment, own: &[Segment]) -> bool {
        let overlapping = own.iter().filter(|other| other.first <= segment.end.rev && segment.first <= other.end.rev);
        let Some(rev) = overlapping.map(|other| other.end.rev.min(segment.end.rev)).max() else { return false };
        match (self.record(&[segment], rev).await, self.record(own, rev).await) {
            (Some(record), Some(own)) => record != own,
            // Without the key of an encrypted archive, only the names can be compared.
            _ => own.iter().any(|other| other.end.rev == segment.end.rev && other.hash != segment.hash),
        }
    }

    /// The record of a revision, from the first readable segment that has it.
    pub async fn record(&self, segments: &[Segment], rev: u64) -> Option<Redo> {
        for segment in segments.iter().filter(|segment| segment.contains(rev)) {
            if let Ok(records) = self.archive.read(*segment, self.retries).await {
                return records.into_iter().find(|record| record.rev == rev);
            }
        }
        None
    }
}

/// The revision and hash that a segment continues.
fn start_of(segment: &Segment) -> (u64, u64) {
    (segment.first - 1, segment.link)
}

fn end_of(segment: &Segment) -> (u64, u64) {
    (segment.end.rev, segment.hash)
}

/// The segments whose names lead to `head`, newest first. At a gap, the walk continues with the preceding segment.
fn ancestors(segments: &[Segment], head: Option<Head>) -> Vec<Segment> {
    let by_end: BTreeMap<_, _> = segments.iter().map(|segment| (end_of(segment), *segment)).collect();
    let ending_at = |(rev, hash): (u64, u64)| {
        let preceding = || by_end.range(..(rev, 0)).next_back().map(|(_, segment)| segment);
        by_end.get(&(rev, hash)).or_else(preceding).copied()
    };

    let last = ending_at(head.map_or((u64::MAX, 0), |head| (head.rev, head.fingerprint.chain)));
    std::iter::successors(last, |segment| ending_at(start_of(segment))).collect()
}
