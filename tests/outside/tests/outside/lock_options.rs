//! The queue of a lock, and the value model of a lock's database.

use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::{SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use jettra_client::{Database, ErrorCode, JettraClient, Lock, NewUser, UserRole, ValueModel};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::common::{LIMIT, Node, SECOND, eventually};
use crate::locks::create_shop;
use crate::support::{Trace, client_of, client_starting_at, cluster, databases, install_ring, node};

const QUEUE: &str = "jettra_lock_queue";
const DEAD_TICKET: &str = "ticket:job:1:dead";

/// No takeover ends a wait for this lock. The colon is also the separator in the id of a ticket.
fn fair(database: &Database) -> Lock {
    database.lock("job:1").period(3600 * SECOND)
}

async fn tickets(database: &Database) -> Vec<Value> {
    database.collection(QUEUE).find("{}").sort("_id").all().await.unwrap()
}

/// Runs `start`, and waits until the waiter that it starts has joined the queue.
async fn enqueue<T>(database: &Database, start: impl FnOnce() -> T) -> T {
    let earlier = tickets(database).await;
    let started = start();

    eventually(LIMIT, "the waiter has a ticket", async || {
        let now = tickets(database).await;
        let is_new = |ticket: &Value| earlier.iter().all(|known| known["_id"] != ticket["_id"]);
        if now.iter().any(is_new) { Ok(()) } else { Err(format!("{now:?}")) }
    })
    .await;
    started
}

/// A waiter that has renewed its ticket has long since read the queue.
async fn wait_for_renewals(database: &Database) {
    eventually(LIMIT, "all waiters have renewed their tickets", async || {
        let tickets = tickets(database).await;
        if tickets.iter().all(|ticket| ticket["count"] != 0) { Ok(()) } else { Err(format!("{tickets:?}")) }
    })
    .await;
}

/// Stores a ticket that the next waiter removes at once. That waiter needs a ticket of its own, although the lock is free.
async fn add_dead_ticket(database: &Database) {
    let dead = json!({"_id": DEAD_TICKET, "lock": "job:1", "periodMs": 0, "count": 0});
    database.collection(QUEUE).save(&dead).await.unwrap();
}

#[tokio::test]
async fn waiters_are_served_in_order_without_a_race() {
    const WAITERS: usize = 6;
    const LEAVING: usize = 3;

    let mut cluster = cluster().await;
    let follower = cluster.followers().await[0];
    cluster.nodes[follower].kill();

    for database in databases(&client_starting_at(&cluster, 0)).await {
        // The first holder has a ticket, and the second has none.
        add_dead_ticket(&database).await;
        for ticket_count in [1, 0] {
            let holder = fair(&database).acquire().await.unwrap();
            assert_eq!(tickets(&database).await.len(), ticket_count);

            let order = Arc::new(Mutex::new(Vec::new()));
            let mut waiters = Vec::new();
            for number in 0..WAITERS {
                let lock = fair(&client_starting_at(&cluster, number % 3).database(database.name()));
                let order = order.clone();
                let waiting = async move {
                    let guard = lock.acquire().await.unwrap();
                    order.lock().push(number);
                    guard.release().await.unwrap();
                };
                waiters.push(enqueue(&database, || tokio::spawn(waiting)).await);
            }
            waiters.remove(LEAVING).abort();

            // A holder that returns at once is last.
            let trace = Trace::start();
            holder.release().await.unwrap();
            let last = timeout(2 * LIMIT, fair(&database).acquire()).await.unwrap().unwrap();
            assert_eq!(*order.lock(), (0..WAITERS).filter(|number| *number != LEAVING).collect::<Vec<_>>());

            // In a race, every release would cost a claim of each waiter.
            let text = trace.text();
            let claims = text.lines().filter(|line| line.contains("acquireLock") && line.contains("close"));
            assert!((WAITERS..2 * WAITERS).contains(&claims.count()), "{text}");

            last.release().await.unwrap();
            assert!(join_all(waiters).await.iter().all(Result::is_ok));
            assert_eq!(tickets(&database).await, [] as [Value; 0]);
            assert_eq!(database.collection::<Value>("jettra_locks").count("{}").await.unwrap(), 0);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_waiter_is_passed_and_then_joins_again() {
    let node = node().await;
    let database = create_shop(&client_of(&node)).await;
    let holder = fair(&database).acquire().await.unwrap();

    // Blocking the only thread of a runtime is like stopping its process.
    let (pause, paused) = oneshot::channel::<std::sync::mpsc::Receiver<()>>();
    let lock = fair(&client_of(&node).database("shop"));
    let waiting = move || {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            tokio::spawn(async { paused.await.unwrap().recv() });
            lock.acquire().await.unwrap().token()
        })
    };
    let waiter = enqueue(&database, || std::thread::spawn(waiting)).await;
    wait_for_renewals(&database).await;
    let (resume, resumed) = std::sync::mpsc::channel();
    pause.send(resumed).unwrap();

    let next = fair(&database);
    let next = enqueue(&database, || tokio::spawn(async move { next.acquire().await })).await;
    holder.release().await.unwrap();
    let next = timeout(LIMIT, next).await.unwrap().unwrap().unwrap();

    let token = next.token();
    enqueue(&database, || resume.send(()).unwrap()).await;
    next.release().await.unwrap();
    assert!(tokio::task::spawn_blocking(|| waiter.join().unwrap()).await.unwrap() > token);
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_waiters_and_a_dead_holder_are_replaced() {
    let node = node().await;
    for database in databases(&client_of(&node)).await {
        add_dead_ticket(&database).await;
        let lock = fair(&client_of(&node).database(database.name())).period(2 * SECOND);
        let dying = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            std::mem::forget(runtime.block_on(lock.acquire()).unwrap());
        });
        dying.join().unwrap();

        // One after the other, these would take 200 s.
        let dead = (0..200)
            .map(|n| json!({"_id": format!("ticket:job:1:{n}"), "lock": "job:1", "periodMs": 1000, "count": 0}));
        database.collection(QUEUE).save_many(&dead.collect::<Vec<_>>()).await.unwrap();

        timeout(LIMIT, fair(&database).acquire()).await.unwrap().unwrap().release().await.unwrap();
        assert_eq!(tickets(&database).await, [] as [Value; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_ticket_is_removed_without_a_wait_unless_it_has_been_renewed() {
    let node = node().await;
    let hour_ago = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() - 3600;
    let joined = [json!(hour_ago * 1000), json!({"$timestamp": {"t": hour_ago, "i": 1}})];

    for (database, joined) in databases(&client_of(&node)).await.into_iter().zip(joined) {
        let ticket = |name: &str, waited_ms: u64| {
            let id = format!("ticket:job:1:{name}");
            json!({"_id": id, "lock": "job:1", "periodMs": 60_000, "count": 5, "joined": joined, "waitedMs": waited_ms})
        };
        let queue = database.collection::<Value>(QUEUE);
        queue.save_many(&[ticket("dead", 5_000), ticket("live", 3_600_000)]).await.unwrap();

        // To see that a ticket is not renewed, the waiter would need a minute.
        let lock = fair(&database);
        let waiter = tokio::spawn(async move { lock.acquire().await?.release().await });
        eventually(LIMIT, "the dead ticket is gone", async || match queue.get("ticket:job:1:dead").await.unwrap() {
            Some(ticket) => Err(ticket.to_string()),
            None => Ok(()),
        })
        .await;
        assert!(queue.get("ticket:job:1:live").await.unwrap().is_some() && !waiter.is_finished());

        queue.delete("ticket:job:1:live").await.unwrap();
        timeout(LIMIT, waiter).await.unwrap().unwrap().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn others_pass_the_queue_and_a_waiter_can_leave_it() {
    let node = node().await;
    let database = create_shop(&client_of(&node)).await;
    let ahead = json!({"_id": "ticket:job:1:a", "lock": "job:1", "periodMs": 60_000, "count": 0});
    database.collection(QUEUE).save(&ahead).await.unwrap();

    let (stop, stopped) = oneshot::channel();
    let lock = fair(&client_of(&node).database("shop"));
    let waiting = async move { lock.acquire_until(async { stopped.await.unwrap() }).await };
    let waiter = enqueue(&database, || tokio::spawn(waiting)).await;

    fair(&database).try_acquire().await.unwrap().unwrap().release().await.unwrap();
    database.lock("job:1").no_fair().acquire().await.unwrap().release().await.unwrap();
    database.lock("job").no_fair().fair().acquire_until(pending()).await.unwrap().unwrap().release().await.unwrap();

    stop.send(()).unwrap();
    assert!(waiter.await.unwrap().unwrap().is_none());
    assert_eq!(tickets(&database).await, [ahead]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_that_stops_at_any_await_and_exits_leaves_the_lock_free() {
    let node = node().await;
    let database = create_shop(&client_of(&node)).await;

    for (is_fair, is_queued) in [(false, false), (true, false), (true, true)] {
        for mut polls in 0.. {
            if is_queued {
                add_dead_ticket(&database).await;
            }
            let lock = client_of(&node).database("shop").lock("job:1").period(3600 * SECOND);
            let lock = if is_fair { lock } else { lock.no_fair() };
            let stop = poll_fn(move |_| {
                polls -= 1;
                if polls < 0 { Poll::Ready(()) } else { Poll::Pending }
            });

            // The end of its runtime drops the program's background tasks.
            let program = async move {
                let guard = lock.acquire_until(stop).await.unwrap()?;
                guard.release().await.unwrap();
                Some(())
            };
            let run = move || Builder::new_current_thread().enable_all().build().unwrap().block_on(program);
            let acquired = tokio::task::spawn_blocking(run).await.unwrap();

            assert!(database.locks().await.unwrap().is_empty(), "fair: {is_fair}, after {polls} polls");
            database.collection::<Value>(QUEUE).delete(DEAD_TICKET).await.unwrap();
            assert_eq!(tickets(&database).await, [] as [Value; 0]);
            if acquired.is_some() {
                break;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn contenders_with_and_without_the_queue_exclude_each_other_across_a_failover() {
    let mut cluster = cluster().await;
    create_shop(&client_starting_at(&cluster, 0)).await;
    let is_held = Arc::new(AtomicBool::new(false));
    let (turns, mut counted) = tokio::sync::watch::channel(0);

    let contenders = (0..6).map(|number| {
        let lock = client_starting_at(&cluster, number % 3).database("shop").lock("job").period(3600 * SECOND);
        let lock = if number < 4 { lock } else { lock.no_fair() };
        let is_held = is_held.clone();
        let turns = turns.clone();
        tokio::spawn(async move {
            for _ in 0..4 {
                let guard = lock.acquire().await.unwrap();
                assert!(!is_held.swap(true, Ordering::SeqCst));
                tokio::time::sleep(SECOND / 100).await;
                turns.send_modify(|turns| *turns += 1);
                is_held.store(false, Ordering::SeqCst);
                guard.release().await.unwrap();
            }
        })
    });
    let contenders: Vec<_> = contenders.collect();

    let leader = cluster.leader().await;
    for turn in 1..=24 {
        timeout(LIMIT, counted.wait_for(|turns| *turns >= turn)).await.unwrap().unwrap();
        if turn == 10 {
            cluster.nodes[leader].kill();
        }
    }
    for result in timeout(LIMIT, join_all(contenders)).await.unwrap() {
        result.unwrap();
    }
}

#[tokio::test]
async fn a_waiter_that_cannot_create_the_queue_contends_without_it() {
    let node = node().await;
    node.put("/api/cluster/settings", json!({"maxCollections": 8})).await.ok();

    // This leaves room for exactly one collection.
    let database = client_of(&node).database("shop");
    for number in 0.. {
        if database.collection(number.to_string()).save(&json!({})).await.is_err() {
            break;
        }
    }
    database.collection::<Value>("0").drop().await.unwrap();

    let trace = Trace::start();
    let holder = fair(&database).acquire().await.unwrap();
    let lock = fair(&client_of(&node).database("shop"));
    let waiter = tokio::spawn(async move { lock.acquire().await });
    let has_warned = async || if trace.text().contains("cannot use the queue") { Ok(()) } else { Err(trace.text()) };
    eventually(LIMIT, "the waiter warns", has_warned).await;

    holder.release().await.unwrap();
    timeout(LIMIT, waiter).await.unwrap().unwrap().unwrap().release().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_never_decides_the_value_model_of_a_database() {
    let node = node().await;
    let client = client_of(&node);

    let app = client.database("app");
    let lock = fair(&app);
    for error in [
        lock.acquire().await.unwrap_err(),
        lock.try_acquire().await.unwrap_err(),
        lock.clone().no_fair().acquire().await.unwrap_err(),
    ] {
        assert!(error.code() == Some(ErrorCode::NotFound) && error.to_string().contains("Lock::model"), "{error}");
    }
    assert_eq!(app.model().await.unwrap(), None);

    // Neither a holder nor a waiter brings back a database that was dropped.
    app.create_with_model(ValueModel::Bson).await.unwrap();
    let holder = lock.acquire().await.unwrap();
    let waiting = lock.clone();
    let waiter = enqueue(&app, || tokio::spawn(async move { waiting.acquire().await })).await;
    wait_for_renewals(&app).await;
    app.drop().await.unwrap();

    let error = timeout(LIMIT, waiter).await.unwrap().unwrap().unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::NotFound), "{error}");
    holder.release().await.unwrap();
    assert_eq!(lock.acquire().await.unwrap_err().code(), Some(ErrorCode::NotFound));
    assert_eq!(app.model().await.unwrap(), None);

    for (model, other) in [(ValueModel::Json, ValueModel::Bson), (ValueModel::Bson, ValueModel::Json)] {
        let database = client.database(model.as_str());
        fair(&database).model(model).acquire().await.unwrap().release().await.unwrap();
        assert_eq!(database.model().await.unwrap(), Some(model));

        // Only a waiter creates the queue.
        assert!(!database.collection_names().await.unwrap().iter().any(|name| name == QUEUE));

        let error = fair(&database).model(other).acquire().await.unwrap_err();
        assert!(error.code() == Some(ErrorCode::Conflict) && error.to_string().contains("value model"), "{error}");
    }

    fair(&client.database(Lock::DEFAULT_DATABASE)).acquire().await.unwrap().release().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiter_restores_the_model_of_a_dropped_database() {
    let node = node().await;
    let database = client_of(&node).database("shop");
    let holder = fair(&database).model(ValueModel::Bson).acquire().await.unwrap();

    let start = || {
        let lock = fair(&client_of(&node).database("shop")).model(ValueModel::Bson);
        tokio::spawn(async move { lock.acquire().await?.release().await })
    };
    let waiters = [enqueue(&database, start).await, enqueue(&database, start).await];

    // A drop between the check of the model and the claim could still create a `json` database.
    wait_for_renewals(&database).await;
    database.drop().await.unwrap();

    for result in timeout(LIMIT, join_all(waiters)).await.unwrap() {
        result.unwrap().unwrap();
    }
    assert_eq!(database.model().await.unwrap(), Some(ValueModel::Bson));
    drop(holder);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_options_need_no_permission_beyond_writing() {
    const PASSWORD: &str = "correct horse";
    install_ring();
    let node = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    let client = |user| JettraClient::builder().url(node.url()).credentials(user, PASSWORD).deadline(LIMIT).build();

    let admin = client("admin").unwrap();
    admin.database("shop").create_with_model(ValueModel::Bson).await.unwrap();
    admin.add_user(&NewUser::new("eva", PASSWORD).role(UserRole::WriteReader).databases(["shop"])).await.unwrap();

    let database = client("eva").unwrap().database("shop");
    add_dead_ticket(&database).await;
    let guard = fair(&database).model(ValueModel::Bson).acquire().await.unwrap();
    assert_eq!(tickets(&database).await.len(), 1);
    guard.release().await.unwrap();
}
