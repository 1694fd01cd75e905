use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;
use jettra_client::wire::ErrorCode;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::document::ValueModel::{self, Bson, Json};
use crate::error::Result;
use crate::query::exec::run_on_documents;
use crate::query::logical::Pipeline;
use crate::query::memory::Budget;
use crate::query::memory::tests::{assert_unused, small_pool};

/// Runs one stage, and returns the field `v` of each result.
fn run_within(stage: Value, documents: &[Value], model: ValueModel, budget: Budget) -> Result<Vec<Value>> {
    let pipeline = Pipeline::parse(json!([stage]).to_string().as_bytes(), model)?;
    let documents: Vec<Bytes> = documents.iter().map(|document| document.to_string().into()).collect();
    let rows = run_on_documents(&pipeline, &documents, budget)?;
    Ok(rows.iter().map(|row| serde_json::from_slice::<Value>(row).unwrap()["v"].take()).collect())
}

fn run(stage: Value, documents: &[Value], model: ValueModel) -> Result<Vec<Value>> {
    run_within(stage, documents, model, Budget::standalone(|| Ok(())))
}

fn stage(function: &Value, window: &Value) -> Value {
    let mut field = function.clone();
    if !window.is_null() {
        field["window"] = window.clone();
    }
    json!({"$setWindowFields": {"partitionBy": "$p", "sortBy": {"k": 1}, "output": {"v": field}}})
}

fn series(keys: Value, values: Value) -> Vec<Value> {
    let pairs = keys.as_array().unwrap().iter().zip(values.as_array().unwrap());
    pairs.map(|(key, value)| json!({"k": key, "x": value})).collect()
}

fn is_close(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Number(a), Value::Number(b)) => (a.as_f64().unwrap() - b.as_f64().unwrap()).abs() < 1e-9,
        (Value::Array(a), Value::Array(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_close(a, b)),
        _ => a == b,
    }
}

fn accumulators() -> Vec<Value> {
    let plain = ["$sum", "$avg", "$min", "$max", "$first", "$last", "$push", "$addToSet", "$stdDevPop", "$stdDevSamp"];
    let order = json!({"x": -1, "n": 1});

    let mut all = Vec::from(plain.map(|name| json!({name: "$x"})));
    all.extend(["$firstN", "$lastN", "$minN", "$maxN"].map(|name| json!({name: {"input": "$x", "n": 2}})));
    all.extend(["$top", "$bottom"].map(|name| json!({name: {"output": "$n", "sortBy": order}})));
    all.extend(["$topN", "$bottomN"].map(|name| json!({name: {"output": "$n", "sortBy": order, "n": 2}})));
    all.push(json!({"$count": {}}));
    all.push(json!({"$median": {"input": "$x", "method": "approximate"}}));
    all.push(json!({"$percentile": {"input": "$x", "p": [0.9, 0, 0.25, 1], "method": "approximate"}}));
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn an_accumulator_over_a_frame_equals_that_of_a_group(
        mut rows in prop::collection::vec((0..2, 0..12_i64, -6..9), 0..24),
        function in prop::sample::select(accumulators()),
        start in prop::option::weighted(0.7, -5..3_i64),
        length in prop::option::weighted(0.8, 0..7_i64),
        unit in prop::sample::select(&["documents", "range"][..]),
        model in prop::sample::select(&[Json, Bson][..]),
    ) {
        rows.sort_by_key(|(partition, key, _)| (*partition, *key));
        let document = |(n, (p, k, x)): (usize, &(i32, i64, i32))| match x {
            8 => json!({"n": n, "p": p, "k": k}),
            7 => json!({"n": n, "p": p, "k": k, "x": null}),
            6 => json!({"n": n, "p": p, "k": k, "x": "text"}),
            4 | 5 => json!({"n": n, "p": p, "k": k, "x": f64::from(*x) / 10.0}),
            _ => json!({"n": n, "p": p, "k": k, "x": x}),
        };
        let documents: Vec<_> = rows.iter().enumerate().map(document).collect();
        let end = length.map(|length| start.unwrap_or(-3) + length);
        let bounds = [start, end].map(|bound| bound.map_or(json!("unbounded"), Value::from));

        let results = run(stage(&function, &json!({unit: bounds})), &documents, model).unwrap();
        prop_assert_eq!(results.len(), rows.len());
        for (current, mut result) in results.into_iter().enumerate() {
            let is_inside = |n: &usize| {
                let distance = if unit == "range" { rows[*n].1 - rows[current].1 } else { *n as i64 - current as i64 };
                rows[*n].0 == rows[current].0 && (start.unwrap_or(-99)..=end.unwrap_or(99)).contains(&distance)
            };
            let frame: Vec<_> = (0..rows.len()).filter(is_inside).map(|n| documents[n].clone()).collect();
            let Some(mut expected) = run(json!({"$group": {"_id": 0, "v": function}}), &frame, model).unwrap().pop()
            else {
                prop_assert!([json!(null), json!(0), json!([]), json!([null, null, null, null])].contains(&result));
                continue;
            };

            if function.get("$addToSet").is_some() {
                result.as_array_mut().unwrap().sort_by_key(Value::to_string);
                expected.as_array_mut().unwrap().sort_by_key(Value::to_string);
            }
            prop_assert!(is_close(&result, &expected), "row {current}: {result} instead of {expected}");
        }
    }
}

#[test]
fn the_functions_that_groups_lack() {
    let ties = series(json!([1, 1, 2, 5]), json!([4, 8, 2, 5]));
    let gaps = series(json!([0, 1, 2, 4, 5]), json!([null, 3, null, 9, null]));
    let none = Value::Null;
    let pairs = json!({"documents": [-1, 0]});
    let cases = [
        (json!({"$documentNumber": {}}), &none, &ties, json!([1, 2, 3, 4])),
        (json!({"$rank": {}}), &none, &ties, json!([1, 1, 3, 4])),
        (json!({"$denseRank": {}}), &none, &ties, json!([1, 1, 2, 3])),
        (json!({"$shift": {"output": "$x", "by": -2, "default": 0}}), &none, &ties, json!([0, 0, 4, 8])),
        (json!({"$expMovingAvg": {"input": "$x", "N": 3}}), &none, &ties, json!([4, 6, 4, 4.5])),
        (json!({"$derivative": {"input": "$x"}}), &pairs, &ties, json!([null, null, -6, 1])),
        (json!({"$integral": {"input": "$x"}}), &pairs, &ties, json!([0, 0, 5, 10.5])),
        (json!({"$covariancePop": ["$k", "$x"]}), &pairs, &ties, json!([0, 0, -1.5, 2.25])),
        (json!({"$covarianceSamp": ["$k", "$x"]}), &pairs, &ties, json!([null, 0, -3, 4.5])),
        (json!({"$locf": "$x"}), &none, &gaps, json!([null, 3, 3, 9, 9])),
        (json!({"$linearFill": "$x"}), &none, &gaps, json!([null, 3, 5, 9, null])),
    ];

    for (function, window, documents, expected) in cases {
        for model in [Json, Bson] {
            let results = run(stage(&function, window), documents, model).unwrap().into();
            assert!(is_close(&results, &expected), "{function}: {results}");
        }
    }
}

#[test]
fn a_time_range_orders_date_strings_by_their_instants() {
    let dates = json!(["2024-03-31T00:00:00Z", "2024-02-29T01:00:00+02:00", "2024-02-29T00:00:00Z"]);
    let stage = stage(&json!({"$push": "$x"}), &json!({"range": [-1, 0], "unit": "month"}));

    let results = run(stage, &series(dates, json!([3, 1, 2])), Json).unwrap();
    assert_eq!(results, [json!([1]), json!([1, 2]), json!([2, 3])]);
}

#[test]
fn an_empty_order_is_that_of_the_input() {
    let mut stage = stage(&json!({"$sum": "$x"}), &json!({"documents": [-1, 0]}));
    stage["$setWindowFields"]["sortBy"] = json!({});

    let results = run(stage, &series(json!([3, 1, 2]), json!([1, 2, 4])), Bson).unwrap();
    assert_eq!(results, [json!(1), json!(3), json!(6)]);
}

#[test]
fn an_outlier_leaves_no_error_in_later_frames() {
    let window = json!({"documents": [-2, 0]});
    let functions = [json!({"$sum": "$x"}), json!({"$stdDevPop": "$x"}), json!({"$covariancePop": ["$x", "$x"]})];

    for outlier in [json!(1.1e40), json!(1.7e308), json!({"$numberDouble": "NaN"}), json!({"$numberDecimal": "1E+60"})]
    {
        let documents = series(json!([1, 2, 3, 4, 5, 6]), json!([1.3e20, outlier, outlier, 0.1, 0.7, 0.2]));
        for function in &functions {
            let last = |documents| run(stage(function, &window), documents, Bson).unwrap().pop().unwrap();
            assert!(is_close(&last(&documents[..]), &last(&documents[3..])), "{function} after {outlier}");
        }
    }
}

#[test]
fn work_is_linear_in_the_rows_and_independent_of_the_frame() {
    let mut functions = accumulators();
    // The size of its result grows with the frame.
    functions.retain(|function| function.get("$push").is_none());
    functions.extend([json!({"$covariancePop": ["$x", "$k"]}), json!({"$integral": {"input": "$x"}})]);

    for function in functions {
        // The cancellation check runs after a fixed number of steps, and each read of an argument is a step.
        let checks = |rows: i64, frame: i64| {
            let documents: Vec<_> = (0..rows).map(|n| json!({"k": n, "x": (n * 5 % 7) as f64 + 0.1})).collect();
            let count = Arc::new(AtomicU64::new(0));
            let counter = count.clone();
            let budget = Budget::standalone(move || {
                counter.fetch_add(1, Relaxed);
                Ok(())
            });
            run_within(stage(&function, &json!({"range": [-frame, frame]})), &documents, Bson, budget).unwrap();
            count.load(Relaxed)
        };

        let small = checks(60, 5);
        let large = checks(600, 50);
        assert!(small > 0 && large <= 12 * small, "{function}: {small} and {large}");
    }
}

#[test]
fn a_partition_larger_than_the_pool_spills() {
    let document = |n: i32| json!({"k": n, "x": n * 37 % 1_001, "text": format!("{n:200}")});
    let documents: Vec<_> = (0..1_500).rev().map(document).collect();
    let stages = [
        stage(&json!({"$avg": "$x"}), &Value::Null),
        stage(&json!({"$sum": "$x"}), &json!({"range": [-700, 300]})),
        stage(&json!({"$min": "$text"}), &json!({"documents": [1, "unbounded"]})),
        stage(&json!({"$shift": {"output": "$text", "by": -1_400}}), &Value::Null),
    ];

    for stage in stages {
        let pool = small_pool();
        let spilled = run_within(stage.clone(), &documents, Bson, Budget::new(&pool, || Ok(()))).unwrap();
        assert_eq!(spilled, run(stage, &documents, Bson).unwrap());
        assert_unused(&pool);
    }
}

#[test]
fn invalid_windows_are_rejected_with_their_cause() {
    let documents = series(json!([1, 1]), json!([1, "a"]));
    let sum = json!({"$sum": "$x"});
    let cases = [
        (stage(&sum, &json!({"documents": [1, "current"]})), "exceeds the upper bound"),
        (stage(&sum, &json!({"documents": [0, 1.5]})), "expected an integer"),
        (stage(&sum, &json!({"documents": [0, "$x"]})), "expected a constant"),
        (stage(&sum, &json!({"rows": [0, 1]})), "unknown argument"),
        (stage(&sum, &json!({"range": [0, 1], "unit": "day"})), "must be a date"),
        (stage(&json!({"$rank": {}}), &json!({})), "does not take a window"),
        (stage(&json!({"$rnak": {}}), &Value::Null), "$rank"),
        (stage(&json!({"$integral": {"input": "$x"}}), &Value::Null), "takes numbers"),
        (stage(&json!({"$linearFill": "$k"}), &Value::Null), "unique"),
        (json!({"$setWindowFields": {"output": {"v": {"$rank": {}}}}}), "needs sortBy"),
        (json!({"$setWindowFields": {"output": {"v": sum, "v.w": sum}}}), "overlaps"),
        (json!({"$setWindowFields": {"partitionBy": ["$k"], "output": {}}}), "array"),
    ];

    for (stage, cause) in cases {
        let error = run(stage, &documents, Bson).unwrap_err();
        assert_eq!(error.code(), ErrorCode::BadRequest);
        assert!(error.message().contains(cause) && error.location().is_some(), "{cause}: {error:?}");
    }
}
