//! Bulk writes: inserts, updates and deletes that are applied in order, each atomically by itself unless it is split.
//!
//! Consecutive inserts share a command. If it fails, the documents before the offending one are sent again, and then that
//! one alone, so the result is that of inserting them one by one.

use bytes::Bytes;
use jettra_client::wire::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::update_many;
use super::update_spec::{UpdateResult, UpdateSpec};
use super::{Context, Namespace, Service, access, documents};
use crate::dialect::{BulkOperation, BulkOperations, Modification};
use crate::document::{Document, IdentifiedDocument, ValueModel};
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::state::{Action, Condition, KeyRejection, Write};

/// Inserts share a command up to this size. It is the same on every node, so that a retry takes the same steps.
const BATCH_BYTES: usize = 2 << 20;

/// Inserts and failed operations wait for nothing, so the task yields after this many operations.
const YIELD_INTERVAL: usize = 32;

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
}

/// The effect of a bulk write, and the operations that failed, by position.
#[derive(Debug, Default)]
pub struct BulkResult {
    pub summary: BulkSummary,
    pub errors: Vec<(usize, Error)>,
}

impl BulkSummary {
    fn written(&self) -> u64 {
        (self.inserted.len() + self.upserted.len()) as u64 + self.modified + self.deleted
    }

    /// Counts one command of the update or delete at position `n`.
    fn add(&mut self, n: usize, is_delete: bool, done: UpdateResult) {
        (self.index, self.rev) = (done.index, done.rev);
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
    /// The summary, if no operation failed.
    ///
    /// # Errors
    /// The first failure, with all of them as the detail `errors` and the effect of the others as `result`.
    pub fn into_summary(self) -> Result<BulkSummary> {
        let Some((first, error)) = self.errors.first() else { return Ok(self.summary) };
        let describe =
            |(n, error): &(usize, Error)| json!({ "operation": n, "code": error.code(), "message": error.message() });
        let written = self.summary.written();
        let message = format!(
            "operation {first}: {} (failed operations: {}; documents written by the others: {written})",
            error.message(),
            self.errors.len()
        );
        Err(Error::new(error.code(), message)
            .with_operation(*first)
            .with("errors", self.errors.iter().map(describe).collect::<Vec<_>>())
            .because(Cause::PartlyApplied, self.summary.to_json()))
    }
}

/// Whether an error belongs to one operation and left nothing written. Any other error ends the whole request.
fn is_operation_error(error: &Error) -> bool {
    matches!(
        error.code(),
        ErrorCode::BadRequest | ErrorCode::Conflict | ErrorCode::TooLarge | ErrorCode::ValidationFailed
    ) && KeyRejection::of(error).is_none()
        && !ValueModel::is_mismatch(error)
}

/// Whether the command that failed may still have been applied, so that no exact count is known.
fn is_in_doubt(error: &Error) -> bool {
    matches!(error.code(), ErrorCode::Timeout | ErrorCode::Internal)
}

/// The context of the command for `count` operations from `first` on. Each command needs its own idempotency key.
fn step(service: &Service, context: &Context, (first, count): (usize, usize), is_first_command: bool) -> Context {
    if is_first_command { context.renewed(service) } else { context.step(service, &format!("{first}+{count}")) }
}

impl Bulk {
    /// Applies the operations. One that could not be parsed fails in its turn.
    ///
    /// # Errors
    /// `forbidden`, a [`KeyRejection`], or a failure of the cluster. The detail `result` counts the writes before it.
    pub async fn run(
        &self,
        service: &Service,
        context: &Context,
        operations: BulkOperations<'_>,
    ) -> Result<BulkResult> {
        access::check_write(&context.principal, &self.namespace.0, &self.namespace.1)?;
        let mut result = BulkResult::default();
        let done = self.apply(service, context, operations, &mut result).await;
        done.map_err(|error| result.summary.interrupted_by(error))?;
        if let Some((_, error)) = result.errors.first()
            && Box::pin(service.is_caused_by_outdated_model(context, error)).await?
        {
            service.check_models(context)?;
        }
        Ok(result)
    }

    async fn apply(
        &self,
        service: &Service,
        context: &Context,
        operations: BulkOperations<'_>,
        result: &mut BulkResult,
    ) -> Result<()> {
        let limit = service.document_limit(context, self.model)?;
        let parse = |json: &Bytes| {
            let document = Document::parse_unlimited(json, self.model)?.with_own_id(documents::fresh_id)?;
            limit.check(&document.json, None).map(|()| document)
        };
        let mut pending = Vec::new();
        for (n, cost) in operations.costs.into_iter().enumerate() {
            if n % YIELD_INTERVAL == YIELD_INTERVAL - 1 {
                tokio::task::yield_now().await;
            }
            let _permit = match cost.is_small() {
                true => None,
                false => service.parse_budget.admit(cost, context.renewed(service).call.left()).await?,
            };
            let operation = match cost.run(|| (operations.parse)(n)) {
                Ok(BulkOperation::Insert(json)) => match parse(&json) {
                    Ok(document) => {
                        pending.push((n, document));
                        continue;
                    }
                    Err(error) => Err(error),
                },
                Ok(BulkOperation::Modify(modification)) => Ok(*modification),
                Err(error) => Err(error),
            };
            self.insert(service, context, &std::mem::take(&mut pending), result).await?;
            if !self.has_stopped(result) {
                let written = result.summary.written();
                let done = async { self.modify(service, context, (n, operation?), &mut result.summary).await }.await;
                match done {
                    Err(error) if is_operation_error(&error) => result.errors.push((n, error)),
                    // Drivers show counts only with a write error. With a key, a retry completes the operation instead.
                    Err(error)
                        if result.summary.written() > written && !is_in_doubt(&error) && context.key()?.is_none() =>
                    {
                        result.errors.push((n, error));
                    }
                    done => done?,
                }
            }
            if self.has_stopped(result) {
                break;
            }
        }
        self.insert(service, context, &pending, result).await
    }

    fn has_stopped(&self, result: &BulkResult) -> bool {
        self.is_ordered && !result.errors.is_empty()
    }

    async fn modify(
        &self,
        service: &Service,
        context: &Context,
        (n, modification): (usize, Modification),
        summary: &mut BulkSummary,
    ) -> Result<()> {
        let context = step(service, context, (n, 1), n == 0);
        let (is_delete, may_split) = (modification.change.is_none(), self.may_split && modification.is_many);
        let (namespace, spec) = (self.namespace.clone(), UpdateSpec::new(self.model, modification));
        let count = |done| summary.add(n, is_delete, done);
        match may_split {
            true => Box::pin(update_many::run_in_parts(service, &context, namespace, spec, count)).await,
            false => update_many::run(service, &context, namespace, spec).await.map(count),
        }
    }

    async fn insert(
        &self,
        service: &Service,
        context: &Context,
        mut rest: &[(usize, IdentifiedDocument)],
        result: &mut BulkResult,
    ) -> Result<()> {
        let (db, col) = &self.namespace;
        let mut limit = limits::BULK_DOCUMENTS;
        while let Some((first, _)) = rest.first().filter(|_| !self.has_stopped(result)) {
            let mut bytes = 0;
            let fitting = rest.iter().take(limit).take_while(|(_, document)| {
                bytes += document.json.len();
                bytes <= BATCH_BYTES
            });
            let (batch, later) = rest.split_at(fitting.count().max(1));
            let write = |(_, document): &(usize, IdentifiedDocument)| Write {
                db: db.clone(),
                col: col.clone(),
                action: Action::Save(document.clone()),
                condition: Some(Condition::Absent),
            };
            let context = step(service, context, (*first, batch.len()), *first == 0 && limit == limits::BULK_DOCUMENTS);
            match documents::write_batch(service, &context, batch.iter().map(write).collect()).await {
                // A node with other limits split the first attempt differently, so the keys of later steps would differ too.
                Ok(written) if written.results.len() != batch.len() => {
                    return Err(Error::internal(
                        "an earlier attempt of this request was applied in other steps: read the documents",
                    ));
                }
                Ok(written) => {
                    result.summary.index = written.index;
                    result.summary.rev = written.results.first().map(|saved| saved.rev);
                    result
                        .summary
                        .inserted
                        .extend(batch.iter().zip(written.results).map(|((n, _), saved)| (*n, saved.id)));
                    (rest, limit) = (later, (2 * limit).min(limits::BULK_DOCUMENTS));
                }
                Err(error) if !is_operation_error(&error) => return Err(error),
                Err(error) if batch.len() == 1 => {
                    result.errors.push((*first, error));
                    (rest, limit) = (later, 1);
                }
                Err(error) => {
                    let offender = error.operation();
                    limit = offender.map_or(batch.len() / 2, |n| n as usize).clamp(1, batch.len() - 1);
                }
            }
        }
        Ok(())
    }
}
