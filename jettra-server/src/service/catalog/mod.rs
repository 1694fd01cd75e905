//! Databases and collections. Each function also returns the log index that its result reflects.
//!
//! - [`options`], [`database_options`], [`system_views`]: the options of collections, their defaults, and views
//! - [`indexes`], `index_change`, [`search_indexes`], `ttl_report`: indexes
//! - `rules`, [`violations`]: validation rules, and the documents that violate them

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

use super::access::{ADMINISTER, CHANGE_SCHEMA, CREATE_DATABASE, DROP_DATABASE, INSPECT, MONITOR};
use super::context::{Context, Namespace};
use super::shared::Service;
use crate::cluster::remaining_roles;
use crate::document::ValueModel;
use crate::document::names::SYSTEM_DATABASE;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, KeyRejection, Result};
use crate::state::{Op, State};

/// Lists the databases that the user may see.
pub async fn databases(service: &Service, context: &Context) -> Result<(Vec<DatabaseInfo>, u64)> {
    let index = service.wait_until_readable(context).await?;
    let principal = &context.principal;
    let mut databases = service.cluster.state()?.list_databases();
    databases
        .retain(|db| principal.has(ADMINISTER) || (db.name != SYSTEM_DATABASE && principal.can(INSPECT, &db.name)));
    Ok((databases, index))
}

/// Lists a database's collections. Only administrators see the reserved ones, and those of `_system`.
pub async fn collections(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
) -> Result<(Vec<CollectionName>, u64)> {
    let index = service.wait_until_readable(context).await?;
    let is_admin = context.principal.has(ADMINISTER);
    if db.is_system() && !is_admin {
        return Ok((Vec::new(), index));
    }
    context.principal.check(INSPECT, db.as_str())?;
    let mut names = service.cluster.state()?.list_collections(db);
    names.retain(|name| is_admin || !name.is_reserved());
    Ok((names, index))
}

/// `engine` is the name of a JettraDBVM engine, which is only stored.
pub async fn create_database(
    service: &Service,
    context: &Context,
    name: DatabaseName,
    engine: Option<String>,
    model: Option<ValueModel>,
) -> Result<u64> {
    context.principal.check(CREATE_DATABASE, name.as_str())?;
    name.check_creatable_in(model.unwrap_or(ValueModel::Json))?;
    let op = Op::CreateDatabase { name: name.clone(), engine, model: model.unwrap_or(ValueModel::Json) };
    let index = change(service, context, op).await?;
    match service.cluster.state()?.value_model(&name) {
        Some(existing) if model.is_some_and(|wanted| wanted != existing) => Err(Error::conflict(format!(
            "database {name} exists with the value model {}, which cannot be changed: choose another name",
            existing.as_str()
        ))),
        _ => Ok(index),
    }
}

/// The value model of a database that is about to be written to. A missing one is created with the protocol's default.
///
/// # Errors
/// `forbidden` if it is missing and the user may not create it.
pub async fn ensure_database(service: &Service, context: &Context, db: &DatabaseName) -> Result<ValueModel> {
    context.principal.check(INSPECT, db.as_str())?;
    if service.needs_barrier(context, db) {
        service.wait_until_readable(context).boxed().await?;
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
    change(service, &context, Op::CreateDatabase { name: db.clone(), engine: None, model }).boxed().await?;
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
    service.wait_until_readable(context).await?;
    if !db.is_system() {
        context.principal.check(INSPECT, db.as_str())?;
    }
    let state = service.cluster.state()?;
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
    pub index: u64,
    /// Names the users who keep access to the name.
    pub warning: Option<String>,
}

pub async fn drop_database(service: &Service, context: &Context, name: DatabaseName) -> Result<Dropped> {
    let caller = &context.principal;
    caller.check(DROP_DATABASE, name.as_str())?;
    let index = change(service, context, Op::DeleteDatabase { name: name.clone() }).await?;

    let warning = remaining_roles::warning(&service.cluster.state()?, &name, |name, user| {
        name == caller.name || caller.has(MONITOR) || caller.current_roles().may_manage(&user.roles)
    });
    Ok(Dropped { index, warning })
}

pub async fn rename_database(
    service: &Service,
    context: &Context,
    from: DatabaseName,
    to: DatabaseName,
) -> Result<u64> {
    context.principal.require(ADMINISTER)?;
    to.check_creatable_in(ValueModel::Bson)?;
    change(service, context, Op::RenameDatabase { from, to, replaces: false }).await
}

pub async fn create_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    name: CollectionName,
) -> Result<u64> {
    check_owner(context, &db)?;
    change(service, context, Op::CreateCollection { db, name }).await
}

pub async fn drop_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    name: CollectionName,
) -> Result<u64> {
    check_owner(context, &db)?;
    change(service, context, Op::DeleteCollection { db, name }).await
}

pub async fn rename_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    (from, to): (CollectionName, CollectionName),
) -> Result<u64> {
    check_owner(context, &db)?;
    change(service, context, Op::RenameCollection { db, from, to }).await
}

fn check_owner(context: &Context, db: &DatabaseName) -> Result<()> {
    context.principal.check(CHANGE_SCHEMA, db.as_str())
}

pub(super) async fn change(service: &Service, context: &Context, op: Op) -> Result<u64> {
    let committed = service.propose(context, op).await?;
    committed.outcome.into_result()?;
    // Permissions follow a renamed or dropped database, and this node checks the next request against its own state.
    service.cluster.wait_for_write(committed.index, context.call.left()).await;
    Ok(committed.index)
}
