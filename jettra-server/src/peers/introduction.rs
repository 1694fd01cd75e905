//! The part of a handshake that distinguishes a member from a copy of its data directory.
//!
//! A copy knows the secret, the cluster id and the Raft id, so both sides also describe their process and their history. The
//! [`Gatekeeper`] decides. Versions before 0.5 ignore the additional fields and send none.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::{Handshake, NodeInfo, ProveRequest, Secret, Secrets};
use crate::error::Result;

/// The caller's introduction is encrypted like a call to this path.
const PATH: &str = "introduction";
/// Calls begin at 1, so the session's key is used only once with this number.
const SEQUENCE: u64 = 0;

/// A process that runs on a member's data directory.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Introduction {
    pub cluster: String,
    pub raft_id: u64,
    pub name: String,
    /// See [`NodeInfo::instance`].
    pub instance: String,
    /// Its `AdvertiseUrl`.
    pub url: String,
    pub uptime_ms: u64,
    /// Whether it has found that it is a copy or has diverged.
    pub is_fenced: bool,
    /// Absent until its Raft has started.
    pub lineage: Option<Lineage>,
    /// The URLs at which the cluster can have registered the member, as far as its data directory knows: the one in its state,
    /// and those at which it has run since it last found itself registered. Versions before 0.7 do not send this, nor does a
    /// joiner that does not know its registration yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_urls: Option<Vec<String>>,
}

/// A summary of a node's history, and of the cluster as that node knows it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Lineage {
    /// The last applied entry.
    pub applied: EntryId,
    /// The id of that entry's leadership, from feature level 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leadership: Option<u64>,
    /// The index of the last log entry.
    pub last_index: u64,
    /// The last log entry, by which Raft compares logs. Versions before 0.8 do not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_entry: Option<EntryId>,
    /// The index of the last committed membership.
    pub membership: u64,
    /// The index of the last membership, which may be uncommitted.
    pub latest_membership: u64,
    /// The voters of the committed membership, and the URLs at which the node calls them.
    pub voters: BTreeMap<u64, String>,
    /// Whether the node leads a majority or is in contact with a leader.
    pub has_leader: bool,
}

impl Lineage {
    pub fn tip(&self) -> Tip {
        Tip { entry: self.applied, leadership: self.leadership }
    }
}

/// The end of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tip {
    pub entry: EntryId,
    /// The id of the entry's leadership, if it has one.
    pub leadership: Option<u64>,
}

/// The term and index of a log entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EntryId {
    pub term: u64,
    pub index: u64,
}

impl EntryId {
    /// Whether no log can contain both entries. Terms never decrease along a log.
    pub fn contradicts(self, other: EntryId) -> bool {
        self.term != other.term && self.term.cmp(&other.term) != self.index.cmp(&other.index)
    }
}

/// Why two nodes of one cluster get no session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(tag = "reason", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Rejection {
    /// The member's incumbent responds at `url`.
    #[error("two nodes are running on copies of one data directory, and the member is the one at {url}")]
    Duplicate { url: String, has_leader: bool },
    #[error("the two nodes have committed different histories: one data directory was copied or rolled back")]
    Diverged,
    #[error("one of the two nodes is fenced: see its doctor")]
    Fenced,
    /// The caller is not at the member's registered URL, and is not accepted at its own yet.
    #[error("it is not known yet whether the member has moved or was copied: it {wait}")]
    Waiting { wait: Wait },
    /// Also stands for the reasons of later versions.
    #[error("it is not known yet whether the member has moved or was copied: try again in a moment")]
    #[serde(other)]
    Undecided,
}

impl Rejection {
    /// Whether the rejected node may still turn out to be the member.
    pub fn is_provisional(&self) -> bool {
        matches!(self, Rejection::Waiting { .. } | Rejection::Undecided)
    }
}

/// Why a node is not accepted at another URL than the member's registered one. The most informative reason comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "for", rename_all = "camelCase")]
pub enum Wait {
    /// The data directory is from before a move of the member.
    Outdated,
    /// The data directory lacks log entries that the member has acknowledged.
    Stale,
    /// There is no majority without the member, and no operator has confirmed the URL.
    Operator,
    /// `Peers` confirms the URL, but a voter is absent or no leader has been elected yet.
    Voters,
    /// The node looks like a copy, so the original gets this long to return. A confirmation does not shorten the wait.
    Original { seconds: u64 },
    /// A majority without the member registers the URL if the original stays away for this long.
    Majority { seconds: u64 },
    /// The member has given no reason, or one of another version.
    #[serde(other)]
    Verdict,
}

impl Wait {
    /// The rest of this wait after `elapsed`.
    pub fn after(self, elapsed: Duration) -> Wait {
        let rest = |seconds: u64| seconds.saturating_sub(elapsed.as_secs()).max(1);
        match self {
            Wait::Original { seconds } => Wait::Original { seconds: rest(seconds) },
            Wait::Majority { seconds } => Wait::Majority { seconds: rest(seconds) },
            Wait::Outdated | Wait::Stale | Wait::Operator | Wait::Voters | Wait::Verdict => self,
        }
    }

    /// Whether the node is known to run on an earlier state of the member's directory, so that the member has not moved there.
    pub fn is_old_directory(self) -> bool {
        matches!(self, Wait::Outdated | Wait::Stale)
    }
}

/// The rest of a sentence about the node.
impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Outdated => f.write_str(
                "waits for an operator, because its data directory is from before the member's move to another URL",
            ),
            Wait::Stale => f.write_str(
                "waits for an operator, because its data directory lacks log entries that the member has acknowledged",
            ),
            Wait::Operator => {
                f.write_str("waits for an operator or for a majority without it, because it could be an earlier copy")
            }
            Wait::Voters => {
                f.write_str("waits until every voter runs, so that the one with the most recent log is elected")
            }
            Wait::Original { seconds } => {
                write!(f, "waits about {seconds} s more, because it looks like a copy whose original is restarting")
            }
            Wait::Majority { seconds } => {
                write!(f, "waits about {seconds} s more, until the other voters register that URL")
            }
            Wait::Verdict => f.write_str("waits until the members accept it at that URL"),
        }
    }
}

/// The body of `prove`.
#[derive(Serialize, Deserialize)]
pub struct CallerHello {
    #[serde(flatten)]
    pub request: ProveRequest,
    /// The caller's [`Introduction`] under each of its secrets. It is encrypted, because the peer has not authenticated yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    introductions: Vec<String>,
}

impl CallerHello {
    pub(super) fn new(request: ProveRequest, secrets: &Secrets, introduction: Option<&Introduction>) -> Self {
        let mut introductions = Vec::new();
        if let Some(Ok(json)) = introduction.map(serde_json::to_vec) {
            for secret in secrets.iter() {
                let key = Handshake::of(&request).key(secret);
                introductions.push(BASE64.encode(key.seal_call(PATH, SEQUENCE, &json)));
            }
        }
        CallerHello { request, introductions }
    }

    /// The introduction of a caller that has proved `secret`.
    pub fn introduction(&self, secret: &Secret) -> Option<Introduction> {
        let key = Handshake::of(&self.request).key(secret);
        self.introductions.iter().find_map(|sealed| {
            let json = key.open_call(PATH, SEQUENCE, BASE64.decode(sealed).ok()?.into())?;
            serde_json::from_slice(&json).ok()
        })
    }
}

/// The content of [`ProveAnswer::node`](super::ProveAnswer::node), which the called node's proof covers.
#[derive(Debug, Serialize, Deserialize)]
pub struct ResponderHello {
    #[serde(flatten)]
    pub info: NodeInfo,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub introduction: Option<Introduction>,
    /// Present if the caller has no session.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
}

impl ResponderHello {
    pub fn lineage(&self) -> Option<&Lineage> {
        self.introduction.as_ref()?.lineage.as_ref()
    }

    /// Whether the two are different processes with one Raft id.
    pub fn is_duplicate_of(&self, other: &ResponderHello) -> bool {
        self.info.raft_id == other.info.raft_id && self.info.instance != other.info.instance
    }

    pub fn is_fenced(&self) -> bool {
        self.introduction.as_ref().is_some_and(|introduction| introduction.is_fenced)
    }
}

/// Decides which processes this node treats as members.
pub trait Gatekeeper: Send + Sync {
    /// This node's introduction, if it is a member.
    fn introduction(&self) -> Option<Introduction>;

    /// Waits until this node has looked for its own original, if it runs at a new URL.
    fn wait_for_self_check(&self) -> BoxFuture<'_, ()>;

    /// Fails if the node at `url` has rejected this one, or must not be called.
    fn check_responder<'a>(self: Arc<Self>, url: &'a str, responder: &'a ResponderHello) -> BoxFuture<'a, Result<()>>;

    /// Whether to believe member `from` that this node was removed at or before `index`.
    fn trusts_removal(&self, from: u64, index: u64, lineage: Option<&Lineage>) -> bool;

    /// Reports that the log of the current `leader`, whose term has no id, contradicts an entry that this node has committed.
    fn note_diverged_leader(&self, leader: u64);

    /// A number that changes when another process takes over the Raft id, as after a restart.
    fn tenure(&self, _raft_id: u64) -> u64 {
        0
    }
}
