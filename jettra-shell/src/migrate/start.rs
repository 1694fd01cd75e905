//! Decides whether to start or to resume a migration, and asks the questions that precede the copy.

use std::io::{self, IsTerminal};

use super::changes::Changes;
use super::check::{self, Depth};
use super::context::Context;
use super::cutover;
use super::endpoint::Product;
use super::error::{Error, Result};
use super::journal::{Checkpoint, Header, Journal, Saved, Stage};

/// Returns the state to continue from. Nothing is written unless the check passes.
pub async fn prepare(context: &Context<'_>, saved: Option<Saved>) -> Result<Saved> {
    match saved {
        Some(saved) if !context.options.restart => resume(context, saved).await,
        earlier => start(context, earlier).await,
    }
}

async fn resume(context: &Context<'_>, saved: Saved) -> Result<Saved> {
    if context.options.insertion_order.is_some_and(|wanted| wanted != saved.header.insertion_order) {
        return Err(Error::new("the migration started with another --insertion-order; omit it, or add --restart"));
    }
    if context.is_live() != saved.header.checkpoint.resume.is_some() {
        return Err(Error::new("the source has changed between standalone and replica set; add --restart"));
    }

    context.screen.say("resume", "continuing an interrupted migration; --restart would discard it");
    check::run(context, Some(&saved), Depth::Definitions).await?;
    stop_standalone(context).await?;

    // A process that is still running may have made progress meanwhile.
    Saved::find(context).await?.ok_or_else(|| Error::new("another process has finished or removed this migration"))
}

async fn start(context: &Context<'_>, earlier: Option<Saved>) -> Result<Saved> {
    check::run(context, earlier.as_ref(), Depth::Documents).await?;
    let insertion_order = choose_order(context).await?;
    stop_standalone(context).await?;

    let mut checkpoint = Checkpoint::default();
    if context.is_live() {
        checkpoint.resume = Some(Changes::start(&context.source, &context.scope).await?);
    }
    let mut saved = Saved::new(Header {
        source: context.source.identities.clone(),
        databases: context.scope.databases.clone(),
        insertion_order,
        checkpoint,
        may_have_deleted: false,
    });

    // The old copies are discarded before the new position is saved, because they lack the changes in between.
    if let Some(mut earlier) = earlier {
        let journal = Journal::claim(context, &earlier).await?;
        for record in earlier.records.values_mut() {
            record.stage = Stage::Pending;
            journal.save(record).await?;
        }
        saved.header.checkpoint.backlog_start = journal.backlog_end().await?;
        saved.name = earlier.name;
        saved.records = earlier.records;
    }

    remove_superseded(context, &saved).await?;
    Ok(saved)
}

/// Removes other migrations into the same collections. If they were resumed, they would treat those as their own.
async fn remove_superseded(context: &Context<'_>, own: &Saved) -> Result<()> {
    let catalog = check::source_catalog(context).await?;
    for other in Saved::all(&context.target).await? {
        if other.name != own.name && other.records.keys().any(|namespace| catalog.contains_key(namespace)) {
            context.screen.say("warning", "abandoning another unfinished migration into the same collections");
            Journal::new(&context.target, &other).remove().await?;
        }
    }
    Ok(())
}

async fn choose_order(context: &Context<'_>) -> Result<bool> {
    let options = context.options;
    // The collections of JettraDB bring their own option.
    if options.insertion_order.is_some() || context.source.product == Product::JettraDb {
        return Ok(options.insertion_order == Some(true));
    }
    if !io::stdin().is_terminal() || options.cutover || options.cutover_command.is_some() {
        return Ok(false);
    }

    loop {
        match context.screen.ask("Keep the insertion order? [y/N] ").await.as_deref() {
            Some("y" | "yes") => return Ok(true),
            Some("" | "n" | "no") => return Ok(false),
            Some(_) => {}
            None => return Err(Error::new("cancelled; nothing was written")),
        }
    }
}

/// Without a change stream, the writers must stop before the copy.
async fn stop_standalone(context: &Context<'_>) -> Result<()> {
    if context.is_live() { Ok(()) } else { cutover::stop_writers(context).await }
}
