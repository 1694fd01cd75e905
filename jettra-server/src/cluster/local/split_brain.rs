//! Detects that this node is in a second cluster, and fences it: a fenced node serves no data.
//!
//! A node with `Bootstrap` that has lost its disk creates a second cluster if its `Peers` name no member with data. Those
//! members keep calling its URL, and authenticate with the cluster secret or, if none is configured, as processes of the same
//! user on this machine. Such a call is a *claim*, provided that this node is configured with that URL.
//!
//! - An empty node listens for [`CLAIM_WAIT`] before it creates a cluster, and creates none if it is claimed.
//! - A cluster is fenced if an older one claims its first node or at least half of its members. Other claims concern nodes that
//!   were moved without being deregistered. A younger cluster fences nothing, so the original keeps running.
//! - If the ids do not show which cluster is older, only a cluster of one node is fenced. A recovered cluster never is.
//!
//! The fence is stored, so it holds after a restart even if the original is down. A copied or diverged node stores its fence in the same
//! file: see `membership::incumbents`.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::cluster_id::creation_order;
use super::data_dir::DataDir;
use super::identity::Identity;
use super::json_file;
use crate::raft::Consensus;
use crate::sys::environment::Disk;
use crate::sys::task;

/// The Raft id of the node that creates a cluster, or of the first founder.
pub const FIRST_RAFT_ID: u64 = 1;
/// How long a node waits for a claim before it creates a cluster. A leader dials an unreachable member every 500 ms.
const CLAIM_WAIT: Duration = Duration::from_secs(1);
/// How long a claim on a member counts unless it is repeated.
const CLAIM_LIFETIME: Duration = Duration::from_secs(10);
/// The revisions of a recovered cluster start at or above this. Members of its former cluster may still be running.
const MIN_RECOVERED_REVISION: u64 = 1 << 40;
const FENCE_FILE: &str = "fenced.json";

/// Another cluster's claim that this node is one of its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Claim {
    /// The other cluster's id.
    pub cluster: String,
    /// The Raft id that the other cluster expects this node to have.
    pub raft_id: u64,
    /// The URL at which the other cluster called this node.
    pub url: String,
}

impl Claim {
    /// Instructions for rejoining the other cluster. `is_begun` means that `data_dir` holds a second cluster, which must be
    /// moved aside first.
    pub fn rejoin_instructions(&self, data_dir: &str, is_begun: bool) -> String {
        let empty = if is_begun {
            let dir = crate::sys::fatal::shell_word(data_dir);
            let aside = crate::sys::fatal::shell_word(&format!("{data_dir}.second"));
            format!("stop it, set \"Bootstrap\": false, mv {dir} {aside}, start it, and ")
        } else {
            String::new()
        };
        format!("{empty}run {}", reregister_commands("http://<a member of that cluster>", &self.url))
    }

    /// Instructions for the operator of a node that has created a second cluster.
    pub fn ways_out(&self, data_dir: &str) -> String {
        format!(
            "if the node at {} has lost its data, {}; empty the other nodes of its cluster too. If the other cluster \
             is no longer needed, stop both clusters, delete {FENCE_FILE} from each data directory and start this one",
            self.url,
            self.rejoin_instructions(data_dir, true)
        )
    }
}

/// How to continue with a node in `data_dir` that is fenced as a copy or as diverged.
pub fn copy_remedies(data_dir: &str) -> String {
    let dir = crate::sys::fatal::shell_word(data_dir);
    format!(
        "stop this node. To keep its data as an independent cluster, run jettra-server clone {dir}. To rejoin, move \
         the directory aside and start with \"Bootstrap\": false and the members as Peers; at a new URL, also \
         choose a new NodeID. If the other voters are no majority without this node, as in a cluster of two, first stop \
         one of them and run jettra-server recover on its directory. If you meant to move the member, stop the original, \
         remove {dir} and copy the original's directory again"
    )
}

/// The two commands, sent to `member`, that deregister the emptied node at `url` and register it again.
pub fn reregister_commands(member: &str, url: &str) -> String {
    let post = |call: &str| format!("curl -X POST {member}/api/cluster/{call} -d '{{\"url\":\"{url}\"}}'");
    format!("{} and then {}", post("deregister"), post("register"))
}

/// `claimed`: another cluster claims the calling member.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClaimNotice {
    pub claim: Claim,
    /// Whether the caller has concluded that the cluster is a second one.
    pub is_fenced: bool,
}

/// The content of [`FENCE_FILE`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredFence {
    /// The fenced cluster. A recovery gives the directory another id, which ends the fence.
    cluster_id: String,
    /// Present in a second cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    claim: Option<Claim>,
    /// Why this node is a copy or has diverged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    copy: Option<String>,
}

impl StoredFence {
    /// Stores the fence, which applies even if that fails. Blocks.
    fn record(&self, data_dir: &Path, disk: &dyn Disk) {
        if let Err(error) = json_file::write(&data_dir.join(FENCE_FILE), self, disk) {
            tracing::error!(%error, "failed to write {FENCE_FILE}; the fence will not survive a restart");
        }
    }
}

/// Records the claims of other clusters, and owns the fence.
pub struct SplitBrainGuard {
    data_dir: DataDir,
    /// The latest claim from before this node became a member.
    on_empty_node: watch::Sender<Option<Claim>>,
    /// The latest claim on each member, by its Raft id in this cluster.
    on_members: Mutex<BTreeMap<u64, (Claim, Instant)>>,
    fence: Arc<OnceLock<Claim>>,
    copy_fence: OnceLock<String>,
    /// Canceled by either fence.
    fenced: CancellationToken,
}

impl SplitBrainGuard {
    /// Reads the stored fence. Blocks.
    ///
    /// # Errors
    /// The file is unreadable.
    pub fn load(data_dir: &DataDir, identity: &Identity) -> Result<Self, String> {
        let path = data_dir.path.join(FENCE_FILE);
        let stored = json_file::read::<StoredFence>(&path, &*data_dir.environment.disk).map_err(|e| {
            format!("cannot read {}, which marks a fenced node: {e}: move the data directory aside", path.display())
        })?;

        let (claim, copy) = match (stored, &identity.membership) {
            (Some(stored), Some(own)) if stored.cluster_id == own.cluster_id => (stored.claim, stored.copy),
            _ => (None, None),
        };
        if let Some(reason) = &copy {
            log_copy_fence(reason, &data_dir.path.display().to_string());
        }

        let fenced = CancellationToken::new();
        if claim.is_some() || copy.is_some() {
            fenced.cancel();
        }
        Ok(SplitBrainGuard {
            fenced,
            data_dir: data_dir.clone(),
            on_empty_node: watch::Sender::new(None),
            on_members: Mutex::default(),
            fence: Arc::new(claim.map_or_else(OnceLock::new, OnceLock::from)),
            copy_fence: copy.map_or_else(OnceLock::new, OnceLock::from),
        })
    }

    /// The claim that has fenced this node.
    pub fn fence(&self) -> Option<&Claim> {
        self.fence.get()
    }

    /// Why this node is fenced as a copy or as diverged.
    pub fn copy_fence(&self) -> Option<&str> {
        self.copy_fence.get().map(String::as_str)
    }

    /// Runs `work`, unless this node is fenced before it ends.
    pub async fn unless_fenced<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.fenced.cancelled() => None,
            output = work => Some(output),
        }
    }

    /// Fences this node immediately, and stores the fence in the background. The logged remedies name `full_data_dir`.
    pub fn fence_copy(&self, cluster: &str, reason: String, full_data_dir: &str) {
        if self.copy_fence.set(reason.clone()).is_err() {
            return;
        }
        self.fenced.cancel();
        log_copy_fence(&reason, full_data_dir);

        let stored = StoredFence { cluster_id: cluster.to_owned(), claim: self.fence().cloned(), copy: Some(reason) };
        let data_dir = self.data_dir.clone();
        task::spawn(async move {
            let storing = data_dir.write(move |dir, environment| {
                stored.record(dir, &*environment.disk);
                Ok(())
            });
            storing.await
        });
    }

    /// Records a claim on this node while it belongs to no cluster.
    ///
    /// It is not a warning: a registration is committed before the node hears of it, so a member can call first. A node that a
    /// claim keeps from creating a cluster says so itself.
    pub fn note_claim_on_empty_node(&self, claim: Claim) {
        if self.on_empty_node.send_replace(Some(claim.clone())).is_none() {
            let Claim { cluster, raft_id, url } = claim;
            tracing::info!(cluster, raft_id, url, "a cluster counts this empty node as its member");
        }
    }

    /// The latest claim from before this node became a member.
    pub fn claim_on_empty_node(&self) -> Option<Claim> {
        self.on_empty_node.borrow().clone()
    }

    /// Listens briefly for a new claim on this empty node.
    pub async fn wait_for_claim(&self) -> Option<Claim> {
        tokio::time::timeout(CLAIM_WAIT, self.on_empty_node.subscribe().changed()).await.ok()?.ok()?;
        self.claim_on_empty_node()
    }

    /// Records a claim on `member`, which may be this node, and fences this node if its cluster is a second one.
    pub async fn note_claim_on_member(&self, consensus: &Consensus, member: u64, notice: ClaimNotice) {
        if self.fence().is_some() || self.copy_fence().is_some() {
            return;
        }
        if !notice.is_fenced && !self.is_conclusive(consensus, member, &notice.claim) {
            return;
        }

        // Of several concurrent claims, only the one that initializes the fence writes the file.
        let fence = self.fence.clone();
        let fenced = self.fenced.clone();
        let claim = notice.claim;
        let stored = StoredFence { cluster_id: consensus.cluster().to_owned(), claim: Some(claim.clone()), copy: None };
        let fencing = self.data_dir.write(move |dir, environment| {
            fence.get_or_init(|| {
                stored.record(dir, &*environment.disk);
                tracing::error!(
                    original = claim.cluster,
                    url = claim.url,
                    "this node is in a second cluster and serves no data: run the doctor"
                );
                claim
            });
            fenced.cancel();
            Ok(())
        });
        if let Err(error) = fencing.await {
            tracing::error!(%error, "failed to fence this node; the next claim tries again");
        }
    }

    /// Counts a claim, and returns whether the claims so far show that this cluster is a second one.
    fn is_conclusive(&self, consensus: &Consensus, member: u64, claim: &Claim) -> bool {
        let raft_status = consensus.raft_status();
        // A node that is still replaying the log does not know the size of its cluster.
        if raft_status.member(consensus.id()).is_none()
            || raft_status.last.max(consensus.applied_index()) >= MIN_RECOVERED_REVISION
        {
            return false;
        }
        let size = raft_status.voters().len() + raft_status.learners().len();
        match creation_order(&claim.cluster, consensus.cluster()) {
            Some(Ordering::Less) => {}
            Some(_) => return false,
            None => return size == 1,
        }
        let mut claims = self.on_members.lock();
        claims.insert(member, (claim.clone(), Instant::now()));
        claims.retain(|id, (_, at)| raft_status.member(*id).is_some() && at.elapsed() < CLAIM_LIFETIME);
        member == FIRST_RAFT_ID
            || 2 * claims.values().filter(|(other, _)| other.cluster == claim.cluster).count() >= size
    }

    /// The notice that this node, which is `member`, owes the other members.
    pub fn notice(&self, member: u64) -> Option<ClaimNotice> {
        if let Some(claim) = self.fence() {
            return Some(ClaimNotice { claim: claim.clone(), is_fenced: true });
        }
        let (claim, at) = self.on_members.lock().get(&member).cloned()?;
        (at.elapsed() < CLAIM_LIFETIME).then_some(ClaimNotice { claim, is_fenced: false })
    }
}

fn log_copy_fence(reason: &str, data_dir: &str) {
    tracing::error!(reason, next = copy_remedies(data_dir), "this node is fenced and serves no data");
}
