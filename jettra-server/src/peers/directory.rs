//! The addresses of the other nodes, and a client for each.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use rustls::ClientConfig;

use super::clocks::Clocks;
use super::hearing::Hearing;
use super::round_trips::RoundTrips;
use super::secret::Secrets;
use super::slot::Slot;

/// The destination of a call.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Target {
    /// Scheme, host and port.
    pub url: String,
    /// Its Raft id; 0 when unknown.
    pub raft_id: u64,
}

/// The identity that this node presents.
#[derive(Debug, Clone, Default)]
pub(super) struct Caller {
    pub(super) secrets: Option<Secrets>,
    pub(super) cluster: String,
    pub(super) raft_id: u64,
}

/// Clients of the other nodes, created on first use.
pub struct Peers {
    http: RwLock<Http>,
    caller: RwLock<Caller>,
    /// The log index by which this node was removed, according to an authenticated member.
    removed: Mutex<Option<u64>>,
    table: Mutex<HashMap<Target, Arc<Peer>>>,
    /// Where members are, by Raft id.
    addresses: RwLock<HashMap<u64, Address>>,
    /// The last contact with each member.
    pub hearing: Hearing,
    /// Each member's wall clock.
    pub clocks: Clocks,
    /// The round-trip time to each.
    pub(crate) round_trips: RoundTrips,
}

/// The client of one other node.
#[derive(Clone)]
pub struct Peer {
    pub(super) peers: Arc<Peers>,
    pub(super) target: Target,
    pub(super) slot: Arc<Slot>,
}

impl Peer {
    fn new(peers: Arc<Peers>, target: Target) -> Self {
        Peer { peers, target, slot: Arc::default() }
    }

    /// The node that this client calls.
    pub fn target(&self) -> &Target {
        &self.target
    }
}

#[derive(Debug)]
struct Address {
    /// The URL in its member document.
    registered: String,
    /// Another URL at which it has authenticated since.
    proved: Option<String>,
}

/// The HTTP client and its TLS configuration.
#[derive(Clone)]
pub(super) struct Http {
    pub(super) client: reqwest::Client,
    pub(super) tls: Arc<ClientConfig>,
}

/// At this size the cache of clients is cleared.
const MAX_CLIENTS: usize = 256;

impl Peers {
    /// A set of clients without cluster or secret yet, which calls by `https` with `tls`.
    ///
    /// # Errors
    /// When the HTTP client cannot be set up.
    pub fn new(tls: Arc<ClientConfig>) -> std::result::Result<Self, reqwest::Error> {
        Ok(Peers {
            http: RwLock::new(Self::http_with(tls)?),
            caller: RwLock::default(),
            removed: Mutex::default(),
            table: Mutex::default(),
            addresses: RwLock::default(),
            hearing: Hearing::default(),
            clocks: Clocks::default(),
            round_trips: RoundTrips::default(),
        })
    }

    fn http_with(tls: Arc<ClientConfig>) -> std::result::Result<Http, reqwest::Error> {
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(ClientConfig::clone(&tls))
            .http1_only()
            .no_proxy()
            // Its other address, ::1, might be somebody else's.
            .resolve("localhost", SocketAddr::from(([127, 0, 0, 1], 0)))
            .tcp_nodelay(true)
            .redirect(reqwest::redirect::Policy::none())
            .pool_max_idle_per_host(128)
            .connect_timeout(Duration::from_secs(1))
            .build()?;
        Ok(Http { client, tls })
    }

    /// Uses `tls` for new connections. Open connections are not affected.
    pub fn set_tls(&self, tls: Arc<ClientConfig>) {
        match Self::http_with(tls) {
            Ok(http) => *self.http.write() = http,
            Err(e) => {
                tracing::warn!(
                    error = %e,
                    "failed to apply the new certificates; calls to other nodes still use the previous ones"
                )
            }
        }
    }

    pub(super) fn http(&self) -> Http {
        self.http.read().clone()
    }

    /// The TLS configuration for calls to other nodes.
    pub fn tls(&self) -> Arc<ClientConfig> {
        self.http.read().tls.clone()
    }

    /// Sets the identity that this node presents, and discards the cached clients with their sessions.
    pub fn set_caller(&self, secrets: Option<Secrets>, cluster: &str, raft_id: u64) {
        *self.caller.write() = Caller { secrets, cluster: cluster.to_owned(), raft_id };
        self.table.lock().clear();
    }

    pub(super) fn caller(&self) -> Caller {
        self.caller.read().clone()
    }

    /// The log index by which this node was removed from its cluster, if a member has said so.
    pub fn removed_at(&self) -> Option<u64> {
        *self.removed.lock()
    }

    /// Notes that a member said that this node was removed.
    pub fn note_removed(&self, index: u64) {
        *self.removed.lock() = Some(index);
    }

    /// The best known URL of member `raft_id`, if it differs from `url`.
    pub fn moved_from(&self, raft_id: u64, url: &str) -> Option<String> {
        let addresses = self.addresses.read();
        let address = addresses.get(&raft_id)?;
        let now = address.proved.as_ref().unwrap_or(&address.registered);
        (now != url).then(|| now.clone())
    }

    /// The URL at which member `raft_id` has authenticated, if it differs from the registered one.
    pub fn moved_to(&self, raft_id: u64) -> Option<String> {
        self.addresses.read().get(&raft_id)?.proved.clone()
    }

    /// Replaces the registered URLs. A new registration supersedes a noted move.
    pub fn note_registered(&self, members: impl Iterator<Item = (u64, String)>) {
        let mut addresses = self.addresses.write();
        let mut before = std::mem::take(&mut *addresses);
        *addresses = members
            .map(|(raft_id, registered)| {
                let known = before.remove(&raft_id).filter(|known| known.registered == registered);
                let proved = known.and_then(|known| known.proved).filter(|proved| *proved != registered);
                (raft_id, Address { registered, proved })
            })
            .collect();
    }

    /// Notes that member `raft_id` is reachable at `url`. Unknown ids are ignored.
    pub fn note_moved(&self, raft_id: u64, url: &str) {
        if let Some(address) = self.addresses.write().get_mut(&raft_id) {
            address.proved = Some(url.to_owned()).filter(|url| *url != address.registered);
        }
    }

    /// Forgets a move to `url`, where the member no longer responds. A later move to another URL is kept.
    pub fn forget_move(&self, raft_id: u64, url: &str) {
        if let Some(address) = self.addresses.write().get_mut(&raft_id) {
            address.proved.take_if(|proved| proved == url);
        }
    }

    /// The client of member `raft_id`, which is registered at `url`. A noted move takes precedence, because the new
    /// registration reaches this node only through the log.
    pub fn member(self: &Arc<Self>, raft_id: u64, url: &str) -> Arc<Peer> {
        self.get(&Target { url: self.moved_to(raft_id).unwrap_or_else(|| url.to_owned()), raft_id })
    }

    /// The client of `target`, at exactly that URL.
    pub fn get(self: &Arc<Self>, target: &Target) -> Arc<Peer> {
        let mut table = self.table.lock();
        if let Some(peer) = table.get(target) {
            return peer.clone();
        }
        if table.len() >= MAX_CLIENTS {
            table.clear();
        }
        let peer = Arc::new(Peer::new(self.clone(), target.clone()));
        table.insert(target.clone(), peer.clone());
        peer
    }
}
