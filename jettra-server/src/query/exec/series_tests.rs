//! `$densify`, `$fill`, `$median` and `$percentile`.

use bytes::Bytes;
use serde_json::{Value, json};

use super::run_on_documents;
use crate::document::ValueModel::{self, Bson, Json};
use crate::error::Result;
use crate::query::logical::Pipeline;
use crate::query::memory::Budget;
use crate::query::memory::tests::{assert_unused, small_pool};

fn run_within(budget: Budget, model: ValueModel, documents: &Value, stage: &Value) -> Result<Value> {
    let documents: Vec<Bytes> = documents.as_array().unwrap().iter().map(|one| one.to_string().into()).collect();
    let pipeline = Pipeline::parse(format!("[{stage}]").as_bytes(), model)?;
    let rows = run_on_documents(&pipeline, &documents, budget)?;
    Ok(rows.iter().map(|row| serde_json::from_slice::<Value>(row).unwrap()).collect())
}

fn run(model: ValueModel, documents: &Value, stage: &Value) -> Result<Value> {
    run_within(Budget::standalone(|| Ok(())), model, documents, stage)
}

fn series(values: Value) -> Value {
    values.as_array().unwrap().iter().map(|value| json!({"v": value})).collect()
}

fn percentile(fractions: Value) -> Value {
    json!({"$percentile": {"input": "$v", "p": fractions, "method": "approximate"}})
}

fn densify(range: Value) -> Value {
    json!({"$densify": {"field": "v", "range": range}})
}

#[test]
fn a_percentile_is_the_number_at_the_nearest_rank() {
    // The three integers around this one round to the same float.
    let large = 1_i64 << 60;
    let cases = [
        (Json, json!([4, "a", 1, null, 3, [0], 2.5]), json!([2.5, 1, 4, 3])),
        (Json, json!([large + 1, large - 1, large]), json!([large, large - 1, large + 1, large])),
        (Bson, json!([{"$numberDouble": "NaN"}, {"$numberDecimal": "1.5"}, 7]), json!([1.5, 1.5, 7.0, 7.0])),
        (Bson, json!(["a"]), json!([null, null, null, null])),
    ];
    let output = json!({
        "_id": null,
        "all": percentile(json!([0.5, 0, 1, 0.51])),
        "median": {"$median": {"input": "$v", "method": "approximate"}},
    });

    for (model, values, all) in cases {
        let expected = json!([{"_id": null, "all": all, "median": all[0]}]);
        assert_eq!(run(model, &json!([{"v": values}]), &json!({"$replaceWith": output})).unwrap(), expected);
        assert_eq!(run(model, &series(values), &json!({"$group": output})).unwrap(), expected);
    }
}

#[test]
fn percentiles_are_exact_in_a_group_that_exceeds_the_memory() {
    let documents = series((0..20_000).map(|n| n * 7_919 % 20_000 + 1).collect());
    let accumulator = percentile(json!([0.75, 0, 0.5, 1, 0.125, 0.5]));
    let stages = [
        json!({"$group": {"_id": null, "r": accumulator}}),
        json!({"$bucketAuto": {"groupBy": "$v", "buckets": 1, "output": {"r": accumulator}}}),
    ];

    let pool = small_pool();
    for stage in stages {
        let spilled = run_within(Budget::new(&pool, || Ok(())), Json, &documents, &stage).unwrap();
        assert_eq!(spilled[0]["r"], json!([15_000, 1, 10_000, 20_000, 2_500, 10_000]));
        assert_eq!(spilled, run(Json, &documents, &stage).unwrap());
        assert_unused(&pool);
    }
}

#[test]
fn densify_completes_each_partition_within_its_bounds() {
    let documents = json!([{"p": "b", "v": 1}, {"p": "a", "v": 4}, {"p": "b", "v": 3.5}, {"p": "c"}]);
    let cases = [
        (json!("full"), "cnull b1 b2 b3 b3.5 a1 a2 a3 a4 b4"),
        (json!("partition"), "a4 b1 b2 b3 b3.5 cnull"),
        (json!([3, 6]), "a3 a4 b1 b3 b3.5 cnull a5 b4 b5"),
        (json!([7, 8]), "a4 b1 b3.5 cnull a7 b7"),
        (json!([1, 1]), "a1 a4 b1 b3.5 cnull"),
    ];

    for (bounds, expected) in cases {
        let mut stage = densify(json!({"step": 1, "bounds": bounds}));
        stage["$densify"]["partitionByFields"] = json!(["p"]);
        for model in [Json, Bson] {
            let rows = run(model, &documents, &stage).unwrap();
            let rows: Vec<_> = rows.as_array().unwrap().iter().map(|row| format!("{}{}", row["p"], row["v"])).collect();
            assert_eq!(rows.join(" ").replace('"', ""), expected, "{bounds}");
        }
    }
}

#[test]
fn densify_steps_in_the_types_of_its_model() {
    let check = |model, values, range, expected| {
        assert_eq!(run(model, &series(values), &densify(range)).unwrap(), series(expected));
    };
    check(Json, json!([]), json!({"step": 0.1, "bounds": [0.1, 0.4]}), json!([0.1, 0.2, 0.3]));
    check(Bson, json!([0, 2.0, 4]), json!({"step": 1, "bounds": "full"}), json!([0, 1, 2.0, 3.0, 4]));

    let days = ["01-31", "02-29", "03-29", "04-01"].map(|day| json!({"$date": format!("2024-{day}T00:00:00.000Z")}));
    check(Bson, json!([days[3], days[0]]), json!({"step": 1, "unit": "month", "bounds": "full"}), json!(days));

    let hours = ["2024-05-01T09:00:00+09:00", "2024-05-01T01:00:00.000Z", "2024-05-01T02:00:00Z"];
    check(Json, json!([hours[2], hours[0]]), json!({"step": 1, "unit": "hour", "bounds": "full"}), json!(hours));
}

#[test]
fn fill_applies_its_methods_by_partition_and_then_its_values() {
    let documents =
        json!([{"t": 4, "n": 2.5}, {"t": 1, "n": 1, "s": "a"}, {"t": 3, "o": {"p": 1}}, {"t": 2, "s": null}]);
    let output = json!({"copy": {"value": "$s"}, "n": {"method": "linear"}, "s": {"method": "locf"}});
    let stage = json!({"$fill": {"partitionByFields": ["o.p"], "sortBy": {"t": 1}, "output": output}});
    let expected = json!([
        {"t": 1, "n": 1, "s": "a", "copy": "a"},
        {"t": 2, "n": 1.5, "s": "a", "copy": "a"},
        {"t": 4, "n": 2.5, "s": "a", "copy": "a"},
        {"t": 3, "o": {"p": 1}, "n": null, "s": null, "copy": null},
    ]);

    for model in [Json, Bson] {
        assert_eq!(run(model, &documents, &stage).unwrap(), expected);

        let constant = json!({"$fill": {"output": {"v": {"value": 0}}}});
        assert_eq!(run(model, &series(json!([2, null])), &constant).unwrap(), series(json!([2, 0])));
    }
}

#[test]
fn invalid_series_are_rejected_with_their_cause() {
    let cases = [
        (json!({"$group": {"_id": 1, "r": percentile(json!([1.5]))}}), "from 0 to 1"),
        (json!({"$group": {"_id": 1, "r": percentile(json!(["$v"]))}}), "constant"),
        (json!({"$set": {"r": percentile(json!([{"$numberDouble": "NaN"}]))}}), "from 0 to 1"),
        (json!({"$set": {"r": {"$median": {"input": 1, "method": "continuous"}}}}), "approximate"),
        (densify(json!({"step": 0, "bounds": "full"})), "positive"),
        (densify(json!({"step": 1, "bounds": "partition"})), "partitionByFields"),
        (densify(json!({"step": 1, "bounds": [2, 1]})), "exceeds"),
        (densify(json!({"step": 1, "bounds": "full", "unit": "day"})), "takes dates"),
        (densify(json!({"step": 1, "bounds": [1e30, 2e30]})), "too small"),
        (densify(json!({"step": 1, "bounds": [0, 1e9]})), "more than 500000"),
        (json!({"$fill": {"output": {"v": {"method": "linear"}}}}), "sortBy"),
        (json!({"$fill": {"output": {"v": {"method": "locf", "value": 1}}}}), "either a value"),
        (json!({"$fill": {"partitionBy": "$p", "partitionByFields": ["p"], "output": {}}}), "not both"),
    ];

    for (stage, cause) in cases {
        let error = run(Bson, &series(json!([1])), &stage).unwrap_err();
        assert!(error.message().contains(cause) && error.location().is_some(), "{stage}: {error}");
    }
}
