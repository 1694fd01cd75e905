//! The feature level that is stored with a view from level 9.

use super::*;
use crate::state::model::VIEW_LEVEL_DOC;
use crate::storage::keys;

const OLD: u64 = 9;
const OPTIONS: &str = r#"{"viewOn":"c","pipeline":[{"$project":{"first":"$a.0"}}]}"#;

fn op(name: &str, action: CollectionAction) -> Op {
    Op::Collection { db: database("db"), name: collection(name), action }
}

fn create(name: &str, validator_level: Option<u64>) -> Op {
    op(name, CollectionAction::Create { options: OPTIONS.to_owned(), validator_level })
}

/// A replica that creates the view `v` at the first of `levels`, and is then raised to the others.
fn raised(levels: &[u64]) -> Replica {
    let mut replica = Replica::at_level(levels[0]);
    replica.run(create("v", None)).unwrap();
    for &level in &levels[1..] {
        replica.run(Op::RaiseFeatureLevel { level }).unwrap();
    }
    replica
}

fn level_of(state: &State, name: &str) -> Option<u64> {
    let options = state.collection_options(&database("db"), name).unwrap();
    options.stored_level()
}

#[test]
fn only_a_direct_raise_from_level_9_stores_the_level() {
    for (levels, expected) in
        [(&[OLD, 14][..], Some(OLD)), (&[OLD, 13], None), (&[OLD, 13, 14], None), (&[10, 14], None)]
    {
        let replica = raised(levels);
        let store = replica.state.store();
        let reopened = State::open(store.clone()).unwrap();
        assert_eq!([&replica.state, &reopened].map(|state| level_of(state, "v")), [expected; 2], "{levels:?}");
        assert_eq!(reopened.collection_options(&database("db"), "v").unwrap().json(), OPTIONS);

        let record = store.get(&keys::current(system::SETTINGS, VIEW_LEVEL_DOC)).unwrap();
        assert_eq!(record.is_some(), expected.is_some(), "{levels:?}");
    }
}

#[test]
fn a_view_keeps_its_level_until_its_pipeline_changes() {
    let mut replica = raised(&[OLD, feature::LEVEL]);
    let alter = |changes: &str| op("v", CollectionAction::Alter { changes: changes.to_owned(), index: None });

    for repeated in [create("v", None), alter(OPTIONS), alter(r#"{"viewOn":"other"}"#)] {
        replica.run(repeated).unwrap();
        assert_eq!(level_of(&replica.state, "v"), Some(OLD));
    }

    replica.run(alter(r#"{"pipeline":[]}"#)).unwrap();
    replica.run(create("new", None)).unwrap();
    assert_eq!(["v", "new"].map(|name| level_of(&replica.state, name)), [None, None]);
}

#[test]
fn a_copy_carries_the_level_and_needs_members_that_store_it() {
    let mut replica = Replica::at_level(feature::VIEW_LEVELS);
    replica.run(create("v", Some(OLD))).unwrap();
    replica.run(create("new", None)).unwrap();
    assert_eq!(level_of(&replica.state, "v"), Some(OLD));

    let required = |name| replica.state.collection_options(&database("db"), name).unwrap().required_level();
    assert_eq!(["v", "new"].map(required), [Some(feature::VIEW_LEVELS), None]);
}

#[test]
fn the_catalog_of_a_point_before_the_raise_names_the_level() {
    let mut replica = raised(&[OLD]);
    let created = replica.index;
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();

    let catalog = replica.state.as_of(When::Rev(created)).unwrap().catalog().unwrap();
    let is_view = |saved: &Saved| matches!(saved, Saved::Options { changed_at, .. } if *changed_at == created);
    let is_level = |saved: &Saved| matches!(saved, Saved::ViewLevel { level: OLD, until } if *until == replica.index);
    assert!(catalog.iter().any(is_view) && catalog.iter().any(is_level), "{catalog:?}");

    let records = replica.state.backup(&replica.state.pin(), None).unwrap().map(Result::unwrap);
    assert!(records.map(|(key, value)| Saved::of(&key, &value).unwrap()).any(|saved| is_level(&saved)));
}
