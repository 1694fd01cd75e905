//! A node that cannot start or continue reports why, and leaks nothing.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use jettra_server::{Node, NodeError};
use serde_json::{Value, json};

use crate::common::{LIMIT, SECOND, free_ports, incompressible_text};
use crate::isolation::{Resources, assert_free, in_own_process};
use crate::{SECRET, founder_urls, users};

#[test]
fn a_bad_setting_is_named_and_creates_nothing() {
    in_own_process(async {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("data");
        let before = Resources::now();
        let node = || Node::builder(&dir);

        let cases = [
            (node().setting("port", 8080), r#"unknown setting "port": did you mean "Port"?"#),
            (node().setting("Colour", "red"), r#"unknown setting "Colour""#),
            (node().setting("LogLevel", "debug"), "LogLevel does not apply"),
            (node().port(0), "Port is 0 (in the node's settings), but must be a whole number from 1"),
            (node().setting("StorageEngine", "paper"), r#"must be "fjall" or "sled""#),
            (node().cluster_secret("short"), "at least 16 bytes"),
            (node().admin_password("short"), "AdminPassword must be 8 to 1024 bytes"),
            (node().setting("distributed", true), "set AdvertiseUrl or Port"),
            (node().cluster("localhost", ["localhost"]), "a URL such as http://host:8080"),
            (Node::builder(""), "DataDir"),
        ];
        for (builder, expected) in cases {
            let error = builder.start().await.unwrap_err();
            assert!(matches!(&error, NodeError::Settings(why) if why.contains(expected)), "{error:?}");
        }
        assert!(!dir.exists());
        before.assert_restored().await;
    });
}

#[test]
fn a_taken_port_or_directory_is_named() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        let port = free_ports(2);

        let taken = TcpListener::bind(("127.0.0.1", port + 1)).unwrap();
        let cases = [
            (Node::builder(dir.path()).port(port + 1), "choose another with Port"),
            (Node::builder(dir.path()).port(port).setting("MongoPort", port + 1), "choose another with MongoPort"),
            (Node::builder(dir.path()).port(port).setting("TlsCert", dir.path().join("none").to_str()), "not exist"),
        ];
        for (builder, expected) in cases {
            let error = builder.start().await.unwrap_err();
            assert!(matches!(&error, NodeError::Start(why) if why.ends_with(expected)), "{error:?}");
            assert_free(dir.path(), &[port]);
        }
        drop(taken);

        let owner = Node::builder(dir.path()).start().await.unwrap();
        let error = Node::builder(dir.path()).start().await.unwrap_err();
        assert!(matches!(&error, NodeError::Start(why) if why.contains("is in use by another node")), "{error:?}");
        users(&owner).save(&json!({ "_id": "ada" })).await.unwrap();

        owner.shutdown().await.unwrap();
        before.assert_restored().await;
    });
}

#[test]
fn a_founder_without_the_others_is_not_ready() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        let urls = founder_urls();

        let builder = Node::builder(dir.path()).cluster(&urls[0], &urls).cluster_secret(SECRET);
        let error = builder.ready_timeout(SECOND).start().await.unwrap_err();
        assert!(matches!(&error, NodeError::NotReady(why) if why.contains("not ready within 1s")), "{error:?}");
        assert_free(dir.path(), &[]);
        before.assert_restored().await;
    });
}

fn files_below(dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

#[test]
fn corruption_stops_only_the_node_and_the_next_start_repairs_it() {
    in_own_process(async {
        let dir = tempfile::tempdir().unwrap();
        let before = Resources::now();
        let documents: Vec<Value> = (0..200).map(|seed| json!({ "text": incompressible_text(2_000, seed) })).collect();
        let node = Node::builder(dir.path()).start().await.unwrap();
        users(&node).save_many(&documents).await.unwrap();
        node.shutdown().await.unwrap();

        let files = files_below(&dir.path().join("state"));
        let table = files.iter().max_by_key(|path| path.metadata().unwrap().len()).unwrap();
        let mut bytes = std::fs::read(table).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle..middle + 64].fill(0);
        std::fs::write(table, bytes).unwrap();

        let node = Node::builder(dir.path()).start().await.unwrap();
        let scanned = users(&node);
        let error = tokio::select! {
            found = scanned.count(json!({ "text": "none" })) => panic!("the scan returned {found:?}"),
            stopped = tokio::time::timeout(LIMIT, node.stopped()) => stopped.unwrap().unwrap_err(),
        };
        assert!(matches!(&error, NodeError::Halted(why) if why.contains("the next start repairs")), "{error:?}");
        assert_eq!(node.shutdown().await, Err(error));
        drop(scanned);

        let node = Node::builder(dir.path()).start().await.unwrap();
        assert_eq!(users(&node).count(json!({ "text": { "$ne": "none" } })).await.unwrap(), 200);
        node.shutdown().await.unwrap();
        before.assert_restored().await;
    });
}
