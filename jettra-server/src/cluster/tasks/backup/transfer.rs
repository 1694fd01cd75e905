//! Sees the upload of one backup through an outage of the bucket, without hiding that outage from the doctor.

use std::path::Path;
use std::time::Duration;

use crate::backup::bucket::Bucket;
use crate::backup::outage::Retries;
use crate::cluster::status::alarms::BACKUP_NOT_COPIED;
use crate::cluster::status::events::recent_events;
use crate::cluster::tasks::context::TaskContext;
use crate::raft::Consensus;

/// How long one part is retried before the upload is abandoned.
const PART_RETRY_TIME: Duration = Duration::from_secs(15 * 60);
/// A part that fails for longer raises the alarm.
const TOLERATED_OUTAGE: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_secs(1);

/// Uploads the backup at `path`. The caller ends the alarm.
pub(super) async fn transfer(
    cx: &TaskContext,
    consensus: &Consensus,
    bucket: &Bucket,
    path: &Path,
) -> Result<(), String> {
    let retries = Retries::new(PART_RETRY_TIME, |problem| tracing::warn!(problem, "an upload is interrupted"));
    let watch = async {
        loop {
            tokio::time::sleep(INTERVAL).await;

            // The operator may replace a bucket that stays down.
            let is_replaced = consensus.state().settings().backup_to.trim_end_matches('/') != bucket.url();
            if is_replaced {
                retries.give_up();
            } else if let Some(why) = retries.failure_older_than(TOLERATED_OUTAGE) {
                let name = cx.local.name();
                let message = format!("{name} could not copy its backups, and is retrying an upload: {why}");
                cx.events.raise_alarm(&recent_events(consensus).await, BACKUP_NOT_COPIED, Some(&name), &message).await;
            }
        }
    };

    tokio::select! {
        result = bucket.upload(path, &retries) => result,
        never = watch => never,
    }
}
