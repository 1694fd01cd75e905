use proptest::prelude::*;
use serde_json::Value as Json;

use super::*;

const SELECT: RowStyle = RowStyle { kind: RowKind::Select, is_typed: true };

fn object() -> impl Strategy<Value = Json> {
    const TEXT: &str = "[ -~\n\t\u{1b}\u{7f}\u{9b}\u{202e}\u{301}é東京😀]{0,30}";
    let scalar = prop_oneof![
        TEXT.prop_map(Json::from),
        any::<i64>().prop_map(Json::from),
        any::<Option<bool>>().prop_map(Json::from)
    ];
    let value = scalar.prop_recursive(2, 8, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..6).prop_map(Json::from),
            prop::collection::vec((TEXT, inner), 0..3).prop_map(Json::from_iter),
        ]
    });
    prop::collection::vec((prop_oneof!["[a-c]|_id", TEXT], value), 1..6).prop_map(Json::from_iter)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_table_fits_and_is_aligned(objects in prop::collection::vec(object(), 1..4), width in 5..140_usize) {
        let json: Vec<String> = objects.iter().map(Json::to_string).collect();
        let table = rows(&json.iter().map(String::as_str).collect::<Vec<_>>(), SELECT, Layout::Table, width);
        let lines: Vec<&str> = table.split('\n').collect();
        for line in &lines {
            prop_assert!(text::width(line) <= width && text::plain(line) == *line, "{table}");
        }
        prop_assert!(lines[..json.len() + 5].iter().all(|line| text::width(line) == text::width(lines[0])), "{table}");
    }

    #[test]
    fn an_indented_document_is_the_same_json(object in object(), width in 1..140_usize) {
        let indented = document(&object.to_string(), false, width);
        prop_assert!(indented.split('\n').all(|line| text::plain(line) == line));
        prop_assert_eq!(serde_json::from_str::<Json>(&indented).unwrap(), object);
    }
}

#[test]
fn the_header_has_the_type_unless_the_cells_differ() {
    let json = [
        r#"{"city":"K\u00f6ln","n":{"$numberDecimal":"12.50"},"at":{"$date":"2024-05-01T00:00:00Z"},"zip":"5"}"#,
        r#"{"city":"東京","n":100,"at":null,"zip":5}"#,
    ];
    let expected = r#"┌────────┬────────┬────────────┬───────┐
│ city   ┆      n ┆ at         ┆ zip   │
│ string ┆ number ┆ date       ┆ mixed │
╞════════╪════════╪════════════╪═══════╡
│ Köln   ┆  12.50 ┆ 2024-05-01 ┆ "5"   │
│ 東京   ┆ 100    ┆ null       ┆ 5     │
└────────┴────────┴────────────┴───────┘"#;
    assert_eq!(rows(&json, SELECT, Layout::Automatic, 80), expected);
    assert!(rows(&json, SELECT, Layout::Automatic, 39).ends_with("┘\n1 more column with \"format expanded\": …"));
}

#[test]
fn nested_documents_are_indented() {
    let json = r#"{"n":{"$numberLong":"5"},"ship to":{"city":"Oslo"},"v":[1000,2000,3000,4000,5000,6000]}"#;
    let expected = r#"{
  n: Long('5'),
  "ship to": {city: "Oslo"},
  v: [
    1000, 2000, 3000, 4000,
    5000, 6000
  ]
}"#;
    assert_eq!(rows(&[json], RowStyle { kind: RowKind::Documents, ..SELECT }, Layout::Automatic, 30), expected);
}

#[test]
fn only_values_and_headers_have_colours() {
    assert_eq!(coloured("{a: \"\x1b\"}\n(1 row)"), "{a: \x1b[32m\"\\u{1b}\"\x1b[0m}\n(1 row)\n");
    assert_eq!(coloured("┌\n│a│\n│int│\n│1│"), "┌\n│\x1b[1ma\x1b[0m│\n│\x1b[2mint\x1b[0m│\n│1│\n");
}
