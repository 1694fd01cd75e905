//! The schedule of TTL indexes saves reads, and never changes which documents expire.

use proptest::prelude::*;

use super::*;
use crate::document::IndexDefinition;
use crate::state::stage::expiry_key;

fn with_ttl_indexes(count: usize) -> Replica {
    let mut replica = Replica::at_level(feature::LEVEL);
    for n in 0..count {
        let definition = Box::new(IndexDefinition::parse(br#"{"field":"t","expireAfterSeconds":0}"#).unwrap());
        replica.run(Op::CreateIndex { db: database("db"), col: collection(&format!("c{n}")), definition }).unwrap();
    }
    replica
}

fn save_until(replica: &mut Replica, col: usize, id: &str, due_ms: u64) {
    replica.save("db", &format!("c{col}"), id, &format!(r#"{{"t":{due_ms}}}"#));
}

fn to_read(replica: &Replica) -> Vec<CollectionId> {
    let due = replica.state.expiry_schedule().due(&replica.state.view().core, replica.now_ms, 0);
    due.into_iter().map(|index| index.id).collect()
}

#[test]
fn leaders_and_followers_read_only_the_indexes_that_are_due() {
    for is_leader in [true, false] {
        let mut replica = with_ttl_indexes(50);
        let start = replica.now_ms;
        for col in 0..40 {
            save_until(&mut replica, col, "a", start + 1_000 * (col as u64 + 1));
        }

        match is_leader {
            true => assert!(!replica.state.has_overdue(start).unwrap()),
            false => assert_eq!(replica.run(Op::Expire).unwrap(), CommandResult::Done { changed: false }),
        }
        assert_eq!(to_read(&replica).len(), 0);

        replica.now_ms += 2_000;
        assert_eq!(to_read(&replica).len(), 2);
        replica.run(Op::Expire).unwrap();
        assert_eq!(to_read(&replica).len(), 0);
    }
}

#[test]
fn a_probe_does_not_skip_a_concurrent_write() {
    let mut replica = with_ttl_indexes(1);
    let now_ms = replica.now_ms;
    let index = to_read(&replica)[0];

    let probe = replica.state.expiry_schedule().begin_probe(index);
    save_until(&mut replica, 0, "a", now_ms);
    replica.state.expiry_schedule().end_probe(probe, expiry_key(index, u64::MAX));
    assert!(replica.state.has_overdue(now_ms).unwrap());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn exactly_the_overdue_documents_expire(
        steps in prop::collection::vec((0..5_u8, 0..3_usize, 0..3_u8, 0..200_u64), 60),
    ) {
        let mut replica = with_ttl_indexes(3);
        let mut model = std::collections::BTreeMap::new();
        let _pin = replica.state.pin();

        for (action, col, id, ms) in steps {
            let now_ms = replica.now_ms;
            match action {
                0 | 1 => {
                    save_until(&mut replica, col, &id.to_string(), now_ms + ms - 50);
                    model.insert((col, id), now_ms + ms - 50);
                }
                2 => replica.now_ms += ms / 2,
                3 => assert_eq!(replica.state.has_overdue(now_ms).unwrap(), model.values().any(|due| *due <= now_ms)),
                _ => {
                    replica.run(Op::Expire).unwrap();
                    model.retain(|_, due| *due > now_ms);
                }
            }

            let stored: u64 = (0..3).map(|n| replica.state.count(&database("db"), &collection(&format!("c{n}")))).sum();
            assert_eq!(stored, model.len() as u64);
        }
    }
}
