//! Detects replicas whose data has diverged. A `digest_check` command makes each node record its digests at that log entry,
//! and the leader then collects and compares them. A difference raises an alarm, and a second one leads to a `quarantine`.
//!
//! The leader proposes a check periodically, and every node proposes one after it starts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jettra_client::wire::{ClusterEvent, EventKind, Status};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::context::TaskContext;
use super::quarantine::{Replica, Suspects, yield_leadership};
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::cluster::status::alarms::{AlarmKey, DIGEST_MISMATCH, concerns, open_alarms};
use crate::cluster::status::events::recent_events;
use crate::error::Result;
use crate::probes::probe;
use crate::raft::{Consensus, Envelope, ServerState};
use crate::state::{
    CheckedCollection, CollectionId, Command, Difference, DigestCheck, MemberDoc, NewEvent, Op, Quarantines, compare,
};

/// The interval between runs of the task.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time limit for one digest request.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a check waits for members that have not applied its entry.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the first check after an upgrade also waits for the members that seem to be down. One may be the reference.
const UPGRADE_WAIT: Duration = Duration::from_secs(3);
/// The pause before the check that confirms a difference.
const CONFIRMATION: Duration = Duration::from_secs(2);
/// The time limit for proposing a check.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of open mismatch alarms. Further differences are only logged.
const MAX_ALARMS: usize = 20;

/// The request of `digests`, which asks for a node's digests at one `digest_check` entry.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct DigestRequest {
    /// The log index of the check.
    pub index: u64,
    /// Whether to return the digest of each collection too.
    pub full: bool,
}

/// The response to `digests`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DigestAnswer {
    /// The node's applied index.
    pub applied: u64,
    /// The digest of all data. It is absent if the node has not reached the entry, or has no record of that check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<String>,
    /// The digest of each collection, if requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub collections: Vec<CheckedCollection>,
    /// During the upgrade of an old data directory, the last entry that an earlier release has applied on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<u64>,
}

/// How a member's digests compare with the leader's.
enum MemberDigest {
    /// The digests are equal.
    Same,
    /// The digests differ. These are the member's.
    Other(Vec<CheckedCollection>),
    /// The member has passed the entry but has no digests for it, for example because it installed a snapshot.
    Unknown,
}

/// A check whose responses are being collected.
struct Round {
    check: DigestCheck,
    began: Instant,
    held: BTreeMap<String, MemberDigest>,
    /// See [`DigestAnswer::started_at`].
    started_at: BTreeMap<String, u64>,
}

/// Compares the members' digests while this node is the leader.
pub(super) struct Comparison {
    /// The log index of the last check whose comparison has started.
    compared: u64,
    /// When that comparison started.
    last_check: Instant,
    round: Option<Round>,
    /// The nodes and collections for which the mismatch metric is set.
    shown: BTreeSet<(String, String)>,
    /// Whether this node has proposed its startup check. Its data may have changed on disk while it was down.
    has_started: bool,
    /// The members for which alarms may be open, as far as this leader knows.
    present: BTreeSet<String>,
    suspects: Suspects,
}

impl Default for Comparison {
    fn default() -> Self {
        Comparison {
            compared: 0,
            last_check: Instant::now(),
            round: None,
            shown: BTreeSet::new(),
            has_started: false,
            present: BTreeSet::new(),
            suspects: Suspects::default(),
        }
    }
}

impl PeriodicTask for Comparison {
    const NAME: &'static str = "the digest comparison";
    const RUNS_DURING_UPGRADE: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        if cx.local.upgrade.is_old() {
            return;
        }
        let state = consensus.state();
        let members: Vec<MemberDoc> = state.members().into_iter().filter(|doc| doc.voter.is_some()).collect();
        if consensus.standing().0 != ServerState::Leader {
            self.present.clear();
        } else if self.present != names(&members) {
            self.present = names(&members);
            let open = open_alarms(&recent_events(consensus).await);
            for event in departed(&open, &self.present) {
                cx.events.record(event).await;
            }
        }
        if members.len() < 2 {
            // A single member has no replica to compare with.
            show(&mut self.shown, BTreeSet::new());
            let own: Vec<_> = members
                .iter()
                .map(|doc| Replica { name: doc.id.clone(), digests: Vec::new(), started_at: 0 })
                .collect();
            return update_quarantine(cx, consensus, &mut self.suspects, &own).await;
        }
        if !self.has_started {
            self.has_started =
                cx.reads.catch_up_once(PROPOSE_TIMEOUT).await.is_ok() && propose(cx, true).await.is_some();
        }
        if consensus.standing().0 != ServerState::Leader {
            // Only the leader reports mismatches, so discard the results of any earlier leadership.
            show(&mut self.shown, BTreeSet::new());
            self.round = None;
            self.suspects = Suspects::default();
            (self.compared, self.last_check) = (0, Instant::now());
            return;
        }
        yield_leadership(cx, consensus, &members).await;

        let mut interval = Duration::from_millis(state.settings().digest_check_ms);
        if self.suspects.are_pending(&members) {
            interval = interval.min(CONFIRMATION);
        }
        let newest = state.digest_checks().pop();
        if let Some(check) = newest.filter(|check| check.index > self.compared) {
            // The reference of an upgrade must not be chosen from some of the responses.
            if let Some(before) = self.round.take().filter(|_| !is_first_after_upgrade(&members)) {
                judge(cx, consensus, before, &mut self.shown, &mut self.suspects).await;
            }
            (self.compared, self.last_check) = (check.index, Instant::now());
            self.round =
                Some(Round { check, began: Instant::now(), held: BTreeMap::new(), started_at: BTreeMap::new() });
        } else if self.last_check.elapsed() >= interval && self.round.is_none() {
            propose(cx, false).await;
        }
        if let Some(mut asking) = self.round.take() {
            let all = ask(cx, consensus, &members, &mut asking).await;
            if all || asking.began.elapsed() >= COLLECT_TIMEOUT {
                judge(cx, consensus, asking, &mut self.shown, &mut self.suspects).await;
            } else {
                self.round = Some(asking);
            }
        }
    }
}

fn names(members: &[MemberDoc]) -> BTreeSet<String> {
    members.iter().map(|doc| doc.id.clone()).collect()
}

fn is_first_after_upgrade(members: &[MemberDoc]) -> bool {
    members.iter().all(|doc| doc.upgrading)
}

/// Proposes a check, and returns its index.
pub(super) async fn propose(cx: &TaskContext, forward: bool) -> Option<u64> {
    let call = Call { forward, ..Call::internal(PROPOSE_TIMEOUT) };
    let submitted = cx.writer.commit_or_recall(&call, &Command::new(Op::DigestCheck)).await;
    match cx.local.failures.track(&Task::DIGEST_CHECK, submitted) {
        Ok(committed) => Some(committed.index),
        Err(e) => {
            tracing::debug!(error = %e, "failed to propose a digest check; retrying");
            None
        }
    }
}

/// Requests the digests of the members that have not responded yet. Returns whether all have responded, except those that
/// are known to be down: a verdict on the others must not wait for them.
async fn ask(cx: &TaskContext, consensus: &Consensus, members: &[MemberDoc], round: &mut Round) -> bool {
    let others = members.iter().filter(|doc| doc.raft_id != consensus.id());
    let unheard: Vec<&MemberDoc> = others.clone().filter(|doc| !round.held.contains_key(&doc.id)).collect();
    let asked: Vec<_> = unheard.iter().map(|doc| compare_with(&cx.local, consensus, doc, &round.check)).collect();
    for (doc, response) in unheard.iter().zip(join_all(asked).await) {
        if let Some((digest, started_at)) = response {
            round.held.insert(doc.id.clone(), digest);
            round.started_at.insert(doc.id.clone(), started_at);
        }
    }

    let awaits_all = is_first_after_upgrade(members) && round.began.elapsed() < UPGRADE_WAIT;
    others.filter(|doc| awaits_all || doc.status != Status::Inactive).all(|doc| round.held.contains_key(&doc.id))
}

/// Compares a member's digests with this node's `check`. Also returns its [`DigestAnswer::started_at`], or else 0.
async fn compare_with(
    local: &LocalNode,
    consensus: &Consensus,
    member: &MemberDoc,
    check: &DigestCheck,
) -> Option<(MemberDigest, u64)> {
    let index = check.index;
    let response = request(local, consensus, member, DigestRequest { index, full: false }).await?;
    let digest = match response.total {
        None if response.applied < index => return None,
        None => MemberDigest::Unknown,
        Some(theirs) if theirs == check.total() => MemberDigest::Same,
        Some(_) => {
            let full = request(local, consensus, member, DigestRequest { index, full: true }).await?;
            full.total?;
            MemberDigest::Other(full.collections)
        }
    };
    Some((digest, response.started_at.unwrap_or(0)))
}

/// The digests of another member; `None` if it does not respond.
pub(super) async fn request(
    local: &LocalNode,
    consensus: &Consensus,
    member: &MemberDoc,
    body: DigestRequest,
) -> Option<DigestAnswer> {
    let call = Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: member.raft_id, body };
    local.peers.member(member.raft_id, &member.url).call_json("/raft/rpc/digests", &call, PEER_TIMEOUT).await.ok()
}

/// Raises alarms for new differences, and clears the alarms of resolved ones.
async fn judge(
    cx: &TaskContext,
    consensus: &Arc<Consensus>,
    round: Round,
    shown: &mut BTreeSet<(String, String)>,
    suspects: &mut Suspects,
) {
    let ours = round.check.collections();
    let mut started_at = round.started_at;
    started_at.insert(cx.local.name(), cx.local.upgrade.started_at().unwrap_or(0));
    let mut replicas = vec![(cx.local.name(), ours.clone())];
    let mut unknown = 0_usize;
    for (name, held) in round.held {
        match held {
            MemberDigest::Same => replicas.push((name, ours.clone())),
            MemberDigest::Other(theirs) => replicas.push((name, theirs)),
            MemberDigest::Unknown => unknown += 1,
        }
    }
    if replicas.len() < 2 {
        return;
    }

    // An upgrade's reference may be in the minority, so the members that differ from it must first lose their votes.
    let replica = |(name, digests): &(String, Vec<CheckedCollection>)| Replica {
        name: name.clone(),
        digests: digests.clone(),
        started_at: started_at.get(name).copied().unwrap_or(0),
    };
    update_quarantine(cx, consensus, suspects, &replicas.iter().map(replica).collect::<Vec<_>>()).await;

    let found = compare(&replicas, &quarantines(consensus));
    let result = if found.is_empty() { "same" } else { "different" };
    metrics::counter!("jettra_digest_checks_total", "result" => result).increment(1);
    metrics::gauge!("jettra_digest_compared_nodes").set(replicas.len() as f64);
    metrics::gauge!("jettra_digest_check_index").set(round.check.index as f64);
    tracing::info!(index = round.check.index, nodes = replicas.len(), unknown, result, "digests compared");

    let state = consensus.state();
    let names: BTreeMap<CollectionId, String> =
        found.iter().map(|d| (d.collection, state.collection_name(d.collection))).collect();
    let differs: BTreeSet<(String, String)> =
        found.iter().flat_map(|d| d.nodes.iter().map(|node| (node.clone(), names[&d.collection].clone()))).collect();
    for (node, collection) in &differs {
        tracing::error!(node, collection, index = round.check.index, "a member's data differs from that of the others");
    }
    show(shown, differs);

    let compared = verified(replicas.into_iter().map(|(name, _)| name).collect(), &quarantines(consensus));
    let members = state.members().into_iter().filter(|doc| doc.voter.is_some());
    let present: BTreeSet<String> = members.map(|doc| doc.id).collect();
    let mut open = open_alarms(&recent_events(consensus).await);
    let gone = departed(&open, &present);
    open.retain(|key, _| concerns(key, &present));
    for event in gone.into_iter().chain(events(&open, &compared, &found, &names, round.check.index)) {
        cx.events.record(event).await;
    }
}

fn quarantines(consensus: &Consensus) -> Quarantines {
    let quarantined = consensus.state().members().into_iter().filter(|doc| !doc.quarantine.is_empty());
    quarantined.map(|doc| (doc.id, doc.quarantine)).collect()
}

/// The members whose alarms a comparison of the `compared` ones can clear. Quarantined members do not vouch for each other.
fn verified(compared: BTreeSet<String>, quarantines: &Quarantines) -> BTreeSet<String> {
    if compared.iter().all(|name| quarantines.contains_key(name)) { BTreeSet::new() } else { compared }
}

async fn update_quarantine(cx: &TaskContext, consensus: &Consensus, suspects: &mut Suspects, replicas: &[Replica]) {
    let state = consensus.state();
    if consensus.check_leading().is_err() {
        return;
    }

    let nodes = suspects.judge(&state.members(), replicas);
    probe!(QuarantineChanged if !nodes.is_empty());
    if nodes.is_empty() {
        cx.local.failures.clear(&Task::QUARANTINE);
    } else if let Err(error) =
        cx.local.failures.track(&Task::QUARANTINE, cx.writer.propose(Op::ClusterUpdateNode { nodes }).await)
    {
        tracing::warn!(%error, "failed to change the quarantine of a member; the next comparison tries again");
    }
}

/// The events that clear the alarms which no comparison can clear: the node has left, or it is the only member.
fn departed(open: &BTreeMap<AlarmKey, ClusterEvent>, present: &BTreeSet<String>) -> Vec<NewEvent> {
    let is_alone = present.len() < 2;
    let gone = open.keys().filter(|key| key.0 == DIGEST_MISMATCH && (is_alone || !concerns(key, present)));
    let over = gone.filter_map(|(_, node, collection)| {
        let (node, collection) = (node.as_ref()?, collection.as_ref()?);
        let message = match present.contains(node) {
            true => format!("no other member is left to compare {node} with"),
            false => format!("{node} is no longer a member, so its data in {collection} is no longer compared"),
        };
        let event = NewEvent::new(EventKind::AlarmOver, message).node(node.clone());
        Some(event.with("alarm", DIGEST_MISMATCH).with("collection", collection.as_str()))
    });
    over.collect()
}

/// The events that result from a comparison: they raise new alarms and clear resolved ones. The alarms of a member that was
/// not compared stay open.
fn events(
    open: &BTreeMap<AlarmKey, ClusterEvent>,
    compared: &BTreeSet<String>,
    found: &[Difference],
    names: &BTreeMap<CollectionId, String>,
    index: u64,
) -> Vec<NewEvent> {
    let key =
        |node: &str, collection: &str| (DIGEST_MISMATCH.to_owned(), Some(node.to_owned()), Some(collection.to_owned()));
    let mut differs: BTreeMap<AlarmKey, NewEvent> = BTreeMap::new();
    for difference in found {
        let Some(collection) = names.get(&difference.collection) else { continue };
        for node in &difference.nodes {
            let sure = if difference.certain { "" } else { " (the members are evenly split)" };
            let message = format!("the data of {node} in {collection} differs from that of the other members{sure}");
            let event = NewEvent::new(EventKind::Alarm, message).node(node.clone()).with("alarm", DIGEST_MISMATCH);
            let event = event.with("collection", collection.as_str()).with("index", index);
            differs.insert(key(node, collection), event.with("certain", difference.certain));
        }
    }
    let over = open.keys().filter(|key| key.0 == DIGEST_MISMATCH && !differs.contains_key(*key)).filter_map(
        |(_, node, collection)| {
            let (node, collection) = (node.as_ref().filter(|node| compared.contains(*node))?, collection.as_ref()?);
            let message = format!("the data of {node} in {collection} matches that of the other members again");
            let event = NewEvent::new(EventKind::AlarmOver, message).node(node.clone());
            Some(event.with("alarm", DIGEST_MISMATCH).with("collection", collection.as_str()))
        },
    );
    let over: Vec<NewEvent> = over.collect();
    let still = open.keys().filter(|key| key.0 == DIGEST_MISMATCH).count().saturating_sub(over.len());
    let room = MAX_ALARMS.saturating_sub(still);
    let new = differs.into_iter().filter(|(key, _)| !open.contains_key(key)).take(room).map(|(_, event)| event);
    over.into_iter().chain(new).collect()
}

/// Sets the mismatch metric for `differs`, and resets it for resolved differences.
fn show(shown: &mut BTreeSet<(String, String)>, differs: BTreeSet<(String, String)>) {
    let gauge = |(node, collection): &(String, String), value: f64| {
        metrics::gauge!("jettra_digest_mismatch", "node" => node.clone(), "collection" => collection.clone())
            .set(value);
    };
    shown.difference(&differs).for_each(|over| gauge(over, 0.0));
    differs.iter().take(MAX_ALARMS).for_each(|wrong| gauge(wrong, 1.0));
    *shown = differs.into_iter().take(MAX_ALARMS).collect();
}

/// Returns this node's digests at a `digest_check` entry.
///
/// # Errors
/// `unavailable` while the node is not a member.
pub fn digests(local: &LocalNode, request: DigestRequest) -> Result<DigestAnswer> {
    let consensus = local.consensus()?;
    // Read the applied index first. In the other order, an entry applied in between would look passed without a check.
    let applied = consensus.applied_index();
    let check = consensus.state().digest_checks().into_iter().find(|check| check.index == request.index);
    Ok(DigestAnswer {
        applied,
        total: check.as_ref().map(DigestCheck::total),
        collections: check.filter(|_| request.full).map(|check| check.collections()).unwrap_or_default(),
        started_at: local.upgrade.started_at(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Appends the events of one comparison to `journal`, and returns their kinds and nodes.
    fn told(journal: &mut Vec<ClusterEvent>, compared: &[&str], found: &[Difference]) -> Vec<(EventKind, String)> {
        let names = BTreeMap::from([(CollectionId(7), "db/c".to_owned())]);
        let compared = compared.iter().map(|name| (*name).to_owned()).collect();
        let events = events(&open_alarms(journal), &compared, found, &names, 812);
        let told = events.iter().map(|event| (event.kind, event.node.clone().unwrap())).collect();
        for NewEvent { kind, node, by, message, details } in events {
            journal.push(ClusterEvent { rev: 1, time: 1, kind, node, by, message, details });
        }
        told
    }

    #[test]
    fn a_difference_is_told_once_and_its_end_once_and_only_of_who_was_compared() {
        use EventKind::{Alarm, AlarmOver};
        let wrong = [Difference { collection: CollectionId(7), nodes: vec!["b".to_owned()], certain: true }];
        let journal = &mut Vec::new();
        assert_eq!(told(journal, &["a", "b", "c"], &[]), []);
        assert_eq!(told(journal, &["a", "b", "c"], &wrong), [(Alarm, "b".to_owned())]);
        assert!(journal[0].message.contains("the data of b in db/c differs"), "{journal:?}");
        assert_eq!(told(journal, &["a", "b", "c"], &wrong), []);
        assert_eq!(told(journal, &["a", "c"], &[]), [], "b was away");
        assert_eq!(told(journal, &["a", "b"], &[]), [(AlarmOver, "b".to_owned())]);
        assert_eq!(told(journal, &["a", "b"], &[]), []);
    }

    #[test]
    fn an_alarm_ends_with_its_members_membership_and_gives_its_place_back() {
        let of = |names: Vec<String>| {
            let apart = |node| Difference { collection: CollectionId(7), nodes: vec![node], certain: true };
            names.into_iter().map(apart).collect::<Vec<_>>()
        };
        let journal = &mut Vec::new();
        assert_eq!(told(journal, &[], &of((0..20).map(|n| format!("gone{n}")).collect())).len(), MAX_ALARMS);
        let present = BTreeSet::from(["a".to_owned(), "b".to_owned()]);
        let gone = departed(&open_alarms(journal), &present);
        assert_eq!(gone.len(), MAX_ALARMS);
        for NewEvent { kind, node, by, message, details } in gone {
            journal.push(ClusterEvent { rev: 2, time: 2, kind, node, by, message, details });
        }
        assert!(open_alarms(journal).is_empty());
        let new = told(journal, &["a", "b"], &of(vec!["b".to_owned()]));
        assert_eq!(new, [(EventKind::Alarm, "b".to_owned())]);
        assert!(departed(&open_alarms(journal), &present).is_empty(), "b is a member");
    }

    #[test]
    fn a_thousand_differences_are_no_thousand_alarms() {
        let found: Vec<Difference> = (0..1000)
            .map(|n| Difference { collection: CollectionId(7), nodes: vec![format!("n{n}")], certain: true })
            .collect();
        let journal = &mut Vec::new();
        assert_eq!(told(journal, &[], &found).len(), MAX_ALARMS);
        assert_eq!(told(journal, &[], &found).len(), 0);
    }

    #[test]
    fn only_a_comparison_with_a_sound_member_clears_alarms() {
        let quarantines = ["a", "b"].map(|name| (name.to_owned(), BTreeSet::from([CollectionId(7)]))).into();
        let names = |names: [&str; 2]| BTreeSet::from(names.map(str::to_owned));
        assert!(verified(names(["a", "b"]), &quarantines).is_empty());
        assert_eq!(verified(names(["a", "c"]), &quarantines), names(["a", "c"]));
    }
}
