//! Follows the source until its writers are stopped, verifies the last changes, and releases the target.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use mongodb::bson::doc;
use tokio_util::sync::CancellationToken;

use super::compare_definitions::warn_about_additions;
use super::context::Context;
use super::error::{Error, Result};
use super::journal::{Journal, Records};
use super::scope::Namespace;
use super::screen::{counted, seconds};
use super::verify::Verifier;
use super::{catalog, schema};
use crate::config::migration::{SOURCE_VARIABLE, TARGET_VARIABLE};

const FOLLOW_PAUSE: Duration = Duration::from_millis(200);
const CATALOG_INTERVAL: Duration = Duration::from_secs(5);
/// The source counts as idle after this time without a write.
const QUIET_PERIOD: Duration = Duration::from_secs(1);
const MAX_DRAIN_ROUNDS: usize = 5;
const RESUME_HINT: &str = "keep using the source, and run the command again to resume";

/// Returns when the source is idle and the target is identical to it.
pub async fn guide(context: &Context<'_>, verifier: &mut Verifier<'_>) -> Result<()> {
    loop {
        if context.is_live() {
            let lag = approach(context, verifier).boxed_local().await?;
            context.screen.say("ready", format!("the copy is verified and follows the source; lag {}", seconds(lag)));
            follow_until_stopped(context, verifier).boxed_local().await?;
        }

        let Some(namespace) = drain(context, verifier).boxed_local().await? else { return Ok(()) };
        let problem = format!("{namespace} is still being written to");
        if context.options.cutover || context.options.cutover_command.is_some() || !context.is_live() {
            return Err(Error::new(problem).with_hint(RESUME_HINT));
        }
        context.screen.say("warning", problem);
    }
}

/// Works until a cutover would be short. Returns the lag.
async fn approach(context: &Context<'_>, verifier: &mut Verifier<'_>) -> Result<Duration> {
    loop {
        verifier.synchronize().await?;
        // The writers must not be stopped for a difference that exists already.
        verifier.compare_definitions().boxed_local().await?;
        let applied = verifier.mirror.applied;
        let lag = follow(context, verifier).await?;

        let is_close = lag <= Duration::from_secs(context.options.max_lag) || verifier.mirror.applied == applied;
        if is_close && verifier.mirror.is_ready() {
            return Ok(lag);
        }
        if !is_close {
            let limit = context.options.max_lag;
            context.screen.status("follow", format!("lag {}; the cutover waits for --max-lag {limit}", seconds(lag)));
        }
    }
}

/// One round covers all changes before its start, so its duration is the lag.
async fn follow(context: &Context<'_>, verifier: &mut Verifier<'_>) -> Result<Duration> {
    let started = Instant::now();
    verifier.follow().await?;

    let lag = started.elapsed();
    context.screen.status("follow", format!("lag {}, {}", seconds(lag), counted(verifier.mirror.applied, "change")));
    Ok(lag)
}

async fn follow_until_stopped(context: &Context<'_>, verifier: &mut Verifier<'_>) -> Result<()> {
    let stopped = CancellationToken::new();
    let keep_up = async {
        let mut synchronized = Instant::now();
        while tokio::time::timeout(FOLLOW_PAUSE, stopped.cancelled()).await.is_err() {
            if synchronized.elapsed() >= CATALOG_INTERVAL || !verifier.mirror.is_ready() {
                verifier.synchronize().await?;
                synchronized = Instant::now();
            }
            follow(context, verifier).await?;
        }
        Ok(())
    };
    tokio::try_join!(stop_writers(context).inspect(|_| stopped.cancel()), keep_up).map(drop)
}

/// Returns when the user or their command has stopped the writers.
pub async fn stop_writers(context: &Context<'_>) -> Result<()> {
    if context.options.cutover {
        return Ok(());
    }
    if let Some(script) = &context.options.cutover_command {
        context.screen.say("cutover", "running the cutover command");
        let failed = |error: Error| error.about("the cutover command failed").with_hint(RESUME_HINT);
        return run_script(script).await.map_err(failed);
    }

    while let Some(answer) = context.screen.ask("Stop all writers of the source, then type 'cutover': ").await {
        if answer == "cutover" {
            return Ok(());
        }
    }
    let hint = "run the command again at a terminal, or with --cutover or --cutover-command";
    Err(Error::new("the input ended before the cutover").with_hint(hint))
}

async fn run_script(script: &str) -> Result<()> {
    let mut command = crate::platform::command_line(script);
    command.env_remove(SOURCE_VARIABLE).env_remove(TARGET_VARIABLE);
    let status = tokio::task::spawn_blocking(move || command.status()).await;

    match status.unwrap_or_else(|error| Err(error.into())) {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(Error::new(status.to_string())),
        Err(error) => Err(Error::new(error.to_string())),
    }
}

/// Repeats until a whole round finds nothing to write. Otherwise returns a collection that keeps changing.
async fn drain(context: &Context<'_>, verifier: &mut Verifier<'_>) -> Result<Option<Namespace>> {
    context.screen.status("cutover", "verifying the last changes");
    verifier.synchronize().await?;
    for _ in 0..MAX_DRAIN_ROUNDS {
        verifier.mirror.last_written = None;
        let quiet = tokio::time::sleep(if context.is_live() { QUIET_PERIOD } else { Duration::ZERO });
        verifier.compare_counts().await?;
        let copies = verifier.compare_definitions().boxed_local().await?;
        quiet.await;

        verifier.mirror.retry_builds();
        verifier.synchronize().await?;
        if verifier.mirror.last_written.is_none() && verifier.mirror.is_complete() {
            let records = &verifier.mirror.records;
            warn_about_additions(context, &copies, |namespace| Some(&records.get(namespace)?.definition));
            return Ok(None);
        }
    }

    let incomplete = || Error::new("a unique index cannot be built; change its documents, or use --exclude-index");
    verifier.mirror.last_written.take().map(Some).ok_or_else(incomplete)
}

/// Enables expiry and eviction in the target, and removes the journal.
pub async fn finish(context: &Context<'_>, journal: &Journal<'_>, records: &Records) -> Result<()> {
    let target = &context.target;
    journal.update_header(|header| header.may_have_deleted = true).await?;
    let collections: Vec<_> = records.keys().filter(|name| !records[name].definition.is_view()).collect();
    let size = catalog::total_size(target, collections.iter().copied()).await?;

    let changes = records.iter().map(|(name, record)| schema::enable_deletion(target, name, &record.definition));
    stream::iter(changes).buffer_unordered(catalog::CONCURRENCY).try_collect::<()>().await?;
    if journal.insertion_order() {
        // Applications create further collections, and expect the same order in them.
        for db in records.keys().map(|namespace| &namespace.db).collect::<BTreeSet<_>>() {
            target.run(db, doc! { "setDefaultInsertionOrder": true }).await?;
        }
    }
    journal.remove().await?;

    let collections = counted(collections.len() as u64, "collection");
    context
        .screen
        .say("done", format!("the copies are identical: {} in {collections}", counted(size.documents, "document")));
    context.screen.say("", "start the applications with the target's connection string");
    Ok(())
}
