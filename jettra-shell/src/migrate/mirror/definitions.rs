//! Follows the source's collections, options and indexes. They are polled, because most versions of MongoDB do not
//! report their changes.

use super::Mirror;
use crate::migrate::catalog::{self, Definition};
use crate::migrate::context::Context;
use crate::migrate::error::{Error, Result};
use crate::migrate::journal::{Journal, Record, Stage};
use crate::migrate::scope::Namespace;
use crate::migrate::{check, schema};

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
                    alter(context, self.journal, record, definition).await?;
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

    /// Drops the indexes that the source no longer has, and returns their collections. A document can arrive before
    /// the next poll, so this precedes any error that an index of the target may have caused.
    pub(super) async fn drop_outdated_indexes(&mut self) -> Result<Vec<Namespace>> {
        let context = self.context;
        let mut catalog = catalog::read(&context.source, &context.scope).await?;
        self.journal.check_owner().await?;

        let mut changed = Vec::new();
        for (namespace, record) in self.records.iter_mut().filter(|(_, record)| record.stage != Stage::Pending) {
            let current = catalog.remove(namespace).unwrap_or_default();
            let mut remaining = record.definition.clone();
            remaining.indexes.retain(|index| schema::has_index(&current, index));
            if remaining.indexes.len() < record.definition.indexes.len() {
                alter(context, self.journal, record, remaining).await?;
                self.last_written = Some(namespace.clone());
                changed.push(namespace.clone());
            }
        }
        Ok(changed)
    }
}

async fn alter(context: &Context<'_>, journal: &Journal<'_>, record: &mut Record, new: Definition) -> Result<()> {
    context.screen.say("schema", format!("the options or indexes of {} have changed", record.namespace));
    schema::alter(&context.target, &record.namespace, &record.definition, &new).await?;
    record.definition = new;
    record.is_indexed = false;
    record.failed_builds = 0;
    journal.save(record).await
}
