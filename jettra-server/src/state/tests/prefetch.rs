//! A prefetch reads the records that `apply` needs, and changes nothing.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::Path;

use parking_lot::Mutex;

use super::*;
use crate::document::IndexDefinition;
use crate::storage::memory::MemoryEngine;
use crate::storage::{self, Batch, ChunkLimit, Engine, Order, Pair, keys};

/// Records the keys that are looked up.
#[derive(Default)]
struct Recorder {
    engine: MemoryEngine,
    keys: Arc<Mutex<BTreeSet<Vec<u8>>>>,
}

impl Engine for Recorder {
    fn get(&self, key: &[u8]) -> storage::Result<Option<Bytes>> {
        self.keys.lock().insert(key.to_vec());
        self.engine.get(key)
    }

    fn chunk(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> storage::Result<Vec<Pair>> {
        self.engine.chunk(from, to, order, limit)
    }

    fn write(&self, batch: &Batch) -> storage::Result<()> {
        self.engine.write(batch)
    }

    fn path(&self) -> &Path {
        self.engine.path()
    }
}

#[test]
fn a_prefetch_reads_the_same_keys_as_apply_and_writes_nothing() {
    let recorder = Recorder::default();
    let looked_up = Arc::clone(&recorder.keys);
    let mut replica = Replica::on(Arc::new(Store::new(Box::new(recorder), 1 << 20)));
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"n"}"#).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    for id in ["a", "b", "c", "d"] {
        replica.save("db", "c", id, r#"{"n":1}"#);
    }
    replica.state.durable_point().unwrap();

    let actions =
        [save("a", r#"{"n":2}"#), update("b", r#"{"n":3}"#), update("c", r#"{"m":1}"#), delete("d"), save("e", "{}")];
    let command = Command::new(Op::Batch(actions.map(|action| write("db", "c", action)).into()));
    let before = dump(replica.state.store());
    looked_up.lock().clear();
    Prefetch::of(&command.encode(replica.now_ms)).iter().for_each(|write| write.run(&replica.state));
    let prefetched = std::mem::take(&mut *looked_up.lock());
    assert!(prefetched.iter().any(|key| key[0] == keys::ENTRIES));
    assert_eq!(dump(replica.state.store()), before);

    replica.apply(&command).result.unwrap();
    assert_eq!(*looked_up.lock(), prefetched);
}
