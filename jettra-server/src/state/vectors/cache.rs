//! The tables of a node, within one memory limit.
//!
//! A table that does not fit keeps its first ids. One that queries use takes memory only from those that they do not
//! use, so two large indexes never evict each other in turn.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::table::{Extent, VectorTable};
use crate::document::vector::{Similarity, VectorField};
use crate::storage::keys::CollectionId;

/// A table can lose its memory this long after its last query.
const IDLE_AFTER: Duration = Duration::from_secs(60);

/// Determines the contents of a table. Names are not part of it, because they can move to other data.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct CacheKey {
    pub collection: CollectionId,
    path: String,
    dimensions: usize,
    similarity: Similarity,
    filters: Vec<String>,
}

impl CacheKey {
    pub fn new(collection: CollectionId, field: &VectorField) -> CacheKey {
        let path = field.path.text().to_owned();
        let filters = field.filters.iter().map(|path| path.text().to_owned()).collect();
        CacheKey { collection, path, dimensions: field.dimensions, similarity: field.similarity, filters }
    }
}

pub struct VectorCache {
    pub max_bytes: usize,
    tables: Mutex<Tables>,
}

#[derive(Default)]
struct Tables {
    slots: HashMap<CacheKey, Slot>,
    bytes: usize,
}

struct Slot {
    table: VectorTable,
    queried: Option<Instant>,
    /// Held while the next table is computed, so that concurrent queries do not repeat the work.
    update_lock: Arc<Mutex<()>>,
}

impl Slot {
    fn is_idle(&self) -> bool {
        self.queried.is_none_or(|queried| queried.elapsed() > IDLE_AFTER)
    }
}

impl Tables {
    fn slot(&mut self, key: &CacheKey) -> &mut Slot {
        let empty = || Slot { table: VectorTable::empty(0), queried: None, update_lock: Arc::default() };
        self.slots.entry(key.clone()).or_insert_with(empty)
    }

    /// The slots that must yield their memory to `key`, least recently used first.
    fn victims(&mut self, key: &CacheKey) -> Vec<&mut Slot> {
        if self.slot(key).is_idle() {
            return Vec::new();
        }

        let others = self.slots.iter_mut().filter(|(other, slot)| *other != key && slot.is_idle());
        let mut victims: Vec<_> = others.map(|(_, slot)| slot).collect();
        victims.sort_unstable_by_key(|slot| slot.queried);
        victims
    }
}

impl VectorCache {
    pub fn new(max_bytes: usize) -> VectorCache {
        VectorCache { max_bytes, tables: Mutex::default() }
    }

    pub fn bytes(&self) -> usize {
        self.tables.lock().bytes
    }

    pub fn table(&self, key: &CacheKey) -> VectorTable {
        self.tables.lock().slot(key).table.clone()
    }

    pub fn update_lock(&self, key: &CacheKey) -> Arc<Mutex<()>> {
        self.tables.lock().slot(key).update_lock.clone()
    }

    pub fn record_query(&self, key: &CacheKey) {
        self.tables.lock().slot(key).queried = Some(Instant::now());
    }

    /// Whether a table is incomplete and can get the memory for more rows.
    pub fn can_grow(&self, key: &CacheKey) -> bool {
        let mut tables = self.tables.lock();
        let table = &tables.slot(key).table;
        if table.extent == Extent::All {
            return false;
        }

        let needed = table.missing_bytes;
        let evictable: usize = tables.victims(key).iter().map(|slot| slot.table.bytes).sum();
        needed <= self.max_bytes - tables.bytes + evictable
    }

    /// Replaces a table with as much of `table` as fits.
    pub fn publish(&self, key: &CacheKey, table: VectorTable) {
        let mut tables = self.tables.lock();
        let added = table.bytes;
        let previous = std::mem::replace(&mut tables.slot(key).table, table);
        let mut bytes = tables.bytes + added - previous.bytes;

        if bytes > self.max_bytes {
            let mut shrink = |slot: &mut Slot| {
                let others = bytes - slot.table.bytes;
                slot.table.truncate(self.max_bytes.saturating_sub(others));
                bytes = others + slot.table.bytes;
            };
            tables.victims(key).into_iter().for_each(&mut shrink);
            shrink(tables.slot(key));
        }
        debug_assert!(bytes <= self.max_bytes);
        tables.bytes = bytes;

        // The previous table is freed outside the lock.
        drop(tables);
    }

    /// Frees the tables that are not wanted at revision `rev`. A newer table may belong to a newer index.
    pub fn retain(&self, rev: u64, is_wanted: impl Fn(&CacheKey) -> bool) {
        let mut tables = self.tables.lock();
        let removed: Vec<_> =
            tables.slots.extract_if(|key, slot| slot.table.newest_rev <= rev && !is_wanted(key)).collect();
        tables.bytes -= removed.iter().map(|(_, slot)| slot.table.bytes).sum::<usize>();
        drop(tables);
    }
}
