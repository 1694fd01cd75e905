use crate::document::IndexDefinition;

fn definition(json: &str) -> IndexDefinition {
    IndexDefinition::parse(json.as_bytes()).unwrap().settled().unwrap()
}

#[test]
fn a_text_index_equals_the_one_that_its_listing_creates() {
    let created = definition(r#"{"keys":[["x",1],["b","text"],["a","text"]],"weights":{"b":2.7}}"#);
    let listed = r#"{"name":"x_1_b_text_a_text","keys":[["x",1],["_fts","text"],["_ftsx",1]],"weights":{"a":1,"b":2}}"#;
    assert_eq!(created, definition(listed));
    assert_eq!(created.field(), "x,a,b");
    assert!(created.is_extended() && !definition(r#"{"field":"a","hidden":false}"#).is_extended());
}

#[test]
fn invalid_definitions_are_rejected_by_name() {
    for (json, expected) in [
        (r#"{"keys":[["a","text"],["x",1],["b","text"]]}"#, "adjacent"),
        (r#"{"keys":[["a","text"],["b","2d"]]}"#, "separate indexes"),
        (r#"{"keys":[["a","text"]],"default_language":"xx"}"#, "default_language"),
        (r#"{"keys":[["a","text"]],"analyzer":"other"}"#, "analyzer"),
        (r#"{"keys":[["a","text"]],"weights":{"a":0}}"#, "weights"),
        (r#"{"keys":[["a",1]],"min":0}"#, "only to a 2d index"),
        (r#"{"keys":[["a","2d"]],"min":200}"#, "min and max"),
        (r#"{"keys":[["a","hashed"]],"unique":true}"#, "unique"),
        (r#"{"keys":[["$**",1]],"wildcardProjection":{"a":1,"b":0}}"#, "both include and exclude"),
    ] {
        let error = IndexDefinition::parse(json.as_bytes()).unwrap_err();
        assert!(error.message().contains(expected), "{json}: {error}");
    }
}

#[test]
fn documents_that_cannot_be_indexed_are_rejected() {
    for (kind, fields, expected) in [
        ("hashed", r#""a":[1]"#, "array"),
        ("text", r#""language":"xx""#, "language override"),
        ("2dsphere", r#""a":[0,100]"#, "latitude"),
        ("2dsphere", r#""a":{"type":"LineString","coordinates":[[0,0]]}"#, "fewer than two"),
        ("2d", r#""a":[200,0]"#, "min and max"),
    ] {
        let index = definition(&format!(r#"{{"keys":[["a","{kind}"]]}}"#));
        let error = index.keys_of(format!(r#"{{"_id":"1",{fields}}}"#).as_bytes()).unwrap_err();
        assert!(error.message().contains(expected), "{kind}: {error}");
    }
}

#[test]
fn stored_keys_do_not_change() {
    let keys = |key: &str, document: &[u8]| definition(&format!(r#"{{"keys":[{key}]}}"#)).keys_of(document).unwrap();
    let term = |prefix: &[u8], score: f64| [prefix, &score.to_be_bytes()].concat();
    assert_eq!(
        keys(r#"["a","text"]"#, br#"{"_id":"x","a":["Cats and a dog, cat","dog"]}"#),
        [term(b"cat\0x\0", 1.25), term(b"dog\0x\0", 2.0 / 3.0 + 1.1)]
    );
    assert_eq!(keys(r#"["$**",1]"#, br#"{"_id":"x","a":[{"b":true},null,[1]]}"#), [b"a.b\0\x08"]);
    assert_eq!(keys(r#"["a","2dsphere"]"#, br#"{"a":[0,-0.0]}"#), [[&[0, 0xC0][..], &[0; 23]].concat()]);
}
