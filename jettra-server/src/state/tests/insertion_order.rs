//! The stored form of collections that keep insertion order.

use super::*;
use crate::document::IndexDefinition;
use crate::storage::Order;

fn create(name: &str, options: &str) -> Op {
    let action = CollectionAction::Create { options: options.to_owned(), validator_level: None };
    Op::Collection { db: database("db"), name: collection(name), action }
}

fn index(definition: &str) -> Op {
    let definition = Box::new(IndexDefinition::parse(definition.as_bytes()).unwrap());
    Op::CreateIndex { db: database("db"), col: collection("c"), definition }
}

/// Operations after which `c` has the ids of [`EXPECTED`]. The positions have gaps, and the last operation fails.
pub(super) fn operations() -> Vec<Op> {
    let put = |col: &str, id: &str, v: u32| write("db", col, save(id, &format!(r#"{{"g":1,"v":{v}}}"#)));
    vec![
        create("c", r#"{"insertionOrder":true}"#),
        create("other", r#"{"insertionOrder":true}"#),
        index(r#"{"field":"v","unique":true}"#),
        index(r#"{"field":"g"}"#),
        Op::Batch(vec![put("c", "b", 1), put("other", "x", 1), put("c", "z", 2), put("c", "m", 3), put("c", "a", 4)]),
        Op::Batch(vec![write("db", "c", delete("b")), put("c", "z", 5), put("c", "y", 6), put("c", "b", 1)]),
        Op::UnorderedBatch(vec![put("c", "e", 7), put("c", "duplicate", 3), put("c", "d", 8)]),
        Op::Write(put("c", "a", 5)),
    ]
}

const EXPECTED: [&str; 7] = ["z", "m", "a", "y", "b", "e", "d"];

/// Checks the order of the collection and of equal keys, and that all entries agree with their documents.
pub(super) fn check(state: &State) {
    let view = state.collection_at(&database("db"), "c", &state.pin());
    for index in [view.order_index().unwrap(), view.indexes()[1].id] {
        let ids: Vec<_> = view.entries(index, &[], None, Order::Ascending).map(|entry| entry.unwrap().1).collect();
        assert_eq!(ids, EXPECTED);
    }
    scrub::scrub(state).unwrap();
}

#[test]
fn unique_indexes_ignore_positions_also_during_a_build() {
    let mut replica = Replica::at_level(feature::LEVEL);
    let outcomes = replica.apply_all(&Vec::from_iter(operations().into_iter().map(Command::new)));
    assert!(outcomes.last().unwrap().result.as_ref().unwrap_err().unique_key_holder().is_some());

    replica.run(index(r#"{"field":"g,v","unique":true}"#)).unwrap();
    replica.run(index(r#"{"field":"g,w","unique":true}"#)).unwrap();
    while let Some(&(collection, index)) = replica.state.builds().first() {
        replica.run(Op::BuildIndex { collection, index }).unwrap();
    }

    let indexes = replica.state.indexes(&database("db"), &collection("c"));
    assert_eq!([2, 3].map(|n| indexes[n].0.is_ready()), [true, false]);
    check(&replica.state);
}

#[test]
fn changing_the_default_order_does_not_count_as_renaming_the_database() {
    let mut replica = Replica::at_level(feature::LEVEL);
    let created = replica.save("db", "c", "a", "{}");
    for insertion_order in [Some(true), None] {
        replica.run(Op::AlterDatabase { name: database("db"), insertion_order }).unwrap();
    }

    let named_at = dump(replica.state.store()).iter().find_map(|(key, value)| match Saved::of(key, value).unwrap() {
        Saved::Database { named_at, .. } => Some(named_at),
        _ => None,
    });
    assert_eq!(named_at, Some(created));
}
