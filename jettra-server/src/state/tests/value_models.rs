//! Writes that were prepared for the wrong value model.

use super::*;
use crate::document::ValueModel;

#[test]
fn a_write_with_a_json_id_is_rejected_by_a_bson_database() {
    let mut replica = Replica::at_level(replay::BSON.level);
    replica.run(Op::CreateDatabase { name: database("db"), engine: None, model: ValueModel::Bson }).unwrap();

    let document = Document::parse(&Bytes::from_static(br#"{"_id":"a"}"#), 1 << 20, ValueModel::Bson).unwrap();
    let saved = document.with_client_id("a").unwrap();
    let key = saved.id.clone();
    replica.run(Op::Write(write("db", "c", Action::Save(saved)))).unwrap();

    for action in [save("a", "{}"), update("a", r#"{"n":1}"#), delete("a")] {
        let error = replica.run(Op::Write(write("db", "c", action))).unwrap_err();
        assert!(error.message().contains("was created as a bson database"), "{error}");
    }
    assert_eq!(replica.body("db", "c", key.as_str()).as_deref(), Some(r#"{"_id":"a"}"#));
    replica.run(Op::Write(write("db", "c", Action::Delete { id: key.clone() }))).unwrap();
    assert_eq!(replica.body("db", "c", key.as_str()), None);
}
