//! Configuration files and start scripts of earlier releases and of JettraDBVM.

use std::os::unix::fs::PermissionsExt as _;

use jettra_server::feature::LEVEL;
use serde_json::{Value, json};

use crate::common::{LIMIT, Node, Version, assert_private, program, run_to_end};

#[tokio::test(flavor = "multi_thread")]
async fn a_script_may_put_its_configuration_and_log_into_the_data_directory() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::new(root.path(), "alone", json!({ "DataDir": "data1" }));
    let data = node.dir().join("data1");
    std::fs::create_dir(&data).unwrap();
    std::fs::set_permissions(&data, std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::rename(node.dir().join("config.json"), data.join("config.json")).unwrap();
    for name in ["server.log", "server.log.1", "nohup.out", "node.pid", "config.json.bak"] {
        std::fs::write(data.join(name), "").unwrap();
    }
    node.arguments(&["data1/config.json"]);
    node.start().await;
    node.post("/api/doc?db=shop&col=users", "{}").await.ok();
    assert_private(&data);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_admin_password_stops_only_the_start_that_would_create_a_cluster() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::new(root.path(), "alone", json!({ "AdminPassword": "s3cr3t" }));
    node.launch();
    assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(2));
    assert!(node.log().contains("must be 8 to 1024 bytes"), "{}", node.log());

    node.configure("AdminPassword", "long enough");
    node.start().await;
    let login = |password: &str| json!({ "username": "admin", "password": password });
    node.post("/api/login", login("long enough")).await.ok();
    node.stop_gracefully().await;

    node.configure("AdminPassword", "s3cr3t");
    node.start().await;
    node.get("/api/dbs").await.error("unauthorized");
    node.post("/api/login", login("long enough")).await.ok();
    node.post("/api/login", login("s3cr3t")).await.error("unauthorized");
    assert!(node.log().contains("is ignored because") && !node.log().contains("s3cr3t"), "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configuration_file_is_decoded_or_its_encoding_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let print = async |bytes: &[u8]| {
        std::fs::write(dir.path().join("config.json"), bytes).unwrap();
        run_to_end(dir.path(), &["--print-config"]).await
    };
    let utf16 = |text: &str, unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    let text = "{\r\n\"Port\": 9001,\r\"DataDir\": \"données\"\n}\r\n";
    for text in [text.to_owned(), format!("\u{feff}{text}")] {
        for bytes in [utf16(&text, u16::to_le_bytes), utf16(&text, u16::to_be_bytes), text.into_bytes()] {
            let output = print(&bytes).await;
            assert!(output.status.success(), "{bytes:?}: {}", String::from_utf8_lossy(&output.stderr));
            let config: Value = serde_json::from_slice(&output.stdout).unwrap();
            assert!(config["Port"] == 9001 && config["DataDir"].as_str().unwrap().ends_with("données"), "{config}");
        }
    }
    for (bytes, cause) in [
        (b"{\n\"DataDir\": \"donn\xe9es\"}".to_vec(), "line 2 is not UTF-8"),
        (text.chars().flat_map(|c| u32::from(c).to_le_bytes()).collect(), "UTF-32"),
        (utf16(text, u16::to_le_bytes)[..9].to_vec(), "truncated UTF-16"),
    ] {
        let output = print(&bytes).await;
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && message.contains(cause), "{message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_version_and_the_feature_level_are_shown() {
    assert_eq!(jettra_client::wire::FEATURE_LEVEL, LEVEL, "the shell prints the client's constant");

    // A later release has a higher level and another number.
    let version = Version::of(&program());
    assert!(version.feature_level >= LEVEL, "{version:?}");
    assert_eq!(version.number == env!("CARGO_PKG_VERSION"), version.feature_level == LEVEL, "{version:?}");

    for distributed in [false, true] {
        let node = Node::standalone(json!({ "distributed": distributed, "Bootstrap": true })).await;
        node.catch_up().await;
        let view = node.get("/api/cluster").await.ok();
        assert_eq!(view["version"], version.number, "{view}");
        assert_eq!(view["featureLevel"], version.feature_level, "{view}");
    }
}
