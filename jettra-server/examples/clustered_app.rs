//! An application whose instances form a cluster. `docs/guide/embedding.md` shows how to run three of them.

use std::env::var;

use jettra_server::Node;
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
pub async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = Node::builder(var("DATA_DIR")?)
        .cluster(var("NODE_URL")?, var("FOUNDERS")?.split(','))
        .cluster_secret(var("CLUSTER_SECRET")?)
        .admin_password(var("ADMIN_PASSWORD")?)
        .setting("MemoryBytes", 1 << 30)
        .start()
        .await?;
    let mut terminate = signal(SignalKind::terminate())?;

    let instances = node.client().database("app").collection::<Value>("instances");
    instances.save(&json!({ "_id": node.url() })).await?;
    println!("instances so far: {}", instances.count(json!({})).await?);

    tokio::select! {
        _ = terminate.recv() => {}
        stopped = node.stopped() => stopped?,
    }
    Ok(node.shutdown().await?)
}
