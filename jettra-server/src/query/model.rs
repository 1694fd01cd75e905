//! A naive reference implementation of filters and sorts on `serde_json` trees, with generators of random documents and
//! filters. It follows the specification, ignores performance, and shares no code with the query engine.

use std::cmp::Ordering;

use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

fn type_of(value: &Value) -> (u8, &'static str) {
    match value {
        Value::Null => (0, "null"),
        Value::Number(_) => (1, "number"),
        Value::String(_) => (2, "string"),
        Value::Object(_) => (3, "object"),
        Value::Array(_) => (4, "array"),
        Value::Bool(_) => (5, "bool"),
    }
}

/// Scales a number by 100, which represents every generated number exactly.
fn hundredths(value: &Value) -> Option<i128> {
    value.as_i64().map(|n| i128::from(n) * 100).or_else(|| Some((value.as_f64()? * 100.0).round() as i128))
}

fn whole(value: &Value) -> Option<i128> {
    hundredths(value).filter(|n| n % 100 == 0).map(|n| n / 100)
}

fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The total order of JSON values.
pub(super) fn order(a: &Value, b: &Value) -> Ordering {
    match (a, b) {
        (Value::Number(_), Value::Number(_)) => hundredths(a).cmp(&hundredths(b)),
        (Value::String(a), Value::String(b)) => a.cmp(b),
        (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
        (Value::Array(a), Value::Array(b)) => {
            a.iter().zip(b).map(|(a, b)| order(a, b)).find(|first| first.is_ne()).unwrap_or(a.len().cmp(&b.len()))
        }
        (Value::Object(a), Value::Object(b)) => {
            let mut members = a.iter().zip(b).map(|(a, b)| a.0.cmp(b.0).then_with(|| order(a.1, b.1)));
            members.find(|first| first.is_ne()).unwrap_or(a.len().cmp(&b.len()))
        }
        _ => type_of(a).cmp(&type_of(b)),
    }
}

/// The values at a path.
fn at<'a>(document: &'a Value, path: &str) -> Vec<&'a Value> {
    path.split('.').fold(vec![document], |found, name| {
        let below = |value: &'a Value| {
            let at_place = name.parse().ok().and_then(|place: usize| value.get(place));
            elements(value).iter().chain([value]).filter_map(|one| one.get(name)).chain(at_place)
        };
        found.into_iter().flat_map(below).collect()
    })
}

fn has_operators(condition: &Value) -> bool {
    condition.as_object().is_some_and(|members| members.keys().any(|name| name.starts_with('$')))
}

pub(super) fn matches(filter: &Value, document: &Value) -> bool {
    filter.as_object().unwrap().iter().all(|(name, operand)| {
        let mut parts = elements(operand).iter();
        match name.as_str() {
            "$and" => parts.all(|part| matches(part, document)),
            "$or" => parts.any(|part| matches(part, document)),
            "$nor" => !parts.any(|part| matches(part, document)),
            path if has_operators(operand) => all_hold(operand, &at(document, path), true),
            path => holds("$eq", operand, &at(document, path), true),
        }
    })
}

fn all_hold(operators: &Value, found: &[&Value], with_elements: bool) -> bool {
    operators.as_object().unwrap().iter().all(|(operator, operand)| holds(operator, operand, found, with_elements))
}

fn holds(operator: &str, operand: &Value, found: &[&Value], with_elements: bool) -> bool {
    let some = |is: &dyn Fn(&Value) -> bool| {
        found.iter().any(|value| is(value) || (with_elements && elements(value).iter().any(is)))
    };
    let compares = |so: fn(Ordering) -> bool| {
        let as_null = found.is_empty() && operand.is_null() && so(Ordering::Equal);
        as_null || some(&|value| type_of(value) == type_of(operand) && so(order(value, operand)))
    };
    let listed = elements(operand);
    match operator {
        "$eq" => compares(Ordering::is_eq),
        "$gt" => compares(Ordering::is_gt),
        "$gte" => compares(Ordering::is_ge),
        "$lt" => compares(Ordering::is_lt),
        "$lte" => compares(Ordering::is_le),
        "$in" => listed.iter().any(|one| holds("$eq", one, found, with_elements)),
        "$all" => !listed.is_empty() && listed.iter().all(|one| holds("$eq", one, found, with_elements)),
        "$ne" => !holds("$eq", operand, found, with_elements),
        "$nin" => !holds("$in", operand, found, with_elements),
        "$not" => !all_hold(operand, found, with_elements),
        "$exists" => *operand != found.is_empty(),
        "$type" => some(&|value| operand == type_of(value).1 || (operand == "int" && whole(value).is_some())),
        "$size" => found.iter().any(|value| value.is_array() && *operand == elements(value).len()),
        "$mod" => some(&|value| whole(value).map(|n| n % whole(&listed[0]).unwrap()) == whole(&listed[1])),
        // The generated patterns contain only letters, so a substring search is equivalent.
        "$regex" => some(&|value| value.as_str().is_some_and(|text| text.contains(operand.as_str().unwrap()))),
        "$elemMatch" => found.iter().flat_map(|value| elements(value)).any(|one| {
            if has_operators(operand) {
                all_hold(operand, &[one], false)
            } else {
                one.is_object() && matches(operand, one)
            }
        }),
        other => panic!("the model knows no {other}"),
    }
}

/// Sorts documents by a specification such as `{"a":1,"b":-1}`, and then by `_id`.
pub(super) fn sort(documents: &mut [Value], by: &Value) {
    fn counted<'a>(document: &'a Value, path: &str, descends: bool) -> Option<&'a Value> {
        let inside = |one: &'a Value| if elements(one).is_empty() { std::slice::from_ref(one) } else { elements(one) };
        let all = at(document, path).into_iter().flat_map(inside);
        if descends { all.max_by(|a, b| order(a, b)) } else { all.min_by(|a, b| order(a, b)) }
    }
    documents.sort_by(|a, b| {
        let mut parts = by.as_object().unwrap().iter().map(|(path, direction)| {
            let descends = direction == -1;
            let upwards = match (counted(a, path, descends), counted(b, path, descends)) {
                (Some(a), Some(b)) => order(a, b),
                (a, b) => a.is_some().cmp(&b.is_some()),
            };
            if descends { upwards.reverse() } else { upwards }
        });
        parts.find(|first| first.is_ne()).unwrap_or_else(|| order(&a["_id"], &b["_id"]))
    });
}

/// Values from a set small enough for frequent matches. The two large integers are equal when converted to a float.
fn any_value() -> BoxedStrategy<Value> {
    let plain = json!([
        null,
        false,
        true,
        0,
        -0.0,
        1,
        1.0,
        2,
        -3,
        2.5,
        -0.25,
        1_i64 << 53,
        (1_i64 << 53) + 1,
        "",
        "x",
        "xy",
        "é",
        "\n"
    ]);
    let nested = |inner: BoxedStrategy<Value>| {
        let members = prop::collection::vec((select(&["a", "b", "0"][..]), inner.clone()), 0..3);
        prop_oneof![prop::collection::vec(inner, 0..4).prop_map(Value::from), members.prop_map(Value::from_iter)]
    };
    select(elements(&plain).to_vec()).prop_recursive(3, 6, 3, nested).boxed()
}

fn any_path() -> impl Strategy<Value = &'static str> {
    select(&["a", "a", "a", "b", "b", "a.a", "a.b", "a.0", "b.1.a", "a.0.0"][..])
}

/// Random documents, sorted by `_id`.
pub(super) fn any_documents() -> impl Strategy<Value = Vec<Value>> {
    let member = || prop::option::weighted(0.9, any_value());
    prop::collection::vec((member(), member(), prop::option::of(-9..9)), 0..12).prop_map(|all| {
        let documents = all.into_iter().enumerate().map(|(id, (a, b, n))| {
            let members = [
                ("_id", Some(format!("{id:03}").into())),
                ("a", a),
                ("b", b),
                ("n", n.map(|n| json!(f64::from(n) / 4.0))),
            ];
            members.into_iter().filter_map(|(name, value)| Some((name, value?))).collect::<Value>()
        });
        documents.collect()
    })
}

pub(super) fn any_sort() -> impl Strategy<Value = Value> {
    prop::collection::vec((any_path(), select(&[1, -1][..])), 1..3).prop_map(Value::from_iter)
}

pub(super) fn any_filter() -> impl Strategy<Value = Value> {
    let of = |names: &'static [&'static str]| select(names);
    let condition = prop_oneof![
        6 => (of(&["$eq", "$ne", "$gt", "$gte", "$lt", "$lte"]), any_value()).prop_map(|(op, one)| json!({op: one})),
        2 => (of(&["$in", "$nin", "$all"]), prop::collection::vec(any_value(), 1..3)).prop_map(|(op, all)| json!({op: all})),
        1 => (any_value(), any_value()).prop_map(|(low, high)| json!({"$gt": low, "$lte": high})),
        1 => any::<bool>().prop_map(|is| json!({"$exists": is})),
        1 => of(&["null", "bool", "number", "int", "string", "object", "array"]).prop_map(|name| json!({"$type": name})),
        1 => (0..3).prop_map(|size| json!({"$size": size})),
        1 => (2..4, -1..2).prop_map(|(by, rest)| json!({"$mod": [by, rest]})),
        1 => of(&["x", "y", "é"]).prop_map(|text| json!({"$regex": text})),
    ];
    let condition = condition.prop_recursive(2, 2, 2, |inner| {
        (0..3, inner).prop_map(|(form, inner)| match form {
            0 => json!({"$not": inner}),
            1 => json!({"$elemMatch": inner}),
            _ => json!({"$elemMatch": {"a": inner}}),
        })
    });
    let one = (any_path(), prop_oneof![5 => condition, 1 => any_value()]).prop_map(|(path, is)| json!({path: is}));
    one.prop_recursive(2, 3, 2, move |inner| {
        (of(&["$and", "$or", "$nor"]), prop::collection::vec(inner, 1..3)).prop_map(|(op, all)| json!({op: all}))
    })
}
