//! The commands that change the backup schedule.

use serde_json::json;

use crate::common::Node;
use crate::queries::{printed, run};

#[tokio::test(flavor = "multi_thread")]
async fn one_field_is_changed_and_a_lost_one_is_named_on_standard_error() {
    let node = &Node::standalone(json!({})).await;
    printed(node, "schedule backups 6h 2 continuous; alter backup schedule keep=5").await;
    let status = node.get("/api/backup/schedule").await.ok();
    assert_eq!(json!([status["every"], status["keep"], status["continuous"]]), json!(["6h", 5, true]));

    for (command, lost) in [("schedule backups 1h", "archive"), ("cluster settings backupEveryMs=0", "scheduled")] {
        let (code, output, warnings) = run(node, command).await;
        assert!(code == 0 && !output.contains("turned off"), "{output}");
        assert!(warnings.contains(lost) && warnings.contains("turned off"), "{warnings}");
    }

    printed(node, "alter backup schedule acknowledge; show backup schedule").await;
    assert_ne!(run(node, "alter backup schedule kep=5").await.0, 0);
}
