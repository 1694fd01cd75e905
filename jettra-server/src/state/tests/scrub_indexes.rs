//! The scrub checks indexes in linear time, and lets writers proceed while it reads.

use std::ops::Bound;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use serde_json::json;

use super::scrub::scrub;
use super::*;
use crate::document::IndexDefinition;
use crate::storage::memory::MemoryEngine;
use crate::storage::{self, Batch, ChunkLimit, Engine, Order, Pair, keys};

const INDEXES: [&str; 3] = [r#"{"keys":[["text","text"]]}"#, r#"{"keys":[["nested.$**",1]]}"#, r#"{"field":"tags"}"#];

/// An engine that reports the size of each read, and whether it was a scan.
struct ObservedEngine<F>(MemoryEngine, F);

impl<F: Fn(usize, bool) + Send + Sync + 'static> Engine for ObservedEngine<F> {
    fn get(&self, key: &[u8]) -> storage::Result<Option<Bytes>> {
        self.0.get(key).inspect(|value| self.1(value.as_ref().map_or(0, Bytes::len), false))
    }

    fn chunk(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> storage::Result<Vec<Pair>> {
        self.0.chunk(from, to, order, limit).inspect(|chunk| self.1(chunk.iter().map(|pair| pair.1.len()).sum(), true))
    }

    fn write(&self, batch: &Batch) -> storage::Result<()> {
        self.0.write(batch)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }
}

fn document(seed: usize, words: usize) -> String {
    let words: Vec<String> = (seed..seed + words).map(|n| format!("w{n}")).collect();
    json!({ "text": words.join(" "), "nested": { "list": words }, "tags": words }).to_string()
}

fn indexed(documents: usize, words: usize, on_read: impl Fn(usize, bool) + Send + Sync + 'static) -> Replica {
    let engine = ObservedEngine(MemoryEngine::default(), on_read);
    let mut replica = Replica::on(Arc::new(Store::new(Box::new(engine), 64 << 20)));
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();
    for index in INDEXES {
        let definition = Box::new(IndexDefinition::parse(index.as_bytes()).unwrap());
        replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    }

    for n in 0..documents {
        replica.save("db", "c", &format!("{n:02}"), &document(n, words));
    }
    replica.state.durable_point().unwrap();
    replica
}

#[test]
fn a_scrub_reads_a_document_once_however_many_index_entries_it_has() {
    let read = Arc::new(AtomicUsize::new(0));
    let counter = read.clone();
    let replica = indexed(3, 300, move |bytes, _| {
        counter.fetch_add(bytes, Ordering::Relaxed);
    });
    let stored: usize = dump(replica.state.store()).iter().map(|(_, value)| value.len()).sum();

    read.store(0, Ordering::Relaxed);
    assert!(scrub(&replica.state).unwrap() > 2 * 3 * 300 * INDEXES.len());
    assert!(read.load(Ordering::Relaxed) < 2 * stored, "{read:?} bytes read, {stored} stored");
}

#[test]
fn writes_proceed_during_every_scan_of_a_scrub() {
    // A scan continues as soon as the first of several writes is done, so the others race with the rest of the step.
    let (requests, scans) = mpsc::channel();
    let finished = requests.clone();
    let mut replica = indexed(12, 3, move |_, is_scan| {
        if is_scan && std::thread::current().name() == Some("scrub") {
            let (done, written) = mpsc::channel();
            requests.send(Some(done)).unwrap();
            written.recv_timeout(Duration::from_secs(30)).expect("the scrub blocks the writer");
        }
    });
    let state = replica.state.clone();
    let scrubber = std::thread::Builder::new().name("scrub".to_owned()).spawn(move || {
        let result = scrub(&state);
        finished.send(None).unwrap();
        result
    });

    let mut round = 0;
    while let Some(done) = scans.recv_timeout(Duration::from_secs(60)).unwrap() {
        round += 1;
        let id = |n: usize| format!("{:02}", (round * 7 + n) % 16);
        replica.save("db", "c", &id(0), &document(round % 20, 3));
        done.send(()).unwrap();
        replica.run(Op::Write(write("db", "c", delete(&id(5))))).unwrap();
    }
    assert!(scrubber.unwrap().join().unwrap().unwrap() > 0);
}

#[test]
fn a_scrub_finds_missing_and_surplus_index_entries() {
    for (position, is_missing, is_counted) in (0..4 * INDEXES.len()).map(|n| (n / 4, n & 1 == 0, n & 2 == 0)) {
        let replica = indexed(3, 3, |_, _| {});
        let state = &replica.state;
        let index = state.view().core.catalog.entry_ids().into_iter().nth(position).unwrap();
        let (place, value) = state.store().scan_prefix(&keys::entry(index, &[], "")).next().unwrap().unwrap();
        let (key, id) = place[keys::ENTRY_KEY..].split_last_chunk::<2>().unwrap();

        if is_counted {
            // The index matches its own digest, but not the documents.
            let staged = state.staged(|stage| {
                stage.begin(replica.index + 1, b"position")?;
                match is_missing {
                    true => stage.leave(index, key, std::str::from_utf8(id).unwrap())?,
                    false => stage.enter(index, key, "99")?,
                }
                stage.commit();
                Ok(())
            });
            staged.unwrap();
        } else {
            let mut batch = Batch::default();
            match is_missing {
                true => batch.delete(place.to_vec()),
                false => batch.put(keys::entry(index, key, "99"), value),
            }
            state.store().apply(batch).unwrap();
        }

        let halt = scrub(state).unwrap_err().to_string();
        assert!(halt.contains("the index") && halt.contains("of db/c add up to"), "{halt}");
    }
}
