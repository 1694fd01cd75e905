//! SQL expressions in both value models.

use bytes::Bytes;
use serde_json::value::RawValue;

use crate::dialect::operation::Condition;
use crate::dialect::{Change, Statement, parse};
use crate::document::ValueModel::{self, Bson, Json};
use crate::document::budget::steps::Shape;
use crate::document::filter::Filter;
use crate::document::update::Update;
use crate::error::Result;

const TYPED: &str = concat!(
    r#"{"_id":{"$oid":"65a000000000000000000001"},"d":{"$numberDecimal":"12345678901234567.89"},"#,
    r#""price":{"$numberDecimal":"19.99"},"l":{"$numberLong":"5"},"p":12.5,"nan":{"$numberDouble":"NaN"},"#,
    r#""at":{"$date":"2024-05-01T10:00:00.000Z"},"days":[{"$date":"2024-05-01T00:00:00.000Z"}],"s":"2024-05-01"}"#
);

fn text(json: &[u8]) -> String {
    String::from_utf8(json.to_vec()).unwrap()
}

fn change(assignments: &str, model: ValueModel) -> Result<Change> {
    let statement = parse(&format!("UPDATE c SET {assignments} WHERE TRUE"), &[], 0, model)?;
    let Statement::Modify { modification, .. } = statement else { panic!("{statement:?}") };
    Ok(modification.change.unwrap())
}

fn value(expression: &str, model: ValueModel) -> Result<String> {
    let change = change(&format!("v = {expression}"), model)?;
    let document = change.editor(model)?.apply_matched(
        &Bytes::from(TYPED),
        &Filter::all(model),
        crate::document::update::UpdateTime::of_ms(0),
    )?;
    Ok(text(&model.value(&document).member("v").unwrap()))
}

fn condition(sql: &str, parameters: &[&str], model: ValueModel) -> Condition {
    let parameters: Vec<_> = parameters.iter().map(|json| RawValue::from_string((*json).into()).unwrap()).collect();
    let statement = parse(&format!("DELETE FROM c WHERE {sql}"), &parameters, 0, model).unwrap();
    let Statement::Modify { modification, .. } = statement else { panic!("{statement:?}") };
    modification.condition
}

#[test]
fn bson_results_keep_their_types() {
    for (expression, expected) in [
        ("d + 1", r#"{"$numberDecimal":"12345678901234568.89"}"#),
        ("d + 0.1", r#"{"$numberDecimal":"12345678901234567.99"}"#),
        ("price * (1 + 0.14)", r#"{"$numberDecimal":"22.7886"}"#),
        ("ROUND(price, 1)", r#"{"$numberDecimal":"20.0"}"#),
        ("l + 1", r#"{"$numberLong":"6"}"#),
        ("ABS(-l)", r#"{"$numberLong":"5"}"#),
        ("l / 5", r#"{"$numberLong":"1"}"#),
        ("l / 2", "2.5"),
        ("p * 2", "25.0"),
        ("2147483647 + 1", "2147483648"),
        ("absent + 1", "null"),
        ("ROUND(2.675, 2)", "2.68"),
        ("10.00", "10.0"),
        ("1e3", "1000.0"),
        ("9223372036854775808", r#"{"$numberDecimal":"9223372036854775808"}"#),
        ("TRY_CAST('1.10' AS DOUBLE)", "1.1"),
        ("CAST('1.10' AS DECIMAL)", r#"{"$numberDecimal":"1.10"}"#),
        ("CAST(p AS DECIMAL(5, 2))", r#"{"$numberDecimal":"12.50"}"#),
        ("CAST(p AS BIGINT)", r#"{"$numberLong":"13"}"#),
        ("CAST(price AS INTEGER)", "20"),
        ("TRY_CAST(nan AS INTEGER)", "null"),
        ("CAST(l AS TEXT)", r#""5""#),
        ("CAST(at AS DATE)", r#"{"$date":"2024-05-01T00:00:00.000Z"}"#),
        ("TIMESTAMP '2024-05-01 12:00+02:00'", r#"{"$date":"2024-05-01T10:00:00.000Z"}"#),
        ("CAST(CAST(_id AS TEXT) AS OBJECTID)", r#"{"$oid":"65a000000000000000000001"}"#),
        ("CONCAT(l, ' ', price, ' ', at)", r#""5 19.99 2024-05-01T10:00:00.000Z""#),
        ("CURRENT_DATE", r#"{"$date":"1970-01-01T00:00:00.000Z"}"#),
        ("CURRENT_TIMESTAMP", r#"{"$date":"1970-01-01T00:00:00.000Z"}"#),
        ("CAST(CURRENT_TIMESTAMP AS TEXT)", r#""1970-01-01 00:00:00""#),
        ("'report-' || CURRENT_DATE", r#""report-1970-01-01""#),
        ("YEAR(at) + YEAR(_id)", "4048"),
        ("DATETIME(at, '+1.50 hours')", r#""2024-05-01 11:30:00""#),
        ("TIME(l, 'unixepoch')", r#""00:00:05""#),
        ("JULIANDAY(s)", "2460431.5"),
    ] {
        assert_eq!(value(expression, Bson).unwrap(), expected, "{expression}");
    }
}

#[test]
fn impossible_results_are_errors() {
    for (expression, model, message) in [
        ("l + 9223372036854775807", Bson, "overflows an int64"),
        ("l / 0", Bson, "division by 0"),
        ("at + 1", Bson, "+ takes numbers"),
        ("DATE '2024-13-01'", Bson, "is not a date"),
        ("CAST(1e30 AS BIGINT)", Bson, "is not a 64-bit integer"),
        ("l + 1", Json, "+ takes numbers"),
        ("YEAR(at)", Json, "YEAR takes text"),
        ("DATE '2024-13-01'", Json, "is not a date"),
    ] {
        let error = value(expression, model).unwrap_err();
        assert!(error.message().contains(message), "{expression}: {error}");
    }
}

#[test]
fn true_bson_conditions_pass_their_filters() {
    let check = |sql: &str, parameters: &[&str]| {
        let condition = condition(sql, parameters, Bson);
        assert!(condition.holds(&Bytes::from(TYPED)).unwrap(), "{sql}");
        assert!(condition.filter().matches(TYPED.as_bytes()).unwrap(), "the filter of {sql}");
    };
    for sql in [
        "p = 12.50 AND price = 19.99 AND d = 12345678901234567.89",
        "at = '2024-05-01 10:00' AND '2020-01-01' < at AND at < '2025-01-01' AND at > CURRENT_DATE",
        "at BETWEEN '2024-05-01' AND DATE '2024-05-02'",
        "s BETWEEN '2024-05-01' AND '2024-05-02'",
        "at IN ('x', '2024-05-01T10:00:00Z') AND s IN ('2024-05-01')",
        "COALESCE(at, 1) IN ('2024-05-01 10:00') AND DATE(at) IN (DATE '2024-05-01')",
        "DATE(at) IN ('2024-05-01 00:00') AND CAST(DATE(at) AS TEXT) NOT IN ('2024-05-01 00:00')",
        "at < DATETIME(at, '+1 day') AND DATE(at) = DATE '2024-05-01'",
        "'2024-05-01' = ANY(days)",
        "_id = '65a000000000000000000001' AND _id > '65a000000000000000000000'",
        "CASE _id WHEN '65A000000000000000000001' THEN TRUE END",
        "NULLIF(at, '2024-05-01 10:00') IS NULL",
        "(at > '2020-13-01') IS UNKNOWN AND at <> 'x'",
        "s = DATE '2024-05-01' AND s > NOW() AND s IN (CURRENT_DATE, DATE('2024-05-01 10:00'))",
        "DATE '2024-05-01' = ANY(days) AND at = ANY(ARRAY[DATETIME('2024-05-01T10:00Z'), NULL])",
        "DATETIME('2024-05-01 05:00') BETWEEN s AND at",
        "s <> ISODate('2024-05-01')",
        "NOT (nan < 1) AND NOT (nan > 1)",
    ] {
        check(sql, &[]);
    }
    check("at > ? AND _id = ANY(?)", &[r#""2020-01-01""#, r#"["65a000000000000000000001"]"#]);
}

#[test]
fn a_text_range_becomes_one_bounded_range_for_each_type() {
    let strings = r#"{"at":{"$gte":"2024-01-01","$lte":"2025-01-01"}}"#;
    let dates = r#"{"at":{"$gte":{"$date":"2024-01-01T00:00:00.000Z"},"$lte":{"$date":"2025-01-01T00:00:00.000Z"}}}"#;
    for sql in ["at BETWEEN '2024-01-01' AND '2025-01-01'", "at >= '2024-01-01' AND at <= '2025-01-01'"] {
        let filter = |model| text(&condition(sql, &[], model).filter().to_json());
        assert_eq!(filter(Json), strings);
        assert_eq!(filter(Bson), format!(r#"{{"$or":[{strings},{dates}]}}"#));
    }
}

#[test]
fn a_comparison_with_a_time_reads_the_days_around_it() {
    let strings = r#"{"at":{"$gte":"1969-12-31","$lt":"1970-01-04"}}"#;
    let dates = r#"{"at":{"$gte":{"$date":"1970-01-01T00:00:00.000Z"},"$lte":{"$date":"1970-01-02T00:00:00.000Z"}}}"#;
    for sql in ["at BETWEEN NOW() AND CURRENT_DATE + 1", "at >= CURRENT_TIMESTAMP AND DATE('now', '+1 day') >= at"] {
        let filter = |model| text(&condition(sql, &[], model).filter().to_json());
        assert_eq!(filter(Json), strings);
        assert_eq!(filter(Bson), format!(r#"{{"$or":[{strings},{dates}]}}"#));
    }
}

#[test]
fn mongosh_text_takes_any_spelling_of_a_double() {
    let statement = parse("db.c.insertOne({_id: 1, a: 12.50, b: 1e3})", &[], 0, Bson).unwrap();
    let Statement::Insert { documents, .. } = statement else { panic!("{statement:?}") };
    assert_eq!(text(&documents[0]), r#"{"_id":1,"a":12.5,"b":1000.0}"#);
}

fn computed(assignments: &str, model: ValueModel) -> Update {
    let Change::Assignments(assignments) = change(assignments, model).unwrap() else { panic!("{assignments}") };
    assignments.update().clone()
}

#[test]
fn computed_assignments_have_a_stable_form_and_cost() {
    let update = computed("n = n + 1.50", Json);
    let form = update.encode_computed().unwrap();
    assert_eq!(text(&form), r#"[["n",["ARITHMETIC",["+"],["field","n"],["value","1.50"]]]]"#);
    assert_eq!(update.steps(Shape::of(br#"{"n":1}"#)), 4_557);
    assert!(Update::parse(&form, Json).is_err());
}

#[test]
fn decoded_assignments_compute_from_the_old_document() {
    let old = br#"{"_id":"x","a":1,"b":2}"#;
    for (assignments, expected) in [
        ("a = b, b = a", r#""a":2,"b":1"#),
        ("a = z + 1, b = COALESCE(z, NULL, 7) % 4 * -b", r#""a":null,"b":-6"#),
        ("a = a IN (3, NULL), b = _id || b", r#""a":null,"b":"x2""#),
        ("a = CASE WHEN a < b AND z IS NULL THEN 5 END, b = CASE b WHEN 1 THEN 0 ELSE 9 END", r#""a":5,"b":9"#),
        ("s.t = a NOT BETWEEN 2 AND 3", r#""a":1,"b":2,"s":{"t":true}"#),
    ] {
        for model in [Json, Bson] {
            let update = computed(assignments, model);
            let decoded = Update::decode_computed(&update.encode_computed().unwrap(), model).unwrap();
            assert_eq!(decoded.steps(Shape::of(old)), update.steps(Shape::of(old)));
            for update in [update, decoded] {
                assert!(update.is_replicable());
                assert_eq!(text(&update.apply(old, 0).unwrap()), format!(r#"{{"_id":"x",{expected}}}"#));
            }
        }
    }
}

#[test]
fn other_functions_stay_out_of_the_log() {
    for assignments in ["a = LOWER(a)", "a = a + 1, b = b LIKE 'x%'", "a = 1 + CAST(a AS INTEGER)", "a = b < NOW()"] {
        let update = computed(assignments, Json);
        assert!(!update.is_replicable() && update.encode_computed().is_none(), "{assignments}");
    }
    for form in [r#"["LOWER",[],["field","a"]]"#, r#"["NOT",[]]"#, r#"["value","{"]"#, "1"] {
        assert!(Update::decode_computed(format!(r#"[["a",{form}]]"#).as_bytes(), Json).is_err(), "{form}");
    }
}

#[test]
fn equalities_on_the_id_are_exact_filters() {
    for model in [Json, Bson] {
        for sql in ["_id = 'a'", "5 = _id", "_id IN (1, 2)", "TRUE"] {
            assert!(condition(sql, &[], model).exact_filter().is_some(), "{sql}");
        }
        for sql in ["a = 1", "_id = NULL", "_id <> 'a'", "_id = 'a' AND n > 0", "FALSE"] {
            assert!(condition(sql, &[], model).exact_filter().is_none(), "{sql}");
        }
    }
}

#[test]
fn exact_assignments_in_an_old_log_keep_their_meaning() {
    for (form, result) in [
        (r#"["exact",["ARITHMETIC",["+"],["field","n"],["value","0.2"]]]"#, "20.19"),
        (r#"["exact",["ARITHMETIC",["+"],["field","l"],["value","1"]]]"#, r#"{"$numberLong":"4"}"#),
        (r#"["exact",["NEGATE",[],["field","n"]]]"#, "-19.99"),
        (r#"["CONCAT",[],["field","n"],["digits","1.50"]]"#, r#""19.991.50""#),
    ] {
        let update = Update::decode_computed(format!(r#"[["n",{form}]]"#).as_bytes(), Bson).unwrap();
        assert!(update.is_replicable(), "{form}");

        let updated = update.apply(br#"{"_id":1,"l":{"$numberLong":"3"},"n":19.99}"#, 0).unwrap();
        let expected = format!(r#"{{"_id":1,"l":{{"$numberLong":"3"}},"n":{result}}}"#);
        assert_eq!(String::from_utf8_lossy(&updated), expected);
    }
}
