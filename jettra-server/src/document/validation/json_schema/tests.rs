use crate::document::{Filter, ValueModel};

fn parse(schema: &str, model: ValueModel) -> crate::error::Result<Filter> {
    Filter::parse(format!(r#"{{"$jsonSchema":{{"properties":{{"v":{schema}}}}}}}"#).as_bytes(), model)
}

#[test]
fn each_keyword_accepts_and_rejects_in_both_models() {
    for (schema, good, bad) in [
        (r#"{"type":["string","boolean"]}"#, "true", r#"["a"]"#),
        (r#"{"bsonType":"int"}"#, "1", "1.5"),
        (r#"{"enum":[{"a":1,"b":2}]}"#, r#"{"b":2.0,"a":1}"#, r#"{"a":2,"b":1}"#),
        (r#"{"minimum":2}"#, r#""a""#, "1"),
        (r#"{"maximum":2,"exclusiveMaximum":true}"#, "1.5", "2"),
        (r#"{"multipleOf":0.1}"#, "0.3", "0.35"),
        (r#"{"maxLength":2}"#, r#""éé""#, r#""abc""#),
        (r#"{"pattern":"^a"}"#, r#""ab""#, r#""ba""#),
        (r#"{"minItems":1}"#, "[0]", "[]"),
        (r#"{"uniqueItems":true}"#, "[1,[1]]", "[1,1.0]"),
        (r#"{"items":{"minimum":1}}"#, "[1,2]", "[1,0]"),
        (r#"{"items":[{}],"additionalItems":false}"#, "[1]", "[1,2]"),
        (r#"{"required":["a.b"]}"#, r#"{"a":{"b":null}}"#, r#"{"a":1}"#),
        (r#"{"patternProperties":{"^x":{}},"additionalProperties":false}"#, r#"{"xa":1}"#, r#"{"a":1}"#),
        (r#"{"patternProperties":{"^x":{"minimum":2}}}"#, r#"{"a":1}"#, r#"{"x":1}"#),
        (r#"{"dependencies":{"a":["b"]}}"#, r#"{"b":1}"#, r#"{"a":1}"#),
        (r#"{"allOf":[{"minimum":1},{"maximum":2}]}"#, "2", "3"),
        (r#"{"anyOf":[{"minimum":5},{"maximum":2}]}"#, "2", "3"),
        (r#"{"oneOf":[{"minimum":1},{"maximum":2}]}"#, "3", "2"),
        (r#"{"not":{"type":"null"}}"#, "0", "null"),
    ] {
        for model in [ValueModel::Json, ValueModel::Bson] {
            let filter = parse(schema, model).unwrap();
            let matches = |value| filter.matches(format!(r#"{{"v":{value}}}"#).as_bytes()).unwrap();
            assert!(matches(good) && !matches(bad) && filter.matches(b"{}").unwrap(), "{schema} in {model:?}");
        }
    }
}

#[test]
fn invalid_schemas_are_rejected_with_their_position() {
    for schema in ["1", r#"{"format":"email"}"#, r#"{"type":"integer"}"#, r#"{"required":[]}"#, r#"{"multipleOf":0}"#] {
        let error = parse(schema, ValueModel::Bson).unwrap_err();
        assert!(error.location().unwrap().starts_with("$jsonSchema.properties.v"), "{error}");
    }
}
