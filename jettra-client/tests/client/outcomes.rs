//! What an error says about its cause and its effect.

use std::time::Duration;

use jettra_client::testing::FakeNode;
use jettra_client::{Error, JettraClient, QueryOptions};
use serde::Deserialize;

#[tokio::test]
async fn a_request_without_an_effect_has_no_unknown_outcome() {
    // A connection to this listener opens, but gets no response.
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let builder = JettraClient::builder().url(format!("http://{}", frozen.local_addr().unwrap()));
    let client = builder.credentials("admin", "password").deadline(Duration::from_millis(200)).build().unwrap();
    let never = async |_| -> Result<(), Error> { panic!("the transaction has not begun") };

    let errors = [
        client.run_transaction(never).await.unwrap_err(),
        client.begin().await.unwrap_err(),
        client.login().await.unwrap_err(),
        client.plan_stop("node1").await.unwrap_err(),
        client.plan_upgrade(None).await.unwrap_err(),
    ];
    for error in errors {
        assert!(!error.outcome_unknown(), "{error}");
    }
}

#[tokio::test]
async fn a_result_of_another_type_does_not_blame_the_server() {
    #[derive(Debug, Deserialize)]
    struct Row {
        #[serde(rename = "missing")]
        _missing: u64,
    }

    let node = FakeNode::start().unwrap();
    let client = node.client();
    client.save_document("d", "c", r#"{"n":1}"#).await.unwrap();

    let errors = [
        client.database("d").command("SELECT * FROM c", &[]).await.unwrap().parse::<Vec<Row>>().unwrap_err(),
        client.collection::<Row>("d", "c").aggregate::<Row>("[]").await.unwrap_err(),
        client.query::<Row>("d", "c", &QueryOptions::new()).await.unwrap_err(),
    ];
    for error in errors {
        let message = error.to_string();
        assert!(matches!(error, Error::Decode { .. }), "{message}");
        assert!(message.contains("does not match the requested type: missing field `missing`"), "{message}");
        assert!(!message.contains("compatible"), "{message}");
    }
}
