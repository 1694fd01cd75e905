//! Computes and sorts the entries of a build step on idle cores, and stages them together.
//!
//! This covers the documents before the first one that fails the build or fills the step. `index_builds` takes the
//! rest one at a time, with the same effects, so it does not matter where a replica stops here.

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::indexes::ENTRY_OVERHEAD;
use crate::document::index::contents::Contents;
use crate::document::index::plain_keys::KeyList;
use crate::state::model::{Envelope, Halt, Index, Stats};
use crate::state::stage::{NewEntry, Stage};
use crate::storage::keys;

/// The documents that one thread takes at a time for one index.
const PART_DOCUMENTS: usize = 512;
/// The documents of a step, counted for each index, that justify starting one thread.
const DOCUMENTS_PER_WORKER: usize = 1_024;

/// A live document with its id.
pub(super) type Document = (String, Envelope);

/// The work of one build in a step.
pub(super) struct Task<'a> {
    index: &'a Index,
    documents: &'a [Document],
    level: u64,
    has_positions: bool,
    /// The entries of all parts together stay below this size.
    max_bytes: usize,
    claimed_bytes: AtomicUsize,
}

/// The entries of consecutive documents.
pub(super) struct Part<'a> {
    documents: Vec<Keyed<'a>>,
    /// Whether no document was left out at the end.
    is_complete: bool,
    /// The storage keys of the entries.
    places: Vec<u8>,
    entries: Vec<Entry<'a>>,
    /// The positions in `entries`, in the order of the index.
    order: Vec<usize>,
    /// The statistics of the entries that are certainly new.
    stats: Stats,
    contents: Contents,
    entry_bytes: usize,
}

struct Keyed<'a> {
    id: &'a str,
    body: &'a [u8],
    entries: Range<usize>,
    due_ms: Option<u64>,
    /// Whether it has an array that the index and the earlier documents of the part lack.
    widens_multikey: bool,
}

struct Entry<'a> {
    place: Range<usize>,
    key_length: usize,
    id: &'a str,
    /// A document that was written since the index was created may have its entries already.
    may_exist: bool,
}

/// The share of a step that a build has done.
#[derive(Default)]
pub(super) struct Progress {
    pub documents: usize,
    pub entry_bytes: usize,
}

impl<'a> Task<'a> {
    pub fn new(stage: &Stage<'_>, index: &'a Index, documents: &'a [Document], max_bytes: usize) -> Self {
        let level = stage.core.feature_level;
        let has_positions = stage.core.catalog.insertion_order(index.collection).is_some();
        Task { index, documents, level, has_positions, max_bytes, claimed_bytes: AtomicUsize::new(0) }
    }

    fn compute(&self, documents: &'a [Document]) -> Part<'a> {
        let definition = &self.index.definition;
        let mut part = Part::new(documents.len());
        let mut multikey = self.index.multikey.clone();
        let mut keys = KeyList::default();

        for (id, envelope) in documents {
            let Some(body) = envelope.body().filter(|_| self.claimed_bytes.load(Relaxed) < self.max_bytes) else {
                break;
            };
            let mut widens_multikey = false;
            let contents = match definition.plain_keys(body, &multikey, &mut keys) {
                Some(contents) => contents,
                None => {
                    let Ok(general) = definition.keys_at(body, self.level) else { break };
                    keys.set(&general);
                    let before = multikey.clone();
                    multikey.record(definition, body, general.len(), self.level, 0);
                    widens_multikey = multikey != before;
                    part.contents.with(&definition.keys, definition.model.value(body))
                }
            };

            let bytes: usize = keys.iter().map(|key| ENTRY_OVERHEAD + key.len() + id.len()).sum();
            if self.claimed_bytes.fetch_add(bytes, Relaxed) + bytes >= self.max_bytes {
                break;
            }
            part.entry_bytes += bytes;
            part.contents = part.contents.and(contents);

            let entries = self.add_entries(&mut part, &keys, id, envelope);
            let due_ms = definition.due_ms(body, self.level);
            part.documents.push(Keyed { id, body, entries, due_ms, widens_multikey });
        }

        part.is_complete = part.documents.len() == documents.len();
        part.order.extend(0..part.entries.len());
        part.order.sort_by_key(|n| &part.places[part.entries[*n].place.clone()]);
        part
    }

    fn add_entries(&self, part: &mut Part<'a>, keys: &KeyList, id: &'a str, envelope: &Envelope) -> Range<usize> {
        let first = part.entries.len();
        let may_exist = envelope.rev >= self.index.created_revision();

        for key in keys.iter() {
            let start = part.places.len();
            part.places.push(keys::ENTRIES);
            part.places.extend_from_slice(&self.index.id.0.to_be_bytes());
            part.places.extend_from_slice(key);
            if self.has_positions {
                part.places.extend_from_slice(&envelope.position().to_bytes());
            }
            part.places.extend_from_slice(id.as_bytes());

            if !may_exist {
                part.stats.add("", 0, &part.places[start + keys::ENTRY_KEY..]);
            }
            part.entries.push(Entry { place: start..part.places.len(), key_length: key.len(), id, may_exist });
        }
        first..part.entries.len()
    }
}

impl Part<'_> {
    fn new(documents: usize) -> Self {
        const USUAL_PLACE_BYTES: usize = 64;
        Part {
            documents: Vec::with_capacity(documents),
            is_complete: false,
            places: Vec::with_capacity(documents * USUAL_PLACE_BYTES),
            entries: Vec::with_capacity(documents),
            order: Vec::new(),
            stats: Stats::default(),
            contents: Contents::NONE,
            entry_bytes: 0,
        }
    }

    fn entry(&self, n: usize) -> NewEntry<'_> {
        let Entry { ref place, key_length, id, may_exist } = self.entries[n];
        NewEntry { place: &self.places[place.clone()], key_length, id, may_exist }
    }
}

/// For each task, parts that cover its first documents without a gap.
pub(super) fn compute<'a>(stage: &Stage<'_>, tasks: &[Task<'a>]) -> Vec<Vec<Part<'a>>> {
    let mut work = Vec::new();
    for (task, Task { documents, .. }) in tasks.iter().enumerate() {
        work.extend(documents.chunks(PART_DOCUMENTS).map(|documents| (task, documents)));
    }
    let workers = tasks.iter().map(|task| task.documents.len()).sum::<usize>() / DOCUMENTS_PER_WORKER;

    let by_thread = stage.cores().fold(work.len(), workers, Vec::new, |done, n| {
        let (task, documents) = work[n];
        done.push((n, tasks[task].compute(documents)));
    });
    let mut done = Vec::from_iter(by_thread.into_iter().flatten());
    done.sort_unstable_by_key(|(n, _)| *n);

    let mut by_task: Vec<Vec<Part<'a>>> = tasks.iter().map(|_| Vec::new()).collect();
    for ((task, _), (_, part)) in work.into_iter().zip(done) {
        if by_task[task].last().is_none_or(|previous| previous.is_complete) {
            by_task[task].push(part);
        }
    }
    by_task
}

/// Stages the entries and records their documents in `index`. Does nothing if they have a duplicate of a unique key.
pub(super) fn add(stage: &mut Stage<'_>, index: &mut Index, parts: &[Part<'_>]) -> Result<Progress, Halt> {
    let mut sorted = Vec::new();
    for part in parts {
        sorted.extend(part.order.iter().map(|n| part.entry(*n)));
    }
    // The stable sort merges the sorted runs.
    sorted.sort_by_key(|entry| entry.place);

    let mut progress = Progress::default();
    if index.definition.unique && stage.has_duplicate(index.id, &sorted)? {
        return Ok(progress);
    }
    stage.create_entries(index.id, &sorted, parts.iter().fold(Stats::default(), |sum, part| sum.plus(part.stats)));

    // The continuous backup records the effects in the order of the documents.
    for part in parts {
        for document in &part.documents {
            for n in document.entries.clone() {
                stage.complete_entry(index.id, part.entry(n))?;
            }
            if let Some((due, moment)) = index.due.zip(document.due_ms) {
                stage.enter(due, &moment.to_be_bytes(), document.id)?;
            }
            if document.widens_multikey {
                let keys = document.entries.len();
                index.multikey.record(&index.definition, document.body, keys, stage.core.feature_level, stage.rev);
            }
        }

        index.contents = index.contents.map(|contents| contents.and(part.contents));
        progress.documents += part.documents.len();
        progress.entry_bytes += part.entry_bytes;
    }
    Ok(progress)
}
