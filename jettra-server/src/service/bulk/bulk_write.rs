//! Bulk writes: inserts, updates and deletes that are applied in order, each atomically by itself unless it is split.
//!
//! Consecutive inserts share a command, with the result of inserting them one by one. In an unordered write, `apply` skips
//! the rejected ones. Otherwise the documents before a rejected one are sent again, and then that one alone. While
//! other clients write, the commands are smaller (`bulk_insert`).
//!
//! Consecutive updates and deletes of single documents share a log entry (`update_sequence`).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::bulk_insert::{Insert, Inserted, Inserter};
use crate::dialect::{BulkOperation, BulkOperations};
use crate::document::index::duplicate_key::JSON_KEY;
use crate::document::value::size::DocumentLimit;
use crate::document::{Document, ValueModel};
use crate::error::{Cause, Error, Result};
use crate::probes::probe;
use crate::service::budgets::parsing::off_runtime;
use crate::service::frame::{Need, Writing};
use crate::service::job::StepSize;
use crate::service::updates::update_many;
use crate::service::updates::update_parts;
use crate::service::updates::update_sequence::{SequenceOutcome, UpdateSequence};
use crate::service::updates::update_spec::{UpdateResult, UpdateSpec};
use crate::service::{Context, Namespace, Service, access, stored_results};
use crate::state::is_operation_error;
use crate::sys::blocking::off_runtime_if;

/// Inserts share a command up to this size. It is the same on every node, so that a retry takes the same steps.
const MAX_STEP_BYTES: usize = 2 << 20;

/// Inserts and failed operations wait for nothing, so the task yields after this many operations.
const YIELD_INTERVAL: usize = 32;
/// After this many consecutive inserts, the following ones are parsed off the async workers.
const MAX_INLINE_INSERTS: usize = 128;
/// A larger document is always parsed off the async workers.
pub const MAX_INLINE_BYTES: usize = 256 << 10;

/// How a bulk write is carried out.
pub struct Bulk {
    pub namespace: Namespace,
    /// The value model in which the operations were parsed.
    pub model: ValueModel,
    /// Whether the first failed operation ends it.
    pub is_ordered: bool,
    /// Whether an operation on more documents than fit into one command takes several instead of failing.
    pub may_split: bool,
}

/// The effect of a bulk write. Ids come with the position of their operation.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct BulkSummary {
    pub inserted: Vec<(usize, String)>,
    pub upserted: Vec<(usize, String)>,
    pub matched: u64,
    pub modified: u64,
    pub deleted: u64,
    /// The log index that the result reflects.
    pub index: u64,
    /// The revision of the last successful operation, if it wrote. For a retry, it is that of the first attempt.
    #[serde(skip)]
    pub rev: Option<u64>,
    /// The revision of the last operation that wrote.
    #[serde(skip)]
    pub last_change: Option<u64>,
}

/// The effect of a bulk write, and the operations that failed, by position.
#[derive(Debug, Default)]
pub struct BulkResult {
    pub summary: BulkSummary,
    pub errors: Vec<(usize, Arc<Error>)>,
    /// See [`BulkOperations::brief_code`]. An error takes about 1 KB, so those of one code share the first.
    brief_code: Option<fn(&Error) -> i32>,
    brief_errors: BTreeMap<i32, Arc<Error>>,
}

/// Consecutive operations that have not been proposed yet: either inserts, or updates and deletes.
struct Pending {
    inserts: Vec<Insert>,
    updates: UpdateSequence,
    /// The position of each statement in `updates`, and whether it is a delete.
    statements: Vec<(usize, bool)>,
    /// Set if the next operation must run by itself: whether `apply` has declined it.
    stalled: Option<bool>,
}

/// An operation that is ready to run.
enum Parsed {
    Insert(Insert),
    Modify(Box<UpdateSpec>),
}

impl BulkSummary {
    fn written(&self) -> u64 {
        (self.inserted.len() + self.upserted.len()) as u64 + self.modified + self.deleted
    }

    /// Counts one command of the update or delete at position `n`.
    fn add(&mut self, n: usize, is_delete: bool, done: UpdateResult) {
        (self.index, self.rev) = (done.index, done.rev);
        self.last_change = self.last_change.max(done.rev);
        match done.upserted {
            Some(id) => self.upserted.push((n, id)),
            None if is_delete => self.deleted += done.matched,
            None => (self.matched, self.modified) = (self.matched + done.matched, self.modified + done.written),
        }
    }

    /// Adds the effect so far to an error that ends the request.
    fn interrupted_by(&self, error: Error) -> Error {
        let written = self.written();
        if written == 0 {
            return error;
        }
        let mut body = error.into_body();
        body.error.message += &format!(" (documents written before this failure: {written})");
        Error::from(body).because(Cause::PartlyApplied, self.to_json())
    }

    /// The result as mongosh prints it.
    pub fn to_json(&self) -> Value {
        let ids = |ids: &[(usize, String)]| {
            ids.iter().map(|(n, id)| (n.to_string(), json!(id))).collect::<serde_json::Map<_, _>>()
        };
        json!({
            "insertedCount": self.inserted.len(),
            "matchedCount": self.matched,
            "modifiedCount": self.modified,
            "deletedCount": self.deleted,
            "upsertedCount": self.upserted.len(),
            "insertedIds": ids(&self.inserted),
            "upsertedIds": ids(&self.upserted),
        })
    }
}

impl BulkResult {
    /// Records the failure of operation `n`, or returns the error if it ends the request.
    fn fail(&mut self, n: usize, error: Error) -> Result<()> {
        if !is_operation_error(&error) {
            return Err(error);
        }
        let error = match self.brief_code.filter(|_| self.errors.len() >= BulkOperations::MAX_DESCRIBED_ERRORS) {
            Some(code) => self.brief_errors.entry(code(&error)).or_insert_with(|| error.into()).clone(),
            None => error.into(),
        };
        self.errors.push((n, error));
        Ok(())
    }

    fn add_inserted(&mut self, batch: &[Insert], inserted: Inserted) -> Result<()> {
        self.summary.index = inserted.index;
        for (insert, result) in batch.iter().zip(inserted.results) {
            match result {
                Ok(saved) => {
                    self.summary.rev = Some(saved.rev);
                    self.summary.last_change = self.summary.last_change.max(Some(saved.rev));
                    self.summary.inserted.push((insert.position, saved.id));
                }
                Err(error) => self.fail(insert.position, error)?,
            }
        }
        Ok(())
    }

    /// The summary, if no operation failed.
    ///
    /// # Errors
    /// The first failure, with all of them as the detail `errors` and the effect of the others as `result`.
    pub fn into_summary(self) -> Result<BulkSummary> {
        let Some((first, error)) = self.errors.first() else { return Ok(self.summary) };
        let describe = |(n, error): &(usize, Arc<Error>)| json!({ "operation": n, "code": error.code(), "message": error.message() });
        let written = self.summary.written();
        let message = format!(
            "operation {first}: {} (failed operations: {}; documents written by the others: {written})",
            error.message(),
            self.errors.len()
        );
        let mut summary = Error::new(error.code(), message);
        if error.is_duplicate_key() {
            for name in ["index", "id", JSON_KEY, "keyPattern", "keyValue"] {
                if let Some(value) = error.detail(name) {
                    summary = summary.with(name, value.clone());
                }
            }
        }
        Err(summary
            .with_operation(*first)
            .with("errors", self.errors.iter().map(describe).collect::<Vec<_>>())
            .because(Cause::PartlyApplied, self.summary.to_json()))
    }
}

/// Whether the command that failed may still have been applied, so that no exact count is known.
fn is_in_doubt(error: &Error) -> bool {
    matches!(error.code(), ErrorCode::Timeout | ErrorCode::Internal)
}

/// The context of the command for `count` operations from `first` on. Each command needs its own idempotency key.
fn step(service: &Service, context: &Context, (first, count): (usize, usize), is_first_command: bool) -> Context {
    if is_first_command { context.renewed(service) } else { context.step(service, &format!("{first}+{count}")) }
}

fn parse_insert(
    service: &Service,
    limit: DocumentLimit,
    position: usize,
    json: &Bytes,
    generated_bytes: usize,
) -> Result<Parsed> {
    let document = Document::parse_unlimited(json, limit.model)?;

    let mut has_generated_id = false;
    let document = document.with_own_id(|model| {
        has_generated_id = true;
        service.id_generator()(model)
    })?;
    limit.check(&document.json, None)?;
    let stable_bytes = document.json.len() - generated_bytes;
    Ok(Parsed::Insert(Insert { position, document, has_generated_id, stable_bytes }))
}

impl Bulk {
    /// Applies the operations. One that could not be parsed fails in its turn.
    ///
    /// # Errors
    /// `forbidden`, a [`KeyRejection`](crate::error::KeyRejection), or a failure of the cluster. The detail `result` counts the writes before it.
    pub async fn run(
        &self,
        service: &Service,
        context: &Context,
        operations: BulkOperations<'_>,
    ) -> Result<BulkResult> {
        let writing = service.write(context, Need::Change(access::INSERT, &self.namespace.0, &self.namespace.1))?;

        let mut result = BulkResult { brief_code: operations.brief_code, ..BulkResult::default() };
        let done = self.apply(service, context, writing, operations, &mut result).await;
        done.map_err(|error| result.summary.interrupted_by(error))?;
        if let Some((_, error)) = result.errors.first()
            && service.is_caused_by_outdated_model(context, error).boxed().await?
        {
            service.check_models(context)?;
        }
        Ok(result)
    }

    async fn apply(
        &self,
        service: &Service,
        context: &Context,
        writing: Writing,
        operations: BulkOperations<'_>,
        result: &mut BulkResult,
    ) -> Result<()> {
        let limit = service.document_limit(context, self.model)?;
        let parse = |n: usize| match operations.costs[n].run(|| (operations.parse)(n))? {
            BulkOperation::Insert { json, generated_bytes } => off_runtime_if(json.len() > MAX_INLINE_BYTES, || {
                parse_insert(service, limit, n, &json, generated_bytes)
            }),
            BulkOperation::Modify(modification) => {
                Ok(Parsed::Modify(Box::new(UpdateSpec::new(self.model, *modification))))
            }
        };
        let mut pending =
            Pending { inserts: Vec::new(), updates: UpdateSequence::new(), statements: Vec::new(), stalled: None };
        let mut n = 0;
        while let Some(&cost) = operations.costs.get(n).filter(|_| !self.has_stopped(result)) {
            if n % YIELD_INTERVAL == YIELD_INTERVAL - 1 {
                tokio::task::yield_now().await;
            }
            let _permit = match cost.is_small() {
                true => None,
                false => service.admit_parse(cost, context.renewed(service).call.left()).await?,
            };
            let is_last = n + 1 == operations.costs.len();
            n = self.advance(service, context, writing, (n, parse(n), is_last), &mut pending, result).await?;

            if pending.inserts.len() == MAX_INLINE_INSERTS {
                off_runtime(|| {
                    // The operation that ends the inserts is parsed again in its turn.
                    while operations.costs.get(n).is_some_and(|cost| cost.is_small())
                        && let Ok(Parsed::Insert(insert)) = parse(n)
                    {
                        pending.inserts.push(insert);
                        n += 1;
                    }
                });
            }
        }
        self.insert(service, context, writing, &pending.inserts, result).await
    }

    /// Runs operation `n` or adds it to `pending`. Returns the position at which to continue, which is an earlier one if
    /// `apply` left some of the pending updates.
    async fn advance(
        &self,
        service: &Service,
        context: &Context,
        writing: Writing,
        (n, operation, is_last): (usize, Result<Parsed>, bool),
        pending: &mut Pending,
        result: &mut BulkResult,
    ) -> Result<usize> {
        if matches!(operation, Ok(Parsed::Modify(_))) {
            context.principal.check(access::WRITE, self.namespace.0.as_str())?;
        }
        if !matches!(operation, Ok(Parsed::Insert(_))) {
            self.insert(service, context, writing, &std::mem::take(&mut pending.inserts), result).await?;
            if self.has_stopped(result) {
                return Ok(n);
            }
        }
        let stalled = pending.stalled.take();
        let is_alone = stalled.is_some() || (is_last && pending.updates.is_empty());
        if let Ok(Parsed::Modify(spec)) = &operation
            && !is_alone
            && pending.updates.add(service, &step(service, context, (n, 1), n == 0), &self.namespace, spec)
        {
            pending.statements.push((n, spec.modification.change.is_none()));
            return match is_last || pending.updates.is_full() {
                true => self.flush_updates(service, context, writing, pending, result).boxed().await,
                false => Ok(n + 1),
            };
        }
        if !pending.updates.is_empty() {
            let next = self.flush_updates(service, context, writing, pending, result).boxed().await?;
            if next < n || self.has_stopped(result) {
                return Ok(next);
            }
        }
        match operation {
            Ok(Parsed::Insert(insert)) => pending.inserts.push(insert),
            Ok(Parsed::Modify(spec)) => {
                let spec = UpdateSpec { is_declined: stalled == Some(true), ..*spec };
                // As in MongoDB, a driver's retry runs a failed operation again.
                let has_others = n > 0 || !is_last;
                if has_others && context.session.is_none() {
                    self.modify_once(service, context, (n, spec), result).boxed().await?;
                } else {
                    self.modify(service, context, (n, spec), result).await?;
                }
            }
            Err(error) => {
                // Only the command of the first operation has the key of the request.
                if n == 0 && !self.is_ordered {
                    writing.reject_reused_key(service, context).boxed().await?;
                }
                result.fail(n, error)?;
            }
        }
        Ok(n + 1)
    }

    fn has_stopped(&self, result: &BulkResult) -> bool {
        result.errors.last().is_some_and(|(_, error)| self.is_ordered || error.has_cause(Cause::Killed))
    }

    /// Proposes the pending updates, and returns the position of the first operation that has not run.
    async fn flush_updates(
        &self,
        service: &Service,
        context: &Context,
        writing: Writing,
        pending: &mut Pending,
        result: &mut BulkResult,
    ) -> Result<usize> {
        let statements = std::mem::take(&mut pending.statements);
        let mut next = statements.first().ok_or_else(|| Error::internal("no update is pending"))?.0;
        match pending.updates.propose(service, context, writing, self.is_ordered).await? {
            SequenceOutcome::Stalled { is_declined } => pending.stalled = Some(is_declined),
            SequenceOutcome::Applied(results) => {
                for ((n, is_delete), done) in statements.into_iter().zip(results) {
                    match done {
                        Ok(done) => result.summary.add(n, is_delete, done),
                        Err(error) => result.fail(n, error)?,
                    }
                    next = n + 1;
                }
            }
        }
        Ok(next)
    }

    /// Like [`Self::modify`], but stores a failure, which `apply` may never see. A retry then fails the operation again,
    /// instead of applying it after the later ones.
    async fn modify_once(
        &self,
        service: &Service,
        context: &Context,
        (n, spec): (usize, UpdateSpec),
        result: &mut BulkResult,
    ) -> Result<()> {
        let record = context.step(service, &format!("failure {n}"));
        // The parts of a split operation may have been applied, and a retry must count them.
        let is_atomic = !(self.may_split && spec.modification.is_many);
        if is_atomic && let Some(error) = stored_results::find::<Error>(service, &record).await? {
            return result.fail(n, error);
        }

        self.modify(service, context, (n, spec), result).await?;
        if let Some((_, error)) = result.errors.last().filter(|(failed, _)| is_atomic && *failed == n) {
            stored_results::store::<Error>(service, &record, error).await?;
        }
        Ok(())
    }

    /// Runs an update or a delete by itself.
    async fn modify(
        &self,
        service: &Service,
        context: &Context,
        (n, spec): (usize, UpdateSpec),
        result: &mut BulkResult,
    ) -> Result<()> {
        let context = step(service, context, (n, 1), n == 0);
        let (is_delete, may_split) = (spec.modification.change.is_none(), self.may_split && spec.modification.is_many);
        let (namespace, written) = (self.namespace.clone(), result.summary.written());
        let count = |done| result.summary.add(n, is_delete, done);
        let done = match may_split {
            true => update_parts::run_in_parts(service, &context, namespace, spec, count).boxed().await,
            false => update_many::run(service, &context, namespace, spec).await.map(count),
        };
        let Err(error) = done else { return Ok(()) };
        // Drivers show counts only with a write error. With a key, a retry completes the operation instead.
        if result.summary.written() > written && !is_in_doubt(&error) && context.key()?.is_none() {
            result.errors.push((n, error.into()));
            return Ok(());
        }
        result.fail(n, error)
    }

    /// The keys of the steps depend on their sizes. Every release must therefore derive the same sizes from the same results.
    async fn insert(
        &self,
        service: &Service,
        context: &Context,
        writing: Writing,
        mut rest: &[Insert],
        result: &mut BulkResult,
    ) -> Result<()> {
        let max_documents = service.environment().tunables.shared.bulk_step_documents;
        let mut size = StepSize::new(max_documents, MAX_STEP_BYTES);
        let mut inserter = Inserter::new(service, writing, &self.namespace, self.model, self.is_ordered);
        while let Some(&Insert { position: first, .. }) = rest.first().filter(|_| !self.has_stopped(result)) {
            let batch = &rest[..size.fitting(rest.iter().map(|insert| insert.stable_bytes))];
            let is_first_command = first == 0 && size.documents() == max_documents;
            let mut context = step(service, context, (first, batch.len()), is_first_command);
            context.call.may_split = true;

            match inserter.propose(&context, batch).await {
                Ok(inserted) => {
                    let count = inserted.results.len();
                    if inserted.is_split {
                        size.resize(count);
                    }
                    size.grow();
                    result.add_inserted(batch, inserted)?;
                    rest = &rest[count..];
                }
                Err(error) if batch.len() > 1 && is_operation_error(&error) => {
                    probe!(BulkStepShrunk);
                    size.shrink(batch.len(), &error);
                }
                Err(error) => {
                    result.fail(first, error)?;
                    size.resize(1);
                    rest = &rest[1..];
                }
            }
        }
        Ok(())
    }
}
