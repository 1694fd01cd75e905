//! The evaluation, as seen by the leader n1.

use super::vitals::{FailingLink, Vitals, Wait};
use super::{Condition, Member, Observations, Space, evaluate};

fn cluster(voters: u64) -> Observations {
    let member = |id| Member {
        id,
        name: format!("n{id}"),
        is_voter: true,
        is_electable: true,
        is_caught_up: true,
        lag: 0,
        vitals: Some(Vitals { applied: 10, applying: 10, ..Vitals::default() }),
    };
    let members = (1..=voters).map(member).collect();
    Observations { own_id: 1, term: 5, leader: Some(1), limit_ms: 4_000, members, ..Observations::default() }
}

fn waiting(ms: u64) -> Wait {
    Wait { current_ms: ms, peak_ms: ms }
}

impl Observations {
    fn with_member(mut self, id: usize, change: impl FnOnce(&mut Member)) -> Self {
        change(&mut self.members[id - 1]);
        self
    }

    fn with(mut self, ids: &[usize], change: impl Fn(&mut Vitals)) -> Self {
        ids.iter().for_each(|id| change(self.members[id - 1].vitals.as_mut().unwrap()));
        self
    }

    fn syncing(self, ids: &[usize], ms: u64) -> Self {
        self.with(ids, |vitals| vitals.sync = waiting(ms))
    }

    fn applying(self, ids: &[usize], ms: u64) -> Self {
        self.with(ids, |vitals| vitals.apply = waiting(ms)).with(ids, |vitals| vitals.applied = 9)
    }

    fn blocked(self, from: &[usize], to: u64, for_ms: u64) -> Self {
        self.with(from, |vitals| vitals.failing.push(FailingLink { to, for_ms, is_blocked: true }))
    }

    /// Checks the faults, written as in `disk n1, link n2 n1`, and the target of the handover.
    #[track_caller]
    fn gives(&self, faults: &str, target: Option<u64>) {
        let verdicts = evaluate(self);
        let mut found = Vec::new();
        for fault in &verdicts.faults {
            found.push(format!("{} {} {}", fault.kind.as_str(), fault.name, fault.peer_name()).trim_end().to_owned());
        }
        assert_eq!(found.join(", "), faults);
        assert_eq!(verdicts.handover.map(|handover| handover.to), target);
    }
}

#[test]
fn a_hung_disk_moves_leadership_only_to_a_clearly_faster_majority() {
    cluster(3).syncing(&[1], 3_999).gives("", None);
    cluster(3).syncing(&[2], 4_000).gives("disk n2", None);
    cluster(1).syncing(&[1], 4_000).gives("disk n1", None);
    cluster(2).syncing(&[1], 60_000).gives("disk n1", None);

    let hung = || cluster(3).syncing(&[1], 4_000);
    hung().syncing(&[2, 3], 500).gives("disk n1", Some(2));
    hung().syncing(&[3], 2_000).gives("disk n1", None);
    hung().with(&[2, 3], |vitals| vitals.sync.peak_ms = 3_500).gives("disk n1", None);
    hung().with_member(3, |member| member.vitals = None).gives("disk n1", None);
    Observations { leader: Some(2), ..hung() }.gives("disk n1", None);
}

#[test]
fn the_best_voter_takes_over() {
    let hung = || cluster(5).syncing(&[1], 4_000);
    hung().with_member(2, |member| member.is_voter = false).gives("disk n1", Some(3));
    hung().with_member(2, |member| member.is_electable = false).gives("disk n1", Some(3));
    hung().with_member(2, |member| member.lag = 1).gives("disk n1", Some(3));
    hung().with(&[2], |vitals| vitals.space = Space::Marginal).gives("disk n1", Some(3));
    hung().blocked(&[1], 2, 1_500).gives("disk n1", Some(3));
    hung().applying(&[2], 4_000).gives("disk n1, apply n2", Some(3));
    Observations { failed_target: Some(2), ..hung() }.gives("disk n1", Some(3));
}

#[test]
fn a_leader_whose_disk_holds_back_replication_resigns() {
    let mut behind = cluster(3);
    behind.members.iter_mut().for_each(|member| member.is_caught_up = false);
    behind.clone().syncing(&[1], 4_000).gives("disk n1", None);
    behind.syncing(&[1], 6_000).gives("disk n1", Some(2));
}

#[test]
fn a_stalled_apply_differs_from_an_expensive_command() {
    cluster(3).applying(&[1], 4_000).gives("apply n1", Some(2));
    cluster(2).applying(&[1], 4_000).gives("apply n1", Some(2));
    cluster(3).applying(&[1, 2, 3], 30_000).gives("", None);
    cluster(3).applying(&[1], 30_000).with(&[2, 3], |vitals| vitals.apply.peak_ms = 10_000).gives("", None);
    cluster(2).applying(&[1, 2], 60_000).gives("apply n1, apply n2", None);

    cluster(1).applying(&[1], 30_000).gives("", None);
    cluster(1).applying(&[1], 8_000).with(&[1], |vitals| vitals.apply_idle_ms = 8_000).gives("apply n1", None);
}

#[test]
fn a_leader_that_no_majority_can_call_hands_over() {
    cluster(3).blocked(&[2, 3], 1, 4_000).gives("link n2 n1, link n3 n1", Some(2));
    cluster(3).blocked(&[2, 3], 1, 4_000).blocked(&[2], 3, 1_500).gives("link n2 n1, link n3 n1", None);
    cluster(3).blocked(&[2], 1, 60_000).gives("link n2 n1", None);
    cluster(2).blocked(&[2], 1, 60_000).gives("link n2 n1", None);
}

#[test]
fn a_link_that_may_be_slow_to_connect_gets_more_time() {
    let slow = |ms| cluster(3).blocked(&[2, 3], 1, ms).with(&[2, 3], |vitals| vitals.failing[0].is_blocked = false);
    slow(14_000).gives("", None);
    slow(15_000).gives("link n2 n1, link n3 n1", Some(2));
}

#[test]
fn a_full_disk_moves_leadership_if_a_majority_has_space() {
    let full = || cluster(3).with(&[1], |vitals| vitals.space = Space::of(799, 800));
    full().with(&[3], |vitals| vitals.space = Space::of(900, 800)).gives("full_disk n1", Some(2));
    full().with(&[3], |vitals| vitals.space = Space::of(899, 800)).gives("full_disk n1", None);
}

#[test]
fn each_member_has_a_condition() {
    let observed = cluster(9)
        .syncing(&[2], 4_000)
        .blocked(&[3], 1, 4_000)
        .with(&[4], |vitals| vitals.space = Space::Full)
        .with_member(5, |member| member.vitals = None);
    let verdicts = evaluate(&observed);

    let expected =
        [Condition::Healthy, Condition::Stalled, Condition::Disconnected, Condition::Full, Condition::Unreachable];
    assert_eq!([1, 2, 3, 4, 5].map(|id| verdicts.condition(id)), expected);
    assert_eq!((1..=9).filter(|id| verdicts.may_lead(*id)).collect::<Vec<_>>(), [6, 7, 8, 9]);
    assert!(!evaluate(&cluster(3).blocked(&[3], 2, 4_000)).may_lead(2));
}

#[test]
fn only_a_stalled_node_that_has_lost_or_missed_an_election_is_left_behind() {
    let led_in = |term| Observations { leader: None, ..cluster(3).with(&[2], |vitals| vitals.leads_in = Some(term)) };
    assert!(!evaluate(&led_in(6)).is_left_behind);
    assert!(evaluate(&led_in(6).syncing(&[1], 4_000)).is_left_behind);

    let follower = led_in(5).applying(&[1], 4_000);
    assert!(!evaluate(&follower).is_left_behind);
    assert!(evaluate(&Observations { has_led_while_stalled: true, ..follower }).is_left_behind);
}
