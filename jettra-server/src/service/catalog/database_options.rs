//! The defaults of a database for its new collections.

use crate::document::{DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::service::access;
use crate::service::catalog;
use crate::service::context::Context;
use crate::service::shared::Service;
use crate::state::Op;

/// The database's own default for `insertionOrder`, and the log index that it reflects.
pub async fn insertion_order(service: &Service, context: &Context, db: &DatabaseName) -> Result<(Option<bool>, u64)> {
    access::check_inspect(&context.principal, db)?;
    let index = service.wait_until_readable(context).await?;

    let state = service.cluster.state()?;
    if state.value_model(db).is_none() {
        return Err(Error::not_found(format!("database {db} does not exist")));
    }
    Ok((state.default_insertion_order(db), index))
}

/// Sets that default; `None` follows the cluster setting. Returns the log index.
pub async fn set_insertion_order(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    insertion_order: Option<bool>,
) -> Result<u64> {
    context.principal.check(access::CHANGE_SCHEMA, db.as_str())?;
    db.check_creatable_in(ValueModel::Bson)?;
    catalog::change(service, context, Op::AlterDatabase { name: db, insertion_order }).await
}
