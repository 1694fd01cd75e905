//! Verifies the copy while the source changes.
//!
//! A difference is real if the source's stream, read up to a time after the comparison, has no event for the
//! document. Otherwise the document is written again, and the target's stream schedules its next comparison. That
//! stream also reveals the writes of other clients.

use std::collections::{BTreeMap, HashSet};
use std::fmt::Display;
use std::time::{Duration, Instant};

use futures_util::FutureExt;

use super::apply::ChangeSet;
use super::catalog::{self, Catalog};
use super::changes::{Changes, Event};
use super::check;
use super::compare::{self, Comparison, Difference, DifferenceKind};
use super::compare_definitions::{self, Progress, warn_about_additions};
use super::context::Context;
use super::document::Id;
use super::endpoint::Product;
use super::error::{Error, Result, code, ignoring};
use super::journal::{Saved, Stage};
use super::mirror::{Mirror, Suspects};
use super::scope::Namespace;
use super::screen::{Meter, Screen, counted};

/// A pass runs twice as long as the last catch-up took, within these limits, before it catches up again.
const MIN_PASS_SLICE: Duration = Duration::from_secs(1);
const MAX_PASS_SLICE: Duration = Duration::from_secs(20);
const MAX_SUSPECTS: usize = 10_000;
const MAX_SHOWN_DIFFERENCES: u64 = 20;

/// Counts differences, and prints the first ones.
#[derive(Default)]
struct Tally(u64);

impl Tally {
    fn add(&mut self, screen: &Screen, namespace: &Namespace, difference: impl Display) {
        self.0 += 1;
        if self.0 <= MAX_SHOWN_DIFFERENCES {
            screen.say("differs", format!("{namespace} {difference}"));
        }
    }

    fn expect_none(&self, hint: &str) -> Result<()> {
        match self.0 {
            0 => Ok(()),
            count => Err(Error::new(format!("found {}", counted(count, "difference"))).with_hint(hint)),
        }
    }
}

/// `--verify`.
pub async fn read_only(context: &Context<'_>) -> Result<()> {
    if context.source.product == Product::MongoDb {
        // Reads then wait for the writes that only the primary has so far.
        context.source.operation_time().await?;
    }

    let originals = check::source_catalog(context).await?;
    check::omissions::list(context, &originals).boxed_local().await?;
    let copies = catalog::read(&context.target, &context.scope).await?;
    let size = catalog::total_size(&context.source, originals.keys()).await?;
    let meter = Meter::new(context.screen, "verify", size.bytes);

    let unfinished = ignoring(code::UNAUTHORIZED, Saved::find(context).await)?.flatten();
    let progress = if unfinished.is_some() { Progress::Indexed } else { Progress::CutOver };

    let mut tally = Tally::default();
    for (namespace, original) in &originals {
        let copy = copies.get(namespace);
        for difference in compare_definitions::differences(context, namespace, original, copy, progress).await? {
            tally.add(context.screen, namespace, difference);
        }
        if original.is_view() || copy.is_none() {
            continue;
        }

        let mut comparison = Comparison::new(context, namespace).await?;
        while let Some(differences) = comparison.step(&meter).await? {
            differences.iter().for_each(|difference| tally.add(context.screen, namespace, difference));
        }
    }

    meter.finish("compared");
    warn_about_additions(context, &copies, |namespace| originals.get(namespace));
    if unfinished.is_some() {
        context.screen.say("warning", "the migration is unfinished: only its cutover enables TTLs and capped limits");
    }
    tally.expect_none("writes and TTL indexes on either side also cause differences")?;
    context.screen.say("done", "the copies are identical");
    Ok(())
}

pub struct Verifier<'a> {
    pub mirror: Mirror<'a>,
    context: &'a Context<'a>,
    /// The changes of the target since before the first comparison.
    written: Changes<'a>,
    /// Found since the last catch-up. The next one must be given them, or it would consume their events unnoticed.
    suspects: Suspects,
    tally: Tally,
}

impl<'a> Verifier<'a> {
    pub async fn start(mirror: Mirror<'a>) -> Result<Self> {
        let context = mirror.context;
        let written = watch_target(context).await?;
        Ok(Verifier { mirror, context, written, suspects: Suspects::new(), tally: Tally::default() })
    }

    /// Applies and verifies everything up to now, including new collections and definitions.
    pub async fn synchronize(&mut self) -> Result<()> {
        debug_assert!(self.suspects.is_empty());
        self.mirror.synchronize().boxed_local().await?;
        self.compare_written().boxed_local().await?;
        self.compare_collections().boxed_local().await?;
        if !self.suspects.is_empty() {
            self.catch_up().await?;
        }
        self.conclude()
    }

    /// Verifies the documents that were written, and applies the changes of documents up to now.
    pub async fn follow(&mut self) -> Result<()> {
        self.compare_written().boxed_local().await?;
        self.catch_up().await?;
        self.conclude()
    }

    /// Checks the parts of the target that change streams do not cover. Returns the target's catalog.
    pub async fn compare_definitions(&mut self) -> Result<Catalog> {
        let context = self.context;
        let copies = catalog::read(&context.target, &context.scope).await?;
        let mut differing = Vec::new();
        for (namespace, record) in self.mirror.records.iter().filter(|(_, record)| record.stage == Stage::Copied) {
            let progress = if record.is_indexed { Progress::Indexed } else { Progress::Copied };
            let copy = copies.get(namespace);
            let found =
                compare_definitions::differences(context, namespace, &record.definition, copy, progress).await?;

            found.iter().for_each(|difference| self.tally.add(context.screen, namespace, difference));
            if !found.is_empty() {
                differing.push(namespace.clone());
            }
        }

        self.conclude()?;
        for namespace in differing {
            self.mirror.discard(&namespace).await?;
        }
        Ok(copies)
    }

    /// Schedules another pass over the collections that have lost or gained documents without an event.
    pub async fn compare_counts(&mut self) -> Result<()> {
        let context = self.context;
        for (namespace, record) in &mut self.mirror.records {
            if record.definition.is_capped() || !context.is_live() {
                let original = catalog::size(&context.source, namespace).await?;
                record.is_verified &= original.documents == catalog::size(&context.target, namespace).await?.documents;
            }
        }
        Ok(())
    }

    fn conclude(&mut self) -> Result<()> {
        let tally = std::mem::take(&mut self.tally);
        if !self.context.options.repair {
            let sides = if self.context.is_live() { "the target" } else { "either side" };
            return tally.expect_none(&format!("make sure that no client writes to {sides}, then add --repair"));
        }

        if tally.0 > 0 {
            self.context.screen.say("verify", format!("repairing {}", counted(tally.0, "difference")));
        }
        Ok(())
    }

    async fn compare_collections(&mut self) -> Result<()> {
        let mut pending = Vec::new();
        for record in self.mirror.records.values_mut().filter(|record| record.stage == Stage::Copied) {
            if !record.is_verified && !record.definition.is_view() {
                pending.push(record.namespace.clone());
            }
            // Set before the pass, because an event during the pass may reset it.
            record.is_verified = true;
        }
        if pending.is_empty() {
            return Ok(());
        }

        let context = self.context;
        let meter = Meter::new(context.screen, "verify", catalog::total_size(&context.source, &pending).await?.bytes);
        let mut slice_end = Instant::now() + MIN_PASS_SLICE;
        for namespace in &pending {
            let mut comparison = Comparison::new(context, namespace).await?;
            while self.mirror.is_copied(namespace)
                && let Some(differences) = comparison.step(&meter).await?
            {
                self.suspect(namespace, differences).await?;

                let paused = Instant::now();
                if paused >= slice_end {
                    self.compare_written().await?;
                    self.catch_up().await?;
                    slice_end = Instant::now() + (2 * paused.elapsed()).clamp(MIN_PASS_SLICE, MAX_PASS_SLICE);
                }
            }
        }
        meter.finish("compared");
        Ok(())
    }

    /// Compares the documents that have changed in the target.
    async fn compare_written(&mut self) -> Result<()> {
        let end = self.written.now().await?;
        while !self.written.has_reached(end) {
            let Some(batch) = ignoring(code::HISTORY_LOST, self.written.next().await)? else {
                self.context.screen.say("warning", "the target's recovery window is too short; comparing everything");
                self.written = watch_target(self.context).await?;
                self.invalidate(|_| true);
                return Ok(());
            };

            let mut sets = BTreeMap::<Namespace, ChangeSet>::new();
            for event in batch.events {
                match event {
                    Event::Changed { namespace, id, operation } => {
                        sets.entry(namespace).or_default().add(id, operation)
                    }
                    Event::Replaced(namespace) => self.invalidate(|other| *other == namespace),
                    Event::DatabaseDropped(db) => self.invalidate(|other| other.db == db),
                }
            }

            for (namespace, set) in sets {
                if self.mirror.is_copied(&namespace) && self.mirror.records[&namespace].is_verified {
                    let differences = compare::by_id(self.context, &namespace, &set.ids()).await?;
                    self.suspect(&namespace, differences).await?;
                }
            }
        }
        Ok(())
    }

    fn invalidate(&mut self, is_affected: impl Fn(&Namespace) -> bool) {
        for record in self.mirror.records.values_mut() {
            record.is_verified &= !is_affected(&record.namespace);
        }
    }

    async fn suspect(&mut self, namespace: &Namespace, differences: Vec<Difference>) -> Result<()> {
        if !differences.is_empty() {
            self.suspects.entry(namespace.clone()).or_default().extend(differences);
        }
        if self.suspects.values().map(Vec::len).sum::<usize>() > MAX_SUSPECTS {
            self.catch_up().await?;
        }
        Ok(())
    }

    /// Applies the source's changes, and reports or repairs the suspects that they do not explain.
    async fn catch_up(&mut self) -> Result<()> {
        let mut suspects = std::mem::take(&mut self.suspects);
        self.mirror.catch_up(&mut suspects).boxed_local().await?;
        for (namespace, differences) in suspects {
            self.report(&namespace, differences).boxed_local().await?;
        }
        Ok(())
    }

    async fn report(&mut self, namespace: &Namespace, differences: Vec<Difference>) -> Result<()> {
        let record = &self.mirror.records[namespace];
        // Before version 5.0, MongoDB has no events for evictions. A standalone server has none for expiry either.
        let deletes_silently =
            record.definition.is_capped() || (record.definition.has_expiry() && !self.context.is_live());
        let target_has_deleted =
            self.mirror.may_have_deleted && (record.definition.is_capped() || record.definition.has_expiry());

        let mut outdated = Vec::new();
        let mut breaks_order = false;
        let mut reported = HashSet::new();
        for difference in differences.into_iter().filter(|difference| reported.insert(difference.id.clone())) {
            let is_expected = match difference.kind {
                DifferenceKind::Extra => deletes_silently,
                DifferenceKind::Missing => target_has_deleted,
                DifferenceKind::Changed => false,
            };
            if !is_expected {
                self.tally.add(self.context.screen, namespace, &difference);
            }
            if is_expected || self.context.options.repair {
                breaks_order |= record.keeps_order && difference.kind == DifferenceKind::Missing;
                outdated.push(difference.id);
            }
        }

        if breaks_order {
            self.mirror.discard(namespace).await?;
        } else if !outdated.is_empty() {
            self.repair(namespace, &outdated).await?;
        }
        Ok(())
    }

    /// Compares at once, because a write that changes nothing has no event in the target's stream.
    async fn repair(&mut self, namespace: &Namespace, ids: &[Id]) -> Result<()> {
        self.mirror.rewrite(namespace, ids.to_vec()).await?;
        let mut suspects = Suspects::from([(namespace.clone(), compare::by_id(self.context, namespace, ids).await?)]);
        self.mirror.catch_up(&mut suspects).await?;

        match suspects.values().flatten().next() {
            Some(difference) => Err(Error::new(format!("{namespace} {difference}, even after it was copied again"))),
            None => Ok(()),
        }
    }
}

async fn watch_target<'a>(context: &'a Context<'a>) -> Result<Changes<'a>> {
    let start = Changes::start(&context.target, &context.scope).await?;
    Ok(Changes::new(&context.target, &context.scope, start))
}
