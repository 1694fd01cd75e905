//! The JSON forms of votes, log ids and memberships, on disk and between nodes.
//!
//! Every release reads and writes these forms, so they are defined here and not by openraft. Use [`encode`] and [`decode`]
//! for a value, and `#[serde(with = "json")]` for a field.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::entry::{LogId, Member, Membership, Term, Vote};

/// A type of openraft that has a frozen JSON form.
pub trait HasForm: Sized {
    type Form: Serialize + DeserializeOwned;

    fn to_form(&self) -> Self::Form;

    fn from_form(form: Self::Form) -> io::Result<Self>;
}

pub fn encode<T: HasForm>(value: &T) -> io::Result<Vec<u8>> {
    Ok(serde_json::to_vec(&value.to_form())?)
}

pub fn decode<T: HasForm>(bytes: &[u8]) -> io::Result<T> {
    T::from_form(serde_json::from_slice(bytes)?)
}

pub fn serialize<T: HasForm, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    value.to_form().serialize(serializer)
}

pub fn deserialize<'de, T: HasForm, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::from_form(T::Form::deserialize(deserializer)?).map_err(D::Error::custom)
}

impl<T: HasForm> HasForm for Option<T> {
    type Form = Option<T::Form>;

    fn to_form(&self) -> Self::Form {
        self.as_ref().map(T::to_form)
    }

    fn from_form(form: Self::Form) -> io::Result<Self> {
        form.map(T::from_form).transpose()
    }
}

#[derive(Serialize, Deserialize)]
pub struct LogIdForm {
    #[serde(rename = "leader_id")]
    term: u64,
    index: u64,
}

impl HasForm for LogId {
    type Form = LogIdForm;

    fn to_form(&self) -> LogIdForm {
        LogIdForm { term: self.committed_leader_id().term, index: self.index }
    }

    fn from_form(form: LogIdForm) -> io::Result<Self> {
        Ok(LogId::new_term_index(form.term, form.index))
    }
}

#[derive(Serialize, Deserialize)]
pub struct VoteForm {
    leader_id: LeaderIdForm,
    /// Whether a majority has granted the vote.
    committed: bool,
}

#[derive(Serialize, Deserialize)]
struct LeaderIdForm {
    term: u64,
    voted_for: u64,
}

impl HasForm for Vote {
    type Form = VoteForm;

    fn to_form(&self) -> VoteForm {
        let leader_id = LeaderIdForm { term: self.leader_id.term, voted_for: self.leader_id.voted_for };
        VoteForm { leader_id, committed: self.committed }
    }

    fn from_form(form: VoteForm) -> io::Result<Self> {
        let LeaderIdForm { term, voted_for } = form.leader_id;
        Ok(if form.committed { Vote::new_committed(term, voted_for) } else { Vote::new(term, voted_for) })
    }
}

#[derive(Serialize, Deserialize)]
pub struct MembershipForm {
    /// The voters: two sets in a joint configuration, and otherwise one.
    configs: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, Member>,
}

impl HasForm for Membership {
    type Form = MembershipForm;

    fn to_form(&self) -> MembershipForm {
        let nodes = self.nodes().map(|(id, member)| (*id, member.clone())).collect();
        MembershipForm { configs: self.get_joint_config().clone(), nodes }
    }

    fn from_form(form: MembershipForm) -> io::Result<Self> {
        Membership::new(form.configs, form.nodes).map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))
    }
}

#[derive(Serialize, Deserialize)]
pub struct StoredMembershipForm {
    log_id: Option<LogIdForm>,
    membership: MembershipForm,
}

impl HasForm for openraft::StoredMembership<Term, Membership> {
    type Form = StoredMembershipForm;

    fn to_form(&self) -> StoredMembershipForm {
        StoredMembershipForm { log_id: self.log_id().to_form(), membership: self.membership().to_form() }
    }

    fn from_form(form: StoredMembershipForm) -> io::Result<Self> {
        Ok(Self::new(HasForm::from_form(form.log_id)?, HasForm::from_form(form.membership)?))
    }
}

#[derive(Serialize, Deserialize)]
pub struct SnapshotMetaForm {
    last_log_id: Option<LogIdForm>,
    last_membership: StoredMembershipForm,
    /// Always empty.
    #[serde(default)]
    snapshot_id: String,
}

impl HasForm for openraft::storage::SnapshotMeta<Term, Membership> {
    type Form = SnapshotMetaForm;

    fn to_form(&self) -> SnapshotMetaForm {
        SnapshotMetaForm {
            last_log_id: self.last_log_id.to_form(),
            last_membership: self.last_membership.to_form(),
            snapshot_id: String::new(),
        }
    }

    fn from_form(form: SnapshotMetaForm) -> io::Result<Self> {
        Ok(Self {
            last_log_id: HasForm::from_form(form.last_log_id)?,
            last_membership: HasForm::from_form(form.last_membership)?,
        })
    }
}
