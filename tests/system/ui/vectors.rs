//! Vector indexes and long vectors, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::common::Node;

/// A node with one vector of 384 dimensions, which ends with 383, and one of another length.
async fn node_with_vectors() -> Node {
    let node = Node::standalone(json!({})).await;
    let embedding: Vec<u32> = (0..384).collect();
    let notes = json!([{"_id": "a", "embedding": embedding, "text": "last field"}, {"_id": "b", "embedding": [1, 2]}]);
    node.post("/api/docs?db=app&col=notes", notes).await.ok();
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_vector_index_is_created_counted_and_explained() {
    let node = node_with_vectors().await;
    let browser = Browser::open(&format!("{}/#/data/app/notes//indexes", node.url())).await;

    // Unique does not apply to a vector index, so it must not be sent.
    browser.press("#indexes", "New index").await;
    browser.fill(".index-keys input", "embedding").await;
    browser.click(".index-choice input").await;
    browser.click(".index-keys option[value=vector]").await;
    browser.is_gone(".index-choice").await;
    browser.press("dialog", "Create").await;
    browser.shows("dialog", "Enter the number of dimensions.").await;
    browser.fill("#index-dimensions", "384").await;
    browser.press("dialog", "Create").await;
    browser.shows("[data-index=embedding_vector]", "1 skipped").await;

    browser.press("[data-index=embedding_vector]", "Drop").await;
    browser.shows("dialog", "Queries with $vectorSearch fail").await;
    browser.press("dialog", "Cancel").await;

    let search = json!({"index": "embedding_vector", "path": "embedding", "queryVector": vec![1; 384], "limit": 5});
    browser.goto(&format!("{}/#/query/app/notes", node.url())).await;
    browser.fill("#query", &format!("db.notes.aggregate([{{$vectorSearch: {search}}}])")).await;
    browser.press(".query-actions", "Explain").await;
    let plan = browser.shows("#plan", "Exact vector search").await;
    assert!(plan.contains("1 returned"), "{plan}");
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_long_vector_hides_no_field_and_survives_an_edit() {
    let node = node_with_vectors().await;
    let path = "/api/doc?db=app&col=notes&id=a";
    let before = node.get(path).await.body;

    let browser = Browser::open(&format!("{}/#/data/app/notes", node.url())).await;
    browser.press("[aria-label='Show as']", "JSON").await;
    let folded = browser.shows("#documents", "last field").await;
    assert!(!folded.contains("383"), "{folded}");
    browser.press("#documents", "Show 384 numbers").await;
    browser.shows("#documents", "382, 383]").await;

    browser.goto(&format!("{}/#/data/app/notes/a", node.url())).await;
    browser.press(".data-document", "Edit").await;
    assert_eq!(browser.run(r"return document.getElementById('editor').value.split('\n').length").await, 5);
    browser.run("const e = document.getElementById('editor'); e.value = e.value.replace('last', 'new')").await;
    browser.press(".data-document", "Save").await;
    browser.shows("#document", "new field").await;
    assert_eq!(node.get(path).await.body, before.replace("last", "new"));
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}
