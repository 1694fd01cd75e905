use jettra_client::wire::SlowQuery;

use super::index_usage::IndexCounters;
use super::slow_log::{Entry, SlowLog};
use super::subject::{Description, Subject};
use crate::dialect::{self, Operation};
use crate::document::{IndexDefinition, ValueModel};
use crate::limits;

fn describe(statement: &str, model: ValueModel) -> Description {
    Subject::of_read(&dialect::parse(statement, &[], 0, model).unwrap()).describe()
}

#[test]
fn a_shape_has_no_values_and_names_the_indexes_for_its_query() {
    let cases = [
        (
            "db.c.find({b: {$gt: 1}, a: {x: 2}}).sort({t: -1}).limit(3)",
            "{a: ?, b: {$gt: ?}} sort {t: -1} limit ?",
            "c a 1, c t -1, c b 1",
        ),
        (
            "db.c.find({a: {$lt: 1}}).sort({a: -1, b: 1, _id: 1})",
            "{a: {$lt: ?}} sort {a: -1, b: 1, _id: 1}",
            "c a -1, c b 1",
        ),
        (
            "db.c.find({$or: [{b: /x/}, {a: {$nin: [1, 2]}}, {b: /y/}]})",
            "{$or: [{a: {$nin: ?}}, {b: {$regex: ?}}]}",
            "",
        ),
        ("db.c.find({$expr: {$ne: ['$a', [{$literal: '$x'}, {key: 1}]]}})", "{$expr: {$ne: [$a, ?]}}", ""),
        (
            "db.c.aggregate([{$match: {a: 1}}, {$lookup: {from: 'd', localField: 'l', foreignField: 'f', as: 'o'}}, {$set: {s: 2}}])",
            "[$match {a: ?}, $lookup d on f, $set]",
            "c a 1, d f 1",
        ),
        ("SELECT 'x', n + 1 FROM c WHERE a IN (1, 2) LIMIT 3", "?, n + ? FROM c WHERE a IN (?) LIMIT ?", "c a 1"),
        (
            "SELECT SUM(c.n) FROM c JOIN d ON c.l = d.f GROUP BY c.g",
            "SUM(n) FROM c JOIN d ON l = f GROUP BY g",
            "d f 1",
        ),
    ];
    for model in [ValueModel::Json, ValueModel::Bson] {
        for (statement, shape, indexes) in cases {
            let description = describe(statement, model);
            let keys = description.advice.iter().flat_map(|advice| {
                advice.index.keys.iter().map(|(path, direction)| format!("{} {path} {direction}", advice.collection))
            });
            assert_eq!((&*description.shape, &*keys.collect::<Vec<_>>().join(", ")), (shape, indexes));
        }
    }
}

#[test]
fn a_long_shape_is_truncated() {
    let fields: Vec<_> = (0..200).map(|n| format!("'größe{n}': 1")).collect();
    let shape = describe(&format!("db.c.find({{{}}})", fields.join(",")), ValueModel::Json).shape;
    assert!(shape.len() < 1032 && shape.ends_with('…'), "{shape}");
}

#[test]
fn an_index_with_equivalent_leading_keys_covers_the_advice() {
    let model = ValueModel::Json;
    let advised = describe("db.c.find({a: 1, b: 1}).sort({s: 1, t: -1})", model).advice.remove(0).index;
    for (keys, covers) in [
        ("a: 1, b: 1, s: 1, t: -1", true),
        ("b: -1, a: 1, s: -1, t: 1, u: 1", true),
        ("a: 1, b: 1, s: 1, t: 1", false),
        ("s: 1, t: -1, a: 1, b: 1", false),
        ("a: 1, b: 1", false),
    ] {
        let parsed = dialect::parse(&format!("db.c.createIndex({{{keys}}})"), &[], 0, model).unwrap();
        let Operation::CreateIndex { index, .. } = parsed else { panic!("{parsed:?}") };
        assert_eq!(advised.is_covered_by(&index.definition(model).unwrap().unwrap()), covers, "{keys}");
    }
}

#[test]
fn advice_names_the_collation_that_the_query_needs() {
    let swedish = IndexDefinition::parse(br#"{"field":"a","collation":{"locale":"sv"}}"#).unwrap();
    let simple = IndexDefinition::parse(br#"{"field":"a"}"#).unwrap();
    let lookup = "{$lookup: {from: 'd', localField: 'b', foreignField: 'a', as: 'm'}}";
    for (query, default, named, covered) in [
        ("find({a: 'x'}).collation({locale: 'sv'})", &simple, Some(&swedish), [false, true]),
        ("find({a: 1}).collation({locale: 'sv'})", &simple, None, [true, true]),
        ("find({a: 'x'})", &simple, None, [true, false]),
        ("find().sort({a: 1})", &swedish, None, [false, true]),
        ("find({a: /^x/})", &swedish, Some(&simple), [true, false]),
        (&format!("aggregate([{lookup}], {{collation: {{locale: 'sv'}}}})"), &simple, Some(&swedish), [false, true]),
    ] {
        let advice = describe(&format!("db.c.{query}"), ValueModel::Json).advice.remove(0);
        assert_eq!(advice.named_collation(default.collation()), named.map(IndexDefinition::collation), "{query}");
        assert_eq!(
            [&simple, &swedish].map(|index| advice.is_covered_by(index, default.collation())),
            covered,
            "{query}"
        );
    }
}

#[test]
fn a_full_log_evicts_the_shape_that_was_seen_least_recently() {
    let log = SlowLog::default();
    for (time, shape) in (0..).zip((0..limits::SLOW_QUERY_SHAPES).chain([0, usize::MAX])) {
        let mut totals = SlowQuery::default();
        (totals.query.shape, totals.last_seen, totals.count) = (shape.to_string(), time, 1);
        log.record(Entry { totals, advice: Vec::new() });
    }
    let entries = log.entries();
    let count =
        |shape: &str| entries.iter().find(|entry| entry.totals.query.shape == shape).map(|entry| entry.totals.count);
    assert_eq!((entries.len(), ["0", "1", "2"].map(count)), (limits::SLOW_QUERY_SHAPES, [Some(2), None, Some(1)]));
}

#[test]
fn only_the_counters_of_dropped_indexes_are_removed() {
    let counters = IndexCounters::new(crate::sys::environment::WallClock::system());
    [1, 2, 2].into_iter().for_each(|index| counters.count(index));
    counters.synchronize(|| [2, 3].into());
    assert_eq!([1, 2, 3].map(|index| counters.get(index).0), [0, 2, 0]);
}
