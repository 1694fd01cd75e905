//! The cached digests of large documents.

use proptest::prelude::*;

use super::*;

fn save_large(id: u8, kib: usize) -> Write {
    write("db", "c", save(&format!("d{id}"), &format!(r#"{{"text":"{}"}}"#, "x".repeat(kib << 10))))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn a_replica_that_keeps_restarting_has_the_same_digest(
        steps in prop::collection::vec((prop::collection::vec((0..2_u8, 31..36_usize), 1..4), any::<bool>()), 1..12),
    ) {
        let mut running = Replica::at_level(feature::LEVEL);
        let mut restarted = Replica::at_level(feature::LEVEL);
        for (writes, fails) in steps {
            let mut writes: Vec<_> = writes.into_iter().map(|(id, kib)| save_large(id, kib)).collect();
            if fails {
                writes.push(write_if(Condition::Absent, writes[0].clone()));
            }

            restarted = Replica::on(restarted.state.store().clone());
            for replica in [&mut running, &mut restarted] {
                prop_assert_eq!(replica.run(Op::Batch(writes.clone())).is_err(), fails);
            }
            prop_assert_eq!(running.state.view().stats.total(), restarted.state.view().stats.total());
        }
    }
}
