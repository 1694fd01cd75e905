//! Rules are enforced alike after a restart.

use super::*;
use crate::document::IndexDefinition;
use crate::state::command::{Allowance, Head};

/// A state at the newest feature level.
fn opened(store: &Arc<Store>) -> Replica {
    let mut replica = Replica::on(Arc::clone(store));
    replica.run(Op::RaiseFeatureLevel { level: crate::feature::LEVEL }).unwrap();
    replica
}

fn refused(replica: &mut Replica, op: Op) -> Error {
    replica.run(op).unwrap_err()
}

#[test]
fn rules_are_those_of_their_documents_whatever_happens_to_the_collection() {
    let store = Arc::new(Store::in_memory());
    let mut replica = opened(&store);
    let rules = r#"{"person":[{"age":{"type":"min_value","value":18}}]}"#;
    replica.save("db", "other", "r", rules);
    let rename =
        |from: &str, to: &str| Op::RenameCollection { db: database("db"), from: collection(from), to: collection(to) };
    replica.run(Op::DeleteCollection { db: database("db"), name: collection("_rules") }).unwrap();
    assert!(refused(&mut replica, rename("other", "_rules")).message().contains("not renamed"));
    replica.save("db", "_rules", "r", rules);
    assert!(refused(&mut replica, rename("_rules", "other_rules")).message().contains("not renamed"));
    let ends = IndexDefinition::parse(br#"{"field":"person.age.value","expireAfterSeconds":0}"#).unwrap();
    let ends = Op::CreateIndex { db: database("db"), col: collection("_rules"), definition: Box::new(ends) };
    assert!(refused(&mut replica, ends).message().contains("expireAfterSeconds"));

    let child = || Op::Write(write("db", "person", save("x", r#"{"age":5}"#)));
    assert!(refused(&mut replica, child()).message().contains("must be >= 18"));
    drop(replica);
    assert!(refused(&mut Replica::on(store), child()).message().contains("must be >= 18"));
}

#[test]
fn an_element_that_goes_is_missed_by_those_who_refer_to_it() {
    let mut replica = opened(&Arc::new(Store::in_memory()));
    let rule = r#"{"type":"referenced","collectionreferenced":"t","externalfield":"codes"}"#;
    replica.save("db", "_rules", "r", &format!(r#"{{"person":[{{"tag":{rule}}}]}}"#));
    replica.save("db", "t", "1", r#"{"codes":["a","b"]}"#);
    replica.save("db", "person", "ada", r#"{"tag":"b"}"#);
    let fewer = |codes: &str| Op::Write(write("db", "t", save("1", &format!(r#"{{"codes":{codes}}}"#))));
    assert!(refused(&mut replica, fewer(r#"["a"]"#)).message().contains("referenced by 'person'"));
    replica.run(fewer(r#"["b","c"]"#)).unwrap();
}

#[test]
fn rules_apply_to_a_recreated_or_renamed_collection() {
    let mut replica = opened(&Arc::new(Store::in_memory()));
    replica.save("db", "_rules", "r", r#"{"person":[{"mail":{"type":"unique"}}]}"#);
    let person = |id: &str| Op::Write(write("db", "person", save(id, r#"{"mail":"x"}"#)));
    let drop = || Op::DeleteCollection { db: database("db"), name: collection("person") };
    replica.run(person("ada")).unwrap();
    replica.run(drop()).unwrap();
    replica.run(person("ada")).unwrap();
    assert!(refused(&mut replica, person("grace")).message().contains("is unique"));

    replica.run(drop()).unwrap();
    for id in ["ada", "grace"] {
        replica.save("db", "people", id, r#"{"mail":"x"}"#);
    }
    let rename = Op::RenameCollection { db: database("db"), from: collection("people"), to: collection("person") };
    assert!(refused(&mut replica, rename.clone()).message().contains("make it in people first"));
    replica.run(Op::Write(write("db", "people", delete("ada")))).unwrap();
    let unique = IndexDefinition::parse(br#"{"field":"mail","unique":true,"sparse":true}"#).unwrap();
    let create = Op::CreateIndex { db: database("db"), col: collection("people"), definition: Box::new(unique) };
    replica.run(create).unwrap();
    let (of, index) = replica.state.builds()[0];
    replica.run(Op::BuildIndex { collection: of, index }).unwrap();
    replica.run(rename).unwrap();
    assert!(refused(&mut replica, person("ada")).message().contains("is unique"));
}

#[test]
fn a_referenced_document_does_not_expire() {
    let mut replica = opened(&Arc::new(Store::in_memory()));
    let rule = r#"{"type":"referenced","collectionreferenced":"country"}"#;
    let rules = |from: &str| write("db", "_rules", save("r", &format!(r#"{{"{from}":[{{"country":{rule}}}]}}"#)));
    let ends = |col: &str| {
        let ends = IndexDefinition::parse(br#"{"field":"until","expireAfterSeconds":0}"#).unwrap();
        Op::CreateIndex { db: database("db"), col: collection(col), definition: Box::new(ends) }
    };
    replica.run(ends("country")).unwrap();
    assert!(refused(&mut replica, Op::Write(rules("person"))).message().contains("cannot end by themselves"));
    let drop = Op::DeleteCollection { db: database("db"), name: collection("country") };
    replica.run(drop).unwrap();
    replica.run(Op::Write(rules("person"))).unwrap();
    assert!(refused(&mut replica, ends("country")).message().contains("cannot end by themselves"));
    replica.run(ends("person")).unwrap();
}

#[test]
fn short_commands_about_large_documents_are_bounded() {
    let mut replica = opened(&Arc::new(Store::in_memory()));
    replica.save("db", "c", "x", &format!(r#"{{"text":"{}"}}"#, "x".repeat(1 << 19)));
    let patches = |count: usize| Op::Batch((0..count).map(|_| write("db", "c", update("x", r#"{"n":1}"#))).collect());
    replica.run(patches(10)).unwrap();

    let memory = Allowance::Reserved { bytes: 1 << 30, is_final: true };
    let head = Head { time_ms: Some(replica.now_ms), memory, ..Head::default() };
    let outcome = replica.apply_encoded(&[Command::new(patches(300)).encode_with(&head)]).remove(0);
    assert!(outcome.result.unwrap_err().message().contains("MiB together"));
}

#[test]
fn databases_of_users_are_made_by_administrators() {
    let mut replica = opened(&Arc::new(Store::in_memory()));
    let user =
        |name: &str, role| NewUser::new(name.to_owned(), Roles::uniform(role, vec!["*".to_owned()]), String::new());
    for (name, role) in [("root", UserRole::Admin), ("eva", UserRole::Owner)] {
        let user = user(name, role);
        replica.run(Op::SetUser { user, only_if_no_admin: false, expected: None }).unwrap();
    }
    let save_as = |replica: &mut Replica, name: &str| {
        let rev = replica.state.user(name).unwrap().rev;
        let by = AuthContext { user: name.into(), rev, token: None, authorization: Default::default() };
        let command = Command::new(Op::Write(write("fresh", "c", save("x", "{}"))));
        let bytes = stamp(&command.encode_unstamped(Some(&by)), replica.now_ms).unwrap();
        replica.index += 1;
        let entry = LogEntry { index: replica.index, position: b"position", payload: Payload::Command(&bytes) };
        replica.state.apply(&[entry]).unwrap().remove(0).result
    };
    assert!(save_as(&mut replica, "eva").unwrap_err().message().contains("administrators make them"));
    save_as(&mut replica, "root").unwrap();
    save_as(&mut replica, "eva").unwrap();
}
