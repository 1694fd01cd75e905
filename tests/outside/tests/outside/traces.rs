//! The spans of calls.

use jettra_client::JettraClient;
use serde_json::json;

use crate::support::{Trace, node};

#[tokio::test]
async fn spans_have_the_database_attributes_and_no_data() {
    let node = node().await;
    let client = JettraClient::builder().url(node.url()).credentials("admin", "secret").build().unwrap();
    let database = client.database("shop");
    let users = database.collection("users");

    let trace = Trace::start();
    let user = json!({"_id": "secret", "name": "secret"});
    users.insert_one(&user).await.unwrap();
    users.insert_one(&user).await.unwrap_err();
    users.get("no secret").await.unwrap();
    users.find(&user).all().await.unwrap();
    users.update_one(&user, json!({"$set": {"secret": 1}})).await.unwrap();
    database.command("SELECT 'secret' FROM", &[]).await.unwrap_err();

    let text = trace.text();
    assert!(!text.contains("secret"), "{text}");
    let spans: Vec<&str> = text.lines().filter(|line| line.contains("jettra_client::span: close")).collect();
    let names = ["insertOne users", "insertOne users", "get users", "find users", "updateOne users", "command shop"];
    assert_eq!(spans.len(), names.len(), "{text}");

    for (span, name) in spans.iter().zip(names) {
        let attributes = [
            format!(r#"otel.name="{name}""#),
            format!(r#"db.operation.name="{}""#, name.split(' ').next().unwrap()),
            format!(r#"server.address="localhost" server.port={}"#, node.port),
            r#"db.system.name="jettradb" db.namespace="shop""#.to_owned(),
        ];
        assert!(attributes.iter().all(|attribute| span.contains(attribute)), "{span}");
    }
    let failed: Vec<bool> = spans.iter().map(|span| span.contains(r#"otel.status_code="ERROR""#)).collect();
    assert_eq!(failed, [false, true, false, false, false, true]);
    assert!(
        spans[1].contains(r#"db.collection.name="users""#) && spans[1].contains(r#"error.type="conflict""#),
        "{text}"
    );
}
