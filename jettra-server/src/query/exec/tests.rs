use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::*;
use crate::document::json::compact;
use crate::document::{Filter, Sort};
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::{Pipeline, Plan, Scan};
use crate::query::memory::tests::{assert_unused, small_pool};
use crate::query::memory::{Budget, Pool};
use crate::query::source::{Found, Items};

/// In-memory collections that record their scans.
#[derive(Default, Clone)]
pub(super) struct Store {
    pub collections: BTreeMap<&'static str, Vec<Bytes>>,
    pub asked: Arc<Mutex<Vec<String>>>,
}

impl Store {
    pub fn of(collections: &[(&'static str, &str)]) -> Store {
        let documents = |text: &str| {
            let json = compact(text.as_bytes(), ValueModel::Json).unwrap();
            ValueModel::Json.value(&json).elements().map(|element| Bytes::copy_from_slice(&element)).collect()
        };
        Store {
            collections: collections.iter().map(|(name, text)| (*name, documents(text))).collect(),
            ..Store::default()
        }
    }
}

impl Collections for Store {
    fn access(&self, _: &str, _: &Filter, _: &Sort) -> Result<Access> {
        Ok(Access { is_narrowed: false, is_ordered: true })
    }

    fn scan(
        &self,
        Scan { collection, filter, sort, offset, limit, .. }: &Scan,
        budget: &Budget,
    ) -> Result<Items<Found>> {
        self.asked.lock().push(format!(
            "{collection} {} {}",
            String::from_utf8_lossy(&filter.to_json()),
            String::from_utf8_lossy(&sort.to_json())
        ));
        if collection.starts_with('!') {
            return Err(Error::forbidden("not yours"));
        }
        let mut found = Vec::new();
        for document in self.collections.get(&**collection).into_iter().flatten() {
            budget.step()?;
            if filter.matches(document)? {
                found.push(document.clone());
            }
        }
        let key = |document: &Bytes| {
            sort.key(&ValueModel::Json.value(document).member("_id").map(Value::text).unwrap_or_default(), document)
        };
        if !sort.is_by_id() {
            found.sort_by_cached_key(key);
        }
        Ok(Box::new(
            found
                .into_iter()
                .skip(*offset)
                .take(limit.unwrap_or(usize::MAX))
                .map(|body| Ok(Found { id: String::new(), body })),
        ))
    }
}

fn start(store: &Store, pipeline: &str, pool: &Arc<Pool>) -> Result<Items<Bytes>> {
    let plan = Plan::aggregate("orders", Pipeline::parse(pipeline.as_bytes(), ValueModel::Json)?);
    super::run(plan, &Executor::new(Arc::new(store.clone()), Budget::new(pool, || Ok(()))))
}

fn run_in(store: &Store, pipeline: &str, pool: &Arc<Pool>) -> Result<Vec<String>> {
    let rows = start(store, pipeline, pool)
        .and_then(|rows| rows.map(|row| Ok(String::from_utf8(row?.to_vec()).unwrap())).collect());
    assert_unused(pool);
    rows
}

pub(super) fn run(store: &Store, pipeline: &str) -> Result<Vec<String>> {
    run_in(store, pipeline, &Pool::new(1 << 30, None))
}

fn shop() -> Store {
    Store::of(&[
        (
            "orders",
            r#"[{"_id":"o1","user":"u1","city":"Rome","total":12.50,"lines":[{"sku":"a","n":1},{"sku":"b","n":2}]},
                {"_id":"o2","user":"u2","city":"Oslo","total":18,"lines":[]},
                {"_id":"o3","user":"u1","city":"Rome","total":1.5,"lines":[{"sku":"a","n":5}]},
                {"_id":"o4","user":"u9","total":"free","a":{"x":1,"y":2}},
                {"_id":"o5","user":["u1","u2"],"city":null,"total":-0.5,"lines":7}]"#,
        ),
        (
            "users",
            r#"[{"_id":"u1","name":"Ann","level":1},{"_id":"u2","name":"Bob","level":2},{"_id":"u3","name":"Cid","level":2}]"#,
        ),
    ])
}

/// Asserts that each pipeline returns its expected result.
fn check(table: &[(&str, &str)]) {
    let store = shop();
    for (pipeline, want) in table {
        let found = run(&store, pipeline).unwrap_or_else(|error| panic!("{pipeline}: {error}"));
        assert_eq!(format!("[{}]", found.join(",")), *want, "{pipeline}");
    }
}

#[test]
fn n_is_an_expression_over_the_id_of_the_group() {
    let first = |n: &str| format!(r#"{{"f":{{"$firstN":{{"input":"$_id","n":{n}}}}}"#);
    let group = |n: &str| {
        format!(r#"[{{"$group":{},"_id":{{"big":{{"$gt":["$_id","o2"]}}}}}}}},{{"$unset":"_id"}}]"#, first(n))
    };

    check(&[
        (&group(r#"{"$add":[1,1]}"#), r#"[{"f":["o1","o2"]},{"f":["o3","o4"]}]"#),
        (&group(r#"{"$cond":["$big",3,1]}"#), r#"[{"f":["o1"]},{"f":["o3","o4","o5"]}]"#),
    ]);

    let window = format!(r#"[{{"$setWindowFields":{{"output":{}}}}}}}]"#, first(r#""$total""#));
    for pipeline in [group(r#""$total""#), window] {
        assert!(run(&shop(), &pipeline).unwrap_err().message().contains("n must be"), "{pipeline}");
    }
}

#[test]
fn automatic_buckets_keep_equal_values_together() {
    check(&[
        (
            r#"[{"$bucketAuto":{"groupBy":"$_id","buckets":2,"output":{"cities":{"$push":"$city"}}}}]"#,
            r#"[{"_id":{"min":"o1","max":"o4"},"cities":["Rome","Oslo","Rome"]},{"_id":{"min":"o4","max":"o5"},"cities":[null]}]"#,
        ),
        (
            r#"[{"$bucketAuto":{"groupBy":"$city","buckets":99}}]"#,
            r#"[{"_id":{"min":null,"max":"Oslo"},"count":2},{"_id":{"min":"Oslo","max":"Rome"},"count":1},{"_id":{"min":"Rome","max":"Rome"},"count":2}]"#,
        ),
        (
            r#"[{"$bucketAuto":{"groupBy":"$_id","buckets":4}},{"$skip":3}]"#,
            r#"[{"_id":{"min":"o4","max":"o5"},"count":2}]"#,
        ),
        (r#"[{"$skip":9},{"$bucketAuto":{"groupBy":"$_id","buckets":4}}]"#, "[]"),
    ]);
    let error = run(&shop(), r#"[{"$bucketAuto":{"groupBy":"$_id","buckets":4,"granularity":"R5"}}]"#).unwrap_err();
    assert!(error.message().contains("granularity"), "{error}");
}

#[test]
fn documents_take_the_place_of_the_collection() {
    let store = shop();
    let pipeline = r#"[{"$documents":[{"n":1},{"n":{"$add":[1,1]}}]},{"$match":{"n":2}},
        {"$unionWith":{"pipeline":[{"$documents":[{"n":3}]}]}}]"#;
    assert_eq!(run(&store, pipeline).unwrap(), [r#"{"n":2}"#, r#"{"n":3}"#]);
    assert!(store.asked.lock().is_empty());
    for invalid in [
        r#"[{"$documents":[1]}]"#,
        r#"[{"$documents":{"n":1}}]"#,
        r#"[{"$skip":1},{"$documents":[]}]"#,
        r#"[{"$facet":{"a":[{"$documents":[]}]}}]"#,
        r#"[{"$lookup":{"from":"users","as":"a","pipeline":[{"$documents":[]}]}}]"#,
    ] {
        assert!(run(&store, invalid).unwrap_err().message().contains("$documents"), "{invalid}");
    }
}

#[test]
fn rand_takes_an_empty_object_or_array() {
    let pipeline = r#"[{"$set":{"a":{"$rand":[]},"b":{"$rand":{}}}},
        {"$match":{"a":{"$gte":0,"$lt":1},"b":{"$gte":0,"$lt":1}}},{"$count":"n"}]"#;
    check(&[(pipeline, r#"[{"n":5}]"#)]);
    assert!(run(&shop(), r#"[{"$set":{"a":{"$rand":[1]}}}]"#).is_err());
}

#[test]
fn groups_come_in_the_order_of_their_first_documents() {
    check(&[
        (
            r#"[{"$group":{"_id":"$city","n":{"$sum":1},"total":{"$sum":"$total"},"avg":{"$avg":"$total"}}}]"#,
            r#"[{"_id":"Rome","n":2,"total":14.00,"avg":7},{"_id":"Oslo","n":1,"total":18,"avg":18},{"_id":null,"n":2,"total":-0.5,"avg":-0.5}]"#,
        ),
        (
            r#"[{"$match":{"city":"Rome"}},{"$group":{"_id":null,"least":{"$min":"$total"},"most":{"$max":"$total"},"n":{"$count":{}},"first":{"$first":"$_id"},"last":{"$last":"$_id"},"gone":{"$first":"$zz"}}}]"#,
            r#"[{"_id":null,"least":1.5,"most":12.50,"n":2,"first":"o1","last":"o3","gone":null}]"#,
        ),
        (
            r#"[{"$group":{"_id":null,"all":{"$push":"$city"},"set":{"$addToSet":"$city"},"none":{"$avg":"$zz"},"least":{"$min":"$city"}}}]"#,
            r#"[{"_id":null,"all":["Rome","Oslo","Rome",null],"set":["Rome","Oslo",null],"none":null,"least":"Oslo"}]"#,
        ),
        (
            r#"[{"$group":{"_id":{"$type":"$total"},"n":{"$sum":1}}}]"#,
            r#"[{"_id":"number","n":4},{"_id":"string","n":1}]"#,
        ),
        (r#"[{"$match":{"_id":"zz"}},{"$group":{"_id":null}}]"#, "[]"),
        (
            r#"[{"$unwind":"$lines"},{"$match":{"lines.n":{"$exists":true}}},{"$group":{"_id":null,"all":{"$stdDevPop":"$lines.n"},"sample":{"$stdDevSamp":"$lines.n"}}}]"#,
            r#"[{"_id":null,"all":1.699673171197595,"sample":2.0816659994661326}]"#,
        ),
        (
            r#"[{"$sortByCount":"$city"}]"#,
            r#"[{"_id":null,"count":2},{"_id":"Rome","count":2},{"_id":"Oslo","count":1}]"#,
        ),
        (
            r#"[{"$bucket":{"groupBy":"$total","boundaries":[0,10,20],"default":"other","output":{"ids":{"$push":"$_id"}}}}]"#,
            r#"[{"_id":0,"ids":["o3"]},{"_id":10,"ids":["o1","o2"]},{"_id":"other","ids":["o4","o5"]}]"#,
        ),
        (
            r#"[{"$match":{"total":{"$gte":0}}},{"$bucket":{"groupBy":"$total","boundaries":[0,100]}}]"#,
            r#"[{"_id":0,"count":3}]"#,
        ),
        (r#"[{"$count":"n"}]"#, r#"[{"n":5}]"#),
        (r#"[{"$skip":9},{"$count":"n"}]"#, "[]"),
    ]);
}

#[test]
fn documents_change_their_shape() {
    check(&[
        (r#"[{"$limit":1},{"$project":{"total":1,"city":true}}]"#, r#"[{"_id":"o1","city":"Rome","total":12.50}]"#),
        (r#"[{"$limit":1},{"$project":{"_id":0,"lines.sku":1}}]"#, r#"[{"lines":[{"sku":"a"},{"sku":"b"}]}]"#),
        (r#"[{"$limit":1},{"$project":{"lines":0,"_id":0,"user":false}}]"#, r#"[{"city":"Rome","total":12.50}]"#),
        (
            r#"[{"$limit":1},{"$project":{"double":{"$multiply":["$total",2]},"who":"$user","city":1,"no":"$zz"}}]"#,
            r#"[{"_id":"o1","city":"Rome","double":25.00,"who":"u1"}]"#,
        ),
        (r#"[{"$match":{"_id":"o4"}},{"$project":{"_id":0,"a":{"x":1}}}]"#, r#"[{"a":{"x":1}}]"#),
        (r#"[{"$match":{"_id":"o4"}},{"$project":{"_id":"$user"}}]"#, r#"[{"_id":"u9"}]"#),
        (
            r#"[{"$match":{"_id":"o4"}},{"$addFields":{"a.x":"$user","a.z":3,"total":"$$REMOVE","b":{"c":1}}}]"#,
            r#"[{"_id":"o4","user":"u9","a":{"x":"u9","y":2,"z":3},"b":{"c":1}}]"#,
        ),
        (
            r#"[{"$match":{"_id":"o3"}},{"$set":{"lines.n":0}},{"$unset":["user","city","total"]}]"#,
            r#"[{"_id":"o3","lines":[{"sku":"a","n":0}]}]"#,
        ),
        (
            r#"[{"$match":{"_id":"o5"}},{"$set":{"lines.n":0}},{"$project":{"lines":1}}]"#,
            r#"[{"_id":"o5","lines":{"n":0}}]"#,
        ),
        (r#"[{"$match":{"_id":"o4"}},{"$unset":"a.x"},{"$project":{"a":1,"_id":0}}]"#, r#"[{"a":{"y":2}}]"#),
        (r#"[{"$match":{"_id":"o4"}},{"$replaceRoot":{"newRoot":"$a"}}]"#, r#"[{"x":1,"y":2}]"#),
        (r#"[{"$match":{"_id":"o4"}},{"$replaceWith":{"u":"$user"}}]"#, r#"[{"u":"u9"}]"#),
    ]);
}

#[test]
fn arrays_are_unwound() {
    check(&[
        (
            r#"[{"$unwind":"$lines"},{"$project":{"lines":1}}]"#,
            r#"[{"_id":"o1","lines":{"sku":"a","n":1}},{"_id":"o1","lines":{"sku":"b","n":2}},{"_id":"o3","lines":{"sku":"a","n":5}},{"_id":"o5","lines":7}]"#,
        ),
        (
            r#"[{"$unwind":{"path":"$lines","includeArrayIndex":"at.n","preserveNullAndEmptyArrays":true}},{"$match":{"_id":{"$in":["o2","o3","o4"]}}},{"$project":{"lines":1,"at":1}}]"#,
            r#"[{"_id":"o2","at":{"n":null}},{"_id":"o3","lines":{"sku":"a","n":5},"at":{"n":0}},{"_id":"o4","at":{"n":null}}]"#,
        ),
    ]);
}

#[test]
fn other_collections_are_looked_up() {
    check(&[
        (
            r#"[{"$lookup":{"from":"users","localField":"user","foreignField":"_id","as":"who"}},{"$project":{"who.name":1}}]"#,
            r#"[{"_id":"o1","who":[{"name":"Ann"}]},{"_id":"o2","who":[{"name":"Bob"}]},{"_id":"o3","who":[{"name":"Ann"}]},{"_id":"o4","who":[]},{"_id":"o5","who":[{"name":"Ann"},{"name":"Bob"}]}]"#,
        ),
        (
            r#"[{"$limit":2},{"$lookup":{"from":"users","localField":"user","foreignField":"_id","pipeline":[{"$project":{"_id":0,"level":1}}],"as":"a.who"}},{"$project":{"a":1}}]"#,
            r#"[{"_id":"o1","a":{"who":[{"level":1}]}},{"_id":"o2","a":{"who":[{"level":2}]}}]"#,
        ),
        (
            r#"[{"$limit":2},{"$lookup":{"from":"users","let":{"total":"$total","id":"$_id"},"pipeline":[{"$match":{"$expr":{"$lt":[{"$multiply":["$level",8]},"$$total"]}}},{"$project":{"_id":1,"of":"$$id"}}],"as":"r"}},{"$project":{"r":1}}]"#,
            r#"[{"_id":"o1","r":[{"_id":"u1","of":"o1"}]},{"_id":"o2","r":[{"_id":"u1","of":"o2"},{"_id":"u2","of":"o2"},{"_id":"u3","of":"o2"}]}]"#,
        ),
        (
            r#"[{"$limit":1},{"$lookup":{"from":"nobody","pipeline":[],"as":"r"}},{"$project":{"r":1}}]"#,
            r#"[{"_id":"o1","r":[]}]"#,
        ),
    ]);
    let store = shop();
    run(&store, r#"[{"$lookup":{"from":"users","localField":"user","foreignField":"_id","as":"who"}}]"#).unwrap();
    assert_eq!(
        std::mem::take(&mut *store.asked.lock()),
        [
            "orders {} {}",
            r#"users {"_id":"u1"} {}"#,
            r#"users {"_id":"u2"} {}"#,
            r#"users {"_id":"u9"} {}"#,
            r#"users {"_id":{"$in":["u1","u2"]}} {}"#
        ],
        "u1 is asked once"
    );
    assert!(
        run(&store, r#"[{"$lookup":{"from":"!secret","localField":"a","foreignField":"b","as":"c"}}]"#)
            .unwrap_err()
            .message()
            .contains("not yours")
    );
}

#[test]
fn facets_see_the_same_documents() {
    check(&[(
        r#"[{"$match":{"city":"Rome"}},{"$facet":{"n":[{"$count":"n"}],"top":[{"$sort":{"total":-1}},{"$limit":1},{"$project":{"total":1}}],"none":[{"$match":{"x":1}}]}}]"#,
        r#"[{"n":[{"n":2}],"top":[{"_id":"o1","total":12.50}],"none":[]}]"#,
    )]);
    // The input is too large to buffer, so the earlier stages run again for each facet.
    let document = |n: usize| Bytes::from(format!(r#"{{"_id":"{n:05}","text":"{}"}}"#, "x".repeat(10_000)));
    let store = Store { collections: [("orders", (0..3_000).map(document).collect())].into(), ..Store::default() };
    let answer = run(
        &store,
        r#"[{"$facet":{"n":[{"$count":"n"}],"last":[{"$sort":{"_id":-1}},{"$limit":1},{"$unset":"text"}]}}]"#,
    )
    .unwrap();
    assert_eq!(answer, [r#"{"n":[{"n":3000}],"last":[{"_id":"02999"}]}"#]);
    assert_eq!(std::mem::take(&mut *store.asked.lock()).len(), 3);
}

#[test]
fn what_a_pipeline_starts_with_is_asked_of_the_collection() {
    for (pipeline, asked) in [
        (
            r#"[{"$match":{"a":1}},{"$match":{"b":2}},{"$sort":{"c":-1}},{"$limit":3}]"#,
            r#"orders {"a":1,"b":2} {"c":-1}"#,
        ),
        (r#"[{"$sort":{"c":1}},{"$match":{"a":1}}]"#, r#"orders {"a":1} {"c":1}"#),
        (r#"[{"$limit":1},{"$match":{"a":1}}]"#, "orders {} {}"),
    ] {
        let store = shop();
        run(&store, pipeline).unwrap();
        assert_eq!(std::mem::take(&mut *store.asked.lock()), [asked], "{pipeline}");
    }
}

fn padded_orders() -> Store {
    let document = |n: usize| {
        format!(
            r#"{{"_id":"{n:04}","k":{},"g":{},"o":{{"f{}":{n}}},"text":"{}{}"}}"#,
            n * 37 % 401,
            n % 7,
            n % 5,
            n % 90,
            "x".repeat(300)
        )
        .into()
    };
    Store { collections: [("orders", (0..900).map(document).collect())].into(), ..Store::default() }
}

#[test]
fn spilling_changes_no_row_and_no_order() {
    let accumulators = r#""sum":{"$sum":"$k"},"avg":{"$avg":"$k"},"n":{"$count":{}},"dev":{"$stdDevPop":"$k"},
        "first":{"$first":"$_id"},"none":{"$first":"$zz"},"last":{"$last":"$_id"},"min":{"$min":"$text"},
        "all":{"$push":"$o"},"gaps":{"$push":"$o.f1"},"set":{"$addToSet":"$text"},"merged":{"$mergeObjects":"$o"},
        "lastN":{"$lastN":{"input":"$k","n":3}},"maxN":{"$maxN":{"input":"$k","n":3}},
        "top":{"$topN":{"output":"$_id","sortBy":{"g":1},"n":3}},"bottom":{"$bottom":{"output":"$_id","sortBy":{"g":1}}}"#;
    let (store, pool) = (padded_orders(), small_pool());
    for pipeline in [
        r#"[{"$unset":"_id"},{"$sort":{"g":-1}}]"#,
        r#"[{"$sample":{"size":200,"seed":1}}]"#,
        r#"[{"$sortByCount":"$text"}]"#,
        &format!(r#"[{{"$group":{{"_id":"$k",{accumulators}}}}}]"#),
        &format!(r#"[{{"$group":{{"_id":"$g",{accumulators}}}}}]"#),
        r#"[{"$bucket":{"groupBy":"$g","boundaries":[1,2,4,6],"default":"other","output":{"all":{"$push":"$text"}}}}]"#,
        r#"[{"$limit":30},{"$lookup":{"from":"orders","localField":"k","foreignField":"k","as":"same"}}]"#,
        r#"[{"$facet":{"n":[{"$count":"n"}],"last":[{"$group":{"_id":"$k"}},{"$skip":390}]}}]"#,
    ] {
        assert!(run_in(&store, pipeline, &pool).unwrap() == run(&store, pipeline).unwrap(), "{pipeline}");
        assert!(run_in(&store, pipeline, &Pool::new(256 << 10, None)).is_err(), "{pipeline} does not spill");
    }
}

#[test]
fn a_single_value_beyond_the_memory_limit_names_its_stage() {
    for (pipeline, at) in [
        (r#"[{"$group":{"_id":null,"all":{"$push":"$text"}}}]"#, "0.$group"),
        (r#"[{"$facet":{"all":[{"$skip":1}]}}]"#, "0.$facet"),
        (r#"[{"$limit":1},{"$lookup":{"from":"orders","pipeline":[],"as":"all"}}]"#, "1.$lookup"),
    ] {
        let error = run_in(&padded_orders(), pipeline, &small_pool()).unwrap_err();
        assert!(error.message().contains(&format!("the stage {at} takes more than")), "{pipeline}: {error}");
        assert_eq!(error.detail("at").and_then(|at| at.as_str()), Some(at));
    }
}

#[test]
fn a_variable_cannot_be_copied_without_limit() {
    let store = Store::of(&[("orders", &format!(r#"[{{"_id":"a","text":"{}"}}]"#, "x".repeat(1 << 20)))]);
    let stages = format!(r#"[{{"$set":{{"a":[{}0]}}}}]"#, r#""$$v","#.repeat(900));
    let pipeline = format!(r#"[{{"$lookup":{{"from":"orders","as":"b","let":{{"v":"$text"}},"pipeline":{stages}}}}}]"#);
    assert!(run(&store, &pipeline).unwrap_err().message().contains("the values of let take more than 32 MiB"));
}

#[test]
fn a_sample_with_a_seed_is_always_the_same() {
    let store = shop();
    let sample = |seed: u32| {
        run(&store, &format!(r#"[{{"$sample":{{"size":3,"seed":{seed}}}}},{{"$project":{{"_id":1}}}}]"#)).unwrap()
    };
    assert_eq!((sample(1).len(), sample(1)), (3, sample(1)));
    assert!((2..20).any(|seed| sample(seed) != sample(1)));
    assert_eq!(run(&store, r#"[{"$sample":{"size":9}}]"#).unwrap().len(), 5);
}

#[test]
fn whatever_is_wrong_is_named_with_its_place() {
    let lookups = (0..21)
        .fold("[]".to_owned(), |inner, _| format!(r#"[{{"$lookup":{{"from":"b","as":"c","pipeline":{inner}}}}}]"#));
    let many = format!("[{}{{\"$skip\":1}}]", r#"{"$skip":1},"#.repeat(1_000));
    let store = shop();
    for (pipeline, at, told) in [
        (r#"{"$match":{}}"#, "", "a pipeline is an array"),
        (r#"[{"$match":{}},5]"#, "1", "a stage is an object"),
        (r#"[{"$match":{},"$limit":1}]"#, "0", "with one name"),
        (r#"[{"$grup":{}}]"#, "0.$grup", "did you mean $group?"),
        (r#"[{"$out":"x"},{"$limit":1}]"#, "0.$out", "must be the last stage"),
        (r#"[{"$merge":{}}]"#, "0.$merge.into", "a collection name"),
        (r#"[{"$graphLookup":{}}]"#, "0.$graphLookup", "$graphLookup needs from"),
        (&many, "", "more than 1000 stages"),
        (&lookups, &["0.$lookup.pipeline"; 21].join("."), "more than 20 deep"),
        (r#"[{"$match":{"a":{"$gtt":1}}}]"#, "0.$match.a.$gtt", "did you mean $gt?"),
        (r#"[{"$match":5}]"#, "0.$match", "a filter is a JSON object"),
        (r#"[{"$group":{"n":{"$sum":1}}}]"#, "0.$group", "needs an _id"),
        (r#"[{"$group":{"_id":1,"n":{"$summ":1}}}]"#, "0.$group.n.$summ", "did you mean $sum?"),
        (r#"[{"$group":{"_id":1,"n":5}}]"#, "0.$group.n", "{\"$sum\":\"$amount\"}"),
        (r#"[{"$group":{"_id":1,"a.b":{"$sum":1}}}]"#, "0.$group.a.b", "cannot contain dots"),
        (r#"[{"$group":{"_id":1,"n":{"$count":1}}}]"#, "0.$group.n.$count", "takes {}"),
        (r#"[{"$project":{"a":1,"b":0}}]"#, "0.$project.b", "only _id may differ"),
        (r#"[{"$project":{}}]"#, "0.$project", "at least one field"),
        (r#"[{"$project":{"a":1,"a.b":1}}]"#, "0.$project.a.b", "named twice"),
        (r#"[{"$set":{"t":{"$add":[1,{"$ad":1}]}}}]"#, "0.$set.t.$add.1.$ad", "did you mean $add?"),
        (r#"[{"$unset":5}]"#, "0.$unset", "takes a path"),
        (r#"[{"$sort":{"a":2}}]"#, "0.$sort", "1 (ascending)"),
        (r#"[{"$sort":{}}]"#, "0.$sort", "needs a path"),
        (r#"[{"$limit":0}]"#, "0.$limit", "at least 1, not 0"),
        (r#"[{"$skip":"1"}]"#, "0.$skip", "at least 0"),
        (r#"[{"$count":"$n"}]"#, "0.$count", "takes a field name"),
        (r#"[{"$unwind":"lines"}]"#, "0.$unwind", "takes a path such as"),
        (r#"[{"$unwind":{"path":"$a","x":1}}]"#, "0.$unwind.x", "has no argument \"x\""),
        (r#"[{"$lookup":{"from":"b","as":"c"}}]"#, "0.$lookup", "or a pipeline"),
        (r#"[{"$lookup":{"from":"b","localField":"x","as":"c"}}]"#, "0.$lookup", "together"),
        (
            r#"[{"$lookup":{"from":"b","pipeline":[{"$limt":1}],"as":"c"}}]"#,
            "0.$lookup.pipeline.0.$limt",
            "did you mean $limit?",
        ),
        (r#"[{"$lookup":{"from":"b","let":{"X":1},"pipeline":[],"as":"c"}}]"#, "0.$lookup.let.X", "lowercase letter"),
        (r#"[{"$facet":{"a":[{"$facet":{"b":[]}}]}}]"#, "0.$facet.a.0.$facet", "nested in $facet"),
        (r#"[{"$sample":{}}]"#, "0.$sample", "takes {\"size\""),
        (r#"[{"$replaceRoot":"$a"}]"#, "0.$replaceRoot", "newRoot"),
        (r#"[{"$bucket":{"groupBy":"$a","boundaries":[3,1]}}]"#, "0.$bucket.boundaries", "greater than the one before"),
        (
            r#"[{"$bucket":{"groupBy":"$a","boundaries":[1,3],"default":2}}]"#,
            "0.$bucket.default",
            "between the boundaries",
        ),
        // These errors occur during execution, not during parsing.
        (r#"[{"$bucket":{"groupBy":"$total","boundaries":[0,1]}}]"#, "0.$bucket", "give $bucket a default"),
        (r#"[{"$replaceWith":"$city"}]"#, "0.$replaceWith", "not an object"),
        (
            r#"[{"$set":{"n":{"$cond":[{"$eq":["$_id","o1"]},1e30,1.00001]}}},{"$group":{"_id":null,"n":{"$avg":"$n"}}}]"#,
            "1.$group.n.$avg",
            "more than 34 digits",
        ),
        (r#"[{"$set":{"x":{"$add":["$total",1]}}}]"#, "0.$set.x.$add", "takes numbers or dates, not \"free\""),
        (
            r#"[{"$skip":4},{"$group":{"_id":null,"n":{"$sum":{"$add":["$total",1e33]}}}}]"#,
            "1.$group.n.$sum.$add",
            "34 digits",
        ),
    ] {
        let error = run(&store, pipeline).unwrap_err();
        assert!(error.message().contains(told), "{pipeline}: {error}");
        assert_eq!(error.detail("at").and_then(|at| at.as_str()), Some(at), "{pipeline}");
    }
    for (pipeline, told) in [("[", "not JSON"), (&format!("[{}]", " ".repeat(17 << 20)), "the limit is 17825792")] {
        assert!(run(&store, pipeline).unwrap_err().message().contains(told));
    }
}

#[test]
fn the_deepest_pipeline_fits_the_stack() {
    // Test threads have a 2 MiB stack, like the server's threads. `$group` runs its input while the pipeline starts.
    let stages = r#",{"$skip":0}"#.repeat(998);
    let pipeline = (0..20).fold(r#"[{"$count":"n"}]"#.to_owned(), |inner, _| {
        format!(r#"[{{"$lookup":{{"from":"orders","as":"c","pipeline":{inner}}}}},{{"$group":{{"_id":null,"c":{{"$first":"$c"}}}}}}{stages}]"#)
    });
    let store = Store::of(&[("orders", r#"[{"_id":"x"}]"#)]);
    assert!(run(&store, &pipeline).unwrap().concat().contains(r#"{"n":1}"#));
}

#[test]
fn an_error_ends_the_answer() {
    let pipeline = r#"[{"$project":{"x":{"$add":["$total",1]}}}]"#;
    let answer: Vec<bool> = start(&shop(), pipeline, &small_pool()).unwrap().map(|document| document.is_ok()).collect();
    assert_eq!(answer, [true, true, true, false]);
}
