use proptest::prelude::*;

use super::{BsonType, Common, Typed, id};
use crate::document::expression::Expression;
use crate::document::json::compact;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::ParseContext;
use crate::document::update::Update;
use crate::document::{DocumentId, Filter, ValueModel, value};

fn stored(json: &str) -> Result<String, String> {
    let compacted = compact(json.as_bytes(), ValueModel::Bson).map_err(|error| error.what)?;
    Ok(String::from_utf8(compacted.into_owned()).unwrap())
}

/// Each value is less than the next, as in MongoDB.
const ASCENDING: &[&str] = &[
    r#"{"$minKey":1}"#,
    "null",
    r#"{"$numberDouble":"NaN"}"#,
    r#"{"$numberDouble":"-Infinity"}"#,
    "-1e300",
    r#"{"$numberLong":"-5"}"#,
    "0",
    r#"{"$numberDecimal":"0.5"}"#,
    "4611686018427387903",
    "4611686018427387904.0",
    "4611686018427387905",
    r#"{"$numberDecimal":"1E+6000"}"#,
    r#"{"$numberDouble":"Infinity"}"#,
    r#""""#,
    r#"{"$symbol":"a"}"#,
    r#""b""#,
    "{}",
    r#"{"b":1}"#,
    r#"{"a":"x"}"#,
    r#"{"$binary":{"base64":"/w==","subType":"05"}}"#,
    r#"{"$binary":{"base64":"AAA=","subType":"00"}}"#,
    r#"{"$oid":"000000000000000000000001"}"#,
    r#"{"$oid":"ff0000000000000000000000"}"#,
    "false",
    "true",
    r#"{"$date":{"$numberLong":"-1"}}"#,
    r#"{"$date":"1970-01-01T00:00:00.000Z"}"#,
    r#"{"$date":"2024-05-01T10:00:00.000Z"}"#,
    r#"{"$timestamp":{"t":1,"i":2}}"#,
    r#"{"$timestamp":{"t":4294967295,"i":0}}"#,
    r#"{"$regularExpression":{"pattern":"a","options":"i"}}"#,
    r#"{"$code":"z"}"#,
    r#"{"$code":"a","$scope":{"x":1}}"#,
    r#"{"$maxKey":1}"#,
];

#[test]
fn values_sort_keys_and_id_keys_have_mongodbs_order() {
    for (n, a) in ASCENDING.iter().enumerate() {
        assert_eq!(stored(a).as_deref(), Ok(*a));
        for (m, b) in ASCENDING.iter().enumerate() {
            let (x, y) = (ValueModel::Bson.value(a.as_bytes()), ValueModel::Bson.value(b.as_bytes()));
            let orders = [x.compare(y), x.order_key().cmp(&y.order_key()), id::key(&x).cmp(&id::key(&y))];
            assert_eq!(orders, [n.cmp(&m); 3], "{a} {b}");
        }
    }
}

#[test]
fn nested_values_compare_as_their_keys_do() {
    let mut nested = vec!["{}".to_owned(), r#"{"a":{}}"#.to_owned(), r#"{"a":[]}"#.to_owned()];
    for value in ASCENDING {
        nested.push(format!(r#"{{"a":{value}}}"#));
        nested.push(format!(r#"{{"b":{value},"a":1}}"#));
        nested.push(format!(r#"{{"a":[1.0,{value}]}}"#));
    }

    let values = Vec::from_iter(nested.iter().map(|json| ValueModel::Bson.value(json.as_bytes())));
    let keys = Vec::from_iter(values.iter().map(|value| value.order_key()));
    for (a, a_key) in values.iter().zip(&keys) {
        for (b, b_key) in values.iter().zip(&keys) {
            assert_eq!(
                a.compare(*b),
                a_key.cmp(b_key),
                "{}",
                String::from_utf8_lossy(&[a.bytes(), b.bytes()].concat())
            );
        }
    }
}

#[test]
fn the_keys_are_those_on_disk() {
    for (json, key) in [
        ("1", "\u{4}03810b00"),
        ("1.0", "\u{4}03810b00"),
        (r#"{"$numberLong":"1"}"#, "\u{4}03810b00"),
        (r#""ann""#, "\u{5}ann"),
        (r#"{"a":true}"#, "\u{6}0a61000b00"),
        (r#"{"$oid":"507f1f77bcf86cd799439011"}"#, "\u{9}507f1f77bcf86cd799439011"),
        (r#"{"$date":"1970-01-01T00:00:00.001Z"}"#, "\u{c}8000000000000001"),
    ] {
        assert_eq!(id::key(json.as_bytes()), key);
    }
}

#[test]
fn every_spelling_becomes_the_stored_form_or_an_error() {
    for (written, expected) in [
        (r#"[1.50, 1e2, -0, -0.0, 1e21, 1e-7, 3000000000]"#, "[1.5,100.0,0,-0.0,1e21,1e-7,3000000000]"),
        (r#"{"a":{"$numberInt":"5"},"b":{"$numberDouble":"5"}}"#, r#"{"a":5,"b":5.0}"#),
        (r#"{"$date":0}"#, r#"{"$date":"1970-01-01T00:00:00.000Z"}"#),
        (r#"{"$oid":"507F1F77BCF86CD799439011"}"#, r#"{"$oid":"507f1f77bcf86cd799439011"}"#),
        (r#"{"$ref":"c","$id":1.0,"text":"{\"$oid\":1}"}"#, r#"{"$ref":"c","$id":1.0,"text":"{\"$oid\":1}"}"#),
    ] {
        assert_eq!(stored(written).as_deref(), Ok(expected));
    }
    for invalid in [
        r#"{"$oid":"xyz"}"#,
        r#"{"$date":0,"a":1}"#,
        r#"{"a":1,"$date":0}"#,
        r#"{"\u0024oid":1}"#,
        "1e999",
        "9223372036854775808",
    ] {
        assert!(stored(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn a_json_database_sees_wrappers_as_objects() {
    let json = r#"{"$oid":"not one"}"#;
    assert_eq!(compact(json.as_bytes(), ValueModel::Json).unwrap(), json.as_bytes());
    assert_eq!(ValueModel::Json.value(json.as_bytes()).kind(), value::Kind::Object);
}

#[test]
fn an_id_is_found_again_by_its_text() {
    for json in [r#""ann""#, r#""5""#, r#""""#, r#""{""#, "5", "-120", r#"{"$oid":"507f1f77bcf86cd799439011"}"#] {
        let key = DocumentId::of_value(json.as_bytes()).unwrap();
        assert_eq!(DocumentId::of_text(&id::text(json.as_bytes()), ValueModel::Bson).unwrap(), key, "{json}");
        assert_eq!(id::value_of(key.as_str()).unwrap(), json.as_bytes());
    }
    assert!(DocumentId::of_value(b"[1]").is_err());
}

#[test]
fn arithmetic_widens_types_as_mongodb_does() {
    let increased = |old: &str, by: &str| {
        let update = Update::parse(format!(r#"{{"$inc":{{"n":{by}}}}}"#).as_bytes(), ValueModel::Bson).unwrap();
        let document = update.apply(format!(r#"{{"n":{old}}}"#).as_bytes(), 0).ok()?;
        let number = ValueModel::Bson.value(&document).member("n").unwrap();
        Some((String::from_utf8(number.to_vec()).unwrap(), BsonType::name_of(number)))
    };
    for (old, by, sum, name) in [
        ("2147483647", "1", "2147483648", "long"),
        ("2147483648", "-1", r#"{"$numberLong":"2147483647"}"#, "long"),
        ("0.1", "0.2", "0.30000000000000004", "double"),
        ("1", "0.0", "1.0", "double"),
        (r#"{"$numberDecimal":"0.10"}"#, "1", r#"{"$numberDecimal":"1.10"}"#, "decimal"),
    ] {
        assert_eq!(increased(old, by), Some((sum.to_owned(), name)));
    }
    assert_eq!(increased("9223372036854775807", "1"), None);
}

#[test]
fn null_nan_and_positions_match_as_in_mongodb() {
    for (filter, document, expected) in [
        (r#"{"a.b":null}"#, r#"{"a":[{"b":1},{"c":1}]}"#, true),
        (r#"{"a.b":null}"#, r#"{"a":[]}"#, false),
        (r#"{"a.b":null}"#, r#"{"a":5}"#, true),
        (r#"{"a.0":3}"#, r#"{"a":[[3,4]]}"#, false),
        (r#"{"a.0":3}"#, r#"{"a":[{"0":[3,4]}]}"#, true),
        (r#"{"a.0":[3,4]}"#, r#"{"a":[[3,4]]}"#, true),
        (r#"{"a":{"$elemMatch":{"x":{"$exists":false}}}}"#, r#"{"a":[[1]]}"#, true),
        (r#"{"a":{"$elemMatch":{"x":1}}}"#, r#"{"a":[[{"x":1}]]}"#, false),
        (r#"{"a":{"$elemMatch":{"1":4}}}"#, r#"{"a":[0,[3,4]]}"#, true),
        (r#"{"a":{"$lt":5}}"#, r#"{"a":{"$numberDouble":"NaN"}}"#, false),
        (r#"{"a":{"$gt":{"$minKey":1}}}"#, "{}", true),
        (r#"{"a":{"$type":"long"}}"#, r#"{"a":[1,3000000000]}"#, true),
        (r#"{"a":{"$regularExpression":{"pattern":"^x","options":"i"}}}"#, r#"{"a":"Xy"}"#, true),
    ] {
        let matches = Filter::parse(filter.as_bytes(), ValueModel::Bson).unwrap().matches(document.as_bytes()).unwrap();
        assert_eq!(matches, expected, "{filter} {document}");
    }
}

#[test]
fn expressions_give_mongodbs_values() {
    for (expression, expected) in [
        (r#"{"$sum":[2.5,{"$numberDecimal":"-1.5"}]}"#, r#"{"$numberDecimal":"1.0"}"#),
        (r#"{"$sum":[0.1,{"$numberDecimal":"2.0"}]}"#, r#"{"$numberDecimal":"2.100000000000000005551115123125783"}"#),
        (
            r#"{"$mod":[1e300,{"$numberDecimal":"1234567890123456789012345678901234"}]}"#,
            r#"{"$numberDecimal":"1025539267508167332546367158221336"}"#,
        ),
        (r#"{"$round":[{"$numberDecimal":"2.50"},40]}"#, r#"{"$numberDecimal":"2.500000000000000000000000000000000"}"#),
        (r#"{"$sum":[2.0,9007199254740993]}"#, "9007199254740996.0"),
        (r#"{"$sum":[9223372036854775807,{"$numberDecimal":"0"},1]}"#, r#"{"$numberDecimal":"9223372036854775808"}"#),
        (r#"{"$eq":[{"$multiply":[9007199254740993,9007199254740993]},8.112963841460668e31]}"#, "true"),
        (r#"{"$lt":["$absent",{"$minKey":1}]}"#, "false"),
        (r#"{"$lt":["$absent",null]}"#, "true"),
        (r#"{"$convert":{"input":{"$numberDecimal":"1E-6176"},"to":"double","onError":1}}"#, "1"),
        (r#"{"$toString":1e21}"#, r#""1e+21""#),
        (r#"{"$toUpper":"aé"}"#, r#""Aé""#),
        (r#"{"$toLower":1234567.0}"#, r#""1.23457e+06""#),
        (r#"{"$getField":{"field":"a","input":null}}"#, "null"),
    ] {
        let parsed =
            Expression::parse(ValueModel::Bson.value(expression.as_bytes()), &ParseContext::root(ValueModel::Bson))
                .unwrap();
        assert_eq!(String::from_utf8_lossy(&parsed.evaluate(b"{}").unwrap().unwrap()), expected, "{expression}");
    }
}

fn general_text(value: &Typed<'_>) -> String {
    let mut out = Vec::new();
    value.write_general(&mut out).unwrap();
    String::from_utf8(out).unwrap()
}

fn common_value() -> impl Strategy<Value = Typed<'static>> {
    let integer = || (any::<i64>(), 0..64).prop_map(|(bits, shift)| bits >> shift);
    let decimal = |bits: u128| Typed::Decimal(bson::Decimal128::from_bytes(bits.to_le_bytes()));
    prop_oneof![
        integer().prop_map(|value| Typed::Int(value as i32)),
        integer().prop_map(Typed::Long),
        integer().prop_map(Typed::Date),
        (integer(), 0..20).prop_map(|(value, places)| Typed::Double(format!("{value}e-{places}").parse().unwrap())),
        any::<[u8; 12]>().prop_map(|bytes| Typed::ObjectId(bytes.into())),
        any::<u128>().prop_map(decimal),
        (0..2_u128, 6_167..6_179_u128, any::<u128>(), 60..128)
            .prop_map(move |(sign, exponent, bits, shift)| decimal(sign << 127 | exponent << 113 | bits >> shift)),
    ]
}

/// A shortcut may accept only the stored form, and must return the general parser's value.
fn check_shortcut(json: &[u8]) {
    if let Some(value) = Common::of(json).map(Typed::from) {
        assert_eq!(general_text(&value), String::from_utf8_lossy(json));
        assert_eq!(Some(value), Typed::parse_general(json));
    }
}

#[test]
fn frequent_values_take_the_shortcut() {
    let wrapped = [
        r#"{"$oid":"0123456789abcdef01234567"}"#,
        r#"{"$date":"2024-02-29T23:59:59.999Z"}"#,
        r#"{"$numberDecimal":"-0.50"}"#,
        r#"{"$numberLong":"7"}"#,
    ];
    for json in ["0", "-7", "1714557600123", "-0.0", "0.0001", "19.99"].into_iter().chain(wrapped) {
        assert!(Common::of(json.as_bytes()).is_some(), "{json}");
        check_shortcut(json.as_bytes());
    }
}

proptest! {
    #[test]
    fn shortcuts_agree_with_the_libraries(value in common_value()) {
        let json = value.to_json();
        prop_assert_eq!(String::from_utf8_lossy(&json), general_text(&value));
        check_shortcut(&json);
        for (at, byte) in (0..json.len()).flat_map(|at| b"069.-eA\"".map(|byte| (at, byte))) {
            check_shortcut(&[&json[..at], &[byte], &json[at + 1..]].concat());
        }
        if let Typed::Decimal(value) = value {
            let expected = Numeric::Decimal(value.to_string().parse().unwrap());
            prop_assert_eq!(Numeric::of(ValueModel::Bson.value(&json)).unwrap().to_json(), expected.to_json());
        }
    }

    #[test]
    fn shortcuts_accept_only_stored_numbers(text in "-?0?[0-9]{0,20}(\\.0{0,6}[0-9]{0,10})?") {
        check_shortcut(text.as_bytes());
        for key in ["$numberLong", "$numberDecimal"] {
            check_shortcut(format!(r#"{{"{key}":"{text}"}}"#).as_bytes());
        }
    }
}
