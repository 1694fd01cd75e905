//! Stored documents with serde_json's private keys are printed as they are.

use jettra_client::json::RAW_VALUE_KEY;

use crate::common::{Cluster, Node};
use crate::program::{run, timed_shell};

const BACKUP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/fixtures/0.7.0/private_keys.zip");
// Each format prints a document of 1.2 MB several times, so a test takes only half of the formats.
const DISPLAY_FORMATS: [&str; 4] = ["table", "pretty", "expanded", "value"];
const EXPORT_FORMATS: [&str; 4] = ["json", "ndjson", "csv", "csv-raw"];

/// The results of a script that succeeds.
fn printed(node: &Node, db: &str, format: &str, script: &str) -> String {
    let script = format!("use {db}\n{script}");
    let (code, stdout, stderr) = run(timed_shell().arg(node.url()).args(["--format", format]).write_stdin(script));
    assert_eq!(code, 0, "{db}, {format}: {stderr}");
    stdout
}

/// Restores the backup as `db`, which is also the name of the value model that it has in the backup.
async fn assert_printed_as_data(db: &str, formats: [&str; 4]) {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[cluster.followers().await[0]];
    let backup = std::fs::read(BACKUP).unwrap();
    node.send(node.request("POST", &format!("/api/restore/upload?db={db}")).body(backup)).await.ok();

    for format in formats {
        let script = "find c\nget c deep\ndb.c.findOne({_id: 'deep'});\ndb.c.distinct('v');\nSELECT * FROM c;";
        let output = printed(node, db, format, &format!("{script}\ndescribe c\nshow options"));
        assert!(output.contains("second") && !output.contains("ObjectId("), "{format}");

        let output = printed(node, db, format, "get c admin\nget c oid");
        assert!(output.matches(RAW_VALUE_KEY).count() >= 2, "{format}: {output}");
        assert!(output.contains("true") && output.contains("0123456789abcdef01234567"), "{format}: {output}");
    }

    let stored = node.get(&format!("/api/doc?db={db}&col=c&id=deep")).await.body;
    assert!(printed(node, db, "ndjson", "find c").lines().any(|line| line == stored));
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_of_a_json_database_are_displayed_as_data() {
    assert_printed_as_data("json", DISPLAY_FORMATS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_of_a_json_database_are_exported_as_data() {
    assert_printed_as_data("json", EXPORT_FORMATS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_of_a_bson_database_are_displayed_as_data() {
    assert_printed_as_data("bson", DISPLAY_FORMATS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_of_a_bson_database_are_exported_as_data() {
    assert_printed_as_data("bson", EXPORT_FORMATS).await;
}
