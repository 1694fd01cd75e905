//! The scan: reads the documents of a collection along an access path, and sorts them if no index gives the order.

use std::collections::HashMap;
use std::iter::Peekable;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;

use crate::document::filter::Filter;
use crate::document::index::PRIMARY;
use crate::document::index_key::KEPT;
use crate::document::order_key;
use crate::document::sort::Sort;
use crate::error::{Error, Result};
use crate::query::cursor::Cursor;
use crate::query::logical::{IndexChoice, Scan};
use crate::query::memory::{Budget, Consumer, Reservation, Sorter, pack, unpack};
use crate::query::optimize::access::{Access, AccessPath, IdRange, IndexAccess, KeyRange, plan};
use crate::query::source::{Entry, Found, Items, Source};
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// What an id and a key take of memory beside their bytes.
const ITEM: usize = 64;
/// A document with more entries than this in the scanned part of an index is remembered instead of read for each.
const MAX_REREADS: usize = 8;
/// Memory for remembering such documents.
const MAX_REMEMBERED_BYTES: usize = 16 << 20;
/// A sort carries documents up to this size with their keys, unless the disk is low. Others are read again by id.
const MAX_CARRIED_BYTES: usize = 4 << 10;
/// A sort checks the free disk space after this many documents.
const DISK_CHECK_INTERVAL: usize = 1_024;
const SORTING: Consumer = Consumer::Named("sorting without an index");

/// Which documents are wanted, and in which order.
#[derive(Debug, Clone, Copy)]
pub struct Find<'a> {
    /// Which.
    pub filter: &'a Filter,
    /// In which order.
    pub sort: &'a Sort,
    /// So many of the first are passed over.
    pub offset: usize,
    /// At most so many; none: all.
    pub limit: Option<usize>,
    /// Only those behind this place.
    pub after: Option<&'a Cursor>,
    /// The name of the index that is to serve.
    pub hint: Option<&'a str>,
}

impl<'a> Find<'a> {
    /// All documents that pass `filter`, in this order.
    pub fn of(filter: &'a Filter, sort: &'a Sort) -> Self {
        Find { filter, sort, offset: 0, limit: None, after: None, hint: None }
    }

    /// The scan of a plan, with its hint resolved among the indexes of `source`.
    ///
    /// # Errors
    /// `bad_request` unless the keys of the hint belong to exactly one index.
    pub fn of_scan(scan: &'a Scan, source: &'a dyn Source) -> Result<Self> {
        let hint = scan.hint.as_ref().map(|hint| index_name(source, hint)).transpose()?;
        Ok(Find {
            offset: scan.offset,
            limit: scan.limit,
            after: scan.after.as_ref(),
            hint,
            ..Find::of(&scan.filter, &scan.sort)
        })
    }
}

fn index_name<'a>(source: &'a dyn Source, hint: &'a IndexChoice) -> Result<&'a str> {
    let keys = match hint {
        IndexChoice::Name(name) if name == "_id_" => return Ok(PRIMARY),
        IndexChoice::Name(name) => return Ok(name),
        IndexChoice::Keys(keys) if keys.parts.len() == 1 && keys.is_by_id() => return Ok(PRIMARY),
        IndexChoice::Keys(keys) => keys,
    };
    let mut matching = source.indexes().iter().filter(|index| index.definition.keys == keys.parts);
    let keys = String::from_utf8_lossy(&keys.to_json()).into_owned();
    match (matching.next(), matching.next()) {
        (Some(index), None) => Ok(&index.definition.name),
        (None, _) => Err(Error::bad_request(format!("hint: there is no index on {keys}"))),
        _ => Err(Error::bad_request(format!("hint: several indexes are on {keys}; name one of them"))),
    }
}

/// What was looked at.
#[derive(Debug, Default)]
pub struct Figures {
    /// Entries of indexes.
    keys: AtomicU64,
    /// Documents.
    documents: AtomicU64,
}

impl Figures {
    /// One thread at a time runs a scan.
    fn count(counter: &AtomicU64) {
        counter.store(counter.load(Relaxed) + 1, Relaxed);
    }

    /// The numbers of keys and of documents.
    pub fn examined(&self) -> (u64, u64) {
        (self.keys.load(Relaxed), self.documents.load(Relaxed))
    }
}

/// The documents that were found, and how.
pub struct Results {
    pub(super) items: Items<Found>,
    pub(in crate::query) plan: Arc<AccessPath>,
    /// What was looked at so far.
    pub figures: Arc<Figures>,
}

impl Iterator for Results {
    type Item = Result<Found>;

    fn next(&mut self) -> Option<Self::Item> {
        self.items.next()
    }
}

/// Finds documents.
///
/// # Errors
/// `bad_request` for a hint that cannot serve; `storage_full` if a sort has no room to spill.
pub fn find(source: Arc<dyn Source>, find: &Find<'_>, budget: &Budget) -> Result<Results> {
    let plan = Arc::new(plan(&*source, find.filter, find.sort, find.limit.is_some(), find.hint)?);
    let run = Run::new(source, find, budget)?;
    let figures = Arc::clone(&run.figures);
    let items = run.items(&plan)?;
    // An error is no document that could be passed over.
    let offset = find.offset;
    let items = items.enumerate().filter_map(move |(n, found)| (n >= offset || found.is_err()).then_some(found));
    let items = items.take(find.limit.unwrap_or(usize::MAX));
    Ok(Results { items: Box::new(items), plan, figures })
}

/// Counts the documents that pass a filter.
///
/// # Errors
/// As [`find`].
pub fn count(source: Arc<dyn Source>, filter: &Filter, hint: Option<&str>, budget: &Budget) -> Result<u64> {
    if filter.is_all() && hint.is_none() {
        return Ok(source.count());
    }
    let sort = Sort::by_id(filter.model());
    let find = Find { hint, ..Find::of(filter, &sort) };
    let plan = plan(&*source, filter, &sort, false, hint)?;
    let run = Run::new(source, &find, budget)?;
    let Access::Index(access) = &plan.access else {
        return run.items(&plan)?.try_fold(0, |count, found| found.map(|_| count + 1));
    };
    let mut count = 0;
    for entry in run.entries(access, &access.ranges) {
        let entry = entry?;
        budget.step()?;
        if (access.rest.is_all() && !access.index.is_multikey) || run.document(access, entry)?.is_some() {
            count += 1;
        }
    }
    Ok(count)
}

/// The documents with many entries that a scan of a multikey index has met.
struct Remembered {
    /// By id: the key at which the document is still to be returned, if any.
    pending: HashMap<String, Option<Vec<u8>>>,
    memory: Reservation,
}

impl Remembered {
    /// Remembers a document if there is memory for it; otherwise it is read again.
    fn insert(&mut self, id: &str, key: Option<&Vec<u8>>) -> Result<()> {
        let bytes = id.len() + key.map_or(0, Vec::len) + 2 * ITEM;
        if self.memory.bytes() + bytes <= MAX_REMEMBERED_BYTES && self.memory.try_grow(bytes)? {
            self.pending.insert(id.to_owned(), key.cloned());
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Run {
    source: Arc<dyn Source>,
    filter: Arc<Filter>,
    sort: Arc<Sort>,
    /// The place behind which everything is wanted: what is sorted by, and an id.
    after: Option<Arc<(Vec<u8>, String)>>,
    /// How many of the first documents are needed.
    most: usize,
    budget: Budget,
    figures: Arc<Figures>,
    remembered: Arc<Mutex<Remembered>>,
}

impl Run {
    fn new(source: Arc<dyn Source>, find: &Find<'_>, budget: &Budget) -> Result<Self> {
        let after = match find.after {
            Some(after) => Some(Arc::new((after.values(find.sort, |id| source.document(id))?, after.id.clone()))),
            None => None,
        };
        Ok(Run {
            source,
            filter: Arc::new(find.filter.clone()),
            sort: Arc::new(find.sort.clone()),
            after,
            most: find.limit.map_or(usize::MAX, |limit| limit.saturating_add(find.offset)),
            budget: budget.clone(),
            figures: Arc::default(),
            remembered: Arc::new(Mutex::new(Remembered {
                pending: HashMap::new(),
                memory: budget.reservation(SORTING),
            })),
        })
    }

    /// All documents that pass, in order, behind the place where the last page ended.
    fn items(self, plan: &AccessPath) -> Result<Items<Found>> {
        match (&plan.access, plan.is_in_order) {
            (Access::Documents { ids, order }, true) => Ok(self.by_id(ids.clone(), *order)),
            (Access::Index(access), true) => Ok(self.by_key(access)),
            (access, _) if self.sort.is_by_id() => self.by_collected_ids(access),
            (access, _) => self.sorted(self.unordered(access)?),
        }
    }

    /// Whether a document passes `filter`, and stands behind the place where the last page ended.
    fn passes(&self, found: &Found, filter: &Filter) -> Result<bool> {
        Figures::count(&self.figures.documents);
        self.budget.examined(found.body.len());
        Ok(filter.matches(&found.body)? && self.is_behind(found))
    }

    fn is_behind(&self, found: &Found) -> bool {
        self.after.as_ref().is_none_or(|after| {
            let order = self.sort.values(&found.body).cmp(&after.0);
            order.then_with(|| found.id.cmp(&after.1)).is_gt()
        })
    }

    fn by_id(self, mut ids: Vec<IdRange>, order: Order) -> Items<Found> {
        if order == Order::Descending {
            ids.reverse();
        }
        let after = self.after.as_ref().map(|after| after.1.clone());
        let source = Arc::clone(&self.source);
        let ranges = ids.into_iter().flat_map(move |(mut from, mut to)| {
            if let Some(after) = &after {
                let bound = if order == Order::Ascending { &mut from } else { &mut to };
                if is_inside(bound, after, order) {
                    *bound = Bound::Excluded(after.clone());
                }
            }
            match (&from, &to) {
                (Bound::Included(id), Bound::Included(same)) if id == same => {
                    let body = source.document(id).transpose();
                    let id = id.clone();
                    Box::new(body.into_iter().map(move |body| Ok(Found { id: id.clone(), body: body? })))
                        as Items<Found>
                }
                _ => source.documents(as_str(&from), as_str(&to), order),
            }
        });
        self.passing(ranges)
    }

    fn passing(self, found: impl Iterator<Item = Result<Found>> + Send + 'static) -> Items<Found> {
        Box::new(found.filter_map(move |found| {
            let passes = |found: Found| {
                self.budget.step()?;
                Ok(self.passes(&found, &self.filter)?.then_some(found))
            };
            found.and_then(passes).transpose()
        }))
    }

    /// The entries of an index that are looked for, in its order.
    fn entries(&self, access: &IndexAccess, ranges: &[KeyRange]) -> Items<Entry> {
        self.budget.used_index(access.index.id);
        let mut ranges = ranges.to_vec();
        if access.order == Order::Descending {
            ranges.reverse();
        }
        let (source, index, order, figures) =
            (Arc::clone(&self.source), access.index.id, access.order, Arc::clone(&self.figures));
        Box::new(
            ranges.into_iter().flat_map(move |(from, to)| source.entries(index, &from, to.as_deref(), order)).inspect(
                move |_| {
                    Figures::count(&figures.keys);
                },
            ),
        )
    }

    /// The document of an entry, if it passes; of several keys that are looked for it counts at the first.
    fn document(&self, access: &IndexAccess, entry: Entry) -> Result<Option<Found>> {
        let is_here = |key: Option<&Vec<u8>>| key.is_some_and(|key| entry.key == key[..]);
        if self.remembered.lock().pending.get(&entry.id).is_some_and(|key| !is_here(key.as_ref())) {
            return Ok(None);
        }
        let Some(body) = self.source.document(&entry.id)? else { return Ok(None) };
        let found = Found { id: entry.id, body };
        let passes = self.passes(&found, &access.rest)?;
        if !access.index.is_multikey {
            return Ok(passes.then_some(found));
        }
        let mut keys = access.index.definition.keys_of(&found.body)?;
        if access.order == Order::Descending {
            keys.reverse();
        }
        let is_wanted = |key: &&Vec<u8>| {
            access.ranges.iter().any(|(from, to)| *key >= from && to.as_ref().is_none_or(|to| *key < to))
        };
        let mut wanted = keys.iter().filter(is_wanted);
        let first = wanted.next().filter(|_| passes);
        if wanted.nth(MAX_REREADS - 1).is_some() {
            self.remembered.lock().insert(&found.id, first.filter(|_| !is_here(first)))?;
        }
        Ok(is_here(first).then_some(found))
    }

    /// By an index that gives the order.
    fn by_key(self, access: &IndexAccess) -> Items<Found> {
        let left = self.after.as_ref().map_or_else(|| access.ranges.clone(), |after| self.behind(access, &after.0));
        let access = access.clone();
        let entries = self.entries(&access, &left).peekable();
        Box::new(Groups { run: self, entries, access, left, alike: None, truncated: None, ended: false })
    }

    /// What is left of an index behind the place where the last page ended, and a little before it.
    fn behind(&self, access: &IndexAccess, after: &[u8]) -> Vec<KeyRange> {
        let definition = &access.index.definition;
        let mut left = access.ranges.clone();
        // What decides nothing is in the place all the same: then the keys of the index are not those of the place.
        if definition.keys.len() != access.equal + self.sort.parts.len() {
            return left;
        }
        let mut values = after.to_vec();
        if access.order == Order::Descending {
            order_key::complement(&mut values);
        }
        let mut key = [&access.fixed[..], &values].concat();
        key.truncate(KEPT);
        match access.order {
            Order::Ascending => left.iter_mut().for_each(|(from, _)| *from = key.clone().max(std::mem::take(from))),
            Order::Descending => {
                let end = after_prefix(&key);
                left.iter_mut().for_each(|(_, to)| *to = [to.take(), end.clone()].into_iter().flatten().min());
            }
        }
        left.retain(|(from, to)| to.as_ref().is_none_or(|to| from < to));
        left
    }

    /// By `_id`, from where ids come in another order, or more than once.
    fn by_collected_ids(mut self, access: &Access) -> Result<Items<Found>> {
        let (mut ids, mut memory) = (Vec::new(), self.budget.reservation(SORTING));
        // From so many on it is quicker to look at all documents, and takes no memory.
        let most = usize::try_from(self.source.about() / 8).unwrap_or(usize::MAX).max(1_000);
        for id in self.ids(access) {
            let id = id?;
            self.budget.step()?;
            if ids.len() >= most || !memory.try_grow(id.len() + ITEM)? {
                let (all, order) = (vec![(Bound::Unbounded, Bound::Unbounded)], Order::Ascending);
                return Ok(if self.sort.is_by_id() { self.by_id(all, order) } else { self.by_id_anywhere(all, order) });
            }
            ids.push(id);
        }
        ids.sort_unstable();
        ids.dedup();
        self.source.announce(ids.len().min(self.most));
        if let Access::Index(access) = access {
            self.filter = access.rest.clone();
        }
        let source = Arc::clone(&self.source);
        let found = ids.into_iter().filter_map(move |id| {
            memory.shrink(id.len() + ITEM);
            let body = source.document(&id).transpose()?;
            Some(body.map(|body| Found { id, body }))
        });
        Ok(self.passing(found))
    }

    /// The ids that an access gives, in any order, some more than once.
    fn ids(&self, access: &Access) -> Items<String> {
        match access {
            Access::Index(access) => Box::new(self.entries(access, &access.ranges).map(|entry| Ok(entry?.id))),
            Access::Documents { ids, order } => {
                let (source, order) = (Arc::clone(&self.source), *order);
                Box::new(
                    ids.clone()
                        .into_iter()
                        .flat_map(move |(from, to)| source.documents(as_str(&from), as_str(&to), order))
                        .map(|found| Ok(found?.id)),
                )
            }
            Access::Union(parts) => {
                Box::new(parts.iter().map(|part| self.ids(part)).collect::<Vec<_>>().into_iter().flatten())
            }
        }
    }

    /// Each document that passes, once, in any order.
    fn unordered(&self, access: &Access) -> Result<Items<Found>> {
        match access {
            Access::Documents { ids, order } => Ok(self.clone().by_id_anywhere(ids.clone(), *order)),
            Access::Index(access) => {
                let run = self.clone();
                let access = access.clone();
                Ok(Box::new(self.entries(&access, &access.ranges).filter_map(move |entry| {
                    let read = |entry: Entry| {
                        run.budget.step()?;
                        run.document(&access, entry)
                    };
                    entry.and_then(read).transpose()
                })))
            }
            Access::Union(_) => self.clone().by_collected_ids(access),
        }
    }

    /// By id, although documents are wanted in another order: the place where the last page ended says nothing of ids.
    fn by_id_anywhere(self, ids: Vec<IdRange>, order: Order) -> Items<Found> {
        let source = Arc::clone(&self.source);
        self.passing(ids.into_iter().flat_map(move |(from, to)| source.documents(as_str(&from), as_str(&to), order)))
    }

    /// Sorts documents, and keeps only as many as are needed.
    fn sorted(&self, documents: impl Iterator<Item = Result<Found>>) -> Result<Items<Found>> {
        let mut sorter = Sorter::new(self.budget.reservation(SORTING), Some(self.most));
        let (mut key, mut payload, mut has_disk) = (Vec::new(), Vec::new(), true);
        for (n, found) in (1_usize..).zip(documents) {
            let Found { id, body } = found?;
            key.clear();
            self.sort.push_values(&mut key, &body);
            key.extend_from_slice(id.as_bytes());
            if n.is_multiple_of(DISK_CHECK_INTERVAL) {
                has_disk = self.budget.can_spill();
            }
            if sorter.wants(&key) {
                payload.clear();
                pack(&mut payload, id.as_bytes());
                if has_disk && body.len() <= MAX_CARRIED_BYTES {
                    pack(&mut payload, &body);
                }
                sorter.push(&key, &payload)?;
            }
        }
        let source = Arc::clone(&self.source);
        let read = move |payload: bytes::Bytes| {
            let mut fields = unpack(&payload);
            let id = String::from_utf8_lossy(fields.next().unwrap_or_default()).into_owned();
            let body = fields.next().map_or_else(|| source.document(&id), |body| Ok(Some(payload.slice_ref(body))))?;
            Ok(body.map(|body| Found { id, body }))
        };
        Ok(Box::new(
            sorter
                .finish()?
                .filter_map(move |record| record.and_then(|record| read(record.into_payload())).transpose()),
        ))
    }
}

/// Documents in the order of an index. Documents with equal keys are in the order of ids: read backwards, they have to be
/// read again, forwards. Where keys were cut, they have to be put in order by themselves.
struct Groups {
    run: Run,
    access: IndexAccess,
    /// What of the index is still to be read.
    left: Vec<KeyRange>,
    entries: Peekable<Items<Entry>>,
    /// The entries with the key in hand, forwards.
    alike: Option<Items<Entry>>,
    /// Documents with the same truncated key, sorted.
    truncated: Option<Items<Found>>,
    ended: bool,
}

impl Groups {
    fn step(&mut self) -> Result<Option<Found>> {
        loop {
            if let Some(found) = self.truncated.as_mut().and_then(Iterator::next) {
                return found.map(Some);
            }
            self.truncated = None;
            let alike = self.alike.as_mut().and_then(Iterator::next);
            let is_alike = alike.is_some();
            if !is_alike {
                self.alike = None;
            }
            let Some(entry) = alike.or_else(|| self.entries.next()).transpose()? else { return Ok(None) };
            self.run.budget.step()?;
            if entry.key.len() >= KEPT {
                self.truncated = Some(self.sort_truncated(entry)?);
            } else if !is_alike && self.access.order == Order::Descending && self.is_next(&entry) {
                self.turn_round(&entry);
            } else if let Some(found) = self.run.document(&self.access, entry)? {
                return Ok(Some(found));
            }
        }
    }

    fn is_next(&mut self, entry: &Entry) -> bool {
        self.entries.peek().is_some_and(|next| next.as_ref().is_ok_and(|next| next.key == entry.key))
    }

    /// Reads the entries with this key forwards, and then on before them.
    fn turn_round(&mut self, entry: &Entry) {
        let key = entry.key.to_vec();
        self.alike = Some(self.run.entries(
            &IndexAccess { order: Order::Ascending, ..self.access.clone() },
            &[(key.clone(), after_prefix(&key))],
        ));
        self.left
            .iter_mut()
            .for_each(|(_, to)| *to = Some(to.take().map_or_else(|| key.clone(), |to| to.min(key.clone()))));
        self.left.retain(|(from, to)| to.as_ref().is_none_or(|to| from < to));
        self.entries = self.run.entries(&self.access, &self.left).peekable();
    }

    /// Sorts all documents whose truncated keys equal that of `first`.
    fn sort_truncated(&mut self, first: Entry) -> Result<Items<Found>> {
        let prefix = first.key.slice(..KEPT);
        let is_alike = |next: &Result<Entry>| next.as_ref().map_or(true, |next| next.key.starts_with(&prefix));
        let entries = std::iter::once(Ok(first)).chain(std::iter::from_fn(|| self.entries.next_if(is_alike)));
        let read = |entry: Result<Entry>| self.run.budget.step().and_then(|()| self.run.document(&self.access, entry?));
        self.run.sorted(entries.map(read).filter_map(Result::transpose))
    }
}

impl Iterator for Groups {
    type Item = Result<Found>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let next = self.step().transpose();
        self.ended = !matches!(next, Some(Ok(_)));
        next
    }
}

/// Whether an id lies behind the bound where a range begins.
fn is_inside(bound: &Bound<String>, id: &str, order: Order) -> bool {
    match bound {
        Bound::Unbounded => true,
        Bound::Included(bound) | Bound::Excluded(bound) => {
            (id >= bound.as_str()) == (order == Order::Ascending) || id == bound
        }
    }
}

fn as_str(bound: &Bound<String>) -> Bound<&str> {
    match bound {
        Bound::Included(id) => Bound::Included(id),
        Bound::Excluded(id) => Bound::Excluded(id),
        Bound::Unbounded => Bound::Unbounded,
    }
}
