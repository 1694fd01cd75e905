//! A proxy that stops chosen steps of a statement, so that a fault hits them on a machine of any speed.

use std::sync::Arc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::common::Node;

/// The numbers of the latest requests at each stage. The requests of steps are numbered from 1, across all nodes.
#[derive(Default)]
struct Stages {
    arrived: u64,
    admitted: u64,
    answered: u64,
    released: u64,
}

/// Forwards a port to each node. A stopped request waits for [`Gate::admit`], and its response is lost.
pub struct Gate {
    pub urls: Vec<String>,
    stages: Arc<watch::Sender<Stages>>,
    _listeners: JoinSet<()>,
}

impl Gate {
    pub async fn before(nodes: &[Node], stops: &[u64]) -> Gate {
        let stages = Arc::new(watch::Sender::new(Stages::default()));
        let mut urls = Vec::new();
        let mut listeners = JoinSet::new();

        for port in nodes.iter().map(|node| node.port) {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            urls.push(format!("http://localhost:{}", listener.local_addr().unwrap().port()));

            let stages = stages.clone();
            let stops = stops.to_vec();
            listeners.spawn(async move {
                let mut connections = JoinSet::new();
                while let Ok((client, _)) = listener.accept().await {
                    connections.spawn(forward(client, port, stops.clone(), stages.clone()));
                }
            });
        }
        Gate { urls, stages, _listeners: listeners }
    }

    pub async fn wait_for_request(&self, number: u64) {
        reach(&self.stages, |stages| stages.arrived >= number).await;
    }

    /// Passes the request on to its node.
    pub fn admit(&self, number: u64) {
        self.stages.send_modify(|stages| stages.admitted = number);
    }

    pub async fn wait_for_response(&self, number: u64) {
        reach(&self.stages, |stages| stages.answered >= number).await;
    }

    /// Closes the client's connection.
    pub fn release(&self, number: u64) {
        self.stages.send_modify(|stages| stages.released = number);
    }
}

async fn reach(stages: &watch::Sender<Stages>, is_reached: impl FnMut(&Stages) -> bool) {
    stages.subscribe().wait_for(is_reached).await.unwrap();
}

async fn forward(client: TcpStream, port: u16, stops: Vec<u64>, stages: Arc<watch::Sender<Stages>>) {
    let Ok(server) = TcpStream::connect(("127.0.0.1", port)).await else { return };
    let (mut from_server, mut to_server) = server.into_split();
    let (mut from_client, mut to_client) = client.into_split();
    let stopped = std::sync::OnceLock::new();

    let requests = async {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from_client.read(&mut buffer).await {
            let text = String::from_utf8_lossy(&buffer[..length]);
            if text.contains("&steps=") && !text.contains("&steps=start") {
                let mut number = 0;
                stages.send_modify(|stages| {
                    stages.arrived += 1;
                    number = stages.arrived;
                });
                if stops.contains(&number) {
                    stopped.set(number).unwrap();
                    reach(&stages, |stages| stages.admitted >= number).await;
                }
            }
            to_server.write_all(&buffer[..length]).await.ok();
        }
    };

    let responses = async {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from_server.read(&mut buffer).await {
            if stopped.get().is_some() || to_client.write_all(&buffer[..length]).await.is_err() {
                break;
            }
        }
        if let Some(&number) = stopped.get() {
            stages.send_modify(|stages| stages.answered = number);
            reach(&stages, |stages| stages.released >= number).await;
        }
    };

    tokio::select! {
        () = requests => {}
        () = responses => {}
    }
}
