//! The values that every phase needs.

use super::endpoint::{Endpoint, Product};
use super::error::{Error, Result};
use super::scope::{INTERNAL_DATABASES, Scope};
use super::screen::Screen;
use super::write::Target;
use crate::config::migration::MigrateOptions;

pub struct Context<'a> {
    pub options: &'a MigrateOptions,
    pub screen: &'a Screen,
    pub source: Endpoint<'a>,
    pub target: Target<'a>,
    pub scope: Scope,
}

impl<'a> Context<'a> {
    pub async fn connect(options: &'a MigrateOptions, screen: &'a Screen) -> Result<Self> {
        let (Some(source), Some(target)) = (&options.source, &options.to) else {
            let example = "jettra-shell migrate mongodb://old-host --to mongodb://jettra-host:27017";
            return Err(Error::usage(format!("give a source and a target, as in: {example}")));
        };

        let source = Endpoint::connect(source, "source", screen).await?;
        screen.say("source", &source.description);
        let target = Endpoint::connect(target, "target", screen).await?;
        screen.say("target", &target.description);
        check_distinct(&source, &target, options.overwrite)?;
        match source.require_primary().await {
            // The check gives no verdict on a copy, so it may spare the primary.
            Err(error) if options.check && !error.is_transient() => {
                screen.say("warning", error.about("only --check works on this connection"));
            }
            result => result?,
        }

        let mut scope = Scope {
            databases: options.databases.iter().cloned().collect(),
            excluded: options.exclude.clone(),
            excluded_indexes: options.exclude_index.clone(),
        };
        if scope.databases.is_empty() {
            let in_path = source.client.default_database().map(|db| db.name().to_owned());
            scope.databases.extend(in_path.filter(|db| db != "admin"));
        }
        if let Some(db) = INTERNAL_DATABASES.iter().find(|db| scope.databases.contains(**db)) {
            return Err(Error::new(format!("the database {db} is internal and cannot move")));
        }

        Ok(Context { options, screen, source, target: Target::new(target), scope })
    }

    /// Whether the source has a change stream, so that its writers can continue during the copy.
    pub fn is_live(&self) -> bool {
        self.source.product != Product::Standalone
    }
}

/// Protects the source from swapped or repeated connection strings.
fn check_distinct(source: &Endpoint<'_>, target: &Endpoint<'_>, overwrites: bool) -> Result<()> {
    if target.product != Product::JettraDb {
        return Err(Error::new("the target is not JettraDB; give the source first, and JettraDB's MongoPort as --to"));
    }
    if !source.identities.is_disjoint(&target.identities) {
        return Err(Error::new("the source and the target are the same cluster"));
    }

    let is_unknown = source.cluster_id.is_none() || target.cluster_id.is_none();
    if overwrites && source.product == Product::JettraDb && is_unknown {
        let problem = "--overwrite cannot confirm that the clusters differ, because one does not report its id";
        return Err(Error::new(problem).with_hint("drop the collections in the target instead"));
    }
    Ok(())
}
