//! Transactions in spawned tasks, their handles, and the loss of their node.

use std::sync::atomic::{AtomicU32, Ordering};

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use jettra_client::{Collection, Error, JettraClient};
use serde_json::{Value, json};

use crate::common::{LIMIT, eventually, signal};
use crate::support::{client_of, client_starting_at, cluster, databases, node, wait_for_metric};

const OPEN: &str = "jettra_transactions";

#[derive(Debug)]
enum SaleError {
    SoldOut,
    Database(Error),
}

impl From<Error> for SaleError {
    fn from(error: Error) -> Self {
        SaleError::Database(error)
    }
}

async fn sell(client: &JettraClient, shop: &Collection<Value>, item: &str) -> Result<(), SaleError> {
    client
        .run_transaction(async |tx| {
            let shop = shop.with_client(&tx);
            shop.insert_one(&json!({"sold": item})).await?;

            let left = shop.get(item).await?.unwrap()["left"].as_i64().unwrap();
            if left == 0 {
                return Err(SaleError::SoldOut);
            }
            shop.patch(item, json!({"left": left - 1})).await?;
            Ok(())
        })
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spawned_closure_borrows_is_retried_and_returns_its_own_error() {
    let cluster = cluster().await;
    let client = client_starting_at(&cluster, 1);
    for database in databases(&client).await {
        let shop = database.collection::<Value>("shop");
        shop.save(&json!({"_id": "pen", "left": 20})).await.unwrap();

        let buyers = (0..32).map(|_| {
            let client = client.clone();
            let shop = shop.clone();
            tokio::spawn(async move { sell(&client, &shop, &String::from("pen")).await })
        });
        let mut sold_out = 0;
        for result in join_all(buyers).await {
            match result.unwrap() {
                Ok(()) => {}
                Err(SaleError::SoldOut) => sold_out += 1,
                Err(SaleError::Database(error)) => panic!("{error}"),
            }
        }

        assert_eq!(sold_out, 12);
        assert_eq!(shop.count(json!({"sold": "pen"})).await.unwrap(), 20);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dropping_the_last_handle_rolls_back() {
    let node = node().await;
    let client = client_of(&node);
    let items = client.database("shop").collection::<Value>("items");
    items.save_many(&[json!({"_id": "a"}), json!({"_id": "b"})]).await.unwrap();

    // More than a user may have open.
    for _ in 0..1_100 {
        drop(client.begin().await.unwrap());
    }
    wait_for_metric(&node, OPEN, 0).await;

    let transaction = client.begin().await.unwrap();
    let inside = items.with_client(transaction.client());
    let mut found = inside.find("{}").page(1).stream();
    drop(transaction);
    inside.save(&json!({"_id": "c"})).await.unwrap();
    drop(inside);

    wait_for_metric(&node, OPEN, 1).await;
    for id in ["a", "b", "c"] {
        assert_eq!(found.next().await.unwrap().unwrap()["_id"], id);
    }

    // This thread has no runtime.
    std::thread::spawn(move || drop(found)).join().unwrap();
    wait_for_metric(&node, OPEN, 0).await;
    assert_eq!(items.count("{}").await.unwrap(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_may_outlive_their_runtime() {
    let node = node().await;
    let client = client_of(&node);
    client_of(&node).database("shop").create().await.unwrap();
    let dropping = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let transaction = runtime.block_on(client.begin()).unwrap();
        let guard = runtime.block_on(client.database("shop").lock("job").acquire()).unwrap();

        drop(runtime);
        let is_lost = guard.is_lost();
        drop((transaction, guard));
        is_lost
    });
    assert!(dropping.join().unwrap(), "nothing renews the lock");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_commit_completes() {
    let node = node().await;
    let client = client_of(&node);
    let items = client.database("shop").collection::<Value>("items");
    for _ in 0..20 {
        let transaction = client.begin().await.unwrap();
        items.with_client(transaction.client()).insert_one(&json!({})).await.unwrap();
        drop(transaction.commit().now_or_never());
    }

    eventually(LIMIT, "all commits are applied", async || match items.count("{}").await.unwrap() {
        20 => Ok(()),
        count => Err(count.to_string()),
    })
    .await;
}

/// Stops the leader during the first attempt, just before a write.
async fn lose_the_node(how: nix::sys::signal::Signal, ignores_errors: bool) {
    let cluster = cluster().await;
    let leader = cluster.leader().await;
    let client = client_starting_at(&cluster, leader);
    let items = client.database("shop").collection::<Value>("items");
    items.save(&json!({"_id": "first"})).await.unwrap();

    let attempts = AtomicU32::new(0);
    let work = async |tx: &JettraClient| {
        let items = items.with_client(tx);
        items.insert_one(&json!({"step": 1})).await?;
        if attempts.fetch_add(1, Ordering::Relaxed) == 0 {
            signal(cluster.nodes[leader].pid().unwrap(), how);
        }
        items
            .insert_one(&json!({"step": 2}))
            .await
            .map(drop)
            .or_else(|error| if ignores_errors { Ok(()) } else { Err(error) })
    };
    if ignores_errors {
        client.transaction(work).await.unwrap();
    } else {
        client.run_transaction(async |tx| work(&tx).await.map_err(SaleError::Database)).await.unwrap();
    }

    assert!(attempts.into_inner() > 1);
    for step in [1, 2] {
        assert_eq!(items.count(json!({"step": step})).await.unwrap(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_node_causes_a_retry() {
    lose_the_node(nix::sys::signal::SIGKILL, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_node_causes_a_retry_even_if_the_closure_ignores_the_error() {
    lose_the_node(nix::sys::signal::SIGSTOP, true).await;
}
