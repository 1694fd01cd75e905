//! Properties of export and import together.

mod tools;

use proptest::prelude::*;
use serde_json::{Map, Value};

use super::documents::documents;
use super::table::{ExportOptions, TableWriter};
use super::{Format, json};
use crate::document::ValueModel;

/// Strings that a format could mistake for something else, and arbitrary ones.
fn text() -> impl Strategy<Value = String> {
    const TRICKY: &[&str] = &[
        "",
        " ",
        "a",
        "b",
        "_id",
        "id",
        "a.b",
        "No.",
        "a:string",
        "#order",
        "null",
        "TRUE",
        "007",
        "10115",
        "1,5",
        "1.234",
        "=1+1",
        "'=1",
        "-1",
        "a;b",
        "a\tb",
        "\"",
        "\r",
        "a\r\nb",
        "\u{feff}",
        "sep=;",
        "{\"a\":1}",
        "[{",
        "$oid",
        "$date",
    ];
    prop_oneof![3 => proptest::sample::select(TRICKY).prop_map(str::to_owned), 1 => "(?s).{0,6}"]
}

fn object(values: impl Strategy<Value = Value>) -> impl Strategy<Value = Value> {
    proptest::collection::vec((text(), values), 0..5).prop_map(|fields| Value::Object(Map::from_iter(fields)))
}

fn collection() -> impl Strategy<Value = Vec<String>> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        (-20_000..20_000i32).prop_map(|eighths| Value::from(f64::from(eighths) / 8.0)),
        text().prop_map(Value::from),
        text().prop_map(Value::from),
    ];
    let value = leaf.prop_recursive(2, 8, 3, |inner| {
        prop_oneof![proptest::collection::vec(inner.clone(), 0..3).prop_map(Value::from), object(inner)]
    });
    // Stored documents have an `_id`, but not necessarily as their first field.
    let with_id = |(mut document, id): (Value, String)| {
        document["_id"] = format!("{id}x").into();
        document.to_string()
    };
    proptest::collection::vec((object(value), text()).prop_map(with_id), 0..6)
}

fn imported(file: &[u8], format: Format) -> Vec<String> {
    let entries = documents(file, format, "", 1 << 20).unwrap();
    entries.map(|entry| String::from_utf8(entry.unwrap().json.unwrap()).unwrap()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(256, 20_000)))]

    #[test]
    fn typed_csv_imports_as_the_same_bytes(stored in collection()) {
        let (mut writer, mut file) = (TableWriter::new(Vec::new(), ExportOptions { typed: true, raw: false }, ValueModel::Json), Vec::new());
        stored.iter().for_each(|document| writer.observe(document.as_bytes()).unwrap());
        writer.write_header(&mut file);
        stored.iter().for_each(|document| writer.write_row(document.as_bytes(), &mut file).unwrap());
        prop_assert_eq!(imported(&file, Format::Csv), stored, "{}", String::from_utf8_lossy(&file));
    }

    #[test]
    fn json_and_ndjson_import_as_the_same_values(stored in collection()) {
        let exported: Vec<Vec<u8>> = stored.iter().map(|document| json::exported(ValueModel::Json.value(document.as_bytes())).into_owned()).collect();
        let array = [&b"[\n"[..], &exported.join(&b",\n"[..])[..], &b"\n]\n"[..]].concat();
        for (file, format) in [(exported.join(&b'\n'), Format::Lines), (array, Format::Json)] {
            let respelled = |document: &String| serde_json::from_str::<Value>(document).unwrap().to_string();
            prop_assert_eq!(&imported(&file, format).iter().map(respelled).collect::<Vec<_>>(), &stored);
        }
    }
}
