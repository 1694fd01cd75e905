//! Checks that the copy and its journal fit the cluster settings of the target.

use std::collections::BTreeSet;

use mongodb::bson::{Document, doc};

use crate::migrate::catalog::{self, Catalog};
use crate::migrate::context::Context;
use crate::migrate::document::number;
use crate::migrate::error::Result;
use crate::migrate::journal::Saved;
use crate::migrate::scope::JOURNAL_DATABASE;

/// The target's parameter `catalogLimits`, if it reports that.
pub struct Capacity(Option<Document>);

impl Capacity {
    pub async fn read(context: &Context<'_>) -> Result<Capacity> {
        let Some(reply) = context.target.try_run("admin", doc! { "getParameter": 1, "catalogLimits": 1 }).await? else {
            let settings = "maxDatabases, maxCollections and maxDocumentBytes";
            context.screen.say("warning", format!("the target does not report {settings}, so they are not checked"));
            return Ok(Capacity(None));
        };
        Ok(Capacity(Some(reply.get_document("catalogLimits")?.clone())))
    }

    pub fn max_document_bytes(&self) -> usize {
        self.0.as_ref().map_or(usize::MAX, |limits| number(limits, "maxDocumentBytes") as usize)
    }

    pub async fn problems(
        &self,
        context: &Context<'_>,
        originals: &Catalog,
        copies: &Catalog,
        saved: Option<&Saved>,
    ) -> Result<Vec<String>> {
        let Some(limits) = &self.0 else { return Ok(Vec::new()) };
        let mut databases: BTreeSet<&str> = originals.keys().map(|namespace| namespace.db.as_str()).collect();
        databases.insert(JOURNAL_DATABASE);
        for existing in catalog::databases(&context.target).await? {
            databases.remove(existing.as_str());
        }

        // The copies of collections that were dropped or excluded meanwhile are dropped first.
        let own = saved.iter().flat_map(|saved| saved.records.keys());
        let dropped = own.filter(|namespace| !originals.contains_key(namespace)).count();
        let created = originals.keys().filter(|namespace| !copies.contains_key(namespace)).count();
        let reserved = databases.len() * number(limits, "reservedCollectionsPerDatabase") as usize;
        let journals = usize::from(saved.is_none());
        let collections = (created + reserved + journals).saturating_sub(dropped);

        let mut problems = Vec::new();
        for (objects, setting, added) in
            [("databases", "maxDatabases", databases.len()), ("collections", "maxCollections", collections)]
        {
            let needed = number(limits, objects) + added as u64;
            let limit = number(limits, setting);
            if added > 0 && needed > limit {
                problems.push(format!(
                    "the copy and {JOURNAL_DATABASE} need more {objects}; raise the cluster setting {setting} from \
                     {limit} to {needed}"
                ));
            }
        }
        Ok(problems)
    }
}
