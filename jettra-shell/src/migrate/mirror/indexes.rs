//! Builds the indexes of the target.
//!
//! While keys move between documents, the copy can have a duplicate that the source never had. Such a build is
//! repeated. A duplicate that the source has too ends the migration, before any writer is stopped.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Instant;

use futures_util::FutureExt;
use mongodb::bson::RawArrayBuf;

use super::{Mirror, Suspects, duplicates};
use crate::migrate::context::Context;
use crate::migrate::error::{Error, Result, code};
use crate::migrate::feed::spool_during;
use crate::migrate::journal::{Record, Stage};
use crate::migrate::scan::lookup;
use crate::migrate::schema;
use crate::migrate::scope::Namespace;
use crate::migrate::screen::{counted, seconds};

/// After this many failures, a unique index waits until the writers have stopped.
const MAX_FAILED_BUILDS: u32 = 5;
/// An exchange of keys defers a document for one or two catch-ups.
const MAX_DEFERRED_ROUNDS: usize = 8;

pub fn needs_build(record: &Record) -> bool {
    record.stage == Stage::Copied && !record.is_indexed && record.failed_builds < MAX_FAILED_BUILDS
}

impl Mirror<'_> {
    pub(super) async fn build_indexes(&mut self) -> Result<()> {
        let context = self.context;
        let started = Instant::now();
        let mut built = 0;
        let build_all = async {
            for record in self.records.values_mut().filter(|record| needs_build(record)) {
                match build(context, record).boxed_local().await {
                    Ok(()) if record.is_indexed => built += record.definition.indexes.len() as u64,
                    Ok(()) => {}
                    Err(error) if error.is_rejection() => return Ok(Some((record.namespace.clone(), error))),
                    Err(error) => return Err(error),
                }
            }
            Ok(None)
        };
        let rejected = spool_during(&mut self.feed, build_all).await?;

        if built > 0 {
            context.screen.say("index", format!("built {} in {}", counted(built, "index"), seconds(started.elapsed())));
        }
        let Some((namespace, error)) = rejected else { return Ok(()) };
        self.recover(&namespace, error).boxed_local().await
    }

    /// Succeeds if the next synchronization can overcome the rejection of a build.
    async fn recover(&mut self, namespace: &Namespace, error: Error) -> Result<()> {
        if self.drop_outdated_indexes().await?.contains(namespace) {
            return Ok(());
        }

        // A new copy has no index before its first build, so a repair cannot repeat forever.
        let is_conflict = error.has_code(code::INDEX_OPTIONS_CONFLICT) || error.has_code(code::INDEX_KEYS_CONFLICT);
        let error = error.about(format!("cannot index {namespace}"));
        if !is_conflict || self.records[namespace].failed_builds > 0 {
            return Err(error.with_hint("change the source, or see --exclude-index"));
        }
        if !self.context.options.repair {
            return Err(error.with_hint("add --repair to copy the collection again"));
        }
        self.context.screen.say("verify", format!("repairing the indexes of {namespace}"));
        self.discard(namespace).await
    }

    /// Gives each postponed index build another attempt.
    pub fn retry_builds(&mut self) {
        for record in self.records.values_mut() {
            record.failed_builds = record.failed_builds.min(MAX_FAILED_BUILDS - 1);
        }
    }

    /// If a document stays deferred with the same keys, lets a new build decide whether it can ever fit.
    pub(super) async fn settle_deferred(&mut self) -> Result<()> {
        let mut waiting = self.deferred_keys().await?;
        for round in 0..=MAX_DEFERRED_ROUNDS {
            if waiting.is_empty() {
                break;
            }
            if round == MAX_DEFERRED_ROUNDS {
                self.drop_blocking_indexes().await?;
            }
            self.catch_up(&mut Suspects::new()).await?;
            waiting = &waiting & &self.deferred_keys().await?;
        }
        Ok(())
    }

    /// For each deferred document, a hash of its identity and of its unique fields in the source.
    async fn deferred_keys(&self) -> Result<HashSet<u64>> {
        let mut hashes = HashSet::new();
        for group in self.deferred.chunk_by(|a, b| a.0 == b.0) {
            let namespace = &group[0].0;
            let Some(record) = self.records.get(namespace) else { continue };
            let keys = record.definition.unique_indexes().filter_map(|index| index.get_document("key").ok());
            let names: Vec<_> = keys.flat_map(|keys| keys.keys()).filter_map(|path| path.split('.').next()).collect();

            // One lookup is enough: a document beyond its limits gets its turn once the others are written.
            let ids: Vec<_> = group.iter().map(|(_, id)| id.clone()).collect();
            for (id, document) in ids.iter().zip(lookup(&self.context.source, namespace, &ids).await?) {
                let Some(document) = document else { continue };
                let values: RawArrayBuf = names.iter().filter_map(|name| document.get(name).ok().flatten()).collect();
                let mut hasher = DefaultHasher::new();
                (namespace.to_string(), id, values.as_bytes()).hash(&mut hasher);
                hashes.insert(hasher.finish());
            }
        }
        Ok(hashes)
    }

    /// Drops the unique indexes that deferred documents wait for. The next synchronization builds them again.
    pub(super) async fn drop_blocking_indexes(&mut self) -> Result<()> {
        let is_blocked = |record: &Record| self.deferred.iter().any(|(namespace, _)| *namespace == record.namespace);
        for record in self.records.values_mut().filter(|record| is_blocked(record)) {
            for index in record.definition.unique_indexes() {
                schema::drop_index(&self.context.target, &record.namespace, index).await?;
            }
            record.is_indexed = false;
        }
        Ok(())
    }
}

/// Makes one attempt. Fails only if another one would fail too.
async fn build(context: &Context<'_>, record: &mut Record) -> Result<()> {
    let namespace = &record.namespace;
    if !record.definition.indexes.is_empty() {
        context.screen.status("index", format!("building the indexes of {namespace}"));
    }
    let Err(error) = schema::build_indexes(&context.target, namespace, &record.definition).await else {
        record.is_indexed = true;
        record.failed_builds = 0;
        return Ok(());
    };
    if !error.has_code(code::DUPLICATE_KEY) {
        return Err(error);
    }
    if let Some(key) = &error.duplicate_key
        && duplicates::is_in_source(context, record, key).await?
    {
        return Err(error);
    }

    record.failed_builds += 1;
    let is_changed = std::mem::take(&mut record.is_changed);
    if record.failed_builds == MAX_FAILED_BUILDS {
        // The catch-up between the last two attempts brought no change, so stopping the writers would not help.
        if !is_changed {
            return Err(error);
        }
        context.screen.say("warning", error.with_hint("the build is repeated at the cutover"));
    }
    Ok(())
}
