//! `Find::all` reads one revision.

use std::sync::atomic::{AtomicBool, Ordering};

use jettra_client::{Collection, JettraClient};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::common::{LIMIT, eventually};
use crate::support::{Trace, client_of, client_starting_at, cluster, databases, node, wait_for_metric};

fn account(n: usize, balance: i64) -> Value {
    json!({"_id": format!("a{n:04}"), "balance": balance})
}

async fn fill(accounts: &Collection<Value>, count: usize) {
    accounts.save_many(&(0..count).map(|n| account(n, 0)).collect::<Vec<_>>()).await.unwrap();
}

/// Changes the revision until the result is dropped.
fn write_continuously(client: &JettraClient) -> JoinSet<()> {
    let other = client.database("other").collection("other");
    JoinSet::from_iter([async move {
        loop {
            other.save(&json!({"_id": "a"})).await.ok();
        }
    }])
}

#[tokio::test(flavor = "multi_thread")]
async fn all_never_sees_half_of_a_write() {
    let node = node().await;
    for database in databases(&client_of(&node)).await {
        let accounts = database.collection("accounts");
        fill(&accounts, 60).await;

        let is_done = AtomicBool::new(false);
        let transfers = async {
            for amount in (1..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                accounts.save_many(&[account(0, amount), account(59, -amount)]).await.unwrap();
            }
        };

        // More often than a node has `at=` snapshots.
        let audits = async {
            for _ in 0..70 {
                let all = accounts.find("{}").page(25).all().await.unwrap();
                assert_eq!(all.len(), 60);
                assert_eq!(all.iter().map(|account| account["balance"].as_i64().unwrap()).sum::<i64>(), 0);
            }
            is_done.store(true, Ordering::Relaxed);
        };
        tokio::join!(transfers, audits);

        let part = accounts.find("{}").sort("_id:desc").offset(5).limit(30).page(7).all().await.unwrap();
        assert_eq!(part, (25..55).rev().map(|n| account(n, 0)).collect::<Vec<_>>());
    }
    wait_for_metric(&node, "jettra_cursors", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_survives_the_loss_of_its_node() {
    let mut cluster = cluster().await;
    let follower = cluster.followers().await[0];
    let accounts = client_starting_at(&cluster, follower).database("bank").collection("accounts");
    fill(&accounts, 1_500).await;

    let _writing = write_continuously(&client_starting_at(&cluster, cluster.leader().await));
    let reading = tokio::spawn(accounts.find("{}").page(1).all());
    eventually(LIMIT, "a cursor is open", async || match cluster.nodes[follower].metric("jettra_cursors").await? {
        0 => Err("none".to_owned()),
        _ => Ok(()),
    })
    .await;
    cluster.nodes[follower].kill();

    assert_eq!(reading.await.unwrap().unwrap(), (0..1_500).map(|n| account(n, 0)).collect::<Vec<_>>());
}

#[tokio::test]
async fn all_pages_with_a_warning_if_a_cursor_fails() {
    let node = node().await;
    let client = JettraClient::builder().url(node.url()).max_response_bytes(10_000).build().unwrap();
    let notes = client.database("shop").collection("notes");

    // Small documents first, so that the cursor starts with a batch size that is too large for the last ones.
    let documents: Vec<Value> =
        (0..30).map(|n| json!({"_id": format!("{n:02}"), "text": "x".repeat(n / 20 * 4_000)})).collect();
    notes.save_many(&documents).await.unwrap();

    let trace = Trace::start();
    let _writing = write_continuously(&client);
    eventually(LIMIT, "a write intervenes between two pages", async || {
        assert_eq!(notes.find("{}").page(10).all().await.unwrap(), documents);
        let has_warned = trace.text().contains("cannot read the result from one revision");
        if has_warned { Ok(()) } else { Err("no warning".to_owned()) }
    })
    .await;
    wait_for_metric(&node, "jettra_cursors", 0).await;
}
