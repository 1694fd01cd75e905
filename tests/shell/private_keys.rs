//! Stored documents with serde_json's private keys are printed as they are.

use jettra_client::json::RAW_VALUE_KEY;

use crate::common::{Cluster, Node};
use crate::program::{run, timed_shell};

const BACKUP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/fixtures/0.7.0/private_keys.zip");
const FORMATS: [&str; 8] = ["table", "json", "ndjson", "csv", "csv-raw", "value", "pretty", "expanded"];

/// The results of a script that succeeds.
fn printed(node: &Node, db: &str, format: &str, script: &str) -> String {
    let script = format!("use {db}\n{script}");
    let (code, stdout, stderr) = run(timed_shell().arg(node.url()).args(["--format", format]).write_stdin(script));
    assert_eq!(code, 0, "{db}, {format}: {stderr}");
    stdout
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_are_printed_as_data_in_every_format() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[cluster.followers().await[0]];

    for db in ["json", "bson"] {
        let backup = std::fs::read(BACKUP).unwrap();
        node.send(node.request("POST", &format!("/api/restore/upload?db={db}")).body(backup)).await.ok();

        for format in FORMATS {
            let script = "find c\nget c deep\ndb.c.findOne({_id: 'deep'});\ndb.c.distinct('v');\nSELECT * FROM c;";
            let output = printed(node, db, format, &format!("{script}\ndescribe c\nshow options"));
            assert!(output.contains("second") && !output.contains("ObjectId("), "{db}, {format}");

            for (id, text) in [("admin", "true"), ("oid", "0123456789abcdef01234567")] {
                let output = printed(node, db, format, &format!("get c {id}"));
                assert!(output.contains(RAW_VALUE_KEY) && output.contains(text), "{db}, {format}: {output}");
            }
        }

        let stored = node.get(&format!("/api/doc?db={db}&col=c&id=deep")).await.body;
        assert!(printed(node, db, "ndjson", "find c").lines().any(|line| line == stored));
    }
}
