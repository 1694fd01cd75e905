//! The notice for cluster time that is ahead of the clocks.

use std::time::Duration;

use jettra_client::wire::Finding;

use crate::backup::file::moment;
use crate::feature;
use crate::state::State;

/// `clock_ms` is the time on which most voters agree.
pub(super) fn ahead(state: &State, clock_ms: u64) -> Option<Finding> {
    let now = state.clock_reading(clock_ms);
    if !now.is_ahead() {
        return None;
    }

    let lead = humantime::format_duration(Duration::from_secs((now.cluster_ms - clock_ms) / 1000));
    let mut finding = Finding {
        since: state.clock_errors().open_since_ms().unwrap_or(clock_ms),
        what: format!(
            "cluster time is {lead} ahead of the clocks, because they were set back; it stands still until {}",
            moment(now.cluster_ms)
        ),
        works: "reads, writes, logins, backups and restores by revision".to_owned(),
        at_risk: "a restore to a time in this period is rejected, and history does not expire by age".to_owned(),
        next: "check that the clocks are right now, and restore by revision until they reach cluster time".to_owned(),
        collection: None,
    };

    if state.feature_level() < feature::CLOCK_ERRORS {
        finding.at_risk.push_str("; TTL indexes delete nothing, tokens are not renewed, and $currentDate can be ahead");
        finding.next.push_str("; to resume expiry, raise the feature level: cluster upgrade");
    }
    Some(finding)
}
