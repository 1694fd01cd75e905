//! The keys and documents that common queries examine, including the trials of rejected plans.

use super::*;
use crate::query::logical::{Pipeline, Plan};

const ORDER_INDEXES: [&str; 7] = [
    r#"{"field":"status"}"#,
    r#"{"field":"tenant"}"#,
    r#"{"field":"number"}"#,
    r#"{"field":"tags"}"#,
    r#"{"field":"user,at"}"#,
    r#"{"field":"at,_id"}"#,
    r#"{"field":"tenant,status,at"}"#,
];

/// The rows, the most keys and documents, and the pipeline.
const CASES: &str = r#"
    10 60 10 {"$match":{"tenant":1,"status":"done","user":1}}
    20 200 25 {"$match":{"status":"done"}},{"$sort":{"at":-1}},{"$limit":20}
    4 10 4 {"$match":{"status":"lost"}},{"$sort":{"at":-1}},{"$limit":20}
    1 40 1 {"$match":{"tags":{"$all":["common","t7"]}}}
    50 51 50 {"$match":{"at":{"$gte":900}}},{"$sort":{"at":1}},{"$limit":50}
    20 40 20 {"$sort":{"user":-1}},{"$limit":20}
    5 11 10 {"$sort":{"user":1,"number":-1}},{"$limit":5}
    20 60 20 {"$sort":{"status":-1}},{"$limit":20}
    20 320 95 {"$match":{"tenant":1}},{"$sort":{"status":1}},{"$limit":20}
    20 1450 400 {"$match":{"status":"done","user":{"$mod":[20,1]}}},{"$sort":{"at":-1}},{"$limit":20}
    20 1020 20 {"$sort":{"at":-1,"_id":-1}},{"$skip":1000},{"$limit":20}
    20 30 22 {"$match":{"tenant":0,"status":{"$in":["done","new"]}}},{"$sort":{"at":-1}},{"$limit":20}
    20 250 25 {"$match":{"$or":[{"user":7},{"tenant":0,"status":"new"}]}},{"$sort":{"at":-1}},{"$limit":20}
    20 300 25 {"$match":{"$or":[{"at":{"$lt":900}},{"at":900,"_id":{"$lt":"5"}}]}},{"$sort":{"at":-1,"_id":-1}},{"$limit":20}
    1 1 1 {"$match":{"$expr":{"$eq":["$number",{"$concat":["N","42"]}]}}}
    1 0 1 {"$match":{"$expr":{"$and":[{"$eq":["$_id",{"$literal":"042"}]},{"$ne":["$_id","$$REMOVE"]}]}}}
    10 10 10 {"$match":{"$expr":{"$and":[{"$gte":["$at",100]},{"$gt":[110,"$at"]}]}}}
    4 4 4 {"$match":{"status":{"$nin":["done","new"]}}}
    10 10 10 {"$match":{"$nor":[{"at":{"$lt":3990}}]}}
    4 4000 4 {"$match":{"number":{"$regex":"777$"}}}
    1 400 0 {"$match":{"tenant":1,"at":{"$gte":2000,"$lt":2400}}},{"$count":"n"}
    1 11 11 {"$lookup":{"from":"c","localField":"user","foreignField":"user","as":"j"}},{"$match":{"number":"N42"}}
    3 6 6 {"$lookup":{"from":"c","let":{"v":"$at"},"pipeline":[{"$match":{"$expr":{"$eq":["$at","$$v"]}}}],"as":"j"}},{"$unwind":"$j"},{"$sort":{"at":1}},{"$limit":3}
    10 10 10 {"$project":{"buyer":"$user"}},{"$match":{"buyer":5}}
    1 10 10 {"$group":{"_id":"$user","sum":{"$sum":"$at"}}},{"$match":{"_id":5}}
    1 1000 0 {"$match":{"tenant":1,"status":"done"}},{"$group":{"_id":1,"n":{"$sum":1}}}
    1 4000 0 {"$match":{"tags":"common"}},{"$count":"n"}
    1 0 0 {"$count":"n"}
    3 20 0 {"$group":{"_id":"$status"}}
    3 1000 0 {"$match":{"tenant":0}},{"$sortByCount":"$status"}
    3 50 3 {"$match":{"tenant":0}},{"$sort":{"status":-1,"at":-1}},{"$group":{"_id":"$status","last":{"$first":"$number"}}}
"#;

fn order(n: usize) -> String {
    let status =
        [(1_000, "lost"), (10, "new"), (1, "done")].iter().find(|(each, _)| n.is_multiple_of(*each)).unwrap().1;
    let (tenant, user) = (n % 4, n % 400);
    format!(
        r#"{{"tenant":{tenant},"status":"{status}","user":{user},"at":{n},"number":"N{n}","tags":["common","t{n}"]}}"#
    )
}

#[test]
fn a_query_examines_little_more_than_it_needs() {
    check(&Vec::from_iter((0..4_000).map(order)), &ORDER_INDEXES, CASES);
}

/// Runs cases in the format of [`CASES`] in both value models.
pub(super) fn check(documents: &[String], indexes: &[&str], cases: &str) {
    let mut failures = Vec::new();
    for model in [ValueModel::Json, ValueModel::Bson] {
        let database = Arc::new(Memory::in_model(model, documents, indexes)).database();
        for case in cases.trim().lines().map(str::trim) {
            let words: Vec<_> = case.splitn(4, ' ').collect();
            let [rows, keys, documents] = [0, 1, 2].map(|n| words[n].parse::<u64>().unwrap());
            let plan = Plan::aggregate("c", Pipeline::parse(format!("[{}]", words[3]).as_bytes(), model).unwrap());
            let budget = Budget::standalone(|| Ok(()));
            let report = explain(&database, &budget, 1, |executor| Ok(exec::run(plan, executor)?.count() as u64));
            let report: Value = serde_json::from_slice(&report.unwrap()).unwrap();
            let plans = report["rejectedPlans"].as_array().into_iter().flatten().chain([&report]);
            let all_keys: u64 = plans.map(|plan| plan["keysExamined"].as_u64().unwrap()).sum();
            if report["returned"] != rows || all_keys > keys || budget.documents_examined() > documents {
                failures.push(format!(
                    "{model:?} {case}: {all_keys} keys, {} documents: {report}",
                    budget.documents_examined()
                ));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
