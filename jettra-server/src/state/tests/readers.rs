//! Readers do not wait for the writer, and their pins stay exact.

use std::collections::BTreeMap;
use std::sync::mpsc::channel;
use std::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::document::IndexDefinition;
use crate::state::pins::RunKind;
use crate::storage::{Order, keys};

/// A replica with an index on `n`, which stores previous versions only for pins if `max_versions` is 0.
fn indexed(level: u64, max_versions: u32) -> Replica {
    let mut replica = Replica::at_level(level);
    replica.run(Op::SetSettings(Settings { max_versions, ..Settings::default() }.to_map())).unwrap();
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"n"}"#).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    replica
}

fn set(id: u8, value: Option<u8>) -> Command {
    let id = id.to_string();
    let action = value.map_or_else(|| delete(&id), |n| save(&id, &format!(r#"{{"n":{n}}}"#)));
    Command::new(Op::Write(write("db", "c", action)))
}

/// The value of each document at `pin`, after checking that the index agrees.
fn read(state: &State, pin: &Pin) -> BTreeMap<u8, u8> {
    let mut values = BTreeMap::<u8, u8>::new();
    for doc in state.scan(&database("db"), &collection("c"), None, pin).map(Result::unwrap) {
        let body: serde_json::Value = serde_json::from_slice(&doc.body).unwrap();
        values.insert(doc.id.as_str().parse().unwrap(), body["n"].as_u64().unwrap() as u8);
    }

    let mut by_value: Vec<u8> = values.keys().copied().collect();
    by_value.sort_by_key(|id| values[id]);
    let view = state.collection_at(&database("db"), "c", pin);
    let entries = view.entries(view.indexes()[0].id, &[], None, Order::Ascending);
    assert_eq!(entries.map(|entry| entry.unwrap().1.parse().unwrap()).collect::<Vec<u8>>(), by_value);
    values
}

/// Looks up a login and pins the state, on another thread.
fn pin_concurrently(state: &State) -> Pin {
    let (sender, receiver) = channel();
    let state = state.clone();
    std::thread::spawn(move || {
        assert!(state.scram_verifier("ann").unwrap().is_none());
        sender.send(state.pin()).ok();
    });
    receiver.recv_timeout(Duration::from_secs(60)).expect("the reader waits for the writer")
}

#[test]
fn readers_do_not_wait_for_maintenance_or_a_long_command() {
    let mut replica = indexed(feature::LEVEL, 0);
    replica.apply(&set(1, Some(1)));
    let state = &replica.state;

    let maintenance = state.writer();
    assert_eq!(read(state, &pin_concurrently(state)), [(1, 1)].into());
    drop(maintenance);

    // The reader of the first run makes the second one shared too.
    for (old, kind) in [(1, RunKind::Shared), (2, RunKind::Exclusive)] {
        let index = replica.index + u64::from(old);
        let pin = state.staged_as(kind, |stage| {
            stage.begin(index, b"position")?;
            apply::entry(stage, index, &Payload::Command(&set(1, Some(old + 1)).encode(replica.now_ms)))?;
            stage.commit();
            Ok(pin_concurrently(state))
        });
        state.reclaim(1_000).unwrap();
        assert_eq!(read(state, &pin.unwrap()), [(1, old)].into());
        assert_eq!(read(state, &state.pin()), [(1, old + 1)].into());
    }
}

#[test]
fn writes_that_no_reader_overlaps_leave_no_garbage() {
    let mut replica = indexed(feature::LEVEL, 0);
    let notes = |state: &State| state.store().scan_prefix(&[keys::GARBAGE]).count();
    let before = notes(&replica.state);

    for n in 0..10 {
        drop(replica.state.pin());
        replica.apply(&set(1, Some(n)));
    }
    assert_eq!(notes(&replica.state), before);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn pins_taken_during_writes_and_maintenance_are_exact(
        level in prop::sample::select(vec![replay::BULK.level, feature::LEVEL]),
        max_versions in 0..2u32,
        writes in prop::collection::vec((0..4u8, prop::option::weighted(0.8, 0..3u8)), 300),
    ) {
        let mut replica = indexed(level, max_versions);
        let state = replica.state.clone();
        let first = replica.index;

        std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                let mut sweep = HistorySweep::default();
                for run in writes.chunks(3) {
                    replica.apply_all(&run.iter().map(|(id, value)| set(*id, *value)).collect::<Vec<_>>());
                    state.reclaim(1_000).unwrap();
                    sweep.step(&state).unwrap();
                }
            });

            while !writer.is_finished() {
                let pin = state.pin();
                let latest: BTreeMap<_, _> = writes[..(pin.rev() - first) as usize].iter().copied().collect();
                let expected: BTreeMap<_, _> = latest.into_iter().filter_map(|(id, n)| Some((id, n?))).collect();
                assert_eq!(read(&state, &pin), expected);
                drop(pin);
                std::thread::yield_now();
            }
        });
    }
}
