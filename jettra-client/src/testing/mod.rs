//! In-memory fake nodes, for testing programs that use the client.
//!
//! A fake node stores documents, versions, members and the results of numbered writes in memory. The nodes of a
//! [`FakeCluster`] share that state instead of replicating it. [`FakeNode::next`] injects failures.
//!
//! Fake nodes support only simple queries: equality filters, sorting by one field, `$match` and `$count`,
//! `SELECT * FROM <collection>`, and a few mongosh methods. Indexes and collection options are listed but not enforced,
//! collations are ignored, and an undo restores only documents, as of a revision.

mod call;
mod collections;
mod operations;
mod queries;
mod rejections;
mod routes;
mod serve;
mod store;

use std::collections::VecDeque;
use std::net::TcpListener;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use tokio::sync::oneshot;

use crate::client::JettraClient;
use crate::wire::ErrorCode;
use store::Store;

/// A failure to inject into one request, with [`FakeNode::next`].
#[derive(Debug, Clone)]
pub enum Mishap {
    /// The node rejects the request with this code, without executing it.
    Refuse(ErrorCode),
    /// The node rejects the request with this code and a `Retry-After` header of this many seconds.
    RefuseFor(ErrorCode, u64),
    /// The node rejects the request with `not_leader`, and names this URL as the leader's.
    LeaderIsAt(String),
    /// The node closes the connection without executing the request.
    LoseRequest,
    /// The node executes the request, then closes the connection without responding.
    LoseAnswer,
    /// The node executes the request and keeps the connection open, but never responds.
    Silence,
}

/// A request that a fake node has recorded.
#[derive(Debug, Clone)]
pub struct Received {
    /// The HTTP method, such as `POST`.
    pub method: String,
    /// The path of the URL, such as `/api/doc`.
    pub path: String,
    /// The query string, still percent-encoded, without the leading `?`.
    pub query: String,
    /// The header `Jettra-Session`.
    pub session: Option<String>,
    /// The header `Authorization`.
    pub authorization: Option<String>,
    /// The body.
    pub body: String,
}

/// The state of one node, which the cluster does not share.
#[derive(Debug, Default)]
struct NodeState {
    mishaps: VecDeque<Mishap>,
    received: Vec<Received>,
}

#[derive(Debug)]
struct Shared {
    /// The node's position among the members, counted from 0.
    place: usize,
    store: Arc<Mutex<Store>>,
    node: Mutex<NodeState>,
}

/// Locks a mutex and ignores poisoning, because the panicking thread reports its own failure.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An in-memory node that listens on a free loopback port. It stops when it is dropped.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use jettra_client::testing::{FakeNode, Mishap};
///
/// let node = FakeNode::start()?;
/// let client = node.client();
/// node.next(Mishap::LoseAnswer);
/// client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
///
/// let numbers: Vec<_> = node.received().into_iter().filter_map(|request| request.session).collect();
/// assert_eq!(numbers.len(), 2);
/// assert_eq!(numbers[0], numbers[1], "sent again under the same number, and so done once");
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct FakeNode {
    port: u16,
    shared: Arc<Shared>,
    running: Mutex<Option<(oneshot::Sender<()>, JoinHandle<()>)>>,
}

impl FakeNode {
    /// Starts a single-node cluster. Its administrator is `admin`, with the password `password`.
    ///
    /// # Errors
    /// Fails if the listener, its runtime or its thread cannot be created.
    pub fn start() -> std::io::Result<FakeNode> {
        let listener = TcpListener::bind(("127.0.0.1", 0))?;
        let store = Arc::new(Mutex::new(Store::new(vec![url_of(listener.local_addr()?.port())])));
        FakeNode::serve(0, listener, store)
    }

    fn serve(place: usize, listener: TcpListener, store: Arc<Mutex<Store>>) -> std::io::Result<FakeNode> {
        let port = listener.local_addr()?.port();
        let shared = Arc::new(Shared { place, store, node: Mutex::default() });
        let (stop, stopped) = oneshot::channel();
        let thread = serve::spawn(listener, Arc::clone(&shared), stopped)?;
        Ok(FakeNode { port, shared, running: Mutex::new(Some((stop, thread))) })
    }

    /// The TCP port on which the node listens.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The node's URL, `http://localhost:<port>`.
    pub fn url(&self) -> String {
        url_of(self.port)
    }

    /// Creates a client of this node, with the administrator's credentials.
    pub fn client(&self) -> JettraClient {
        JettraClient::new("localhost", self.port, "admin", "password")
    }

    /// Queues a failure for the next request. Each request consumes one queued failure, in order. The client's background
    /// requests for member discovery and address checks consume none.
    pub fn next(&self, mishap: Mishap) {
        lock(&self.shared.node).mishaps.push_back(mishap);
    }

    /// Returns the requests that the node has received, oldest first, except those for member discovery and address checks.
    pub fn received(&self) -> Vec<Received> {
        lock(&self.shared.node).received.clone()
    }

    /// Makes the cluster reject requests without credentials, like a real node after a password has been set.
    pub fn require_login(&self) {
        lock(&self.shared.store).login_required = true;
    }

    /// Invalidates all tokens, as if they had expired.
    pub fn expire_tokens(&self) {
        lock(&self.shared.store).tokens.clear();
    }

    /// Closes the node's listener and connections, and blocks until its thread has exited.
    pub fn stop(&self) {
        let running = lock(&self.running).take();
        if let Some((stop, thread)) = running {
            // Dropping the sender signals the thread, and cannot fail if the thread has already exited.
            drop(stop);
            let ended = thread.join();
            debug_assert!(ended.is_ok(), "the node panicked");
        }
    }
}

impl Drop for FakeNode {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Several in-memory nodes that share one state, so a write is immediately visible on all. The first starts as the leader.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use jettra_client::testing::FakeCluster;
///
/// let cluster = FakeCluster::start(3)?;
/// let client = cluster.client();
/// client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
///
/// cluster.node(0).stop();
/// assert!(client.get_document("shop", "users", "ada").await?.is_some(), "another node answered");
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct FakeCluster {
    nodes: Vec<FakeNode>,
}

impl FakeCluster {
    /// Starts `size` nodes, whose ids are `node1`, `node2` and so on.
    ///
    /// # Errors
    /// Fails if a listener, its runtime or its thread cannot be created.
    pub fn start(size: usize) -> std::io::Result<FakeCluster> {
        let listeners = (0..size).map(|_| TcpListener::bind(("127.0.0.1", 0))).collect::<std::io::Result<Vec<_>>>()?;
        let mut urls = Vec::new();
        for listener in &listeners {
            urls.push(url_of(listener.local_addr()?.port()));
        }
        let store = Arc::new(Mutex::new(Store::new(urls)));
        let start = |(place, listener)| FakeNode::serve(place, listener, Arc::clone(&store));
        Ok(FakeCluster { nodes: listeners.into_iter().enumerate().map(start).collect::<std::io::Result<_>>()? })
    }

    /// Returns the node at position `place`, counted from 0.
    ///
    /// # Panics
    /// If `place` is not less than the size of the cluster.
    pub fn node(&self, place: usize) -> &FakeNode {
        &self.nodes[place]
    }

    /// Returns the URLs of the nodes, starting with that of `node1`.
    pub fn urls(&self) -> Vec<String> {
        self.nodes.iter().map(FakeNode::url).collect()
    }

    /// Creates a client with the URLs of all nodes and the administrator's credentials.
    pub fn client(&self) -> JettraClient {
        let client = JettraClient::builder().urls(self.urls()).credentials("admin", "password").build();
        // The URLs are valid, so this fails only for an empty cluster. The fallback client then fails every call.
        client.unwrap_or_else(|_| JettraClient::new("", 0, "", ""))
    }
}

fn url_of(port: u16) -> String {
    format!("http://localhost:{port}")
}
