//! Digest checks detect diverged replicas, and the scrub detects corruption.

use crate::storage::{Batch, ChunkLimit, keys};

use super::*;

const STEP: ChunkLimit = ChunkLimit { pairs: 3, bytes: 1 << 20 };

/// Runs one complete scrub pass, and returns the number of keys that it read.
pub(super) fn scrub(state: &State) -> Result<usize, Halt> {
    let mut pass = Scrub::new(state);
    let mut read = 0;
    loop {
        match pass.step(STEP)? {
            Scrubbed::Bytes(_) => {}
            Scrubbed::Keys(keys) => read += keys,
            Scrubbed::Pass => return Ok(read),
        }
    }
}

/// Changes a value directly in the store, bypassing the state machine.
fn corrupt(replica: &Replica, key: Vec<u8>, change: impl Fn(&mut Vec<u8>)) {
    let mut value = replica.state.store().get(&key).unwrap().unwrap().to_vec();
    change(&mut value);
    let mut batch = Batch::default();
    batch.put(key, value.into());
    replica.state.store().apply(batch).unwrap();
}

fn collection_of(replica: &Replica) -> CollectionId {
    let all = replica.state.digests();
    all.into_iter().map(|one| one.collection).find(|id| !system::is_system(*id)).unwrap()
}

#[test]
fn a_digest_check_shows_the_state_at_its_own_entry() {
    let (mut a, mut b) = (Replica::new(), Replica::new());
    let writes = |n: usize| Command::new(Op::Write(write("db", "c", save(&format!("{n}"), "{}"))));
    let log = vec![writes(1), writes(2), Command::new(Op::DigestCheck), writes(3)];
    a.apply_all(&log);
    for command in &log {
        b.apply(command);
    }
    let (a, b) = (a.state.digest_checks(), b.state.digest_checks());
    assert_eq!((a.len(), a[0].index, a[0].total()), (1, 3, b[0].total()));
    let user: Vec<u64> =
        a[0].collections().iter().filter(|one| !system::is_system(one.collection)).map(|one| one.count).collect();
    assert_eq!(user, [2], "the write behind it does not count");
    assert_eq!(a[0].collections(), b[0].collections());
}

#[test]
fn only_the_last_checks_are_kept() {
    let mut replica = Replica::new();
    for _ in 0..5 {
        replica.run(Op::DigestCheck).unwrap();
    }
    let kept: Vec<u64> = replica.state.digest_checks().iter().map(|check| check.index).collect();
    assert_eq!(kept, [4, 5]);
}

#[test]
fn a_replica_that_applied_something_else_is_named_with_the_collection() {
    let mut replicas = [Replica::new(), Replica::new(), Replica::new()];
    for (n, replica) in replicas.iter_mut().enumerate() {
        replica.save("db", "c", "x", if n == 1 { r#"{"n":2}"# } else { r#"{"n":1}"# });
        replica.save("db", "other", "x", "{}");
        replica.run(Op::DigestCheck).unwrap();
    }
    let held = |n: usize| (format!("node{n}"), replicas[n].state.digest_checks()[0].collections());
    assert_ne!(replicas[0].state.digest_checks()[0].total(), replicas[1].state.digest_checks()[0].total());
    let found = compare(&[held(0), held(1), held(2)], &Default::default());
    assert_eq!(found.len(), 1);
    assert_eq!((found[0].nodes.as_slice(), found[0].certain), (&["node1".to_owned()][..], true));
    assert_eq!(replicas[0].state.collection_name(found[0].collection), "db/c");
}

#[test]
fn a_scrub_beside_writes_finds_nothing_wrong() {
    let mut replica = Replica::new();
    for n in 0..40 {
        replica.save("db", "c", &format!("{n:03}"), &format!("{{\"n\":{n}}}"));
        replica.save("db", "dropped", &format!("{n:03}"), "{}");
    }
    // Between steps: writes and deletes before, at and after the scrub's position, rejected batches, and runs of
    // several entries.
    let mut passes = 0;
    let mut pass = Scrub::new(&replica.state);
    for round in 0_usize.. {
        if let Scrubbed::Pass = pass.step(STEP).unwrap() {
            pass = Scrub::new(&replica.state);
            passes += 1;
            if passes == 2 {
                break;
            }
        }
        let id = |k: usize| format!("{:03}", (round * 7 + k * 13) % 60);
        let op = |action| Command::new(Op::Write(write("db", "c", action)));
        let refused = Op::Batch(vec![write("db", "c", save(&id(1), "{}")), write("db", "c", update("absent", "{}"))]);
        replica.apply_all(&[
            op(save(&id(0), &format!("{{\"n\":{round}}}"))),
            Command::new(refused),
            op(delete(&id(2))),
            op(save(&id(2), "{}")),
            op(delete(&id(3))),
        ]);
        if round == 30 {
            replica.run(Op::DeleteCollection { db: database("db"), name: collection("dropped") }).unwrap();
        }
        replica.state.reclaim(5).unwrap();
    }
}

#[test]
fn a_changed_byte_is_found_wherever_it_is() {
    type Damage = (&'static str, fn(&Replica, CollectionId));
    let cases: [Damage; 6] = [
        ("not JSON", |replica, c| corrupt(replica, keys::current(c, "017"), |value| value[46] = b'x')),
        ("add up to", |replica, c| {
            corrupt(replica, keys::current(c, "017"), |value| {
                *value.iter_mut().rfind(|byte| **byte == b'7').unwrap() = b'8'
            });
        }),
        ("cannot be read", |replica, c| corrupt(replica, keys::current(c, "017"), |value| value[0] ^= 1)),
        ("add up to", |replica, c| corrupt(replica, keys::stats(c), |value| value[31] ^= 1)),
        ("cannot be read", |replica, c| {
            let old = replica.state.versions(&database("db"), &collection("c"), &doc_id("000")).unwrap()[0].rev;
            corrupt(replica, keys::history(c, "000", old), |value| value.truncate(20));
        }),
        ("add up to", |replica, c| {
            let mut batch = Batch::default();
            batch.delete(keys::current(c, "017"));
            replica.state.store().apply(batch).unwrap();
        }),
    ];
    for (want, damage) in cases {
        let mut replica = Replica::new();
        for n in (0..30).chain(0..1) {
            replica.save("db", "c", &format!("{n:03}"), &format!("{{\"n\":{n}}}"));
        }
        assert!(scrub(&replica.state).unwrap() > 30);
        damage(&replica, collection_of(&replica));
        let halt = scrub(&replica.state).unwrap_err().to_string();
        assert!(halt.contains("corrupt") && halt.contains(want), "{want}: {halt}");
    }
}

#[test]
fn what_an_index_that_failed_has_left_is_no_damage() {
    let mut replica = Replica::new();
    replica.save("db", "c", "ann", r#"{"mail":"x"}"#);
    replica.save("db", "c", "bob", r#"{"mail":"x"}"#);
    let unique = crate::document::IndexDefinition::parse(br#"{"field":"mail","unique":true}"#).unwrap();
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition: Box::new(unique) }).unwrap();
    let (of, index) = replica.state.builds()[0];
    replica.run(Op::BuildIndex { collection: of, index }).unwrap();
    // Corrects the cause of the failed build, whose entries are not reclaimed yet.
    replica.run(Op::Write(write("db", "c", delete("ann")))).unwrap();
    scrub(&replica.state).unwrap();
}

#[test]
fn long_names_are_no_damage() {
    for level in [replay::BULK.before(), replay::BULK.level] {
        let mut replica = Replica::at_level(level);
        replica.save(&"д".repeat(70), &"表".repeat(100), &"i".repeat(200), "{}");
        scrub(&replica.state).unwrap();
    }
}

#[test]
fn the_estimate_and_the_steps_of_a_pass_count_each_index_entry_twice() {
    let records = |tags: &str| {
        let mut replica = Replica::new();
        let definition = Box::new(crate::document::IndexDefinition::parse(br#"{"field":"tags"}"#).unwrap());
        replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
        replica.save("db", "c", "a", &format!(r#"{{"tags":{tags}}}"#));
        (replica.state.scrub_records(12), scrub(&replica.state).unwrap())
    };
    let (estimated, read) = records("[1,2]");
    assert_eq!(records("[1,2,3,4,5,6,7]"), (estimated + 10, read + 10));
}

#[test]
fn scrubs_of_one_collection_overlap_with_each_other_and_with_writes() {
    let mut replica = Replica::new();
    for n in 0..40 {
        replica.save("db", "c", &format!("{n:03}"), r#"{"n":1}"#);
    }
    let collection = collection_of(&replica);

    let mut running = vec![Scrub::new(&replica.state)];
    for round in 0..300 {
        if round < 50 && round % 5 == 0 {
            running.push(Scrub::of_collection(&replica.state, collection));
        }
        if round == 23 {
            running.pop();
        }
        running.retain_mut(|pass| pass.step(STEP).unwrap() != Scrubbed::Pass);
        if round < 70 {
            replica.save("db", "c", &format!("{:03}", round * 7 % 45), &format!(r#"{{"n":{round}}}"#));
        }
    }
    assert!(running.is_empty());

    corrupt(&replica, keys::current(collection, "007"), |value| value.push(b' '));
    let mut pass = Scrub::of_collection(&replica.state, collection);
    assert!((0..100).find_map(|_| pass.step(STEP).err()).unwrap().is_damage());
}
