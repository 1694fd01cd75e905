//! The checks of SQL apply to every way of sending a statement, and one option turns them off.

use jettra_client::{Error, ErrorCode, JettraClient, ReadOptions, StatementOutput};
use serde_json::{Value, json};

use crate::common::{LIMIT, Node};

const QUERY: &str = "SELECT _id FROM users WHERE active <> 1";
const WRITE: &str = "UPDATE users SET visits = visits + 1 WHERE active <> 1";
const CONFIRMATION: &str = "/* confirm active with number */";

/// Sends the query as a command and as a stream, and the write as a command, in steps and in a transaction.
async fn send_all(client: &JettraClient, options: &ReadOptions, comment: &str) -> [Result<(), Error>; 5] {
    let query = format!("{QUERY}\n{comment}");
    let write = format!("{WRITE}\n{comment}");
    let shop = client.database("shop").reading(options.clone());

    let rows = shop.command(&query, &[]).await.map(|rows| {
        assert_eq!(rows.parse::<Value>().unwrap(), json!([{"_id": "ada"}]));
    });
    let stream = client.stream_command("shop", &query, &[], options).await.map(|output| {
        assert!(matches!(output, StatementOutput::Rows(_)));
    });
    let command = shop.command(&write, &[]).await.map(drop);
    let steps = shop.command_in_steps(&write).run().await.map(drop);
    let transaction = client
        .run_transaction(async |tx| tx.database("shop").reading(options.clone()).command(&write, &[]).await)
        .await
        .map(drop);
    [rows, stream, command, steps, transaction]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contradicted_statement_needs_its_confirmation_or_no_strict() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=users", json!({"_id": "ada", "active": true, "visits": 0})).await.ok();
    let client = JettraClient::builder().url(node.url()).discover(false).deadline(LIMIT).build().unwrap();
    let visits = async || node.get("/api/doc?db=shop&col=users&id=ada").await.ok()["visits"].clone();

    let checked = ReadOptions::new();
    let unchecked = ReadOptions::new().no_strict();
    for options in [checked.clone(), unchecked.clone().strict(), unchecked.clone().strict_all()] {
        for result in send_all(&client, &options, "").await {
            let error = result.unwrap_err();
            assert_eq!(error.code(), Some(ErrorCode::BadRequest));
            assert!(matches!(error.warnings()[..], [finding] if finding.contains("active")), "{error}");
            assert_eq!(error.confirmations(), [CONFIRMATION]);
        }
    }
    assert_eq!(visits().await, 0);

    for (options, comment, expected) in [(checked, CONFIRMATION, 3), (unchecked, "", 6)] {
        for result in send_all(&client, &options, comment).await {
            result.unwrap();
        }
        assert_eq!(visits().await, expected);
    }

    let syntax_error = client.database("shop").command("SELECT FROM", &[]).await.unwrap_err();
    assert!(syntax_error.warnings().is_empty() && syntax_error.confirmations().is_empty(), "{syntax_error}");
}
