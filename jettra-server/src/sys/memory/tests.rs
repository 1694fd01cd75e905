use std::pin::pin;

use futures_util::future::poll_immediate;
use proptest::prelude::*;

use super::*;

const MIB: usize = 1 << 20;
const LONG: Duration = Duration::from_secs(600);

#[tokio::test]
async fn a_waiter_for_much_blocks_no_request_for_little() {
    let memory = Memory::of(128 * MIB);
    let first = memory.try_acquire(Class::Request, 15 * MIB).unwrap();
    let _second = memory.try_acquire(Class::Request, 15 * MIB).unwrap();
    let mut third = pin!(memory.acquire(Class::Request, 15 * MIB, LONG));
    assert!(poll_immediate(&mut third).await.is_none());
    assert!(memory.is_short());

    for bytes in [100, 20 << 10, 200 << 10] {
        assert!(memory.try_acquire(Class::Request, bytes).is_some(), "{bytes}");
    }
    drop(first);
    assert_eq!(third.await.unwrap().bytes(), 60 * MIB);
    assert!(!memory.is_short());
}

#[tokio::test]
async fn passing_requests_do_not_starve_a_large_one() {
    let memory = Memory::of(128 * MIB);
    let medium = || memory.try_acquire(Class::Request, 256 << 10);
    let mut held: std::collections::VecDeque<_> = std::iter::from_fn(medium).collect();
    let mut large = pin!(memory.acquire(Class::Request, 16 * MIB, LONG));

    for _ in 0..128 {
        if poll_immediate(&mut large).await.is_some() {
            return;
        }
        held.pop_front();
        held.extend(std::iter::from_fn(medium));
    }
    panic!("the large request still waits");
}

#[test]
fn idle_holders_leave_one_request_at_a_time() {
    let memory = Memory::of(64 * MIB);
    let _idle = [memory.force(Class::Transactions, 40 * MIB), memory.force(Class::Measured, 40 * MIB)];

    let first = memory.try_acquire(Class::Request, 4 * MIB);
    assert!(first.is_some());
    assert!(memory.try_acquire(Class::Request, 4 * MIB).is_none());
}

#[tokio::test]
async fn started_work_proceeds_while_memory_is_exhausted() {
    let memory = Memory::of(64 * MIB);
    let _all = memory.force(Class::Queries, 100 * MIB);
    assert!(memory.try_acquire(Class::Request, MIB).is_none());
    assert!(memory.try_acquire(Class::Request, 100).is_some());
    assert!(memory.try_acquire(Class::Control, 100).is_some());

    let work = memory.try_acquire(Class::Work, 1 << 40).unwrap();
    assert!(memory.try_acquire(Class::Response, 16 * MIB).is_some());
    assert!(memory.acquire(Class::Work, 2 * MIB, Duration::ZERO).await.is_err());
    drop(work);
    assert!(memory.try_acquire(Class::Work, 2 * MIB).is_some());
}

#[tokio::test]
async fn a_canceled_wait_returns_its_grant() {
    let memory = Memory::of(64 * MIB);
    let all = memory.force(Class::Queries, 64 * MIB);
    let mut waiting = Box::pin(memory.acquire(Class::Request, MIB, LONG));
    assert!(poll_immediate(&mut waiting).await.is_none());

    drop(all);
    assert_eq!(memory.held_by(Class::Request), 4 * MIB);
    drop(waiting);
    assert_eq!(memory.free_bytes(), 64 * MIB as isize);
}

#[test]
fn a_process_near_its_total_runs_one_large_request_at_a_time() {
    let mut ledger = Ledger::<()>::new(Memory::of(1 << 30).limits());
    let is_full = |_| false;
    assert!(ledger.try_grant(Class::Request, 2 * MIB, &is_full).is_some());
    assert!(ledger.try_grant(Class::Request, 2 * MIB, &is_full).is_none());
    assert!(ledger.try_grant(Class::Request, 100 << 10, &is_full).is_some());
}

proptest! {
    #[test]
    fn every_waiter_is_served_and_new_requests_stay_within_the_limit(
        wanted in prop::collection::vec((0..12_usize, 0..26_u32, any::<usize>()), 1..200),
    ) {
        let mut ledger = Ledger::new(Memory::of(128 * MIB).limits());
        let mut grants = Vec::new();
        for (class, magnitude, victim) in wanted {
            let class = Class::ALL[class];
            let before = ledger.held();
            match ledger.try_grant(class, 1 << magnitude, &|_| true) {
                Some(grant) => grants.push(grant),
                None => drop(ledger.push(class, 1 << magnitude, ())),
            }
            prop_assert!(class.is_started() || ledger.held() <= before.max(128 * MIB));

            if victim % 3 == 0 && !grants.is_empty() {
                ledger.release(grants.swap_remove(victim % grants.len()));
            }
            grants.extend(std::iter::from_fn(|| ledger.pop(&|_| true)).map(|((), grant)| grant));
        }

        while let Some(grant) = grants.pop() {
            ledger.release(grant);
            grants.extend(std::iter::from_fn(|| ledger.pop(&|_| true)).map(|((), grant)| grant));
        }
        prop_assert!(!ledger.has_waiters());
        prop_assert!(Class::ALL.iter().all(|class| ledger.held_by(*class) == 0));
    }
}
