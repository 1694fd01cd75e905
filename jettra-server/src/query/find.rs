//! Running a plan: documents come one by one, as they are asked for.
//!
//! Where documents do not come in the order that is wanted, only ids and what they are sorted by are kept, within the
//! request's memory.

use std::cell::{Cell, RefCell};
use std::collections::{BinaryHeap, HashMap};
use std::iter::Peekable;
use std::ops::Bound;
use std::rc::Rc;

use super::Budget;
use super::budget::Held;
use super::cursor::Cursor;
use super::plan::{Access, IdRange, IndexAccess, KeyRange, Plan, plan};
use super::source::{Entry, Found, Items, Source};
use crate::document::filter::Filter;
use crate::document::index_key::KEPT;
use crate::document::order_key;
use crate::document::sort::Sort;
use crate::error::Result;
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// What an id and a key take of memory beside their bytes.
const ITEM: usize = 64;
/// A document with more entries than this in the scanned part of an index is remembered instead of read for each.
const MAX_REREADS: usize = 8;
/// Memory for remembering such documents.
const MAX_REMEMBERED_BYTES: usize = 16 << 20;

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
}

/// What was looked at.
#[derive(Debug, Default)]
pub struct Figures {
    /// Entries of indexes.
    pub keys: Cell<u64>,
    /// Documents.
    pub documents: Cell<u64>,
}

impl Figures {
    fn count(cell: &Cell<u64>) {
        cell.set(cell.get() + 1);
    }
}

/// The documents that were found, and how.
pub struct Results<'a> {
    items: Items<'a, Found>,
    pub(super) plan: Rc<Plan>,
    /// What was looked at so far.
    pub figures: Rc<Figures>,
}

impl Iterator for Results<'_> {
    type Item = Result<Found>;

    fn next(&mut self) -> Option<Self::Item> {
        self.items.next()
    }
}

/// Finds documents.
///
/// # Errors
/// `bad_request` for a hint that cannot serve; `too_large` where putting them in order takes too much memory.
pub fn find<'a>(source: Rc<dyn Source>, find: &Find<'_>, budget: &'a Budget<'a>) -> Result<Results<'a>> {
    let plan = Rc::new(plan(&*source, find.filter, find.sort, find.limit.is_some(), find.hint)?);
    let run = Run::new(source, find, budget)?;
    let figures = Rc::clone(&run.figures);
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
pub fn count(source: Rc<dyn Source>, filter: &Filter, hint: Option<&str>, budget: &Budget<'_>) -> Result<u64> {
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

/// Whether a document matches `filter`. With `sample`, only that many documents from the start are examined.
///
/// # Errors
/// As [`find`].
pub fn exists(source: Rc<dyn Source>, filter: &Filter, sample: Option<usize>, budget: &Budget<'_>) -> Result<bool> {
    let (all, sort) = (Filter::all(filter.model()), Sort::by_id(filter.model()));
    let query = match sample {
        Some(_) => Find { limit: sample, ..Find::of(&all, &sort) },
        None => Find { limit: Some(1), ..Find::of(filter, &sort) },
    };
    for found in find(source, &query, budget)? {
        if filter.matches(&found?.body)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The documents with many entries that a scan of a multikey index has met.
struct Remembered<'a> {
    /// By id: the key at which the document is still to be returned, if any.
    pending: HashMap<String, Option<Vec<u8>>>,
    held: Held<'a>,
}

impl Remembered<'_> {
    /// Remembers a document if there is memory for it; otherwise it is read again.
    fn insert(&mut self, id: &str, key: Option<&Vec<u8>>) {
        let bytes = id.len() + key.map_or(0, Vec::len) + 2 * ITEM;
        if self.held.bytes() + bytes <= MAX_REMEMBERED_BYTES && self.held.take(bytes, String::new).is_ok() {
            self.pending.insert(id.to_owned(), key.cloned());
        }
    }
}

#[derive(Clone)]
struct Run<'a> {
    source: Rc<dyn Source>,
    filter: Rc<Filter>,
    sort: Rc<Sort>,
    /// The place behind which everything is wanted: what is sorted by, and an id.
    after: Option<Rc<(Vec<u8>, String)>>,
    /// How many of the first documents are needed.
    most: usize,
    budget: &'a Budget<'a>,
    figures: Rc<Figures>,
    remembered: Rc<RefCell<Remembered<'a>>>,
}

impl<'a> Run<'a> {
    fn new(source: Rc<dyn Source>, find: &Find<'_>, budget: &'a Budget<'a>) -> Result<Self> {
        let after = match find.after {
            Some(after) => Some(Rc::new((after.values(find.sort, |id| source.document(id))?, after.id.clone()))),
            None => None,
        };
        Ok(Run {
            source,
            filter: Rc::new(find.filter.clone()),
            sort: Rc::new(find.sort.clone()),
            after,
            most: find.limit.map_or(usize::MAX, |limit| limit.saturating_add(find.offset)),
            budget,
            figures: Rc::default(),
            remembered: Rc::new(RefCell::new(Remembered { pending: HashMap::new(), held: budget.held() })),
        })
    }

    /// All documents that pass, in order, behind the place where the last page ended.
    fn items(self, plan: &Plan) -> Result<Items<'a, Found>> {
        match (&plan.access, plan.is_in_order) {
            (Access::Documents { ids, order }, true) => Ok(self.by_id(ids.clone(), *order)),
            (Access::Index(access), true) => Ok(self.by_key(access)),
            (access, _) if self.sort.is_by_id() => self.by_collected_ids(access),
            (access, _) => self.sorted(access),
        }
    }

    /// Whether a document passes `filter`, and stands behind the place where the last page ended.
    fn passes(&self, found: &Found, filter: &Filter) -> Result<bool> {
        Figures::count(&self.figures.documents);
        Ok(filter.matches(&found.body)? && self.is_behind(found))
    }

    fn is_behind(&self, found: &Found) -> bool {
        self.after.as_ref().is_none_or(|after| {
            let order = self.sort.values(&found.body).cmp(&after.0);
            order.then_with(|| found.id.cmp(&after.1)).is_gt()
        })
    }

    fn by_id(self, mut ids: Vec<IdRange>, order: Order) -> Items<'a, Found> {
        if order == Order::Descending {
            ids.reverse();
        }
        let after = self.after.as_ref().map(|after| after.1.clone());
        let source = Rc::clone(&self.source);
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
                        as Items<'a, Found>
                }
                _ => source.documents(as_str(&from), as_str(&to), order),
            }
        });
        self.passing(ranges)
    }

    fn passing(self, found: impl Iterator<Item = Result<Found>> + 'a) -> Items<'a, Found> {
        Box::new(found.filter_map(move |found| {
            let passes = |found: Found| {
                self.budget.step()?;
                Ok(self.passes(&found, &self.filter)?.then_some(found))
            };
            found.and_then(passes).transpose()
        }))
    }

    /// The entries of an index that are looked for, in its order.
    fn entries(&self, access: &IndexAccess, ranges: &[KeyRange]) -> Items<'a, Entry> {
        let mut ranges = ranges.to_vec();
        if access.order == Order::Descending {
            ranges.reverse();
        }
        let (source, index, order, figures) =
            (Rc::clone(&self.source), access.index.id, access.order, Rc::clone(&self.figures));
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
        if self.remembered.borrow().pending.get(&entry.id).is_some_and(|key| !is_here(key.as_ref())) {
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
            self.remembered.borrow_mut().insert(&found.id, first.filter(|_| !is_here(first)));
        }
        Ok(is_here(first).then_some(found))
    }

    /// By an index that gives the order.
    fn by_key(self, access: &IndexAccess) -> Items<'a, Found> {
        let left = self.after.as_ref().map_or_else(|| access.ranges.clone(), |after| self.behind(access, &after.0));
        let access = access.clone();
        let entries = self.entries(&access, &left).peekable();
        Box::new(Groups { run: self, entries, access, left, alike: None, held: Vec::new(), ended: false })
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
    fn by_collected_ids(mut self, access: &Access) -> Result<Items<'a, Found>> {
        let (mut ids, mut bytes) = (Vec::new(), 0);
        // From so many on it is quicker to look at all documents, and takes no memory.
        let most = usize::try_from(self.source.about() / 8).unwrap_or(usize::MAX).max(1_000);
        for id in self.ids(access) {
            let id = id?;
            self.budget.step()?;
            bytes += id.len() + ITEM;
            if ids.len() >= most || bytes > super::budget::MEMORY / 2 {
                let (all, order) = (vec![(Bound::Unbounded, Bound::Unbounded)], Order::Ascending);
                return Ok(if self.sort.is_by_id() { self.by_id(all, order) } else { self.by_id_anywhere(all, order) });
            }
            ids.push(id);
        }
        let mut held = self.budget.held();
        held.take(bytes, || "sorting documents".to_owned())?;
        ids.sort_unstable();
        ids.dedup();
        self.source.announce(ids.len().min(self.most));
        if let Access::Index(access) = access {
            self.filter = Rc::new(access.rest.clone());
        }
        let source = Rc::clone(&self.source);
        let found = ids.into_iter().filter_map(move |id| {
            // As long as the ids are.
            let _held = &held;
            let body = source.document(&id).transpose()?;
            Some(body.map(|body| Found { id, body }))
        });
        Ok(self.passing(found))
    }

    /// The ids that an access gives, in any order, some more than once.
    fn ids(&self, access: &Access) -> Items<'a, String> {
        match access {
            Access::Index(access) => Box::new(self.entries(access, &access.ranges).map(|entry| Ok(entry?.id))),
            Access::Documents { ids, order } => {
                let (source, order) = (Rc::clone(&self.source), *order);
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
    fn unordered(&self, access: &Access) -> Result<Items<'a, Found>> {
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
    fn by_id_anywhere(self, ids: Vec<IdRange>, order: Order) -> Items<'a, Found> {
        let source = Rc::clone(&self.source);
        self.passing(ids.into_iter().flat_map(move |(from, to)| source.documents(as_str(&from), as_str(&to), order)))
    }

    /// Put in order in memory: of the first ones only as many as are wanted.
    fn sorted(self, access: &Access) -> Result<Items<'a, Found>> {
        let most = self.most;
        let mut first: BinaryHeap<(Vec<u8>, String)> = BinaryHeap::new();
        let taken = |(key, id): &(Vec<u8>, String)| key.len() + id.len() + ITEM;
        let mut held = self.budget.held();
        for found in self.unordered(access)? {
            let found = found?;
            let item = (self.sort.values(&found.body), found.id);
            if first.len() >= most {
                if first.peek().is_none_or(|last| item >= *last) {
                    continue;
                }
                if let Some(last) = first.pop() {
                    held.give_back(taken(&last));
                }
            }
            held.take(taken(&item), || self.too_many())?;
            first.push(item);
        }
        let source = Rc::clone(&self.source);
        Ok(Box::new(first.into_sorted_vec().into_iter().filter_map(move |(_, id)| {
            let _held = &held;
            let body = source.document(&id).transpose()?;
            Some(body.map(|body| Found { id, body }))
        })))
    }

    fn too_many(&self) -> String {
        let paths: Vec<&str> = self.sort.parts.iter().map(|part| part.path.text()).collect();
        let sort = String::from_utf8_lossy(&self.sort.to_json()).into_owned();
        format!("sorting by {sort} without an index on ({})", paths.join(", "))
    }
}

/// Documents in the order of an index. Documents with equal keys are in the order of ids: read backwards, they have to be
/// read again, forwards. Where keys were cut, they have to be put in order by themselves.
struct Groups<'a> {
    run: Run<'a>,
    access: IndexAccess,
    /// What of the index is still to be read.
    left: Vec<KeyRange>,
    entries: Peekable<Items<'a, Entry>>,
    /// The entries with the key in hand, forwards.
    alike: Option<Items<'a, Entry>>,
    /// Documents whose keys were cut, last first.
    held: Vec<Found>,
    ended: bool,
}

impl Groups<'_> {
    fn step(&mut self) -> Result<Option<Found>> {
        loop {
            if let Some(found) = self.held.pop() {
                return Ok(Some(found));
            }
            let alike = self.alike.as_mut().and_then(Iterator::next);
            let is_alike = alike.is_some();
            if !is_alike {
                self.alike = None;
            }
            let Some(entry) = alike.or_else(|| self.entries.next()).transpose()? else { return Ok(None) };
            self.run.budget.step()?;
            if entry.key.len() >= KEPT {
                self.hold_all(entry)?;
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

    /// Takes all documents whose keys have this long beginning.
    fn hold_all(&mut self, first: Entry) -> Result<()> {
        let beginning = first.key.slice(..KEPT);
        let mut next = Some(first);
        let mut bytes = 0;
        while let Some(entry) = next {
            self.run.budget.step()?;
            if let Some(found) = self.run.document(&self.access, entry)? {
                let taken = found.body.len() + ITEM;
                self.run.budget.take(taken, || "sorting documents with the same long value".to_owned())?;
                bytes += taken;
                self.held.push(found);
            }
            let is_alike = |next: &Result<Entry>| next.as_ref().map_or(true, |next| next.key.starts_with(&beginning));
            next = self.entries.next_if(is_alike).transpose()?;
        }
        let sort = Rc::clone(&self.run.sort);
        self.held.sort_by_cached_key(|found| std::cmp::Reverse((sort.values(&found.body), found.id.clone())));
        self.run.budget.give_back(bytes);
        Ok(())
    }
}

impl Iterator for Groups<'_> {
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
