//! Follows the source's collections, options and indexes. They are polled, because most versions of MongoDB do not
//! report their changes.

use std::time::Instant;

use super::Mirror;
use crate::migrate::catalog::{self, Definition};
use crate::migrate::error::{Error, Result, code};
use crate::migrate::feed::spool_during;
use crate::migrate::journal::{Record, Stage};
use crate::migrate::scope::Namespace;
use crate::migrate::screen::{counted, seconds};
use crate::migrate::{check, schema};

/// After this many failures, a unique index waits until the writers have stopped.
const MAX_FAILED_BUILDS: u32 = 5;

pub fn needs_build(record: &Record) -> bool {
    record.stage == Stage::Copied && !record.is_indexed && record.failed_builds < MAX_FAILED_BUILDS
}

impl Mirror<'_> {
    pub(super) async fn update_definitions(&mut self) -> Result<()> {
        let context = self.context;
        let catalog = catalog::read(&context.source, &context.scope).await?;
        self.journal.check_owner().await?;

        let removed: Vec<_> = self.records.keys().filter(|name| !catalog.contains_key(name)).cloned().collect();
        for namespace in removed {
            context.screen.say("schema", format!("{namespace} was dropped, renamed or excluded; dropping its copy"));
            self.discard(&namespace).await?;
            schema::drop_collection(&context.target, &namespace).await?;
            self.journal.forget(&namespace).await?;
            self.records.remove(&namespace);
        }

        for (namespace, definition) in catalog {
            let record = self.records.get_mut(&namespace).filter(|record| record.stage != Stage::Pending);
            if record.as_ref().is_some_and(|record| schema::is_unchanged(&record.definition, &definition)) {
                continue;
            }

            check::require_movable(context, &namespace, &definition).await?;
            self.last_written = Some(namespace.clone());
            match record {
                Some(record) if schema::is_alterable(&record.definition, &definition) => {
                    context.screen.say("schema", format!("the options or indexes of {namespace} have changed"));
                    schema::alter(&context.target, &namespace, &record.definition, &definition).await?;
                    record.definition = definition;
                    record.is_indexed = false;
                    record.failed_builds = 0;
                    self.journal.save(record).await?;
                }
                _ => self.create(namespace, definition).await?,
            }
        }
        Ok(())
    }

    async fn create(&mut self, namespace: Namespace, definition: Definition) -> Result<()> {
        let target = &self.context.target;
        let may_replace = self.context.options.overwrite || self.records.contains_key(&namespace);
        if !may_replace && catalog::options(target, &namespace).await?.is_some() {
            return Err(Error::new(check::EXISTS).about(namespace));
        }

        self.context.screen.status("copy", format!("creating {namespace}"));
        let mut record = Record::new(namespace.clone(), definition);
        self.journal.save(&record).await?;

        let insertion_order = self.journal.insertion_order();
        record.keeps_order = schema::recreate(target, &namespace, &record.definition, insertion_order).await?;
        record.stage =
            if record.definition.is_view() { Stage::Copied } else { Stage::Copying { after: None, bytes: 0 } };
        self.journal.save(&record).await?;
        self.records.insert(namespace, record);
        Ok(())
    }

    pub(super) async fn build_indexes(&mut self) -> Result<()> {
        let context = self.context;
        let started = Instant::now();
        let mut built = 0;
        let build_all = async {
            for record in self.records.values_mut().filter(|record| needs_build(record)) {
                let namespace = &record.namespace;
                let mut result = Ok(());
                if !record.definition.indexes.is_empty() {
                    context.screen.status("index", format!("building the indexes of {namespace}"));
                    result = schema::build_indexes(&context.target, namespace, &record.definition).await;
                }

                match result {
                    Ok(()) => {
                        record.is_indexed = true;
                        record.failed_builds = 0;
                        built += record.definition.indexes.len() as u64;
                    }
                    Err(error) if error.has_code(code::DUPLICATE_KEY) => {
                        record.failed_builds += 1;
                        if record.failed_builds == MAX_FAILED_BUILDS {
                            context.screen.say("warning", error.with_hint("the build is repeated at the cutover"));
                        }
                    }
                    Err(error) => {
                        return Err(error.about(format!("cannot index {namespace}")).with_hint("see --exclude-index"));
                    }
                }
            }
            Ok(())
        };
        spool_during(&mut self.feed, build_all).await?;

        if built > 0 {
            context.screen.say("index", format!("built {} in {}", counted(built, "index"), seconds(started.elapsed())));
        }
        Ok(())
    }

    /// Gives each postponed index build another attempt.
    pub fn retry_builds(&mut self) {
        for record in self.records.values_mut() {
            record.failed_builds = record.failed_builds.min(MAX_FAILED_BUILDS - 1);
        }
    }

    /// Drops the unique indexes that deferred documents wait for. The next synchronization builds them again.
    pub async fn drop_blocking_indexes(&mut self) -> Result<()> {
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
