//! Reads and writes the target of a pipeline from the thread of its query. All methods block.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::runtime::Handle;

use crate::cluster::{AssumedModels, Call, Cluster, Consistency};
use crate::document::size::DocumentLimit;
use crate::document::{Document, DocumentId, IdentifiedDocument, ValueModel};
use crate::error::{Error, Result};
use crate::query::source::Items;
use crate::service::context::{Context, Namespace};
use crate::service::shared::{Service, internal};
use crate::state::{Command, Op, Outcome, Pin, RequestKey, State};

/// The time limit of one command, including a change of leader.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The results that one command writes, and the size at which it takes no more.
const BATCH_ROWS: usize = 1_000;
pub(super) const BATCH_BYTES: usize = 512 << 10;

pub(super) struct Writer {
    pub cluster: Arc<Cluster>,
    pub call: Call,
    pub namespace: Namespace,
    pub model: ValueModel,
    /// The idempotency key of the request.
    pub key: Option<RequestKey>,
    /// The log index that reflects everything so far.
    pub index: u64,
    limit: DocumentLimit,
    /// The models that the request has assumed, as opposed to those of the target.
    request_models: AssumedModels,
    /// Numbers the commands that have no key of the client, so that they too can be sent again.
    session: (String, u64),
    runtime: Handle,
}

impl Writer {
    pub fn new(service: &Service, context: &Context, namespace: Namespace, model: ValueModel) -> Result<Writer> {
        let models = AssumedModels::with_default(model);
        models.assume(&namespace.0, Some(model));
        Ok(Writer {
            cluster: service.cluster.clone(),
            call: Call { models, ..context.call.clone() },
            namespace,
            model,
            key: context.key()?,
            index: 0,
            limit: service.document_limit(context, model)?,
            request_models: context.call.models.clone(),
            session: (uuid::Uuid::new_v4().to_string(), 0),
            runtime: Handle::current(),
        })
    }

    fn renewed_call(&self) -> Call {
        Call { deadline: Instant::now() + TIMEOUT, ..self.call.clone() }
    }

    /// The state with every write that has been acknowledged.
    pub fn snapshot(&mut self) -> Result<(State, Pin)> {
        let call = self.renewed_call();
        self.index = self.runtime.block_on(self.cluster.ready_to_read(&call, Consistency::Linearizable, None))?;
        let state = self.cluster.state()?;
        Ok((state.clone(), state.pin()))
    }

    /// Whether another attempt of the request has completed it. Fails with the stored error of that attempt.
    pub fn is_complete(&self, state: &State) -> Result<bool> {
        match self.earlier(state, self.key.as_ref())? {
            Some(earlier) => earlier.result.map(|_| true),
            None => Ok(false),
        }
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
        self.request_models.make_final();
        let (session, acked) = self.session.clone();
        self.session.1 += 1;
        let own = RequestKey::Session { principal: self.call.principal.clone(), session, sequence: acked + 1, acked };
        let command = Command { request: key.or(Some(own)), op };
        let committed = self.runtime.block_on(self.cluster.write(&self.renewed_call(), &command))?;
        self.index = committed.index;
        committed.outcome.result.as_ref().map_err(Clone::clone)?;
        Ok(committed.outcome)
    }

    /// A result as it is stored. It gets an `_id` if it has none.
    pub fn document(&self, row: &Bytes) -> Result<IdentifiedDocument> {
        let document = Document::parse_unlimited(row, self.model)?.with_imported_id(DocumentId::generate)?;
        self.limit.check(&document.json, None).map(|()| document)
    }
}

/// Adds results to `batch` until it is full or there are no more.
pub(super) fn fill(batch: &mut Vec<Bytes>, rows: &mut Items<Bytes>) -> Result<()> {
    let mut bytes: usize = batch.iter().map(Bytes::len).sum();
    while batch.len() < BATCH_ROWS
        && bytes < BATCH_BYTES
        && let Some(row) = rows.next().transpose()?
    {
        bytes += row.len();
        batch.push(row);
    }
    Ok(())
}
