//! The shell prints the warnings about SQL names to standard error.

use serde_json::json;

use crate::common::{LIMIT, Node, shell_program};

#[tokio::test(flavor = "multi_thread")]
async fn each_warning_is_one_note_on_standard_error() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=staff", json!({ "Email": "a", "zip": 1 })).await.ok();

    for (script, notes) in [
        ("SELECT email FROM staff", 1),
        ("explain SELECT email FROM staff", 1),
        ("begin; DELETE FROM staff WHERE email = 'a'; commit", 1),
        ("SELECT email FROM staff WHERE zip LIKE '1%' AND zip NOT IN (SELECT zip FROM Staff)", 3),
    ] {
        let mut shell = assert_cmd::Command::new(shell_program());
        shell.env_clear().timeout(3 * LIMIT).arg(node.url());
        let output = shell.args(["-c", &format!("use shop; {script}")]).output().unwrap();

        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && errors.contains("did you mean \"Email\"?"), "{script}: {errors}");
        assert_eq!(errors.lines().filter(|line| line.starts_with("note: ")).count(), notes, "{script}: {errors}");
        assert!(!String::from_utf8_lossy(&output.stdout).contains("Email"), "{script}");
    }
}
