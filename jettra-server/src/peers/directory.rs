//! The addresses of the other nodes, and a client for each.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use rustls::ClientConfig;

use super::clocks::Clocks;
use super::hearing::ContactTracker;
use super::introduction::{Gatekeeper, Lineage};
use super::pool::{Pool, SharedTls, Wait};
use super::round_trips::RoundTrips;
use super::secret::Secrets;
use super::slot::Slot;
use super::{NodeInfo, PeerError};
use crate::error::{Cause, Error, Refusal};
use crate::feature;
use crate::sys::environment::{BoxSocket, Environment};
use crate::sys::opaque::Opaque;

/// The destination of a call.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Target {
    /// Scheme, host and port.
    pub url: String,
    /// The expected Raft id of the node; 0 if unknown.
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
    environment: Environment,
    tls: SharedTls,
    /// The connections by URL. They outlast sessions.
    pools: Opaque<Mutex<BTreeMap<String, Arc<Pool>>>>,
    caller: RwLock<Caller>,
    /// Weak, because the gatekeeper holds this node's clients.
    gatekeeper: OnceLock<Weak<dyn Gatekeeper>>,
    /// Sessions from an earlier epoch are not used.
    session_epoch: AtomicU64,
    is_cut_off: AtomicBool,
    /// The feature level that a node must support to be called.
    min_level: AtomicU64,
    /// The log index by which this node was removed, according to an authenticated member.
    removed: Mutex<Option<u64>>,
    table: Opaque<Mutex<BTreeMap<Target, Arc<Peer>>>>,
    /// The members' URLs, by Raft id.
    addresses: RwLock<BTreeMap<u64, Address>>,
    /// The last contact with each member.
    pub hearing: ContactTracker,
    /// Each member's wall clock.
    pub clocks: Clocks,
    /// The round-trip time to each.
    pub(crate) round_trips: RoundTrips,
}

/// A client for calls to one other node.
#[derive(Clone)]
pub struct Peer {
    pub(super) peers: Arc<Peers>,
    pub(super) target: Target,
    pub(super) slot: Arc<Slot>,
    pub(super) pool: Arc<Pool>,
}

impl Peer {
    fn new(peers: Arc<Peers>, target: Target) -> Self {
        Peer { pool: peers.pool(&target.url), peers, target, slot: Arc::default() }
    }

    /// Waits for a connection even if its setup is slow. Use it before a call whose failure is not simply retried.
    pub(crate) async fn make_contact(&self) -> Result<(), PeerError> {
        self.pool.give_back(self.pool.take(Wait::FirstContact).await?);
        Ok(())
    }

    /// The time that the latest lookup of the peer's name has taken.
    pub(crate) fn lookup_time(&self) -> Duration {
        self.pool.endpoint.resolver.delay()
    }

    /// The time that new connections take, if they are repeatedly slow.
    pub(crate) fn slow_setup(&self) -> Option<Duration> {
        self.pool.slow_setup()
    }

    /// Fails if this node is [cut off](Peers::cut_off).
    pub(crate) fn check_not_cut_off(&self) -> Result<(), PeerError> {
        if self.peers.is_cut_off.load(Ordering::Acquire) {
            return Err(PeerError::NotLetIn(Error::unavailable("this node is fenced and calls no member")));
        }
        Ok(())
    }

    /// Fails if the version of `node` is too old to be called.
    pub(super) fn check_version(&self, node: &NodeInfo) -> Result<(), PeerError> {
        if node.feature_level >= self.peers.min_level.load(Ordering::Acquire) {
            return Ok(());
        }
        let error = Error::conflict(format!(
            "{} runs version {}, which cannot work with this node at its feature level: see /readyz on this node",
            self.target.url, node.version
        ));
        Err(PeerError::NotLetIn(error.because(Cause::PeerRefused, Refusal::OtherRpcVersion.as_str())))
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

/// At this size the cache of clients is cleared.
const MAX_CLIENTS: usize = 256;

impl Peers {
    /// Creates an empty set of clients that uses `tls` for `https` URLs. It has no cluster id or secret yet.
    ///
    /// # Errors
    /// None at present.
    pub fn new(tls: Arc<ClientConfig>) -> std::result::Result<Self, reqwest::Error> {
        Ok(Peers::new_in(tls, &Environment::system()))
    }

    /// Like [`Peers::new`], on the network of `environment`.
    pub(crate) fn new_in(tls: Arc<ClientConfig>, environment: &Environment) -> Self {
        Peers {
            environment: environment.clone(),
            tls: Arc::new(RwLock::new(tls)),
            pools: Opaque::new(Mutex::default()),
            caller: RwLock::default(),
            gatekeeper: OnceLock::new(),
            session_epoch: AtomicU64::new(0),
            is_cut_off: AtomicBool::new(false),
            min_level: AtomicU64::new(feature::OLDEST_SERVED),
            removed: Mutex::default(),
            table: Opaque::new(Mutex::default()),
            addresses: RwLock::default(),
            hearing: ContactTracker::default(),
            clocks: Clocks::default(),
            round_trips: RoundTrips::default(),
        }
    }

    /// From now on, calls no node that does not support the feature `level`.
    pub fn set_min_level(&self, level: u64) {
        if self.min_level.swap(level, Ordering::AcqRel) < level {
            self.session_epoch.fetch_add(1, Ordering::AcqRel);
        }
    }

    pub(crate) fn environment(&self) -> &Environment {
        &self.environment
    }

    /// Discards the cached clients and their sessions. They refer to `self`, which is not freed while it holds any.
    pub(crate) fn discard_clients(&self) {
        self.table.lock().clear();
    }

    /// Uses `tls` for further calls. Calls in flight and replication streams are not affected.
    pub fn set_tls(&self, tls: Arc<ClientConfig>) {
        *self.tls.write() = tls;
    }

    /// The TLS configuration for calls to other nodes.
    pub fn tls(&self) -> Arc<ClientConfig> {
        self.tls.read().clone()
    }

    fn pool(&self, url: &str) -> Arc<Pool> {
        let mut pools = self.pools.lock();
        if pools.len() >= MAX_CLIENTS {
            pools.retain(|_, pool| Arc::strong_count(pool) > 1);
        }
        pools.entry(url.to_owned()).or_insert_with(|| Pool::new(url, self.tls.clone(), &self.environment)).clone()
    }

    /// The addresses of the host of `url`. The lookup outlasts the caller's timeout, and serves the next call.
    pub(crate) async fn resolve(&self, url: &str) -> Result<Vec<IpAddr>, String> {
        self.pool(url).endpoint.resolver.addresses().await
    }

    /// Opens a bare TCP connection to `url`, without waiting for a slow resolver if its addresses are known.
    pub(crate) async fn connect_tcp(&self, url: &str) -> std::io::Result<BoxSocket> {
        self.pool(url).endpoint.connect().await
    }

    /// Sets the identity that this node presents, and discards the cached clients with their sessions.
    pub fn set_caller(&self, secrets: Option<Secrets>, cluster: &str, raft_id: u64) {
        *self.caller.write() = Caller { secrets, cluster: cluster.to_owned(), raft_id };
        self.discard_clients();
    }

    pub(super) fn caller(&self) -> Caller {
        self.caller.read().clone()
    }

    /// Makes `gatekeeper` check all further handshakes.
    pub(crate) fn set_gatekeeper(&self, gatekeeper: Arc<dyn Gatekeeper>) {
        self.gatekeeper.get_or_init(|| Arc::downgrade(&gatekeeper));
    }

    pub(crate) fn gatekeeper(&self) -> Option<Arc<dyn Gatekeeper>> {
        self.gatekeeper.get()?.upgrade()
    }

    /// Makes every client repeat its handshake, including the clients that are no longer cached.
    pub(crate) fn expire_sessions(&self) {
        self.session_epoch.fetch_add(1, Ordering::AcqRel);
    }

    pub(super) fn session_epoch(&self) -> u64 {
        self.session_epoch.load(Ordering::Acquire)
    }

    /// Makes all further calls in a session fail, because this node is fenced.
    pub(crate) fn cut_off(&self) {
        self.is_cut_off.store(true, Ordering::Release);
    }

    /// Records that member `from` considers this node removed, unless that member's view is outdated.
    pub(super) fn weigh_removal(&self, from: u64, index: u64, lineage: Option<&Lineage>) {
        if self.gatekeeper().is_none_or(|gatekeeper| gatekeeper.trusts_removal(from, index, lineage)) {
            self.note_removed(index);
        }
    }

    /// A log index that covers this node's removal from its cluster, if a member has reported the removal.
    pub fn removed_at(&self) -> Option<u64> {
        *self.removed.lock()
    }

    /// Records a member's report that this node was removed at or before log index `index`.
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

    /// The client for exactly the URL of `target`. Unlike [`Peers::member`], this ignores a noted move.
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
