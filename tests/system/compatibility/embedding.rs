//! Embedding a node through `jettra_server::{config, node}`.

use std::collections::BTreeMap;
use std::path::Path;

use jettra_server::config::{
    Config, ConfigError, FileText, Flags, KEYS, Key, Kind, Loaded, LogFormat, NodeName, NodeUrl, Secret, Source,
};
use jettra_server::node::{self, StartError};

#[allow(dead_code)]
#[path = "../../../jettra-server/examples/embedded.rs"]
mod example;

/// Uses each function that the two modules had at e4bde57.
#[tokio::test(flavor = "multi_thread")]
async fn the_functions_of_the_first_release_are_public() {
    let _: fn(Option<&Path>, &Flags) -> Result<Loaded, ConfigError> = Config::load;
    let port: &'static Key = KEYS.iter().find(|key| key.name == "Port").unwrap();
    assert!(matches!((port.env, port.flag, &port.kind), ("JETTRA_PORT", Some("port"), Kind::Number(_))));
    let mut flags = Flags::default();
    flags.set(port, "9000");
    let file = FileText { path: "config.json".into(), text: r#"{"NodeID":"n1","AdminPassword":"open sesame"}"#.into() };
    let Loaded { mut config, warnings, sources, file, .. } =
        Config::resolve(Some(&file), &BTreeMap::new(), &flags).unwrap();
    assert!(matches!(sources["NodeID"], Source::File(_)) && file.is_some(), "{warnings:?}");

    assert_eq!((config.node_id.as_ref().map(NodeName::as_str), NodeName::MAX_LEN), (Some("n1"), 120));
    assert_eq!(config.admin_password, Some(Secret::new("open sesame")));
    assert_eq!(config.admin_password.as_ref().map(Secret::expose), Some("open sesame"));
    assert!(config.masked_json().contains(Secret::MASK) && config.masked_json_pretty().contains(Secret::MASK));
    assert_eq!(Config::default().log_format, LogFormat::Human);
    let url = &config.advertise_url;
    assert_eq!(*url, NodeUrl::localhost(9000));
    assert_eq!((url.as_str(), url.authority(), url.host()), ("http://localhost:9000", "localhost:9000", "localhost"));
    assert!(url.is_loopback());

    let not_a_directory = tempfile::NamedTempFile::new().unwrap();
    config.data_dir = not_a_directory.path().to_owned();
    let error = Box::pin(node::run(config, std::future::pending())).await.unwrap_err();
    assert_eq!(error.exit_code(), 2);
    match error {
        StartError::Start(why) => assert!(why.contains("data directory"), "{why}"),
        StartError::Halted(why) => panic!("{why}"),
    }
}
