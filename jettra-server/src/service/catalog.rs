//! Databases and collections. Each function also returns the log index that its result reflects.

use jettra_client::wire::DatabaseInfo;

use super::access::{ADMINISTER, CHANGE_SCHEMA};
use super::context::Context;
use super::shared::Service;
use crate::document::names::SYSTEM_DATABASE;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::state::Op;

/// Lists the databases that the user may see.
pub async fn databases(service: &Service, context: &Context) -> Result<(Vec<DatabaseInfo>, u64)> {
    let index = service.wait_until_readable(context).await?;
    let principal = &context.principal;
    let mut databases = service.cluster.state()?.list_databases();
    databases.retain(|db| principal.role >= ADMINISTER || (db.name != SYSTEM_DATABASE && principal.sees(&db.name)));
    Ok((databases, index))
}

/// Lists a database's collections. Only administrators see those whose name begins with `_`, and those of `_system`.
pub async fn collections(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
) -> Result<(Vec<CollectionName>, u64)> {
    let index = service.wait_until_readable(context).await?;
    let is_admin = context.principal.role >= ADMINISTER;
    if db.is_system() && !is_admin {
        return Ok((Vec::new(), index));
    }
    context.principal.may_use(db.as_str())?;
    let mut names = service.cluster.state()?.list_collections(db);
    names.retain(|name| is_admin || !name.as_str().starts_with('_'));
    Ok((names, index))
}

/// `engine` is the name of a JettraDBVM engine, which is only stored.
pub async fn create_database(
    service: &Service,
    context: &Context,
    name: DatabaseName,
    engine: Option<String>,
) -> Result<u64> {
    context.principal.require(ADMINISTER)?;
    name.check_creatable()?;
    change(service, context, Op::CreateDatabase { name, engine }).await
}

pub async fn drop_database(service: &Service, context: &Context, name: DatabaseName) -> Result<u64> {
    context.principal.require(ADMINISTER)?;
    change(service, context, Op::DeleteDatabase { name }).await
}

pub async fn rename_database(
    service: &Service,
    context: &Context,
    from: DatabaseName,
    to: DatabaseName,
) -> Result<u64> {
    context.principal.require(ADMINISTER)?;
    to.check_creatable()?;
    change(service, context, Op::RenameDatabase { from, to, replaces: false }).await
}

pub async fn create_collection(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    name: CollectionName,
) -> Result<u64> {
    check_owner(context, &db)?;
    name.check_creatable()?;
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
    to.check_creatable()?;
    change(service, context, Op::RenameCollection { db, from, to }).await
}

fn check_owner(context: &Context, db: &DatabaseName) -> Result<()> {
    context.principal.require(CHANGE_SCHEMA)?;
    context.principal.may_use(db.as_str())
}

async fn change(service: &Service, context: &Context, op: Op) -> Result<u64> {
    let committed = service.propose(context, op).await?;
    committed.outcome.into_result()?;
    // Permissions follow a renamed or dropped database, and this node checks the next request against its own state.
    service.cluster.consensus()?.wait_applied(committed.index, context.call.left()).await;
    Ok(committed.index)
}
