use bson::spec::BinarySubtype;
use bson::{
    Binary, Bson, DateTime, Decimal128, JavaScriptCodeWithScope, RawBsonRef, RawDocumentBuf, Regex, Timestamp, doc,
};
use proptest::prelude::*;

use super::decode::{Target, to_json};
use super::encode::Writer;
use super::round_trip;
use crate::document::ValueModel;

fn raw(document: &bson::Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

fn every_type() -> RawDocumentBuf {
    let binary = |subtype| Binary { subtype, bytes: vec![0, 255, 7] };
    raw(&doc! {
        "z": [1, i32::MIN, 1_i64, i64::MAX, 1.0, -0.0, 1e300, 4_611_686_018_427_387_904.0, f64::NEG_INFINITY, f64::NAN],
        "decimal": "-1.50E+300".parse::<Decimal128>().unwrap(),
        "text": ["", "\"\\\u{0}é😀", Bson::Symbol("s".into())],
        "id": bson::oid::ObjectId::from_bytes([7; 12]),
        "dates": [DateTime::MIN, DateTime::from_millis(-1), DateTime::from_millis(1_714_557_600_123), DateTime::MAX],
        "binary": [binary(BinarySubtype::Generic), binary(BinarySubtype::BinaryOld), binary(BinarySubtype::UserDefined(0x80))],
        "time": Timestamp { time: u32::MAX, increment: 1 },
        "regex": Regex { pattern: "^a\\.".try_into().unwrap(), options: "im".try_into().unwrap() },
        "code": [Bson::JavaScriptCode("f()".into()), JavaScriptCodeWithScope { code: "g()".into(), scope: doc! { "x": 1_i64 } }],
        "rest": [Bson::Null, Bson::Undefined, Bson::MinKey, Bson::MaxKey, true, {}, [], { "$ref": "c", "a.b": 1 }],
    })
}

fn message(body: &[u8]) -> Vec<u8> {
    [[body.len() as i32 + 21, 1, 0, 2013].map(i32::to_le_bytes).as_flattened(), &[0; 5], body].concat()
}

#[test]
fn every_type_comes_back_byte_for_byte() {
    let pointer = b"\x1a\0\0\0\x0cp\0\x02\0\0\0c\0abcdefghijkl\0";
    for document in [every_type(), RawDocumentBuf::from_bytes(pointer.to_vec()).unwrap()] {
        let mut writer = Writer::new();
        writer.members(&to_json(RawBsonRef::Document(&document), Target::Bson).unwrap(), ValueModel::Bson).unwrap();
        assert_eq!(writer.finish(), document.as_bytes());
        round_trip(&message(document.as_bytes()));
    }
}

#[test]
fn a_json_database_gets_strings_for_ids_and_dates_and_rejects_other_types() {
    let convert = |document| {
        to_json(RawBsonRef::Document(&raw(&document)), Target::JsonData).map(|json| String::from_utf8(json).unwrap())
    };
    let accepted = doc! { "id": bson::oid::ObjectId::from_bytes([1; 12]), "at": DateTime::from_millis(0), "n": 5_i64 };
    assert_eq!(
        convert(accepted).unwrap(),
        r#"{"id":"010101010101010101010101","at":"1970-01-01T00:00:00.000Z","n":5}"#
    );
    assert!(convert(doc! { "a": Bson::MinKey }).unwrap_err().message().contains("minKey"));
}

#[test]
fn a_precise_json_number_becomes_a_decimal() {
    let mut writer = Writer::new();
    writer.members(br#"{"a":1.50,"b":0.12345678901234567890123,"c":{"$oid":"x"}}"#, ValueModel::Json).unwrap();
    let precise = "0.12345678901234567890123".parse::<Decimal128>().unwrap();
    assert_eq!(writer.finish(), raw(&doc! { "a": 1.5, "b": precise, "c": { "$oid": "x" } }).as_bytes());
}

#[test]
fn reserved_names_and_deep_nesting_are_rejected() {
    let deep = (0..200).fold(doc! {}, |inner, _| doc! { "a": inner });
    for document in [doc! { "a": { "b": 1, "$oid": "x" } }, deep] {
        assert!(to_json(RawBsonRef::Document(&raw(&document)), Target::Bson).is_err());
    }
}

fn value() -> impl Strategy<Value = Bson> {
    let others: Vec<Bson> = bson::Document::try_from(every_type()).unwrap().values().cloned().collect();
    let leaf = prop_oneof![
        prop::sample::select(others),
        any::<i32>().prop_map(Bson::from),
        any::<f64>().prop_map(Bson::from),
        (-1.0..1.0).prop_map(Bson::Double),
        any::<i32>().prop_map(|cents| Bson::Double(f64::from(cents) / 100.0)),
        any::<i32>().prop_map(|cents| Bson::Decimal128(format!("{cents}E-2").parse().unwrap())),
        any::<String>().prop_map(Bson::from),
        "a{28,36}|a{0,1200}".prop_map(Bson::from),
        prop::collection::vec(-20.0..20.0_f64, 0..120).prop_map(Bson::from),
        (0..20).prop_map(|depth| (0..depth).fold(Bson::Null, |inner, n: i32| Bson::Array(vec![inner, n.into()]))),
        (0..120).prop_map(|length| (0..length).collect::<Bson>()),
    ];
    leaf.prop_recursive(3, 16, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Bson::Array),
            prop::collection::vec(("[$aé:}\"\n]{0,10}|a{0,40}", inner), 0..4)
                .prop_map(|fields| Bson::Document(fields.into_iter().collect())),
        ]
    })
}

proptest! {
    #[test]
    fn stored_text_is_encoded_as_the_library_encodes_its_value(value in value()) {
        let mut writer = Writer::new();
        let document = raw(&doc! { "a": value });
        let json = to_json(document.get("a").unwrap().unwrap(), Target::Bson).unwrap();
        writer.json("a", &json, ValueModel::Bson).unwrap();
        prop_assert_eq!(writer.finish(), document.as_bytes());
    }

    #[test]
    fn a_damaged_message_is_rejected_or_survives_the_round_trip(edits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4)) {
        let mut bytes = message(every_type().as_bytes());
        edits.into_iter().for_each(|(at, byte)| *at.get_mut(&mut bytes) = byte);
        round_trip(&bytes);
    }
}
