//! Files in which an object wraps the records.

use jettra_client::{ImportOptions, JettraClient};
use serde_json::{Value, json};

use super::{import, stored};
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_wrapper_gets_a_warning_that_names_its_records() {
    let node = Node::standalone(json!({})).await;
    let wrapper = r#"{"links":[{}],"data":{"items":[{"n":1},{"n":2}]},"numbers":[1,2,3,4,5,6,7,8,9,10]}"#;
    for format in ["json", "ndjson"] {
        let report = import(&node, &format!("col=c&format={format}"), wrapper).await.ok();
        assert_eq!(report["count"], 1);
        assert!(report["warnings"][0].as_str().unwrap().ends_with("set records=data.items"), "{report}");
    }

    let document = r#"{"lines":[{}],"_id":"a"}"#.to_owned();
    for file in [format!("[{wrapper}]"), format!("{wrapper}\n{wrapper}"), document] {
        assert_eq!(import(&node, "col=c", file).await.ok()["warnings"], json!([]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_selected_array_is_imported_or_the_error_says_why_not() {
    let node = Node::standalone(json!({})).await;
    let files = [
        r#"{"x":"\"]}/\\","y":[{"a":{"b":[1]}}],"a":{"n":-1e3,"b":[{"_id":"1"},{"_id":"2"}],"z":null},"b":[{}]}"#,
        "/* 1 */ {\r\n \"\\u0061.b\" : [ {\"_id\": \"1\"},\r\n {\"_id\": \"2\"} ]\r\n}\r\n",
        "{\"a\":{\"b\":[{\"_id\":\"1\"}]}}\n{\"a\":{\"b\":[]}}\n{\"a\":{\"b\":[{\"_id\":\"2\"}]}}",
    ];
    for (n, file) in files.into_iter().enumerate() {
        import(&node, &format!("col=c{n}&records=a.b&format=ndjson"), file).await.ok();
        assert_eq!(stored(&node, &format!("c{n}")).await, "{\"_id\":\"1\"}\n{\"_id\":\"2\"}", "{file}");
    }

    for (file, message) in [
        (r#"{"a":1,"items":[]}"#, "items"),
        ("{\"a\":[]}\n{}", "line 2: the object has no array"),
        (r#"[{"a":[]}]"#, "does not begin with an object"),
        (r#"{"a":[{}]"#, "not closed"),
        (r#"{"a":[{}"#, "not closed"),
        (r#"{"a":[{}],{}]}"#, "not JSON"),
        (r#"{"a":[]} x"#, "not JSON"),
    ] {
        let error = import(&node, "col=bad&records=a", file).await.error("validation_failed");
        assert!(error.to_string().contains(message), "{file}: {error}");
    }
    import(&node, "col=bad&records=a&format=csv", "a\n1").await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrapper_may_exceed_the_size_of_a_document() {
    let node = Node::standalone(json!({"MaxBodyBytes": 1 << 20})).await;
    let features = vec![json!({"type": "Feature", "id": "same", "properties": {"text": "x".repeat(20_000)}}); 60];
    let text = json!({"type": "FeatureCollection", "features": features, "note": "x".repeat(1 << 20)}).to_string();
    let error = import(&node, "col=c", text.clone()).await.error("too_large");
    assert!(error.to_string().contains("records=features"), "{error}");

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let collection = JettraClient::builder().url(node.url()).build().unwrap().collection::<Value>("t", "c");
    let report = collection.import(&file, &ImportOptions::json().records("features")).await.unwrap();
    assert!(report.replaced == 59 && report.warnings[0].contains("key=none"), "{report:?}");
    assert_eq!(collection.import(&file, &ImportOptions::geojson().generate_ids()).await.unwrap().inserted, 60);

    assert_eq!(import(&node, "col=c&format=geojson", r#"/* zones */ {"features":[{},{}]}"#).await.ok()["count"], 2);

    let point = r#"{"_id":"p","type":"Point","coordinates":[1,2]}"#;
    import(&node, "col=p&format=geojson&key=none", point).await.ok();
    assert_eq!(stored(&node, "p").await, point);
}
