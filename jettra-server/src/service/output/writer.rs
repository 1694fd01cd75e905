//! Reads and writes the target of a pipeline from the thread of its query. All methods block.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::Effect;
use tokio::runtime::Handle;

use crate::cluster::{AssumedModels, Call, Claims, Cluster, Consistency, Lease};
use crate::document::value::size::DocumentLimit;
use crate::document::{Document, DocumentId, IdentifiedDocument, ValueModel};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::query::source::Items;
use crate::service::catalog::Applied;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Documents, Extent, Writing};
use crate::service::job::{JobWriter, StepSize, step_call};
use crate::service::restore::new_staging_name;
use crate::service::shared::{Service, internal};
use crate::state::{Op, Outcome, Pin, RequestKey, State};

/// The results that one command writes at most.
pub(super) const MAX_STEP: StepSize = StepSize::new(1_000, 512 << 10);
/// The interval at which a query that waits for a lease checks whether it should stop.
const CANCEL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Writer {
    pub cluster: Arc<Cluster>,
    pub call: Call,
    pub namespace: Namespace,
    pub model: ValueModel,
    /// The idempotency key of the request.
    pub key: Option<RequestKey>,
    /// The log index that reflects everything so far.
    pub index: u64,
    /// The revision of the last command that was not a preparation or a cleanup.
    rev: u64,
    /// The effect of the batches of a `$merge`. It is unknown if another attempt has written some of them.
    pub merged: Option<Effect>,
    /// The collection in which a replacement of the target is built.
    pub staging_name: String,
    limit: DocumentLimit,
    /// The models that the request has assumed, as opposed to those of the target.
    request_models: AssumedModels,
    job: JobWriter,
    /// The lease on the target, which the next command ends.
    lease: Option<Lease>,
    runtime: Handle,
}

impl Writer {
    pub fn new(
        service: &Service,
        context: &Context,
        writing: Writing,
        namespace: Namespace,
        model: ValueModel,
    ) -> Result<Writer> {
        let models = AssumedModels::with_default(model);
        models.assume(&namespace.0, Some(model));
        Ok(Writer {
            cluster: service.cluster.clone(),
            call: Call { models, may_split: true, ..context.call.clone() },
            namespace,
            model,
            key: context.key()?,
            index: 0,
            rev: 0,
            merged: Some(Effect::default()),
            staging_name: new_staging_name(service)?,
            limit: service.document_limit(context, model)?,
            request_models: context.call.models.clone(),
            job: JobWriter::new(&service.cluster, writing),
            lease: None,
            runtime: Handle::current(),
        })
    }

    /// The state with every write that has been acknowledged.
    #[allow(clippy::disallowed_methods, reason = "output stages are not simulated")]
    pub fn snapshot(&mut self) -> Result<(Documents, Pin)> {
        let call = step_call(&self.call);
        self.index = self.runtime.block_on(self.cluster.ready_to_read(&call, Consistency::Linearizable, None))?;
        let (db, col) = &self.namespace;
        let documents = self.job.writing.lookup(&self.cluster, Extent::Collection(db, col.as_str()))?;
        let pin = documents.pin();
        Ok((documents, pin))
    }

    /// Whether another attempt of the request has completed it. Fails with the stored error of that attempt, and if another
    /// request has used the key.
    pub fn is_complete(&mut self, state: &State) -> Result<bool> {
        let Some(key) = &self.key else { return Ok(false) };
        let Some(earlier) = state.decided_outcome(key, self.cluster.time_ms()).map_err(internal)? else {
            return Ok(false);
        };
        self.rev = earlier.rev;
        self.merged = None;
        earlier.result.map(|_| true)
    }

    /// The result of a request that has replaced or created the target with one command.
    pub fn applied(&self) -> Applied {
        Applied { index: self.index, effect: Effect::whole(self.rev) }
    }

    pub fn check_target(&self, state: &State) -> Result<()> {
        let (db, col) = &self.namespace;
        if state.value_model(db).is_some_and(|model| model != self.model) {
            let model = self.model.as_str();
            return Err(Error::bad_request(format!(
                "{db} is not a {model} database like the source: export and import the result"
            )));
        }
        state.check_stored(db, col)
    }

    /// The outcome of an earlier attempt with this key.
    pub fn earlier(&self, state: &State, key: Option<&RequestKey>) -> Result<Option<Outcome>> {
        key.map_or(Ok(None), |key| state.outcome_of(key, self.cluster.time_ms()).map_err(internal))
    }

    /// Applies a command exactly once, and returns its outcome if it succeeded.
    pub fn propose(&mut self, op: Op, key: Option<RequestKey>) -> Result<Outcome> {
        let outcome = self.submit(op, key)?;
        outcome.result.as_ref().map_err(Clone::clone)?;
        Ok(outcome)
    }

    /// Applies a command exactly once, and returns its outcome, which may be a failure.
    pub fn submit(&mut self, op: Op, key: Option<RequestKey>) -> Result<Outcome> {
        self.request_models.make_final();
        let lease = self.lease.take();
        if lease.is_none() {
            self.job.throttle()?;
        }

        let call = Call { lease: lease.as_ref().map(Lease::id), ..self.call.clone() };
        let committed = self.job.write(&call, op, key)?;
        if let Some(lease) = lease {
            lease.mark_used();
        }
        self.index = committed.index;
        if !call.is_step {
            self.rev = committed.outcome.rev;
        }
        Ok(committed.outcome)
    }

    /// Queues for a lease on the target after a step has had `conflicts`, and has taken `attempt` the last time. Returns
    /// whether it was granted.
    #[allow(clippy::disallowed_methods, reason = "output stages are not simulated")]
    pub fn wait_for_turn(&mut self, conflicts: u32, attempt: Duration, budget: &Budget) -> Result<bool> {
        debug_assert!(self.lease.is_none(), "a holder never waits for another lease");

        let call = step_call(&self.call);
        let claims = Claims::collection(self.namespace.0.as_str(), self.namespace.1.as_str());
        let mut request = pin!(self.cluster.routing.leases.acquire(&call, claims, conflicts, attempt));
        self.lease = loop {
            match self.runtime.block_on(async { tokio::time::timeout(CANCEL_INTERVAL, &mut request).await }) {
                Ok(lease) => break lease,
                Err(_) => budget.check()?,
            }
        };
        Ok(self.lease.is_some())
    }

    /// Releases a lease that no command has used.
    pub fn end_turn(&mut self) {
        self.lease = None;
    }

    /// A result as it is stored. It gets an `_id` if it has none, and may have only the private keys of `old`.
    pub fn document(&self, row: &Bytes, old: &[u8]) -> Result<IdentifiedDocument> {
        let fresh_id = |model| DocumentId::generate(model, self.cluster.environment());
        let document = Document::parse_stored(row, self.model)?;
        document.check_private_keys(old)?;
        let document = document.with_imported_id(fresh_id)?;
        self.limit.check(&document.json, None).map(|()| document)
    }
}

/// Adds results to `pending` until they fill a step or there are no more. Returns the number that the step takes.
pub(super) fn fill(pending: &mut Vec<Bytes>, rows: &mut Items<Bytes>, size: StepSize) -> Result<usize> {
    let mut bytes: usize = pending.iter().map(Bytes::len).sum();
    while !size.is_full(pending.len(), bytes)
        && let Some(row) = rows.next().transpose()?
    {
        bytes += row.len();
        pending.push(row);
    }
    Ok(pending.len().min(size.documents()))
}
