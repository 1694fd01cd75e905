//! `Bootstrap`: of the candidates that reach each other, one creates a cluster and the others join it.
//!
//! This is mutual exclusion with one flag per node. A candidate enters [`Phase::Creating`] and then surveys the others, so of
//! two candidates at least one sees the other's flag. The one with the higher URL withdraws, and the other waits until it has.
//! An unreachable peer holds up no candidate; `founders` is the protocol without that risk.

use std::collections::BTreeSet;

use super::survey::{INTERVAL, Phase, Survey};
use crate::cluster::local::node::LocalNode;
use crate::peers::{PeerError, Target};

/// The decision of a node with `Bootstrap`.
pub enum Candidacy {
    /// This node creates the cluster.
    Create,
    /// A cluster exists: this node asks these nodes to register it.
    Join(Vec<String>),
}

/// The conclusion from a survey. The greatest one over all peers counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Proceed,
    Repeat,
    Withdraw,
    Join,
}

/// Decides whether this node creates a cluster.
pub async fn decide(survey: &Survey) -> Candidacy {
    let guard = &survey.local.split_brain;
    let mut rivals = BTreeSet::new();
    let mut verdict = run_round(survey, &mut rivals).await;
    if verdict != Verdict::Join {
        guard.wait_for_claim().await;
    }
    loop {
        if let Some(claim) = guard.claim_on_empty_node() {
            tracing::warn!(
                cluster = claim.cluster,
                raft_id = claim.raft_id,
                "Bootstrap is true, but an existing cluster lists this node as a member and its data is lost: waiting to \
                 be registered instead of creating a cluster"
            );
            verdict = Verdict::Join;
        }
        match verdict {
            Verdict::Proceed if survey.phase() == Phase::Creating => return Candidacy::Create,
            Verdict::Proceed => survey.set_phase(Phase::Creating),
            Verdict::Repeat => tokio::time::sleep(INTERVAL).await,
            Verdict::Withdraw => {
                survey.set_phase(Phase::Candidate);
                tokio::time::sleep(INTERVAL).await;
            }
            Verdict::Join => {
                survey.set_phase(Phase::Joining);
                return Candidacy::Join(survey.contacts());
            }
        }
        verdict = run_round(survey, &mut rivals).await;
    }
}

/// Surveys all contacts. `rivals` collects the URLs at which a candidate has responded.
async fn run_round(survey: &Survey, rivals: &mut BTreeSet<String>) -> Verdict {
    let (own, urls) = (survey.local.member(), survey.contacts());
    let responses = survey.ask_all(&urls).await;
    let mut overall = Verdict::Proceed;
    for (url, response) in urls.iter().zip(responses) {
        let verdict = match response {
            Ok(status) if status.node == own => Verdict::Proceed,
            Ok(status) => {
                status.contacts.iter().for_each(|url| survey.add_contact(url));
                if matches!(status.phase, Phase::Candidate | Phase::Creating) && rivals.insert(url.clone()) {
                    tracing::info!(peer = url, "Bootstrap is also true on a peer: agreeing on one cluster with it");
                }
                let has_priority = (&status.node.url, &status.node.incarnation) < (&own.url, &own.incarnation);
                match status.phase {
                    Phase::Member | Phase::Joining | Phase::Founder(_) => Verdict::Join,
                    Phase::Candidate | Phase::Creating if has_priority => Verdict::Withdraw,
                    Phase::Creating => Verdict::Repeat,
                    Phase::Candidate | Phase::Waiting => Verdict::Proceed,
                }
            }
            // A rival that is slow or restarting may have created its cluster.
            Err(PeerError::NoAnswer { .. } | PeerError::Unreachable { .. }) if rivals.contains(url) => Verdict::Repeat,
            Err(PeerError::NoAnswer { .. } | PeerError::Unreachable { .. }) => Verdict::Proceed,
            Err(_) if has_cluster(&survey.local, url).await => Verdict::Join,
            Err(_) => Verdict::Proceed,
        };
        if verdict == Verdict::Join {
            tracing::warn!(
                peer = url,
                "Bootstrap is true, but a peer already belongs to a cluster: requesting to join it"
            );
            return verdict;
        }
        overall = overall.max(verdict);
    }
    if survey.contacts() == urls { overall } else { overall.max(Verdict::Repeat) }
}

/// Whether a node that rejects the survey, because of its release or its secret, belongs to a cluster.
async fn has_cluster(local: &LocalNode, url: &str) -> bool {
    let peer = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
    if local.identity.secrets().is_none() {
        return peer.make_contact().await.is_ok() && peer.has_secret().await;
    }
    match peer.who().await {
        Ok(info) => info.cluster_id.is_some(),
        Err(error) => matches!(error, PeerError::Refused(_) | PeerError::NotLetIn(_)),
    }
}
