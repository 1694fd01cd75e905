//! Databases and collections. Each function also returns the log index that its result reflects.
//!
//! - [`options`], [`database_options`], [`system_views`]: the options of collections, their defaults, and views
//! - [`indexes`], `index_change`, [`search_indexes`], `ttl_report`: indexes
//! - `applied`: the effect of a change
//! - `rules`, [`violations`]: validation rules, and the documents that violate them

mod applied;
pub mod database_options;
pub(super) mod index_change;
pub mod indexes;
pub mod options;
pub(super) mod rules;
pub mod search_indexes;
pub mod system_views;
pub(super) mod ttl_report;
pub mod violations;

use futures_util::FutureExt as _;
use jettra_client::wire::DatabaseInfo;

pub use self::applied::Applied;
use super::access::{ADMINISTER, CHANGE_SCHEMA, CREATE_DATABASE, DROP_DATABASE, INSPECT, MONITOR};
use super::context::{Context, Namespace};
use super::frame::{Need, Writing};
use super::shared::Service;
use crate::cluster::remaining_roles;
use crate::document::ValueModel;
use crate::document::names::SYSTEM_DATABASE;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, KeyRejection, Result};
use crate::state::{Op, State};

/// Lists the databases that the user may see.
pub async fn databases(service: &Service, context: &Context) -> Result<(Vec<DatabaseInfo>, u64)> {
    let state = service.read_catalog(context, Need::Login).await?;
    let principal = &context.principal;
    let mut databases = state.list_databases();
    databases
        .retain(|db| principal.has(ADMINISTER) || (db.name != SYSTEM_DATABASE && principal.can(INSPECT, &db.name)));
    Ok((databases, state.index))
}

/// Lists a database's collections. Only administrators see the reserved ones, and those of `_system`.
pub async fn collections(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
) -> Result<(Vec<CollectionName>, u64)> {
    let state = service.read_catalog(context, Need::Login).await?;
    let is_admin = context.principal.has(ADMINISTER);
    if db.is_system() && !is_admin {
        return Ok((Vec::new(), state.index));
    }
    context.principal.check(INSPECT, db.as_str())?;
    let mut names = state.list_collections(db);
    names.retain(|name| is_admin || !name.is_reserved());
    Ok((names, state.index))
}

/// `engine` is the name of a JettraDBVM engine, which is only stored.
pub async fn create_database(
    service: &Service,
    context: &Context,
    name: DatabaseName,
    engine: Option<String>,
    model: Option<ValueModel>,
) -> Result<Applied> {
    let writing = service.write(context, Need::Database(CREATE_DATABASE, &name))?;
    name.check_creatable_in(model.unwrap_or(ValueModel::Json))?;
    let op = Op::CreateDatabase { name: name.clone(), engine, model: model.unwrap_or(ValueModel::Json) };
    let applied = change(service, context, writing, op).await?;
    match service.cluster.state()?.value_model(&name) {
        Some(existing) if model.is_some_and(|wanted| wanted != existing) => Err(Error::conflict(format!(
            "database {name} exists with the value model {}, which cannot be changed: choose another name",
            existing.as_str()
        ))),
        _ => Ok(applied.creating(&format!("database {:?} already exists", name.as_str()))),
    }
}

/// The value model of a database that is about to be written to. A missing one is created with the protocol's default.
///
/// # Errors
/// `forbidden` if it is missing and the user may not create it.
pub async fn ensure_database(service: &Service, context: &Context, db: &DatabaseName) -> Result<ValueModel> {
    context.principal.check(INSPECT, db.as_str())?;
    if service.needs_barrier(context, db) {
        service.read_catalog(context, Need::Database(INSPECT, db)).boxed().await?;
    }
    if let Some(existing) = service.local_model(context, db) {
        return Ok(existing);
    }

    // A late copy of a write must not bring a dropped database back. A transaction has keys of its own, so its write
    // runs even if a request outside has used the same key.
    let model = context.call.models.default_model();
    if let Some(outcome) = service.earlier_outcome(context).await? {
        let is_reused = outcome.result.is_err_and(|error| error.key_rejection() == Some(KeyRejection::Reused));
        if !is_reused || context.transaction.is_none() {
            return Ok(model);
        }
    }

    if !context.principal.can(CREATE_DATABASE, db.as_str()) {
        return Err(Error::forbidden(format!("database {db} does not exist, and your roles do not allow creating it")));
    }
    db.check_creatable_in(model)?;
    let context = Context { idempotency_key: Ok(None), ..context.clone() };
    let writing = service.write(&context, Need::Database(CREATE_DATABASE, db))?;
    change(service, &context, writing, Op::CreateDatabase { name: db.clone(), engine: None, model }).boxed().await?;
    service.check_models(&context)?;
    Ok(model)
}

/// The size of a collection.
pub struct CollectionSize {
    pub name: CollectionName,
    pub documents: u64,
    /// The size of the documents as JSON.
    pub bytes: u64,
    /// The stored size of the previous versions and tombstones on this node.
    pub history_bytes: u64,
    /// The name and the size of the keys of each secondary index.
    pub indexes: Vec<(String, u64)>,
}

impl CollectionSize {
    fn of(state: &State, db: &DatabaseName, name: &CollectionName) -> Option<Self> {
        if name.is_reserved() || db.is_system() {
            return None;
        }

        let history_bytes = state.collection_usage(db.as_str(), name.as_str())?.history_bytes;
        let stats = state.stats(db, name);
        let indexes = state.indexes(db, name).into_iter().filter(|(index, _)| index.definition.vector().is_none());
        let indexes = indexes.map(|(index, _)| (index.definition.name.clone(), state.index_bytes(&index))).collect();
        Some(CollectionSize { name: name.clone(), history_bytes, documents: stats.count, bytes: stats.bytes, indexes })
    }

    fn of_views(state: &State, db: &DatabaseName, name: &CollectionName) -> Option<Self> {
        if name.as_str() != system_views::NAME {
            return None;
        }

        let views = system_views::documents(db, &state.pin());
        let bytes = views.iter().map(|(_, body)| body.len() as u64).sum();
        let documents = views.len() as u64;
        (documents > 0).then(|| CollectionSize {
            name: name.clone(),
            documents,
            bytes,
            history_bytes: 0,
            indexes: Vec::new(),
        })
    }
}

/// The sizes of a database's collections, without the reserved ones.
///
/// # Errors
/// `forbidden`, or no leader.
pub async fn sizes(service: &Service, context: &Context, db: &DatabaseName) -> Result<Vec<CollectionSize>> {
    let (names, _) = collections(service, context, db).await?;
    let state = service.cluster.state()?;
    Ok(names.iter().filter_map(|name| CollectionSize::of(&state, db, name)).collect())
}

/// The size of one collection, unless it is missing or reserved.
pub async fn size(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
    name: &CollectionName,
) -> Result<Option<CollectionSize>> {
    let state = service.read_catalog(context, Need::Login).await?;
    if !db.is_system() {
        context.principal.check(INSPECT, db.as_str())?;
    }
    Ok(CollectionSize::of(&state, db, name).or_else(|| CollectionSize::of_views(&state, db, name)))
}

/// Like [`size`], but fails for a view or a missing collection.
pub async fn stored_size(service: &Service, context: &Context, (db, name): &Namespace) -> Result<CollectionSize> {
    let found = size(service, context, db, name).await?;
    service.cluster.state()?.check_stored(db, name)?;
    found.ok_or_else(|| Error::not_found(format!("ns does not exist: {db}.{name}")))
}

/// The result of [`drop_database`].
pub struct Dropped {
    pub applied: Applied,
    /// Names the users who keep access to the name.
    pub warning: Option<String>,
}

pub async fn drop_database(service: &Service, context: &Context, name: DatabaseName) -> Result<Dropped> {
    let caller = &context.principal;
    let writing = service.write(context, Need::Database(DROP_DATABASE, &name))?;
    let applied = change(service, context, writing, Op::DeleteDatabase { name: name.clone() }).await?;
    let applied = applied.deleting(&format!("database {:?} does not exist", name.as_str()));

    let warning = remaining_roles::warning(&service.cluster.state()?, &name, |name, user| {
        name == caller.name || caller.has(MONITOR) || caller.current_roles().may_manage(&user.roles)
    });
    Ok(Dropped { applied, warning })
}

pub async fn rename_database(
    service: &Service,
    context: &Context,
    from: DatabaseName,
    to: DatabaseName,
) -> Result<Applied> {
    let writing = service.write(context, Need::ClusterFor(ADMINISTER, &from))?;
    to.check_creatable_in(ValueModel::Bson)?;
    change(service, context, writing, Op::RenameDatabase { from, to, replaces: false }).await
}

pub async fn create_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    name: CollectionName,
) -> Result<Applied> {
    let writing = service.write(context, Need::Database(CHANGE_SCHEMA, &db))?;
    let existing = existing_collection(&db, &name);
    Ok(change(service, context, writing, Op::CreateCollection { db, name }).await?.creating(&existing))
}

pub async fn drop_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    name: CollectionName,
) -> Result<Applied> {
    let writing = service.write(context, Need::Database(CHANGE_SCHEMA, &db))?;
    let missing = format!("collection {:?} of {db} does not exist", name.as_str());
    Ok(change(service, context, writing, Op::DeleteCollection { db, name }).await?.deleting(&missing))
}

pub async fn rename_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    (from, to): (CollectionName, CollectionName),
) -> Result<Applied> {
    let writing = service.write(context, Need::Database(CHANGE_SCHEMA, &db))?;
    change(service, context, writing, Op::RenameCollection { db, from, to }).await
}

fn existing_collection(db: &DatabaseName, name: &CollectionName) -> String {
    format!("collection {:?} of {db} already exists", name.as_str())
}

pub(super) async fn change(service: &Service, context: &Context, writing: Writing, op: Op) -> Result<Applied> {
    let committed = writing.propose(service, context, op).await?;
    let applied = Applied::of(committed.outcome, committed.index)?;
    // Permissions follow a renamed or dropped database, and this node checks the next request against its own state.
    service.cluster.wait_for_write(applied.index, context.call.left()).await;
    Ok(applied)
}
