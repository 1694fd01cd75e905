//! Rules and indexes that were stored at a low feature level keep working after the raise.

use jettra_client::wire::ErrorCode;

use super::*;
use crate::document::IndexDefinition;

fn raise_and_build(replica: &mut Replica) {
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();
    while let Some((collection, index)) = replica.state.builds().first().copied() {
        replica.run(Op::BuildIndex { collection, index }).unwrap();
    }
}

fn rejection(replica: &mut Replica, col: &str, action: Action) -> Error {
    replica.run(Op::Write(write("db", col, action))).unwrap_err()
}

#[test]
fn rules_from_before_their_enforcement_get_their_indexes() {
    let mut replica = Replica::at_level(3);
    replica.save("db", "people", "ann", r#"{"mail":"a"}"#);
    replica.save("db", "orders", "o", r#"{"buyer":"ann"}"#);
    for (id, rules) in [
        ("mail", r#"{"people":[{"mail":{"type":"unique"}}]}"#),
        ("buyer", r#"{"orders":[{"buyer":{"type":"referenced","collectionreferenced":"people"}}]}"#),
        ("note", r#"{"note":"text"}"#),
    ] {
        replica.save("db", "_rules", id, rules);
    }

    raise_and_build(&mut replica);
    assert_eq!(rejection(&mut replica, "people", save("twin", r#"{"mail":"a"}"#)).code(), ErrorCode::Conflict);
    assert_eq!(rejection(&mut replica, "people", delete("ann")).code(), ErrorCode::Conflict);
    replica.save("db", "people", "bob", r#"{"mail":"b"}"#);
    assert!(replica.body("db", "_rules", "note").is_some());
}

#[test]
fn a_compound_index_keeps_one_key_for_each_path() {
    let mut replica = Replica::at_level(9);
    let definition = IndexDefinition::parse(br#"{"keys":[["l.a",1],["l.b",1]],"unique":true}"#).unwrap();
    replica
        .run(Op::CreateIndex { db: database("db"), col: collection("c"), definition: Box::new(definition) })
        .unwrap();
    replica.save("db", "c", "x", r#"{"l":[{"a":1,"b":1},{"a":2}]}"#);

    raise_and_build(&mut replica);
    let mut replica = Replica::on(replica.state.store().clone());
    assert_eq!(rejection(&mut replica, "c", save("twin", r#"{"l":[{"a":2,"b":1}]}"#)).code(), ErrorCode::Conflict);

    let parallel = rejection(&mut replica, "c", save("z", r#"{"l":[{"a":7,"b":7},{"a":8,"b":8}]}"#));
    assert!(parallel.message().contains("drop it and create it again"), "{parallel}");
}
