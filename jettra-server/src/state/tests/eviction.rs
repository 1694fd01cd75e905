//! The limits on stored results and sessions, shared by several users.

use std::ops::Range;

use jettra_client::wire::ErrorCode;

use super::*;
use crate::error::Cause;

const MIB: u64 = 1 << 20;

fn replica_with(settings: &Settings) -> Replica {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(Op::SetSettings(settings.to_map())).unwrap();
    replica
}

fn keyed(user: &str, key: impl ToString, op: Op) -> Command {
    Command { request: Some(RequestKey::Key { principal: user.into(), key: key.to_string(), hash: "h".into() }), op }
}

fn small(user: &str, key: u64) -> Command {
    keyed(user, key, Op::Write(write("db", "c", save("x", "{}"))))
}

/// A request whose result has about `kib` KiB.
fn large(user: &str, key: u64, kib: usize) -> Command {
    let writes = (0..4 * kib).map(|n| write("db", "c", delete(&format!("{n:0220}"))));
    keyed(user, format!("large {key}"), Op::Batch(writes.collect()))
}

fn in_session(user: &str, session: u64, sequence: u64) -> Command {
    let session = session.to_string();
    let request = RequestKey::Session { principal: user.into(), session, sequence, acked: 0, hash: String::new() };
    Command { request: Some(request), op: Op::Write(write("db", "c", save("x", "{}"))) }
}

impl Replica {
    fn stored(&self, command: &Command) -> Option<Outcome> {
        self.state.outcome_of(command.request.as_ref().unwrap(), self.now_ms).unwrap()
    }

    fn apply_each(&mut self, numbers: Range<u64>, command: impl Fn(u64) -> Command) {
        for n in numbers {
            self.now_ms += 1;
            self.apply(&command(n));
        }
    }

    fn retained(&self, numbers: Range<u64>, command: impl Fn(u64) -> Command) -> Vec<u64> {
        numbers.filter(|n| self.stored(&command(*n)).is_some()).collect()
    }

    fn result_bytes(&self) -> u64 {
        self.state.view().stats.get(system::REQUESTS).bytes
    }
}

#[test]
fn the_count_limit_evicts_the_oldest_keys_of_the_user_with_the_most() {
    let mut replica = replica_with(&Settings { max_requests: 100, ..Settings::default() });
    replica.apply_each(0..40, |n| small("ann", n));
    // A name can look like the start of another user's record.
    replica.apply_each(0..5, |n| small("ann:1", n));
    replica.apply_each(0..500, |n| small("eve", n));

    assert_eq!(replica.retained(0..40, |n| small("ann", n)).len(), 40);
    assert_eq!(replica.retained(0..5, |n| small("ann:1", n)).len(), 5);
    assert_eq!(replica.retained(0..500, |n| small("eve", n)), Vec::from_iter(445..500));

    // A second busy user gets an equal share. In a tie, the older key goes.
    replica.apply_each(40..200, |n| small("ann", n));
    assert_eq!(replica.retained(0..200, |n| small("ann", n)), Vec::from_iter(152..200));
    assert_eq!(replica.retained(0..500, |n| small("eve", n)), Vec::from_iter(453..500));
}

#[test]
fn the_sessions_of_one_user_evict_none_of_another() {
    let mut replica = replica_with(&Settings { max_sessions: 20, ..Settings::default() });
    replica.apply_each(0..9, |n| in_session("ann", n, 1));
    for n in 0..200 {
        replica.apply(&in_session("eve", n, 1));
        // Sessions in use get a second chance, which must not turn the eviction to another user.
        replica.apply(&in_session("eve", n, 2));
    }

    assert_eq!(replica.retained(0..9, |n| in_session("ann", n, 1)).len(), 9);
    assert_eq!(replica.count(system::SESSIONS), 20);
}

#[test]
fn the_byte_limit_drops_large_results_and_keeps_every_key() {
    let mut replica = replica_with(&Settings { max_request_bytes: MIB, ..Settings::default() });
    let first = replica.apply(&small("ann", 0));
    let own_large = replica.apply(&large("ann", 0, 20));
    let dropped = replica.apply(&large("eve", 0, 100));
    replica.apply_each(1..30, |n| large("eve", n, 100));
    assert!(replica.result_bytes() <= MIB);

    assert_eq!(replica.apply(&small("ann", 0)), Outcome { replayed: true, ..first });
    assert_eq!(replica.apply(&large("ann", 0, 20)), Outcome { replayed: true, ..own_large });
    assert_eq!(replica.retained(0..30, |n| large("eve", n, 0)).len(), 30);
    assert!(replica.apply(&large("eve", 29, 100)).result.is_ok());

    let retry = replica.apply(&large("eve", 0, 100));
    assert_eq!((retry.rev, retry.replayed), (dropped.rev, true));
    let error = retry.result.unwrap_err();
    assert_eq!((error.code(), error.detail("applied")), (ErrorCode::Compacted, Some(&true.into())));
}

#[test]
fn a_failure_that_loses_its_content_does_not_claim_to_be_applied() {
    let reason = "r".repeat(5_000);
    let mut outcome = Outcome::of(7, Err(Error::conflict(reason.clone()).with("value", reason)));
    assert!(outcome.drop_content());
    assert!(!outcome.drop_content());

    assert!(serde_json::to_string(&outcome).unwrap().len() < 300);
    let error = outcome.result.unwrap_err();
    assert_eq!((error.code(), error.detail("applied")), (ErrorCode::Conflict, None));
    assert!(error.has_cause(Cause::Erased));
}

#[test]
fn keys_that_fill_the_byte_limit_leave_room_for_recent_large_results() {
    let mut replica = replica_with(&Settings { max_request_bytes: 64 << 10, ..Settings::default() });
    replica.apply_each(0..50, |n| small("ann", n));
    replica.apply_each(0..1_000, |n| small("eve", n));
    let first = replica.apply(&large("ann", 0, 4));
    replica.apply_each(1_000..2_000, |n| small("eve", n));

    assert!(replica.result_bytes() <= 64 << 10);
    assert_eq!(replica.retained(0..50, |n| small("ann", n)).len(), 50);
    assert_eq!(replica.apply(&large("ann", 0, 4)), Outcome { replayed: true, ..first });
}

#[test]
fn huge_results_do_not_outrun_the_limit() {
    let mut replica = replica_with(&Settings { max_request_bytes: MIB, ..Settings::default() });
    replica.apply_each(0..900, |n| large("eve", n, 1));
    for n in 1_000..1_004 {
        replica.apply(&large("eve", n, 700));
        assert!(replica.result_bytes() <= MIB + MIB / 8, "{n}: {}", replica.result_bytes());
    }
}

#[test]
fn the_records_and_queues_of_idle_users_expire() {
    let mut replica = replica_with(&Settings { max_requests: 30, ..Settings::default() });
    replica.apply_each(0..10, |n| large(&format!("user{n}"), 0, 2));
    replica.apply_each(0..100, |n| large("eve", n, 2));
    assert_eq!(replica.count(system::USER_QUEUE_ENTRIES), 2 * 30);

    replica.now_ms += Settings::default().request_ms;
    replica.apply_each(0..4, |n| small("ann", n));
    let counts = [system::REQUESTS, system::USER_QUEUE_ENTRIES, system::USER_QUEUES].map(|id| replica.count(id));
    assert_eq!(counts, [4, 4, 1]);
}

#[test]
fn records_from_before_the_raise_are_protected_too() {
    let mut replica = Replica::at_level(feature::FAIR_EVICTION - 1);
    let settings = Settings { max_requests: 300, max_request_bytes: MIB, max_sessions: 100, ..Settings::default() };
    replica.run(Op::SetSettings(settings.to_map())).unwrap();
    replica.apply_each(0..20, |n| small("ann", n));
    replica.apply_each(0..20, |n| in_session("ann", n, 1));
    replica.apply_each(0..8, |n| large("ann", n, 100));
    replica.apply_each(0..272, |n| small("eve", n));
    replica.apply_each(0..80, |n| in_session("eve", n, 1));
    assert_eq!(replica.count(system::USER_QUEUES), 0);

    replica.run(Op::RaiseFeatureLevel { level: feature::FAIR_EVICTION }).unwrap();
    replica.apply_each(0..8, |n| large("eve", n, 100));
    replica.apply_each(272..400, |n| small("eve", n));
    replica.apply_each(80..200, |n| in_session("eve", n, 1));

    assert_eq!(replica.retained(0..20, |n| small("ann", n)).len(), 20);
    assert_eq!(replica.retained(0..8, |n| large("ann", n, 0)).len(), 8);
    assert_eq!(replica.retained(0..20, |n| in_session("ann", n, 1)).len(), 20);
    assert_eq!(replica.retained(0..400, |n| small("eve", n)), Vec::from_iter(136..400));
    assert!(replica.result_bytes() <= MIB);
    assert_eq!([system::REQUEST_ORDER, system::SESSION_ORDER].map(|id| replica.count(id)), [0, 0]);
}

#[test]
fn only_the_user_who_has_lost_a_record_is_in_doubt() {
    let mut replica = replica_with(&Settings { max_requests: 10, ..Settings::default() });
    let start_ms = replica.now_ms + 1;
    replica.apply_each(0..50, |n| small("eve", n));

    let may_have_lost = |user, since_ms| replica.state.may_have_evicted_requests(user, since_ms, true).unwrap();
    assert!(!may_have_lost("ann", start_ms));
    assert!(may_have_lost("eve", start_ms + 39));
    assert!(!may_have_lost("eve", start_ms + 40));
}

#[test]
fn restarts_and_deferred_entries_do_not_change_what_is_evicted() {
    let settings = Settings {
        max_requests: 25,
        max_request_bytes: 12 << 10,
        max_sessions: 6,
        request_ms: 600_000,
        session_ms: 600_000,
        ..Settings::default()
    };
    let mut replicas = [(); 3].map(|()| replica_with(&settings));
    let mut deferrals = 0;

    for n in 0..400_u64 {
        let user = ["eve", "ann", "eve", "bob", "eve"][n as usize % 5];
        let command = match n % 7 {
            0 | 3 => large(user, n % 90, 2),
            1 => in_session(user, n % 11, n),
            _ => small(user, n % 90),
        };
        let [running, restarted, deferring] = &mut replicas;
        let now_ms = running.now_ms + if n % 100 == 99 { 500_000 } else { 5_000 };
        *restarted = Replica::on(restarted.state.store().clone());

        // An entry that exceeds its allowance is discarded, after it may have changed the queues.
        let bytes = command.encode(now_ms);
        let entry = LogEntry { index: deferring.index + 1, position: b"position", payload: Payload::Command(&bytes) };
        let is_deferred = deferring.state.apply_within(&[entry], 1).unwrap().is_empty();
        deferrals += u32::from(is_deferred);
        deferring.now_ms = now_ms;
        if is_deferred {
            deferring.apply(&command);
        } else {
            deferring.index += 1;
        }

        for replica in [running, restarted] {
            replica.now_ms = now_ms;
            replica.apply(&command);
        }
        let totals = replicas.each_ref().map(|replica| replica.state.view().stats.total());
        assert_eq!(totals, [totals[0]; 3], "{n}");
    }
    assert!(deferrals > 200, "{deferrals}");
    replicas[0].state.verify().unwrap();
}
