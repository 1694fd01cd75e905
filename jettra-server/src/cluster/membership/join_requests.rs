//! Registers nodes that ask to join, in the background.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

use super::calls::Dispatcher;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::cluster_call::{ClusterCall, ClusterRequest};
use crate::error::{Error, Result};
use crate::limits;
use crate::sys::log_limiter::LogLimiter;
use crate::sys::supervise::DropGuard;
use crate::sys::task;

/// The maximum number of concurrent self-registrations.
const MAX_REGISTRATIONS: usize = 64;

/// The self-registrations in progress.
pub struct JoinRequests {
    dispatcher: Arc<Dispatcher>,
    /// The URLs being registered.
    asking: Mutex<BTreeSet<String>>,
    /// Limits the log lines about failures.
    unregistered: LogLimiter,
}

impl JoinRequests {
    pub fn new(dispatcher: &Arc<Dispatcher>) -> Arc<Self> {
        Arc::new(JoinRequests {
            dispatcher: dispatcher.clone(),
            asking: Mutex::default(),
            unregistered: LogLimiter::default(),
        })
    }

    /// Registers the node at `url` in the background, at its own request. Repeated requests are ignored while one is in
    /// progress. `voter` is the role in the node's configuration.
    ///
    /// # Errors
    /// `busy` if too many registrations are in progress.
    pub fn submit(self: &Arc<Self>, url: String, voter: bool) -> Result<()> {
        {
            let mut asking = self.asking.lock();
            if asking.len() >= MAX_REGISTRATIONS {
                return Err(Error::busy("too many registrations are in progress: try again in a moment"));
            }
            if !asking.insert(url.clone()) {
                return Ok(());
            }
        }
        let node = self.clone();
        task::spawn(async move {
            // `None` makes a new node a voter, but leaves the role of an existing member unchanged.
            let voter = if voter { None } else { Some(false) };
            let call = ClusterCall::Register { url: url.clone(), description: None, asked: None, voter };
            let request = ClusterRequest { call, dry_run: false };
            let asked = DropGuard::new(|| {
                node.asking.lock().remove(&url);
            });
            let registered = node.dispatcher.call(&Call::internal(limits::JOIN), request).await;
            drop(asked);
            if let Err(e) = registered {
                // The node retries every second, so the warning is rate-limited.
                node.unregistered.log(move |times| {
                    tracing::warn!(url, times, error = %e, "failed to register a node that asked to join");
                });
            }
        });
        Ok(())
    }
}
