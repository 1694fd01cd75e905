//! Runs a node inside a program or a test: `cargo run -p jettra-server --example embedded`.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use jettra_client::JettraClient;
use jettra_server::config::{Config, FileText, Flags};
use jettra_server::node::{self, StartError};
use serde_json::{Value, json};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// A standalone node on a free port, with its data in a temporary directory.
struct TestNode {
    client: JettraClient,
    shutdown: oneshot::Sender<()>,
    running: JoinHandle<std::result::Result<(), StartError>>,
    _dir: tempfile::TempDir,
}

impl TestNode {
    fn start() -> Result<TestNode> {
        let dir = tempfile::tempdir()?;
        let port = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        // The keys of config.json. `resolve` reads neither a file nor the environment.
        let text = json!({ "Host": "127.0.0.1", "Port": port, "DataDir": dir.path() }).to_string();
        let file = FileText { path: "config.json".into(), text };
        let config = Config::resolve(Some(&file), &BTreeMap::new(), &Flags::default())?.config;

        let (shutdown, signal) = oneshot::channel();
        let running = tokio::spawn(node::run(config, async {
            signal.await.ok();
        }));
        // The client retries until the node is up.
        let client = JettraClient::builder().url(format!("http://127.0.0.1:{port}"));
        let client = client.deadline(Duration::from_secs(60)).build()?;
        Ok(TestNode { client, shutdown, running, _dir: dir })
    }

    async fn stop(self) -> Result<()> {
        drop(self.shutdown);
        Ok(self.running.await??)
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let node = TestNode::start()?;
    node.client.save("shop", "users", &json!({ "_id": "ada", "born": 1815 })).await?;
    println!("{:?}", node.client.get::<Value>("shop", "users", "ada").await?);
    node.stop().await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_test_node_has_its_own_data() -> Result<()> {
    let (first, second) = (TestNode::start()?, TestNode::start()?);
    let ada = json!({ "_id": "ada", "born": 1815 });
    first.client.save("shop", "users", &ada).await?;

    assert_eq!(first.client.get::<Value>("shop", "users", "ada").await?, Some(ada));
    assert_eq!(second.client.get::<Value>("shop", "users", "ada").await?, None);
    first.stop().await?;
    second.stop().await
}
