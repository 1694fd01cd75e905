//! Hits in the order of the query, from a path that gives that order or a prefix of it.
//!
//! Each run of entries with an equal prefix is sorted as it arrives, as in PostgreSQL's incremental sort. The ranges of
//! an `$in` and the branches of an `$or` are merged.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::sync::Arc;

use super::entries::Entries;
use super::reader::{Hit, Pending, Reader, items};
use super::{lookahead, natural};
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::value::{key_parts, order_key};
use crate::error::Result;
use crate::query::memory::{Reservation, Sorter};
use crate::query::optimize::access::{Access, IndexAccess, IndexOrder, KeyRange, Ties, direction};
use crate::query::source::Items;
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// A shorter run is sorted in a buffer.
const SHORT_RUN: usize = 14;
/// A document with more entries than this in the scanned part of an index is remembered instead of read for each.
const MAX_REREADS: usize = 8;
/// Memory for remembering such documents, and that of one beyond its id and key.
const MAX_REMEMBERED_BYTES: usize = 16 << 20;
const REMEMBERED_BYTES: usize = 128;

/// The matching documents of an [ordered](Access::is_ordered) path.
pub fn hits(reader: &Arc<Reader>, path: &Access) -> Items<Hit> {
    let hits = candidates(reader, path);

    // With conditions on the keys, the next hit may be far away.
    let rejects_keys = |access: &Arc<IndexAccess>| !access.key_filters.is_empty() || access.alternatives.is_some();
    if path.branches().iter().filter_map(Access::as_index).any(rejects_keys) {
        return reader.verified(hits, path);
    }
    lookahead::verified(reader, hits, path)
}

/// The hits of an ordered path before [`Reader::verify`].
pub fn candidates(reader: &Arc<Reader>, path: &Access) -> Items<Hit> {
    let mut streams = Vec::new();
    for branch in path.branches() {
        if let Some(direction) = branch.natural_direction(&reader.scan.sort) {
            streams.push((natural::candidates(reader, direction), None));
        } else if let Access::Documents { ids, .. } = branch {
            streams.push((reader.documents(ids.clone()), None));
        } else if let Access::Index(access) = branch
            && let Some(order) = &access.order
        {
            let each = order.streams.iter().map(|stream| Stream::new(reader, access, order, stream));
            streams.extend(each.map(|mut stream| (items(move || stream.next_hit()), Some(access.clone()))));
        }
    }
    if streams.len() == 1 { streams.remove(0).0 } else { merge(reader.clone(), streams) }
}

/// Merges ordered streams. A document that is in several of them is returned once.
fn merge(reader: Arc<Reader>, mut streams: Vec<(Items<Hit>, Option<Arc<IndexAccess>>)>) -> Items<Hit> {
    let (mut heads, mut keys) = (vec![None; streams.len()], BinaryHeap::new());
    let (mut without_head, mut last, mut memory) = (Vec::from_iter(0..streams.len()), None, reader.memory());
    let size = |hit: &Hit| hit.body.as_ref().map_or(0, |body| body.len());
    items(move || {
        loop {
            while let Some(n) = without_head.pop() {
                let (hits, index) = &mut streams[n];
                let Some(mut hit) = hits.next().transpose()? else { continue };
                let mut key =
                    index.as_ref().and_then(|access| sort_key_of_entry(&reader, access, &hit)).unwrap_or_default();
                if key.is_empty() && !reader.push_sort_key(&mut key, &mut hit)? {
                    without_head.push(n);
                    continue;
                }
                if !memory.try_grow(size(&hit))? {
                    hit.body = None;
                }
                keys.push(Reverse((key, n)));
                heads[n] = Some(hit);
            }
            let Some(Reverse((key, n))) = keys.pop() else { return Ok(None) };
            without_head.push(n);
            let hit = heads[n].take().inspect(|hit| memory.shrink(size(hit)));
            if last.replace(key) != last {
                return Ok(hit);
            }
        }
    })
}

/// The result of [`Reader::push_sort_key`], if the entry of a hit has all of its values.
fn sort_key_of_entry(reader: &Reader, access: &IndexAccess, hit: &Hit) -> Option<Vec<u8>> {
    let (order, (paths, ids), model) = (access.order.as_ref()?, reader.sorted_paths(), reader.scan.sort.model());
    // A unique `json` index has a missing field under null.
    if order.sorted.len() < paths.len()
        || hit.key.len() >= KEY_PREFIX_BYTES
        || (access.index.definition.unique && model.is_json())
    {
        return None;
    }
    let end_of = |parts: usize| access.key_part(&hit.key, parts).map(|part| part.end());
    let mut key = hit.key[end_of(order.sorted.start).unwrap_or(access.key_offset)..end_of(order.sorted.end)?].to_vec();
    if order.direction == Order::Descending {
        order_key::complement(&mut key);
    }
    reader.push_tiebreaker(&mut key, hit, ids);
    Some(key)
}

/// One ordered part of an index.
pub struct Stream {
    pub entries: Entries,
    ties: Ties,
    /// The position of the last path that the order depends on.
    last_sorted: usize,
    /// The rest of the current run if it is short, last hit first. Most runs have one hit.
    short_run: Vec<Hit>,
    /// The rest of a longer run.
    run: Option<Items<Hit>>,
    /// `None` if each document has at most one entry in the stream.
    repeats: Option<Repeats>,
}

impl Stream {
    pub fn new(
        reader: &Arc<Reader>,
        access: &Arc<IndexAccess>,
        order: &IndexOrder,
        (prefix, ranges): &(Vec<u8>, Vec<KeyRange>),
    ) -> Stream {
        let mut entries = Entries::new(reader, access, ranges, order.direction);
        if let Some(values) = last_page_values(reader, access, order) {
            let key = [prefix.as_slice(), &values].concat();
            entries.seek_to(&key[..key.len().min(KEY_PREFIX_BYTES)]);
        }
        let constant = if prefix.len() < KEY_PREFIX_BYTES { order.sorted.start } else { 0 };
        let has_repeats = (constant..access.keys().len()).any(|position| access.index.is_multikey_at(position));
        let repeats = has_repeats.then(|| Repeats {
            ranges: ranges.clone(),
            first_keys: HashMap::new(),
            memory: reader.memory(),
        });
        Stream {
            entries,
            ties: order.ties,
            last_sorted: order.sorted.end.saturating_sub(1),
            short_run: Vec::new(),
            run: None,
            repeats,
        }
    }

    pub fn next_hit(&mut self) -> Result<Option<Hit>> {
        loop {
            let hit = match &mut self.run {
                Some(run) => run.next().transpose()?,
                None if !self.short_run.is_empty() => self.short_run.pop(),
                None => {
                    let Some(first) = self.entries.next_hit()? else { return Ok(None) };
                    if self.ties != Ties::InOrder || first.key.len() >= KEY_PREFIX_BYTES {
                        self.start_run(first)?;
                        continue;
                    }
                    Some(first)
                }
            };
            let Some(mut hit) = hit else {
                self.run = None;
                continue;
            };
            if self.is_first(&mut hit)? {
                return Ok(Some(hit));
            }
        }
    }

    /// Drops the hits whose keys begin with `prefix`, like that of the last one. It must end within the sorted paths.
    pub fn skip_run(&mut self, prefix: &[u8]) -> Result<()> {
        self.run = None;
        self.short_run.clear();
        self.entries.skip_run(prefix)
    }

    /// Whether this is the first entry of its document. A hit without a key has been checked before it was sorted.
    fn is_first(&mut self, hit: &mut Hit) -> Result<bool> {
        self.repeats
            .as_mut()
            .filter(|_| !hit.key.is_empty())
            .map_or(Ok(true), |repeats| repeats.is_first(&self.entries, hit))
    }

    /// Sorts the run that begins with `first`.
    fn start_run(&mut self, first: Hit) -> Result<()> {
        debug_assert!(self.short_run.is_empty() && self.run.is_none());
        let end = self
            .entries
            .part(&first.key, self.last_sorted)
            .filter(|_| self.ties != Ties::InOrder)
            .map(|part| part.end());
        // Keys that share their kept part are in no order.
        let prefix = first.key.slice(..end.unwrap_or(KEY_PREFIX_BYTES.min(first.key.len())));
        let order = match self.ties {
            Ties::Reversed if end.is_some() => direction(self.entries.access.direction() == Order::Ascending),
            Ties::SortIds(order) if end.is_some() => order,
            _ => {
                let reader = self.entries.reader.clone();
                let run = self.whole_run(vec![first], &prefix);
                let sorted =
                    reader.sorted(run.filter_map(|hit| hit.and_then(|hit| reader.verify(hit, None)).transpose()))?;
                self.run = Some(sorted);
                return Ok(());
            }
        };

        let mut run = std::mem::take(&mut self.short_run);
        run.push(first);
        while run.len() < SHORT_RUN {
            let Some(hit) = self.entries.next_under(&prefix)? else {
                let reader = &self.entries.reader;
                run.sort_by(|a, b| {
                    let ascending = reader.tiebreaker(a).cmp(&reader.tiebreaker(b));
                    if order == Order::Ascending { ascending } else { ascending.reverse() }
                });
                run.reverse();
                self.short_run = run;
                return Ok(());
            };
            run.push(hit);
        }
        self.run = Some(self.long_run(run, &prefix, order)?);
        Ok(())
    }

    /// The run under `prefix` in the order of the tiebreaker, after its first hits have been `read`.
    fn long_run(&mut self, read: Vec<Hit>, prefix: &[u8], order: Order) -> Result<Items<Hit>> {
        let reader = self.entries.reader.clone();
        if self.ties != Ties::Reversed {
            return sort_ids(&reader, self.whole_run(read, prefix), order);
        }

        self.entries.seek_past(prefix);
        let mut reversed =
            Entries::new(&reader, &self.entries.access, &[(prefix.to_vec(), after_prefix(prefix))], order);
        Ok(items(move || reversed.next_hit()))
    }

    /// The hits that were `read`, and the following ones under `prefix`, without repeated documents.
    fn whole_run<'a>(&'a mut self, mut read: Vec<Hit>, prefix: &'a [u8]) -> impl Iterator<Item = Result<Hit>> + 'a {
        let mut next = move || {
            while let Some(mut hit) = read.pop().map_or_else(|| self.entries.next_under(prefix), |hit| Ok(Some(hit)))? {
                if self.is_first(&mut hit)? {
                    return Ok(Some(hit));
                }
            }
            Ok(None)
        };
        std::iter::from_fn(move || next().transpose())
    }
}

fn sort_ids(reader: &Arc<Reader>, hits: impl Iterator<Item = Result<Hit>>, order: Order) -> Result<Items<Hit>> {
    let mut sorter = Sorter::new(reader.memory(), None);
    let mut key = Vec::new();
    let mut payload = Vec::new();
    let mut pending = Pending::Nothing;

    for hit in hits {
        let hit = hit?;
        pending = pending.max(hit.pending);
        key.clear();
        payload.clear();
        reader.push_tiebreaker(&mut key, &hit, order);
        reader.push_tiebreaker(&mut payload, &hit, Order::Ascending);
        sorter.push(&key, &payload)?;
    }

    let reader = reader.clone();
    Ok(Box::new(sorter.finish()?.map(move |record| Ok(Hit { pending, ..reader.hit_of_tiebreaker(record?.payload()) }))))
}

/// The values of the previous page's last document at the sorted paths, in the encoding of the index.
fn last_page_values(reader: &Reader, access: &IndexAccess, order: &IndexOrder) -> Option<Vec<u8>> {
    let values = &reader.after.as_ref()?.values;
    let sort = &reader.scan.sort;
    let keys = access.keys()[order.sorted.clone()].iter();
    let common = keys.zip(&sort.parts).take_while(|(key, part)| key.path == part.path).count();
    let values = &values[..values.len().min(KEY_PREFIX_BYTES)];
    let end = key_parts::last_of(values, &sort.parts[..common], sort.model()).map_or(values.len(), |part| part.end());
    let mut values = values[..end].to_vec();
    if order.direction == Order::Descending {
        order_key::complement(&mut values);
    }
    (common > 0).then_some(values)
}

/// Recognizes the later entries of a document in a multikey index.
struct Repeats {
    ranges: Vec<KeyRange>,
    /// The first key of documents with many entries, by id.
    first_keys: HashMap<String, Vec<u8>>,
    memory: Reservation,
}

impl Repeats {
    fn is_first(&mut self, Entries { reader, access, .. }: &Entries, hit: &mut Hit) -> Result<bool> {
        if let Some(first) = self.first_keys.get(&hit.id) {
            return Ok(hit.key == *first);
        }
        let Some(body) = reader.fetch(hit)? else { return Ok(false) };
        let mut keys = access.index.definition.keys_of(body)?;
        keys.retain(|key| {
            let begun = &self.ranges[..self.ranges.partition_point(|(from, _)| from <= key)];
            begun.last().is_some_and(|(_, to)| to.as_ref().is_none_or(|to| key < to))
        });
        let first = if access.direction() == Order::Ascending { keys.first() } else { keys.last() };
        let Some(first) = first else { return Ok(false) };
        let bytes = hit.id.len() + first.len() + REMEMBERED_BYTES;
        if keys.len() > MAX_REREADS
            && self.memory.bytes() + bytes <= MAX_REMEMBERED_BYTES
            && self.memory.try_grow(bytes)?
        {
            self.first_keys.insert(hit.id.clone(), first.clone());
        }
        Ok(hit.key == *first)
    }
}
