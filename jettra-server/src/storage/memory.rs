//! An in-memory engine for tests. It persists nothing.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;

use bytes::Bytes;
use parking_lot::RwLock;

use super::{Batch, ChunkLimit, Engine, Order, Pair, Result, Store, is_empty_range};

/// A `BTreeMap` behind a read-write lock, which is never held between calls.
#[derive(Debug, Default)]
pub struct MemoryEngine {
    map: RwLock<BTreeMap<Bytes, Bytes>>,
}

impl Clone for MemoryEngine {
    fn clone(&self) -> Self {
        MemoryEngine { map: RwLock::new(self.map.read().clone()) }
    }
}

impl Store {
    /// An empty store in memory.
    pub fn in_memory() -> Store {
        Store::new(Box::new(MemoryEngine::default()), 1 << 20)
    }
}

impl Engine for MemoryEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        Ok(self.map.read().get(key).cloned())
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        let mut map = self.map.write();
        for (key, write) in batch.iter() {
            match write.value() {
                Some(value) => map.insert(Bytes::copy_from_slice(key), value.clone()),
                None => map.remove(key),
            };
        }
        Ok(())
    }

    fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>> {
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }
        let map = self.map.read();
        let range = map.range::<[u8], _>((from, to));
        let range: &mut dyn Iterator<Item = (&Bytes, &Bytes)> = match order {
            Order::Ascending => &mut { range },
            Order::Descending => &mut range.rev(),
        };
        let mut bytes = 0;
        let mut chunk = Vec::new();
        for (key, value) in range.take(limit.pairs) {
            bytes += key.len() + value.len();
            chunk.push((key.clone(), value.clone()));
            if bytes >= limit.bytes {
                break;
            }
        }
        Ok(chunk)
    }

    fn is_in_memory(&self) -> bool {
        true
    }

    fn path(&self) -> &Path {
        Path::new("memory")
    }
}
