//! Erases documents by id with their history, and completes a purge in the same way.

use std::collections::BTreeSet;
use std::time::Duration;

use jettra_client::wire::Erased;

use crate::document::names::is_reserved;
use crate::document::{CollectionName, DatabaseName, DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::service::access::ADMINISTER;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Extent, Need, Writing};
use crate::service::shared::Service;
use crate::state::{CommandResult, ErasureAction, ErasurePlan, HistoryOp, Op, Outcome, PurgedResults};

/// The ids of one request.
pub const MAX_ERASED_IDS: usize = 1_000;
/// Watchers have this long to read the deletes, before those lose their ids.
const PAUSE: Duration = Duration::from_secs(1);

/// Erases the documents with these ids from a collection, and from the dropped collections of its name. Also returns the
/// log index of the last command.
///
/// The erasure takes several commands. After an error, some may have been applied, and a repetition completes the rest.
///
/// # Errors
/// `not_found` for an unknown name, `conflict` if others keep writing the documents, and those of a delete.
pub async fn erase(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    ids: Vec<String>,
) -> Result<(Erased, u64)> {
    let writing = service.write(context, Need::ClusterFor(ADMINISTER, &namespace.0))?;
    if context.transaction.is_some() {
        return Err(Error::bad_request("an erasure cannot be rolled back: run it outside the transaction"));
    }
    let (db, col) = namespace;
    // Only the last command stores its outcome, which has no id.
    let keyless = without_key(context);

    let index = writing.catch_up(service, &keyless).await?;
    check(service, writing, &db, &col, &ids)?;
    // A retry must not erase a document that was saved again since, and `apply` would reject a reused key too late.
    if let Some(outcome) = service.earlier_outcome(context).await? {
        return Ok((report(outcome)?, index));
    }

    let ids: Vec<String> = ids.into_iter().collect::<BTreeSet<_>>().into_iter().collect();
    let plan = ErasurePlan::new(db.clone(), col.clone(), ids);
    let finish = run(service, &keyless, writing, plan, &format!("{db}/{col}")).await?;

    let committed = writing.propose(service, &context.renewed(service), finish).await.map_err(incomplete)?;
    let erased = report(committed.outcome).map_err(incomplete)?;
    tracing::info!(%db, %col, documents = erased.documents, rev = erased.rev, "erased documents");
    Ok((erased, committed.index))
}

/// Removes the stored results that the purge at `rev` covers, and then requests the cleanup of the members' files. Returns
/// the revision and the log index of that request.
pub(super) async fn clean_after_purge(
    service: &Service,
    context: &Context,
    writing: Writing,
    rev: u64,
) -> Result<(u64, u64)> {
    let keyless = without_key(context);
    let steps = async {
        writing.catch_up(service, &keyless.renewed(service)).await?;
        let mut search = PurgedResults::new(rev);
        while !search.is_done() {
            let op;
            (op, search) = service.read_state(move |state| Ok((search.advance(state)?, search))).await?;
            if let Some(op) = op {
                commit(service, &keyless, writing, op).await?;
            }
        }

        let committed =
            writing.propose(service, &context.step(service, "clean"), Op::History(HistoryOp::Clean)).await?;
        let request = (committed.outcome.rev, committed.index);
        committed.outcome.into_result().map(|_| request)
    };
    steps.await.map_err(incomplete)
}

fn without_key(context: &Context) -> Context {
    Context { idempotency_key: Ok(None), ..context.for_copying() }
}

fn check(service: &Service, writing: Writing, db: &DatabaseName, col: &CollectionName, ids: &[String]) -> Result<()> {
    let state = service.cluster.state()?;
    if db.is_system() || is_reserved(col.as_str()) {
        return Err(Error::bad_request(format!("{db}/{col} belongs to the system: name a collection of documents")));
    }
    state.check_stored(db, col)?;
    // The search trusts this node's records.
    writing.lookup(&service.cluster, Extent::Unknown)?;

    if !(1..=MAX_ERASED_IDS).contains(&ids.len()) {
        return Err(Error::bad_request(format!("ids: has {} ids; give 1 to {MAX_ERASED_IDS}", ids.len())));
    }
    let model = state.value_model(db);
    for id in ids {
        let parsed = DocumentId::of_text(id, model.unwrap_or(ValueModel::Json));
        // The model of a dropped database is unknown.
        if parsed.is_err() && (model.is_some() || id.is_empty() || DocumentId::of_text(id, ValueModel::Bson).is_err()) {
            return parsed.map(drop);
        }
    }
    Ok(())
}

/// Proposes the commands of the plan, and returns its last one.
async fn run(service: &Service, context: &Context, writing: Writing, mut plan: ErasurePlan, name: &str) -> Result<Op> {
    loop {
        let planned = service.read_state(move |state| Ok((plan.next(state)?, plan)));
        let action;
        (action, plan) = planned.await.map_err(incomplete)?;

        match action {
            ErasureAction::Propose(op) => commit(service, context, writing, *op).await.map_err(incomplete)?,
            ErasureAction::Continue => {}
            ErasureAction::Pause => tokio::time::sleep(PAUSE).await,
            ErasureAction::Finish(op) => return Ok(*op),
            ErasureAction::UnknownCollection => {
                return Err(Error::not_found(format!("{name} does not exist and is not retained: check the name")));
            }
            ErasureAction::StillInUse => {
                return Err(incomplete(Error::conflict(
                    "other clients keep writing these documents, or an index build has stopped at one of them",
                )));
            }
        }
    }
}

/// Commits a command, and waits until this node has applied it.
async fn commit(service: &Service, context: &Context, writing: Writing, op: Op) -> Result<()> {
    let context = context.renewed(service);
    writing.propose(service, &context, op).await?.outcome.into_result()?;
    writing.catch_up(service, &context).await.map(drop)
}

/// Most errors would otherwise promise that nothing was written.
fn incomplete(error: Error) -> Error {
    let mut body = error.into_body();
    body.error.message += "; the erasure may be incomplete: repeat it";
    Error::from(body)
}

fn report(outcome: Outcome) -> Result<Erased> {
    let mut erased = Erased::default();
    erased.rev = outcome.rev;
    let CommandResult::Erased(counts) = outcome.into_result()? else {
        return Err(Error::conflict("the key of this request was used for another one: choose a new key"));
    };
    erased.documents = counts.documents;
    erased.changes = counts.changes;
    erased.results = counts.results;
    Ok(erased)
}
