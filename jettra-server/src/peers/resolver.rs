//! Resolves a peer's host name. While the resolver is slow, connections use the previous addresses.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::sys::environment::Network;
use crate::sys::task;

/// How long a lookup may delay a connection for which earlier addresses are known. An outdated address is harmless,
/// because the handshake authenticates the peer.
const MAX_DELAY: Duration = Duration::from_millis(100);
const MAX_ADDRESSES: usize = 16;

/// The lookups of one name, one at a time: each occupies a thread and cannot be canceled.
pub(super) struct Resolver {
    host: String,
    network: Arc<dyn Network>,
    lookups: watch::Sender<Lookups>,
}

#[derive(Default)]
struct Lookups {
    running_since: Option<Instant>,
    /// The result of the last successful lookup, loopback addresses first.
    addresses: Vec<IpAddr>,
    /// The error of the last lookup.
    error: Option<String>,
    /// The duration of the last lookup.
    took: Duration,
}

impl Resolver {
    pub fn new(host: &str, network: Arc<dyn Network>) -> Resolver {
        Resolver { host: host.trim_matches(['[', ']']).to_owned(), network, lookups: watch::Sender::default() }
    }

    pub fn host(&self) -> &str {
        &self.host
    }

    /// The duration of the last lookup, or of the running one if that is longer.
    pub fn delay(&self) -> Duration {
        let lookups = self.lookups.borrow();
        lookups.took.max(lookups.running_since.map(|since| since.elapsed()).unwrap_or_default())
    }

    /// Whether connections are waiting for the first addresses.
    pub fn is_blocking(&self) -> bool {
        let lookups = self.lookups.borrow();
        lookups.running_since.is_some() && lookups.addresses.is_empty()
    }

    /// The host's addresses. The caller sets the timeout, and the lookup continues after it.
    pub async fn addresses(&self) -> Result<Vec<IpAddr>, String> {
        if let Ok(address) = self.host.parse() {
            return Ok(vec![address]);
        }
        // Another user's process may listen at ::1.
        if self.host == "localhost" {
            return Ok(vec![Ipv4Addr::LOCALHOST.into()]);
        }

        self.start_lookup();
        let previous = self.lookups.borrow().addresses.clone();
        if previous.is_empty() {
            return self.result().await;
        }
        if self.delay() >= MAX_DELAY {
            return Ok(previous);
        }
        tokio::time::timeout(MAX_DELAY, self.result()).await.unwrap_or(Ok(previous))
    }

    async fn result(&self) -> Result<Vec<IpAddr>, String> {
        let mut lookups = self.lookups.subscribe();
        let done = lookups.wait_for(|lookups| lookups.running_since.is_none()).await.map_err(|e| e.to_string())?;
        done.error.clone().map_or_else(|| Ok(done.addresses.clone()), Err)
    }

    fn start_lookup(&self) {
        let started = Instant::now();
        let is_first = self.lookups.send_if_modified(|lookups| {
            let is_idle = lookups.running_since.is_none();
            lookups.running_since.get_or_insert(started);
            is_idle
        });
        if !is_first {
            return;
        }

        let host = self.host.clone();
        let network = self.network.clone();
        let lookups = self.lookups.clone();
        task::spawn(async move {
            let found = network.resolve(&host).await;
            lookups.send_modify(|lookups| {
                lookups.running_since = None;
                lookups.took = started.elapsed();
                lookups.error = found.as_ref().err().map(ToString::to_string);
                if let Ok(found) = found {
                    lookups.addresses = found.into_iter().take(MAX_ADDRESSES).collect();
                    lookups.addresses.sort_by_key(|address| !address.to_canonical().is_loopback());
                }
            });
        });
    }
}
