use std::sync::{Arc, Barrier};
use std::time::{Duration, Instant};

use jettra_client::wire::ErrorCode;
use proptest::prelude::*;

use super::*;
use crate::error::Error;

/// A pool whose operators spill beyond 16 KiB.
pub fn small_pool() -> Arc<Pool> {
    Pool::new(256 << 10, Some(SpillFile::new(std::env::temp_dir(), || 0)))
}

pub fn assert_unused(pool: &Pool) {
    assert_eq!((pool.used_bytes(), pool.spill().map_or(0, |file| file.used_bytes())), ((0, 0), 0));
}

fn reservation(pool: &Arc<Pool>) -> Reservation {
    let deadline = Instant::now() + Duration::from_secs(120);
    let check = move || if Instant::now() < deadline { Ok(()) } else { Err(Error::timeout("deadlock")) };
    Budget::new(pool, check).reservation(Consumer::Named("the test"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn spilled_sorts_and_tables_equal_a_stable_sort(
        input in prop::collection::vec((0..40u64, prop_oneof![200 => 0..400usize, 1 => 60_000..300_000usize]), 0..600),
        limit in prop::option::of(0..300usize),
    ) {
        let pool = small_pool();
        let record = |(n, (key, size)): (usize, (u64, usize))| (key.to_be_bytes(), format!("{n}{}", " ".repeat(size)).into_bytes());
        let mut expected: Vec<_> = input.into_iter().enumerate().map(record).collect();
        let [sorter, all] = [limit, None].map(|limit| {
            let mut sorter = Sorter::new(reservation(&pool), limit);
            expected.iter().for_each(|(key, payload)| sorter.push(key, payload).unwrap());
            sorter
        });
        expected.sort_by_key(|(key, _)| *key);

        let sorted = sorter.finish().unwrap().map(|record| record.unwrap().into_payload());
        prop_assert!(sorted.eq(expected.iter().take(limit.unwrap_or(usize::MAX)).map(|(_, payload)| payload)));
        let table = Table::new(all).unwrap();
        for key in (0..=40u64).map(u64::to_be_bytes) {
            let payloads = expected.iter().filter(|(other, _)| *other == key).map(|(_, payload)| payload);
            prop_assert!(table.get(key).map(Result::unwrap).eq(payloads));
        }
        drop(table);
        assert_unused(&pool);
    }
}

#[test]
fn queries_that_together_require_more_than_the_pool_all_finish() {
    let (pool, started) = (Pool::new(8 << 20, None), Barrier::new(8));
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let mut memory = reservation(&pool);
                memory.grow(200 << 10).unwrap();
                started.wait();
                for _ in 0..30 {
                    memory.grow(100 << 10).unwrap();
                    assert!(pool.used_bytes().0 <= 6 << 20);
                }
            });
        }
    });
    assert_unused(&pool);
}

#[test]
fn a_wait_for_memory_ends_with_the_query() {
    let pool = Pool::new(8 << 20, None);
    let mut first = reservation(&pool);
    first.grow(4 << 20).unwrap();
    assert_eq!(first.grow(1).unwrap_err().code(), ErrorCode::TooLarge);
    let late = Budget::new(&pool, || Err(Error::timeout("late")));
    assert_eq!(late.take(3 << 20, "the test").unwrap_err().code(), ErrorCode::Timeout);
    first.clear();
    late.take(3 << 20, "the test").unwrap();
}

#[test]
fn a_suspended_query_holds_no_working_memory() {
    let pool = Pool::new(8 << 20, None);
    let mut memory = reservation(&pool);
    memory.grow(3 << 20).unwrap();
    assert!(!memory.budget().try_suspend(0, false));
    memory.shrink(2 << 20);
    assert!(memory.budget().try_suspend(5, false));
    assert_eq!(pool.used_bytes(), (0, (1 << 20) + 5));
    drop(memory);
    assert_unused(&pool);
}

#[test]
fn spilled_data_has_no_name_and_respects_the_disk_reserve() {
    let directory = tempfile::tempdir().unwrap();
    for (reserve, expected) in [(0, Ok(())), (u64::MAX, Err(ErrorCode::StorageFull))] {
        let pool = Pool::new(256 << 10, Some(SpillFile::new(directory.path().to_owned(), move || reserve)));
        let mut sorter = Sorter::new(reservation(&pool), None);
        assert_eq!(sorter.push(b"key", &vec![0; 1 << 20]).map_err(|error| error.code()), expected);
        assert_eq!(pool.spill().unwrap().used_bytes() > 0, expected.is_ok());
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
        drop(sorter);
        assert_unused(&pool);
    }
}
