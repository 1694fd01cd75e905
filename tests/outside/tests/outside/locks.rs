//! Mutual exclusion, takeover and fencing.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Instant;

use futures_util::future::join_all;
use jettra_client::{BatchOperation, Database, Error, JettraClient, LockGuard, WatchOptions};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::common::{LIMIT, SECOND};
use crate::support::{client_of, client_starting_at, cluster, databases, node, wait_for_metric};

/// A new database, since a lock creates none.
pub async fn create_shop(client: &JettraClient) -> Database {
    let database = client.database("shop");
    database.create().await.unwrap();
    database
}

/// Acquires a lock on a runtime that is then not polled, like that of a paused process.
fn paused_holder(url: String, database: String) -> (LockGuard, tokio::runtime::Runtime) {
    let acquiring = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let client = JettraClient::builder().url(url).build().unwrap();
        let guard = runtime.block_on(client.database(database).lock("job").period(2 * SECOND).acquire());
        (guard.unwrap(), runtime)
    });
    acquiring.join().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn contenders_exclude_each_other_and_get_ascending_tokens() {
    let cluster = cluster().await;
    for database in databases(&client_starting_at(&cluster, 0)).await {
        let last_token = Arc::new(AtomicU64::new(0));
        let counters = database.collection::<Value>("counters");
        counters.save(&json!({"_id": "c", "n": 0})).await.unwrap();

        // Eight tasks on each of four clients. The name would be a number as an id of a bson database.
        let clients: Vec<Database> =
            (0..4).map(|n| client_starting_at(&cluster, n % 3).database(database.name())).collect();
        let contenders = clients.iter().cycle().take(32).cloned().map(|database| {
            let last_token = last_token.clone();
            tokio::spawn(async move {
                let counters = database.collection::<Value>("counters");
                for _ in 0..2 {
                    let guard = database.lock("5").period(3600 * SECOND).acquire().await.unwrap();
                    assert!(last_token.swap(guard.token(), Ordering::Relaxed) < guard.token());

                    let n = counters.get("c").await.unwrap().unwrap()["n"].as_u64().unwrap();
                    let write = BatchOperation::patch(&counters, "c", json!({"n": n + 1}));
                    database.client().write_batch([guard.check(), write]).await.unwrap();
                }
            })
        });

        // With this period, only the watch can wake a waiter in time.
        for result in timeout(4 * LIMIT, join_all(contenders)).await.unwrap() {
            result.unwrap();
        }
        assert_eq!(counters.get("c").await.unwrap().unwrap()["n"], 64);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_holder_is_replaced_and_cannot_write() {
    let node = node().await;
    let client = client_of(&node);
    for database in databases(&client).await {
        let started = Instant::now();
        let (old, runtime) = paused_holder(node.url(), database.name().to_owned());
        let lock = database.lock("job").holder_name("new");
        let new = lock.acquire().await.unwrap();

        assert!(started.elapsed() >= 2 * SECOND);
        assert!(old.is_lost() && new.token() > old.token());
        let holder = lock.holder().await.unwrap().unwrap();
        assert_eq!((holder.name.as_str(), holder.token), ("new", new.token()));

        let items = database.collection::<Value>("items");
        let write = BatchOperation::save(&items, &json!({}));
        let fenced = client.write_batch([write, lock.check(old.token())]).await.unwrap_err();
        assert!(fenced.is_lock_lost() && !fenced.outcome_unknown(), "{fenced}");

        // When the process continues, it can neither write nor release the new holder's lock.
        let resumed = std::thread::spawn(move || {
            let writing = old.run_transaction(async |_| -> Result<(), Error> { panic!("the closure ran") });
            assert!(runtime.block_on(writing).unwrap_err().is_lock_lost());
            runtime.block_on(old.release()).unwrap();
        });
        resumed.join().unwrap();
        assert_eq!(lock.holder().await.unwrap(), Some(holder));
        assert_eq!(items.count("{}").await.unwrap(), 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_is_fenced_at_its_commit_and_not_retried() {
    let node = node().await;
    for database in databases(&client_of(&node)).await {
        let items = database.collection::<Value>("items");
        let guard = database.lock("job").period(5 * SECOND).acquire().await.unwrap();

        let runs = AtomicU32::new(0);
        let writing = guard.run_transaction(async |tx| {
            runs.fetch_add(1, Ordering::Relaxed);
            items.with_client(&tx).save(&json!({})).await?;
            database.collection::<Value>("jettra_locks").delete("lock:job").await
        });

        assert!(writing.await.unwrap_err().is_lock_lost());
        assert_eq!((runs.into_inner(), items.count("{}").await.unwrap()), (1, 0));
        timeout(LIMIT, guard.lost()).await.unwrap();

        let guard = database.lock("other").acquire().await.unwrap();
        let transaction = database.client().begin().await.unwrap();
        transaction.client().write_batch([guard.check(), BatchOperation::save(&items, &json!({}))]).await.unwrap();
        guard.release().await.unwrap();
        assert!(transaction.commit().await.unwrap_err().is_lock_lost());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn waits_that_are_shorter_than_the_period_add_up_to_a_takeover() {
    let node = node().await;
    let lock = create_shop(&client_of(&node)).await.lock("job");
    let (dead, runtime) = paused_holder(node.url(), "shop".to_owned());
    runtime.shutdown_background();

    let impatiently = async {
        loop {
            if let Ok(guard) = timeout(SECOND, lock.acquire()).await {
                return guard.unwrap();
            }
        }
    };
    assert!(timeout(LIMIT, impatiently).await.unwrap().token() > dead.token());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_holder_keeps_its_lock_through_a_failover_and_renewals_disturb_no_transaction() {
    let mut cluster = cluster().await;
    let leader = cluster.leader().await;
    let database = create_shop(&client_starting_at(&cluster, leader)).await;
    let guard = database.lock("job").acquire().await.unwrap();
    let rival = client_starting_at(&cluster, leader).database("shop").lock("job");
    let waiting = tokio::spawn(async move { rival.acquire().await });

    cluster.nodes[leader].kill();
    cluster.leader_other_than(leader).await;
    let mut renewals = database.collection::<Value>("jettra_locks").changes(&WatchOptions::new()).await.unwrap();

    // Six renewals take longer than the period.
    let transaction = database.client().begin().await.unwrap();
    let write = BatchOperation::save(&database.collection("items"), &json!({}));
    transaction.client().write_batch([guard.check(), write]).await.unwrap();
    for _ in 0..6 {
        assert_eq!(renewals.next().await.unwrap().id.unwrap(), "renewal:job");
    }
    transaction.commit().await.unwrap();

    assert!(!guard.is_lost() && !waiting.is_finished());
    drop(guard);
    assert!(!timeout(LIMIT, waiting).await.unwrap().unwrap().unwrap().is_lost());
}

#[tokio::test(flavor = "multi_thread")]
async fn try_acquire_yields_to_a_live_holder_and_replaces_a_dead_one() {
    let node = node().await;
    let lock = create_shop(&client_of(&node)).await.lock("job");
    let guard = lock.try_acquire().await.unwrap().unwrap();
    assert!(lock.try_acquire().await.unwrap().is_none());
    guard.release().await.unwrap();
    assert_eq!(lock.holder().await.unwrap(), None);

    let (dead, runtime) = paused_holder(node.url(), "shop".to_owned());
    runtime.shutdown_background();
    tokio::time::sleep(2 * SECOND).await;
    assert!(lock.try_acquire().await.unwrap().unwrap().token() > dead.token());

    let invalid = lock.period(std::time::Duration::ZERO).acquire().await.unwrap_err();
    assert!(matches!(invalid, Error::InvalidInput { .. }), "{invalid}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_waiters_of_a_client_share_one_watch_and_a_holder_notices_an_outage() {
    let node = node().await;
    let database = create_shop(&client_of(&node)).await;
    let locks: Vec<_> = (0..5).map(|n| database.lock(n.to_string())).collect();
    let guards = join_all(locks.iter().map(|lock| lock.acquire())).await;

    let waiting =
        locks.iter().cycle().take(50).cloned().map(|lock| tokio::spawn(async move { lock.acquire().await.map(drop) }));
    let waiting: Vec<_> = waiting.collect();
    wait_for_metric(&node, "jettra_watchers", 1).await;

    drop(guards);
    for result in join_all(waiting).await {
        result.unwrap().unwrap();
    }
    wait_for_metric(&node, "jettra_watchers", 0).await;

    let guard = database.lock("job").period(2 * SECOND).acquire().await.unwrap();
    node.pause();
    timeout(LIMIT, guard.lost()).await.unwrap();
    node.resume();
    assert!(guard.is_lost());
}
