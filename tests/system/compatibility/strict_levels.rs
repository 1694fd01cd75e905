//! The highest level of strict mode against a node of 0.6.0.

use serde_json::json;

use super::released::V0_6;
use crate::common::{Node, process, shell_program};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_C5D2BBCE names its binary"]
async fn soak_released_c5d2bbce_gives_the_shell_its_basic_checks() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "old", json!({}));
    node.run_program(Some(V0_6.server().await));
    node.start().await;
    node.put("/api/doc?db=shop&col=staff&id=a", json!({ "zip": 1 })).await.ok();

    for (condition, is_run) in [("mail IS NULL", false), ("zip <> TRUE", true)] {
        let statement = format!("DELETE FROM staff WHERE {condition}");
        let mut shell = process::async_command(shell_program());
        shell.args([&node.url(), "--script", "--strict-all", "--db", "shop", "-c", &statement]);
        let output = shell.output().await.unwrap();

        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(errors.contains("only the basic checks"), "{errors}");
        assert_eq!(output.status.success(), is_run, "{errors}");
        assert_eq!(node.get("/api/count?db=shop&col=staff").await.ok()["count"], u8::from(!is_run));
    }
}
