//! Names the parts of the source that a successful migration leaves behind.

use std::collections::BTreeSet;

use mongodb::bson::{Document, doc};

use crate::migrate::catalog::{self, Catalog};
use crate::migrate::context::Context;
use crate::migrate::document::{documents_in, flag, number};
use crate::migrate::endpoint::Product;
use crate::migrate::error::{Result, code, ignoring};
use crate::migrate::scope::{INTERNAL_DATABASES, Namespace};

/// Prints a warning for each.
pub async fn list(context: &Context<'_>, catalog: &Catalog) -> Result<()> {
    let mut warnings = databases(context).await?;
    for db in catalog.keys().map(|namespace| namespace.db.as_str()).collect::<BTreeSet<_>>() {
        for entry in context.source.list(db, doc! { "listCollections": 1 }).await? {
            let namespace = Namespace::new(db, entry.get_str("name")?);
            warnings.extend(collection(context, &namespace, entry.get_document("options")?));
        }
        if context.source.product == Product::JettraDb {
            warnings.extend(default_order(context, db).await?);
        }
    }
    if context.source.product == Product::JettraDb {
        warnings.extend(retention(context, catalog).await?);
    }

    warnings.iter().for_each(|warning| context.screen.say("warning", warning));
    Ok(())
}

async fn databases(context: &Context<'_>) -> Result<Vec<String>> {
    let source = &context.source;
    let mut warnings = Vec::new();
    if source.product == Product::MongoDb && !source.is_sharded {
        let command = doc! { "count": "system.version", "query": { "_id": "shardIdentity" } };
        if source.try_run("admin", command).await?.is_some_and(|reply| number(&reply, "n") > 0) {
            warnings.push("the source is one shard, so the other shards do not move; connect to mongos".to_owned());
        }
    }
    if !context.options.databases.is_empty() {
        return Ok(warnings);
    }

    if let Some(db) = context.scope.databases.first() {
        let mut others = catalog::databases(source).await?;
        others.retain(|other| other != db && !INTERNAL_DATABASES.contains(&other.as_str()));
        let others = if others.is_empty() { String::new() } else { format!(", and not {}", others.join(", ")) };
        warnings.push(format!(
            "the connection string selects only the database {db}{others}; to move all databases, replace /{db} \
             with /?authSource={db}, or keep your authSource"
        ));
        return Ok(warnings);
    }

    if !sees_all_databases(context).await? {
        warnings.push("this account of the source may not see all databases; the others do not move".to_owned());
    }
    let command = doc! { "listCollections": 1, "nameOnly": true, "authorizedCollections": true };
    let listed = ignoring(code::UNAUTHORIZED, source.list("admin", command).await)?;
    let names = listed.iter().flatten().filter_map(|entry| entry.get_str("name").ok());
    for name in names.filter(|name| !name.starts_with("system.")) {
        warnings.push(format!("admin.{name} does not move, because its database is internal"));
    }
    Ok(warnings)
}

/// By default, both servers omit the databases on which the user has no role.
async fn sees_all_databases(context: &Context<'_>) -> Result<bool> {
    if context.source.product != Product::JettraDb {
        let command = doc! { "listDatabases": 1, "nameOnly": true, "authorizedDatabases": false };
        return Ok(context.source.try_run("admin", command).await?.is_some());
    }

    let status = context.source.run("admin", doc! { "connectionStatus": 1 }).await?;
    let mut roles = documents_in(status.get_document("authInfo")?, "authenticatedUserRoles");
    Ok(roles.any(|role| role.get_str("db").is_ok_and(|db| db == "admin")))
}

fn collection(context: &Context<'_>, namespace: &Namespace, options: &Document) -> Option<String> {
    if !context.scope.has(namespace) {
        let is_expected =
            namespace.name.starts_with("system.") || context.scope.excluded.contains(&namespace.to_string());
        return (!is_expected)
            .then(|| format!("{namespace} does not move, because its name marks a temporary collection"));
    }

    if options.get_document("clusteredIndex").is_ok() {
        return Some(format!(
            "{namespace} is clustered, and its copy is an ordinary collection; remove clusteredIndex from the \
             application's create command"
        ));
    }
    flag(options, "recordPreImages")
        .then(|| format!("{namespace}: recordPreImages does not move; enable changeStreamPreAndPostImages instead"))
}

async fn default_order(context: &Context<'_>, db: &str) -> Result<Option<String>> {
    let stats = context.source.run(db, doc! { "dbStats": 1 }).await?;
    Ok(stats.get_bool("insertionOrder").ok().map(|is_on| {
        let command = format!("{{setDefaultInsertionOrder: {is_on}}}");
        format!("{db}: the default order of new collections does not move; set it after the cutover with {command}")
    }))
}

async fn retention(context: &Context<'_>, catalog: &Catalog) -> Result<Vec<String>> {
    let mut warnings = vec!["the history and the cluster settings of the source do not move".to_owned()];
    for (namespace, _) in catalog.iter().filter(|(_, definition)| !definition.is_view()) {
        let command = doc! { "collStats": &namespace.name };
        let Some(stats) = context.source.try_run(&namespace.db, command).await? else { continue };
        let Ok(limits) = stats.get_document("retention") else {
            let problem =
                "the retention of collections does not move, and this release of the source does not report it";
            warnings.push(format!("{problem}; see show retention there"));
            break;
        };

        if !limits.is_empty() {
            let problem = format!("{namespace}: the retention {limits} does not move");
            warnings.push(format!("{problem}; restore it after the cutover with set retention"));
        }
    }
    Ok(warnings)
}
