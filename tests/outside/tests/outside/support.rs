//! Nodes, clients and checks that the tests share.

use std::sync::Arc;

use jettra_client::{Database, JettraClient, ValueModel};
use parking_lot::Mutex;
use serde_json::json;
use tracing_subscriber::fmt::format::FmtSpan;

use crate::common::{Cluster, LIMIT, Node, eventually};

/// reqwest, which the helpers use, has no TLS provider of its own here.
#[allow(deprecated, reason = "this crate tests the feature `tls-ring`")]
pub fn install_ring() {
    rustls::crypto::ring::default_provider().install_default().ok();
}

pub async fn node() -> Node {
    install_ring();
    Node::standalone(json!({})).await
}

pub async fn cluster() -> Cluster {
    install_ring();
    Cluster::start(3).await
}

pub fn client_of(node: &Node) -> JettraClient {
    JettraClient::builder().url(node.url()).deadline(LIMIT).build().unwrap()
}

/// A client that reads from the node at `first` until that fails.
pub fn client_starting_at(cluster: &Cluster, first: usize) -> JettraClient {
    let urls = cluster.nodes.iter().cycle().skip(first).take(cluster.nodes.len()).map(Node::url);
    JettraClient::builder().urls(urls).deadline(LIMIT).build().unwrap()
}

/// A new database of each value model.
pub async fn databases(client: &JettraClient) -> [Database; 2] {
    let databases = [client.database("json"), client.database("bson")];
    databases[0].create().await.unwrap();
    databases[1].create_with_model(ValueModel::Bson).await.unwrap();
    databases
}

pub async fn wait_for_metric(node: &Node, name: &str, expected: u64) {
    eventually(LIMIT, &format!("{name} is {expected}"), async || match node.metric::<u64>(name).await? {
        value if value == expected => Ok(()),
        value => Err(value.to_string()),
    })
    .await;
}

/// The client's spans and events on this thread, as text.
pub struct Trace {
    text: Arc<Mutex<Vec<u8>>>,
    _subscription: tracing::subscriber::DefaultGuard,
}

struct TraceWriter(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for TraceWriter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Trace {
    pub fn start() -> Trace {
        // With a single subscriber, tracing asks only the current thread whether a call site is enabled, and caches that.
        tracing::subscriber::set_global_default(tracing_subscriber::fmt().with_writer(std::io::sink).finish()).ok();

        let text = Arc::new(Mutex::new(Vec::new()));
        let sink = text.clone();
        let subscriber = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::DEBUG)
            .with_span_events(FmtSpan::CLOSE)
            .with_writer(move || TraceWriter(sink.clone()));
        Trace { text, _subscription: tracing::subscriber::set_default(subscriber.finish()) }
    }

    pub fn text(&self) -> String {
        String::from_utf8(self.text.lock().clone()).unwrap()
    }
}
