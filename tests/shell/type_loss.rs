//! The shell's notes about typed values that a `json` database stores as strings.

use serde_json::json;

use crate::common::Node;
use crate::program::timed_shell;

#[tokio::test(flavor = "multi_thread")]
async fn lost_types_are_noted_on_standard_error() {
    let node = Node::standalone(json!({})).await;
    let source = Node::standalone(json!({})).await;
    let document = r#"{"_id":"a","at":{"$date":"2024-05-01T00:00:00Z"}}"#;
    source.post("/api/dbs", json!({ "name": "typed", "model": "bson" })).await.ok();
    source.post("/api/doc?db=typed&col=c", document).await.ok();
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("c.json"), document).unwrap();

    for (script, is_noted) in [
        ("import c.json c", true),
        (&format!("import --from-url {}", source.url()), true),
        ("db.c.insertOne({r: ObjectId()})", true),
        ("insert c {at: new Date()}", true),
        ("begin; patch c a {at: new Date()}; commit", true),
        ("find c {at: new Date()}", false),
        ("create db b --model bson; use b; insert c {at: new Date()}", false),
    ] {
        let output = timed_shell()
            .current_dir(&directory)
            .arg(node.url())
            .args(["-c", &format!("use fresh; {script}")])
            .output()
            .unwrap();

        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{script}: {notes}");
        assert_eq!(notes.contains("--model bson"), is_noted, "{script}: {notes}");
        assert!(!String::from_utf8_lossy(&output.stdout).contains("bson"), "{script}");
    }
}
