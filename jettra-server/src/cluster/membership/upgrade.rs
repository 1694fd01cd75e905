//! Raises the feature level once every member supports the new one.

use std::time::Duration;

use serde_json::{Value, json};

use super::changes::Changes;
use crate::cluster::local::node::LocalNode;
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::state::Op;

/// The time limit for a member to report its supported feature level.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// The remedy for members that cannot communicate because their RPC versions differ.
pub const INCOMPATIBLE_REMEDY: &str = "a rolling upgrade between these versions is not possible, and no data is lost: \
    restart each such member with this version";

/// The version and feature level that one member supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Support {
    id: String,
    url: String,
    /// The version and the highest supported level, or the reason why the member did not report them.
    told: std::result::Result<(String, u64), String>,
}

impl Support {
    fn to_json(&self) -> Value {
        match &self.told {
            Ok((version, level)) => json!({"id": self.id, "version": version, "featureLevel": level}),
            Err(why) => json!({"id": self.id, "error": why}),
        }
    }
}

/// Names the members that run a version which this node cannot communicate with, and the remedy.
pub fn incompatible_members(local: &LocalNode, consensus: &Consensus) -> Option<String> {
    let members = consensus.state().members().into_iter();
    let ids: Vec<String> =
        members.filter(|doc| local.peers.hearing.is_incompatible(doc.raft_id)).map(|doc| doc.id).collect();
    (!ids.is_empty()).then(|| format!("incompatible version on {}: {INCOMPATIBLE_REMEDY}", ids.join(", ")))
}

/// Raises the feature level to `level`, or by default to the highest level that every member supports.
pub async fn upgrade(changes: &Changes, consensus: &Consensus, level: Option<u64>, dry_run: bool) -> Result<Value> {
    let now = consensus.state().feature_level();
    let members = ask_support(&changes.local, consensus).await?;
    let decided = decide(now, level, &members);
    let nodes: Vec<Value> = members.iter().map(Support::to_json).collect();
    if dry_run {
        let (allowed, then, reason) = match &decided {
            Ok(then) => (true, *then, format!("every member supports feature level {then}")),
            Err(e) => (false, now, e.message().to_owned()),
        };
        let level = |level: u64| json!({"featureLevel": level});
        let plan =
            json!({"allowed": allowed, "before": level(now), "after": level(then), "reason": reason, "nodes": nodes});
        return Ok(plan);
    }
    let level = decided?;
    changes.writer.propose(Op::RaiseFeatureLevel { level }).await?;
    Ok(json!({"status": "upgraded", "featureLevel": level, "nodes": nodes}))
}

async fn ask_support(local: &LocalNode, consensus: &Consensus) -> Result<Vec<Support>> {
    let mut asked = tokio::task::JoinSet::new();
    for doc in consensus.state().members() {
        if doc.raft_id == consensus.id() {
            let own = (env!("CARGO_PKG_VERSION").to_owned(), local.environment.feature_level);
            asked.spawn(async move { Support { id: doc.id, url: doc.url, told: Ok(own) } });
            continue;
        }
        let peer = local.peers.member(doc.raft_id, &doc.url);
        asked.spawn(async move {
            let told = match tokio::time::timeout(PEER_TIMEOUT, peer.who()).await {
                Ok(Ok(info)) => Ok((info.version, info.feature_level)),
                Ok(Err(e)) => Err(e.to_string()),
                Err(_) => Err(format!("no response within {} s", PEER_TIMEOUT.as_secs())),
            };
            Support { id: doc.id, url: doc.url, told }
        });
    }
    let mut all = asked.join_all().await;
    all.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(all)
}

/// Chooses the new feature level. Every member must have reported its support, because it must apply the commands
/// of that level.
fn decide(now: u64, wanted: Option<u64>, members: &[Support]) -> Result<u64> {
    let refuse = |why: String| Err(Error::conflict(format!("the feature level remains {now}: {why}")));
    let mut highest = u64::MAX;
    for member in members {
        match &member.told {
            Err(why) => {
                let Support { id, url, .. } = member;
                return refuse(format!(
                    "{id:?} at {url} did not report its feature level ({why}): start it, or deregister it"
                ));
            }
            Ok((version, level)) => {
                if wanted.is_some_and(|wanted| wanted > *level) {
                    return refuse(format!(
                        "{:?} runs version {version}, which supports at most level {level}: upgrade that node \
                         first",
                        member.id
                    ));
                }
                highest = highest.min(*level);
            }
        }
    }
    let level = wanted.unwrap_or(highest).max(now);
    if wanted.is_some_and(|wanted| wanted < now) {
        return refuse(format!("it cannot be lowered (requested {})", wanted.unwrap_or_default()));
    }
    Ok(level)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: &str, level: u64) -> Support {
        Support { id: id.into(), url: "http://n".into(), told: Ok(("1.0.0".into(), level)) }
    }

    #[test]
    fn the_level_is_what_all_support_and_never_goes_back() {
        let members = [member("a", 3), member("b", 2)];
        assert_eq!(decide(1, None, &members).unwrap(), 2);
        assert_eq!(decide(1, Some(2), &members).unwrap(), 2);
        let refused = decide(1, Some(3), &members).unwrap_err();
        assert!(refused.message().contains("\"b\""), "{refused}");
        assert!(decide(2, Some(1), &members).is_err());
        assert_eq!(decide(2, None, &[member("a", 2)]).unwrap(), 2);
    }

    #[test]
    fn who_does_not_answer_holds_it_up() {
        let silent = Support { told: Err("connection refused".into()), ..member("c", 0) };
        let refused = decide(1, None, &[member("a", 2), silent]).unwrap_err();
        assert!(refused.message().contains("\"c\"") && refused.message().contains("deregister"), "{refused}");
    }
}
