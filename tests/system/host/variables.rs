//! Secrets in files, and unknown environment variables.

use serde_json::json;

use crate::bucket::{Bucket, KEY};
use crate::common::{LIMIT, Node, eventually, process, program};

/// The exit code and the standard error of `--print-config`.
fn check_config(variables: &[(&str, &str)]) -> (Option<i32>, String) {
    let dir = tempfile::tempdir().unwrap();
    let mut command = process::command(program());
    command.arg("--print-config").current_dir(&dir).envs(variables.iter().copied());
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_reads_its_secrets_from_files() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = Node::new(root.path(), "n", json!({"AdminPassword": "is overridden"}));
    bucket.admit(&mut node);
    for (name, secret) in [
        ("JETTRA_ADMIN_PASSWORD", "hush, a password"),
        ("JETTRA_CLUSTER_SECRET", "hush-the-new-cluster-secret"),
        ("JETTRA_CLUSTER_SECRET_BEFORE", "hush-the-old-cluster-secret"),
        ("AWS_ACCESS_KEY_ID", KEY),
        ("AWS_SECRET_ACCESS_KEY", "hush"),
    ] {
        std::fs::write(node.dir().join(name), format!("\u{feff}{secret}\r\n")).unwrap();
        node.set_env(&format!("{name}_FILE"), name);
        // Even an empty key keeps the S3 client from looking for credentials at another address.
        node.set_env(name, "");
    }
    node.set_env("AWS_METADATA_ENDPOINT", &bucket.url);
    node.start().await;
    node.wait_for_readiness(200).await;

    let login = node.post("/api/login", json!({"username": "admin", "password": "hush, a password"})).await.ok();
    node.authorize(login["token"].as_str().unwrap());
    node.put("/api/backup/schedule", json!({"every": "1h", "to": "s3://backups/files"})).await.ok();
    eventually(LIMIT, "the node lists the bucket with its key", async || {
        if bucket.listings(KEY) > 0 { Ok(()) } else { Err(node.log_tail(5)) }
    })
    .await;

    let config = node.get("/api/config").await.ok();
    assert!(config["ClusterSecret"].is_string() && config["ClusterSecretBefore"].is_string(), "{config}");
    assert!(!format!("{config}{}", node.log()).contains("hush"));
}

#[test]
fn an_unreadable_secret_file_stops_the_start_unless_the_variable_is_set() {
    let file = ("JETTRA_ADMIN_PASSWORD_FILE", "hush");
    let (code, errors) = check_config(&[file]);
    assert!(code == Some(2) && errors.contains(file.0) && !errors.contains("hush"), "{errors}");

    let (code, errors) = check_config(&[file, ("JETTRA_ADMIN_PASSWORD", "a password")]);
    assert!(code == Some(0) && errors.contains("_FILE is ignored"), "{errors}");
}

#[test]
fn only_unknown_variables_get_a_warning() {
    let manual = crate::common::read_file("docs/reference/shell.md");
    let words = manual.split(|c: char| !c.is_ascii_uppercase() && c != '_');
    let mut variables: Vec<_> = words.filter(|word| word.starts_with("JETTRA_")).map(|name| (name, "hush")).collect();
    // The page also says how to regenerate it.
    variables.retain(|(name, _)| *name != "JETTRA_WRITE_EXPECTED");
    assert!(variables.contains(&("JETTRA_PASSWORD", "hush")));
    variables.extend([("JETTRA_SERVICE_PORT", "8080"), ("JETTRA_LOGLEVEL", "hush")]);

    let warning =
        "jettra-server: warning: unknown variable JETTRA_LOGLEVEL is ignored: did you mean JETTRA_LOG_LEVEL?\n";
    assert_eq!(check_config(&variables), (Some(0), warning.to_owned()));
}
