//! Lets a read skip the unapplied entries that cannot change its result.
//!
//! Let R be the read index and A the applied index. If no entry in between touches the documents of a read, then every
//! state from A to R gives the result of R. The read may therefore run at once, however far `apply` gets meanwhile, and
//! it reports R.

use std::time::Duration;

use futures_util::FutureExt as _;

use crate::cluster::routing::call::Call;
use crate::planted::inject;
use crate::probes::probe;
use crate::raft::{Consensus, Verdict};
use crate::state::{Pin, ReadFootprint};

/// A read waits this long before it examines the log, so that no entry is decoded twice while `apply` keeps up.
const GRACE: Duration = Duration::from_millis(2);

/// Finds the documents that a read uses under the catalog of a revision; `None` if they are unknown. It is called only
/// while `apply` lags.
pub type Reach<'a> = &'a (dyn Fn(&Pin) -> Option<ReadFootprint> + Sync);

/// Waits until a read reflects the log up to `index`. Without a `reach`, that index must be applied. Returns false at the
/// call's deadline.
pub(super) async fn wait_until_reflected(
    consensus: &Consensus,
    call: &Call,
    index: u64,
    reach: Option<Reach<'_>>,
) -> bool {
    if consensus.applied_index() >= index {
        return true;
    }
    let Some(reach) = reach else { return consensus.wait_applied(index, call.left()).await };
    if !consensus.unapplied().is_lagging() && consensus.wait_applied(index, GRACE.min(call.left())).await {
        return true;
    }

    tokio::select! {
        biased;
        is_applied = consensus.wait_applied(index, call.left()) => is_applied,
        Some(()) = wait_for_conflicts(consensus, call, index, reach).boxed() => true,
    }
}

/// Waits until no unapplied entry up to `index` conflicts with the read. Returns `None` if that cannot be decided.
async fn wait_for_conflicts(consensus: &Consensus, call: &Call, index: u64, reach: Reach<'_>) -> Option<()> {
    let mut awaited = 0;
    loop {
        // A conflicting entry may have changed the catalog, so each round resolves the read again.
        let newest = consensus.state().approximate_pin();
        let applied = newest.index().filter(|applied| *applied >= awaited)?;
        if applied >= index {
            return Some(());
        }

        awaited = match consensus.unapplied().examine(reach(&newest)?, applied, index).await {
            Verdict::WaitFor(conflict) => conflict,
            Verdict::Unaffected { time_ms } => {
                // Responses report the cluster time of `index`, and tokens expire by it.
                let state = consensus.state();
                metrics::counter!("jettra_reads_ahead_of_apply_total").increment(1);
                probe!(EntriesSkipped);
                inject!(ForgetSkippedTime => return Some(()));
                state.record_second(state.rev_of(index), time_ms.max(newest.time_ms()) / 1000);
                return Some(());
            }
        };
        if !consensus.wait_applied(awaited, call.left()).await {
            return None;
        }
    }
}
