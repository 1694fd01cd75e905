//! Documents by their positions in id order.

use std::cell::Cell;
use std::ops::Bound::Unbounded;

use proptest::prelude::*;

use super::*;
use crate::storage::Order;

/// Writes the 400 even ids from 100 on.
fn fill(replica: &mut Replica, col: &str) {
    replica
        .run(Op::Batch((50..450).map(|n| write("db", col, save(&format!("{:03}", 2 * n), "{}"))).collect()))
        .unwrap();
}

/// Compares every `stride`th position with a scan, and returns the number of steps.
fn check(state: &State, col: &str, pin: &Pin, stride: usize) -> usize {
    let (view, steps) = (state.collection_at(&database("db"), col, pin), Cell::new(0));
    let scanned = view.documents(Unbounded, Unbounded, Order::Ascending).map(|doc| doc.unwrap().id.to_string());
    let (positions, ids): (Vec<u64>, Vec<String>) = (0..).zip(scanned).step_by(stride).unzip();
    let step = || {
        steps.set(steps.get() + 1);
        Ok(())
    };
    assert_eq!(view.ids_at(&positions, &step).unwrap(), Some(ids));
    steps.get()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn positions_agree_with_a_scan_at_every_pin(
        rounds in prop::collection::vec((0..1_000_usize, 1..24_usize, any::<bool>(), 1..12_usize), 16),
    ) {
        let (mut replica, mut pins) = (Replica::at_level(feature::LEVEL), Vec::new());
        fill(&mut replica, "c");
        for (first, length, is_delete, stride) in rounds {
            let action = |id: String| if is_delete { delete(&id) } else { save(&id, "{}") };
            let writes = (first..first + length).map(|n| write("db", "c", action(format!("{n:03}"))));
            replica.run(Op::Batch(writes.collect())).unwrap();
            pins.push(replica.state.pin());
            check(&replica.state, "c", &pins[pins.len() - 1], stride);
            check(&replica.state, "c", &pins[first % pins.len()], stride);
        }
    }
}

#[test]
fn a_collection_is_scanned_only_without_a_usable_directory() {
    let mut replica = Replica::at_level(feature::LEVEL);
    let scans = |replica: &Replica, col: &str| check(&replica.state, col, &replica.state.pin(), 99) > 100;
    fill(&mut replica, "c");
    let old = replica.state.pin();
    let view = replica.state.collection_at(&database("db"), "c", &old);
    assert!(view.ids_at(&[0], &|| Err(Error::timeout("canceled"))).is_err());
    assert!(scans(&replica, "c"));
    assert!(!scans(&replica, "c"));

    // The count stays the same, and the positions change.
    let shift =
        |col, added, removed| Op::Batch(vec![write("db", col, save(added, "{}")), write("db", col, delete(removed))]);
    replica.run(shift("c", "001", "898")).unwrap();
    replica.run(Op::RenameCollection { db: database("db"), from: collection("c"), to: collection("d") }).unwrap();
    assert!(!scans(&replica, "d"));
    assert!(check(&replica.state, "c", &old, 99) < 100);

    replica.run(shift("d", "002", "896")).unwrap();
    replica.run(Op::SetSettings(Settings { max_change_revisions: 5, ..Settings::default() }.to_map())).unwrap();
    for _ in 0..10 {
        replica.save("db", "other", "x", "{}");
    }
    assert!(scans(&replica, "d"));

    replica.run(Op::DeleteCollection { db: database("db"), name: collection("d") }).unwrap();
    fill(&mut replica, "d");
    assert!(scans(&replica, "d"));
}
