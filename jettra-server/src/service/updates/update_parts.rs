//! An update or a delete by filter that may take several commands, as a driver's `updateMany` does.

use std::sync::Arc;

use super::update_many::run_part;
use super::update_spec::{UpdateResult, UpdateSpec};
use crate::document::Filter;
use crate::error::{Error, Result};
use crate::limits;
use crate::query::Cursor;
use crate::service::activity::tracker::Tracked;
use crate::service::context::{Context, Namespace};
use crate::service::job::StepSize;
use crate::service::shared::Service;
use crate::sys::scheduler::{JobKind, LogJob};

/// Updates in as many commands as the matching documents need. `applied` gets the result of each command, which
/// stays applied if a later one fails.
pub(in crate::service) async fn run_in_parts(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
    mut applied: impl FnMut(UpdateResult),
) -> Result<()> {
    let mut parts = Parts::new(service, namespace, spec, first_size(service))?;
    let mut step = context.clone();
    let mut count = 0_u64;
    while parts.run_next(service, &step, &mut applied).await? {
        count += 1;
        step = context.step(service, &format!("part {count}"));
    }
    Ok(())
}

/// The size of the first part, which is also the largest.
pub(in crate::service) fn first_size(service: &Service) -> StepSize {
    StepSize::new(limits::BULK_DOCUMENTS, service.config.max_body_bytes / 2)
}

/// The progress of a split update.
pub(in crate::service) struct Parts {
    namespace: Namespace,
    spec: UpdateSpec,
    size: StepSize,
    operation: Option<Arc<Tracked>>,
    steps: LogJob,
    /// Whether a slice of the previous part was rejected.
    was_interrupted: bool,
}

impl Parts {
    pub fn new(service: &Service, namespace: Namespace, spec: UpdateSpec, size: StepSize) -> Result<Parts> {
        let name = format!("{}/{}", namespace.0, namespace.1);
        let job = service.cluster.local.scheduler.start(JobKind::LargeWrite, name);
        Ok(Parts {
            namespace,
            spec,
            size,
            operation: None,
            // The first search takes long enough to notice other clients.
            steps: LogJob::new(job, service.cluster.state()?.applied().rev, false),
            was_interrupted: false,
        })
    }

    /// The size of the next part.
    pub fn size(&self) -> StepSize {
        self.size
    }

    /// The place of the next part, for [`Parts::continue_at`]; `None` for the first one.
    pub fn position(&self) -> Option<String> {
        let last = self.spec.after.as_ref()?;
        Some(last.token(&Filter::all(self.spec.model), &self.spec.modification.sort))
    }

    /// Skips the documents before a position.
    pub fn continue_at(&mut self, position: &str) -> Result<()> {
        self.continue_after(Cursor::parse(position, &Filter::all(self.spec.model), &self.spec.modification.sort)?);
        Ok(())
    }

    /// Returns whether another part follows. With an idempotency key, it calls `applied` at most once.
    pub async fn run_next(
        &mut self,
        service: &Service,
        context: &Context,
        applied: &mut impl FnMut(UpdateResult),
    ) -> Result<bool> {
        self.spec.part = context.transaction.is_none().then_some(self.size);
        // A retry must derive the same commands from the same results, whereas slices depend on the load.
        let is_retryable = !matches!(context.idempotency_key, Ok(None));
        self.spec.may_slice = !std::mem::take(&mut self.was_interrupted) && !is_retryable && self.spec.part.is_some();

        self.steps.note_own_requests(1);
        let mut own = context.clone();
        own.call.may_split = self.spec.part.is_some();
        let mut part =
            match run_part(service, &own, self.namespace.clone(), self.spec.clone(), &mut self.operation).await {
                Ok(part) => part,
                Err(error) => return self.shrink_after(error).map(|()| true),
            };
        let continuation = part.document.take();

        if let Some(pending) = part.pending.take() {
            let operation = self.operation.clone().ok_or_else(|| Error::internal("a search was not registered"))?;
            let committed = pending.commit(service, context, &operation, &mut self.steps, applied).await;
            if let Some(interruption) = committed.inspect_err(|error| operation.end(Some(error)))? {
                interruption.after.into_iter().for_each(|after| self.continue_after(after));
                self.size.resize(interruption.documents);
                self.was_interrupted = true;
                return Ok(true);
            }
        } else {
            self.steps.note_own_requests(usize::from(part.rev.is_some()));
            self.steps.job.advance(part.matched);
            applied(part);
        }

        let Some(token) = continuation else { return Ok(false) };
        self.continue_at(&self.spec.model.value(&token).text())?;
        self.size.grow();
        Ok(true)
    }

    fn continue_after(&mut self, last: Cursor) {
        self.spec.after = Some(last);
        self.spec.modification.is_upsert = false;
    }

    /// Returns the error, unless a smaller part may avoid it.
    fn shrink_after(&mut self, error: Error) -> Result<()> {
        // Only `apply` names a position. It has stored the error, so a retry continues with the same keys.
        let may_split = self.spec.part.is_some() && error.operation().is_some();
        if !may_split || !self.size.shrink_at_limit(self.size.documents(), &error) {
            return Err(error);
        }

        if let Some(operation) = &self.operation {
            operation.clear_failure();
        }
        Ok(())
    }
}
