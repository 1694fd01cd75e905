//! An application on each port. Each inserts documents until it is stopped, and panics at a failed request.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bson::{Document, doc};
use jettra_client::{JettraClient, Tls};
use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use serde_json::json;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_rustls::client::TlsStream;

use crate::common::{Cluster, LIMIT, Node, SECOND, eventually};
use crate::mongodb::wire::{Connection, code, retryable, session_id};

pub const USER: &str = "app";
/// After this many writes, an application reads its password and connects again.
const WRITES_PER_LOGIN: u64 = 10;

struct Shared {
    urls: Vec<String>,
    mongo_addresses: Vec<String>,
    ca_file: PathBuf,
    password: Mutex<String>,
    is_stopping: AtomicBool,
    http_writes: AtomicU64,
    mongo_writes: AtomicU64,
}

pub struct Applications {
    shared: Arc<Shared>,
    tasks: [JoinHandle<()>; 2],
}

impl Applications {
    pub fn start(cluster: &Cluster, ca_file: PathBuf, password: &str) -> Self {
        let shared = Arc::new(Shared {
            urls: cluster.nodes.iter().map(Node::url).collect(),
            mongo_addresses: cluster.nodes.iter().filter_map(Node::mongo_address).collect(),
            ca_file,
            password: Mutex::new(password.to_owned()),
            is_stopping: AtomicBool::new(false),
            http_writes: AtomicU64::new(0),
            mongo_writes: AtomicU64::new(0),
        });
        let tasks = [tokio::spawn(over_http(shared.clone())), tokio::spawn(over_mongo_port(shared.clone()))];
        Applications { shared, tasks }
    }

    pub fn set_password(&self, password: &str) {
        password.clone_into(&mut self.shared.password.lock());
    }

    fn writes(&self) -> [u64; 2] {
        [&self.shared.http_writes, &self.shared.mongo_writes].map(|writes| writes.load(Ordering::Relaxed))
    }

    /// Waits until both have logged in and written through every node again.
    pub async fn work(&self) {
        let before = self.writes();
        eventually(2 * LIMIT, "both applications write", async || {
            assert!(!self.tasks.iter().any(JoinHandle::is_finished), "an application has failed");
            let now = self.writes();
            let is_enough = now.iter().zip(before).all(|(now, before)| *now >= before + 4 * WRITES_PER_LOGIN);
            if is_enough { Ok(()) } else { Err(format!("{before:?} to {now:?}")) }
        })
        .await;
    }

    /// Returns the number of documents that each has inserted.
    pub async fn stop(mut self) -> [u64; 2] {
        self.shared.is_stopping.store(true, Ordering::Relaxed);
        for task in &mut self.tasks {
            task.await.unwrap();
        }
        self.writes()
    }
}

/// The Rust client, which alternates between a token and Basic authentication.
async fn over_http(shared: Arc<Shared>) {
    let tls = Tls::default().authority(&std::fs::read(&shared.ca_file).unwrap()).unwrap();
    let mut urls = shared.urls.clone();
    let mut uses_token = false;
    while !shared.is_stopping.load(Ordering::Relaxed) {
        let password = shared.password.lock().clone();
        let builder = JettraClient::builder().urls(urls.clone()).tls(tls.clone()).credentials(USER, &password);
        let client = builder.deadline(LIMIT).build().unwrap();
        if uses_token {
            client.login().await.unwrap();
        }

        for _ in 0..WRITES_PER_LOGIN {
            let id = shared.http_writes.load(Ordering::Relaxed).to_string();
            client.save_document("shop", "http", json!({ "_id": id }).to_string()).await.unwrap();
            assert!(client.get_document("shop", "http", &id).await.unwrap().is_some());
            shared.http_writes.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(SECOND / 50).await;
        }
        urls.rotate_left(1);
        uses_token = !uses_token;
    }
}

/// Behaves as a driver does: it selects a node that answers `hello`, retries a write once, and never retries a login.
async fn over_mongo_port(shared: Arc<Shared>) {
    let session = session_id();
    let mut next_node = 0;
    while !shared.is_stopping.load(Ordering::Relaxed) {
        let mut connection = select_node(&shared, &mut next_node).await;
        for _ in 0..WRITES_PER_LOGIN {
            let number = i64::try_from(shared.mongo_writes.load(Ordering::Relaxed)).unwrap() + 1;
            let insert = retryable(doc! { "insert": "driver", "documents": [{ "_id": number }] }, &session, number);
            if !is_written(&mut connection, insert.clone()).await {
                connection = select_node(&shared, &mut next_node).await;
                connection.run("store", insert).await.ok();
            }
            shared.mongo_writes.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(SECOND / 50).await;
        }
    }
}

/// Returns false after an error that a driver retries.
async fn is_written(connection: &mut Connection, insert: Document) -> bool {
    let Ok(reply) = connection.try_run("store", insert).await else { return false };
    assert!(reply.is_ok() || reply.has_label("RetryableWriteError"), "{reply}");
    reply.is_ok()
}

async fn select_node(shared: &Shared, next_node: &mut usize) -> Connection {
    let deadline = tokio::time::Instant::now() + LIMIT;
    loop {
        *next_node = (*next_node + 1) % shared.mongo_addresses.len();
        match log_in(shared, &shared.mongo_addresses[*next_node]).await {
            Ok(connection) => return connection,
            Err(error) => assert!(tokio::time::Instant::now() < deadline, "no node is available: {error}"),
        }
    }
}

async fn log_in(shared: &Shared, address: &str) -> io::Result<Connection> {
    let mut connection = Connection::over(connect_with_tls(address, &shared.ca_file).await?);
    let hello = connection.try_run("admin", doc! { "hello": 1 }).await?;
    if !hello.is_ok() {
        return Err(io::Error::other(hello.to_string()));
    }

    let password = shared.password.lock().clone();
    let reply = connection.login(USER, &password).await?;
    assert_ne!(reply.code(), Some(code::AUTHENTICATION_FAILED), "{reply}");
    if reply.is_ok() { Ok(connection) } else { Err(io::Error::other(reply.to_string())) }
}

pub async fn connect_with_tls(address: &str, ca_file: &Path) -> io::Result<TlsStream<TcpStream>> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca_file).unwrap()).unwrap();
    let builder = rustls::ClientConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into());
    let config = builder.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots);
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config.with_no_client_auth()));

    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    connector.connect(ServerName::try_from("localhost").unwrap(), stream).await
}
