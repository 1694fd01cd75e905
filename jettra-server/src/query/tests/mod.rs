//! Runs queries on in-memory collections, and compares the results with those of a full scan.

mod arrays;
mod costs;
mod insertion_order;
mod plans;
mod search;
mod shapes;
mod vector_search;
mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use serde_json::Value;

use super::logical::{IndexChoice, Scan};
use super::source::{Entry, Found, Index, Items, Source};
use super::*;
use crate::document::ValueModel;
use crate::document::filter::Filter;
use crate::document::index::IndexDefinition;
use crate::document::index::contents::Contents;
use crate::document::index::multikey::Multikey;
use crate::document::sort::{NaturalOrder, Sort};
use crate::error::Result;
use crate::feature::LEVEL;
use crate::state::InsertPosition;
use crate::storage::Order;

/// An in-memory collection with indexes.
struct Memory {
    documents: BTreeMap<String, Bytes>,
    indexes: Vec<Index>,
    entries: BTreeMap<u64, BTreeSet<(Vec<u8>, String)>>,
    model: ValueModel,
    /// `None` is the order by `_id`.
    order: Option<NaturalOrder>,
}

impl Memory {
    fn new(documents: &[String], indexes: &[&str]) -> Memory {
        Memory::in_model(ValueModel::Json, documents, indexes)
    }

    fn in_model(model: ValueModel, documents: &[String], indexes: &[&str]) -> Memory {
        let mut memory =
            Memory { documents: BTreeMap::new(), indexes: Vec::new(), entries: BTreeMap::new(), model, order: None };
        let definitions: Vec<_> = indexes
            .iter()
            .map(|index| IndexDefinition::asked(model.value(index.as_bytes())).unwrap().unwrap())
            .map(|index| IndexDefinition { key_version: index.newest_key_version(), ..index })
            .collect();
        // A document that an index rejects is not written.
        let is_taken =
            |document: &&String| definitions.iter().all(|index| index.keys_of(&with_id(0, document)).is_ok());
        for (n, document) in documents.iter().filter(is_taken).enumerate() {
            let body = crate::document::json::compact(&with_id(n, document), model).unwrap().into_owned();
            let id = crate::document::DocumentId::of_text(
                &if model.is_bson() { format!("\"{n:03}\"") } else { format!("{n:03}") },
                model,
            );
            memory.documents.insert(id.unwrap().into(), body.into());
        }
        for (id, definition) in (0..).zip(definitions) {
            let mut multikey = Multikey::initial(&definition, LEVEL);
            let mut contents = Contents::NONE;
            let entries = memory.entries.entry(id).or_default();
            for (name, body) in &memory.documents {
                let keys = definition.keys_of(body).unwrap();
                multikey.record(&definition, body, keys.len(), LEVEL, 0);
                contents = contents.with(&definition.keys, model.value(body));
                entries.extend(keys.into_iter().map(|key| (key, name.clone())));
            }
            memory.indexes.push(Index { id, definition: definition.into(), is_ready: true, multikey, contents });
        }
        memory
    }

    /// Positions have no relation to the order of the ids.
    fn position_of(&self, id: &str) -> Option<InsertPosition> {
        self.order.map(|_| InsertPosition::new(xxhash_rust::xxh3::xxh3_64(id.as_bytes()), 0))
    }

    fn source(self: &Arc<Self>) -> Arc<dyn Source> {
        self.clone()
    }

    /// A database in which every collection is this one.
    fn database(self: &Arc<Self>) -> Arc<Database> {
        let source = self.source();
        Arc::new(Database::new(self.model, move |_| source.clone()))
    }

    fn ids(&self, found: impl Iterator<Item = Result<Found>>) -> Vec<String> {
        found.map(|found| found.unwrap().id).collect()
    }
}

fn scan_of(filter: &Filter, sort: &Sort, hint: Option<&str>) -> Scan {
    Scan { sort: sort.clone(), hint: hint.map(|name| IndexChoice::Name(name.into())), ..Scan::new("c", filter.clone()) }
}

fn with_id(n: usize, document: &str) -> Bytes {
    let comma = if document.len() > 2 { "," } else { "" };
    Bytes::from(format!("{{\"_id\":\"{n:03}\"{comma}{}", &document[1..]))
}

fn in_order<T: Send + 'static>(items: Vec<T>, order: Order) -> Items<T> {
    match order {
        Order::Ascending => Box::new(items.into_iter().map(Ok)),
        Order::Descending => Box::new(items.into_iter().rev().map(Ok)),
    }
}

impl Source for Memory {
    fn count_entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, _: &Budget) -> Result<Option<u64>> {
        let entries = self.entries(index, from, to, Order::Ascending);
        Ok(entries
            .map(|entry| (entry.unwrap().key.len() < crate::document::index::key::KEY_PREFIX_BYTES).then_some(1_u64))
            .sum())
    }

    fn model(&self) -> ValueModel {
        self.model
    }

    fn indexes(&self) -> &[Index] {
        &self.indexes
    }

    fn natural_order(&self) -> NaturalOrder {
        self.order.unwrap_or(NaturalOrder::ById)
    }

    fn position(&self, id: &str) -> Result<Option<InsertPosition>> {
        Ok(self.position_of(id).filter(|_| self.documents.contains_key(id)))
    }

    fn by_position(&self, first: Option<InsertPosition>, order: Order) -> Items<Entry> {
        let entry = |id: &String| Entry { key: Bytes::new(), position: self.position_of(id), id: id.clone() };
        let mut entries: Vec<_> = self.documents.keys().map(entry).collect();
        entries.retain(|entry| match order {
            Order::Ascending => entry.position >= first,
            Order::Descending => first.is_none() || entry.position <= first,
        });
        entries.sort();
        in_order(entries, order)
    }

    fn count(&self) -> u64 {
        self.documents.len() as u64
    }

    fn document(&self, id: &str) -> Result<Option<Bytes>> {
        Ok(self.documents.get(id).cloned())
    }

    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<Found> {
        let is_inside = |id: &str| {
            let above = match from {
                Bound::Included(from) => id >= from,
                Bound::Excluded(from) => id > from,
                Bound::Unbounded => true,
            };
            above
                && match to {
                    Bound::Included(to) => id <= to,
                    Bound::Excluded(to) => id < to,
                    Bound::Unbounded => true,
                }
        };
        let found = self
            .documents
            .iter()
            .filter(|(id, _)| is_inside(id))
            .map(|(id, body)| Found { id: id.clone(), body: body.clone() });
        in_order(found.collect(), order)
    }

    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<Entry> {
        let is_inside = |key: &[u8]| key >= from && to.is_none_or(|to| key < to);
        let position = |id: &str| self.position_of(id).filter(|_| self.order == Some(NaturalOrder::ByInsertion));
        let mut found: Vec<_> = self.entries[&index]
            .iter()
            .filter(|(key, _)| is_inside(key))
            .map(|(key, id)| Entry { key: Bytes::from(key.clone()), position: position(id), id: id.clone() })
            .collect();
        found.sort();
        in_order(found, order)
    }
}

const INDEXES: [&str; 11] = [
    r#"{"field":"a"}"#,
    r#"{"keys":[["a",1],["b",-1]]}"#,
    r#"{"keys":[["b",-1]],"name":"down"}"#,
    r#"{"keys":[["b",-1],["a",1]]}"#,
    r#"{"field":"b,c","sparse":true}"#,
    r#"{"field":"l.s"}"#,
    r#"{"field":"a","name":"some","filter":{"b":{"$gte":2}}}"#,
    r#"{"field":"t"}"#,
    r#"{"field":"t,a"}"#,
    r#"{"field":"a,_id","unique":true}"#,
    r#"{"field":"_id,b","unique":true}"#,
];

fn value() -> impl Strategy<Value = String> {
    prop_oneof![
        4 => (0..6i32).prop_map(|n| n.to_string()),
        1 => (0..6i32).prop_map(|n| format!("{n}.50")),
        2 => (1..4i32, prop_oneof![Just(""), Just(".05"), Just("00")]).prop_map(|(n, more)| format!("-{n}{more}")),
        1 => Just("null".to_owned()),
        1 => Just("true".to_owned()),
        2 => "[xy]{0,2}".prop_map(|text| format!("{text:?}")),
        1 => prop::collection::vec(0..5i32, 0..3).prop_map(|all| format!("{all:?}").replace(' ', "")),
        1 => prop::sample::select(vec!["[[1,2]]", "[[null]]", r#"[["xy"],3]"#, r#"{"s":1}"#]).prop_map(str::to_owned),
    ]
}

/// Strings with a long common prefix, whose lengths are near the limit at which index keys are truncated.
fn long() -> impl Strategy<Value = String> {
    let lengths = prop::sample::select(vec![1_000, 1_004, 1_006, 1_012, 1_018, 1_022, 1_100, 2_100]);
    (lengths, 0..3i32).prop_map(|(length, n)| format!("\"{}{n}\"", "z".repeat(length)))
}

fn document() -> impl Strategy<Value = String> {
    let long = prop::option::weighted(0.25, long());
    let some = |all: Vec<(&'static str, Option<String>)>| {
        let members: Vec<String> =
            all.into_iter().filter_map(|(name, value)| Some(format!("{name:?}:{}", value?))).collect();
        format!("{{{}}}", members.join(","))
    };
    let lines = prop::collection::vec(0..4i32, 0..3)
        .prop_map(|all| format!("[{}]", all.iter().map(|n| format!("{{\"s\":{n}}}")).collect::<Vec<_>>().join(",")));
    let opt = || prop::option::weighted(0.8, value());
    (opt(), opt(), opt(), prop::option::of(lines), long)
        .prop_map(move |(a, b, c, l, t)| some(vec![("a", a), ("b", b), ("c", c), ("l", l), ("t", t)]))
}

fn filter() -> impl Strategy<Value = String> {
    let path =
        prop_oneof![4 => Just("a"), 3 => Just("b"), 1 => Just("c"), 2 => Just("l.s"), 1 => Just("t"), 1 => Just("_id")];
    let operand = || prop_oneof![9 => value(), 1 => long()];
    let condition = prop_oneof![
        3 => operand(),
        3 => (prop_oneof![Just("$gt"), Just("$gte"), Just("$lt"), Just("$lte"), Just("$ne"), Just("$eq")], operand()).prop_map(|(op, value)| format!("{{{op:?}:{value}}}")),
        1 => (0..4i32, 0..6i32).prop_map(|(a, b)| format!(r#"{{"$gte":{a},"$lt":{b}}}"#)),
        1 => prop::collection::vec(operand(), 0..4).prop_map(|all| format!(r#"{{"$in":[{}]}}"#, all.join(","))),
        1 => any::<bool>().prop_map(|is| format!(r#"{{"$exists":{is}}}"#)),
        1 => prop_oneof![Just("number"), Just("string"), Just("array"), Just("int"), Just("bool")].prop_map(|name| format!(r#"{{"$type":{name:?}}}"#)),
        1 => (0..4i32, 0..6i32).prop_map(|(a, b)| format!(r#"{{"$elemMatch":{{"$gte":{a},"$lt":{b}}}}}"#)),
        1 => prop::sample::select(vec![r#"{"$elemMatch":{"$eq":1}}"#, r#"{"$regex":"^x"}"#, r#"{"$eq":null}"#, r#"{"$ne":null}"#])
            .prop_map(|condition| format!(r#"{{"$elemMatch":{condition}}}"#)),
        1 => prop_oneof![Just("^x"), Just("y"), Just("^xy?")].prop_map(|text| format!(r#"{{"$regex":{text:?}}}"#)),
    ];
    let one = (path, condition).prop_map(|(path, condition)| format!("{{{path:?}:{condition}}}")).boxed();
    prop_oneof![
        1 => Just("{}".to_owned()),
        5 => one.clone(),
        4 => (one.clone(), one.clone()).prop_map(|(a, b)| format!(r#"{{"$and":[{a},{b}]}}"#)),
        2 => (one.clone(), one.clone()).prop_map(|(a, b)| format!(r#"{{"$or":[{a},{b}]}}"#)),
        1 => (one.clone(), one.clone(), one).prop_map(|(a, b, c)| format!(r#"{{"$and":[{c},{{"$or":[{a},{b}]}}]}}"#)),
    ]
}

fn sort() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec![
        "", "", "a", "a:desc", "b:desc", "b", "a,b:desc", "a:desc,b", "b,c", "l.s", "l.s:desc", "t", "t:desc",
        "_id:desc", "a,_id", "c,a",
    ])
}

/// Computes the expected ids by testing every document, without indexes.
fn by_looking_at_all(memory: &Memory, filter: &Filter, sort: &Sort) -> Vec<String> {
    let mut found: Vec<_> = memory.documents.iter().filter(|(_, body)| filter.matches(body).unwrap()).collect();
    if sort.is_natural() || memory.order == Some(NaturalOrder::ByInsertion) {
        found.sort_by_cached_key(|(id, _)| memory.position_of(id));
    }

    if !sort.is_natural() {
        found.sort_by_cached_key(|(_, body)| sort.values(body));
    } else if !sort.is_by_id() {
        found.reverse();
    }
    found.into_iter().map(|(id, _)| id.clone()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(128, 2_400)))]

    #[test]
    fn indexes_change_nothing_but_the_time(
        documents in prop::collection::vec(document(), 0..24),
        filter in filter(),
        sort in sort(),
        (offset, limit) in (0usize..4, prop::option::of(1usize..8)),
    ) {
        let memory = Arc::new(Memory::new(&documents, &INDEXES));
        let text = filter;
        let filter = Filter::parse(text.as_bytes(), ValueModel::Json);
        // A numeric range over `_id` is rejected, with or without an index.
        prop_assume!(!filter.as_ref().is_err_and(|error| error.message().starts_with("_id is a string")));
        let (filter, sort) = (filter.unwrap(), Sort::parse(sort, ValueModel::Json).unwrap());
        let want = by_looking_at_all(&memory, &filter, &sort);
        let budget = Budget::standalone(|| Ok(()));
        let hints = std::iter::once(None).chain(memory.indexes.iter().map(|index| Some(index.definition.name.as_str()))).chain([Some("_id")]);
        for hint in hints {
            let query = scan_of(&filter, &sort, hint);
            let Ok(results) = find(&memory.source(), &query, &budget) else {
                prop_assert!(hint.is_some());
                continue;
            };
            prop_assert_eq!(memory.ids(results), want.clone(), "{} hint {:?}", text, hint);
            // A count rejects a hint for an index that provides only the order.
            if let Ok(counted) = count(&memory.source(), &scan_of(&filter, &sort, hint), &budget) {
                prop_assert_eq!(counted, want.len() as u64, "{} hint {:?}", text, hint);
            }
            // Check one page by offset, and then all pages by cursor.
            let page: Vec<String> = want.iter().skip(offset).take(limit.unwrap_or(usize::MAX)).cloned().collect();
            prop_assert_eq!(memory.ids(find(&memory.source(), &Scan { offset, limit, ..query.clone() }, &budget).unwrap()), page, "{} hint {:?}", text, hint);
            let (mut all, mut after) = (Vec::new(), None);
            loop {
                let found: Vec<Found> = find(&memory.source(), &Scan { limit: Some(3), after: after.clone(), ..query.clone() }, &budget).unwrap().map(Result::unwrap).collect();
                let Some(last) = found.last() else { break };
                let token = Cursor::of(last, &sort).token(&filter, &sort);
                after = Some(Cursor::parse(&token, &filter, &sort).unwrap());
                all.extend(found.into_iter().map(|found| found.id));
                prop_assert!(all.len() <= want.len() + 3, "{} pages {:?} do not end, hint {:?}", text, all, hint);
            }
            prop_assert_eq!(all, want.clone(), "{} in pages, hint {:?}", text, hint);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(256, 100_000)))]

    #[test]
    fn queries_do_what_the_model_does(
        documents in model::any_documents(),
        (asked, by) in (model::any_filter(), model::any_sort()),
        index in prop::sample::select(&[
            r#"{"field":"a"}"#, r#"{"keys":[["a",-1],["b",1]]}"#, r#"{"field":"a.a"}"#, r#"{"field":"a.0","sparse":true}"#,
        ][..]),
    ) {
        // `Memory::new` assigns the ids.
        let bare = |mut document: Value| {
            document.as_object_mut().unwrap().retain(|name, _| name != "_id");
            document.to_string()
        };
        let memory = Arc::new(Memory::new(&documents.into_iter().map(bare).collect::<Vec<_>>(), &[index]));
        let stored = memory.documents.values().map(|body| serde_json::from_slice(body).unwrap());
        let mut want: Vec<Value> = stored.filter(|document| model::matches(&asked, document)).collect();
        model::sort(&mut want, &by);
        let want: Vec<&str> = want.iter().map(|document| document["_id"].as_str().unwrap()).collect();

        let (filter, sort) = (Filter::parse(asked.to_string().as_bytes(), ValueModel::Json).unwrap(), Sort::parse(&by.to_string(), ValueModel::Json).unwrap());
        let budget = Budget::standalone(|| Ok(()));
        for hint in ["_id", memory.indexes[0].definition.name.as_str()] {
            match find(&memory.source(), &scan_of(&filter, &sort, Some(hint)), &budget) {
                Ok(found) => prop_assert_eq!(&memory.ids(found), &want, "{} by {}, hint {}: {:?}", asked, by, hint, memory.documents),
                Err(error) => prop_assert!(hint != "_id", "{}", error),
            }
        }
        prop_assert_eq!(count(&memory.source(), &scan_of(&filter, &sort, None), &budget).unwrap(), want.len() as u64, "{}", asked);
    }
}

#[test]
fn a_negative_number_is_found_where_an_index_descends() {
    let documents = ["-12", "-12.5", "-1200", "-1200.05", "12"].map(|t| format!(r#"{{"t":{t},"b":5}}"#));
    for index in [r#"{"keys":[["t",-1]]}"#, r#"{"keys":[["t",-1],["b",1]]}"#] {
        let memory = Arc::new(Memory::new(&documents, &[index]));
        for (n, t) in ["-12", "-12.5", "-1200", "-1200.05"].into_iter().enumerate() {
            let filter = Filter::parse(format!(r#"{{"t":{t},"b":5}}"#).as_bytes(), ValueModel::Json).unwrap();
            let (sort, budget) = (Sort::by_id(ValueModel::Json), Budget::standalone(|| Ok(())));
            let found = find(&memory.source(), &scan_of(&filter, &sort, None), &budget).unwrap();
            assert_eq!(memory.ids(found), [format!("{n:03}")], "{t} by {index}");
            assert_eq!(count(&memory.source(), &scan_of(&filter, &sort, None), &budget).unwrap(), 1);
        }
    }
}

#[test]
fn an_index_does_not_hide_elem_match_results_in_nested_arrays() {
    let model = ValueModel::Bson;
    let documents = [r#"{"a":[[1,7]]}"#, r#"{"a":[{"1":7}]}"#, r#"{"a":[[7,1]]}"#].map(str::to_owned);
    let filter = Filter::parse(br#"{"a":{"$elemMatch":{"1":7}}}"#, model).unwrap();
    for indexes in [&[][..], &[r#"{"field":"a.1","model":"bson"}"#]] {
        let memory = Arc::new(Memory::in_model(model, &documents, indexes));
        let (sort, budget) = (Sort::by_id(model), Budget::standalone(|| Ok(())));
        let found = find(&memory.source(), &scan_of(&filter, &sort, None), &budget).unwrap();
        assert_eq!(memory.ids(found), ["\u{5}000", "\u{5}001"], "{indexes:?}");
    }
}

#[test]
fn what_fails_before_the_offset_is_told() {
    let memory = Arc::new(Memory::new(&vec!["{}".to_owned(); 30], &[]));
    let (filter, sort) = (Filter::all(ValueModel::Json), Sort::by_id(ValueModel::Json));
    let late = Budget::standalone(|| Err(crate::error::Error::timeout("too late")));
    let query = Scan { offset: 25, limit: Some(1), ..scan_of(&filter, &sort, None) };
    assert!(find(&memory.source(), &query, &late).unwrap().next().unwrap().is_err());
}

fn explained(memory: &Arc<Memory>, filter: &str, sort: &str, hint: Option<&str>) -> Result<Value> {
    let (filter, sort) = (Filter::parse(filter.as_bytes(), ValueModel::Json)?, Sort::parse(sort, ValueModel::Json)?);
    let budget = Budget::standalone(|| Ok(()));
    let query = Scan { limit: Some(100), ..scan_of(&filter, &sort, hint) };
    let told = explain(&memory.database(), &budget, 812, |executor| Ok(executor.scan(&query)?.count() as u64))?;
    Ok(serde_json::from_slice(&told).unwrap())
}

#[test]
fn a_plan_says_what_it_does_and_why() {
    let documents: Vec<String> =
        (0..120).map(|n| format!(r#"{{"total":{n},"lines":[{{"sku":"{}"}}]}}"#, n % 60)).collect();
    let memory =
        Arc::new(Memory::new(&documents, &[r#"{"field":"total"}"#, r#"{"field":"other"}"#, r#"{"field":"x,total"}"#]));
    let told = explained(&memory, r#"{"total":{"$gte":10},"lines.sku":"7"}"#, "total:desc", None).unwrap();
    let want = serde_json::json!({
        "plan": {"stage": "fetch", "filter": {"lines.sku": "7"}, "input": {"stage": "index", "index": "total", "direction": "backward", "range": ["[10", "∞)"]}},
        "candidates": [
            {"index": "total", "taken": true, "why": "range on total, gives the sort"},
            {"index": "other", "taken": false, "why": "no_condition"},
            {"index": "x,total", "taken": false, "why": "not_first_path"},
            {"index": "_id", "taken": false, "why": "no_condition"},
        ],
        "keysExamined": 110, "documentsExamined": 110, "returned": 1, "sortInMemory": false, "ms": told["ms"], "revision": 812,
        "advice": "an index on (\"lines.sku\", total) would examine 1 documents instead of 110",
    });
    assert_eq!(told, want);
    assert!(
        explained(&memory, "{}", "", Some("nix"))
            .unwrap_err()
            .message()
            .contains("there is no index \"nix\"; the indexes are total, other, x,total, _id")
    );
    assert!(explained(&memory, "{}", "", Some("total")).unwrap_err().message().contains("no_condition"));
    let told = explained(&memory, r#"{"$or":[{"total":5},{"other":1}]}"#, "", None).unwrap();
    assert_eq!((told["plan"]["input"]["stage"].as_str(), told["returned"].as_u64()), (Some("union"), Some(1)));
}

#[test]
fn a_sort_that_spills_returns_the_same_documents() {
    let documents: Vec<String> =
        (0..300).map(|n| format!(r#"{{"a":{},"pad":"{}"}}"#, n * 7 % 40, "x".repeat(n * 20))).collect();
    let (stored, pool) = (Arc::new(Memory::new(&documents, &[])), super::memory::tests::small_pool());
    let (filter, sort) = (Filter::all(ValueModel::Json), Sort::parse("a:desc", ValueModel::Json).unwrap());
    let [spilled, in_memory] = [Budget::new(&pool, || Ok(())), Budget::standalone(|| Ok(()))]
        .map(|budget| find(&stored.source(), &scan_of(&filter, &sort, None), &budget).unwrap());
    assert!(pool.spill().unwrap().used_bytes() > 0);
    assert!(spilled.eq(in_memory));
}

#[test]
fn what_indexes_say_of_what_is_missing_is_what_documents_say() {
    let many: Vec<String> = (0..3_000).map(|n| format!(r#"{{"n":{},"{}":1}}"#, 3_000 - n, ["a", "b"][n % 2])).collect();
    let elements = [r#"{"l":[{"y":1},{"x":2}]}"#.to_owned(), r#"{"l":[{"x":null}]}"#.to_owned()];
    let nulls = [r#"{"a":null,"b":1}"#.to_owned(), r#"{"b":2}"#.to_owned(), r#"{"a":null,"b":3}"#.to_owned()];
    for (documents, indexes, filter, sort) in [
        (&many[..], &[r#"{"field":"a"}"#, r#"{"field":"b"}"#][..], r#"{"$or":[{"a":1},{"b":1}]}"#, "n"),
        (&elements, &[r#"{"field":"l.x"}"#], r#"{"l":{"$elemMatch":{"x":null}}}"#, ""),
        (&elements, &[r#"{"field":"l.x"}"#], r#"{"l":{"$elemMatch":{"x":{"$exists":false}}}}"#, ""),
        (&nulls, &[r#"{"field":"a,b","unique":true}"#], r#"{"a":null}"#, "a,b"),
    ] {
        let memory = Arc::new(Memory::new(documents, indexes));
        let (filter, sort) =
            (Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap(), Sort::parse(sort, ValueModel::Json).unwrap());
        let want = by_looking_at_all(&memory, &filter, &sort);
        let budget = Budget::standalone(|| Ok(()));
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let query = Scan { limit: Some(1_000), after: after.clone(), ..scan_of(&filter, &sort, None) };
            let query = if documents.len() < 10 { Scan { limit: Some(1), ..query } } else { query };
            let found: Vec<Found> = find(&memory.source(), &query, &budget).unwrap().map(Result::unwrap).collect();
            let Some(last) = found.last() else { break };
            after = Some(Cursor::parse(&Cursor::of(last, &sort).token(&filter, &sort), &filter, &sort).unwrap());
            all.extend(found.into_iter().map(|found| found.id));
            assert!(all.len() <= want.len(), "{all:?}");
        }
        assert_eq!(all, want);
    }
}
