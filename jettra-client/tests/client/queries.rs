//! Paging, filters, retries and timeouts of queries and commands.

use std::time::{Duration, Instant};

use jettra_client::testing::{FakeNode, Mishap};
use jettra_client::{Document, Error, ErrorCode, JettraClient, ReadOptions};
use serde_json::{Value, json};

#[tokio::test]
async fn a_stream_holds_one_page_and_goes_on_behind_it() {
    let node = FakeNode::start().unwrap();
    let numbers = node.client().collection::<Value>("shop", "numbers");
    let all: Vec<Value> = (0..7).map(|n| json!({"_id": format!("é{n}"), "n": n, "odd": n % 2 == 1})).collect();
    numbers.save_many(&all).await.unwrap();

    let found = numbers.find(json!({})).sort(json!({"n": -1})).offset(1).limit(5).page(2).all().await.unwrap();
    assert_eq!(found.iter().map(|found| found["n"].as_u64().unwrap()).collect::<Vec<_>>(), [5, 4, 3, 2, 1]);
    let asked: Vec<String> = node.received().iter().skip(1).map(|request| request.query.clone()).collect();
    assert_eq!(asked.len(), 3, "{asked:?}");
    assert!(asked[0].contains("limit=2&offset=1") && !asked[0].contains("after="), "{asked:?}");
    assert!(asked[2].contains("limit=1") && asked[2].contains("after=") && !asked[2].contains("offset="), "{asked:?}");

    assert_eq!(numbers.find(json!({"odd": true})).page(3).all().await.unwrap().len(), 3);
    assert_eq!(numbers.count(json!({"odd": true})).await.unwrap(), 3);
    assert_eq!(numbers.distinct::<bool>("odd", json!({})).await.unwrap(), [false, true]);
}

#[tokio::test]
async fn a_page_that_is_too_large_is_asked_for_in_parts() {
    let node = FakeNode::start().unwrap();
    let client = JettraClient::builder().url(node.url()).max_response_bytes(4_000).discover(false).build().unwrap();
    let letters = client.collection::<Value>("shop", "letters");
    for n in 0..8 {
        letters.save(&json!({"_id": n.to_string(), "text": "x".repeat(1_500)})).await.unwrap();
    }
    assert_eq!(letters.find(json!({})).all().await.unwrap().len(), 8);
    letters.save(&json!({"_id": "5", "text": "x".repeat(5_000)})).await.unwrap();
    let mut found = letters.find(json!({})).stream();
    for _ in 0..5 {
        found.next().await.unwrap().unwrap();
    }
    assert!(matches!(found.next().await, Err(Error::AnswerTooLarge { .. })));
}

#[tokio::test]
async fn a_stream_goes_on_after_an_error() {
    let node = FakeNode::start().unwrap();
    let client = node.client();
    client
        .collection::<Value>("shop", "ages")
        .save_many_json(r#"[{"_id":"a","n":1},{"_id":"b","n":"old"},{"_id":"c","n":3}]"#)
        .await
        .unwrap();
    #[derive(Debug, serde::Deserialize)]
    struct Age {
        n: u8,
    }
    let ages = client.collection::<Age>("shop", "ages");
    let mut found = ages.find(json!({})).page(2).stream();
    assert_eq!(found.next().await.unwrap().unwrap().n, 1);
    let strange = found.next().await.unwrap_err().to_string();
    assert!(strange.contains(r#"document "b""#), "{strange}");
    node.next(Mishap::Refuse(ErrorCode::BadRequest));
    assert_eq!(found.next().await.unwrap_err().code(), Some(ErrorCode::BadRequest));
    assert_eq!(found.next().await.unwrap().unwrap().n, 3);
    assert!(found.next().await.unwrap().is_none() && found.next().await.unwrap().is_none());
}

#[tokio::test]
async fn a_command_that_writes_is_done_once() {
    let node = FakeNode::start().unwrap();
    let people = node.client().collection::<Document>("shop", "people");
    node.next(Mishap::LoseAnswer);
    let made = people.insert_many(&[r#"{"_id":"ada","n":1.50}"#.parse().unwrap()]).await.unwrap();
    assert_eq!(made.ids, ["ada"], "the first answer came back, and not that there is one already");
    let again = people.insert_many(&[r#"{"_id":"ada"}"#.parse().unwrap()]).await.unwrap_err();
    assert_eq!(again.code(), Some(ErrorCode::Conflict));

    node.next(Mishap::LoseAnswer);
    let rows: Vec<Value> =
        node.client().database("shop").command("db.people.find({})", &[]).await.unwrap().parse().unwrap();
    assert_eq!(rows.len(), 1);
    assert_eq!(node.received().last().unwrap().session, None, "a read needs no number");
    assert_eq!(people.delete_many(json!({"_id": "ada"})).await.unwrap().count, Some(1));
    let wrong = people.delete_many("{}, {}").await.unwrap_err();
    assert!(wrong.to_string().starts_with("an argument of deleteMany is not JSON"), "{wrong}");
}

#[tokio::test]
async fn a_query_that_takes_too_long_is_not_begun_anew() {
    let node = FakeNode::start().unwrap();
    let client = JettraClient::builder().url(node.url()).attempt_timeout(Duration::from_millis(50)).build().unwrap();
    let timeout = ReadOptions::new().timeout(Duration::from_millis(500));
    node.next(Mishap::Silence);
    let began = Instant::now();
    let late = client.database("shop").reading(timeout).command("SELECT * FROM users", &[]).await.unwrap_err();
    assert!(matches!(late, Error::Timeout { outcome_unknown: false, .. }), "{late}");
    // The query is sent only once. Liveness probes do not count.
    assert_eq!(node.received().iter().filter(|request| request.path != "/livez").count(), 1);
    assert!(began.elapsed() >= Duration::from_millis(500));

    // An unreachable node is reported within the client's deadline, not after the query's long timeout.
    let client = JettraClient::builder().url("http://127.0.0.1:1").deadline(Duration::from_secs(3)).build().unwrap();
    let patient = ReadOptions::new().timeout(Duration::from_secs(600));
    let away = client.collection::<Value>("shop", "users").reading(patient).aggregate::<Value>("[]").await.unwrap_err();
    assert!(matches!(away, Error::Connect { .. }), "{away}");
}
