//! The end of transactions.

use jettra_client::wire::ErrorCode;

use crate::error::Result;
use crate::mongo::failure::{Cause, fail, recast};
use crate::mongo::request::{Reply, Request};
use crate::service::transactions;

/// The service's id of the command's transaction, which may belong to another node.
fn transaction(request: &Request<'_>) -> Result<Option<String>> {
    let session = request.session.filter(|session| session.is_transaction);
    let session = session.ok_or_else(|| fail(Cause::INVALID_OPTIONS, "this command must run in a transaction"))?;
    let recovered = request.fields.nested("recoveryToken")?.text("transaction")?.map(str::to_owned);
    Ok(request.server.transactions.find(&request.context, session).or(recovered))
}

pub async fn commit(request: &Request<'_>) -> Result<Reply> {
    match run_commit(request).await {
        Ok(committed) => {
            Ok(Reply { index: request.service.cluster.state()?.index_of(committed.rev), ..Reply::empty() })
        }
        // The duplicate is newer than the snapshot. The next attempt sees it, and fails at the statement.
        Err(error) if Cause::of(&error) == Cause::DUPLICATE_KEY => Err(recast(&error, Cause::WRITE_CONFLICT)),
        Err(error) => Err(error),
    }
}

async fn run_commit(request: &Request<'_>) -> Result<transactions::CommitResult> {
    let (id, context) = (transaction(request)?, &request.context);
    // Only routers issue tokens, which may arrive while the nodes are being reconfigured.
    let has_session_key =
        request.client.replica_set(request.server).is_some() && request.fields.get("recoveryToken").is_none();
    if let Some(session) = request.session.filter(|_| has_session_key) {
        return transactions::commit_by_key(request.service, context, id.as_deref(), session.key(&context.principal))
            .await;
    }
    // Without a token, another node may have committed it, so this must not be `NoSuchTransaction`.
    let id = id.ok_or_else(|| {
        fail(
            Cause::NO_RECOVERY_TOKEN,
            "the transaction did not begin on this node, and its outcome cannot be found without a recoveryToken",
        )
    })?;
    transactions::commit(request.service, context, &id).await
}

pub async fn abort(request: &Request<'_>) -> Result<Reply> {
    let id = transaction(request)?
        .ok_or_else(|| fail(Cause::NO_SUCH_TRANSACTION, "the transaction did not begin on this node"))?;
    match transactions::rollback(request.service, &request.context, &id).await {
        Err(error) if error.code() == ErrorCode::Conflict => Err(recast(&error, Cause::TRANSACTION_COMMITTED)),
        done => done.map(|()| Reply::empty()),
    }
}
