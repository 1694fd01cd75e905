//! The entries of arrays, and the plans that new arrays invalidate.

use serde_json::json;

use super::indexes::{check, create, index};
use super::*;
use crate::state::command::Access;

#[test]
fn an_array_at_another_path_invalidates_plans_from_before_it() {
    for definition in [r#"{"name":"i","field":"tags,at"}"#, r#"{"name":"i","keys":[["$**",1]]}"#] {
        let mut replica = Replica::at_level(replay::MULTIKEY_PATHS.level);
        create(&mut replica, definition).unwrap();
        let since = replica.save("db", "c", "a", r#"{"tags":[1,2],"at":1}"#);
        let planned = index(&replica, "i").0;

        let access = Access::Index {
            index: planned.id.0,
            ranges: vec![(String::new(), None)],
            is_descending: false,
            is_multikey: true,
            arrays_at: planned.multikey.changed_at(),
        };
        let seen = ReadSet { single_key: vec![planned.id.0], ..ReadSet::default() };
        let reads = vec![Reads { db: database("db"), col: collection("c"), seen }];
        let commands = [
            Op::Modify(Box::new(super::modify::modify("{}", access, r#"{"$inc":{"n":1}}"#))),
            Op::Commit { since, reads, writes: vec![write("db", "other", save("x", "{}"))] },
        ];

        let mut replica = Replica::on(replica.state.store().clone());
        replica.save("db", "c", "b", r#"{"tags":[3,4],"at":2}"#);
        assert_eq!(commands.clone().map(|op| replica.run(op).is_ok()), [true; 2]);
        replica.save("db", "c", "c", r#"{"tags":1,"at":[0,9]}"#);
        assert_eq!(commands.map(|op| replica.run(op).is_ok()), [false; 2]);
    }
}

#[test]
fn an_append_computes_only_the_keys_of_the_new_elements() {
    let mut replica = Replica::at_level(feature::LEVEL);
    create(&mut replica, r#"{"name":"i","keys":[["a",1],["l",-1],["z",1]],"unique":true}"#).unwrap();
    replica.save("db", "c", "other", r#"{"a":1,"l":-1}"#);
    let old = json!({ "a": 1, "l": Vec::from_iter(0..100) }).to_string();

    for (from, to, computed) in [
        ("]", ",100]", Some(1)),
        ("]", r#",5,"x","x"]"#, Some(2)),
        ("]", "9]", None),
        ("]", r#",100],"z":1"#, None),
        ("[0,", "[", None),
        ("]", ",0.5]", None),
    ] {
        replica.save("db", "c", "a", &old);
        replica.run(Op::Write(write("db", "c", save("a", &old.replace(']', ",-1]"))))).unwrap_err();

        let new = old.replace(from, to);
        let Index { definition, contents, multikey, .. } = index(&replica, "i").0;
        let keys =
            definition.appended_keys(old.as_bytes(), new.as_bytes(), contents.unwrap(), &multikey, feature::LEVEL);
        assert_eq!(keys.map(|keys| keys.len()), computed, "{to}");

        replica.save("db", "c", "a", &new);
        check(&replica.state, &replica.state.pin());
    }
}
