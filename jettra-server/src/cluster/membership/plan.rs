//! Computes whether a membership change, pause or stop is safe, as a pure function of a [`MembershipView`].
//!
//! A dry run and the real operation use the same verdict, so they cannot disagree.

use std::time::Duration;

use jettra_client::wire::{ErrorCode, Quorum, Role, Status, ZoneStatus};
use serde::Serialize;

use crate::cluster::status::view::{MemberState, MembershipView, Unready};
use crate::cluster::status::zones::{describe_risk, zones};
use crate::error::{Error, Result};
use crate::state::MemberDoc;

/// The maximum lag, in entries, of a member that is promoted to voter or receives leadership.
pub const MAX_READY_LAG: u64 = 100;
/// Leadership is not transferred to a voter without contact for this long.
const MAX_CONTACT_AGE: Duration = Duration::from_secs(1);

/// An operation on the membership. Members are identified by Raft id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Add a new node as a voter.
    Add,
    /// Add a new node as a read replica.
    AddReplica,
    /// Promote a non-voting member to voter.
    Promote(u64),
    /// Demote a voter to read replica.
    Demote(u64),
    /// Register a node that is already a member, which changes nothing.
    Keep,
    /// Transfer leadership to the member. The voters do not change.
    Lead(u64),
    /// Stop the member's process. It remains a member.
    Stop(u64),
    /// Remove the member from the cluster.
    Remove(u64),
    /// Prevent the member from leading. It still votes.
    Pause(u64),
    /// Allow a paused member to lead again.
    Resume(u64),
}

/// Whether an action is allowed, and how it affects the quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Whether the action may proceed.
    pub allowed: bool,
    /// The quorum before the action.
    pub before: Quorum,
    /// The quorum after the action.
    pub after: Quorum,
    /// A human-readable explanation of the verdict.
    pub reason: String,
    /// For a rejected action: the step to take first, with a command if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// For a stop: the zones afterwards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    zones: Vec<ZoneStatus>,
    /// The error code of a rejection.
    #[serde(skip)]
    code: ErrorCode,
    /// Whether `"force":true` overrides the rejection.
    #[serde(skip)]
    pub forceable: bool,
}

impl Verdict {
    /// Turns this verdict into a rejection with `error`, for a reason that is unrelated to the quorum.
    #[must_use]
    pub fn refused(self, error: &Error) -> Self {
        let reason = error.message().to_owned();
        Verdict { allowed: false, after: self.before, reason, next: None, code: error.code(), forceable: false, ..self }
    }

    #[must_use]
    pub fn with_reason(self, reason: String) -> Self {
        Verdict { reason, ..self }
    }

    /// Adds whether the cluster could still lose a zone after `action`. That never changes `allowed`.
    #[must_use]
    pub fn with_zones(mut self, view: &MembershipView, docs: &[MemberDoc], action: Action) -> Self {
        self.zones = zones(&after(view, action), docs);
        if self.after.holds() && !self.zones.is_empty() {
            let risk = describe_risk(&self.zones);
            self.reason.push_str("; afterwards, ");
            self.reason
                .push_str(risk.as_deref().unwrap_or("the majority would survive the loss of any one named zone"));
        }
        self
    }

    /// Succeeds if the action is allowed, or if `force` is set and the rejection can be overridden.
    ///
    /// # Errors
    /// The rejection, with the quorum before and after the action and the suggested next step.
    pub fn permit(self, force: bool) -> Result<()> {
        if self.allowed || (force && self.forceable) { Ok(()) } else { Err(self.into_error()) }
    }

    fn into_error(self) -> Error {
        let detail = |q: Quorum| serde_json::to_value(q).unwrap_or_default();
        let mut message = format!("rejected: {} (before: {}; after: {})", self.reason, self.before, self.after);
        if let Some(next) = &self.next {
            message.push_str("; next: ");
            message.push_str(next);
        }
        if self.forceable {
            message.push_str("; or retry with \"force\":true");
        }
        let error = Error::new(self.code, message);
        let error = error.with("before", detail(self.before)).with("after", detail(self.after));
        match self.next {
            Some(next) => error.with("next", next),
            None => error,
        }
    }

    /// Adjusts the verdict of a dry run: without a current majority, no membership change can commit, whatever its result.
    pub fn require_current_majority(self) -> Verdict {
        if self.before.holds() || !self.allowed {
            return self;
        }
        let reason =
            "this change needs a majority of the voters, and too few are active: start an inactive voter first"
                .to_owned();
        Verdict { allowed: false, forceable: false, code: ErrorCode::NoLeader, reason, ..self }
    }
}

/// Computes the verdict for `action`. The suggested commands address the node at `url`.
pub fn judge(view: &MembershipView, action: Action, url: &str) -> Verdict {
    let then = after(view, action);
    let (before, after) = (view.quorum(), then.quorum());
    debug_assert!(before.voters.abs_diff(after.voters) <= 1, "an action changes at most one vote");

    let name = |id: u64| view.member(id).map_or_else(|| format!("raft id {id}"), |m| m.id.clone());
    let (what, target) = match action {
        Action::Add => ("adding the node".to_owned(), None),
        Action::AddReplica => ("adding the node as a read replica, which does not vote,".to_owned(), None),
        Action::Promote(id) => (format!("promoting {}", name(id)), Some(id)),
        Action::Demote(id) => (format!("demoting {}", name(id)), Some(id)),
        Action::Keep => ("the node is already a member, so registering it".to_owned(), None),
        Action::Lead(id) => (format!("transferring leadership to {}", name(id)), Some(id)),
        Action::Stop(id) => (format!("stopping {}", name(id)), Some(id)),
        Action::Remove(id) => (format!("removing {}", name(id)), Some(id)),
        Action::Pause(id) => (format!("pausing {}", name(id)), Some(id)),
        Action::Resume(id) => (format!("resuming {}", name(id)), Some(id)),
    };
    let counts = format!(
        "{what} leaves {} of {} voters active, and a majority is {}",
        after.active, after.voters, after.majority
    );
    let done = Verdict {
        allowed: true,
        before,
        after,
        reason: counts.clone(),
        next: None,
        zones: Vec::new(),
        code: ErrorCode::QuorumAtRisk,
        forceable: false,
    };
    let refuse = |reason: String, code, forceable| Verdict {
        allowed: false,
        reason,
        next: Some(next_step(view, target, url)),
        code,
        forceable,
        ..done.clone()
    };
    let Some(target) = target.and_then(|id| view.member(id)) else { return done };
    if let Action::Lead(_) = action {
        return match why_not_lead(target) {
            Some(why) if !target.leads => {
                let refused = refuse(format!("{what} is not possible: it {why}"), ErrorCode::Conflict, false);
                Verdict { next: Some(next_to_lead(target, url)), ..refused }
            }
            _ => done,
        };
    }
    if let Action::Promote(_) = action {
        let silent = !target.voter && !target.active();
        let reason =
            format!("{what} is not possible now: it is unreachable, and its vote would count toward the majority");
        let next = Some(format!("start {} at {}", target.id, target.url));
        return if silent { Verdict { next, ..refuse(reason, ErrorCode::Conflict, false) } } else { done };
    }
    // The remaining actions threaten the quorum only if they affect a voter. Stopping an inactive voter changes nothing.
    let takes_its_vote = matches!(action, Action::Remove(_) | Action::Demote(_));
    let touches_a_voter = target.voter && (target.active() || takes_its_vote || matches!(action, Action::Pause(_)));
    if !touches_a_voter || matches!(action, Action::Resume(_)) {
        return done;
    }
    let hands_over = target.leads && (takes_its_vote || matches!(action, Action::Pause(_)));
    if after.voters == 0 {
        return refuse(format!("{what} would remove the last voter"), ErrorCode::QuorumAtRisk, false);
    }
    if !after.holds() && !matches!(action, Action::Pause(_)) {
        // A membership change also needs a majority of the new voters to commit, so only a stop can be forced.
        let forceable = matches!(action, Action::Stop(_));
        return refuse(format!("{counts}: writes would stop"), ErrorCode::QuorumAtRisk, forceable);
    }
    // Being reachable is not enough: commits would wait for a voter that lags, is draining or has a fault.
    let ready = then.voters().filter(|m| m.active() && m.unready.is_none()).count() as u64;
    if target.active()
        && !matches!(action, Action::Pause(_))
        && ready < after.majority
        && let Some((member, why)) = then.voters().filter(|m| m.active()).find_map(|m| Some((m, m.unready?)))
    {
        let reason = format!("{counts}, but {} {}: writes would stall", member.id, why.describe());
        let next = Some(format!("wait until {} is ready: curl {}/readyz", member.id, member.url));
        return Verdict { next, ..refuse(reason, ErrorCode::QuorumAtRisk, !matches!(action, Action::Demote(_))) };
    }
    let electable = |view: &MembershipView| view.voters().any(|m| m.active() && !m.paused);
    if electable(view) && !electable(&then) {
        let forceable = !matches!(action, Action::Pause(_) | Action::Demote(_));
        return refuse(
            format!("{what} leaves no voter that can be elected: the others are paused or unreachable"),
            ErrorCode::QuorumAtRisk,
            forceable,
        );
    }
    if hands_over && !view.voters().any(|m| !m.leads && why_not_lead(m).is_none()) {
        let reason = format!("{what} is not possible now: it is the leader, and no other voter has caught up");
        return refuse(reason, ErrorCode::Conflict, false);
    }
    done
}

/// Predicts the membership after `action`.
fn after(view: &MembershipView, action: Action) -> MembershipView {
    let mut then = view.clone();
    let member = |members: &mut Vec<MemberState>, id: u64, change: &dyn Fn(&mut MemberState)| {
        members.iter_mut().filter(|m| m.raft_id == id).for_each(change);
    };
    match action {
        Action::Add => then.members.push(MemberState {
            id: String::new(),
            raft_id: 0,
            url: String::new(),
            voter: true,
            replica: false,
            leads: false,
            role: Role::Follower,
            status: Status::Active,
            gone: false,
            paused: false,
            silence: None,
            lag: None,
            unready: None,
            is_quarantined: false,
        }),
        Action::Keep | Action::AddReplica | Action::Lead(_) => {}
        Action::Promote(id) => member(&mut then.members, id, &|m| m.voter = true),
        Action::Demote(id) => member(&mut then.members, id, &|m| m.voter = false),
        Action::Stop(id) => member(&mut then.members, id, &|m| m.status = Status::Inactive),
        Action::Remove(id) => then.members.retain(|m| m.raft_id != id),
        Action::Pause(id) => member(&mut then.members, id, &|m| m.paused = true),
        Action::Resume(id) => member(&mut then.members, id, &|m| m.paused = false),
    }
    then
}

/// The reason why `member` cannot take over leadership, or `None` if it can.
pub fn why_not_lead(member: &MemberState) -> Option<&'static str> {
    if !member.voter {
        return Some("does not vote");
    }
    if member.paused {
        return Some("is paused");
    }
    if member.is_quarantined {
        return Some("has data that differs from that of the majority");
    }
    if !member.active() || member.silence.is_none_or(|s| s >= MAX_CONTACT_AGE) {
        return Some("is unreachable");
    }
    if member.lag.is_none_or(|lag| lag > MAX_READY_LAG) {
        return Some(Unready::Behind.describe());
    }
    member.unready.map(Unready::describe)
}

/// Suggests the step that would make `target` eligible for leadership.
fn next_to_lead(target: &MemberState, url: &str) -> String {
    let MemberState { id, url: at, .. } = target;
    if target.is_quarantined {
        return format!("repair {id} as the doctor advises: curl {url}/api/cluster/doctor");
    }
    if !target.voter && target.replica {
        return format!(
            "promote {id}, then transfer leadership: curl -X POST {url}/api/cluster/promote -d \
             '{{\"node\":\"{id}\"}}'"
        );
    }
    if target.voter && target.paused {
        return format!("resume {id}: curl -X POST {url}/api/cluster/resume -d '{{\"node\":\"{id}\"}}'");
    }
    if !target.active() {
        return format!("start {id} at {at}");
    }
    format!("wait until {id} has caught up; check its lag: curl {url}/api/cluster")
}

/// Suggests the step that would make a rejected action possible.
fn next_step(view: &MembershipView, target: Option<u64>, url: &str) -> String {
    let others = || view.voters().filter(|m| Some(m.raft_id) != target);
    let call = |call: &str, id: &str| format!("curl -X POST {url}/api/cluster/{call} -d '{{\"node\":\"{id}\"}}'");
    if let Some(silent) = others().find(|m| !m.active()) {
        let since = silent.silence.map_or_else(String::new, |s| format!(" (unreachable for {} s)", s.as_secs()));
        let start = format!("start {} at {}{since}", silent.id, silent.url);
        // A removal needs a majority, so it is suggested only if there is one.
        return match view.quorum().holds() {
            true => format!("{start}, or remove it: {}", call("deregister", &silent.id)),
            false => start,
        };
    }
    if let Some(paused) = others().find(|m| m.paused) {
        return format!("resume {}: {}", paused.id, call("resume", &paused.id));
    }
    if view.voters().count() < 3 {
        return format!(
            "add a node: curl -X POST {url}/api/cluster/register -d '{{\"url\":\"http://<host>:<port>\"}}'"
        );
    }
    format!("check the members and their lag: curl {url}/api/cluster")
}

#[cfg(test)]
mod tests {
    use super::*;

    const URL: &str = "http://localhost:8080";

    /// A view of voters with ids from 1, active as given. The first is the leader.
    fn voters(active: &[bool]) -> MembershipView {
        let members = active.iter().zip(1..).map(|(active, id)| MemberState {
            id: format!("node{id}"),
            raft_id: id,
            url: format!("http://localhost:808{id}"),
            voter: true,
            replica: false,
            leads: id == 1,
            role: if id == 1 { Role::Leader } else { Role::Follower },
            status: if *active { Status::Active } else { Status::Inactive },
            gone: !active,
            paused: false,
            silence: Some(if *active { Duration::ZERO } else { Duration::from_secs(12) }),
            lag: Some(0),
            unready: None,
            is_quarantined: false,
        });
        MembershipView { members: members.collect(), is_joint: false }
    }

    fn judge(view: &MembershipView, action: Action) -> Verdict {
        super::judge(view, action, URL)
    }

    #[test]
    fn three_healthy_voters_can_lose_one() {
        let all = voters(&[true, true, true]);
        let stop = judge(&all, Action::Stop(2));
        assert!(stop.allowed);
        assert_eq!(stop.before, Quorum { voters: 3, active: 3, majority: 2, failure_tolerance: 1 });
        assert_eq!(stop.after, Quorum { voters: 3, active: 2, majority: 2, failure_tolerance: 0 });
        assert!(judge(&all, Action::Remove(1)).allowed);
    }

    #[test]
    fn with_one_down_no_other_may_stop_but_the_dead_one_may_go() {
        let all = voters(&[true, true, false]);
        let refused = judge(&all, Action::Stop(1));
        assert!(!refused.allowed && refused.forceable);
        let next = refused.next.clone().unwrap();
        assert!(
            next.contains(r#"curl -X POST http://localhost:8080/api/cluster/deregister -d '{"node":"node3"}'"#),
            "{next}"
        );
        let error = refused.into_error();
        assert_eq!(error.code(), ErrorCode::QuorumAtRisk);
        assert!(error.message().contains("before: 3 voters, 2 active, 2 are a majority, 0 can be lost"), "{error}");
        assert!(judge(&all, Action::Stop(3)).allowed, "it is down already");
        assert!(judge(&all, Action::Remove(3)).allowed);
        assert!(!judge(&all, Action::Remove(1)).allowed);
    }

    #[test]
    fn the_last_voter_stays_even_under_force_and_a_learner_is_free_to_go() {
        let mut one = voters(&[true]);
        let last = judge(&one, Action::Remove(1));
        assert!(!last.allowed && !last.forceable);
        assert!(!judge(&one, Action::Stop(1)).allowed);
        one.members.push(MemberState {
            id: "node9".into(),
            raft_id: 9,
            voter: false,
            leads: false,
            ..one.members[0].clone()
        });
        assert!(judge(&one, Action::Remove(9)).allowed);
        assert!(judge(&one, Action::Stop(9)).allowed);
    }

    #[test]
    fn somebody_must_be_left_who_may_lead() {
        let mut all = voters(&[true, true, true]);
        assert!(judge(&all, Action::Pause(1)).allowed, "the leader hands over first");
        all.members[1].paused = true;
        all.members[2].paused = true;
        let pause = judge(&all, Action::Pause(1));
        assert!(!pause.allowed && !pause.forceable);
        assert!(pause.next.unwrap().contains("/api/cluster/resume"), "the way out is to resume one");
        assert!(!judge(&all, Action::Stop(1)).allowed);
        assert!(judge(&all, Action::Resume(2)).allowed);
    }

    #[test]
    fn replicas_do_not_count() {
        let mut all = voters(&[true, true, true]);
        all.members.push(MemberState {
            id: "node4".into(),
            raft_id: 4,
            voter: false,
            replica: true,
            leads: false,
            ..all.members[1].clone()
        });
        let three = Quorum { voters: 3, active: 3, majority: 2, failure_tolerance: 1 };
        for action in [Action::AddReplica, Action::Stop(4), Action::Remove(4), Action::Pause(4), Action::Demote(4)] {
            let verdict = judge(&all, action);
            assert!(verdict.allowed, "{action:?}");
            assert_eq!((verdict.before, verdict.after), (three, three), "{action:?}");
        }
        let lead = judge(&all, Action::Lead(4));
        assert!(!lead.allowed && lead.reason.contains("does not vote"), "{}", lead.reason);
        assert!(lead.next.unwrap().contains(r#"/api/cluster/promote -d '{"node":"node4"}'"#));

        let promoted = judge(&all, Action::Promote(4));
        assert!(promoted.allowed);
        assert_eq!(promoted.after, Quorum { voters: 4, active: 4, majority: 3, failure_tolerance: 1 });
        all.members[3].status = Status::Inactive;
        let silent = judge(&all, Action::Promote(4));
        assert!(!silent.allowed && !silent.forceable && silent.reason.contains("is unreachable"), "{}", silent.reason);
        assert!(judge(&all, Action::Promote(2)).allowed, "it votes already");
    }

    #[test]
    fn a_voter_is_demoted_where_the_rest_has_a_majority() {
        let all = voters(&[true, true, true]);
        let one = judge(&all, Action::Demote(1));
        assert!(one.allowed, "the leader hands over first");
        assert_eq!(one.after, Quorum { voters: 2, active: 2, majority: 2, failure_tolerance: 0 });
        let dead = voters(&[true, true, false]);
        assert!(judge(&dead, Action::Demote(3)).allowed, "the dead one");
        let refused = judge(&dead, Action::Demote(2));
        assert!(!refused.allowed && !refused.forceable, "nobody could finish it");
        assert_eq!(refused.into_error().code(), ErrorCode::QuorumAtRisk);
        assert!(!judge(&voters(&[true]), Action::Demote(1)).allowed, "the last one");
        let mut paused = voters(&[true, true]);
        paused.members[1].paused = true;
        assert!(!judge(&paused, Action::Demote(1)).allowed, "nobody would be left who may lead");
    }

    #[test]
    fn leadership_goes_to_who_is_heard_and_has_caught_up() {
        let mut all = voters(&[true, true, true]);
        assert!(judge(&all, Action::Lead(2)).allowed);
        assert!(judge(&all, Action::Lead(1)).allowed, "it leads already");
        all.members[1].lag = Some(MAX_READY_LAG + 1);
        let behind = judge(&all, Action::Lead(2));
        assert!(!behind.allowed && behind.reason.contains("is behind"), "{}", behind.reason);
        all.members[2].paused = true;
        let paused = judge(&all, Action::Lead(3));
        assert!(paused.reason.contains("is paused"));
        assert!(paused.next.unwrap().contains(r#"/api/cluster/resume -d '{"node":"node3"}'"#));
    }
}
