//! The one reader of the checks. It finds a document with some property, as the statement sees the collection.
//!
//! It includes a transaction's own writes, and adds nothing to its reads. With an inline budget it reads single
//! documents, and abandons the run before a search.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Arguments;
use std::ops::Bound::Unbounded;
use std::sync::Arc;

use bytes::Bytes;

use super::proofs::{Fact, Proof, Proofs, key};
use crate::document::path::Path;
use crate::document::{CollectionName, DatabaseName, Filter, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::Scan;
use crate::query::source::{Found, Items, Source};
use crate::query::{Budget, Database};
use crate::state::CollectionView;
use crate::storage::Order;

/// The limits of a sample for each end of a collection, whose oldest and newest documents tend to differ most.
const SAMPLE_DOCUMENTS: usize = 100;
const SAMPLE_BYTES: usize = 256 << 10;
const MAX_SAMPLED_NAMES: usize = 256;
/// A view may read its whole source for its first row. Its sample ends after this many cancellation checks, which is
/// about 500 documents.
const MAX_VIEW_CHECKS: usize = 64;
/// The changes that may bring a complete search up to date.
const MAX_CHANGES: u64 = 16_384;
/// The mean size of the documents that an async worker may read.
const MAX_INLINE_BYTES: usize = 16 << 10;
/// The documents of a collection that are kept for later questions, and the questions that selected documents are asked.
const MAX_SEEN: usize = 4;
const MAX_OPEN: usize = 64;

/// The documents that a question is about. Each also includes the ones that the statement has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Seen,
    /// Like `Sample`, if the question does not determine the property. An absence is then reused only while it is throttled.
    Glance,
    Sample,
    All,
}

type Property<'p> = dyn Fn(&Bytes) -> bool + 'p;

pub(super) struct Evidence<'q> {
    database: Arc<Database>,
    pub budget: Budget,
    proofs: &'q Proofs,
    /// Whether a sample of a busy collection may be a second old. That can hide a finding, but not cause one.
    pub may_lag: bool,
    /// The collection of the documents that a write selects.
    pub target: Option<&'q CollectionName>,
    /// Whether it has selected one so far.
    pub has_selection: bool,
    /// The properties that the sample of the target lacks.
    open: Vec<Box<Property<'q>>>,
    readers: BTreeMap<CollectionName, Reader>,
}

struct Reader {
    /// The documents with and without a transaction's writes.
    visible: Arc<dyn Source>,
    stored: Arc<dyn Source>,
    seen: Vec<Bytes>,
    sample: Option<Sample>,
}

/// A sample, which is read once and only as far as it is needed.
struct Sample {
    read: Vec<Found>,
    unread: Items<Found>,
}

/// Whether any document of the collections has a path.
pub(in crate::dialect) fn is_stored(
    path: &Path,
    collections: &[CollectionName],
    database: &Arc<Database>,
    budget: &Budget,
    proofs: &Proofs,
) -> Result<bool> {
    Evidence::new(database, budget, proofs).has_path(collections, path, Reach::All)
}

impl<'q> Evidence<'q> {
    pub fn new(database: &Arc<Database>, budget: &Budget, proofs: &'q Proofs) -> Self {
        Evidence {
            database: database.clone(),
            budget: budget.clone(),
            proofs,
            may_lag: false,
            target: None,
            has_selection: false,
            open: Vec::new(),
            readers: BTreeMap::new(),
        }
    }

    pub fn model(&self) -> ValueModel {
        self.database.model()
    }

    /// A document of the collections that has a property. `question` identifies the property in the cache.
    pub fn find(
        &mut self,
        collections: &[CollectionName],
        question: Arguments<'_>,
        reach: Reach,
        property: impl Fn(&Bytes) -> bool + Clone + 'q,
    ) -> Result<Option<Bytes>> {
        for name in collections {
            if let Some(document) = self.reader(name).seen.iter().find(|document| property(document)) {
                return Ok(Some(document.clone()));
            }

            if reach != Reach::Seen
                && let Some(document) = self.search(name, question, reach, &property)?
            {
                let seen = &mut self.reader(name).seen;
                if seen.len() < MAX_SEEN {
                    seen.push(document.clone());
                }
                return Ok(Some(document));
            }
            if reach != Reach::All && self.target == Some(name) && self.open.len() < MAX_OPEN {
                self.open.push(Box::new(property.clone()));
            }
        }
        Ok(None)
    }

    /// Whether a document has a path, even if its value is null.
    pub fn has_path(&mut self, collections: &[CollectionName], path: &Path, reach: Reach) -> Result<bool> {
        let model = self.model();
        let sought = path.clone();
        let has_path = move |document: &Bytes| sought.any(model.value(document), &mut |_| true);
        Ok(self.find(collections, format_args!("has {path}"), reach, has_path)?.is_some())
    }

    /// False if the samples lack a top-level name. One search serves any number of words, which often are values.
    pub fn may_have_name(&mut self, collections: &[CollectionName], name: &str) -> Result<bool> {
        for collection in collections {
            if self.sampled_names(collection)?.is_none_or(|names| names.contains(&name_hash(name))) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The names of all collections of the database, if this one is missing.
    pub fn others_if_missing(&mut self, db: &DatabaseName, name: &CollectionName) -> Option<Vec<CollectionName>> {
        let reader = self.reader(name);
        let view = reader.stored.stored_view().filter(|view| !view.exists())?;
        reader.visible.uncommitted_ids().next().is_none().then(|| view.collection_names(db))
    }

    /// Adds the document of the target that has this id, if there is one.
    pub fn select(&mut self, id: &str) -> Result<()> {
        let Some(target) = self.target else { return Ok(()) };
        if self.reader(target).stored.mean_bytes() > MAX_INLINE_BYTES {
            self.budget.require_thread()?;
        }

        let document = self.reader(target).visible.document(id)?;
        self.has_selection |= document.is_some();
        self.reader(target).seen.extend(document);
        Ok(())
    }

    /// Adds a document that the write selects. Returns whether it answers an open question.
    pub fn observe(&mut self, document: &Bytes) -> bool {
        self.has_selection = true;
        let before = self.open.len();
        self.open.retain(|property| !property(document));

        let Some(target) = self.target.filter(|_| self.open.len() < before) else { return false };
        self.reader(target).seen.push(document.clone());
        true
    }

    pub fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    fn reader(&mut self, name: &CollectionName) -> &mut Reader {
        self.readers.entry(name.clone()).or_insert_with(|| {
            let source = self.database.source(name.as_str());
            Reader {
                visible: source.unobserved().unwrap_or_else(|| source.clone()),
                stored: source.unrecorded().unwrap_or(source),
                seen: Vec::new(),
                sample: None,
            }
        })
    }

    fn search(
        &mut self,
        name: &CollectionName,
        question: Arguments<'_>,
        reach: Reach,
        property: &Property<'_>,
    ) -> Result<Option<Bytes>> {
        let budget = self.budget.clone();
        let visible = self.reader(name).visible.clone();
        let stored = self.reader(name).stored.clone();
        let Some(view) = documents_of(&*stored) else { return self.search_computed(name, reach, property) };
        if view.mean_bytes() > MAX_INLINE_BYTES {
            budget.require_thread()?;
        }

        let read = |id: &str| -> Result<Option<Bytes>> { Ok(visible.document(id)?.filter(|body| property(body))) };
        let key = view.id().map(|id| key(id, question));
        let proof = key.and_then(|key| self.proofs.get(&key));
        if let Some(Proof { fact: Fact::Witness(id), .. }) = &proof
            && let Some(document) = read(id)?
        {
            return Ok(Some(document));
        }

        // The cache describes only committed documents.
        for id in visible.uncommitted_ids().take(if reach == Reach::All { usize::MAX } else { SAMPLE_DOCUMENTS }) {
            budget.step()?;
            if let Some(document) = read(id)? {
                return Ok(Some(document));
            }
        }
        let Some(key) = key else { return Ok(None) };

        let was_complete = matches!(proof, Some(Proof { fact: Fact::Absence { is_complete: true }, .. }));
        let is_usable =
            |proof: &Proof| matches!(proof.fact, Fact::Absence { .. }) && (was_complete || reach != Reach::All);
        let absence = proof.filter(is_usable);
        if absence.as_ref().is_some_and(|absence| self.still_holds(absence, view, reach)) {
            return Ok(None);
        }
        budget.require_thread()?;

        // Only a document that was written since can end an absence.
        let limit = if was_complete { (view.count() / 4).min(MAX_CHANGES) as usize } else { 0 };
        let written = match absence.filter(|_| reach != Reach::Glance) {
            Some(absence) => view.written_since(absence.rev, limit.max(SAMPLE_DOCUMENTS))?,
            None => None,
        };
        let is_complete = reach == Reach::All || (was_complete && written.is_some());

        let proofs = self.proofs;
        let by_id = |id: String| stored.document(&id).transpose().map(|body| body.map(|body| Found { id, body }));
        let candidates: Box<dyn Iterator<Item = Result<Found>> + '_> = match written {
            Some(ids) => Box::new(ids.into_iter().filter_map(by_id)),
            None if reach == Reach::All => stored.documents(Unbounded, Unbounded, Order::Ascending),
            None => Box::new(self.reader(name).sample.get_or_insert_with(|| Sample::of_ends(&*stored)).documents()),
        };

        let mut is_overwritten = false;
        for found in candidates {
            budget.step()?;
            let found = found?;
            if !property(&found.body) {
                continue;
            }
            if let Some(document) = read(&found.id)? {
                proofs.insert(key, Fact::Witness(found.id.into()), view);
                return Ok(Some(document));
            }
            is_overwritten = true;
        }
        if !is_overwritten {
            proofs.insert(key, Fact::Absence { is_complete }, view);
        }
        Ok(None)
    }

    fn still_holds(&self, proof: &Proof, view: &CollectionView, reach: Reach) -> bool {
        let is_unchanged = reach != Reach::Glance && proof.digest == view.digest();
        is_unchanged || (reach != Reach::All && self.may_lag && proof.is_throttled())
    }

    /// `None` if the cache cannot describe the collection.
    fn sampled_names(&mut self, name: &CollectionName) -> Result<Option<Arc<BTreeSet<u16>>>> {
        let reader = self.reader(name);
        let stored = reader.stored.clone();
        let has_own_writes = reader.visible.uncommitted_ids().next().is_some();
        let Some(view) = documents_of(&*stored).filter(|_| !has_own_writes) else { return Ok(None) };
        let Some(id) = view.id() else { return Ok(None) };

        let key = key(id, format_args!("names"));
        let proof = self.proofs.get(&key).filter(|proof| self.still_holds(proof, view, Reach::Sample));
        if let Some(Proof { fact: Fact::Names(names), .. }) = proof {
            return Ok(Some(names));
        }
        self.budget.require_thread()?;

        let mut names = BTreeSet::new();
        for found in self.reader(name).sample.get_or_insert_with(|| Sample::of_ends(&*stored)).documents() {
            let room = MAX_SAMPLED_NAMES.saturating_sub(names.len());
            names.extend(stored.model().value(&found?.body).members().take(room).map(|(name, _)| name_hash(&name)));
        }
        let names = Arc::new(names);
        self.proofs.insert(key, Fact::Names(names.clone()), view);
        Ok(Some(names))
    }

    /// Searches the rows of a view, which cannot be read again by an id.
    fn search_computed(
        &mut self,
        name: &CollectionName,
        reach: Reach,
        property: &Property<'_>,
    ) -> Result<Option<Bytes>> {
        self.budget.require_thread()?;
        let database = self.database.unobserved();
        let scan = Scan::new(name.as_str(), Filter::all(database.model()));

        let rows: Box<dyn Iterator<Item = Result<Found>> + '_> = if reach == Reach::All {
            database.executor(self.budget.clone()).scan(&scan)?
        } else {
            Box::new(self.reader(name).sample.get_or_insert_with(|| Sample::of_view(&database, scan)).documents())
        };
        for row in rows {
            let row = row?;
            if property(&row.body) {
                return Ok(Some(row.body));
            }
        }
        Ok(None)
    }
}

/// `None` for a view, or another collection that is computed.
fn documents_of(source: &dyn Source) -> Option<&CollectionView> {
    source.stored_view().filter(|view| view.options().is_none_or(|options| options.view.is_none()))
}

fn name_hash(name: &str) -> u16 {
    xxhash_rust::xxh3::xxh3_64(name.as_bytes()) as u16
}

impl Sample {
    /// The last documents come first, because a queue deletes them last.
    fn of_ends(stored: &dyn Source) -> Sample {
        let end = |order, count: usize| {
            let documents = stored.documents(Unbounded, Unbounded, order).take(count.min(SAMPLE_DOCUMENTS));
            documents.scan(0, |bytes: &mut usize, found: Result<Found>| {
                let has_room = *bytes < SAMPLE_BYTES;
                *bytes += found.as_ref().map_or(0, |found| found.body.len());
                has_room.then_some(found)
            })
        };

        let count = usize::try_from(stored.count()).unwrap_or(usize::MAX);
        let both = end(Order::Descending, count).chain(end(Order::Ascending, count.saturating_sub(SAMPLE_DOCUMENTS)));
        Sample { read: Vec::new(), unread: Box::new(both.fuse()) }
    }

    /// The rows before an error are still a sample. The statement itself reports a view that fails.
    fn of_view(database: &Arc<Database>, scan: Scan) -> Sample {
        let checks = Cell::new(0);
        let budget = Budget::standalone(move || {
            checks.set(checks.get() + 1);
            if checks.get() > MAX_VIEW_CHECKS {
                return Err(Error::timeout("the view is too expensive to sample"));
            }
            Ok(())
        });

        let rows = database.executor(budget).scan(&Scan { limit: Some(SAMPLE_DOCUMENTS), ..scan });
        let mut bytes = 0;
        let rows = rows.into_iter().flatten().take_while(move |row| {
            let has_room = bytes < SAMPLE_BYTES;
            bytes += row.as_ref().map_or(0, |row| row.body.len());
            has_room && row.is_ok()
        });
        Sample { read: Vec::new(), unread: Box::new(rows.fuse()) }
    }

    fn documents(&mut self) -> impl Iterator<Item = Result<Found>> {
        (0..).map_while(move |position: usize| {
            if position == self.read.len() {
                match self.unread.next()? {
                    Ok(found) => self.read.push(found),
                    Err(error) => return Some(Err(error)),
                }
            }
            self.read.get(position).cloned().map(Ok)
        })
    }
}
