//! Every access path of a random query, with and without each rewrite rule, gives the rows of a plain scan.

use proptest::sample::select;

use super::*;
use crate::query::exec::{self, Collections, Executor, run_as_written, scan};
use crate::query::logical::{FindProjection, Pipeline, Plan};
use crate::query::optimize::RULES;
use crate::query::optimize::candidates::Planner;

const MORE_INDEXES: [&str; 4] =
    [r#"{"field":"c"}"#, r#"{"field":"c,a,b"}"#, r#"{"keys":[["b",1],["_id",-1]]}"#, r#"{"field":"a,t,b"}"#];
const STAGES: &[&str] = &[
    r#"{"$skip":2}"#,
    r#"{"$limit":3}"#,
    r#"{"$limit":20}"#,
    r#"{"$skip":1},{"$limit":5}"#,
    r#"{"$unwind":"$l"}"#,
    r#"{"$unwind":{"path":"$b","preserveNullAndEmptyArrays":true,"includeArrayIndex":"c"}}"#,
    r#"{"$set":{"c":"$a"}}"#,
    r#"{"$set":{"b":"$l.s"}}"#,
    r#"{"$unset":"b"}"#,
    r#"{"$project":{"a":"$b","b":"$a","c":1}}"#,
    r#"{"$project":{"_id":0,"a":1,"l.s":1}}"#,
    r#"{"$lookup":{"from":"c","localField":"a","foreignField":"b","pipeline":[{"$limit":2}],"as":"l"}}"#,
    r#"{"$lookup":{"from":"c","let":{"v":"$c"},"pipeline":[{"$match":{"$expr":{"$eq":["$a","$$v"]}}},{"$count":"s"}],"as":"l"}}"#,
    r#"{"$count":"a"}"#,
    r#"{"$group":{"_id":1,"a":{"$sum":1}}}"#,
    r#"{"$group":{"_id":"$a"}}"#,
    r#"{"$group":{"_id":"$t","a":{"$sum":1}}}"#,
    r#"{"$group":{"_id":"$a","b":{"$first":"$b"},"c":{"$first":"$_id"}}}"#,
    r#"{"$group":{"_id":{"a":"$a","c":"$c"},"b":{"$count":{}}}}"#,
    r#"{"$sortByCount":"$b"}"#,
];

/// Few values, so that runs of equal keys are long.
fn regular_document() -> impl Strategy<Value = String> {
    (0..3, -2..4, select(&[r#","c":"x""#, r#","c":"xy""#, r#","c":2"#, ""][..]))
        .prop_map(|(a, b, c)| format!(r#"{{"a":{a},"b":{b}{c}}}"#))
}

fn documents() -> impl Strategy<Value = Vec<String>> {
    prop_oneof![
        prop::collection::vec(document(), 0..24),
        prop::collection::vec(regular_document(), 0..90),
        prop::collection::vec(prop_oneof![30 => regular_document(), 1 => document()], 0..90),
    ]
}

fn condition() -> impl Strategy<Value = String> {
    let path = || select(&["a", "a", "b", "b", "c", "l.s", "_id"][..]);
    let constant = || prop_oneof![4 => value(), 4 => "[0-2]", 1 => "\"00[0-9]\""];
    let comparison =
        (select(&["$eq", "$eq", "$ne", "$lt", "$lte", "$gt", "$gte"][..]), path(), constant(), constant(), 0..11);
    let leaf = comparison.prop_map(|(op, path, one, other, form)| match form {
        0 => format!(r#"{{"$expr":{{"{op}":["${path}",{one}]}}}}"#),
        1 => format!(r#"{{"$expr":{{"$not":{{"{op}":[{one},"${path}"]}}}}}}"#),
        2 => format!(r#"{{"$expr":{{"$or":[{{"{op}":["${path}","$$REMOVE"]}},{{"$in":["$a",[{one},{other}]]}}]}}}}"#),
        3 => format!(r#"{{"$expr":{{"$and":[{{"{op}":["$b",{one}]}},{{"$not":{{"$in":["${path}",[{other}]]}}}}]}}}}"#),
        4 => format!(r#"{{"{path}":{{"$nin":[{one},{other}]}}}}"#),
        5 => format!(r#"{{"{path}":{{"$in":[{one},{other}]}}}}"#),
        6 => format!(r#"{{"{path}":{{"$not":{{"{op}":{one}}}}}}}"#),
        _ => format!(r#"{{"{path}":{{"{op}":{one}}}}}"#),
    });
    prop_oneof![3 => leaf, 1 => filter()].prop_recursive(2, 4, 2, |inner| {
        (select(&["$and", "$and", "$or", "$or", "$nor"][..]), inner.clone(), inner)
            .prop_map(|(op, a, b)| format!(r#"{{"{op}":[{a},{b}]}}"#))
    })
}

fn order() -> impl Strategy<Value = String> {
    let part = (select(&["a", "a", "b", "b", "c", "t", "l.s", "_id"][..]), select(&[1, -1][..]));
    prop::collection::vec(part, 1..4).prop_map(|parts| Value::from_iter(parts).to_string())
}

fn find_order() -> impl Strategy<Value = String> {
    prop_oneof![8 => order(), 1 => Just("$natural:desc".to_owned())]
}

fn stage() -> impl Strategy<Value = String> {
    prop_oneof![
        1 => condition().prop_map(|filter| format!(r#"{{"$match":{filter}}}"#)),
        1 => order().prop_map(|sort| format!(r#"{{"$sort":{sort}}}"#)),
        3 => select(STAGES).prop_map(str::to_owned),
    ]
}

/// Runs each scan on its candidate with this number, and notes the largest number of candidates.
struct Forced(Arc<dyn Source>, usize, parking_lot::Mutex<usize>);

impl Collections for Forced {
    fn scan(&self, query: &Scan, budget: &Budget) -> Result<Items<Found>> {
        let query = &*scan::resolved(&*self.0, query)?;
        let (paths, mut most) = (Planner::new(&*self.0, query).candidates(), self.2.lock());
        *most = paths.len().max(*most);
        paths.get(self.1).map_or_else(|| find(&self.0, query, budget), |path| scan::force(&self.0, query, budget, path))
    }

    fn keeps_insertion_order(&self, _: &str) -> bool {
        self.0.natural_order() == NaturalOrder::ByInsertion
    }

    fn access(&self, _: &str, _: &Filter, _: &Sort) -> Result<exec::Access> {
        Ok(exec::Access { is_narrowed: true, is_ordered: true })
    }
}

/// Filters and sorts all documents, without the planner.
struct Plain(Arc<Memory>);

impl Collections for Plain {
    fn scan(&self, query: &Scan, _: &Budget) -> Result<Items<Found>> {
        let (ids, memory) = (by_looking_at_all(&self.0, &query.filter, &query.sort), self.0.clone());
        let start = query.after.as_ref().map_or(0, |after| 1 + ids.iter().position(|id| *id == after.id).unwrap());
        let page = ids.into_iter().skip(start + query.offset).take(query.limit.unwrap_or(usize::MAX));
        Ok(Box::new(page.map(move |id| Ok(Found { body: memory.documents[&id].clone(), id }))))
    }

    fn keeps_insertion_order(&self, _: &str) -> bool {
        self.0.natural_order() == NaturalOrder::ByInsertion
    }

    fn access(&self, _: &str, _: &Filter, _: &Sort) -> Result<exec::Access> {
        Ok(exec::Access { is_narrowed: true, is_ordered: true })
    }
}

pub(super) fn check(memory: &Arc<Memory>, plan: &Plan) -> std::result::Result<(), TestCaseError> {
    let run = |plan: &Plan, collections: Arc<dyn Collections>| {
        run_as_written(plan.clone(), &Executor::new(collections, Budget::standalone(|| Ok(())))).unwrap()
    };
    let (expected, mut seen) = (run(plan, Arc::new(Plain(memory.clone()))), BTreeSet::new());
    for omitted in (0..=RULES.len()).rev() {
        let mut plan = plan.clone();
        RULES.iter().enumerate().filter(|(n, _)| *n != omitted).for_each(|(_, rule)| rule(&mut plan));
        let (mut candidate, mut has_more) = (0, seen.insert(format!("{plan:?}")));
        // The run after the last candidate is the planner's own choice.
        while has_more {
            let forced = Arc::new(Forced(memory.source(), candidate, 0.into()));
            prop_assert_eq!(
                &run(&plan, forced.clone()),
                &expected,
                "candidate {}, without rule {}",
                candidate,
                omitted
            );
            (has_more, candidate) = (candidate < *forced.2.lock(), candidate + 1);
        }
    }
    Ok(())
}

fn stored(is_bson: bool, order: Option<NaturalOrder>, documents: &[String]) -> Arc<Memory> {
    let model = if is_bson { ValueModel::Bson } else { ValueModel::Json };
    Arc::new(Memory { order, ..Memory::in_model(model, documents, &[&INDEXES[..], &MORE_INDEXES].concat()) })
}

proptest! {
    #![proptest_config(ProptestConfig { max_global_rejects: u32::MAX, ..ProptestConfig::with_cases(crate::testing::cases(96, 6_000)) })]

    #[test]
    fn no_plan_changes_the_rows_of_a_pipeline(
        is_bson: bool,
        natural in prop::option::of(Just(NaturalOrder::ByInsertion)),
        stages in prop::collection::vec(stage(), 1..5),
        documents in documents(),
    ) {
        let memory = stored(is_bson, natural, &documents);
        // A `json` database rejects a numeric range over `_id`.
        let pipeline = Pipeline::parse(format!("[{}]", stages.join(",")).as_bytes(), memory.model);
        prop_assume!(!pipeline.as_ref().is_err_and(|error| error.message().contains("_id is a string")));
        check(&memory, &Plan::aggregate("c", pipeline.unwrap()))?;
    }

    #[test]
    fn no_plan_changes_the_rows_of_a_find_or_distinct(
        is_bson: bool,
        natural in prop::option::of(prop_oneof![4 => Just(NaturalOrder::ByInsertion), 1 => Just(NaturalOrder::Capped)]),
        (filter, sort) in (prop_oneof![6 => condition(), 1 => Just("{}".to_owned())], prop::option::weighted(0.8, find_order())),
        (offset, limit, after) in (0usize..3, prop::option::of(1usize..30), prop::option::of(0usize..30)),
        path in select(&["a", "b", "c", "t", "l.s"][..]),
        documents in documents(),
    ) {
        let memory = stored(is_bson, natural, &documents);
        let (filter, model) = (Filter::parse(filter.as_bytes(), memory.model), memory.model);
        prop_assume!(!filter.as_ref().is_err_and(|error| error.message().contains("_id is a string")));
        let (filter, sort) = (filter.unwrap(), Sort::parse(&sort.unwrap_or_default(), model).unwrap());
        let last = after.and_then(|n| by_looking_at_all(&memory, &filter, &sort).into_iter().nth(n));
        let after = last.map(|id| Cursor::of(&Found { body: memory.documents[&id].clone(), id }, &sort));
        let page = Scan { offset, limit, after, ..scan_of(&filter, &sort, None) };
        for fields in [None, Some(format!(r#"{{"_id":0,"{path}":1}}"#))] {
            check(&memory, &Plan::find(page.clone(), FindProjection::parse(fields.as_deref(), model).unwrap()))?;
        }
        check(&memory, &Plan::distinct(Scan::new("c", filter), crate::document::path::Path::parse(path, model).unwrap()))?;
    }
}
