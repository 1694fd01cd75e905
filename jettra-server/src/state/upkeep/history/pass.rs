//! One sweep over the history of a collection. It judges by the oldest pinned view, so it deletes nothing that a reader needs.

use std::ops::Bound;
use std::sync::Arc;

use crate::state::machine::State;
use crate::state::model::{
    Account, Census, Content, Envelope, Halt, HistorySummary, RestorePoint, RetentionRule, StoredVersion, Verdict,
    VersionWalk, system,
};
use crate::state::upkeep::reclaim::move_tombstone;
use crate::state::versions::Versions;
use crate::state::view::View;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, ChunkLimit, Order, Pair, Store};

/// What one step reads of the history, while writers wait.
const STEP: ChunkLimit = ChunkLimit { pairs: 128, bytes: 256 << 10 };
/// What one step reads if it only counts.
const COUNTING_STEP: ChunkLimit = ChunkLimit { pairs: 4_096, bytes: 1 << 20 };
/// A step begins no further document after it has read this many bytes of current versions.
const MAX_CURRENT_BYTES: usize = 512 << 10;

pub(super) struct Pass {
    pub collection: CollectionId,
    /// Whether it only measures the history, without the cache.
    only_counts: bool,
    /// The last key that was handled.
    after: Vec<u8>,
    /// A document whose versions take several steps.
    document: Option<Document>,
    census: Census,
    account_before: Account,
}

/// The progress within one document.
struct Document {
    id: String,
    /// Its version in the oldest view, or that view's revision if it has none.
    newest_rev: u64,
    /// `None` if nothing up to `newest_rev` is retained, not even a tombstone.
    walk: Option<VersionWalk>,
    tombstone: Option<Envelope>,
    /// The last version whose body is known: the likely base of the next delta.
    successor: Option<Envelope>,
    /// The deltas since the last full body.
    chain: HistorySummary,
    /// The first and last key of the expired versions that remain to be deleted.
    expired: Option<(Vec<u8>, Vec<u8>)>,
}

/// The context and the writes of one step.
struct Step<'a> {
    state: &'a State,
    view: &'a View,
    collection: CollectionId,
    rule: RetentionRule,
    census: &'a mut Census,
    batch: Batch,
    freed_bytes: usize,
    current_bytes: usize,
}

fn parts(key: &[u8]) -> Result<(CollectionId, &str, u64), Halt> {
    keys::history_parts(key).ok_or_else(|| Halt::damage(format!("the key {key:?} of a previous version is invalid")))
}

fn is_same_document((a, _): &Pair, (b, _): &Pair) -> bool {
    a[..a.len().saturating_sub(8)] == b[..b.len().saturating_sub(8)]
}

/// Whether the records of a document evidently need no work, which saves reading its current version.
fn is_settled(view: &View, collection: CollectionId, rule: &RetentionRule, records: &[Pair]) -> Result<bool, Halt> {
    if view.core.policies.of(collection).own.max_age_ms.is_some() || collection == system::CATALOG {
        return Ok(false);
    }

    let mut bytes = 0;
    let mut oldest = RestorePoint::default();
    for (_, value) in records {
        let stored = StoredVersion::decode(value)?;
        let Some(length) = stored.length.filter(|_| !stored.is_unconverted) else { return Ok(false) };
        bytes += length;
        oldest = stored.written();
    }
    Ok(rule.admits(records.len(), bytes, oldest))
}

/// The revision that last changed the retention of a collection.
pub(super) fn rule_revision(view: &View, collection: CollectionId) -> u64 {
    let changed = view.core.policies.of(collection).changed;
    match &view.meta.window {
        Some(window) if collection == system::CATALOG => changed.max(window.purged.rev),
        _ => changed,
    }
}

impl Pass {
    pub fn new(state: &State, view: &View, collection: CollectionId, only_counts: bool) -> Pass {
        let census = Census {
            policy: rule_revision(view, collection),
            window_floor: view.meta.window.as_ref().map_or(0, |window| window.floor_of(collection).rev),
            has_tombstones: only_counts,
            ..Census::default()
        };
        let account_before = *state.ledger().lock().account(collection);
        Pass {
            collection,
            only_counts,
            after: keys::history_prefix(collection),
            document: None,
            census,
            account_before,
        }
    }

    /// Loads the records of the next step into the cache, so that writers do not wait for the disk. Returns their
    /// number.
    pub fn read_ahead(&mut self, state: &State) -> Result<usize, Halt> {
        let store = state.store();
        if self.only_counts {
            return self.count_records(store);
        }
        if let Some(document) = &self.document {
            return Ok(self.read_versions(store, document)?.len());
        }

        let view = state.oldest_view();
        let rule = view.retention(self.collection);
        let chunk = self.read(store, &keys::history_end(self.collection))?;
        let mut current_bytes = 0;
        for records in chunk.chunk_by(is_same_document) {
            if current_bytes <= MAX_CURRENT_BYTES && !is_settled(&view, self.collection, &rule, records)? {
                let current = store.get(&keys::current(self.collection, parts(&records[0].0)?.1))?;
                current_bytes += current.map_or(0, |value| value.len());
            }
        }
        Ok(chunk.len())
    }

    fn count_records(&mut self, store: &Store) -> Result<usize, Halt> {
        let end = keys::history_end(self.collection);
        let chunk = store.chunk_uncached(Bound::Excluded(&self.after), Bound::Excluded(&end), COUNTING_STEP)?;
        self.census.records += chunk.len() as u64;
        self.census.bytes += chunk.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>();
        self.after = chunk.last().filter(|_| COUNTING_STEP.is_reached_by(&chunk)).map_or(end, |(key, _)| key.to_vec());
        Ok(chunk.len())
    }

    /// Does one step under the writer's lock, after [`Pass::read_ahead`]. Returns the census after the last one.
    pub fn step(&mut self, state: &State, view: &View) -> Result<Option<Census>, Halt> {
        let (collection, mut census) = (self.collection, self.census);
        let (rule, batch) = (view.retention(collection), Batch::default());
        let mut step =
            Step { state, view, collection, rule, census: &mut census, batch, freed_bytes: 0, current_bytes: 0 };
        let has_more = match self.document.take() {
            Some(document) => self.continue_document(&mut step, document).map(|()| true)?,
            None if self.only_counts => self.after < keys::history_end(collection),
            None => self.next_documents(&mut step)?,
        };
        if !step.batch.is_empty() {
            state.store().apply(step.batch)?;
            state.store().note_deleted(step.freed_bytes);
        }
        self.census = census;
        if has_more {
            return Ok(None);
        }
        let mut ledger = state.ledger().lock();
        let account = ledger.account(collection);
        account.added_bytes -= self.account_before.added_bytes;
        account.census = Some(census);
        if !census.has_tombstones && account.moved_tombstones == self.account_before.moved_tombstones {
            Arc::make_mut(&mut ledger.without_tombstones).insert(collection);
        }
        Ok(Some(census))
    }

    fn read(&self, store: &Store, to: &[u8]) -> Result<Vec<Pair>, Halt> {
        Ok(store.chunk(Bound::Excluded(&self.after), Bound::Excluded(to), Order::Ascending, STEP)?)
    }

    /// The next records of a document that takes several steps.
    fn read_versions(&self, store: &Store, document: &Document) -> Result<Vec<Pair>, Halt> {
        match &document.expired {
            // Oldest first: a gap would make a reader take an older version for the missing one.
            Some((first, last)) => {
                Ok(store.chunk(Bound::Included(first), Bound::Included(last), Order::Descending, STEP)?)
            }
            None => self.read(store, &keys::history(self.collection, &document.id, 0)),
        }
    }

    /// Handles the documents whose versions fit into one step. Returns whether more may follow.
    fn next_documents(&mut self, step: &mut Step<'_>) -> Result<bool, Halt> {
        let chunk = self.read(step.state.store(), &keys::history_end(self.collection))?;
        let mut documents = chunk.chunk_by(is_same_document);
        let incomplete = if STEP.is_reached_by(&chunk) { documents.next_back() } else { None };
        if incomplete.is_some_and(|records| records.len() == chunk.len()) {
            self.document = Some(step.open(parts(&chunk[0].0)?.1)?);
        }
        for records in documents {
            let id = parts(&records[0].0)?.1;
            if is_settled(step.view, self.collection, &step.rule, records)? {
                records.iter().for_each(|(key, value)| step.count(key, value));
            } else {
                let mut document = step.open(id)?;
                let expired = step.retain(&mut document, records)?;
                expired.iter().for_each(|record| step.delete(record));
                step.close(&document)?;
            }
            self.after = keys::history(self.collection, id, 0);
            if step.current_bytes > MAX_CURRENT_BYTES {
                return Ok(true);
            }
        }
        Ok(incomplete.is_some())
    }

    fn continue_document(&mut self, step: &mut Step<'_>, mut document: Document) -> Result<(), Halt> {
        let end = keys::history(self.collection, &document.id, 0);
        let chunk = self.read_versions(step.state.store(), &document)?;
        let Some((reached, _)) = chunk.last() else {
            self.after = end;
            return step.close(&document);
        };
        if let Some((_, last)) = &mut document.expired {
            *last = reached.to_vec();
            chunk.iter().for_each(|record| step.delete(record));
        } else {
            self.after = reached.to_vec();
            document.expired = step.retain(&mut document, &chunk)?.first().map(|(first, _)| (first.to_vec(), end));
        }
        self.document = Some(document);
        Ok(())
    }
}

impl Step<'_> {
    fn delete(&mut self, (key, value): &Pair) {
        self.freed_bytes += key.len() + value.len();
        self.batch.delete(key.to_vec());
    }

    fn count(&mut self, key: &[u8], value: &[u8]) {
        self.census.records += 1;
        self.census.bytes += (key.len() + value.len()) as u64;
    }

    fn max_age_ms(&self) -> Option<u64> {
        self.view.core.policies.of(self.collection).own.max_age_ms
    }

    fn open(&mut self, id: &str) -> Result<Document, Halt> {
        let versions = Versions::of(self.state.store(), self.collection, id);
        let newest = match versions.current()? {
            Some(current) if current.rev > self.view.rev() => versions.previous_at(self.view.rev())?,
            Some(current) => {
                if current.body().is_none() && !self.rule.has_expired(&current) {
                    // A reader of the past finds deleted documents in the history, so one record must stay there.
                    move_tombstone(self.state, &mut self.batch, self.collection, id, &current);
                }
                Some(current)
            }
            None => versions.moved_tombstone()?,
        };
        self.current_bytes += newest.as_ref().and_then(Envelope::body).map_or(0, |body| body.len());
        let retained = newest.as_ref().filter(|newest| !self.rule.has_expired(newest));
        Ok(Document {
            id: id.to_owned(),
            newest_rev: newest.as_ref().map_or(self.view.rev(), |newest| newest.rev),
            walk: retained.map(|newest| self.rule.clone().walk(newest)),
            tombstone: retained.filter(|newest| newest.body().is_none()).cloned(),
            successor: newest,
            chain: HistorySummary::default(),
            expired: None,
        })
    }

    /// Counts and converts the next records of a document. Returns those that have expired.
    fn retain<'r>(&mut self, document: &mut Document, records: &'r [Pair]) -> Result<&'r [Pair], Halt> {
        for (n, record @ (key, value)) in records.iter().enumerate() {
            let stored = StoredVersion::decode(value)?;
            let rev = stored.written().rev;
            if parts(key)?.2 == keys::TOMBSTONE_REV {
                self.census.has_tombstones = true;
                if let Some(tombstone) = &document.tombstone {
                    self.count(key, value);
                    self.expect_expiry(tombstone.written(), Verdict::Retained, Some(tombstone));
                } else if rev < document.newest_rev {
                    self.delete(record);
                }
                continue;
            }
            if rev > document.newest_rev || (rev == document.newest_rev && document.walk.is_some()) {
                self.census.is_partial = true;
                self.count(key, value);
                continue;
            }
            let Some(walk) = &mut document.walk else { return Ok(&records[n..]) };
            let (replaced, verdict) = (walk.replaced, walk.judge(&stored));
            if verdict == Verdict::Expired {
                return Ok(&records[n..]);
            }
            self.expect_expiry(replaced, verdict, document.tombstone.as_ref());
            document.chain = document.chain.extended(stored.length.unwrap_or(0));
            if stored.is_unconverted {
                self.convert(document, record, stored.expand(None)?, replaced.rev)?;
            } else {
                self.count(key, value);
            }
        }
        Ok(&[])
    }

    fn convert(
        &mut self,
        document: &mut Document,
        (key, value): &Pair,
        version: Envelope,
        base: u64,
    ) -> Result<(), Halt> {
        let successor = match document.successor.take().filter(|successor| successor.rev == base) {
            None => Versions::of(self.state.store(), self.collection, &document.id).written_at(base)?,
            known => known,
        };
        let body = successor.as_ref().and_then(Envelope::body).filter(|_| document.chain.count > 0);
        let record = StoredVersion::encode(&version, body.map(|body| (base, &body[..])));
        self.count(key, &record);
        self.freed_bytes += value.len();
        self.batch.put(key, record);
        document.successor = Some(version);
        Ok(())
    }

    /// Notes when a retained record will expire if its document is not written again.
    fn expect_expiry(&mut self, replaced: RestorePoint, verdict: Verdict, tombstone: Option<&Envelope>) {
        let mut due_ms = self.max_age_ms().map(|age| replaced.time_ms + age);
        let tombstone_ms = self.view.core.settings.tombstone_ms;
        if self.rule.outlasts_window(replaced) {
            due_ms = Some(replaced.time_ms + tombstone_ms);
        } else if verdict == Verdict::InWindow || self.collection == system::CATALOG {
            self.census.by_window.add(replaced.rev);
        } else if let Some(&Envelope { rev, time_ms, content: Content::Tombstone { expires_ms }, .. }) = tombstone {
            let tombstone_ms = self.rule.inherited_limits(rev).map_or(tombstone_ms, |limits| limits.tombstone_ms);
            let expires_ms = expires_ms.min(time_ms.saturating_add(tombstone_ms));
            if expires_ms <= self.view.meta.time_ms {
                self.census.by_window.add(rev);
            } else {
                due_ms = Some(due_ms.map_or(expires_ms, |due_ms| due_ms.min(expires_ms)));
            }
        }
        due_ms.into_iter().for_each(|due_ms| self.census.by_time.add(due_ms));
    }

    /// Deletes an expired tombstone, after the versions that it hides.
    fn close(&mut self, document: &Document) -> Result<(), Halt> {
        if document.walk.is_some() {
            return Ok(());
        }
        for key in [keys::current(self.collection, &document.id), keys::tombstone(self.collection, &document.id)] {
            let Some(value) = self.state.store().get(&key)? else { continue };
            let stored = Envelope::decode(&value)?;
            if stored.body().is_none() && stored.rev <= document.newest_rev {
                self.delete(&(key.into(), value));
            }
        }
        Ok(())
    }
}
