//! A standalone node starts, stops in each way, and leaves nothing behind.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use jettra_server::Node;
use jettra_server::client::{ErrorCode, WatchOptions};
use serde_json::{Value, json};

use crate::common::{LIMIT, eventually, free_ports, process, program};
use crate::isolation::{Resources, assert_free, in_own_process};
use crate::{PASSWORD, users};

/// Starts a node on `dir`, finds the documents of the earlier runs, uses the node and shuts it down.
async fn run_once(dir: &Path, engine: &str, earlier_runs: u64) {
    let port = free_ports(3);
    let builder = Node::builder(dir).port(port).setting("MongoPort", port + 1).setting("ProbePort", port + 2);
    let node = builder.setting("StorageEngine", engine).start().await.unwrap();
    assert_eq!(node.url(), format!("http://localhost:{port}"));

    let users = users(&node);
    users.save(&json!({ "run": earlier_runs })).await.unwrap();
    let found = users.aggregate::<Value>(json!([{ "$sort": { "run": -1 } }])).await.unwrap();
    assert_eq!(found.len() as u64, earlier_runs + 1);
    node.client().backup(None).await.unwrap();

    node.shutdown().await.unwrap();
    assert_free(dir, &[port, port + 1, port + 2]);
    let descriptors = std::fs::read_dir("/proc/self/fd").unwrap();
    let mut open_files = descriptors.filter_map(|entry| entry.unwrap().path().read_link().ok());
    // sled's metadata thread closes its files a moment after it has acknowledged the close.
    assert_eq!(open_files.find(|path| path.starts_with(dir) && engine != "sled"), None);
}

#[test]
fn a_shutdown_frees_everything_and_the_directory_opens_again() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        for run in 0..3 {
            run_once(dir.path(), "fjall", run).await;
            before.assert_restored().await;
        }
    });
}

#[test]
fn sled_leaves_only_the_threads_of_its_shared_pool() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        run_once(dir.path(), "sled", 0).await;

        // sled uses rayon's global pool, which has one thread per core.
        let cores = std::thread::available_parallelism().unwrap().get();
        let with_pool = eventually(LIMIT, "only the pool remains", async || {
            let now = Resources::now();
            let is_settled = now.threads_since(&before) == cores && now.has_descriptors_of(&before);
            if is_settled { Ok(now) } else { Err(format!("{now:#?}")) }
        })
        .await;

        for run in 1..3 {
            run_once(dir.path(), "sled", run).await;
        }
        with_pool.assert_restored().await;
    });
}

#[test]
fn dropping_the_handle_or_the_start_stops_the_node() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        let ada = json!({ "_id": "ada" });

        let node = Node::builder(dir.path()).start().await.unwrap();
        users(&node).save(&ada).await.unwrap();
        let port = node.url().rsplit(':').next().unwrap().parse().unwrap();
        drop(node);
        assert_free(dir.path(), &[port]);

        // The later limits cancel the start in its later steps, or not at all.
        for limit_ms in [0, 5, 20, 80] {
            drop(tokio::time::timeout(Duration::from_millis(limit_ms), Node::builder(dir.path()).start()).await);
            assert_free(dir.path(), &[]);
        }

        let node = Node::builder(dir.path()).start().await.unwrap();
        assert_eq!(users(&node).get("ada").await.unwrap(), Some(ada));
        // A handle can move to another thread, and needs no runtime in order to stop.
        std::thread::spawn(move || drop(node)).join().unwrap();
        before.assert_restored().await;
    });
}

#[test]
fn a_shutdown_ends_streams_transactions_and_stalled_requests() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        let port = free_ports(1);
        let node = Node::builder(dir.path()).port(port).start().await.unwrap();
        let users = users(&node);
        users.save(&json!({ "_id": "ada" })).await.unwrap();

        let watch = users.changes(&WatchOptions::new()).await.unwrap();
        let transaction = node.client().begin().await.unwrap();
        users.with_client(transaction.client()).save(&json!({ "_id": "uncommitted" })).await.unwrap();

        // The interim response shows that a thread of the import waits for the body.
        let mut import = TcpStream::connect(("127.0.0.1", port)).unwrap();
        import.set_read_timeout(Some(LIMIT)).unwrap();
        let target = "/api/import?db=shop&col=other&format=ndjson";
        let headers = "Host: localhost\r\nExpect: 100-continue\r\nContent-Length: 1000000";
        write!(import, "POST {target} HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
        let mut status = [0; 12];
        import.read_exact(&mut status).unwrap();
        assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 100");
        import.write_all(b"{\"_id\":\"first\"}\n").unwrap();

        node.shutdown().await.unwrap();
        assert_free(dir.path(), &[port]);
        drop((watch, transaction, import, users));

        let node = Node::builder(dir.path()).port(port).start().await.unwrap();
        assert_eq!(crate::users(&node).count(json!({})).await.unwrap(), 1);
        node.shutdown().await.unwrap();
        before.assert_restored().await;
    });
}

#[test]
fn the_program_learns_of_a_stop_through_the_api() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let node = Node::builder(dir.path()).start().await.unwrap();
        node.client().stop(node.url()).await.unwrap();

        assert_eq!(node.stopped().await, Ok(()));
        assert_free(dir.path(), &[]);
        assert_eq!(node.shutdown().await, Ok(()));
    });
}

#[test]
fn the_client_has_the_password_and_the_certificates_of_the_node() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let made = process::command(program()).args(["certs", "localhost"]).current_dir(dir.path()).output().unwrap();
        assert!(made.status.success(), "{made:?}");
        let certificate = dir.path().join("certs/localhost/cert.pem");

        let builder = Node::builder(dir.path().join("data")).admin_password(PASSWORD);
        let builder = builder.setting("TlsCert", certificate.to_str()).setting("TlsClientAuth", true);
        assert!(!format!("{builder:?}").contains(PASSWORD));
        let node = builder.start().await.unwrap();
        assert!(node.url().starts_with("https://localhost:"), "{node:?}");

        users(&node).save(&json!({ "_id": "ada" })).await.unwrap();
        let wrong_login = node.client_builder().credentials("admin", "another password").build().unwrap();
        let error = wrong_login.get_cluster().await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::Unauthorized), "{error}");
        node.shutdown().await.unwrap();
    });
}
