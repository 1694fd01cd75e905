//! Enters a transaction, whose snapshot takes the place of the read barrier.

use jettra_client::wire::ErrorCode;

use crate::error::{Error, Result};
use crate::service::context::{Context, ReadLevel};
use crate::service::shared::Service;
use crate::transaction::Session;

/// Locks the context's transaction, if it has one, for one operation.
///
/// # Errors
/// `not_found` if the transaction has ended: the operation must not run outside it.
pub(super) async fn enter(service: &Service, context: &Context) -> Result<Option<Session>> {
    let Some(id) = &context.transaction else { return Ok(None) };
    let options = context.read_options.clone()?;
    if options.level != ReadLevel::Linearizable {
        return Err(Error::bad_request("consistency: reads in a transaction are always linearizable: leave it out"));
    }
    if let Some(name) = options.min_index.map(|_| "min_index").or(options.max_lag.map(|_| "max_lag")) {
        let message = format!("{name}: a transaction reads the revision at which it began: leave it out");
        return Err(Error::bad_request(message));
    }
    let transaction = service.transactions.find(id, context.call.by.as_ref())?;
    service.transactions.check_room()?;
    // The commit validates reads against the changes since the snapshot, so fail early if those are compacted.
    if transaction.rev() < service.cluster.state()?.oldest_change_position().unwrap_or(0) {
        service.transactions.end(id, "the changes since it began were compacted");
        return Err(Error::new(
            ErrorCode::Compacted,
            "transaction is too old: the changes since it began have been compacted; retry in a new transaction",
        ));
    }
    // This lock serializes the transaction's statements with each other, and with its commit and rollback.
    let mut entered = tokio::time::timeout(context.call.left(), transaction.enter()).await.map_err(|_| in_use())?;
    let models = context.call.models.get();
    service.cluster.state()?.check_models(&models, Some(&entered.pin))?;
    entered.assume(&models);
    entered.bypasses_validation = context.call.bypasses_validation;
    Ok(Some(entered.session()))
}

/// The error of a request that has waited for its transaction until its deadline.
pub fn in_use() -> Error {
    Error::busy("another request of this transaction is in progress: wait for its response")
}

/// Whether an earlier attempt of a write was applied, in its transaction or on this node.
pub async fn was_applied(service: &Service, context: &Context) -> Result<bool> {
    let Some(key) = context.key()? else { return Ok(false) };
    match enter(service, &context.renewed(service)).await {
        // A failed attempt is not recorded.
        Ok(Some(session)) => Ok(session.once(Some(&key), || Err(Error::not_found("no attempt"))).is_ok()),
        Ok(None) => service.was_applied(context).await,
        Err(_) => Ok(false),
    }
}
