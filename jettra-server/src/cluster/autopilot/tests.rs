//! The planner and its timers, without a cluster.

use std::time::Duration;

use jettra_client::wire::AutopilotPolicy;
use tokio::time::Instant;

use super::input::{Condition, Input, Member};
use super::planner::{Action, plan};
use super::timers::Timers;
use crate::state::Placement;

/// Three wanted voters and the default periods: stable 30 s, replace 300 s, remove 3,600 s. Ids count from 1, which leads.
fn cluster(members: &[&str]) -> Input {
    let mut policy = AutopilotPolicy::default();
    policy.voters = 3;
    let members = members.iter().zip(1..).map(|(words, id)| member(id, words)).collect();
    Input { policy, rebalances: false, members, is_changing: false, is_backing_off: false, short_for: Duration::ZERO }
}

/// Without other `words`, the member has been healthy for a day.
fn member(raft_id: u64, words: &str) -> Member {
    let has = |word: &str| words.split(' ').any(|other| other == word);
    let value = |key: &str| words.split(' ').find_map(|word| word.strip_prefix(key));
    let number = |key: &str| value(key).and_then(|text| text.parse::<u32>().ok());
    Member {
        name: format!("node{raft_id}"),
        raft_id,
        placement: Placement {
            zone: value("zone=").map(str::to_owned),
            priority: number("priority=").unwrap_or(0),
            spare: has("spare"),
            stopped: has("stopped"),
            replaced: has("replaced"),
        },
        is_leader: raft_id == 1,
        is_voter: has("voter"),
        is_replica: has("replica") || has("spare") || has("replaced"),
        is_paused: has("paused"),
        condition: match (has("dead"), has("impaired")) {
            (true, _) => Condition::Dead,
            (_, true) => Condition::Impaired,
            _ if has("low-disk") => Condition::Full,
            _ => Condition::Healthy,
        },
        unchanged_for: Duration::from_secs(number("for=").unwrap_or(86_400).into()),
        may_lead: !has("full"),
        has_correct_clock: !has("skewed"),
        is_running: !has("dead") || has("running"),
        is_cut_off: has("cut-off"),
        reaches_everyone: has("hub") || (has("spare") && !has("isolated")),
    }
}

/// The planned actions, with the seconds until they are due.
fn planned(input: &Input) -> Vec<(Action, u64)> {
    plan(input).iter().filter_map(|step| Some((step.action?, step.due_in.as_secs()))).collect()
}

fn actions(members: &[&str]) -> Vec<(Action, u64)> {
    planned(&cluster(members))
}

fn swap(dead: u64, spare: u64) -> Action {
    Action::Replace { dead, spare }
}

#[test]
fn a_swap_waits_for_both_periods() {
    assert_eq!(actions(&["voter", "voter", "voter dead", "spare"]), [(swap(3, 4), 0)]);
    assert_eq!(actions(&["voter", "voter", "voter dead for=100", "spare"]), [(swap(3, 4), 200)]);
    assert_eq!(actions(&["voter", "voter", "voter dead", "spare for=10"]), [(swap(3, 4), 20)]);
}

#[test]
fn only_a_dead_voter_is_swapped_and_only_for_a_healthy_spare() {
    for voter in ["voter", "voter impaired", "voter dead stopped", "voter dead paused", "voter dead replica"] {
        assert_eq!(actions(&["voter", "voter", voter, "spare"]), [], "{voter}");
    }
    for other in ["replica", "joining", "spare impaired", "spare dead", "spare paused"] {
        assert_eq!(actions(&["voter", "voter", "voter dead", other]), [], "{other}");
    }
}

#[test]
fn nothing_happens_without_a_policy_a_settled_membership_or_a_healthy_majority() {
    let mut input = cluster(&["voter", "voter", "voter dead", "spare", "replaced dead"]);
    assert_eq!(planned(&input), [(swap(3, 4), 0), (Action::Remove(5), 0)]);
    assert_eq!(planned(&Input { policy: AutopilotPolicy::default(), ..input.clone() }), []);
    assert_eq!(planned(&Input { is_changing: true, ..input.clone() }), []);

    input.members[1].condition = Condition::Impaired;
    assert_eq!(planned(&input), []);
}

#[test]
fn the_spare_in_the_emptiest_zone_is_preferred() {
    let with = |first, second| actions(&["voter zone=a", "voter zone=b", "voter dead zone=c", first, second]);
    assert_eq!(with("spare zone=a priority=9", "spare zone=c"), [(swap(3, 5), 0)]);
    assert_eq!(with("spare", "spare zone=d"), [(swap(3, 5), 0)]);
    assert_eq!(with("spare zone=a", "spare zone=b priority=1"), [(swap(3, 5), 0)]);
    assert_eq!(with("spare zone=a for=30", "spare zone=c for=29"), [(swap(3, 5), 1)]);
    assert_eq!(with("spare zone=a", "spare zone=c for=1"), [(swap(3, 4), 0)]);
}

#[test]
fn two_dead_voters_do_not_share_a_spare_or_a_surplus() {
    let mut input = cluster(&["voter", "voter", "voter", "voter dead for=290", "voter dead", "spare"]);
    assert_eq!(planned(&input), [(Action::Demote(5), 0), (Action::Demote(4), 10)]);
    input.policy.voters = 4;
    assert_eq!(planned(&input), [(Action::Demote(5), 0), (swap(4, 6), 10)]);
    input.policy.voters = 5;
    assert_eq!(planned(&input), [(swap(5, 6), 0)]);
}

#[test]
fn a_missing_voter_is_added_but_a_live_one_is_never_demoted() {
    assert_eq!(actions(&["voter", "voter", "spare"]), [(Action::Promote(3), 300)]);
    assert_eq!(actions(&["voter", "voter", "spare", "joining impaired"]), []);
    assert_eq!(actions(&["voter", "voter", "voter", "voter"]), []);
}

#[test]
fn only_a_replaced_member_that_stays_dead_is_removed() {
    assert_eq!(actions(&["voter", "replaced dead for=600"]), [(Action::Remove(2), 3_000)]);
    for other in ["replaced impaired", "replaced dead stopped", "replica dead", "spare dead", "joining dead"] {
        assert_eq!(actions(&["voter", other]), [], "{other}");
    }
}

#[test]
fn leadership_goes_to_the_highest_priority_that_can_keep_it() {
    let with = |words: &str| actions(&["voter priority=1", "voter priority=2 for=40", &format!("priority=3 {words}")]);
    assert_eq!(with("voter for=25"), [(Action::Transfer(3), 5)]);
    for words in ["voter dead", "voter impaired", "voter paused", "voter full", "voter skewed", "replica"] {
        assert_eq!(with(words), [(Action::Transfer(2), 0)], "{words}");
    }
    assert_eq!(actions(&["voter priority=2", "voter priority=2", "voter"]), []);
}

#[test]
fn the_back_off_delays_only_a_transfer() {
    let input = cluster(&["voter", "voter priority=1", "voter dead", "spare"]);
    assert_eq!(planned(&input), [(swap(3, 4), 0), (Action::Transfer(2), 0)]);
    assert_eq!(planned(&Input { is_backing_off: true, ..input }), [(swap(3, 4), 0)]);
}

#[test]
fn a_timer_restarts_with_the_term_the_condition_and_the_role() {
    let start = Instant::now();
    let mut timers = Timers::default();
    let mut observe = |words, term, second| {
        let mut input = cluster(&["voter", words]);
        timers.advance(&mut input, term, start + Duration::from_secs(second));
        input.members[1].unchanged_for.as_secs()
    };

    assert_eq!(observe("voter dead", 1, 0), 0);
    assert_eq!(observe("voter dead", 1, 10), 10);
    assert_eq!(observe("voter dead", 2, 20), 0);
    assert_eq!(observe("voter impaired", 2, 30), 0);
    assert_eq!(observe("voter dead", 2, 40), 0);
    assert_eq!(observe("replaced dead", 2, 50), 0);
    assert_eq!(observe("replaced dead", 2, 55), 5);
    assert_eq!(observe("replaced dead", 2, 70), 0, "after a gap");
}

#[test]
fn a_nearly_full_voter_counts_for_the_majority_of_a_replacement() {
    assert_eq!(actions(&["voter", "voter low-disk", "voter dead", "spare"]), [(swap(3, 4), 0)]);
    assert_eq!(actions(&["voter", "voter", "voter dead", "spare low-disk"]), []);
}

#[test]
fn a_member_that_runs_is_not_removed_and_gets_a_leader_that_reaches_it() {
    assert_eq!(actions(&["voter", "voter", "voter", "replaced dead running"]), []);
    assert_eq!(actions(&["voter priority=9", "voter hub", "voter impaired cut-off"]), [(Action::Reconnect(2), 0)]);
    assert_eq!(actions(&["voter", "voter", "voter impaired cut-off"]), []);
}

#[test]
fn votes_move_to_emptier_zones_only_with_the_setting_and_at_no_zones_cost() {
    let rebalanced = |members: &[&str]| planned(&Input { rebalances: true, ..cluster(members) });
    let crowded = ["voter zone=a", "voter zone=b", "spare zone=c for=10", "voter zone=a"];
    assert_eq!(actions(&crowded), []);
    assert_eq!(rebalanced(&crowded), [(Action::Rebalance { voter: 4, spare: 3 }, 20)]);

    for members in [
        &["voter zone=a", "voter zone=b", "voter zone=c", "spare zone=d"][..],
        &["voter zone=a", "voter zone=a", "voter zone=b", "spare zone=b"],
        &["voter zone=a", "voter zone=a", "voter zone=b", "spare zone=c isolated"],
        &["voter zone=a", "voter zone=a", "voter zone=a", "voter zone=b", "spare zone=b"],
        &["voter zone=a", "voter zone=a", "voter zone=b impaired", "spare zone=c"],
        &["voter zone=a", "voter zone=a", "voter zone=b", "spare zone=c impaired", "replica zone=c", "spare"],
    ] {
        assert_eq!(rebalanced(members), [], "{members:?}");
    }
}
