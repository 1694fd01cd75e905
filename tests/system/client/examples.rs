//! The code of the client's guides. `tests/outside` runs the parts that come from `examples/orders`.

use crate::common::{Node, SECOND, process, programs_dir, read_file};
use serde_json::json;

/// Runs one of the client's examples and returns its output. Cargo builds the examples with the tests.
async fn run(node: &Node, name: &str, home: &std::path::Path) -> String {
    let program = programs_dir().join("examples").join(name);
    assert!(program.exists(), "{} is missing: cargo build -p jettra-client --examples", program.display());
    let mut command = process::async_command(program);
    command.env("JETTRA_URL", node.url()).env("TMPDIR", home).current_dir(home);
    let output = tokio::time::timeout(30 * SECOND, command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_code_in_the_guide_runs() {
    let without_spaces = |code: &str| code.split_whitespace().collect::<String>();
    let sources = [
        "jettra-client/examples/guide.rs",
        "jettra-client/examples/job_queue.rs",
        "examples/orders/src/error.rs",
        "examples/orders/src/shipping.rs",
        "examples/orders/src/shop.rs",
        "examples/orders/tests/api.rs",
    ];
    let sources = without_spaces(&sources.map(read_file).concat());
    let guides = ["docs/guide/rust-client.md", "docs/guide/locks.md"].map(read_file).concat();

    let blocks: Vec<&str> = guides.split("```rust").skip(1).collect();
    assert!(!blocks.is_empty());
    let lines = blocks.iter().flat_map(|block| block.lines().take_while(|line| *line != "```"));
    for line in lines.filter(|line| !line.starts_with("use ")) {
        assert!(sources.contains(&without_spaces(line)), "no example has this line of a guide: {line}");
    }

    let node = Node::standalone(json!({})).await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("stock.csv"), "sku,left\nink,4\ncap,many\n").unwrap();
    let output = run(&node, "guide", dir.path()).await;
    assert!(output.starts_with("pen: 3 left\npen\nSave Some(\"pen\") at "), "{output}");
    assert!(output.ends_with("sold: true\n1 imported, 1 skipped\n"), "{output}");
    assert_eq!(node.get("/api/doc?db=shop&col=stock&id=pen").await.ok()["left"], 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_job_queue_continues_at_its_stored_position() {
    for model in ["json", "bson"] {
        let node = Node::standalone(json!({})).await;
        node.post("/api/dbs", json!({"name": "bank", "model": model})).await.ok();
        let dir = tempfile::tempdir().unwrap();

        assert_eq!(run(&node, "job_queue", dir.path()).await, "ada: 5\n");
        node.post("/api/doc?db=bank&col=jobs", json!({"_id": "between", "account": "bob", "amount": 7})).await.ok();
        assert_eq!(run(&node, "job_queue", dir.path()).await, "ada: 10\nbob: 7\n");
    }
}
