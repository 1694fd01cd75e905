//! Random seeds find the defects that the product is known to have. When one is fixed, its test fails: delete the test,
//! and move the kind to the default ones.

use super::run::Run;

/// Runs seeds with one kind of fault until a failure shows one of the symptoms.
fn find(kind: &str, symptoms: &[&str]) {
    for run in Run::with_three_voters(kind, 2) {
        let Some(failure) = run.execute().failure().map(ToString::to_string) else { continue };

        println!("{failure}\nreplay: {}", run.replay_command());
        if symptoms.iter().any(|symptom| failure.contains(symptom)) {
            return;
        }
    }
    panic!("no seed with {kind} showed one of {symptoms:?}");
}

#[test]
fn a_copy_of_the_cluster_harms_the_original() {
    // The originals are n1 to n3. With assertions on, openraft panics at an entry that contradicts a committed one.
    find("copied-cluster", &["written to a copy", "unexpected exit", "panic: n1:", "panic: n2:", "panic: n3:"]);
}

#[test]
fn a_rolled_back_founder_disables_the_majority() {
    find("rolled-back-founder", &["this node was removed from the cluster"]);
}

#[test]
fn a_hung_disk_is_not_reported() {
    find("lasting-hung-disk", &["cannot store entries, but the doctor"]);
}

#[test]
fn a_leader_that_accepts_no_connections_stays_the_leader() {
    find("lasting-inbound-firewall", &["although it belongs to a sound majority"]);
}
