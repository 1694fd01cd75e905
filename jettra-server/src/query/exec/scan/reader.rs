//! Reads documents for one access path, and counts the work.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use super::alternatives::{self, Alternatives};
use super::cutoff::Cutoff;
use crate::document::Filter;
use crate::document::sort::SortPart;
use crate::error::{Error, Result};
use crate::query::cursor::Boundary;
use crate::query::logical::Scan;
use crate::query::memory::{Budget, Consumer, Reservation, RowMemory, ShapeMemory, Sorter, pack, unpack};
use crate::query::optimize::access::{Access, direction, id_order, tiebreaker_order};
use crate::query::source::{Items, Source, blame_document};
use crate::state::InsertPosition;
use crate::storage::Order;

/// Costs, in units of reading one index entry: a document by id, the next document of a scan, and a seek.
pub const FETCH_COST: u64 = 12;
pub const SCAN_COST: u64 = 3;
pub const SEEK_COST: u64 = 16;
/// A sort carries documents up to this size with their keys, unless the disk is low. Others are read again by id.
const MAX_CARRIED_BYTES: usize = 4 << 10;
/// A sort checks the free disk space after this many documents.
const DISK_CHECK_INTERVAL: usize = 1_024;

/// A document that an access path has reached.
#[derive(Clone, Default)]
pub struct Hit {
    pub id: String,
    /// The index key, if it is known.
    pub key: Bytes,
    /// The position in insertion order, if it is known.
    pub position: Option<InsertPosition>,
    /// `None` until the document is read.
    pub body: Option<Bytes>,
    pub pending: Pending,
}

/// The part of the filter that remains to be evaluated for a hit.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pending {
    #[default]
    Nothing,
    Residual,
    /// The residual of the branch at this position of a union.
    Branch(u32),
    Filter,
}

/// The work of one access path. One thread at a time changes it.
#[derive(Debug, Default)]
pub struct Work {
    keys: AtomicU64,
    documents: AtomicU64,
    returned: AtomicU64,
    vectors: AtomicU64,
    cost: AtomicU64,
    /// The cost at which a trial ends, or 0.
    limit: AtomicU64,
}

fn add(counter: &AtomicU64, amount: u64) {
    counter.store(counter.load(Relaxed) + amount, Relaxed);
}

impl Work {
    /// The numbers of keys and of documents.
    pub fn examined(&self) -> (u64, u64) {
        (self.keys.load(Relaxed), self.documents.load(Relaxed))
    }

    pub fn returned(&self) -> u64 {
        self.returned.load(Relaxed)
    }

    pub fn count_returned(&self) {
        add(&self.returned, 1);
    }

    /// The number of cached vectors that were compared.
    pub fn vectors(&self) -> u64 {
        self.vectors.load(Relaxed)
    }

    pub fn count_vectors(&self, count: u64) {
        add(&self.vectors, count);
    }

    /// Adds the keys and documents of a scan that has ended.
    pub fn include(&self, other: &Work) {
        let (keys, documents) = other.examined();
        add(&self.keys, keys);
        add(&self.documents, documents);
        add(&self.returned, other.returned());
    }

    pub fn cost(&self) -> u64 {
        self.cost.load(Relaxed)
    }

    pub fn set_limit(&self, limit: Option<u64>) {
        self.limit.store(limit.unwrap_or(0), Relaxed);
    }

    pub fn is_over_limit(&self) -> bool {
        (1..self.cost()).contains(&self.limit.load(Relaxed))
    }
}

pub struct Reader {
    pub source: Arc<dyn Source>,
    pub scan: Scan,
    pub after: Option<Boundary>,
    pub budget: Budget,
    pub work: Arc<Work>,
    /// Covers the document that was read last, in all paths of the scan.
    pub row: Arc<RowMemory>,
    shapes: Option<Arc<ShapeMemory>>,
    alternatives: Arc<OnceLock<Option<Arc<Alternatives>>>>,
}

impl Reader {
    pub fn new(source: &Arc<dyn Source>, scan: &Scan, budget: &Budget) -> Result<Arc<Reader>> {
        let after = scan.after.as_ref().map(|after| after.resolve(&**source, &scan.sort)).transpose()?;
        Ok(Arc::new(Reader {
            source: source.clone(),
            scan: scan.clone(),
            after,
            budget: budget.clone(),
            work: Arc::default(),
            row: Arc::new(RowMemory::new(budget).expecting(source.mean_bytes())),
            shapes: ShapeMemory::of(&scan.filter, budget)?.map(Arc::new),
            alternatives: Arc::default(),
        }))
    }

    /// A reader for another path of the same scan.
    pub fn fork(&self, source: &Arc<dyn Source>) -> Arc<Reader> {
        let (scan, after, budget) = (self.scan.clone(), self.after.clone(), self.budget.clone());
        Arc::new(Reader {
            source: source.clone(),
            scan,
            after,
            budget,
            work: Arc::default(),
            row: self.row.clone(),
            shapes: self.shapes.clone(),
            alternatives: self.alternatives.clone(),
        })
    }

    /// A reader for the same scan that adds to the work of another one.
    pub fn continuing(&self, work: Arc<Work>) -> Arc<Reader> {
        let (scan, after, budget) = (self.scan.clone(), self.after.clone(), self.budget.clone());
        Arc::new(Reader {
            source: self.source.clone(),
            scan,
            after,
            budget,
            work,
            row: self.row.clone(),
            shapes: self.shapes.clone(),
            alternatives: self.alternatives.clone(),
        })
    }

    pub fn memory(&self) -> Reservation {
        self.budget.reservation(Consumer::Named("sorting without an index"))
    }

    /// The direction of the scan's order, if that is by `_id`.
    pub fn id_order(&self) -> Option<Order> {
        id_order(&self.scan.sort)
    }

    /// The direction of the scan's order, if that needs no values of the documents.
    pub fn tiebreaker_order(&self) -> Option<Order> {
        tiebreaker_order(&self.scan.sort)
    }

    /// The paths of the sort before its tiebreaker, and the direction of that.
    pub fn sorted_paths(&self) -> (&[SortPart], Order) {
        let parts = &self.scan.sort.parts;
        let (paths, rest) = parts.split_at(parts.iter().take_while(|part| !self.scan.sort.is_id(part)).count());
        (paths, direction(rest.first().is_some_and(|id| id.is_descending)))
    }

    /// Whether a path through the documents counts as a use of the `_id` index, and not as a collection scan.
    pub fn uses_primary(&self, path: &Access) -> bool {
        path.is_narrowed() || (path.is_ordered() && !self.scan.sort.is_natural() && self.id_order().is_some())
    }

    /// Counts a use of the indexes of the chosen path.
    pub fn record_use(&self, path: &Access) {
        let index_of = |branch: &Access| match branch.as_index() {
            Some(access) => Some(access.index.id),
            None if self.uses_primary(branch) => self.source.primary_index(),
            None => self.source.primary_index().map(Budget::full_scan_id),
        };
        path.branches().iter().filter_map(index_of).for_each(|index| self.budget.used_index(index));
    }

    #[inline]
    pub fn charge(&self, cost: u64) -> Result<()> {
        add(&self.work.cost, cost);
        if self.work.is_over_limit() {
            Err(Error::internal("the trial of a plan has ended"))
        } else {
            self.budget.step()
        }
    }

    #[inline]
    pub fn count_key(&self) -> Result<()> {
        self.count_keys(1);
        self.charge(1)
    }

    /// Records examined entries without charging for them.
    #[inline]
    pub fn count_keys(&self, count: u64) {
        add(&self.work.keys, count);
        self.budget.examined_keys(count as usize);
    }

    pub fn count_documents(&self, count: usize, bytes: usize) {
        add(&self.work.documents, count as u64);
        self.budget.examined(count, bytes);
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        self.row.produce(|| self.source.document(id), |body| body.as_ref().map_or(0, Bytes::len))
    }

    /// The document of a hit, which keeps it. `None` if there is no such document.
    pub fn fetch<'h>(&self, hit: &'h mut Hit) -> Result<Option<&'h Bytes>> {
        if hit.body.is_none() {
            self.charge(FETCH_COST)?;
            hit.body = self.document(&hit.id)?.inspect(|body| self.count_documents(1, body.len()));
        }
        Ok(hit.body.as_ref())
    }

    /// Gives a hit its position, if the order needs that. Returns false if this shows that the document is absent.
    pub fn locate(&self, hit: &mut Hit) -> Result<bool> {
        if !self.scan.sort.uses_insertion || hit.position.is_some() {
            return Ok(true);
        }

        self.charge(FETCH_COST)?;
        hit.position = self.source.position(&hit.id)?;
        Ok(hit.position.is_some())
    }

    /// The tiebreaker of a [located](Self::locate) hit.
    pub fn tiebreaker<'h>(&self, hit: &'h Hit) -> (Option<InsertPosition>, &'h str) {
        debug_assert!(hit.position.is_some() || !self.scan.sort.uses_insertion);
        (hit.position.filter(|_| self.scan.sort.uses_insertion), &hit.id)
    }

    /// Appends the [tiebreaker](Self::tiebreaker) as the last part of a sort key.
    pub fn push_tiebreaker(&self, key: &mut Vec<u8>, hit: &Hit, order: Order) {
        let (position, id) = self.tiebreaker(hit);
        if let Some(position) = position {
            key.extend(position.sort_key(order == Order::Descending));
        }

        match order {
            Order::Ascending => key.extend_from_slice(id.as_bytes()),
            // UTF-8 has no byte 0xFF, so the terminator sorts a prefix after its extensions.
            Order::Descending => key.extend(id.bytes().map(|byte| 0xFE - byte).chain([0xFF])),
        }
    }

    /// The hit whose tiebreaker was [pushed](Self::push_tiebreaker) in ascending order.
    pub fn hit_of_tiebreaker(&self, bytes: &[u8]) -> Hit {
        let positioned = InsertPosition::split_first(bytes).filter(|_| self.scan.sort.uses_insertion);
        let id = String::from_utf8_lossy(positioned.map_or(bytes, |(_, id)| id)).into_owned();
        Hit { id, position: positioned.map(|(position, _)| position), ..Hit::default() }
    }

    /// Whether a position and an id alone show that their document belongs to an earlier page.
    #[inline]
    pub fn is_passed(&self, position: Option<InsertPosition>, id: &str) -> bool {
        let Some(after) = &self.after else { return false };
        match self.tiebreaker_order() {
            _ if after.position.is_some() && position.is_none() => false,
            Some(Order::Ascending) => after.compare_tiebreaker(position, id).is_le(),
            Some(Order::Descending) => after.compare_tiebreaker(position, id).is_ge(),
            None => false,
        }
    }

    /// The lookup tables of the scan's filter, if it has a large `$or`.
    pub fn alternatives(&self) -> Option<&Arc<Alternatives>> {
        let build = || Alternatives::of(&self.scan.filter, &self.scan.sort.collation).map(Arc::new);
        self.alternatives.get_or_init(build).as_ref()
    }

    /// Reserves the memory for comparing or measuring the shapes of a document, if the scan does that.
    pub fn cover_shapes(&self, body: &[u8]) -> Result<()> {
        self.shapes.as_ref().map_or(Ok(()), |shapes| shapes.cover(body))
    }

    /// Evaluates `filter`, which is that of the scan or the part of it that remains for this document.
    fn matches(&self, filter: &Filter, body: &[u8]) -> Result<bool> {
        self.cover_shapes(body)?;

        if alternatives::has_many(&filter.test)
            && let Some(alternatives) = self.alternatives()
        {
            return alternatives.matches(&self.scan.filter, body);
        }
        filter.matches(body)
    }

    /// Whether the document of a hit exists and passes `test`. Its errors are blamed on that document.
    #[inline]
    pub fn passes(&self, hit: &mut Hit, test: impl FnOnce(&[u8]) -> Result<bool>) -> Result<bool> {
        let Some(body) = self.fetch(hit)? else { return Ok(false) };
        test(body).map_err(|error| self.blame(error, &hit.id, hit.body.as_deref()))
    }

    /// Adds the document to an error of the filter, if the scan asks for that.
    #[cold]
    pub fn blame(&self, error: Error, id: &str, body: Option<&[u8]>) -> Error {
        if !self.scan.blames_documents {
            return error;
        }
        blame_document(error, id, body, self.scan.filter.model())
    }

    /// The hit, if its document matches and follows the previous page. The document is read only if that is needed.
    pub fn verify(&self, mut hit: Hit, residual: Option<&Filter>) -> Result<Option<Hit>> {
        Ok(self.accepts(&mut hit, residual)?.then_some(hit))
    }

    #[inline]
    fn accepts(&self, hit: &mut Hit, residual: Option<&Filter>) -> Result<bool> {
        let filter = match std::mem::take(&mut hit.pending) {
            _ if self.is_passed(hit.position, &hit.id) => return Ok(false),
            Pending::Nothing => None,
            Pending::Residual | Pending::Branch(_) if residual.is_some() => residual,
            Pending::Residual | Pending::Branch(_) | Pending::Filter => Some(&*self.scan.filter),
        };
        if let Some(filter) = filter
            && !self.passes(hit, |body| self.matches(filter, body))?
        {
            return Ok(false);
        }

        let Some(after) = &self.after else { return Ok(true) };
        if !self.locate(hit)? {
            return Ok(false);
        }
        if self.tiebreaker_order().is_some() {
            return Ok(!self.is_passed(hit.position, &hit.id));
        }

        let Some(values) = self.fetch(hit)?.map(|body| self.scan.sort.values(body)) else { return Ok(false) };
        let order = values.cmp(&after.values).then_with(|| after.compare_tiebreaker(hit.position, &hit.id));
        Ok(order.is_gt())
    }

    /// The hits of `path` that [`Reader::verify`] accepts.
    pub fn verified(self: &Arc<Self>, mut hits: Items<Hit>, path: &Access) -> Items<Hit> {
        let reader = self.clone();
        let path = path.clone();
        Box::new(std::iter::from_fn(move || {
            loop {
                // A hit is large, so it is checked in place.
                let mut next = hits.next();
                let Some(Ok(hit)) = &mut next else { return next };
                let branch = if let Pending::Branch(n) = hit.pending { &path.branches()[n as usize] } else { &path };
                match reader.accepts(hit, branch.as_index().map(|access| &access.residual)) {
                    Ok(true) => return next,
                    Ok(false) => {}
                    Err(error) => return Some(Err(error)),
                }
            }
        }))
    }

    /// Appends bytes that sort as the documents do. Returns false if the document does not exist.
    pub fn push_sort_key(&self, key: &mut Vec<u8>, hit: &mut Hit) -> Result<bool> {
        if !self.locate(hit)? {
            return Ok(false);
        }

        if self.tiebreaker_order().is_none() {
            let Some(body) = self.fetch(hit)? else { return Ok(false) };
            let document = self.scan.sort.model().value(body);
            self.sorted_paths().0.iter().for_each(|part| part.push_value(key, document, &self.scan.sort.collation));
        }
        self.push_tiebreaker(key, hit, self.sorted_paths().1);
        Ok(true)
    }

    /// A cutoff for [`Reader::sorted_with`], if the scan has a limit and sorts by values that are cheap to encode.
    pub fn cutoff(&self) -> Option<Arc<Cutoff>> {
        let sort = &self.scan.sort;
        let is_useful = self.scan.end().is_some() && self.tiebreaker_order().is_none() && sort.collation.is_simple();
        is_useful.then(|| Arc::new(Cutoff::new(self.sorted_paths().0, sort.model())))
    }

    /// Sorts verified hits, and keeps only as many as are needed.
    pub fn sorted(self: &Arc<Self>, hits: impl Iterator<Item = Result<Hit>>) -> Result<Items<Hit>> {
        self.sorted_with(hits, None)
    }

    /// Like [`Reader::sorted`], and lowers `cutoff` while it reads.
    pub fn sorted_with(
        self: &Arc<Self>,
        hits: impl Iterator<Item = Result<Hit>>,
        cutoff: Option<&Cutoff>,
    ) -> Result<Items<Hit>> {
        let mut sorter = Sorter::new(self.memory(), self.scan.end());
        let (mut key, mut payload, mut has_disk) = (Vec::new(), Vec::new(), true);
        for (n, hit) in (1_usize..).zip(hits) {
            let mut hit = hit?;
            if n.is_multiple_of(DISK_CHECK_INTERVAL) {
                has_disk = self.budget.can_spill();
            }
            key.clear();
            if self.push_sort_key(&mut key, &mut hit)? && sorter.wants(&key) {
                payload.clear();
                pack(&mut payload, hit.id.as_bytes());
                hit.body
                    .iter()
                    .filter(|body| has_disk && body.len() <= MAX_CARRIED_BYTES)
                    .for_each(|body| pack(&mut payload, body));
                sorter.push(&key, &payload)?;
                if let Some((cutoff, key)) = cutoff.zip(sorter.cutoff()) {
                    cutoff.lower_to(key);
                }
            }
        }
        let reader = self.clone();
        Ok(Box::new(sorter.finish()?.map(move |record| {
            let payload = record?.into_payload();
            let mut fields = unpack(&payload);
            let id = String::from_utf8_lossy(fields.next().unwrap_or_default()).into_owned();
            let body = fields.next().map_or_else(|| reader.document(&id), |body| Ok(Some(payload.slice_ref(body))))?;
            Ok(Hit { id, body, ..Hit::default() })
        })))
    }
}

/// Items from a function that returns the next one. They end after an error.
pub fn items<T>(next: impl FnMut() -> Result<Option<T>> + Send + 'static) -> Items<T> {
    let mut next = Some(next);
    Box::new(std::iter::from_fn(move || {
        let item = next.as_mut()?().transpose();
        if !matches!(item, Some(Ok(_))) {
            next = None;
        }
        item
    }))
}
