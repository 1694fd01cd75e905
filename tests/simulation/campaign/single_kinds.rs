//! Short runs with one kind of fault, for the kinds that a few mixed runs may never inject.

use super::report::{SHRINK_RUNS, describe_failure};
use super::run::Run;

/// Runs the first `runs` seeds that have three voters, each for `seconds`.
fn survives(kind: &str, runs: usize, seconds: u64) {
    for run in Run::with_three_voters(kind, seconds).take(runs) {
        let outcome = run.execute();

        assert!(outcome.failure().is_none(), "{}", describe_failure(&run, outcome, SHRINK_RUNS));
        assert!(outcome.recording.counts.contains_key("fault"), "no {kind} fault took effect\n{}", outcome.timeline());
    }
}

#[test]
fn an_emptied_node_is_replaced() {
    survives("emptied", 1, 8);
}

#[test]
fn a_rolled_back_node_catches_up() {
    survives("rolled-back", 1, 8);
}

#[test]
fn a_copy_of_the_cluster_does_not_harm_the_original() {
    survives("copied-cluster", 1, 2);
}

#[test]
fn a_rolled_back_founder_does_not_disable_the_majority() {
    survives("rolled-back-founder", 2, 2);
}

#[test]
fn a_hung_disk_is_reported() {
    survives("lasting-hung-disk", 2, 2);
}

#[test]
fn a_leader_that_accepts_no_connections_is_replaced() {
    survives("lasting-inbound-firewall", 2, 2);
}

#[test]
fn swapped_addresses_heal_with_their_names() {
    survives("swapped-addresses", 1, 8);
}

#[test]
fn a_neighbour_with_the_same_secret_fences_nobody() {
    survives("neighbour-cluster", 1, 8);
}

#[test]
fn a_reverted_majority_keeps_one_history() {
    survives("reverted-majority", 2, 1);
}

#[test]
fn cold_copies_displace_no_original() {
    survives("cold-copies", 1, 1);
}

#[test]
fn a_stale_copy_replaces_no_silent_member() {
    survives("stale-copy", 1, 0);
}

#[test]
fn an_emptied_node_with_bootstrap_waits_for_its_peers() {
    survives("emptied-bootstrapper", 1, 0);
}

#[test]
fn a_flood_of_results_repeats_no_write_of_another_user() {
    survives("flooded-results", 1, 2);
}

#[test]
fn returned_machines_are_fenced() {
    survives("returned-machines", 1, 1);
}

#[test]
fn a_leader_that_seems_to_have_exited_serves_no_stale_read() {
    survives("false-exit,divergent-tail", 1, 6);
}

#[test]
fn late_confirmations_serve_no_stale_read() {
    survives("late-confirmations", 1, 6);
}

#[test]
fn late_messages_and_resets_repeat_no_write() {
    survives("late-leader,held-messages,repeated-resets", 1, 6);
}

#[test]
fn a_stalled_leader_rejects_no_write_that_it_has_replicated() {
    survives("stalled-leader", 1, 8);
}

#[test]
fn the_cleanup_after_an_erasure_loses_no_write() {
    survives("erase,power-loss", 1, 15);
}

#[test]
fn a_corrupt_state_is_replaced() {
    survives("corrupt-state", 1, 4);
}

#[test]
fn the_entries_of_a_rival_leader_are_replaced() {
    survives("rival-leaders", 1, 1);
}

#[test]
fn differing_data_stays_on_its_member() {
    survives("differing-data", 1, 1);
}
