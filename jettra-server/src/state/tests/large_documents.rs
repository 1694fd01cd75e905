//! Small updates of large documents. The previous feature level stores every change in full, and is the reference.

use jettra_client::wire::Position;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::storage::{Batch, keys};

const ARRAY_BYTES: usize = 40 << 10;

/// The document `id` with `length` short elements after a long one.
fn rewrite(id: u8, length: usize) -> Write {
    let mut items = vec![json!("x".repeat(ARRAY_BYTES))];
    items.extend((0..length).map(|n| json!(n)));

    let json = Bytes::from(json!({ "items": items }).to_string());
    let document = Document::parse(&json, 1 << 20, ValueModel::Bson).unwrap();
    write("db", "c", Action::Rewrite(document.with_client_id(&format!("d{id}")).unwrap()))
}

fn replica(level: u64) -> Replica {
    let mut replica = Replica::at_level(level);
    replica.run(Op::CreateDatabase { name: database("db"), engine: None, model: ValueModel::Bson }).unwrap();
    replica
}

fn push(replica: &mut Replica, lengths: std::ops::Range<usize>) {
    for length in lengths {
        replica.now_ms += 1_000;
        replica.run(Op::Write(rewrite(0, length))).unwrap();
    }
}

fn changes(state: &State, bytes: usize) -> Vec<Changed> {
    let limit = ChangesLimit { records: 1_000, bytes };
    match state.changes(Position::after(2), u64::MAX, |db, _| db == "db", limit).unwrap() {
        Changes::Run { changes, .. } => changes,
        compacted => panic!("{compacted:?}"),
    }
}

fn full_records(state: &State) -> usize {
    dump(state.store()).iter().filter(|(key, value)| key[0] == keys::CHANGES && value.len() > ARRAY_BYTES).count()
}

#[test]
fn appends_to_an_array_store_it_once_per_chain() {
    let [full, short] = [feature::CHANGE_DELTAS - 1, feature::CHANGE_DELTAS].map(|level| {
        let mut replica = replica(level);
        push(&mut replica, 0..41);
        // After a restart, times are read from the change log.
        Replica::on(replica.state.store().clone()).state
    });

    assert_eq!(full_records(&full), 40);
    assert_eq!(full_records(&short), 2);
    assert_eq!(short.second_of(10).unwrap(), full.second_of(10).unwrap());
    for bytes in [10 * ARRAY_BYTES, usize::MAX] {
        assert!(changes(&short, bytes) == changes(&full, bytes));
    }
}

#[test]
fn a_snapshot_does_not_depend_on_later_changes() {
    let mut replica = replica(feature::CHANGE_DELTAS);
    push(&mut replica, 0..5);
    let pin = replica.state.pin();
    let expected = changes(&replica.state, usize::MAX);
    push(&mut replica, 5..8);

    let mut batch = Batch::default();
    replica.state.export(&pin).map(Result::unwrap).for_each(|(key, value)| batch.put(key, value));
    let store = Arc::new(Store::in_memory());
    store.apply(batch).unwrap();

    let copy = Replica::on(store).state;
    assert_eq!(full_records(&copy), 1);
    assert!(changes(&copy, usize::MAX) == expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    /// In a debug build, this also checks each cached digest.
    #[test]
    fn events_do_not_depend_on_batches_failures_or_checkpoints(
        steps in prop::collection::vec((prop::collection::vec((0..2_u8, 0..9_usize), 1..4), 0..6_u8), 1..12),
    ) {
        let [full, short] = [feature::CHANGE_DELTAS - 1, feature::CHANGE_DELTAS].map(|level| {
            let mut replica = replica(level);
            for (writes, event) in &steps {
                let mut writes: Vec<_> = writes.iter().map(|(id, length)| rewrite(*id, *length)).collect();
                match event {
                    0 => writes.push(write_if(Condition::Absent, writes[0].clone())),
                    1 => replica.state.store().durable_point().unwrap(),
                    _ => {}
                }
                assert_eq!(replica.run(Op::Batch(writes)).is_err(), *event == 0);
            }
            changes(&replica.state, usize::MAX)
        });
        prop_assert!(short == full);
    }
}
