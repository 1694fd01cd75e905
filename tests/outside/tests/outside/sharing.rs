//! Many tasks on one client.

use std::time::Duration;

use futures_util::future::join_all;
use jettra_client::{JettraClient, WatchOptions};
use nix::sys::resource::{Resource, setrlimit};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::common::{LIMIT, Node, SECOND};
use crate::support::{cluster, node};

const URL: &str = "OUTSIDE_TEST_URL";
const TASKS: usize = 10_000;

/// The limit applies to a whole process, so the test runs itself again as a child.
#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_tasks_share_one_client_under_1024_descriptors() {
    if let Ok(url) = std::env::var(URL) {
        setrlimit(Resource::RLIMIT_NOFILE, 1024, 1024).unwrap();
        return run_tasks(&url).await;
    }

    let cluster = cluster().await;

    // Writes then go to the leader's advertised URL, where each new connection needs a second one for its check.
    let url = cluster.nodes[cluster.followers().await[0]].url();
    let mut child = tokio::process::Command::new(std::env::current_exe().unwrap());
    child.arg("ten_thousand_tasks").env(URL, url).kill_on_drop(true);

    let output = child.output().await.unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && report.contains(" 1 passed"), "{report}");
}

async fn run_tasks(url: &str) {
    let client = JettraClient::builder().url(url).deadline(10 * LIMIT).build().unwrap();
    let items = client.database("shop").collection::<Value>("items");
    items.save(&json!({"_id": "first"})).await.unwrap();

    let tasks = (0..TASKS).map(|n| {
        let client = client.clone();
        let items = items.clone();
        tokio::spawn(async move {
            match n % 20 {
                0..2 => {
                    client.run_transaction(async |tx| items.with_client(&tx).save(&json!({})).await).await.map(drop)
                }
                2..4 => items.save(&json!({})).await.map(drop),
                _ => items.get("first").await.map(|found| assert!(found.is_some())),
            }
        })
    });
    for result in join_all(tasks).await {
        result.unwrap().unwrap();
    }
    assert_eq!(items.count("{}").await.unwrap() as usize, 1 + TASKS / 5);
}

/// A proxy that never forwards a request for the collection `stuck`. The channel reports each such request.
async fn stalling_proxy(node: &Node) -> (String, mpsc::UnboundedReceiver<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (stalled, reports) = mpsc::unbounded_channel();
    let port = node.port;

    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let stalled = stalled.clone();
            tokio::spawn(async move {
                let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
                let (mut from_client, mut to_client) = client.split();
                let (mut from_server, mut to_server) = server.split();

                let requests = async {
                    let mut buffer = vec![0; 1 << 16];
                    while let length @ 1.. = from_client.read(&mut buffer).await? {
                        if String::from_utf8_lossy(&buffer[..length]).contains("col=stuck") {
                            stalled.send(()).ok();
                        } else {
                            to_server.write_all(&buffer[..length]).await?;
                        }
                    }
                    Ok(0)
                };
                tokio::select! {
                    result = requests => result,
                    result = tokio::io::copy(&mut from_server, &mut to_client) => result,
                }
            });
        }
    });
    (url, reports)
}

fn patient_client(url: &str, max_requests: usize) -> JettraClient {
    let builder = JettraClient::builder().url(url).configured_urls_only(true).max_concurrent_requests(max_requests);
    builder.deadline(10 * LIMIT).attempt_timeout(10 * LIMIT).build().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_writes_hold_up_no_other_call() {
    let node = node().await;
    let (url, mut stalled) = stalling_proxy(&node).await;
    let database = patient_client(&url, 32).database("shop");

    // As many as the ordinary lane has slots.
    for _ in 0..8 {
        let stuck = database.collection("stuck");
        tokio::spawn(async move { stuck.save(&json!({})).await });
        stalled.recv().await.unwrap();
    }

    // More than the window of a session.
    let items = database.collection("items");
    let saves = join_all((0..300).map(|_| async { items.save(&json!({})).await.unwrap() }));
    timeout(2 * LIMIT, saves).await.unwrap();
    assert_eq!(items.count("{}").await.unwrap(), 300);
}

#[tokio::test(flavor = "multi_thread")]
async fn watches_commits_and_renewals_pass_a_full_pool() {
    let node = node().await;
    let (url, mut stalled) = stalling_proxy(&node).await;
    let client = patient_client(&url, 16);
    let database = client.database("shop");
    let items = database.collection::<Value>("items");

    database.create().await.unwrap();
    let transaction = client.begin().await.unwrap();
    let guard = database.lock("job").period(10 * SECOND).acquire().await.unwrap();
    let direct = crate::support::client_of(&node).database("shop");
    let mut renewals = direct.collection::<Value>("jettra_locks").changes(&WatchOptions::new()).await.unwrap();

    for _ in 0..100 {
        let stuck = database.collection("stuck");
        tokio::spawn(async move { stuck.save(&json!({})).await });
    }
    // The ordinary lane and the slow one are then full.
    for _ in 0..6 {
        stalled.recv().await.unwrap();
    }
    assert!(timeout(Duration::from_millis(500), items.get("a")).await.is_err());

    let privileged = async {
        let mut changes = items.changes(&WatchOptions::new()).await.unwrap();
        items.with_client(transaction.client()).save(&json!({"_id": "a"})).await.unwrap();
        transaction.commit().await.unwrap();
        assert_eq!(changes.next().await.unwrap().id.unwrap(), "a");

        for _ in 0..2 {
            assert_eq!(renewals.next().await.unwrap().id.unwrap(), "renewal:job");
        }
        assert!(!guard.is_lost());
        guard.release().await.unwrap();
    };
    timeout(LIMIT, privileged).await.unwrap();
}
