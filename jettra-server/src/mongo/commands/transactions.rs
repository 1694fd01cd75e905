//! The end of transactions and sessions.

use std::collections::HashSet;

use bson::RawBsonRef;
use jettra_client::wire::ErrorCode;

use super::handshake::SESSION_MINUTES;
use crate::document::extended::Typed;
use crate::error::Result;
use crate::mongo::failure::{Cause, fail, recast};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::request::{Reply, Request};
use crate::mongo::sessions::session_id;
use crate::service::activity::reports;
use crate::service::sessions::SessionSet;
use crate::service::{Context, transactions};

/// Drivers end at most this many sessions with one command.
const MAX_ENDED_SESSIONS: usize = 10_000;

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
        // With deferred checks, a duplicate would fail every attempt at its commit.
        Err(error) if request.service.config.mongo_defer_unique_checks => Err(error),
        // The duplicate is newer than the snapshot. The next attempt sees it, and fails at the statement.
        Err(error) if Cause::of(&error) == Cause::DUPLICATE_KEY => Err(recast(&error, Cause::WRITE_CONFLICT)),
        Err(error) => Err(error),
    }
}

async fn run_commit(request: &Request<'_>) -> Result<transactions::CommitResult> {
    let (id, context) = (transaction(request)?, &request.context);
    // Only routers issue tokens, which may arrive while the nodes are being reconfigured.
    let has_session_key = request.server.replica_set.is_some() && request.fields.get("recoveryToken").is_none();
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

/// A session needs no state until it is used.
pub async fn start_session(_: &Request<'_>) -> Result<Reply> {
    let mut reply = Reply::of(&serde_json::json!({ "timeoutMinutes": SESSION_MINUTES }))?;
    reply.body.document("id");
    reply.body.scalar("id", Typed::Binary { subtype: 4, bytes: uuid::Uuid::new_v4().as_bytes().to_vec().into() });
    reply.body.end();
    Ok(reply)
}

/// A client that has not logged in has no sessions.
pub async fn end_sessions(request: &Request<'_>) -> Result<Reply> {
    if let Ok(principal) = request.client.principal(request.service).await {
        let mut context = Context { principal, ..request.context.clone() };
        context.call.by = context.principal.by();
        let name = request.fields.first().map_or("", |(name, _)| name);
        let lsids = request.fields.array(name, MAX_ENDED_SESSIONS)?.into_iter().flatten();
        let sessions: HashSet<_> = lsids.filter_map(RawBsonRef::as_document).map(session_id).collect();
        request.server.close_cursors(&SessionSet { user: context.principal.name.clone(), ids: Some(sessions.clone()) });
        for session in sessions {
            request.server.transactions.end(request.service, &context, session).await;
        }
    }
    Ok(Reply::empty())
}

/// An empty list stands for all sessions of the user.
pub async fn kill_sessions(request: &Request<'_>) -> Result<Reply> {
    let name = request.fields.first().map_or("", |(name, _)| name);
    let mut ids = HashSet::new();
    for lsid in request.fields.array(name, MAX_ENDED_SESSIONS)?.ok_or_else(|| missing("killSessions"))? {
        let Some(lsid) = lsid.as_document().filter(|lsid| lsid.get_binary("id").is_ok()) else {
            return Err(fail(Cause::TYPE_MISMATCH, "killSessions takes documents of the form {id: UUID(…)}"));
        };
        Fields::of(lsid)?.check_known("killSessions", |name| name == "id")?;
        ids.insert(session_id(lsid));
    }

    let ids = Some(ids).filter(|ids| !ids.is_empty());
    let missing_nodes = reports::kill_sessions(request.service, &request.context, ids).await?;
    Reply::of(&serde_json::json!({ "missingNodes": missing_nodes }))
}
