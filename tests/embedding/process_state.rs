//! The settings of the process belong to the program.

use std::os::unix::fs::PermissionsExt as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jettra_server::Node;
use metrics_exporter_prometheus::PrometheusBuilder;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use serde_json::json;

use crate::common::{LIMIT, direct_client, eventually};
use crate::isolation::in_own_process;
use crate::users;

/// The signal actions, the umask, the use of huge pages, the resource limits and the environment.
fn process_settings() -> Vec<String> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let is_setting = |line: &&str| ["SigCgt", "SigIgn", "Umask", "THP_enabled"].iter().any(|key| line.starts_with(key));

    let mut settings: Vec<String> = status.lines().filter(is_setting).map(str::to_owned).collect();
    settings.push(std::fs::read_to_string("/proc/self/limits").unwrap());
    settings.extend(std::env::vars().map(|(name, value)| format!("{name}={value}")));
    settings
}

#[test]
fn a_node_installs_nothing_in_the_process() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let (_, hard_limit) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
        setrlimit(Resource::RLIMIT_NOFILE, 1_000, hard_limit).unwrap();
        // The C library installs a handler of its own with the first thread.
        std::thread::spawn(|| {}).join().unwrap();
        let before = process_settings();
        let was_called = Arc::new(AtomicBool::new(false));
        let flag = was_called.clone();
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| match panic.payload_as_str() {
            Some("expected") => flag.store(true, Ordering::Relaxed),
            _ => report(panic),
        }));

        let backups = dir.path().join("backups");
        let node = Node::builder(dir.path().join("data")).setting("BackupDir", backups.to_str()).start().await.unwrap();
        users(&node).save(&json!({ "_id": "ada" })).await.unwrap();
        assert_eq!(process_settings(), before);

        // The umask is 022.
        for private in [backups, dir.path().join("data")] {
            assert_eq!(private.metadata().unwrap().permissions().mode() & 0o777, 0o700);
        }
        assert!(std::panic::catch_unwind(|| panic!("expected")).is_err());
        assert!(was_called.load(Ordering::Relaxed));
        assert!(rustls::crypto::CryptoProvider::get_default().is_none());
        assert!(!tracing::dispatcher::has_been_set());
        jettra_server::metrics::set_global_recorder(metrics::NoopRecorder).unwrap();
    });
}

async fn scrape(node: &Node) -> String {
    direct_client().get(format!("{}/metrics", node.url())).send().await.unwrap().text().await.unwrap()
}

#[test]
fn metrics_go_to_the_recorder_of_the_program() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let recorder = PrometheusBuilder::new().install_recorder().unwrap();
        let node = Node::builder(dir.path()).start().await.unwrap();
        users(&node).save(&json!({ "_id": "ada" })).await.unwrap();

        eventually(LIMIT, "the recorder has counters and gauges", async || {
            let text = recorder.render();
            let is_complete = text.contains("jettra_requests_total") && text.contains("jettra_memory_shared_bytes");
            if is_complete { Ok(()) } else { Err(text) }
        })
        .await;
        let response = scrape(&node).await;
        assert!(response.contains("start the node with serve_metrics"), "{response}");
    });
}

#[test]
fn a_node_serves_its_metrics_on_request() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let node = Node::builder(dir.path()).serve_metrics().start().await.unwrap();
        let response = scrape(&node).await;
        assert!(response.contains("jettra_raft_state{state=\"leader\"} 1"), "{response}");
    });
}
