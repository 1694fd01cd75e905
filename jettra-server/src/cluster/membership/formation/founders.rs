//! A cluster is created only after every peer has confirmed that it is empty, and with the durable promise of every founder.
//!
//! With `BootstrapExpect`, all `Peers` are founders. With `Bootstrap`, only those that have it too, and the others join later.
//! Each founder surveys its peers repeatedly, and takes one step per survey:
//!
//! 1. If all are empty, the first founder promises a [`FoundingPlan`] with a new cluster id. The others promise the same plan
//!    if it lists exactly the founders that they see.
//! 2. If all have promised the plan, or one is already a member by it, the founder becomes a member.
//!
//! A plan names each founder's incarnation, and its founders are the voters of the first log entry. Therefore:
//!
//! - After a crash, a founder continues from its stored promise or membership.
//! - An emptied directory has a new incarnation, so it never takes over a Raft id and its forgotten votes. If no founder is a
//!   member yet, all promise a new plan with a new id.
//! - A member promises nothing, so no other plan completes while one member has its data. An acknowledged write implies that a
//!   majority of the founders are members.

use tokio::time::Instant;

use super::survey::{FormationStatus, INTERVAL, Phase, Survey};
use crate::cluster::local::cluster_id;
use crate::cluster::local::founding::FoundingPlan;
use crate::cluster::local::node::LocalNode;
use crate::cluster::membership::join::{ASK_AGAIN, JoinRequest, ask_to_register};
use crate::peers::Secret;
use crate::raft::{Envelope, Member};

/// The next step of a founder.
enum Step {
    /// Repeat the survey, for this reason.
    Wait(String),
    /// Ask these members of an existing cluster for registration.
    Register(Vec<String>),
    Promise(FoundingPlan),
    /// Become a member, with the generated secret if none is configured.
    Found(FoundingPlan, Option<String>),
}

/// Returns this node's membership once the founders agree; `None` if an existing cluster has registered the node.
///
/// # Errors
/// The promise cannot be stored.
pub async fn agree(survey: &Survey) -> Result<Option<Envelope<JoinRequest>>, String> {
    let local = &*survey.local;
    let started = Instant::now();
    let mut logged_error = None;
    while !local.identity.is_member() {
        match next_step(survey).await {
            Step::Wait(reason) => {
                report(local, reason);
                tokio::time::sleep(INTERVAL).await;
            }
            Step::Register(members) => {
                local.lifecycle.set_founding_status(None);
                for url in &members {
                    if let Err(error) = ask_to_register(local, url, &local.options().peers, true, started).await
                        && logged_error.as_deref() != Some(error.message())
                    {
                        tracing::info!(peer = url, error = error.message(), "a peer has a cluster; asking to join it");
                        logged_error = Some(error.message().to_owned());
                    }
                }
                tokio::time::sleep(ASK_AGAIN).await;
            }
            // A cluster can outlive the data of all its founders, in members that were added later.
            Step::Promise(plan) => match local.split_brain.wait_for_claim().await {
                Some(claim) => report(local, format!("cluster {} counts this node as a member", claim.cluster)),
                None => local.promise.set(&plan).await?,
            },
            Step::Found(plan, secret) => {
                local.promise.set(&plan).await?;
                let raft_id = plan.raft_id_of(&local.member()).ok_or("the founding plan does not list this node")?;
                let body = JoinRequest {
                    raft_id,
                    leader: local.member(),
                    members: plan.addresses(),
                    feature_level: plan.feature_level,
                    secret,
                };
                return Ok(Some(Envelope { cluster: plan.cluster_id, from: raft_id, to: 0, body }));
            }
        }
    }
    Ok(None)
}

fn report(local: &LocalNode, reason: String) {
    if local.lifecycle.founding_status().as_ref() != Some(&reason) {
        tracing::info!(reason, "waiting for the peers before a cluster is created");
        local.lifecycle.set_founding_status(Some(reason));
    }
}

async fn next_step(survey: &Survey) -> Step {
    let local = &*survey.local;
    let (own, urls) = (local.member(), &local.options().peers);
    let (mut empty, mut members, mut obstacle) = (Vec::new(), Vec::new(), None);
    let responses = survey.ask_all(urls).await;
    for (url, response) in urls.iter().zip(responses) {
        match response {
            // `Peers` names this node by another URL.
            Ok(status) if status.node == own => {}
            Ok(status) if status.phase == Phase::Member => match status.plan {
                Some(plan) if plan.raft_id_of(&own).is_some() => {
                    return Step::Found(plan, status.secret.filter(|_| local.identity.may_share_secret()));
                }
                _ => members.push(url.clone()),
            },
            Ok(status) if status.phase == Phase::Waiting && survey.phase() == Phase::Candidate => {}
            Ok(status) => match check_founder(survey, url, &status).await {
                Ok(()) => empty.push(status),
                Err(reason) => obstacle = Some(reason),
            },
            Err(error) => obstacle = Some(format!("{url} has not confirmed that it is empty: {error}")),
        }
    }
    if !members.is_empty() {
        return Step::Register(members);
    }
    obstacle.map_or_else(|| step_among_empty(local, &empty), Step::Wait)
}

/// Checks that the empty node at `url` is a founder, and that Raft will reach it.
async fn check_founder(survey: &Survey, url: &str, status: &FormationStatus) -> Result<(), String> {
    if status.phase == Phase::Joining {
        return Err(format!("{url} is about to create or rejoin a cluster"));
    }
    if status.phase != survey.phase() {
        return Err(format!("{url} does not have the same BootstrapExpect: set it on every founder"));
    }
    let advertised = &status.node.url;
    if advertised != url && !survey.ask(advertised).await.is_ok_and(|there| there.node == status.node) {
        return Err(format!("{url} does not respond at its AdvertiseUrl {advertised}: correct that setting"));
    }
    Ok(())
}

/// The step after every peer has confirmed that it is empty.
fn step_among_empty(local: &LocalNode, others: &[FormationStatus]) -> Step {
    let environment = &local.environment;

    // Sorting by name gives all founders the same list, and with it the same Raft ids.
    let mut founders: Vec<Member> = others.iter().map(|status| status.node.clone()).chain([local.member()]).collect();
    founders.sort_by(|a, b| a.name.cmp(&b.name));
    if let Some(pair) = founders.windows(2).find(|pair| pair[0].name == pair[1].name) {
        return Step::Wait(format!("two founders have the NodeID {:?}: give each its own", pair[0].name));
    }
    let expected = local.options().bootstrap_expect;
    if expected > 0 && founders.len() != expected {
        return Step::Wait(format!("Peers does not name {expected} different founders that include this node"));
    }

    // Only the first founder proposes, so plans do not compete. `first` is `None` on that node. A plan is outdated
    // once a founder is emptied or changes its version.
    let feature_level = others.iter().map(|status| status.feature_level).fold(environment.feature_level, u64::min);
    let is_current = |plan: &FoundingPlan| plan.founders == founders && plan.feature_level == feature_level;
    let promised = local.promise.get();
    let first = others.iter().find(|status| founders.first() == Some(&status.node));
    let proposed = first.map_or(&promised, |first| &first.plan).clone().filter(is_current);
    let plan = match (proposed, first) {
        (Some(plan), _) => plan,
        (None, Some(first)) => return wait_for_promise(first),
        (None, None) => FoundingPlan { cluster_id: cluster_id::generate(environment), feature_level, founders },
    };

    // No founder becomes a member until every promise is durable.
    if promised.as_ref() != Some(&plan) {
        return Step::Promise(plan);
    }
    if let Some(missing) = others.iter().find(|status| status.plan != promised) {
        return wait_for_promise(missing);
    }

    // Without a configured secret, the first founder generates one, and the others receive it in their next survey.
    match first {
        _ if !local.identity.may_share_secret() => Step::Found(plan, None),
        Some(first) => Step::Wait(format!("{} has not generated the cluster secret yet", first.node.url)),
        None => Step::Found(plan, Some(Secret::random_in(&environment.random).reveal().to_owned())),
    }
}

fn wait_for_promise(founder: &FormationStatus) -> Step {
    Step::Wait(format!("{} has not promised a cluster of the same founders yet", founder.node.url))
}
