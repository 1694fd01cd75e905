//! Evaluates a planned change against the live membership.

use std::time::{Duration, Instant};

use super::plan::{self, Action, CAUGHT_UP, Verdict};
use crate::cluster::local::node::LocalNode;
use crate::cluster::status::view::{MembershipView, heard_within, lag};
use crate::raft::{Consensus, Picture};

/// A voter silent for so long does not count for a majority that is to be kept.
const SILENT: Duration = Duration::from_secs(1);
/// How long a leader waits for a word of voters that it does not hear, before it refuses anything.
const FIRST_HEARD: Duration = Duration::from_secs(1);

/// A learner not heard for so long is not promoted: its vote would be needed and not come.
const HEARD: Duration = Duration::from_secs(1);

/// What `action` would do to the members as they are now. A voter that was silent for a second does not count, though
/// it is ACTIVE yet: a stop right after a crash must not cost the majority. But nothing is refused for a voter that
/// is heard again in a moment, or that a leader just elected has not heard yet.
pub async fn assess(local: &LocalNode, consensus: &Consensus, action: Action) -> Verdict {
    let end = Instant::now() + FIRST_HEARD;
    loop {
        let view = MembershipView::gather(consensus, local.options().inactive_after.min(SILENT));
        let verdict = plan::judge(&view, action, local.url());
        let in_doubt = view.voters().any(|voter| !voter.active() && !voter.gone);
        if verdict.allowed || !in_doubt || Instant::now() >= end {
            return verdict;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Whether a learner has something of the log, is heard, and has no lag to speak of.
pub fn is_ready(picture: &Picture, id: u64) -> bool {
    heard_within(picture, id, HEARD) && lag(picture, id).is_some_and(|lag| lag <= CAUGHT_UP)
}
