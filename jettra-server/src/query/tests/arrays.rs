//! Compound and wildcard indexes over arrays: their keys, their plans and the cost of those.

use proptest::sample::select;
use serde_json::json;

use super::*;
use crate::document::index::key::KeyVersion;
use crate::document::path::Path;
use crate::query::logical::{FindProjection, Plan};

const MODELS: &[ValueModel] = &[ValueModel::Json, ValueModel::Bson];
const KEYS: &[&[&str]] = &[
    &["l.a", "l.b"],
    &["l.a", "l.b", "n"],
    &["n", "l.a", "l.b"],
    &["l.a", "n", "l.b"],
    &["l.m.a", "l.m.b", "l.a"],
    &["l.a", "l.m.a", "l.m.b"],
    &["l", "l.a"],
    &["l.0.a", "l.0.b", "t"],
    &["l.a", "l.1.b"],
    &["l.a", "l.b", "t"],
    &["t", "n"],
    &["n", "t"],
];

/// The arrays that a filter tests with `$elemMatch`.
const NESTINGS: &[&[&str]] = &[&[], &[], &["l"], &["l.m"], &["l.m", "l"]];

fn scalar() -> BoxedStrategy<Value> {
    let rare = vec![json!(null), json!(null), json!("x"), json!("z".repeat(1_100))];
    prop_oneof![10 => (0..3).prop_map(Value::from), 1 => select(rare)].boxed()
}

fn array(element: BoxedStrategy<Value>) -> BoxedStrategy<Value> {
    prop::collection::vec(element, 0..4).prop_map(Value::from).boxed()
}

fn object(names: [&'static str; 3], values: [BoxedStrategy<Value>; 3]) -> BoxedStrategy<Value> {
    let present = move |values: [Option<Value>; 3]| {
        Value::from_iter(names.into_iter().zip(values).filter_map(|(name, value)| Some((name, value?))))
    };
    values.map(|value| prop::option::weighted(0.8, value)).prop_map(present).boxed()
}

/// `odd` is the weight of unusual shapes.
fn record(odd: u32) -> BoxedStrategy<Value> {
    let leaf = || prop_oneof![60 => scalar(), odd => array(scalar())].boxed();
    let list = |item: BoxedStrategy<Value>, weight: u32| {
        let element = prop_oneof![60 => item.clone(), odd => scalar(), odd => array(item.clone())];
        prop_oneof![weight => array(element.boxed()), 20 => item].boxed()
    };
    let inner = list(object(["a", "b", "0"], [leaf(), leaf(), leaf()]), 3 * odd);
    object(["l", "n", "t"], [list(object(["a", "b", "m"], [leaf(), leaf(), inner]), 100), leaf(), array(scalar())])
}

fn condition() -> impl Strategy<Value = Value> {
    (0..12, scalar(), scalar()).prop_map(|(form, one, other)| match form {
        0 => json!({ "$gte": one }),
        1 | 2 => json!({ "$gte": one, "$lte": other }),
        3 => json!({ "$in": [one, other] }),
        4 => json!({ "$ne": one }),
        5 => json!({ "$ne": null }),
        6 => json!({ "$exists": one != 0 }),
        7 => json!({ "$in": [one, null] }),
        _ => one,
    })
}

/// Moves the conditions below `prefix` into an `$elemMatch`.
fn nest(filter: &mut serde_json::Map<String, Value>, prefix: &str) {
    let mut inner = serde_json::Map::new();
    filter.retain(|path, condition| {
        let rest = path.strip_prefix(&format!("{prefix}."));
        inner.extend(rest.map(|rest| (rest.to_owned(), condition.clone())));
        rest.is_none()
    });
    if !inner.is_empty() {
        filter.insert(prefix.to_owned(), json!({ "$elemMatch": inner }));
    }
}

fn clause(paths: &'static [&'static str]) -> impl Strategy<Value = Value> {
    let conditions = prop::collection::vec(prop::option::weighted(0.6, condition()), paths.len());
    (conditions, select(NESTINGS)).prop_map(move |(conditions, nested)| {
        let present = paths.iter().zip(conditions).filter_map(|(path, one)| Some(((*path).to_owned(), one?)));
        let mut filter = present.collect();
        nested.iter().for_each(|prefix| nest(&mut filter, prefix));
        Value::Object(filter)
    })
}

/// An index, and a filter and a sort on its paths.
fn query(paths: &'static [&'static str]) -> impl Strategy<Value = (Value, Value, Value)> {
    let direction = || select(&[1, 1, -1][..]);
    let index = (prop::collection::vec(direction(), paths.len()), 0..9).prop_map(move |(directions, form)| {
        let keys = Vec::from_iter(paths.iter().zip(directions));
        match form {
            0 | 1 => json!({ "keys": [["$**", 1]] }),
            2 => json!({ "keys": keys, "filter": { paths[0]: { "$exists": true } } }),
            _ => json!({ "keys": keys, "unique": form == 3 || form == 4, "sparse": form == 4 || form == 5 }),
        }
    });
    let filter = prop_oneof![
        6 => clause(paths),
        3 => (select(&["$and", "$or"][..]), clause(paths), clause(paths)).prop_map(|(op, a, b)| json!({ op: [a, b] })),
        1 => prop::collection::vec((0..6, clause(paths)), 16).prop_map(move |branches| {
            let branches = branches.into_iter().map(|(n, rest)| json!({ "$and": [{ paths[0]: n }, rest] }));
            json!({ "$or": Vec::from_iter(branches) })
        }),
    ];
    (index, filter, prop::collection::vec((select(paths), direction()), 0..3).prop_map(Value::from_iter))
}

fn definition(model: ValueModel, json: &Value) -> IndexDefinition {
    IndexDefinition::asked(model.value(json.to_string().as_bytes())).unwrap().unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(128, 12_000)))]

    #[test]
    fn no_index_over_arrays_changes_a_result(
        model in select(MODELS),
        (index, filter, sort) in select(KEYS).prop_flat_map(query),
        documents in prop_oneof![prop::collection::vec(record(1), 0..12), prop::collection::vec(record(12), 0..12)],
        (limit, after) in (prop::option::of(1usize..8), prop::option::of(0usize..4)),
        path in select(&["l.a", "l.b", "n", "t"][..]),
    ) {
        let mut documents = Vec::from_iter(documents.iter().map(Value::to_string));
        let unique = IndexDefinition { key_version: KeyVersion::PerElement, ..definition(model, &index) };
        let mut taken = BTreeSet::new();
        documents.retain(|document| {
            !unique.unique || unique.keys_of(document.as_bytes()).into_iter().flatten().all(|key| taken.insert(key))
        });
        let memory = Arc::new(Memory::in_model(model, &documents, &[&index.to_string()]));

        let filter = Filter::parse(filter.to_string().as_bytes(), model).unwrap();
        let sort = Sort::parse(&sort.to_string(), model).unwrap();
        let last = after.and_then(|n| by_looking_at_all(&memory, &filter, &sort).into_iter().nth(n));
        let after = last.map(|id| Cursor::of(&Found { body: memory.documents[&id].clone(), id }, &sort));
        let page = Scan { limit, after, ..scan_of(&filter, &sort, None) };
        for fields in [None, Some(format!(r#"{{"_id":0,"{path}":1}}"#))] {
            plans::check(&memory, &Plan::find(page.clone(), FindProjection::parse(fields.as_deref(), model).unwrap()))?;
        }

        let all = Scan::new("c", filter.clone());
        let counted = count(&memory.source(), &all, &Budget::standalone(|| Ok(()))).unwrap();
        prop_assert_eq!(counted, by_looking_at_all(&memory, &filter, &sort).len() as u64);
        plans::check(&memory, &Plan::distinct(all, Path::parse(path, model).unwrap()))?;
    }

    #[test]
    fn a_rebuilt_index_accepts_every_document_that_it_had(
        model in select(MODELS),
        paths in select(KEYS),
        (unique, sparse) in any::<(bool, bool)>(),
        document in record(12),
    ) {
        let old = definition(model, &json!({ "field": paths.join(","), "unique": unique, "sparse": sparse }));
        let new = IndexDefinition { key_version: KeyVersion::PerElement, ..old.clone() };
        if let Ok(keys) = old.keys_of(document.to_string().as_bytes()) {
            let rebuilt = new.keys_of(document.to_string().as_bytes()).unwrap();
            if unique && model.is_bson() {
                // Like MongoDB, it omits some keys for missing fields. An added key could be a new conflict.
                prop_assert!(rebuilt.iter().all(|key| keys.contains(key)));
            } else {
                prop_assert_eq!(rebuilt, keys);
            }
        }
    }
}

#[test]
fn an_array_costs_the_other_paths_neither_ranges_nor_order() {
    let post = |n: usize| {
        let attrs = json!([{ "k": "size", "v": n }, { "k": "weight", "v": n + 1 }]);
        let mut post = json!({ "tenant": 1, "at": n, "tags": ["a", "b"], "attrs": attrs });
        if n.is_multiple_of(100) {
            post["rare"] = json!({ "x": n });
        }
        post.to_string()
    };
    let posts = Vec::from_iter((0..400).map(post));

    let pages = r#"
        20 70 22 {"$match":{"tenant":1,"tags":"a","at":{"$lt":300}}},{"$sort":{"at":-1}},{"$limit":20}
        20 70 22 {"$match":{"tenant":1,"tags":"a","at":{"$gte":200,"$lt":220}}}"#;
    let repeated = r#"20 50 45 {"$match":{"tenant":1,"at":{"$lt":300}}},{"$sort":{"at":-1}},{"$limit":20}"#;
    let window = r#"20 40 20 {"$match":{"tenant":1,"at":{"$gte":200,"$lt":220}}}"#;
    let wildcard = r#"
        20 22 20 {"$match":{"at":{"$lt":300}}},{"$sort":{"at":-1}},{"$limit":20}
        20 20 20 {"$match":{"at":{"$gte":200,"$lt":220}}}"#;
    let elements = r#"
        1 1 1 {"$match":{"attrs":{"$elemMatch":{"k":"size","v":7}}}}
        5 5 5 {"$match":{"attrs":{"$elemMatch":{"k":"size","v":{"$gte":200,"$lt":205}}}}}
        2 400 400 {"$match":{"attrs.k":"size","attrs.v":7}}"#;
    let present = r#"4 4 4 {"$match":{"rare":{"$ne":null}}}"#;
    for (index, cases) in [
        (r#"{"keys":[["tags",1],["at",-1]]}"#, pages),
        (r#"{"field":"tenant,at,tags"}"#, repeated),
        (r#"{"field":"tenant,at,tags"}"#, window),
        (r#"{"keys":[["$**",1]]}"#, wildcard),
        (r#"{"field":"attrs.k,attrs.v"}"#, elements),
        (r#"{"field":"attrs.k,attrs.v","sparse":true,"unique":true}"#, elements),
        (r#"{"field":"rare","sparse":true}"#, present),
        (r#"{"field":"rare","filter":{"rare":{"$exists":true}}}"#, present),
        (r#"{"field":"rare.x","sparse":true}"#, &present.replace("rare", "rare.x")),
    ] {
        costs::check(&posts, &[index], cases);
    }
}

#[test]
fn empty_elements_do_not_conflict_in_a_unique_index_of_a_json_database() {
    let documents = [1, 2].map(|n| json!({ "l": [{ "a": n, "b": n }, {}] }).to_string());
    let memory = Memory::in_model(ValueModel::Json, &documents, &[r#"{"field":"l.a,l.b","unique":true}"#]);
    assert_eq!(memory.entries[&0].len(), 2);
}

#[test]
fn a_unique_index_on_one_position_has_one_key() {
    let document = r#"{"l":[{"a":1,"b":1},{"a":2,"b":2}]}"#.to_owned();
    let memory = Memory::in_model(ValueModel::Bson, &[document], &[r#"{"field":"l.0.a,l.0.b","unique":true}"#]);
    assert_eq!(memory.entries[&0].len(), 1);
}

#[test]
fn a_wildcard_index_with_too_many_array_paths_assumes_arrays_everywhere() {
    let many = Value::from_iter(
        (0..=crate::document::index::multikey::MAX_ARRAY_PATHS).map(|n| (format!("f{n}"), json!([1]))),
    );
    let memory = Arc::new(Memory::new(&[many.to_string(), r#"{"a":[1,9]}"#.into()], &[r#"{"keys":[["$**",1]]}"#]));

    assert_eq!(memory.indexes[0].multikey, Multikey::Anywhere);
    assert_eq!(explained(&memory, r#"{"a":{"$gt":4,"$lt":6}}"#, "", None).unwrap()["returned"], 1);
}
