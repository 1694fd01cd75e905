//! Replaces or changes the backup schedule, which is a group of cluster settings.

use std::time::Duration;

use jettra_client::period;
use jettra_client::wire::{BackupPolicy, BackupScheduleChange, Effect};
use serde_json::{Map, Value};
use tokio::time::{Instant, sleep};

use crate::backup::bucket::Bucket;
use crate::cluster::schedule_changes::{DEFAULT_KEEP, acknowledgement, keep_omission};
use crate::cluster::{Call, Consistency};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::service::access::{ADMINISTER, LIST_BACKUPS};
use crate::service::admin;
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;
use crate::state::{
    BACKUP_CONTINUOUS, BACKUP_EVERY, BACKUP_KEEP, BACKUP_REMOVE_UPLOADED, BACKUP_TO, NewEvent, Settings,
};

/// The value of `every` without scheduled backups.
const NEVER: &str = "never";
/// The value of `to` without a bucket.
const DIRECTORY: &str = "dir";

/// The longest time for the test of a bucket. It takes at most half of the time that the request has left.
const MAX_TEST_TIME: Duration = Duration::from_secs(15);
/// The task of the continuous backup runs every 2 s.
const MAX_HEAD_WAIT: Duration = Duration::from_millis(2_500);
const HEAD_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The result of a change of the schedule.
pub struct Changed {
    pub effect: Effect,
    pub bucket_warnings: Vec<String>,
}

/// Waits until the schedule can be read as the context requires, and returns the log index that it reflects.
pub async fn prepare_read(service: &Service, context: &Context) -> Result<u64> {
    let index = service.read_catalog(context, Need::Cluster(LIST_BACKUPS)).await?.index;
    refresh_archive_end(service, context).await;
    Ok(index)
}

/// An idle follower reads the head of the archive rarely. It reads it for a client, who waits if the known end is too old.
async fn refresh_archive_end(service: &Service, context: &Context) {
    let observed = &service.cluster.backups.observed;
    observed.lock().is_head_wanted = true;

    let deadline = Instant::now() + MAX_HEAD_WAIT.min(context.call.left() / 2);
    while observed.lock().awaits_head(service.cluster.time_ms()) && Instant::now() < deadline {
        sleep(HEAD_POLL_INTERVAL).await;
    }
}

/// Replaces the schedule. Omitted fields get their defaults.
pub async fn replace(service: &Service, context: &Context, policy: BackupPolicy) -> Result<Changed> {
    context.principal.require(ADMINISTER)?;

    let mut change = BackupScheduleChange::default();
    change.every = Some(policy.every.unwrap_or_else(|| NEVER.to_owned()));
    change.keep = Some(policy.keep.unwrap_or(DEFAULT_KEEP));
    change.to = Some(policy.to.unwrap_or_default());
    change.continuous = Some(policy.continuous);
    change.remove_uploaded = Some(policy.remove_uploaded);
    let settings = validate(service, context, &change).await?;

    let former_keep = service.cluster.state()?.settings().backup_keep;
    if policy.keep.is_none() && former_keep > DEFAULT_KEEP {
        record(service, context, &keep_omission(&context.principal.name, former_keep)).await?;
    }
    let (_, applied) = admin::change_settings(service, context, settings).await?;
    Ok(Changed { effect: applied.effect, bucket_warnings: test_bucket(service, context, &change).await })
}

/// Changes the named fields. Only these are proposed, so concurrent changes of other fields are preserved.
pub async fn alter(service: &Service, context: &Context, change: BackupScheduleChange) -> Result<Changed> {
    context.principal.require(ADMINISTER)?;

    let settings = validate(service, context, &change).await?;
    let (_, applied) = admin::change_settings(service, context, settings).await?;

    if change.acknowledge {
        record(service, context, &acknowledgement(&context.principal.name)).await?;
    }
    Ok(Changed { effect: applied.effect, bucket_warnings: test_bucket(service, context, &change).await })
}

/// Tests the bucket that `change` names, if any. A failure is only a warning, because the operator may be about to
/// grant the permission, or may withhold it on purpose.
async fn test_bucket(service: &Service, context: &Context, change: &BackupScheduleChange) -> Vec<String> {
    let Some(url) = change.to.as_deref().filter(|to| !to.is_empty() && *to != DIRECTORY) else { return Vec::new() };
    let bucket = match Bucket::open(url) {
        Ok(bucket) => bucket,
        Err(problem) => return vec![problem],
    };

    let suffix = service.environment().random.hex::<8>();
    let failures = bucket.check_access(&suffix, MAX_TEST_TIME.min(context.call.left() / 2)).await;
    [bucket.warnings(), &failures[..]].concat()
}

/// Writes an event, and waits until this node has applied it.
async fn record(service: &Service, context: &Context, event: &NewEvent) -> Result<()> {
    let call = Call::internal(context.call.left());
    service.cluster.status.events.write(&call, service.environment().random.hex::<16>(), event).await?;
    service.cluster.ready_to_read(&call, Consistency::Linearizable, None).await.map(drop)
}

/// Checks `change` against the current schedule, and returns the settings to propose.
async fn validate(service: &Service, context: &Context, change: &BackupScheduleChange) -> Result<Map<String, Value>> {
    let mut settings = parse(change, context.call.left()).await?;
    Settings::check(&settings)?;

    service.cluster.ready_to_read(&context.call, Consistency::Linearizable, None).await?;
    let state = service.cluster.state()?;
    let before = state.settings();
    let after = before.with(&settings)?;

    if change.continuous == Some(true) && after.backup_every_ms == 0 {
        return Err(Error::bad_request("continuous: a restore starts from a full backup, so every is required"));
    }
    let affects_uploads = change.to.is_some() || change.remove_uploaded.is_some();
    if affects_uploads && after.backup_remove_uploaded == 1 && after.backup_to.is_empty() {
        return Err(Error::bad_request("removeUploaded: nothing is uploaded unless to names a bucket"));
    }

    if before.backup_every_ms == 0 && after.backup_every_ms > 0 && after.backup_keep == 0 {
        settings.insert(BACKUP_KEEP.to_owned(), DEFAULT_KEEP.into());
    }
    Ok(settings)
}

/// The setting for each field that `change` names.
async fn parse(change: &BackupScheduleChange, timeout: Duration) -> Result<Map<String, Value>> {
    if change.keep == Some(0) {
        return Err(Error::bad_request("keep: must be at least 1, because the newest backup is always kept"));
    }
    let every_ms = change.every.as_deref().map(parse_interval).transpose()?;

    let to = change.to.as_deref().map(|to| if to == DIRECTORY { "" } else { to });
    if let Some(url) = to.filter(|to| !to.is_empty()) {
        check_bucket(url, timeout).await.map_err(|problem| {
            Error::bad_request(format!(
                "to: {}: {problem}; use \"dir\" to keep backups in the BackupDir of the node that writes them",
                quote_truncated(url)
            ))
        })?;
    }

    let flag = |is_on: bool| Value::from(u64::from(is_on));
    let settings = [
        (BACKUP_CONTINUOUS, change.continuous.map(flag)),
        (BACKUP_REMOVE_UPLOADED, change.remove_uploaded.map(flag)),
        (BACKUP_EVERY, every_ms.map(Value::from)),
        (BACKUP_KEEP, change.keep.map(Value::from)),
        (BACKUP_TO, to.map(Value::from)),
    ];
    Ok(settings.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
}

/// The interval in milliseconds, or 0 for none.
fn parse_interval(text: &str) -> Result<u64> {
    if text == NEVER {
        return Ok(0);
    }
    period::parse_ms(text).filter(|ms| *ms > 0).ok_or_else(|| {
        Error::bad_request(format!("every: {} is not a duration like \"6h\", \"30m\" or \"1d\"", quote_truncated(text)))
    })
}

/// Finds a wrong URL or missing credentials now rather than when the first backup is due.
async fn check_bucket(url: &str, timeout: Duration) -> Result<(), String> {
    let bucket = Bucket::open(url)?;
    tokio::time::timeout(timeout, bucket.check_listing()).await.map_err(|_| {
        "the bucket does not respond; outside its cloud, each node needs AWS_ACCESS_KEY_ID and the related variables \
         in its environment"
            .to_owned()
    })?
}
