//! The recovery window, deltas, retention and the background sweep.

use std::collections::BTreeMap;

use jettra_client::wire::{Position, Retention};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::storage::{EngineKind, Options, Urgency, keys};

pub(super) const HOUR_MS: u64 = 3_600_000;
const IDS: [&str; 3] = ["a", "b", "cc"];
type Contents = BTreeMap<String, Bytes>;

pub(super) fn padded(n: usize) -> String {
    format!(r#"{{"n":{n},"pad":"{}"}}"#, "0123456789".repeat(50))
}

pub(super) fn settings(changes: Value) -> Op {
    Op::SetSettings(changes.as_object().unwrap().clone())
}

pub(super) fn retention(max_versions: Option<u32>, max_age_ms: Option<u64>) -> Op {
    let retention = Retention { max_versions, max_age_ms };
    Op::History(HistoryOp::SetRetention { db: "db".into(), col: "c".into(), retention })
}

pub(super) fn purge() -> Op {
    Op::History(HistoryOp::Purge { db: Some("db".into()), col: None })
}

pub(super) fn drop_collection() -> Op {
    Op::DeleteCollection { db: database("db"), name: collection("c") }
}

fn contents<E>(documents: impl Iterator<Item = Result<Doc, E>>) -> Result<Contents, E> {
    let mut all = Contents::new();
    for doc in documents {
        let doc = doc?;
        assert_eq!(all.insert(doc.id.to_string(), doc.body), None);
    }
    Ok(all)
}

impl Replica {
    pub(super) fn pass_time(&mut self, ms: u64) {
        self.now_ms += ms;
        while self.state.is_history_due(self.now_ms) {
            self.run(Op::History(HistoryOp::Advance)).unwrap();
        }
    }

    pub(super) fn sweep(&self) {
        while self.state.reclaim(1_000).unwrap() > 0 {}
        let mut sweep = HistorySweep::default();
        while sweep.step(&self.state).unwrap() {}
        let mut erasure = Erasure::default();
        while erasure.step(&self.state).unwrap() {}
    }

    /// The state that a restore of a full backup gives.
    pub(super) fn through_backup(&self, pin: &Pin) -> Replica {
        let store = Arc::new(Store::in_memory());
        let mut importer = Importer::new(Arc::clone(&store)).unwrap();
        let mut expander = Expander::new(u64::MAX);
        for (key, value) in self.state.backup(pin, None).unwrap().map(Result::unwrap) {
            importer.put(key.clone(), expander.expand(&key, value).unwrap()).unwrap();
        }
        importer.finish().unwrap();
        Replica { now_ms: self.now_ms, ..Replica::on(store) }
    }

    /// The number and size of the stored records of users' collections in a key space.
    pub(super) fn records(&self, space: u8) -> (usize, usize) {
        let mut all = dump(self.state.store());
        all.retain(|(key, _)| key[0] == space && !system::is_system(keys::collection(key).unwrap()));
        (all.len(), all.iter().map(|(key, value)| key.len() + value.len()).sum())
    }

    fn contents_at(&self, pin: &Pin) -> Contents {
        contents(self.state.scan(&database("db"), &collection("c"), None, pin)).unwrap()
    }

    pub(super) fn contents_as_of(&self, when: When) -> Result<Contents, Error> {
        let past = self.state.as_of(when)?;
        let id = past.catalog()?.into_iter().find_map(|saved| match saved {
            Saved::Collection { id, name, .. } if name == "c" => Some(id),
            _ => None,
        });
        id.map_or(Ok(Contents::new()), |id| contents(past.documents(id)?))
    }

    pub(super) fn previous_versions(&self, id: &str) -> Vec<Doc> {
        let (db, col, id) = (database("db"), collection("c"), doc_id(id));
        let versions = self.state.versions(&db, &col, &id).unwrap();
        versions.into_iter().map(|version| self.state.version(&db, &col, &id, version).unwrap().unwrap()).collect()
    }

    pub(super) fn through_snapshot(&self, pin: &Pin) -> Replica {
        let store = Arc::new(Store::in_memory());
        let mut importer = Importer::new(Arc::clone(&store)).unwrap();
        self.state.export(pin).map(Result::unwrap).for_each(|(key, value)| importer.put(key, value).unwrap());
        importer.finish().unwrap();
        Replica { now_ms: self.now_ms, ..Replica::on(store) }
    }
}

#[test]
fn the_window_retains_all_versions_and_then_the_limits_apply() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    let revs: Vec<u64> = (0..1_300).map(|n| replica.save("db", "c", "a", &padded(n))).collect();
    replica.sweep();
    assert_eq!(replica.versions("a").len(), 1_299);
    let (_, bytes) = replica.records(keys::HISTORY);
    assert!(bytes < 1_300 * 80, "{bytes}");
    assert_eq!(replica.state.collection_usage("db", "c").unwrap().history_bytes, bytes as u64);
    let first = replica.contents_as_of(When::Rev(revs[0])).unwrap();
    assert!(String::from_utf8_lossy(&first["a"]).contains(r#""n":0,"#));

    replica.pass_time(HOUR_MS);
    assert!(replica.contents_as_of(When::Rev(revs[0])).unwrap_err().message().contains("oldest restorable time"));
    let retained = replica.previous_versions("a");
    assert_eq!(retained.len(), 100);
    replica.sweep();
    assert_eq!((replica.records(keys::HISTORY).0, replica.previous_versions("a")), (100, retained));
}

#[test]
fn the_window_gives_way_to_its_byte_limit_and_on_request() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    replica.run(settings(json!({"recoveryWindowBytes": 1 << 20}))).unwrap();
    let body = json!({"pad": "x".repeat(20_000)}).to_string();
    let revs: Vec<u64> = (0..80).map(|_| replica.save("db", "c", "a", &body)).collect();
    let window = replica.state.recovery_window().unwrap();
    assert!(window.bytes <= 1 << 20 && (revs[20]..revs[40]).contains(&window.oldest_restorable_rev), "{window:?}");
    replica.run(Op::History(HistoryOp::Shorten)).unwrap();
    assert!((1..=window.bytes / 2).contains(&replica.state.recovery_window().unwrap().bytes));
}

#[test]
fn lowered_retention_frees_space_and_raising_it_returns_nothing() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    let revs: Vec<u64> = (0..20).map(|n| replica.save("db", "c", "a", &padded(n))).collect();
    replica.run(retention(Some(3), None)).unwrap();
    replica.run(retention(None, Some(5_000))).unwrap();
    assert_eq!(replica.versions("a"), [revs[18], revs[17], revs[16]]);
    replica.sweep();
    assert_eq!(replica.records(keys::HISTORY).0, 3);
    assert!(replica.contents_as_of(When::Rev(revs[5])).unwrap_err().message().contains("its retention"));
    replica.pass_time(5_000);
    replica.sweep();
    assert_eq!(replica.records(keys::HISTORY).0, 0);
}

#[test]
fn a_dropped_collection_stays_for_the_window_with_its_changes() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    let rev = replica.save("db", "c", "a", "{}");
    replica.run(drop_collection()).unwrap();
    replica.sweep();
    let mut replica = replica.through_snapshot(&replica.state.pin());
    assert_eq!(replica.contents_as_of(When::Rev(rev)).unwrap().len(), 1);
    let limit = ChangesLimit { records: 100, bytes: 1 << 20 };
    let access = ChangeAccess { may_read: &|db| db == "db", since: replica.index };
    let run = replica.state.changes_within(&access, Position::after(rev - 1), u64::MAX, |db, _| db == "db", limit);
    let Changes::Run { changes, .. } = run.unwrap() else { panic!("compacted") };
    assert_eq!(changes.iter().map(|change| change.doc.is_some()).collect::<Vec<_>>(), [true, false]);
    replica.pass_time(HOUR_MS);
    replica.sweep();
    assert_eq!(replica.records(keys::CURRENT).0, 0);
    replica.state.verify().unwrap();
}

#[test]
fn an_older_store_is_converted_across_crashes() {
    for engine in [EngineKind::Fjall, EngineKind::Sled] {
        let dir = tempfile::tempdir().unwrap();
        let open =
            || Replica::on(Arc::new(Store::open(dir.path(), &Options { engine, ..Options::default() }).unwrap()));
        let mut replica = open();
        replica.run(Op::RaiseFeatureLevel { level: replay::HISTORY.before() }).unwrap();
        for n in 0..70 {
            let writes = (0..10).map(|id| write("db", "c", save(&id.to_string(), &padded(n))));
            replica.run(Op::Batch(writes.collect())).unwrap();
        }
        replica.run(Op::Write(write("db", "c", delete("9")))).unwrap();
        let read = |replica: &Replica| ["0", "7", "9"].map(|id| replica.previous_versions(id));
        let (before, (_, full_bytes)) = (read(&replica), replica.records(keys::HISTORY));
        replica.run(Op::RaiseFeatureLevel { level: replay::HISTORY.level }).unwrap();
        let mut sweep = HistorySweep::default();
        while replica.records(keys::HISTORY).1 == full_bytes {
            assert!(sweep.step(&replica.state).unwrap());
        }
        replica.state.durable_point().unwrap();
        replica.sweep();
        drop(replica);

        let replica = open();
        assert!((full_bytes / 4..full_bytes).contains(&replica.records(keys::HISTORY).1));
        assert_eq!(read(&replica), before);
        replica.sweep();
        assert_eq!(read(&replica), before);
        assert!(replica.records(keys::HISTORY).1 < full_bytes / 6);
        assert_eq!(replica.records(keys::CURRENT).0, 9);
        replica.state.verify().unwrap();
    }
}

/// The number of changes of a collection after `rev`; `None` if they have a gap.
fn count_changes(replica: &Replica, names: (&str, &str), rev: u64) -> Option<usize> {
    let limit = ChangesLimit { records: 100, bytes: 1 << 20 };
    match replica.state.changes(Position::after(rev), u64::MAX, |db, col| (db, col) == names, limit).unwrap() {
        Changes::Run { changes, .. } => Some(changes.len()),
        Changes::Compacted { .. } => None,
    }
}

pub(super) fn store_contains(replica: &Replica, text: &str) -> bool {
    dump(replica.state.store()).iter().any(|(_, value)| String::from_utf8_lossy(value).contains(text))
}

#[test]
fn a_purge_ends_only_the_streams_that_would_miss_a_change() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    let start = replica.index;
    replica.save("db", "old", "SECRET", "{}");
    replica.run(Op::RenameCollection { db: database("db"), from: collection("old"), to: collection("c") }).unwrap();
    replica.run(Op::Write(write("db", "c", delete("SECRET")))).unwrap();
    let caught_up = replica.save("db", "d", "a", "{}");
    replica.save("other", "c", "a", "{}");
    replica.run(Op::History(HistoryOp::Purge { db: Some("db".into()), col: Some("c".into()) })).unwrap();
    replica.save("db", "c", "later", "{}");
    assert_eq!(count_changes(&replica, ("db", "c"), start), Some(3));
    replica.pass_time(5_000);
    let unswept = replica.through_snapshot(&replica.state.pin());
    replica.sweep();
    assert!(store_contains(&unswept, "SECRET") && !store_contains(&replica, "SECRET"));
    for replica in [&unswept, &replica, &replica.through_snapshot(&replica.state.pin())] {
        let all = [("db", "old"), ("db", "c"), ("db", "d"), ("other", "c")];
        assert_eq!(all.map(|names| count_changes(replica, names, start)), [None, None, Some(1), Some(1)]);
        assert_eq!(count_changes(replica, ("db", "c"), caught_up), Some(1));
    }
}

#[test]
fn a_conflict_check_does_not_depend_on_the_redaction_of_changes() {
    for is_swept in [false, true] {
        let mut replica = Replica::at_level(replay::HISTORY.level);
        let since = replica.save("db", "c", "found", "{}");
        replica.save("db", "c", "missed", "{}");
        replica.run(purge()).unwrap();
        replica.pass_time(5_000);
        if is_swept {
            replica.sweep();
        }
        let search = Some(Search::new(since, &Filter::all(ValueModel::Json)));
        let writes = vec![write("db", "c", delete("found"))];
        let error = replica.run(Op::Amend { matched: 1, writes, search, returned: None }).unwrap_err();
        assert!(error.message().contains("others have written"), "{error}");
    }
}

#[test]
fn frequent_purges_do_not_postpone_the_erasure() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    replica.save("db", "c", "SECRET", "{}");
    replica.run(drop_collection()).unwrap();
    for _ in 0..3 {
        replica.run(purge()).unwrap();
        replica.pass_time(2_000);
        replica.sweep();
    }
    assert!(!store_contains(&replica, "SECRET"));
    replica.pass_time(3_000);
    replica.sweep();
    assert_eq!(replica.state.unfinished_purge().unwrap(), None);
}

#[test]
fn a_stream_cannot_resume_across_the_start_of_a_new_cluster() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    let old = replica.save("db", "c", "a", "{}");
    replica.index += 1 << 40;
    replica.state.begin_anew(replica.index, b"position", &[], b"members", "new", b"key").unwrap();
    let start = replica.index;
    replica.save("db", "c", "b", "{}");
    assert_eq!([old, start].map(|rev| count_changes(&replica, ("db", "c"), rev)), [None, Some(1)]);
    assert_eq!(replica.contents_as_of(When::Rev(old)).unwrap().len(), 1);
}

#[test]
fn a_full_disk_releases_a_dropped_collection_that_has_only_history() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    replica.save("db", "c", "a", &json!({"pad": "x".repeat(200_000)}).to_string());
    for op in [Op::Write(write("db", "c", delete("a"))), drop_collection()] {
        replica.run(op).unwrap();
        assert!(replica.state.window_holds(64 << 10));
        replica.run(Op::History(HistoryOp::Shorten)).unwrap();
        assert!(!replica.state.window_holds(64 << 10));
    }
    replica.sweep();
    assert_eq!(replica.records(keys::HISTORY).0, 0);
}

#[test]
fn versions_that_the_window_does_not_retain_do_not_shorten_it() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    replica.run(settings(json!({"recoveryWindowBytes": 1 << 20}))).unwrap();
    let (first, body) = (replica.save("db", "c", "a", "{}"), json!({"pad": "x".repeat(20_000)}).to_string());
    replica.run(retention(Some(1), None)).unwrap();
    for _ in 0..80 {
        replica.save("db", "c", "a", &body);
    }
    assert!(replica.state.oldest_restorable().unwrap().rev < first);
}

fn files_contain(dir: &std::path::Path, text: &str) -> bool {
    std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).any(|path| match path.is_dir() {
        true => files_contain(&path, text),
        false => String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).contains(text),
    })
}

#[test]
fn a_purge_removes_ids_and_values_from_the_files() {
    let dir = tempfile::tempdir().unwrap();
    let mut replica = Replica::on(Arc::new(Store::open(dir.path(), &Options::default()).unwrap()));
    replica.run(Op::RaiseFeatureLevel { level: replay::HISTORY.level }).unwrap();
    for (col, id) in [("c", "dropped"), ("d", "updated"), ("d", "id-SECRET")] {
        replica.save("db", col, id, r#"{"card":"SECRET"}"#);
    }
    replica.state.durable_point().unwrap();
    replica
        .run(Op::Batch(vec![write("db", "d", save("updated", "{}")), write("db", "d", delete("id-SECRET"))]))
        .unwrap();
    replica.run(drop_collection()).unwrap();
    replica.sweep();
    replica.state.durable_point().unwrap();
    while replica.state.store().release_space(Urgency::Quiet).unwrap() {}
    assert!(files_contain(dir.path(), "SECRET"));
    replica.run(purge()).unwrap();
    replica.pass_time(5_000);
    replica.sweep();
    assert_eq!(replica.state.unfinished_purge().unwrap(), None);
    assert!(!files_contain(dir.path(), "SECRET"));
    assert!(replica.body("db", "d", "updated").is_some());
}

#[derive(Debug, Clone)]
enum Step {
    Run(Box<Op>),
    /// Changes the retention, after which the past may be incomplete.
    Limit(Box<Op>),
    Restore(&'static str, prop::sample::Index),
    Wait(u64),
    Pin,
    Unpin,
    Snapshot,
}

fn step() -> impl Strategy<Value = Step> {
    let id = || prop::sample::select(&IDS[..]);
    let action = (id(), 0usize..15).prop_map(|(id, n)| if n < 4 { delete(id) } else { save(id, &padded(n)) });
    let batch = prop::collection::vec(action.prop_map(|action| write("db", "c", action)), 1..4).prop_map(Op::Batch);
    let limit = prop_oneof![
        (prop::option::of(0u32..4), prop::option::of(0u64..30)).prop_map(|(count, age)| retention(count, age)),
        prop::sample::select(vec![
            purge(),
            settings(json!({"maxVersions": 2})),
            settings(json!({"maxVersionBytes": 100})),
            settings(json!({"tombstoneMs": 5})),
            Op::SetSettings(Settings::default().to_map()),
        ]),
    ];
    prop_oneof![
        24 => batch.prop_map(|op| Step::Run(Box::new(op))),
        1 => Just(Step::Run(Box::new(drop_collection()))),
        3 => limit.prop_map(|op| Step::Limit(Box::new(op))),
        5 => (id(), any::<prop::sample::Index>()).prop_map(|(id, at)| Step::Restore(id, at)),
        1 => prop::sample::select(vec![20, HOUR_MS, 200 * HOUR_MS]).prop_map(Step::Wait),
        2 => Just(Step::Pin),
        3 => Just(Step::Unpin),
        1 => Just(Step::Snapshot),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::testing::cases(32, 64), ..ProptestConfig::default() })]

    #[test]
    fn no_result_depends_on_the_sweep(
        earlier in prop::collection::vec(step(), 0..30),
        level in replay::HISTORY.level..=feature::LEVEL,
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let [mut swept, mut unswept] = [(); 2].map(|()| Replica::at_level(replay::HISTORY.before()));
        let mut past = BTreeMap::new();
        let earlier = earlier.into_iter().filter_map(|step| match step {
            Step::Run(op) | Step::Limit(op) if !matches!(*op, Op::History(_)) => Some(*op),
            _ => None,
        });
        for op in earlier.chain([Op::RaiseFeatureLevel { level }]) {
            prop_assert_eq!(swept.run(op.clone()), unswept.run(op));
            past.insert(swept.index, (swept.now_ms, unswept.contents_at(&unswept.state.pin())));
        }

        let mut pins = std::collections::VecDeque::new();
        let mut is_limited = *swept.state.settings() != Settings::default();
        for step in steps {
            let mut op = Op::History(HistoryOp::Advance);
            match step {
                Step::Run(given) => op = *given,
                Step::Limit(given) => (op, is_limited) = (*given, true),
                Step::Restore(id, at) => {
                    let (rev, (time_ms, _)) = past.iter().nth(at.index(past.len())).unwrap();
                    op = Op::Write(write("db", "c", restore(id, Version { time_ms: *time_ms, rev: *rev })));
                }
                Step::Wait(ms) => swept.now_ms += ms,
                Step::Pin => pins.push_back((swept.state.pin(), IDS.map(|id| swept.previous_versions(id)))),
                Step::Unpin => if let Some((pin, versions)) = pins.pop_front() {
                    for copy in [swept.through_snapshot(&pin), swept.through_backup(&pin)] {
                        prop_assert_eq!(&IDS.map(|id| copy.previous_versions(id)), &versions);
                    }
                },
                Step::Snapshot => {
                    pins.clear();
                    swept = swept.through_snapshot(&swept.state.pin());
                }
            }
            swept.now_ms += 1;
            unswept.now_ms = swept.now_ms;
            prop_assert_eq!(swept.run(op.clone()), unswept.run(op));
            swept.sweep();
            past.insert(swept.index, (swept.now_ms, unswept.contents_at(&unswept.state.pin())));
            prop_assert_eq!(swept.state.digests(), unswept.state.digests());
            for id in IDS {
                let versions = swept.previous_versions(id);
                prop_assert!(versions.iter().all(|version| version.body == past[&version.rev].1[id]));
                prop_assert_eq!(versions, unswept.previous_versions(id));
            }
            for (pin, _) in &pins {
                prop_assert_eq!(&swept.contents_at(pin), &past[&pin.rev()].1);
            }
        }
        for (rev, (time_ms, expected)) in past.range(swept.state.oldest_restorable().unwrap().rev..) {
            for when in [When::Rev(*rev), When::Time(*time_ms)] {
                match swept.contents_as_of(when) {
                    Ok(found) => prop_assert_eq!(&found, expected),
                    Err(error) => prop_assert!(is_limited && error.message().contains("cannot restore"), "{}", error),
                }
            }
        }
        pins.clear();
        swept.run(Op::History(HistoryOp::Purge { db: None, col: None })).unwrap();
        swept.sweep();
        let live = swept.contents_at(&swept.state.pin()).len();
        prop_assert_eq!((swept.records(keys::CURRENT).0, swept.records(keys::HISTORY).0), (live, 0));
    }
}
