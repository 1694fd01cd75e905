//! The setting `changeStreamMs`, and the oldest position from which a change stream is complete.

use jettra_client::wire::Position;
use proptest::prelude::*;
use serde_json::json;

use super::erasure::erase_with;
use super::history::{HOUR_MS, drop_collection, padded, purge, retention, settings};
use super::*;

const IDS: [&str; 2] = ["a", "b"];

impl Replica {
    /// The revision of the resume point of `db`, and whether it is exact.
    pub(super) fn resume_point(&self, gives_up: bool) -> (u64, bool) {
        let mut search = ResumeSearch::new(&self.state);
        if gives_up {
            search.give_up();
        }
        loop {
            if let Some(found) = search.step(&self.state, |db, _| db == "db").unwrap() {
                return (found.rev, found.is_exact);
            }
        }
    }

    /// Whether a stream of `db` from `rev` on gets all its changes and documents.
    pub(super) fn streams_from(&self, rev: u64) -> bool {
        let limit = ChangesLimit { records: usize::MAX, bytes: usize::MAX };
        match self.state.changes(Position::after(rev), self.index, |db, _| db == "db", limit).unwrap() {
            Changes::Run { changes, .. } => {
                changes.iter().all(|changed| changed.doc.is_some() || !matches!(changed.change, Change::Saved { .. }))
            }
            Changes::Compacted { .. } => false,
        }
    }

    /// Writes one document `count` times, and returns the revision before that.
    fn rewrite(&mut self, count: usize) -> u64 {
        let before = self.index;
        for n in 0..count {
            self.save("db", "c", "a", &padded(n));
        }
        before
    }
}

#[test]
fn a_busy_document_moves_the_resume_point_once_the_window_has_passed() {
    let mut replica = Replica::at_level(feature::LEVEL);
    let before = replica.rewrite(1_500);
    assert_eq!(replica.resume_point(false), (0, true));

    // The result is the same before and after the sweep.
    replica.pass_time(2 * HOUR_MS);
    let expected = before + 1_500 - 101;
    assert_eq!(replica.resume_point(false), (expected, true));
    replica.sweep();
    assert_eq!(replica.resume_point(false), (expected, true));
    assert!(replica.streams_from(expected) && !replica.streams_from(expected - 1));
}

#[test]
fn a_search_that_ends_early_reports_the_start_of_the_window() {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.rewrite(150);
    replica.pass_time(2 * HOUR_MS);
    let before = replica.rewrite(150);
    replica.sweep();

    let (rev, is_exact) = replica.resume_point(true);
    assert!(!is_exact && rev <= before && replica.streams_from(rev), "{rev}");
}

#[test]
fn change_stream_ms_outlasts_every_other_setting_and_then_ends() {
    let lowered = [
        json!({}),
        json!({"recoveryWindowMs": 0}),
        json!({"maxVersions": 0}),
        json!({"maxVersions": 2}),
        json!({"maxVersionBytes": 100}),
        json!({"tombstoneMs": 0}),
        json!({"maxChangeRevisions": 100}),
    ];
    for changes in lowered {
        let mut replica = Replica::at_level(feature::OLDEST_SERVED);
        replica.run(settings(changes.clone())).unwrap();
        replica.run(settings(json!({"changeStreamMs": 24 * HOUR_MS}))).unwrap();
        let before = replica.rewrite(171);
        replica.run(Op::Write(write("db", "c", delete("a")))).unwrap();

        for is_dropped in [false, true] {
            if is_dropped {
                replica.run(drop_collection()).unwrap();
            }
            replica.pass_time(11 * HOUR_MS);
            replica.run(Op::History(HistoryOp::Advance)).unwrap();
            replica.sweep();
            assert!(replica.streams_from(before) && replica.resume_point(false).0 <= before, "{changes}");
        }

        replica.pass_time(25 * HOUR_MS);
        replica.sweep();
        assert!(!replica.streams_from(before), "{changes}");
    }
}

#[test]
fn change_stream_ms_returns_no_expired_version() {
    let mut replica = Replica::at_level(feature::OLDEST_SERVED);
    replica.run(settings(json!({"maxVersions": 2}))).unwrap();
    replica.rewrite(10);
    let retained = replica.versions("a");

    for change in [json!({"changeStreamMs": HOUR_MS}), json!({"maxVersions": 200})] {
        replica.run(settings(change)).unwrap();
        assert_eq!(replica.versions("a"), retained);
    }
}

#[test]
fn a_purge_moves_the_resume_point_past_an_erased_change() {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.rewrite(1);
    let written = replica.index;
    erase_with(&mut replica, &["a"], |replica, op| drop(replica.run(op).unwrap())).unwrap();
    replica.run(purge()).unwrap();

    // The stream fails from now on, although this node has not yet redacted the record.
    replica.pass_time(HOUR_MS);
    assert!(!replica.streams_from(written - 1));

    let (rev, is_exact) = replica.resume_point(false);
    assert!(is_exact && replica.streams_from(rev), "{rev}");
}

#[derive(Debug, Clone)]
enum Step {
    Run(Box<Op>),
    Erase(&'static str),
    Wait(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let action = (prop::sample::select(&IDS[..]), 0usize..15)
        .prop_map(|(id, n)| if n < 3 { delete(id) } else { save(id, &padded(n)) });
    let limit = prop_oneof![
        1 => (prop::option::of(0u32..4), prop::option::of(0u64..30)).prop_map(|(count, age)| retention(count, age)),
        1 => Just(retention(None, None)),
        6 => prop::sample::select(vec![
            purge(),
            drop_collection(),
            settings(json!({"maxVersions": 0})),
            settings(json!({"maxVersions": 2})),
            settings(json!({"maxVersions": 100})),
            settings(json!({"tombstoneMs": 5})),
            settings(json!({"changeStreamMs": 2 * HOUR_MS})),
            settings(json!({"changeStreamMs": 10})),
            settings(json!({"changeStreamMs": 0})),
        ]),
    ];
    prop_oneof![
        12 => action.prop_map(|action| Step::Run(Box::new(Op::Write(write("db", "c", action))))),
        4 => limit.prop_map(|op| Step::Run(Box::new(op))),
        1 => prop::sample::select(&IDS[..]).prop_map(Step::Erase),
        1 => prop::sample::select(vec![20, HOUR_MS, 200 * HOUR_MS]).prop_map(Step::Wait),
    ]
}

/// Applies the commands of an erasure that `leader` plans.
fn erase_on_both(leader: &mut Replica, follower: &mut Replica, id: &str) {
    let mut plan = ErasurePlan::new(database("db"), collection("c"), [id.to_owned()].into());
    loop {
        let (op, is_last) = match plan.next(&leader.state).unwrap() {
            ErasureAction::Propose(op) => (*op, false),
            ErasureAction::Finish(op) => (*op, true),
            ErasureAction::Continue | ErasureAction::Pause => continue,
            ErasureAction::UnknownCollection | ErasureAction::StillInUse => return,
        };

        assert_eq!(leader.run(op.clone()), follower.run(op));
        if is_last {
            return;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::testing::cases(64, 256), ..ProptestConfig::default() })]

    #[test]
    fn a_stream_is_complete_from_the_resume_point_whatever_was_swept(steps in prop::collection::vec(step(), 1..60)) {
        let [mut swept, mut unswept] = [(); 2].map(|()| Replica::at_level(feature::LEVEL));
        for step in steps {
            let op = match step {
                Step::Run(op) => *op,
                Step::Erase(id) => {
                    erase_on_both(&mut swept, &mut unswept, id);
                    Op::History(HistoryOp::Advance)
                }
                Step::Wait(ms) => {
                    swept.now_ms += ms;
                    Op::History(HistoryOp::Advance)
                }
            };
            swept.now_ms += 1;
            unswept.now_ms = swept.now_ms;
            prop_assert_eq!(swept.run(op.clone()), unswept.run(op));
            swept.sweep();

            let point = swept.resume_point(false);
            prop_assert_eq!(point, unswept.resume_point(false));
            prop_assert!(swept.streams_from(point.0), "{:?}", point);
            for id in IDS {
                prop_assert_eq!(swept.previous_versions(id), unswept.previous_versions(id));
            }
        }
    }
}
