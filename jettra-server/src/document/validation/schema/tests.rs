use serde_json::{Map, json};

use super::*;
use crate::document::budget::steps::StepBudget;
use crate::testing::{embedded_json, layered_schema, named_groups};

const DRAFT_4: &str = "http://json-schema.org/draft-04/schema#";
const DRAFT_6: &str = "http://json-schema.org/draft-06/schema#";
const DRAFT_7: &str = "http://json-schema.org/draft-07/schema#";
const DRAFT_2019: &str = "https://json-schema.org/draft/2019-09/schema";
const DRAFT_2020: &str = "https://json-schema.org/draft/2020-12/schema";
const EARLIER: u64 = feature::SCHEMA_DIALECT - 1;

fn compile(json: &str, is_new: bool) -> Result<Schema> {
    let schema = Schema::parse(json.as_bytes(), &ParseContext::of_rules(), is_new, |_| Ok(()))?;
    schema.compile().map(|()| schema)
}

fn stored(schema: &Value) -> Schema {
    compile(&schema.to_string(), false).unwrap()
}

fn check(schema: &Schema, document: &Value, level: u64) -> Result<u64> {
    let document = document.to_string();
    let work = RuleBudget::at_level(level);
    schema.check(document.as_bytes(), Shape::of(document.as_bytes()), &work).map(|()| work.steps.used())
}

fn field(schema: Value) -> Value {
    json!({ "properties": { "a": schema } })
}

/// A schema whose root selects the vocabulary that asserts formats.
fn custom_dialect(format: &str) -> Value {
    let vocabularies = ["core", "applicator", "format-assertion"]
        .map(|name| (format!("https://json-schema.org/draft/2020-12/vocab/{name}"), json!(true)));
    json!({
        "$schema": "urn:meta", "properties": { "a": { "format": format } },
        "$defs": { "meta": { "$id": "urn:meta", "$vocabulary": Map::from_iter(vocabularies) } },
    })
}

#[test]
fn a_new_schema_in_another_dialect_is_rejected_with_its_place() {
    let old = json!({ "$schema": DRAFT_7 });
    let root = |draft: &str, schema: Value| json!({ "$schema": draft, "properties": { "a": schema } });
    for (schema, place) in [
        (field(old.clone()), r##"$schema at "#/properties/a""##),
        (json!({ "$defs": { "un/used": old } }), r##"$schema at "#/$defs/un~1used""##),
        (json!({ "dependencies": { "a": old } }), r##"$schema at "#/dependencies/a""##),
        (json!({ "$ref": "#/const", "const": { "not": old } }), r##"$schema at "#/const/not""##),
        (json!({ "$ref": "#/%65num/0", "enum": [old] }), r##"$schema at "#/enum/0""##),
        (json!({ "$dynamicRef": "#/x-a/b", "x-a": { "b": old } }), r##"$schema at "#/x-a/b""##),
        (field(json!({ "$schema": "urn:meta" })), r##"$schema at "#/properties/a""##),
        (custom_dialect("email"), r##"$schema at "#""##),
        (field(json!({ "$ref": DRAFT_7 })), r##"$ref at "#/properties/a""##),
        (json!({ "$id": "http://json-schema.org/draft-04/x", "$ref": "schema#/properties/id" }), r##"$ref at "#""##),
        (json!({ "$recursiveRef": "#" }), "$recursiveRef at"),
        (json!({ "prefixItems": [true], "additionalItems": false }), "additionalItems at"),
        (root(DRAFT_7, json!({ "format": "email" })), r##"format at "#/properties/a""##),
        (root(DRAFT_7, json!({ "contentMediaType": "application/json" })), "contentMediaType at"),
        (root(DRAFT_7, json!({ "contentEncoding": "base64" })), "contentEncoding at"),
        (root(DRAFT_7, json!({ "$ref": "#", "type": "object" })), "type at"),
        (root(DRAFT_7, json!({ "items": [true] })), "prefixItems"),
        (root(DRAFT_7, json!({ "unevaluatedProperties": false })), "unevaluatedProperties at"),
        (root(DRAFT_6, json!({ "if": true })), "if at"),
        (root(DRAFT_4, json!({ "const": 1 })), "const at"),
        (root(DRAFT_4, json!({ "type": ["null", "integer"] })), "type at"),
        (root(DRAFT_4, json!({ "minimum": 1, "exclusiveMinimum": true })), "exclusiveMinimum at"),
        (root(DRAFT_2019, json!({ "prefixItems": [true] })), "prefixItems at"),
        (root(DRAFT_2019, json!({ "contains": true, "unevaluatedItems": false })), "unevaluatedItems at"),
        (json!({ "anyOf": [{ "$ref": "b.json" }, { "$ref": "a.json" }, { "$ref": "c.json" }] }), r#"to "a.json""#),
    ] {
        for text in [schema.to_string(), schema.to_string().replace('$', r"\u0024")] {
            let error = compile(&text, true).expect_err(&text);
            assert!(error.code() == ErrorCode::BadRequest && error.message().contains(place), "{text}: {error}");
        }
    }
}

#[test]
fn ordinary_new_schemas_are_accepted_and_enforced() {
    let common = |draft: &str| {
        json!({
            "$schema": draft, "$id": "https://example.org/order.json", "title": "Order", "additionalProperties": false,
            "properties": { "a": { "$ref": "#/definitions/a", "description": "text" } }, "dependencies": { "b": ["a"] },
            "definitions": { "a": { "type": "object", "format": "custom" } },
        })
    };
    let old = json!({ "$schema": DRAFT_7, "format": "email" });
    let tree = json!({
        "$id": "urn:strict", "$dynamicAnchor": "node", "$ref": "urn:tree", "unevaluatedProperties": false,
        "$defs": { "tree": {
            "$id": "urn:tree", "$dynamicAnchor": "node", "type": "object", "properties": { "a": { "$dynamicRef": "#node" } },
        } },
    });
    let others = [
        json!({ "properties": { "$schema": { "const": DRAFT_7 }, "a": { "type": "object" } }, "examples": [old] }),
        field(json!({ "enum": [{}, old], "default": old, "x-source": old })),
        field(json!({ "$schema": DRAFT_2020, "type": "object", "format": "email" })),
        field(json!({ "$ref": DRAFT_2020, "unevaluatedProperties": false })),
        json!({ "$schema": DRAFT_7, "properties": { "a": { "allOf": [{ "$ref": DRAFT_2020 }] } } }),
        json!({ "allOf": [field(json!({ "type": "object" })), layered_schema(5)] }),
        tree,
    ];
    for json in [DRAFT_4, DRAFT_6, DRAFT_7, DRAFT_2019, DRAFT_2020].map(common).into_iter().chain(others) {
        let schema = compile(&json.to_string(), true).unwrap_or_else(|error| panic!("{json}: {error}"));
        assert!(!schema.prices.asserts_strings, "{json}");
        let steps = |level| check(&schema, &json!({ "a": {} }), level).unwrap();
        assert_eq!(steps(feature::LEVEL), steps(EARLIER), "{json}");
        assert_eq!(check(&schema, &json!({ "a": 1 }), feature::LEVEL).unwrap_err().code(), ErrorCode::ValidationFailed);
    }
}

#[test]
fn a_stored_schema_keeps_its_verdicts() {
    let content = json!({ "$schema": DRAFT_7, "contentMediaType": "application/json" });
    let encoded = json!({ "$schema": DRAFT_7, "contentMediaType": "application/json", "contentEncoding": "base64" });
    let deep = embedded_json("0", 150);
    for (schema, valid, invalid) in [
        (field(content), &*deep, "not json"),
        (field(encoded), "WzFd", "WzE="),
        (field(json!({ "$schema": DRAFT_7, "format": "email" })), "ann@example.org", "nope"),
        (custom_dialect("regex"), "(?<a>)", "("),
        (json!({ "$schema": DRAFT_7, "properties": { "a": { "format": "email", "minLength": 1 } } }), "nope", ""),
    ] {
        let schema = stored(&schema);
        for level in [EARLIER, feature::LEVEL] {
            check(&schema, &json!({ "a": valid }), level).unwrap();
            let error = check(&schema, &json!({ "a": invalid }), level).unwrap_err();
            assert_eq!(error.code(), ErrorCode::ValidationFailed, "{invalid}");
        }
    }
}

#[test]
fn the_format_regex_is_priced_in_every_dialect_that_asserts_it() {
    for schema in [
        field(json!({ "$schema": DRAFT_4, "format": "regex" })),
        // The default makes the estimate resolve the reference, which it would otherwise take for a cycle.
        field(json!({
            "$ref": format!("{DRAFT_7}/properties/pattern"), "default": { "$id": "schema", "properties": { "pattern": 1 } },
        })),
        custom_dialect("regex"),
    ] {
        let schema = stored(&schema);
        let steps = |groups, level| check(&schema, &json!({ "a": named_groups(groups) }), level);
        assert!(steps(500, EARLIER).unwrap() < 20_000);
        assert!(steps(500, feature::LEVEL).unwrap() > 1_000_000);
        assert_eq!(steps(40_000, feature::LEVEL).unwrap_err().code(), ErrorCode::TooLarge);
    }
}

#[test]
fn a_schema_whose_compilation_has_no_bound_never_reaches_the_library() {
    let link = |n: usize| json!({ "$ref": format!("#/$defs/{n}") });
    let mut doubling: Map<_, _> =
        (0..40).map(|n| (n.to_string(), json!({ "allOf": [link(n + 1), link(n + 1)] }))).collect();
    doubling.insert("40".to_owned(), json!({ "patternProperties": { "^a": true }, "if": true }));
    let spelling = |n: u8| String::from_iter((0..8).map(|bit| if (n >> bit) & 1 == 0 { "a" } else { "%61" }));
    let spellings = Vec::from_iter((1..200).map(|n| json!({ "$ref": format!("#/x-{}/0", spelling(n)) })));

    for json in [
        layered_schema(40),
        json!({ "$ref": "#/$defs/0", "unevaluatedProperties": false, "$defs": doubling }),
        json!({ "allOf": spellings, "x-aaaaaaaa": [{ "enum": vec![0; 15_000] }] }),
        json!({ "allOf": Vec::from_iter((0..130).map(|n| json!({ "pattern": format!("[[{n}]{{9999}}]") }))) }),
        json!({ "allOf": Vec::from_iter((0..130).map(|n| json!({ "pattern": format!("[^]{{9999}}{n}]") }))) }),
    ] {
        assert!(compile(&json.to_string(), true).unwrap_err().message().contains("too complex to compile"));
        assert_eq!(check(&stored(&json), &json!({}), feature::LEVEL).unwrap_err().code(), ErrorCode::TooLarge);
    }
}

#[test]
fn a_stored_schema_beyond_the_limits_is_still_enforced_at_earlier_levels() {
    let patterns = Vec::from_iter((0..130).map(|n| json!({ "pattern": format!("[[a]]|{n}") })));
    let schema = stored(&field(json!({ "allOf": patterns })));
    check(&schema, &json!({ "a": "a]" }), EARLIER).unwrap();
    assert_eq!(check(&schema, &json!({ "a": "a" }), EARLIER).unwrap_err().code(), ErrorCode::ValidationFailed);
    assert_eq!(check(&schema, &json!({ "a": "a]" }), feature::LEVEL).unwrap_err().code(), ErrorCode::TooLarge);
}

#[test]
fn a_panic_of_the_library_is_an_error() {
    let error = call_library::<()>(0, || std::panic::resume_unwind(Box::new(()))).unwrap_err();
    assert_eq!(error.code(), ErrorCode::BadRequest);
}

#[test]
fn errors_that_the_estimate_misses_are_limited() {
    // The estimate takes a pattern with the name of a keyword for data.
    let items = json!({ "items": { "anyOf": vec![json!({ "type": "string" }); 500] } });
    let schema = stored(&json!({ "patternProperties": { "const": items } }));
    let document = json!({ "const".repeat(200_000): [1] });

    let work = RuleBudget::within(feature::LEVEL, StepBudget::new(1 << 25));
    let text = document.to_string();
    let error = schema.check(text.as_bytes(), Shape::of(text.as_bytes()), &work).unwrap_err();
    assert!(error.message().contains("too many alternatives"), "{}", error.code());
}

#[test]
fn only_a_stored_schema_may_have_the_private_key() {
    let json = format!(r#"{{"const":{}}}"#, embedded_json("0", 50));
    assert!(compile(&json, true).unwrap_err().message().contains("reserved key"));

    let schema = compile(&json, false).unwrap();
    for level in [EARLIER, feature::LEVEL] {
        assert!(check(&schema, &json!({}), level).unwrap_err().message().contains("no reserved key"));
    }
}

#[test]
fn the_schemas_that_the_last_release_reads_differently_are_recognized() {
    let link = json!({ "$ref": "#/$defs/a" });
    for (schema, part) in [
        (field(json!({ "pattern": r"\bx" })), "in a pattern"),
        (json!({ "patternProperties": { "[^]a]": true } }), "in a pattern"),
        (json!({ "unevaluatedProperties": false }), "unevaluatedProperties"),
        (field(json!({ "$id": "urn:a" })), "$id"),
        (field(json!({ "$ref": "" })), "not a pointer"),
        (json!({ "$ref": "#/allOf/00", "allOf": [true] }), "not a pointer"),
        (json!({ "if": link }), "not a pointer"),
        (field(json!({ "$schema": DRAFT_7, "format": "email" })), "another dialect"),
        (json!({ "allOf": [link], "$defs": { "a": { "not": link } } }), "the same value again"),
        (json!({ "$ref": "#/x-a", "x-a": { "uniqueItems": 1 } }), "cannot compile"),
    ] {
        let change = library_change(schema.to_string().as_bytes());
        assert!(change.is_some_and(|change| change.contains(part)), "{schema}: {change:?}");
    }

    for schema in [
        field(json!({ "pattern": r"^[a-z\]]+\\b\[]$", "format": "email" })),
        json!({ "$schema": DRAFT_7, "$id": "https://example.org/a.json", "required": ["a"], "propertyNames": false }),
        json!({ "properties": { "a": link, "b": { "$ref": "#" } }, "$defs": { "a": { "type": "null" } } }),
        json!({ "properties": { "$id": true, "unevaluatedItems": { "const": { "pattern": r"\b" } } } }),
    ] {
        assert_eq!(library_change(schema.to_string().as_bytes()), None, "{schema}");
    }
}

#[test]
fn a_word_boundary_is_that_of_ecmascript() {
    let schema = stored(&field(json!({ "pattern": r"\bb" })));
    check(&schema, &json!({ "a": "éb" }), feature::LEVEL).unwrap();
    check(&schema, &json!({ "a": "ab" }), feature::LEVEL).unwrap_err();
}

#[test]
fn the_error_for_a_forbidden_name_keeps_its_text_until_the_level_rises() {
    let message = |names: Value, level| {
        let schema = stored(&field(json!({ "propertyNames": names })));
        check(&schema, &json!({ "a": { "k": 1 } }), level).unwrap_err().message().to_owned()
    };
    let quoting = |value: &str| format!("Validation Error: /a: False schema does not allow {value}");

    assert_eq!(message(json!(false), EARLIER), quoting(r#"{"k":1}"#));
    assert_eq!(message(json!(false), feature::LEVEL), quoting(r#""k""#));
    assert_eq!(message(json!({ "allOf": [false] }), EARLIER), quoting(r#""k""#));
}
