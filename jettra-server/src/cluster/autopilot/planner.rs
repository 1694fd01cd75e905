//! Computes the autopilot's steps, as a pure function. The status, a dry run and the leader's actions all use it.

use std::cmp::Reverse;
use std::time::Duration;

use super::input::{Condition, Input, Member};
use crate::cluster::status::zones::{Seat, better_spread};

/// Members are named by Raft id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Transfer(u64),
    /// A transfer to a voter that reaches a member which the leader does not.
    Reconnect(u64),
    Replace {
        dead: u64,
        spare: u64,
    },
    Rebalance {
        voter: u64,
        spare: u64,
    },
    Promote(u64),
    Demote(u64),
    Remove(u64),
}

impl Action {
    /// The name in the API and the event log.
    pub fn name(self) -> &'static str {
        match self {
            Action::Transfer(_) | Action::Reconnect(_) => "transfer",
            Action::Rebalance { .. } => "rebalance",
            Action::Replace { .. } => "replace",
            Action::Promote(_) => "promote",
            Action::Demote(_) => "demote",
            Action::Remove(_) => "remove",
        }
    }

    /// The member that gains a vote.
    pub fn promoted(self) -> Option<u64> {
        match self {
            Action::Replace { spare, .. } | Action::Rebalance { spare, .. } | Action::Promote(spare) => Some(spare),
            _ => None,
        }
    }

    /// The member that loses its vote.
    pub fn demoted(self) -> Option<u64> {
        match self {
            Action::Replace { dead: voter, .. } | Action::Rebalance { voter, .. } | Action::Demote(voter) => {
                Some(voter)
            }
            _ => None,
        }
    }
}

#[derive(Debug, Clone)]
pub struct Step {
    /// `None` if the step only explains why nothing happens.
    pub action: Option<Action>,
    pub node: Option<String>,
    pub reason: String,
    pub due_in: Duration,
}

impl Step {
    fn new(action: Action, member: &Member, due_in: Duration, reason: String) -> Self {
        Step { action: Some(action), node: Some(member.name.clone()), reason, due_in }
    }

    fn blocked(member: Option<&Member>, reason: String) -> Self {
        Step { action: None, node: member.map(|member| member.name.clone()), reason, due_in: Duration::ZERO }
    }
}

/// The steps in order of importance. The leader takes the first one that is due, and then plans again.
pub fn plan(input: &Input) -> Vec<Step> {
    if input.is_changing {
        return vec![Step::blocked(None, "a membership change is in progress".to_owned())];
    }
    if !input.quorum().holds() {
        return vec![Step::blocked(None, "the healthy voters are not a majority".to_owned())];
    }

    let mut steps = Vec::new();
    if input.policy.voters > 0 {
        steps.extend(voter_changes(input));
        steps.extend(input.members.iter().filter_map(|member| removal(input, member)));
        steps.extend(rebalancing(input));
    }
    steps.extend(reconnection(input).or_else(|| transfer(input)));
    steps
}

/// Each change assumes the ones before it, so it is never due earlier than they are.
fn voter_changes(input: &Input) -> Vec<Step> {
    let replace_after = Duration::from_millis(input.policy.replace_after_ms);
    let is_dead_voter = |member: &&Member| member.is_voter && !member.is_replica && member.condition == Condition::Dead;
    let mut dead: Vec<&Member> = input.members.iter().filter(is_dead_voter).collect();
    dead.sort_by_key(|member| Reverse(member.unchanged_for));

    let mut after = input.clone();
    let mut earliest = Duration::ZERO;
    let mut steps = Vec::new();
    for member in dead {
        let step = replacement(&after, member, earliest.max(replace_after.saturating_sub(member.unchanged_for)));
        if let Some(action) = step.action {
            assume(&mut after, action);
            earliest = step.due_in;
        }
        steps.push(step);
    }

    if after.is_short() {
        steps.push(promotion(&after, earliest.max(replace_after.saturating_sub(input.short_for))));
    }
    steps
}

fn assume(input: &mut Input, action: Action) {
    for member in &mut input.members {
        if [action.promoted(), action.demoted()].contains(&Some(member.raft_id)) {
            member.is_voter = !member.is_voter;
            member.is_replica = !member.is_voter;
        }
    }
    debug_assert!(input.quorum().holds(), "only dead voters leave and only healthy ones enter");
}

fn replacement(input: &Input, dead: &Member, earliest: Duration) -> Step {
    if dead.is_exempt() {
        return exemption(dead);
    }
    let name = &dead.name;
    let cause = format!("{name} has been inactive for {} s", dead.unchanged_for.as_secs());

    if input.has_surplus() {
        let reason = format!("demote {name}, because {cause} and only {} voters are wanted", input.policy.voters);
        return Step::new(Action::Demote(dead.raft_id), dead, earliest, reason);
    }
    let Some((spare, due_in)) = best_spare(input, earliest) else {
        return Step::blocked(Some(dead), format!("{cause}, but no healthy spare can replace it"));
    };
    let reason = format!("replace {name} with {}, because {cause}", describe_spare(spare));
    Step::new(Action::Replace { dead: dead.raft_id, spare: spare.raft_id }, dead, due_in, reason)
}

fn promotion(input: &Input, earliest: Duration) -> Step {
    let cause = format!("the cluster has {} of {} wanted voters", input.quorum().voters, input.policy.voters);
    let Some((spare, due_in)) = best_spare(input, earliest) else {
        return Step::blocked(None, format!("{cause}, but there is no healthy spare"));
    };
    let reason = format!("promote {}, because {cause}", describe_spare(spare));
    Step::new(Action::Promote(spare.raft_id), spare, due_in, reason)
}

fn removal(input: &Input, member: &Member) -> Option<Step> {
    if !member.placement.replaced || member.is_voter || member.condition != Condition::Dead {
        return None;
    }
    if member.is_exempt() {
        return Some(exemption(member));
    }

    if member.is_running {
        return Some(Step::blocked(
            Some(member),
            format!("{} has lost its vote, but stays because it runs", member.name),
        ));
    }

    let due_in = Duration::from_millis(input.policy.remove_after_ms).saturating_sub(member.unchanged_for);
    let seconds = member.unchanged_for.as_secs();
    let reason = format!("remove {}, because it has lost its vote and stayed inactive for {seconds} s", member.name);
    Some(Step::new(Action::Remove(member.raft_id), member, due_in, reason))
}

/// Gives a spare the vote of a running voter in a more crowded zone.
fn rebalancing(input: &Input) -> Option<Step> {
    let mut voters = input.members.iter().filter(|member| member.is_voter);
    if !input.rebalances || input.is_short() || !voters.all(|voter| is_candidate(voter) && !voter.is_replica) {
        return None;
    }

    let seat = |member: &Member| Seat {
        raft_id: member.raft_id,
        placement: member.placement.clone(),
        is_leader: member.is_leader,
        is_voter: member.is_voter,
        is_available: is_candidate(member) && member.reaches_everyone,
    };
    let (voter, spare) = better_spread(&input.members.iter().map(seat).collect::<Vec<_>>())?;
    let voter = &input.members[voter];
    let spare = &input.members[spare];

    // A preferred member takes over first, and then keeps its vote as the leader.
    if input.members.iter().any(|leader| leader.is_leader && leader.placement.priority < voter.placement.priority) {
        return None;
    }

    // During the swap, the majority may depend on any of these members.
    let involved = input.members.iter().filter(|member| member.is_voter).chain([spare]);
    let stable_for = involved.map(|member| member.unchanged_for).min()?;
    let due_in = Duration::from_millis(input.policy.stable_ms).saturating_sub(stable_for);

    let reason =
        format!("give the vote of {} to {}, to spread the voters over the zones", voter.name, describe_spare(spare));
    Some(Step::new(Action::Rebalance { voter: voter.raft_id, spare: spare.raft_id }, voter, due_in, reason))
}

/// Moves leadership to a voter that reaches a member which the leader does not. That outranks the priorities.
fn reconnection(input: &Input) -> Option<Step> {
    let cut_off = input.members.iter().find(|member| member.is_cut_off)?;
    let is_hub = |member: &&Member| member.reaches_everyone && !member.is_replica && can_take_over(member);
    let mut hubs: Vec<&Member> = input.members.iter().filter(is_hub).collect();
    hubs.sort_by_key(|member| Reverse(member.placement.priority));
    let (target, due_in) = first_stable(input, &hubs, Duration::ZERO)?;

    let cause = format!("it reaches {}, and the leader does not", cut_off.name);
    if input.is_backing_off {
        let reason = format!("{} should lead, because {cause}, but the last transfer is too recent", target.name);
        return Some(Step::blocked(Some(target), reason));
    }
    let reason = format!("transfer leadership to {}, because {cause}", target.name);
    Some(Step::new(Action::Reconnect(target.raft_id), target, due_in, reason))
}

/// A leader with a wrong clock would pass leadership on again.
fn can_take_over(member: &Member) -> bool {
    is_candidate(member) && member.may_lead && member.has_correct_clock
}

fn exemption(member: &Member) -> Step {
    let verb = if member.placement.stopped { "stopped" } else { "paused" };
    Step::blocked(Some(member), format!("{} is left alone, because an operator has {verb} it", member.name))
}

fn transfer(input: &Input) -> Option<Step> {
    let leader = input.members.iter().find(|member| member.is_leader)?;
    let own = leader.placement.priority;
    let is_preferred = |member: &&Member| member.is_voter && !member.is_replica && member.placement.priority > own;
    let mut preferred: Vec<&Member> = input.members.iter().filter(is_preferred).collect();
    preferred.sort_by_key(|member| Reverse(member.placement.priority));
    let first = *preferred.first()?;

    preferred.retain(|member| can_take_over(member));
    let Some((target, due_in)) = first_stable(input, &preferred, Duration::ZERO) else {
        let reason = format!("{} has a higher priority than the leader, but is paused or not healthy", first.name);
        return Some(Step::blocked(Some(first), reason));
    };
    if input.is_backing_off {
        let reason =
            format!("{} has a higher priority than the leader, but the last transfer is too recent", target.name);
        return Some(Step::blocked(Some(target), reason));
    }

    let reason = format!(
        "transfer leadership to {}, because it has priority {} and {} has {own}",
        target.name, target.placement.priority, leader.name
    );
    Some(Step::new(Action::Transfer(target.raft_id), target, due_in, reason))
}

/// Prefers the zone with the fewest voters that will stay, then a known zone, then the highest priority.
fn best_spare(input: &Input, earliest: Duration) -> Option<(&Member, Duration)> {
    let stays = |member: &&Member| member.is_voter && (member.condition != Condition::Dead || member.is_exempt());
    let is_spare = |member: &&Member| member.placement.spare && !member.is_voter && is_candidate(member);

    let mut spares: Vec<&Member> = input.members.iter().filter(is_spare).collect();
    spares.sort_by_key(|spare| {
        let zone = &spare.placement.zone;
        let neighbors = input.members.iter().filter(stays).filter(|voter| voter.placement.zone == *zone).count();
        (neighbors, zone.is_none(), Reverse(spare.placement.priority))
    });
    first_stable(input, &spares, earliest)
}

fn is_candidate(member: &Member) -> bool {
    member.condition == Condition::Healthy && !member.is_exempt()
}

/// The candidate whose stable period ends first, and the time until then, which is at least `earliest`.
///
/// All but the first of `ranked` need twice the period. So the best candidate wins even if it became healthy a moment
/// after the others, but cannot block them by failing again and again.
fn first_stable<'a>(input: &Input, ranked: &[&'a Member], earliest: Duration) -> Option<(&'a Member, Duration)> {
    let period = Duration::from_millis(input.policy.stable_ms);
    let waits = ranked.iter().enumerate().map(|(rank, &member)| {
        let needed = if rank == 0 { period } else { period * 2 };
        (member, needed.saturating_sub(member.unchanged_for).max(earliest))
    });
    waits.min_by_key(|(_, wait)| *wait)
}

fn describe_spare(spare: &Member) -> String {
    match &spare.placement.zone {
        Some(zone) => format!("the spare {} in zone {zone}", spare.name),
        None => format!("the spare {}", spare.name),
    }
}
