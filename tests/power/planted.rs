//! Shows that the power-cut tests detect injected durability bugs. Run these tests with `.ci/long injected-bugs:power`.

use jettra_server::planted::Bug;

use crate::alone::{self, Plan};
use crate::cuts::{self, Findings};
use crate::mount::Lies;
use crate::trio;

/// A recording depends on timing, so one may lack the few moments at which a bug loses data.
const RECORDINGS: usize = 4;
/// How many samples of moments are checked in each recording.
const SAMPLES: usize = 5;

/// Searches recordings of one node, or of three, until a power cut shows the bug.
async fn is_found(bug: Bug, by_trio: bool) {
    let seed = cuts::seed(Some(1));
    let inject = |node: &mut crate::common::Node| node.set_env("JETTRA_PLANTED_BUG", bug.name());
    let mut chosen = seed.fork("moments");

    for recording in 1..=RECORDINGS {
        let findings = if by_trio {
            let mut run = trio::record(&seed, 30, inject).await;
            let every = run.recording.len() / 20;
            first_findings(|| run.look(&seed, 1, usize::MAX, |_| chosen.below(every) == 0))
        } else {
            let plan = Plan { lives: 1, writes: 400, lies: Lies::None, rotates: false };
            let run = alone::record_with(&seed, plan, inject).await;
            let every = run.recording.len() / 40;
            first_findings(|| run.look(&seed, 1, usize::MAX, |_| chosen.below(every) == 0))
        };

        if let Some(findings) = findings {
            println!("{} is found in recording {recording}: {}", bug.name(), findings.first());
            return;
        }
    }

    panic!("{} is not found in {RECORDINGS} recordings", bug.name());
}

fn first_findings(check_sample: impl FnMut() -> Findings) -> Option<Findings> {
    std::iter::repeat_with(check_sample).take(SAMPLES).find(|findings| findings.count() > 0)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn soak_an_append_that_is_acknowledged_before_it_is_on_disk() {
    is_found(Bug::AcknowledgeBeforeFlush, false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn soak_a_log_that_is_purged_behind_what_is_durable() {
    is_found(Bug::PurgePastDurable, false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn soak_a_file_that_is_not_yet_in_its_directory() {
    is_found(Bug::UnsyncedEntry, false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn soak_a_snapshot_whose_pointer_is_not_yet_in_its_directory() {
    is_found(Bug::UnsyncedEntry, true).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and /dev/fuse"]
async fn soak_a_vote_that_is_not_written() {
    is_found(Bug::ForgetAVote, true).await;
}
