//! Loops with invariants, compared with the last feature level that evaluates everything for each element.

use proptest::prelude::*;

use super::*;

/// The result, and the work that it took.
fn evaluate(json: &str, document: &str, model: ValueModel, level: u64) -> (Result<Option<Vec<u8>>, String>, usize) {
    let expression = Expression::parse(model.value(json.as_bytes()), &ParseContext::at_level(model, level)).unwrap();
    let work = Cell::new(0);
    let value = expression.node.evaluate(Scope::new(model.value(document.as_bytes()), Collation::SIMPLE, &work));
    (value.map(|value| value.map(Cow::into_owned)).map_err(|error| error.to_string()), work.get())
}

#[test]
fn the_work_of_a_loop_is_linear_in_its_input() {
    let numbers: Vec<_> = (0..500).map(|n| (n * 7 % 300).to_string()).collect();
    let array = format!("[{}]", numbers.join(","));
    let document = format!(r#"{{"a":{array},"least":100}}"#);

    for body in [
        r#"{"$gt":["$$this","$least"]}"#,
        r#"{"$ifNull":["$missing","$$this"]}"#,
        r#"{"$add":["$$this",{"$sum":"$a"},{"$size":"$$v"},"$$ROOT.least"]}"#,
        r#"{"$arrayElemAt":["$a",{"$multiply":["$$this",2]}]}"#,
        r#"{"$arrayElemAt":["$$v",{"$subtract":[-300,"$$this"]}]}"#,
        &format!(r#"{{"$arrayElemAt":[{array},"$$this"]}}"#),
        r#"{"$slice":["$a",{"$subtract":["$$this",50]},3]}"#,
        r#"{"$in":[{"$add":["$$this",100]},"$a"]}"#,
        r#"{"$indexOfArray":["$a",{"$add":["$$this",100]}]}"#,
        r#"{"$reduce":{"input":[1,2],"initialValue":"$$this","in":{"$add":["$$value","$least"]}}}"#,
    ] {
        let json = format!(r#"{{"$let":{{"vars":{{"v":"$a"}},"in":{{"$map":{{"input":"$a","in":{body}}}}}}}}}"#);
        for model in [ValueModel::Json, ValueModel::Bson] {
            let (expected, quadratic) = evaluate(&json, &document, model, replay::LOOP_INVARIANTS.before());
            let (value, work) = evaluate(&json, &document, model, replay::LOOP_INVARIANTS.level);
            assert_eq!(value.unwrap(), expected.unwrap(), "{body}");
            assert!(work < 50 * document.len() && quadratic > 400 * document.len(), "{body}: {work} and {quadratic}");
        }
    }
}

#[test]
fn each_element_draws_its_own_random_number() {
    let json = r#"{"$size":{"$setUnion":{"$map":{"input":[1,2,3],"in":{"$add":[1,{"$rand":{}}]}}}}}"#;
    assert_eq!(evaluate(json, "{}", ValueModel::Bson, replay::LOOP_INVARIANTS.level).0, Ok(Some(b"3".to_vec())));
}

fn nested_loops() -> impl Strategy<Value = String> {
    let leaves = prop::sample::select(&["$$this", "$$value", "$$x", "$a", "$n", "$missing"][..]);
    leaves.prop_map(|path| format!("\"{path}\"")).prop_recursive(5, 48, 2, |inner| {
        let forms = &[
            r#"{"$map":{"input":[1,A],"in":B}}"#,
            r#"{"$map":{"input":"$a","as":"x","in":{"l":A,"r":B}}}"#,
            r#"{"$filter":{"input":[0,A],"cond":{"$lt":["$$this",B]}}}"#,
            r#"{"$reduce":{"input":"$a","initialValue":A,"in":[B]}}"#,
            r#"{"$let":{"vars":{"x":A,"y":1},"in":B}}"#,
            r#"{"$cond":[A,B,{"$divide":["$n",0]}]}"#,
        ];
        (prop::sample::select(&forms[..]), inner.clone(), inner)
            .prop_map(|(form, a, b)| form.replace('A', &a).replace('B', &b))
    })
}

proptest! {
    #[test]
    fn invariants_change_no_result_and_no_error(body in nested_loops()) {
        let json = format!(r#"{{"$let":{{"vars":{{"this":7,"value":8,"x":9}},"in":{body}}}}}"#);
        let at = |level| evaluate(&json, r#"{"a":[2,3],"n":5}"#, ValueModel::Bson, level).0;
        prop_assert_eq!(at(replay::LOOP_INVARIANTS.level), at(replay::LOOP_INVARIANTS.before()));
    }
}
