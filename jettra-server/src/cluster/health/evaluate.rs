//! The pure function from observations to verdicts and at most one handover.

use std::collections::BTreeSet;

use super::observations::{Member, Observations};
use super::stall::CLEARLY_FASTER;
use super::verdicts::{Condition, Fault, FaultKind, Handover, Verdicts};
use super::vitals::{Space, Vitals, Wait};

/// The additional time for a link that may only be slow to connect. A setup of 10 s is supported.
const SLOW_SETUP_MS: u64 = 11_000;
/// No command takes this multiple of the stall limit.
const MAX_COMMAND_LIMITS: u64 = 15;

pub fn evaluate(observed: &Observations) -> Verdicts {
    let mut verdicts = Verdicts { own_id: observed.own_id, leader: observed.leader, ..Verdicts::default() };
    for (member, vitals) in observed.reachable() {
        verdicts.reachable.insert(member.id);
        verdicts.responding.extend(&vitals.reaches);
        verdicts.faults.extend(faults_of(observed, member, vitals));
    }
    verdicts.faults.sort_by_key(|fault| (fault.kind, fault.id));
    verdicts.is_left_behind = verdicts.condition(observed.own_id) == Condition::Stalled && is_superseded(observed);

    if observed.leader == Some(observed.own_id) && !verdicts.is_left_behind {
        let is_sound = |member: &Member, vitals: &Vitals| {
            verdicts.condition(member.id) == Condition::Healthy && vitals.space < Space::Marginal
        };
        let sound = successors(observed, &verdicts, is_sound);

        // Without a fault to escape, a transfer must not disconnect a member that serves now.
        let cuts_off_nobody = |id: &u64| {
            let mut serving =
                observed.reachable().map(|(other, _)| other.id).filter(|other| !verdicts.is_impaired(*other));
            serving.all(|other| !observed.is_failing(other, *id) && !observed.is_failing(*id, other))
        };
        verdicts.successors = sound.into_iter().map(|(member, _)| member.id).filter(cuts_off_nobody).collect();
        verdicts.hubs = hubs(observed, &verdicts);
        verdicts.handover = verdicts.faults.iter().find_map(|fault| handover_for(observed, &verdicts, fault));
    }
    verdicts
}

fn hubs(observed: &Observations, verdicts: &Verdicts) -> BTreeSet<u64> {
    let is_hub = |(hub, vitals): &(&Member, &Vitals)| {
        let is_linked = |other: &Member| {
            let is_cut_off = other.id != hub.id && verdicts.is_cut_off(other.id);
            !observed.is_failing(other.id, hub.id) && (!is_cut_off || vitals.reaches.contains(&other.id))
        };
        vitals.failing.is_empty() && observed.members.iter().all(is_linked)
    };
    observed.reachable().filter(is_hub).map(|(hub, _)| hub.id).collect()
}

fn faults_of(observed: &Observations, member: &Member, vitals: &Vitals) -> Vec<Fault> {
    let fault = |kind, for_ms| Fault { kind, id: member.id, name: member.name.clone(), peer: None, for_ms };
    let mut faults = Vec::new();

    // A disk that has just stalled gets less time, so that one late fsync does not make it look sound for long.
    if vitals.sync.peak_ms >= observed.limit_ms && vitals.sync.current_ms >= observed.limit_ms / CLEARLY_FASTER {
        faults.push(fault(FaultKind::Disk, vitals.sync.current_ms));
    }
    if is_apply_stalled(observed, vitals) {
        faults.push(fault(FaultKind::Apply, vitals.apply.current_ms));
    }
    if vitals.space == Space::Full {
        faults.push(fault(FaultKind::FullDisk, 0));
    }

    for link in &vitals.failing {
        let limit_ms = if link.is_blocked { observed.limit_ms } else { observed.limit_ms + SLOW_SETUP_MS };
        if link.for_ms >= limit_ms
            && let Some(peer) = observed.member(link.to)
        {
            faults.push(Fault { peer: Some((peer.id, peer.name.clone())), ..fault(FaultKind::Link, link.for_ms) });
        }
    }
    faults
}

/// Distinguishes a stalled `apply` from an expensive command, which must not take all nodes out of service.
fn is_apply_stalled(observed: &Observations, vitals: &Vitals) -> bool {
    if vitals.apply.current_ms < observed.limit_ms {
        return false;
    }
    if vitals.apply.current_ms >= MAX_COMMAND_LIMITS * observed.limit_ms {
        return true;
    }

    // A single node has no comparison, but an expensive command would use the CPU.
    if observed.members.len() == 1 {
        return vitals.apply_idle_ms >= 2 * observed.limit_ms;
    }
    observed.reachable().any(|(_, other)| has_overtaken(other, vitals))
}

/// Whether `other` has applied the entries for which `slow` waits, in a fraction of the time.
fn has_overtaken(other: &Vitals, slow: &Vitals) -> bool {
    other.applied >= slow.applying && is_clearly_faster(other.apply, slow.apply)
}

fn is_clearly_faster(other: Wait, slow: Wait) -> bool {
    other.peak_ms <= slow.current_ms / CLEARLY_FASTER
}

/// Whether another node has replaced this one as the leader, or leads in a term that this one has not stored.
fn is_superseded(observed: &Observations) -> bool {
    let others = observed.reachable().filter(|(member, _)| member.id != observed.own_id);
    let Some(term) = others.filter_map(|(_, vitals)| vitals.leads_in).max() else { return false };
    term > observed.term || (term == observed.term && observed.has_led_while_stalled)
}

/// The handover that `fault` calls for, if it disables this leader and another voter is clearly better off.
fn handover_for(observed: &Observations, verdicts: &Verdicts, fault: &Fault) -> Option<Handover> {
    let own_id = observed.own_id;
    let own = observed.member(own_id)?.vitals.as_ref()?;

    let disables_leader = match fault.kind {
        FaultKind::Disk | FaultKind::Apply => fault.id == own_id && fault.for_ms >= observed.limit_ms,
        FaultKind::FullDisk => fault.id == own_id,
        // While a majority can call the leader, the fault more likely lies with the caller.
        FaultKind::Link => {
            fault.peer_id() == Some(own_id)
                && !observed.has_majority(|member, _| verdicts.broken_link(member.id, own_id).is_none())
        }
    };
    if !disables_leader {
        return None;
    }

    let mut candidates = successors(observed, verdicts, |_, vitals| match fault.kind {
        FaultKind::Disk => is_clearly_faster(vitals.sync, own.sync),
        FaultKind::FullDisk => vitals.space == Space::Ample,
        FaultKind::Apply | FaultKind::Link => true,
    });
    candidates.retain(|(_, vitals)| fault.kind != FaultKind::Apply || has_overtaken(vitals, own));

    // A hung disk can also hold back the entries that the others need to catch up. A transfer to a voter that lacks them
    // fails, but it ends the heartbeats. This node then cannot store its vote, so the others elect one of themselves.
    let must_resign = fault.kind == FaultKind::Disk && fault.for_ms >= observed.limit_ms * 3 / 2;
    candidates.retain(|(member, _)| member.is_caught_up || must_resign);

    let (best, _) = candidates.into_iter().min_by_key(|(member, vitals)| {
        (observed.failed_target == Some(member.id), vitals.space, member.lag, member.id)
    })?;
    debug_assert!(best.is_voter && best.id != own_id);
    Some(Handover { to: best.id, fault: fault.clone() })
}

/// The other voters that pass `is_fit`, and that could lead a majority of such voters.
fn successors<'a>(
    observed: &'a Observations,
    verdicts: &Verdicts,
    is_fit: impl Fn(&Member, &Vitals) -> bool,
) -> Vec<(&'a Member, &'a Vitals)> {
    let mut found = Vec::new();
    for (candidate, vitals) in observed.reachable() {
        let can_take_over = candidate.id != observed.own_id
            && candidate.is_voter
            && candidate.is_electable
            && verdicts.condition(candidate.id) != Condition::Stalled
            && !observed.is_failing(observed.own_id, candidate.id);
        let would_follow = |voter: &Member, vitals: &Vitals| {
            is_fit(voter, vitals)
                && verdicts.fault(voter.id, FaultKind::Disk).is_none()
                && !observed.is_failing(voter.id, candidate.id)
                && !observed.is_failing(candidate.id, voter.id)
        };

        if can_take_over && is_fit(candidate, vitals) && observed.has_majority(would_follow) {
            found.push((candidate, vitals));
        }
    }
    found
}
