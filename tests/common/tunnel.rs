//! A forwarded port, as `ssh -L` or a container runtime provides it.

use std::sync::{Arc, Mutex};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

/// Forwards a local port until it is dropped, and records the bytes that clients send.
pub struct Tunnel {
    port: u16,
    sent: Arc<Mutex<Vec<u8>>>,
    task: JoinHandle<()>,
}

impl Tunnel {
    /// Forwards a free port to `target`.
    pub async fn to(target: u16) -> Tunnel {
        Tunnel::at(0, target).await
    }

    /// Forwards `port` to `target`.
    pub async fn at(port: u16, target: u16) -> Tunnel {
        let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let sent = Arc::new(Mutex::new(Vec::new()));

        let record = sent.clone();
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(forward(client, target, record.clone()));
            }
        });
        Tunnel { port, sent, task }
    }

    pub fn url(&self) -> String {
        format!("http://localhost:{}", self.port)
    }

    /// Whether a client has sent this text, which is given in lower case.
    pub fn has_carried(&self, text: &str) -> bool {
        String::from_utf8_lossy(&self.sent.lock().unwrap()).to_lowercase().contains(text)
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn forward(client: TcpStream, target: u16, sent: Arc<Mutex<Vec<u8>>>) -> std::io::Result<()> {
    let (mut from_server, mut to_server) = TcpStream::connect(("127.0.0.1", target)).await?.into_split();
    let (mut from_client, mut to_client) = client.into_split();

    let requests = async {
        let mut buffer = [0; 4096];
        while let length @ 1.. = from_client.read(&mut buffer).await? {
            sent.lock().unwrap().extend_from_slice(&buffer[..length]);
            to_server.write_all(&buffer[..length]).await?;
        }
        std::io::Result::Ok(())
    };
    tokio::select! {
        ended = requests => ended,
        ended = tokio::io::copy(&mut from_server, &mut to_client) => ended.map(drop),
    }
}
