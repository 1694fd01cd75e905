//! The local node: its configuration, identity and lifecycle, and access to its Raft instance and state.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::ErrorCode;

use super::addresses::AddressFile;
use super::copies::Sightings;
use super::data_dir::DataDir;
use super::founding::PromiseStore;
use super::identity_store::IdentityStore;
use super::lifecycle::{Lifecycle, Repair};
use super::moves::{Moves, WaitingMove};
use super::node_url::normalize_url;
use super::options::Options;
use super::split_brain::SplitBrainGuard;
use super::task_failures::TaskFailures;
use super::upgrade_stage::Upgrade;
use crate::cluster::health::Health;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::peers::{NodeInfo, Peers, RPC_VERSION};
use crate::raft::{Consensus, Member};
use crate::state::{MemberDoc, State};
use crate::sys::environment::Environment;
use crate::sys::fatal::Kind;
use crate::sys::memory::Memory;
use crate::sys::opaque::Opaque;
use crate::sys::scheduler::Scheduler;
use crate::sys::supervise;
use crate::tls::Tls;

/// The base of every other cluster component.
pub struct LocalNode {
    options: Options,
    /// Identifies this process: see [`NodeInfo::instance`].
    instance: String,
    pub environment: Environment,
    pub memory: Arc<Memory>,
    pub data_dir: DataDir,
    pub addresses: AddressFile,
    pub identity: IdentityStore,
    pub promise: PromiseStore,
    pub split_brain: SplitBrainGuard,
    pub copies: Sightings,
    pub moves: Moves,
    pub upgrade: Upgrade,
    pub lifecycle: Opaque<Lifecycle>,
    pub health: Health,
    pub failures: TaskFailures,
    pub scheduler: Arc<Scheduler>,
    pub peers: Opaque<Arc<Peers>>,
    pub tls: Opaque<Arc<Tls>>,
}

impl LocalNode {
    /// Reads the promise and the fence from the data directory. Blocks.
    pub fn new(
        options: Options,
        identity: IdentityStore,
        peers: Arc<Peers>,
        tls: Arc<Tls>,
    ) -> std::result::Result<Arc<Self>, String> {
        let environment = options.environment.clone();
        let data_dir = options.directory();

        Ok(Arc::new(LocalNode {
            instance: environment.random.hex::<8>(),
            promise: PromiseStore::load(&data_dir, &identity.get())?,
            split_brain: SplitBrainGuard::load(&data_dir, &identity.get())?,
            addresses: AddressFile::default(),
            copies: Sightings::default(),
            moves: Moves::default(),
            upgrade: Upgrade::default(),
            lifecycle: Opaque::new(Lifecycle::new(data_dir.path.clone())),
            health: Health::default(),
            failures: TaskFailures::default(),
            scheduler: Scheduler::new(&environment),
            memory: Memory::new(options.memory, Some(environment.host.clone())),
            options,
            environment,
            data_dir,
            identity,
            peers: Opaque::new(peers),
            tls: Opaque::new(tls),
        }))
    }

    /// The node's configuration.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// This node's URL.
    pub fn url(&self) -> &str {
        &self.options.url
    }

    /// This node's `NodeID`.
    pub fn name(&self) -> String {
        self.identity.name()
    }

    /// The absolute path of the data directory, for use in suggested commands.
    pub fn full_data_dir(&self) -> String {
        let dir = &self.options.data_dir;
        std::path::absolute(dir).unwrap_or_else(|_| dir.clone()).display().to_string()
    }

    /// This node's record in the Raft membership.
    pub fn member(&self) -> Member {
        let identity = self.identity.get();
        Member { name: identity.name, url: self.options.url.clone(), incarnation: identity.incarnation }
    }

    /// The description that this node sends to a peer in a handshake.
    pub fn info(&self) -> NodeInfo {
        let identity = self.identity.get();
        NodeInfo {
            rpc_version: RPC_VERSION,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            name: identity.name.clone(),
            incarnation: identity.incarnation.clone(),
            instance: self.instance.clone(),
            url: self.options.url.clone(),
            cluster_id: identity.membership.as_ref().map(|m| m.cluster_id.clone()),
            raft_id: identity.membership.as_ref().map(|m| m.raft_id),
            distributed: self.options.distributed,
            feature_level: self.environment.feature_level,
            has_old_state: self.upgrade.is_old(),
            clock_ms: self.environment.clock.now_ms(),
        }
    }

    /// Fails with `unavailable` on a fenced node. Probes and `hello` show the message to unauthenticated clients.
    pub fn check_not_fenced(&self) -> Result<()> {
        if self.split_brain.copy_fence().is_some() {
            return Err(Error::unavailable(
                "this node is fenced, because its data directory is a copy or has diverged from the cluster: use \
                 another node; to continue with this one, stop it and either empty the directory or run \
                 jettra-server clone on it; see GET /api/cluster/doctor",
            ));
        }

        let Some(claim) = self.split_brain.fence() else { return Ok(()) };
        let message = "this node is in a second cluster, created at an address of another cluster, so it rejects writes \
                       and reads: use another node, and see GET /api/cluster/doctor on this one";
        Err(Error::unavailable(message).with("otherCluster", claim.cluster.as_str()))
    }

    /// The running Raft.
    ///
    /// # Errors
    /// `unavailable` while the node waits to be registered, starts or is fenced: the message says what to do.
    pub fn consensus(&self) -> Result<Arc<Consensus>> {
        if self.lifecycle.is_stopping() {
            return Err(Error::unavailable("this node is stopping: use another node"));
        }
        self.check_not_fenced()?;
        if let Some(index) = self.peers.removed_at() {
            return Err(Error::unavailable(format!(
                "this node was removed from the cluster at or before index {index}: stop it; to reuse it, remove \
                 its data directory, start it with \"Bootstrap\": false and register it"
            ))
            .with("removed", index));
        }
        let running = self.lifecycle.running();
        if running.as_ref().is_some_and(|consensus| is_corrupt(consensus)) {
            return Err(corrupt());
        }
        running.ok_or_else(|| {
            if self.identity.is_member() {
                return Error::unavailable(match self.lifecycle.repair() {
                    Some(Repair::Corruption) => {
                        "this node is replacing its corrupt or lost state: use another node; its log shows the progress"
                    }
                    Some(Repair::OversizedEntry) => {
                        "this node lacks the memory for a log entry, and is fetching a state that includes it: use another node"
                    }
                    Some(Repair::LibraryChange) => {
                        "this node is fetching the result of a log entry from a member of the previous release: use another node"
                    }
                    Some(Repair::Difference) => {
                        "this node's data differs from that of the other members, and it is fetching their state: use another node"
                    }
                    Some(Repair::FatalEntry { index }) => return dies_on(index),
                    None => "this node is starting: try again in a moment",
                });
            }
            if self.identity.retired_membership().is_some() {
                return Error::unavailable(
                    "this node's Raft log is corrupt, and it is waiting to rejoin: use another node",
                );
            }
            if self.lifecycle.founding_status().is_some() {
                return Error::unavailable(
                    "this node is empty, and creates no cluster until its Peers confirm that they have none: start \
                     them, and see GET /api/cluster/doctor",
                );
            }
            Error::unavailable(format!(
                "this node is waiting to be registered: curl -X POST http://<a member>/api/cluster/register -d \
                 '{{\"url\":\"{}\"}}'",
                self.options.url
            ))
        })
    }

    /// Turns an `internal` error into a retryable one if this node's store has found corruption, and starts the repair.
    pub fn retryable_if_corrupt(&self, error: Error) -> Error {
        if error.code() == ErrorCode::Internal
            && let Some(consensus) = self.lifecycle.running()
        {
            consensus.store().check_storage();
            if is_corrupt(&consensus) {
                return error.recast(&corrupt());
            }
        }
        error
    }

    /// Gives the cause of a `no_leader` error if this node waits at its URL. Unauthenticated clients see the message too.
    pub fn explain_own_wait(&self, error: Error) -> Error {
        if error.code() != ErrorCode::NoLeader || self.own_waiting_move().is_none() {
            return error;
        }
        error.recast(&Error::no_leader(
            "this node knows no leader while it waits to be accepted at a new URL: use another node, and see GET \
             /api/cluster/doctor",
        ))
    }

    /// The state in use.
    pub fn state(&self) -> Result<State> {
        Ok(self.consensus()?.state())
    }

    /// The member documents in `_clusternodes`, sorted by id.
    ///
    /// # Errors
    /// `unavailable` while the node is not a member.
    pub fn members(&self) -> Result<Vec<MemberDoc>> {
        Ok(self.state()?.members())
    }

    /// Looks up a member by id, URL or `host:port`.
    pub fn find_member(&self, node: &str) -> Result<Option<MemberDoc>> {
        let urls = urls_meant_by(node);
        let members = self.state()?.members();
        // This node's current URL matches too, because a node that restarted on another port is registered there only later.
        let own = urls.iter().any(|url| url == self.url()).then(|| self.name());
        let named = members.iter().position(|m| m.id == node || own.as_ref() == Some(&m.id));
        let found = named.or_else(|| members.iter().position(|m| urls.contains(&m.url)));
        Ok(found.and_then(|at| members.into_iter().nth(at)))
    }

    /// Like [`Self::find_member`], but also accepts a URL to which a member is moving, and the alias under which it was
    /// registered. A URL that a member has left does not identify it.
    pub fn resolve_member(&self, node: &str) -> Result<Option<MemberDoc>> {
        if let Some(member) = self.find_member(node)? {
            return Ok(Some(member));
        }

        let urls = urls_meant_by(node);
        let is_at = |member: &MemberDoc, url: &String| {
            self.moves.urls_of(member.raft_id).contains(url)
                || self.peers.moved_to(member.raft_id).as_ref() == Some(url)
                || member.alias.as_ref() == Some(url)
        };
        Ok(self.members()?.into_iter().find(|member| urls.iter().any(|url| is_at(member, url))))
    }

    /// Like [`Self::resolve_member`], but fails with `not_found` if there is no such member.
    pub fn known_member(&self, node: &str) -> Result<MemberDoc> {
        self.resolve_member(node)?.ok_or_else(|| {
            Error::not_found(format!("no member has the id or URL {}: see GET /api/cluster", quote_truncated(node)))
        })
    }

    /// This node's own wait. One member's objection does not matter to a node that has a leader.
    pub fn own_waiting_move(&self) -> Option<WaitingMove> {
        let (wait, waited) = self.moves.own_wait()?;
        let has_leader = self.lifecycle.running()?.raft_status().live_leader.is_some();
        (!has_leader).then(|| WaitingMove { name: self.name(), url: self.url().to_owned(), wait, waited })
    }

    /// The other node that an operator means by `node`, if it waits at a URL that is no member's.
    pub fn waiting_at(&self, node: &str) -> Result<Option<WaitingMove>> {
        if self.find_member(node)?.is_some() {
            return Ok(None);
        }
        let urls = urls_meant_by(node);
        Ok(self.moves.waiting().into_iter().find(|waiting| urls.contains(&waiting.url)))
    }

    /// The nodes that wait to be accepted at their URLs, beginning with this one.
    pub fn waiting_moves(&self) -> Vec<WaitingMove> {
        self.own_waiting_move().into_iter().chain(self.moves.waiting()).collect()
    }

    /// Waits up to `limit` for the node to know whether it belongs to a cluster.
    pub async fn wait_for_membership(&self, limit: Duration) {
        if !self.identity.is_member() {
            self.lifecycle.wait_started(limit).await;
        }
    }

    /// Records the cluster's feature level in the data directory, so that a version without support for it will not open it.
    pub async fn record_feature_level(&self, level: u64) {
        if let Err(e) = self.identity.record_feature_level(level).await {
            self.lifecycle.fail(e);
        }
    }

    /// Spawns an essential task. If the task panics, the node stops.
    pub fn supervise(self: &Arc<Self>, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let node = self.clone();
        supervise::spawn(name, work, move |why| node.lifecycle.fail(why));
    }
}

/// The URLs for which an operator may have written `node`, which is a URL or `host:port`.
pub fn urls_meant_by(node: &str) -> Vec<String> {
    let urls = match node.contains("://") {
        true => vec![node.to_owned()],
        false => vec![format!("http://{node}"), format!("https://{node}")],
    };
    urls.iter().filter_map(|url| normalize_url(url).ok()).collect()
}

fn is_corrupt(consensus: &Consensus) -> bool {
    consensus.store().fault().is_some_and(|fault| fault.kind() == Kind::Damage)
}

fn corrupt() -> Error {
    Error::unavailable("this node has found corruption in its copy of the data: use another node, or try again")
}

fn dies_on(index: u64) -> Error {
    Error::unavailable(format!(
        "this node keeps dying on log entry {index}, and is looking for a state that includes it: use another node; \
         its log has the remedy"
    ))
}
