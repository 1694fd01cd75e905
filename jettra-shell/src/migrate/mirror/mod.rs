//! Keeps the target up to date with the source: `definitions` follows its catalog, and `follow` its documents.
//! `indexes` builds the indexes, and `duplicates` tells it when to give up.

mod definitions;
mod duplicates;
mod follow;
mod indexes;

use std::time::Instant;

use futures_util::FutureExt;

pub use self::follow::Suspects;
use super::context::Context;
use super::document::Id;
use super::error::Result;
use super::feed::{Feed, spool_during};
use super::journal::{Journal, Records, Saved, Stage};
use super::scope::Namespace;
use super::{catalog, copy, schema};

pub struct Mirror<'a> {
    pub context: &'a Context<'a>,
    pub records: Records,
    /// The number of changes that this process has applied.
    pub applied: u64,
    /// The collection of the last change, unless that may have been an expiry. The cutover resets it.
    pub last_written: Option<Namespace>,
    /// An interrupted cutover may have let the target expire or evict documents.
    pub may_have_deleted: bool,
    journal: &'a Journal<'a>,
    feed: Option<Feed<'a>>,
    /// Documents that wait for a unique key. They are written again with each batch.
    deferred: Vec<(Namespace, Id)>,
    checkpointed: Instant,
}

impl<'a> Mirror<'a> {
    pub async fn open(context: &'a Context<'a>, journal: &'a Journal<'a>, saved: Saved) -> Result<Self> {
        if saved.header.may_have_deleted {
            for (namespace, copy) in catalog::read(&context.target, &context.scope).await? {
                if let Some(record) = saved.records.get(&namespace) {
                    schema::disable_deletion(&context.target, &namespace, &record.definition, &copy).await?;
                }
            }
        }

        Ok(Mirror {
            context,
            records: saved.records,
            applied: 0,
            last_written: None,
            may_have_deleted: saved.header.may_have_deleted,
            journal,
            feed: Feed::open(context, journal, &saved.header.checkpoint).await?,
            deferred: saved.header.checkpoint.deferred,
            checkpointed: Instant::now(),
        })
    }

    /// Copies new collections, applies all changes up to now, and builds missing indexes.
    pub async fn synchronize(&mut self) -> Result<()> {
        self.update_definitions().boxed_local().await?;

        let incomplete: Vec<_> = self.records.values_mut().filter(|record| record.stage != Stage::Copied).collect();
        if !incomplete.is_empty() {
            spool_during(&mut self.feed, copy::run(self.context, self.journal, incomplete)).await?;
        }

        // A copy is not a snapshot, so it may violate a unique index until it has caught up.
        self.catch_up(&mut Suspects::new()).await?;
        self.settle_deferred().boxed_local().await?;
        self.build_indexes().boxed_local().await
    }

    /// Whether no bulk work is left, except for index builds that must wait until the writers stop.
    pub fn is_ready(&self) -> bool {
        self.records
            .values()
            .all(|record| record.stage == Stage::Copied && record.is_verified && !indexes::needs_build(record))
    }

    /// Whether the target has every document and every index.
    pub fn is_complete(&self) -> bool {
        self.is_ready() && self.deferred.is_empty() && self.records.values().all(|record| record.is_indexed)
    }

    pub fn is_copied(&self, namespace: &Namespace) -> bool {
        self.records.get(namespace).is_some_and(|record| record.stage == Stage::Copied)
    }

    /// Makes the next synchronization copy a collection again, or drop it if the source no longer has it.
    pub async fn discard(&mut self, namespace: &Namespace) -> Result<()> {
        let Some(record) = self.records.get_mut(namespace) else { return Ok(()) };
        record.stage = Stage::Pending;
        self.deferred.retain(|(other, _)| other != namespace);
        self.journal.save(record).await
    }
}
