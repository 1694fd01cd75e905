//! Index entries match the documents at the newest and at every pinned revision.

use std::collections::BTreeSet;
use std::ops::Bound;

use proptest::prelude::*;

use super::*;
use crate::document::IndexDefinition;
use crate::storage::Order;

fn definition(json: &str) -> Box<IndexDefinition> {
    Box::new(IndexDefinition::parse(json.as_bytes()).unwrap())
}

pub(super) fn create(replica: &mut Replica, json: &str) -> Result<CommandResult, Error> {
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition: definition(json) })
}

/// Runs all pending index builds to completion.
fn build(replica: &mut Replica) {
    while let Some((collection, index)) = replica.state.builds().first().copied() {
        replica.run(Op::BuildIndex { collection, index }).unwrap();
    }
}

pub(super) fn index(replica: &Replica, name: &str) -> (Index, u64) {
    let indexes = replica.state.indexes(&database("db"), &collection("c"));
    let (index, entries) = indexes.iter().find(|(index, _)| index.definition.name == name).unwrap();
    ((**index).clone(), *entries)
}

/// Compares the entries of each ready index with the keys of the documents at the same revision.
pub(super) fn check(state: &State, pin: &Pin) {
    let view = state.collection_at(&database("db"), "c", pin);
    for index in view.indexes().iter().filter(|index| index.is_ready()) {
        let mut want = BTreeSet::new();
        for doc in view.documents(Bound::Unbounded, Bound::Unbounded, Order::Ascending) {
            let doc = doc.unwrap();
            want.extend(index.definition.keys_of(&doc.body).unwrap().into_iter().map(|key| (key, doc.id.to_string())));
        }
        for order in [Order::Ascending, Order::Descending] {
            let held = view
                .entries(index.id, &[], None, order)
                .map(|entry| entry.map(|(key, id)| (key.to_vec(), id)).unwrap());
            let held: Vec<_> = held.collect();
            let mut in_order: Vec<_> = want.iter().cloned().collect();
            if order == Order::Descending {
                in_order.reverse();
            }
            assert_eq!(held, in_order, "{} at {}", index.definition.name, pin.rev());
        }
    }
}

#[derive(Debug, Clone)]
enum Step {
    Save(u8, String),
    Delete(u8),
    Create(&'static str),
    Drop(&'static str),
    Build,
    Pin,
    Unpin,
    Reclaim,
    Snapshot,
    Scrub,
}

const DEFINITIONS: [&str; 4] = [
    r#"{"field":"a"}"#,
    r#"{"keys":[["b",-1],["a",1]],"name":"ba"}"#,
    r#"{"field":"a","name":"some","filter":{"b":{"$gte":1}},"sparse":true}"#,
    r#"{"field":"t","expireAfterSeconds":5}"#,
];

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let a = prop_oneof![
        (0..4i32).prop_map(|n| n.to_string()),
        prop::collection::vec(0..4i32, 0..3).prop_map(|all| format!("{all:?}"))
    ];
    let body = (prop::option::of(a), prop::option::of(0..3i32)).prop_map(|(a, b)| {
        let members = [a.map(|a| format!("\"a\":{a}")), b.map(|b| format!("\"b\":{b}"))];
        format!("{{{}}}", members.into_iter().flatten().collect::<Vec<_>>().join(","))
    });
    let step = prop_oneof![
        20 => (0..6u8, body).prop_map(|(id, body)| Step::Save(id, body)),
        6 => (0..6u8).prop_map(Step::Delete),
        3 => prop::sample::select(&DEFINITIONS[..]).prop_map(Step::Create),
        1 => prop::sample::select(vec!["a", "ba", "some"]).prop_map(Step::Drop),
        4 => Just(Step::Build),
        4 => Just(Step::Pin),
        2 => Just(Step::Unpin),
        3 => Just(Step::Reclaim),
        1 => Just(Step::Snapshot),
        1 => Just(Step::Scrub),
    ];
    prop::collection::vec(step, 1..60)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(128, 400)))]

    #[test]
    fn an_index_holds_what_the_documents_say_at_each_revision(steps in steps(), is_current: bool) {
        let mut replica = if is_current { Replica::at_level(feature::LEVEL) } else { Replica::new() };
        let mut pins = Vec::new();
        for step in steps {
            match step {
                // A document with two arrays is refused if an index has both paths.
                Step::Save(id, body) => drop(replica.run(Op::Write(write("db", "c", save(&id.to_string(), &body))))),
                Step::Delete(id) => drop(replica.run(Op::Write(write("db", "c", delete(&id.to_string()))))),
                Step::Create(json) => drop(create(&mut replica, json)),
                Step::Drop(name) => {
                    let op = Op::DeleteIndex { db: database("db"), col: collection("c"), name: name.to_owned(), by: None };
                    replica.run(op).unwrap();
                }
                Step::Build => {
                    if let Some((collection, index)) = replica.state.builds().first().copied() {
                        replica.run(Op::BuildIndex { collection, index }).unwrap();
                    }
                }
                Step::Pin => pins.push(replica.state.pin()),
                Step::Unpin => drop((!pins.is_empty()).then(|| pins.remove(0))),
                Step::Reclaim => drop(replica.state.reclaim(20).unwrap()),
                Step::Snapshot => {
                    let pin = pins.first().cloned().unwrap_or_else(|| replica.state.pin());
                    let store = Arc::new(Store::in_memory());
                    let mut importer = Importer::new(Arc::clone(&store)).unwrap();
                    for pair in replica.state.export(&pin) {
                        let (key, value) = pair.unwrap();
                        importer.put(key, value).unwrap();
                    }
                    importer.finish().unwrap();
                    let other = State::open(store).unwrap();
                    check(&other, &other.pin());
                    other.verify().unwrap();
                }
                Step::Scrub => scrub::scrub(&replica.state).map(drop).unwrap(),
            }
            check(&replica.state, &replica.state.pin());
            pins.iter().for_each(|pin| check(&replica.state, pin));
        }
        replica.state.verify().unwrap();
    }
}

#[test]
fn a_unique_index_holds_over_all_documents_of_a_command() {
    let mut replica = Replica::new();
    create(&mut replica, r#"{"field":"email","unique":true}"#).unwrap();
    replica.save("db", "c", "a", r#"{"email":"x"}"#);
    let error = replica.run(Op::Write(write("db", "c", save("b", r#"{"email":"x"}"#)))).unwrap_err();
    assert_eq!((error.detail("index").unwrap(), error.detail("id").unwrap()), (&"email".into(), &"a".into()));
    assert_eq!(replica.body("db", "c", "b"), None, "nothing of the request is written");
    // Two documents can swap unique keys in one command.
    replica.save("db", "c", "b", r#"{"email":"y"}"#);
    let swap = vec![write("db", "c", save("a", r#"{"email":"y"}"#)), write("db", "c", save("b", r#"{"email":"x"}"#))];
    replica.run(Op::Batch(swap)).unwrap();
    let twice = vec![write("db", "c", save("m", r#"{"email":"z"}"#)), write("db", "c", save("n", r#"{"email":"z"}"#))];
    let error = replica.run(Op::Batch(twice)).unwrap_err();
    assert!(error.detail("operation").is_some(), "{error}");
    // Missing counts as null.
    replica.save("db", "c", "p", "{}");
    assert!(replica.run(Op::Write(write("db", "c", save("q", r#"{"email":null}"#)))).is_err());
    replica.save("db", "c", "p", "{}");
}

#[test]
fn what_violates_a_unique_index_that_is_built_is_named() {
    let mut replica = Replica::new();
    for (id, email) in [("a", "x"), ("b", "y"), ("c", "x")] {
        replica.save("db", "c", id, &format!(r#"{{"email":"{email}"}}"#));
    }
    create(&mut replica, r#"{"field":"email","unique":true}"#).unwrap();
    build(&mut replica);
    let (failed, entries) = index(&replica, "email");
    let IndexState::Failed { ids, why } = failed.state else { panic!("{failed:?}") };
    assert_eq!((ids, entries), (vec!["a".to_owned(), "c".to_owned()], 0), "{why}");
    // A failed index rejects nothing, and can be rebuilt once the documents are corrected.
    replica.save("db", "c", "d", r#"{"email":"y"}"#);
    replica.run(Op::Write(write("db", "c", delete("d")))).unwrap();
    replica.run(Op::Write(write("db", "c", delete("c")))).unwrap();
    create(&mut replica, r#"{"field":"email","unique":true}"#).unwrap();
    build(&mut replica);
    assert_eq!((index(&replica, "email").0.state, index(&replica, "email").1), (IndexState::Ready, 2));
    while replica.state.reclaim(1_000).unwrap() > 0 {}
    replica.state.verify().unwrap();
}

#[test]
fn a_build_finds_a_duplicate_in_any_earlier_step() {
    for (first, second) in [(0, 1), (0, 8_999), (3_999, 4_000), (5_000, 8_500), (4_500, 4_600)] {
        let mut replica = Replica::new();
        let put = |n: usize| {
            let number = if n == second { first } else { n };
            write("db", "c", save(&format!("{n:04}"), &format!(r#"{{"number":"N{number}"}}"#)))
        };
        replica.run(Op::Batch((0..9_000).map(put).collect())).unwrap();
        create(&mut replica, r#"{"field":"number","unique":true}"#).unwrap();
        build(&mut replica);
        let IndexState::Failed { ids, .. } = index(&replica, "number").0.state else { panic!("{first}, {second}") };
        assert_eq!(ids, [first, second].map(|n| format!("{n:04}")));
    }
}

#[test]
fn documents_expire_by_cluster_time() {
    let mut replica = Replica::new();
    create(&mut replica, r#"{"field":"until","expireAfterSeconds":10}"#).unwrap();
    let now = replica.now_ms;
    replica.save("db", "c", "number", &format!(r#"{{"until":{now}}}"#));
    replica.save("db", "c", "text", r#"{"until":"2023-11-14T22:13:20Z"}"#);
    replica.save("db", "c", "later", &format!(r#"{{"until":[{},{}]}}"#, now + 60_000, now + 5_000));
    replica.save("db", "c", "never", r#"{"until":"soon"}"#);
    assert_eq!(replica.run(Op::Expire).unwrap(), CommandResult::Done { changed: false });
    assert!(!replica.state.has_overdue(now + 9_999).unwrap() && replica.state.has_overdue(now + 10_000).unwrap());
    let left = |replica: &Replica| replica.state.count(&database("db"), &collection("c"));
    for (ms, count) in [(10_000, 2), (5_000, 1), (1_000_000, 1)] {
        replica.now_ms += ms;
        replica.run(Op::Expire).unwrap();
        assert_eq!(left(&replica), count);
    }
    replica.state.verify().unwrap();
}

#[test]
fn who_comes_late_to_his_end_is_not_forgotten() {
    let mut replica = Replica::new();
    create(&mut replica, r#"{"field":"until","expireAfterSeconds":0}"#).unwrap();
    let now = replica.now_ms;
    for n in 0..5 {
        replica.save("db", "c", &n.to_string(), &format!(r#"{{"until":{}}}"#, now + n));
    }
    // A pin retains dead entries.
    let pin = replica.state.pin();
    replica.now_ms += 10_000;
    assert_eq!(replica.run(Op::Expire).unwrap(), CommandResult::Done { changed: true });
    replica.save("db", "c", "late", r#"{"until":1}"#);
    assert!(replica.state.has_overdue(replica.now_ms).unwrap());
    assert_eq!(replica.run(Op::Expire).unwrap(), CommandResult::Done { changed: true });
    assert_eq!(replica.state.count(&database("db"), &collection("c")), 0);
    assert!(!replica.state.has_overdue(replica.now_ms).unwrap());
    check(&replica.state, &pin);
    drop(pin);
    while replica.state.reclaim(1_000).unwrap() > 0 {}
    replica.state.verify().unwrap();
}

#[test]
fn documents_that_an_index_does_not_have_do_not_go_by_it() {
    let mut replica = Replica::new();
    create(&mut replica, r#"{"field":"t","expireAfterSeconds":0,"filter":{"done":true}}"#).unwrap();
    replica.save("db", "c", "open", r#"{"t":1,"done":false}"#);
    replica.save("db", "c", "done", r#"{"t":1,"done":true}"#);
    replica.run(Op::Expire).unwrap();
    assert!(replica.body("db", "c", "open").is_some() && replica.body("db", "c", "done").is_none());

    // A TTL index whose build has failed expires nothing either.
    replica.save("db", "d", "1", r#"{"t":1}"#);
    replica.save("db", "d", "2", r#"{"t":1}"#);
    let unique = definition(r#"{"field":"t","expireAfterSeconds":0,"unique":true}"#);
    replica.run(Op::CreateIndex { db: database("db"), col: collection("d"), definition: unique }).unwrap();
    build(&mut replica);
    replica.run(Op::Expire).unwrap();
    assert_eq!(replica.state.count(&database("db"), &collection("d")), 2);
}

#[test]
fn an_index_is_made_once_and_dropped_with_its_collection() {
    let mut replica = Replica::new();
    assert_eq!(create(&mut replica, r#"{"field":"a"}"#).unwrap(), CommandResult::Done { changed: true });
    assert_eq!(create(&mut replica, r#"{"keys":[["a",1]]}"#).unwrap(), CommandResult::Done { changed: false });
    assert!(
        create(&mut replica, r#"{"field":"a","unique":true}"#).unwrap_err().message().contains("another definition")
    );
    replica.save("db", "c", "x", r#"{"a":1}"#);
    replica.run(Op::DeleteCollection { db: database("db"), name: collection("c") }).unwrap();
    while replica.state.reclaim(1_000).unwrap() > 0 {}
    replica.save("db", "c", "x", r#"{"a":1}"#);
    assert!(replica.state.indexes(&database("db"), &collection("c")).is_empty());
    let entries =
        dump(replica.state.store()).into_iter().filter(|(key, _)| key[0] == crate::storage::keys::ENTRIES).count();
    assert_eq!(entries, 0);
    for n in 0..64 {
        create(&mut replica, &format!(r#"{{"field":"a{n}"}}"#)).unwrap();
    }
    assert!(create(&mut replica, r#"{"field":"b"}"#).unwrap_err().message().contains("64 indexes"));
}

/// Replicas batch the same log differently, and reclaim at different times.
#[test]
fn builds_and_expiries_do_not_depend_on_how_a_log_is_applied() {
    let text = "x".repeat(100 << 10);
    let body = |n: usize| format!(r#"{{"a":{n},"until":{n},"text":"{text}"}}"#);
    let mut commands: Vec<Command> = Vec::new();
    let mut add = |op: Op| commands.push(Command::new(op));
    (0..30).for_each(|n| add(Op::Write(write("db", "c", save(&format!("{n:02}"), &body(n))))));
    add(Op::Write(write("db", "c", delete("20"))));
    for json in [r#"{"field":"a"}"#, r#"{"field":"until","expireAfterSeconds":1000000000}"#] {
        add(Op::CreateIndex { db: database("db"), col: collection("c"), definition: definition(json) });
    }
    // A replica that applies one large run reads some documents from the stage and others from the store.
    let (mut one, mut other) = (Replica::new(), Replica::new());
    commands.iter().for_each(|command| drop(one.apply(command)));
    other.apply_all(&commands[..10]);
    let pin = other.state.pin();
    other.apply_all(&commands[10..]);
    let builds = one.state.builds();
    assert_eq!((builds.len(), &builds), (2, &other.state.builds()));
    let totals = |replica: &Replica| {
        replica.state.digest_checks().iter().map(|check| (check.index, check.total())).collect::<Vec<_>>()
    };
    for n in 0..5 {
        let mut commands = vec![
            Command::new(Op::Write(write("db", "c", save(&format!("{n:02}x"), &body(100 + n))))),
            Command::new(Op::Write(write("db", "c", save(&format!("{n:02}y"), &body(200 + n))))),
            Command::new(Op::Write(write("db", "c", delete(&format!("{:02}", 2 * n))))),
        ];
        let build = |(collection, index)| Command::new(Op::BuildIndex { collection, index });
        commands.extend(builds.iter().copied().map(build));
        commands.push(Command::new(Op::DigestCheck));
        for command in &commands {
            one.apply(command);
            one.state.reclaim(1_000).unwrap();
        }
        other.apply_all(&commands);
        assert_eq!(totals(&one), totals(&other), "after step {n}");
    }
    assert!(one.state.builds().is_empty() && other.state.builds().is_empty());

    // More documents than one command deletes, and entries that only a pin needs.
    let small = |n: usize| write("db", "c", save(&format!("s{n:04}"), r#"{"until":5}"#));
    for replica in [&mut one, &mut other] {
        replica.run(Op::Batch((0..1_500).map(small).collect())).unwrap();
    }
    let later = other.state.pin();
    for replica in [&mut one, &mut other] {
        replica.run(Op::Batch((0..700).map(|n| write("db", "c", delete(&format!("s{n:04}")))).collect())).unwrap();
        replica.run(Op::Batch((0..700).map(small).collect())).unwrap();
        replica.run(Op::Batch((0..300).map(|n| write("db", "c", delete(&format!("s{n:04}")))).collect())).unwrap();
        replica.now_ms = 4_000_000_000_000;
        replica.run(Op::Expire).unwrap();
        replica.run(Op::DigestCheck).unwrap();
    }
    assert_eq!(totals(&one), totals(&other));
    drop((pin, later));
}

#[test]
fn one_command_makes_a_bounded_amount_of_entries() {
    let mut replica = Replica::at_level(replay::FAN_OUT.level);
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"a"}"#).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    let body = serde_json::json!({ "a": (0..9_000).collect::<Vec<_>>() }).to_string();
    let writes = |count| Op::Batch((0..count).map(|n| write("db", "c", save(&format!("{n:0500}"), &body))).collect());
    assert!(replica.run(writes(60)).unwrap_err().message().contains("MiB of index entries"));
    replica.run(writes(2)).unwrap();
}

#[test]
fn a_filter_is_the_same_after_each_start() {
    let asked = IndexDefinition::parse(br#"{"field":"a","filter":{"$and":[{"$and":[{"$and":[{"a":1}]}]}]}}"#);
    let stored = asked.unwrap().settled().unwrap().to_json();
    assert_eq!(IndexDefinition::parse(&stored).unwrap().to_json(), stored);
}

#[test]
fn builds_share_a_pass_and_one_can_fail_alone() {
    let mut replica = Replica::at_level(replay::SHARED_BUILDS.level);
    let put = |n: usize, a: usize| {
        write("db", "c", save(&format!("{n:04}"), &format!(r#"{{"a":{a},"b":[{n},0],"c":{}}}"#, n.min(7_998))))
    };
    replica.run(Op::Batch((0..8_000).map(|n| put(n, n)).collect())).unwrap();
    create(&mut replica, r#"{"field":"a"}"#).unwrap();
    let (collection, first) = replica.state.builds()[0];
    let step = || Op::BuildIndex { collection, index: first };
    replica.run(step()).unwrap();
    create(&mut replica, r#"{"field":"b"}"#).unwrap();
    create(&mut replica, r#"{"field":"c","unique":true}"#).unwrap();
    for n in 0..30 {
        replica
            .run(Op::Batch(vec![put(n * 250, 1), write("db", "c", delete(&format!("{:04}", n * 200 + 1)))]))
            .unwrap();
        replica.run(step()).unwrap();
    }
    assert!(replica.state.builds().is_empty(), "the steps of the first index end all builds");
    assert_eq!(["a", "b", "c"].map(|name| index(&replica, name).1), [7_970, 2 * 7_970 - 1, 0]);
    assert_eq!(["a", "b", "c"].map(|name| index(&replica, name).0.is_ready()), [true, true, false]);
    check(&replica.state, &replica.state.pin());
}

#[test]
fn a_build_gives_the_index_that_single_writes_give() {
    const DEFINITIONS: [&str; 3] = [
        r#"{"name":"0","field":"n,l.s"}"#,
        r#"{"name":"1","field":"n","unique":true}"#,
        r#"{"name":"2","keys":[["$**",1]]}"#,
    ];
    // Arrays and nulls first occur in later parts of a step.
    let put = |n: usize| {
        let list = match n {
            ..600 => r#"{"s":1}"#,
            1_100 => r#"[{"s":[3,null]},{}]"#,
            _ => r#"[{"s":2},{"s":1},{"s":2}]"#,
        };
        write("db", "c", save(&format!("{n:04}"), &format!(r#"{{"n":{},"l":{list}}}"#, n * 7 % 1_200)))
    };

    let [built, written] = [0..1_200, 0..0].map(|earlier| {
        let mut replica = Replica::at_level(feature::LEVEL);
        if !earlier.is_empty() {
            replica.run(Op::Batch(earlier.clone().map(put).collect())).unwrap();
        }
        for definition in DEFINITIONS {
            create(&mut replica, definition).unwrap();
        }
        let later = (0..1_200).filter(|n| !earlier.contains(n) || n % 500 == 7);
        replica.run(Op::Batch(later.map(put).collect())).unwrap();
        build(&mut replica);
        check(&replica.state, &replica.state.pin());

        ["0", "1", "2"].map(|name| {
            let (index, _) = index(&replica, name);
            let path = crate::document::path::Path::parse("l.s", ValueModel::Json).unwrap();
            assert!(index.is_ready());
            (replica.state.view().stats.get(index.id), index.contents, index.multikey.shared_depth(&path, &path))
        })
    });
    assert_eq!(built, written);
}
