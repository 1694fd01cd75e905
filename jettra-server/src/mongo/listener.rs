//! Accepts connections.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::OptionFuture;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::connection;
use super::server::Server;
use super::topology::ReplicaSet;
use crate::net::acceptor::Acceptor;

/// Serves MongoDB's protocol until `stop`, then waits up to `grace` for the commands that are running.
pub async fn serve(server: Arc<Server>, acceptor: Acceptor, stop: CancellationToken, grace: Duration) {
    server.service.session_owner.get_or_init(|| Arc::<Server>::downgrade(&server));
    let mut connections = JoinSet::new();
    let accept = async {
        for id in 1..i64::MAX {
            let accepted = acceptor.next().await;
            while connections.try_join_next().is_some() {}
            connections.spawn(connection::serve(server.clone(), accepted, id, stop.child_token()));
        }
    };
    let discover = OptionFuture::from(server.replica_set.as_ref().map(ReplicaSet::discover));
    let run = async { tokio::join!(accept, discover, server.maintain(), server.service.auth.enable_verifiers()) };
    stop.run_until_cancelled(run).await;
    drop(acceptor);
    if tokio::time::timeout(grace, async { while connections.join_next().await.is_some() {} }).await.is_err() {
        tracing::warn!(?grace, "some MongoDB commands did not finish before shutdown");
    }
}
