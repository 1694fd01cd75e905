//! Serializable updates and deletes by filter.
//!
//! The matching documents are read and their new versions are computed outside the state machine. One command then writes
//! all of them, on the condition that the same documents still match. After a conflict the update waits for a lease and
//! starts again. On a distant leader, the commit of that command also confirms the read (`Call::term`).
//! Most updates of a single document need none of this, because `apply` evaluates them (`update_one`).

use std::pin::pin;
use std::sync::Arc;

use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use tokio::time::Instant;

use super::transactional_update::Statement;
use super::update_spec::{PendingPart, UpdateResult, UpdateSpec};
use super::update_writes::{Execution, Gathered};
use crate::query::Budget;
use crate::service::access;
use crate::service::activity::contention_log::Delay;
use crate::service::activity::subject::Subject;
use crate::service::activity::tracker::Tracked;
use crate::service::catalog::rules;
use crate::service::contention::statements::Retries;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Barrier, Extent, Need, Writing};
use crate::service::shared::Service;

use super::update_one;
use crate::cluster::may_depend_on_data;
use crate::document::update::UpdateTime;
use crate::document::{Collate, CollectionName, DatabaseName};
use crate::error::{Cause, Error, Result};
use crate::planted::inject;
use crate::query::logical::FindProjection;
use crate::service::budgets::work::{COMMAND_COPIES, MAX_INLINE_DOCUMENT_BYTES, SMALL_WORK_BYTES};
use crate::state::Image;
use crate::state::{Command, Op, RULES};
use crate::sys::memory::Class;
use crate::transaction::Session;

/// An update also holds the stored document and its block.
const UPDATE_COPIES: usize = COMMAND_COPIES + 2;

/// Changes or deletes one document, and returns one version of it with a projection.
pub async fn find_and_modify(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
    (image, fields): (Image, &FindProjection),
) -> Result<UpdateResult> {
    let mut filter = spec.modification.condition.filter().clone();
    if fields.has_metadata() {
        return Err(Error::bad_request("a projection with $meta is not supported when a document is modified"));
    }
    if fields.has_positional() && image == Image::After {
        return Err(Error::bad_request("the positional projection $ cannot return the new document: use $elemMatch"));
    }
    // A projection that selects no element must fail before the write, and `apply` does not evaluate it.
    let spec = UpdateSpec { is_declined: spec.is_declined || fields.has_positional(), ..spec };
    let own_collation = spec.modification.condition.collation.clone();
    let default_collation = || service.cluster.state().map(|state| state.collation(&namespace.0, namespace.1.as_str()));
    let earlier_default = default_collation()?;

    let mut result =
        run(service, context, namespace.clone(), UpdateSpec { image: Some(image), fields: fields.clone(), ..spec })
            .await?;
    if result.document.is_none() && (result.matched > 0 || (result.written > 0 && image == Image::After)) {
        let message = "an earlier attempt of this request was applied in the transaction, and its result was not stored: read the document";
        return Err(Error::conflict(message).with("applied", true));
    }

    // A node that has stopped serving meanwhile must still report the write.
    let collation = own_collation.unwrap_or_else(|| default_collation().unwrap_or(earlier_default));
    let mut fields = fields.clone();
    fields.collate(&collation);
    filter.collate(&collation);
    if let Some(document) = result.document.take() {
        let is_short = fields.is_plain() && document.len() <= MAX_INLINE_DOCUMENT_BYTES;
        result.document = Some(service.evaluate_result(is_short, |_| fields.apply(document, &filter))?);
    }
    Ok(result)
}

/// Updates or deletes the documents that `spec` selects, atomically.
pub(in crate::service) async fn run(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
) -> Result<UpdateResult> {
    run_part(service, context, namespace, spec, &mut None).await
}

/// The first part that needs a search registers `operation`, so that one kill stops all later parts.
pub(in crate::service) async fn run_part(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    mut spec: UpdateSpec,
    operation: &mut Option<Arc<Tracked>>,
) -> Result<UpdateResult> {
    let writing = service.write(context, Need::Change(access::WRITE, &db, &col))?;

    // `apply` returns the whole document, however little of it the projection keeps.
    let returns_document = context.transaction.is_none() && (spec.image.is_some() || spec.returning.is_some());
    let bytes = if returns_document { service.document_memory(&db, &col, COMMAND_COPIES) } else { 0 };
    let returned = service.reserve_work(bytes, context.call.left()).await?;
    if let Some(result) = update_one::run(service, context, writing, (&db, &col), &mut spec).await? {
        return Ok(result);
    }
    drop(returned);
    let spec = Arc::new(spec);
    let operation = operation
        .get_or_insert_with(|| service.activity.register(context, &db, Subject::Modify(col.clone(), spec.clone())));
    let result = read_and_propose(service, context, writing, (db, col), spec, operation).boxed().await;
    operation.end(result.as_ref().err());
    result.inspect(|result| operation.add_returned(result.matched))
}

async fn read_and_propose(
    service: &Service,
    context: &Context,
    writing: Writing,
    (db, col): Namespace,
    spec: Arc<UpdateSpec>,
    operation: &Arc<Tracked>,
) -> Result<UpdateResult> {
    let extent = Extent::Collection(&db, col.as_str());
    let session = operation.switch.unless_killed(pin!(writing.enter(service, context, [extent]))).await?;
    if let Some(session) = session {
        return run_in_transaction(service, context, session, (db, col), spec, operation).await;
    }
    if spec.modification.condition.has_subqueries() {
        // The command below validates only the collection that it writes.
        return Err(Error::bad_request(
            "a subquery in UPDATE or DELETE requires a transaction, which validates its reads: begin one first",
        ));
    }

    let context = &mut context.clone();
    let mut retries = Retries::new(service, writing, &db, &col);
    let mut memory_bytes = service.document_memory(&db, &col, UPDATE_COPIES);

    // New rules get their indexes before the command is proposed.
    if col.as_str() != RULES {
        operation.set_queued();
        let term = operation.switch.unless_killed(pin!(writing.defer_barrier(service, context))).await?;
        context.call.term = term;
    }

    loop {
        let done = attempt(service, context, (&db, &col), &spec, operation, &mut retries, &mut memory_bytes).await;
        context.call.term = None;

        match done {
            Err(error) if error.has_cause(Cause::NeedsRestart) && error.code() == ErrorCode::Timeout => {
                // The command may have been committed. After the barrier, its key has the outcome if it was.
                writing.catch_up(service, context).await.map_err(Error::after_write)?;
                match earlier_result(service, context).await? {
                    Some(result) => return Ok(result),
                    None => continue,
                }
            }
            Err(error) if error.has_cause(Cause::NeedsRestart) => continue,
            Err(error) if error.has_cause(Cause::RevisionMismatch) => operation.set_queued(),
            done => return done,
        }

        let queued = Instant::now();
        let turn = operation.switch.unless_killed(pin!(retries.wait_for_turn(&context.call))).await;
        operation.add_delay(Delay { conflicts: 1, waited: queued.elapsed() });
        turn?;
    }
}

async fn run_in_transaction(
    service: &Service,
    context: &Context,
    session: Session,
    namespace: Namespace,
    spec: Arc<UpdateSpec>,
    operation: &Arc<Tracked>,
) -> Result<UpdateResult> {
    let time = session.update_time(service.cluster.time_ms());
    let limit = service.document_limit(context, spec.model)?;
    let key = context.key()?;
    let memory_bytes = service.document_memory(&namespace.0, &namespace.1, UPDATE_COPIES);
    let may_run_inline = spec.has_short_steps() && session.is_small();

    let tracked = operation.clone();
    let run = move |budget: Budget| -> Result<UpdateResult> {
        let statement = Statement { session: &session, namespace: &namespace, time, budget: &budget, limit };
        let mut rows = None;
        let mut document = None;
        let (matched, written) = session.once(key.as_ref(), || {
            let applied = tracked.run(&budget, || statement.run(&spec))?;
            rows = Some(applied.rows);
            document = applied.document;
            Ok((applied.matched, applied.written))
        })?;
        Ok(UpdateResult { rows, document, ..UpdateResult::new(matched, &written, session.pin.index().unwrap_or(0)) })
    };

    let deadline = context.deadline.of_search(&context.call, &service.config);
    if may_run_inline && let Some(result) = service.try_inline(operation, &service.cluster.state()?, deadline, &run) {
        return result;
    }
    let _memory = service.reserve_work(memory_bytes, context.call.left()).await?;
    let budget = search_budget(service, context, operation);
    service.blocking(move || run(budget)).await
}

/// Reads the matching documents and writes their new versions. A concurrent write causes a conflict with the detail `rev`.
///
/// It first reserves `memory_bytes`. If the writes need more and that is not free, it raises the amount and fails with
/// [`Cause::NeedsRestart`].
async fn attempt(
    service: &Service,
    context: &mut Context,
    (db, col): (&DatabaseName, &CollectionName),
    spec: &Arc<UpdateSpec>,
    operation: &Arc<Tracked>,
    retries: &mut Retries<'_>,
    memory_bytes: &mut usize,
) -> Result<UpdateResult> {
    operation.set_queued();
    // An attempt conflicts only after its read was confirmed, which makes every later read of this request linearizable.
    let barrier = if retries.has_lease() || context.call.term.is_some() { Barrier::Passed } else { Barrier::Requested };
    let writing = retries.writing;
    let admission = async {
        let documents = writing.documents(service, context, Extent::Collection(db, col.as_str()), barrier).await?;
        let memory = service.reserve_work(*memory_bytes, context.call.left()).await?;
        Ok((documents, service.scan_permit(context.call.left()).await?, memory))
    };
    let (state, turn, mut memory) = operation.switch.unless_killed(pin!(admission)).await?;
    let tracked = operation.clone();
    let (now_ms, budget) = (service.cluster.time_ms(), search_budget(service, context, operation));
    let (place, task, limit) = ((db.clone(), col.clone()), spec.clone(), service.document_limit(context, spec.model)?);
    let cluster = service.cluster.clone();
    let gathered = service.run_search(move || {
        let _turn = turn;
        let pin = state.pin();
        if let Some(actual) = state.value_model_at(&place.0, &pin).filter(|actual| *actual != task.model) {
            return Err(actual.mismatch(place.0.as_str()));
        }
        let seen = state.collection_at(&place.0, place.1.as_str(), &pin);
        let rev_of = |id: &str| {
            let found = seen.document_with_rev(id).map_err(|e| Error::internal(e.to_string()))?;
            Ok(found.map_or(0, |(rev, _)| rev))
        };
        let database = state.database(place.0.clone(), pin.clone(), task.model);
        let task = task.collated(database.source(place.1.as_str()).collation());
        let time = UpdateTime::at(now_ms, pin.rev(), state.feature_level());
        let execution = Execution { time, budget: &budget, limit, environment: cluster.environment() };
        let mut gathered = tracked.run(&budget, || task.gather(database, &rev_of, &place, execution))?;
        gathered.add_checks();
        let search = task.search(&state, &place, &gathered, pin.rev())?;
        tracked.switch.check()?;
        Ok((gathered, search))
    });
    let key = context.key()?;
    let started = Instant::now();
    let gathered = gathered.await;
    if let Ok((gathered, _)) = &gathered
        && COMMAND_COPIES * gathered.bytes() > SMALL_WORK_BYTES.max(*memory_bytes)
    {
        *memory_bytes = COMMAND_COPIES * gathered.bytes();
        memory.take();
        let restart = || Error::internal("the update needs more memory").because(Cause::NeedsRestart, true);
        memory = Some(service.memory().try_acquire(Class::Work, *memory_bytes).ok_or_else(restart)?);
    }
    if let (Ok((gathered, _)), Some(memory)) = (&gathered, &mut memory) {
        let returned = gathered.document.iter().chain(&gathered.rows).map(|row| row.len()).sum::<usize>();
        memory.shrink_to(COMMAND_COPIES * gathered.bytes() + returned);
    }

    if retries.may_take_long() {
        context.deadline.discount_search(&mut context.call, &service.config, started.elapsed());
    }

    if gathered.as_ref().is_err_and(may_depend_on_data) {
        confirm_read(service, context, operation).await?;
    }

    let has_match = match &gathered {
        Ok((gathered, _)) => gathered.matched == 1,
        Err(error) => error.has_cause(Cause::RevisionMismatch),
    };
    if has_match
        && !retries.has_lease()
        && let Some(result) =
            update_one::run_sorted(service, context, writing, (db, col), spec, operation).boxed().await?
    {
        return Ok(result);
    }

    let (Gathered { matched, mut writes, positions, rows, document, has_more, .. }, search) = match gathered {
        Ok(gathered) => gathered,
        // A retry of a completed update gets the original result, even if the update would fail on the current documents.
        Err(error) => return earlier_result(service, context).await?.ok_or(error),
    };
    // An idempotent request goes through the log even without writes, because an earlier attempt may have had matches.
    if writes.is_empty() && key.is_none() {
        inject!(SkipBarrierWithoutMatch => context.call.term.take_if(|_| matched == 0));
        confirm_read(service, context, operation).await?;
        let index = service.cluster.state()?.applied().index.unwrap_or(0);
        return Ok(UpdateResult { rows: Some(rows), document, ..UpdateResult::new(matched, &[], index) });
    }
    operation.set_committing();
    if spec.may_slice && (has_more || spec.after.is_some()) && search.is_none() && !retries.has_lease() {
        confirm_read(service, context, operation).await?;
        // The statement is not atomic, so the unchanged documents need no checks.
        writes.truncate(positions.len());
        rules::prepare_new(service, writing, &context.call, &writes).await?;
        let pending = Some(Box::new(PendingPart { writing, matched, writes, positions }));
        return Ok(UpdateResult { pending, document, ..UpdateResult::new(0, &[], 0) });
    }

    // Under a lease the `amend` succeeds, whereas a declined `modify` would use the lease up.
    if !retries.has_lease()
        && let (1, [write]) = (matched, &writes[..])
        && let Some(result) = update_one::run_found(service, context, writing, spec, write, search.as_ref())
            .await
            .map_err(|error| spec.blame_write(error, &writes))?
    {
        return Ok(result);
    }
    rules::prepare_new(service, writing, &context.call, &writes).await?;
    let is_stored = key.is_some();
    let op = Op::Amend { matched, writes, search, returned: document.clone().filter(|_| is_stored) };
    let command = Command { request: key, op };

    let done = retries.propose(context, &command).await?;
    operation.add_delay(Delay { conflicts: 0, waited: done.waited });
    if done.outcome.result.is_err() && spec.has_stable_targets(matched) {
        retries.expect_same_targets(&command);
    }

    let is_retry = done.outcome.replayed;
    let result = UpdateResult::of_outcome(done.outcome, done.index).map_err(|error| match &command.op {
        // The error of an earlier attempt refers to the writes of that attempt.
        Op::Amend { writes, .. } if !is_retry => spec.blame_write(error, writes),
        _ => error,
    })?;
    Ok(if is_retry { result } else { UpdateResult { rows: Some(rows), document, ..result } })
}

/// Confirms the read of an attempt that proposes no command, unless a barrier has preceded it.
async fn confirm_read(service: &Service, context: &mut Context, operation: &Tracked) -> Result<()> {
    let Some(term) = context.call.term.take() else { return Ok(()) };
    let confirmed = service.cluster.confirm_term(&context.call, term).boxed();
    operation.switch.unless_killed(pin!(confirmed)).await
}

fn search_budget(service: &Service, context: &Context, operation: &Tracked) -> Budget {
    let deadline = context.deadline.of_search(&context.call, &service.config);
    let switch = operation.switch.clone();
    Budget::new(&service.query_memory, move || match Instant::now() > deadline {
        true => Err(Error::timeout(
            "the search for matching documents timed out; nothing was written: create an index for the condition, or allow more time with timeout=",
        )),
        false => switch.check(),
    })
}

/// The result of an earlier attempt of the same request, if one was applied.
async fn earlier_result(service: &Service, context: &Context) -> Result<Option<UpdateResult>> {
    let outcome = service.earlier_outcome(context).await?;
    let state = service.cluster.state()?;
    outcome
        .map(|outcome| (state.index_of(outcome.rev), outcome))
        .map(|(index, outcome)| UpdateResult::of_outcome(outcome, index))
        .transpose()
}
