//! Lists everything that cannot move. It only reads, on both sides.

mod capacity;
mod definitions;
mod documents;
pub mod omissions;
mod unique_keys;
mod users;

use std::collections::{BTreeMap, BTreeSet};

use futures_util::FutureExt;
use mongodb::bson::{Bson, doc};

use self::capacity::Capacity;
use self::documents::{Fault, Limits};
use self::unique_keys::UniqueKeys;
use super::catalog::{self, Catalog, Definition};
use super::changes::Changes;
use super::compare_definitions::warn_about_addition;
use super::context::Context;
use super::document::Id;
use super::endpoint::{Endpoint, Product};
use super::error::{Error, Result, code, ignoring};
use super::journal::Saved;
use super::scan::{self, Order, Scan};
use super::scope::{Namespace, Scope};
use super::screen::{Meter, counted};

pub const EXISTS: &str = "already exists in the target; --overwrite replaces it";
const HINT: &str = "change the source, or leave parts out with --exclude or --exclude-index";
/// The ids that are shown for each problem of a collection.
const MAX_EXAMPLES: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    Definitions,
    /// Also reads every document.
    Documents,
}

/// Prints the report, and fails if it has a problem. `saved` names the collections that the migration has created.
pub async fn run(context: &Context<'_>, saved: Option<&Saved>, depth: Depth) -> Result<()> {
    let screen = context.screen;
    let catalog = source_catalog(context).await?;
    let databases: BTreeSet<&str> = catalog.keys().map(|namespace| namespace.db.as_str()).collect();
    screen.say("check", summary(&catalog, databases.len()));
    omissions::list(context, &catalog).boxed_local().await?;

    let mut count = 0;
    let mut report = |subject: &str, problems: Vec<String>| {
        count += problems.len() as u64;
        problems.iter().for_each(|problem| screen.say("problem", format!("{subject}: {problem}")));
    };
    for option in unused_exclusions(context).await? {
        // A misspelled name must not let --overwrite replace the collection that was meant.
        if context.options.overwrite && saved.is_none() {
            report(&option, vec!["matches nothing in the source".to_owned()]);
        } else {
            screen.say("warning", format!("{option}: matches nothing in the source"));
        }
    }
    report("cannot follow changes", stream_problems(context).await?);
    for db in databases {
        report(db, database_problems(context, db).await?);
    }

    let existing = catalog::read(&context.target, &context.scope).await?;
    let is_own = |namespace: &Namespace| saved.is_some_and(|saved| saved.records.contains_key(namespace));
    for namespace in existing.keys().filter(|namespace| !catalog.contains_key(namespace) && !is_own(namespace)) {
        warn_about_addition(context, namespace);
    }

    let capacity = Capacity::read(context).await?;
    report("target", capacity.problems(context, &catalog, &existing, saved).await?);

    let meter = Meter::new(screen, "check", catalog::total_size(&context.source, catalog.keys()).await?.bytes);
    for (namespace, definition) in &catalog {
        let mut problems = definitions::problems(&context.target, namespace, definition).await?;
        if existing.contains_key(namespace) && !is_own(namespace) {
            if context.options.overwrite {
                screen.say("warning", format!("{namespace} will be replaced in the target"));
            } else {
                problems.push(EXISTS.to_owned());
            }
        }
        if depth == Depth::Documents && !definition.is_view() && !definition.options.contains_key("timeseries") {
            problems.extend(document_problems(context, namespace, definition, &capacity, &meter).boxed_local().await?);
        }
        report(&namespace.to_string(), problems);
    }

    if depth == Depth::Documents {
        meter.finish("read");
        users::list(context).await?;
        advise(context);
    }
    if count > 0 {
        return Err(Error::new(format!("found {}, and wrote nothing", counted(count, "problem"))).with_hint(HINT));
    }

    screen.say("check", "found no problems");
    Ok(())
}

/// Reads the source's catalog. Fails if a selected database is empty, which is probably a misspelling.
pub async fn source_catalog(context: &Context<'_>) -> Result<Catalog> {
    let catalog = catalog::read(&context.source, &context.scope).await?;
    if let Some(db) = context.scope.databases.iter().find(|db| !catalog.keys().any(|name| name.db == **db)) {
        return Err(Error::new(format!("the source has no database {db} with collections that this user can read")));
    }
    if catalog.is_empty() {
        return Err(Error::new("the source has no collections that this user can read"));
    }
    Ok(catalog)
}

/// Checks a definition that may have changed since the report.
pub async fn require_movable(context: &Context<'_>, namespace: &Namespace, definition: &Definition) -> Result<()> {
    let mut problems = database_problems(context, &namespace.db).await?;
    problems.extend(definitions::problems(&context.target, namespace, definition).await?);
    if problems.is_empty() { Ok(()) } else { Err(Error::new(problems.join("; ")).about(namespace).with_hint(HINT)) }
}

fn summary(catalog: &Catalog, databases: usize) -> String {
    let views = catalog.values().filter(|definition| definition.is_view()).count();
    let indexes = catalog.values().map(|definition| definition.indexes.len()).sum();
    let counts = [(databases, "database"), (catalog.len() - views, "collection"), (views, "view"), (indexes, "index")];
    counts.map(|(count, noun)| counted(count as u64, noun)).join(", ")
}

async fn database_problems(context: &Context<'_>, db: &str) -> Result<Vec<String>> {
    let problem = if matches!(db, "_system" | "*") {
        "the database name is reserved"
    } else if is_json(&context.source, db).await {
        "a json database cannot move this way; use a backup or import --from-url"
    } else if is_json(&context.target, db).await {
        "the target has a json database of this name, which would lose types; drop or rename it"
    } else {
        return Ok(Vec::new());
    };
    Ok(vec![problem.to_owned()])
}

/// MongoDB's protocol does not show the value model, but a `json` database rejects a query for a type that it lacks.
async fn is_json(endpoint: &Endpoint<'_>, db: &str) -> bool {
    let query = doc! { "count": "probe", "query": { "_id": Bson::MinKey } };
    endpoint.product == Product::JettraDb
        && endpoint.run(db, query).await.is_err_and(|error| error.has_code(code::BAD_VALUE))
}

async fn stream_problems(context: &Context<'_>) -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for endpoint in [&context.source, &context.target].into_iter().filter(|side| side.product != Product::Standalone) {
        let Err(mut error) = Changes::first_batch(endpoint, &context.scope).await else { continue };
        if context.scope.databases.len() != 1 {
            error = error.with_hint("move one --db at a time, which needs no stream of the whole deployment");
        }
        if error.is_transient() || error.has_code(code::UNAUTHORIZED) {
            return Err(error);
        }
        problems.push(error.to_string());
    }
    Ok(problems)
}

async fn unused_exclusions(context: &Context<'_>) -> Result<Vec<String>> {
    let mut names: Vec<_> = context.scope.excluded.iter().collect();
    let mut indexes: Vec<_> = context.scope.excluded_indexes.iter().collect();
    if names.is_empty() && indexes.is_empty() {
        return Ok(Vec::new());
    }

    let everything = Scope { databases: context.scope.databases.clone(), ..Scope::default() };
    // A part may be excluded because the user cannot read it.
    let Some(catalog) = ignoring(code::UNAUTHORIZED, catalog::read(&context.source, &everything).await)? else {
        return Ok(Vec::new());
    };
    for (namespace, definition) in catalog {
        names.retain(|name| **name != namespace.db && **name != namespace.to_string());
        for index in &definition.indexes {
            indexes.retain(|name| **name != format!("{namespace}.{}", catalog::index_name(index)));
        }
    }

    let names = names.into_iter().map(|name| format!("--exclude {name}"));
    Ok(names.chain(indexes.into_iter().map(|name| format!("--exclude-index {name}"))).collect())
}

async fn document_problems(
    context: &Context<'_>,
    namespace: &Namespace,
    definition: &Definition,
    capacity: &Capacity,
    meter: &Meter<'_>,
) -> Result<Vec<String>> {
    let mut limits = Limits::new(definition, context.target.max_document_bytes);
    limits.max_stored_bytes = capacity.max_document_bytes();
    let mut found = BTreeMap::<_, (u64, Vec<String>)>::new();
    let mut record = |fault, id: Result<Id>| {
        let (count, examples) = found.entry(fault).or_default();
        *count += 1;
        if examples.len() < MAX_EXAMPLES {
            examples.push(id.map_or_else(|error| error.to_string(), |id| id.to_string()));
        }
    };

    let mut keys = UniqueKeys::new(definition);
    let mut previous = None;
    let mut scan = Scan::new(&context.source, namespace, Order::Id { after: None }).await?;
    while let Some(batch) = scan.next().await.map_err(|error| error.about(namespace))? {
        let documents = scan::documents(&batch)?;
        for document in &documents {
            let mut faults = limits.faults(document);
            if context.source.is_sharded && previous.replace(Id::of(document)?) == previous {
                faults.insert(Fault::DuplicateId);
            }

            // A document with a fault may be too deep or too malformed to decode.
            if faults.is_empty() && context.source.product != Product::JettraDb {
                keys.add(document)?;
            }
            faults.into_iter().for_each(|fault| record(fault, Id::of(document)));
        }
        meter.add(namespace, documents.len(), scan::total_bytes(&documents));
    }
    for (index, ids) in keys.collisions(&context.source, namespace).await? {
        ids.into_iter().for_each(|id| record(Fault::EqualKey { index }, Ok(id)));
    }

    let lines = found.into_iter().map(|(fault, (count, examples))| {
        let more = if count > MAX_EXAMPLES as u64 { ", …" } else { "" };
        format!("{} with {fault}: {}{more}", counted(count, "document"), examples.join(", "))
    });
    Ok(lines.collect())
}

fn advise(context: &Context<'_>) {
    let screen = context.screen;
    if !context.is_live() {
        screen.say("warning", "a standalone source has no change stream: stop its writers for the");
        screen.say("", "whole copy, or first convert it to a replica set of one member");
    }
    if context.options.insertion_order.is_none() && context.source.product != Product::JettraDb {
        screen.say("order", "without a sort, MongoDB returns documents as inserted, JettraDB by _id;");
        screen.say("", "--insertion-order keeps MongoDB's order, at some cost for each write");
    }
}
