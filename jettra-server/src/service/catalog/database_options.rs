//! The defaults of a database for its new collections.

use super::Applied;
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::service::access;
use crate::service::catalog;
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;
use crate::state::Op;

/// The database's own default for `insertionOrder`, and the log index that it reflects.
pub async fn insertion_order(service: &Service, context: &Context, db: &DatabaseName) -> Result<(Option<bool>, u64)> {
    let state = service.read_catalog(context, Need::Inspect(db, None)).await?;
    if state.value_model(db).is_none() {
        return Err(Error::not_found(format!("database {db} does not exist")));
    }
    Ok((state.default_insertion_order(db), state.index))
}

/// Sets that default; `None` follows the cluster setting.
pub async fn set_insertion_order(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    insertion_order: Option<bool>,
) -> Result<Applied> {
    let writing = service.write(context, Need::Database(access::CHANGE_SCHEMA, &db))?;
    db.check_creatable_in(ValueModel::Bson)?;
    catalog::change(service, context, writing, Op::AlterDatabase { name: db, insertion_order }).await
}
