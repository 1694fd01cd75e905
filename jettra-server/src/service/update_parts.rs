//! An update or a delete by filter that may take several commands, as a driver's `updateMany` does.

use super::context::{Context, Namespace};
use super::job::StepSize;
use super::shared::Service;
use super::update_many::run_part;
use super::update_spec::{UpdateResult, UpdateSpec};
use crate::document::Filter;
use crate::error::Result;
use crate::limits;
use crate::query::Cursor;

/// Updates in as many commands as the matching documents need. `applied` gets the result of each command, which
/// stays applied if a later one fails.
pub(super) async fn run_in_parts(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    mut spec: UpdateSpec,
    mut applied: impl FnMut(UpdateResult),
) -> Result<()> {
    let mut size = StepSize::new(limits::BULK_DOCUMENTS, service.config.max_body_bytes / 2);
    let mut step = context.clone();
    let mut parts = 0_u64;
    let mut operation = None;
    loop {
        spec.part = context.transaction.is_none().then_some(size);
        match run_part(service, &step, namespace.clone(), spec.clone(), &mut operation).await {
            Ok(mut part) => {
                let continuation = part.document.take();
                applied(part);
                let Some(token) = continuation else { return Ok(()) };

                let token = spec.model.value(&token).text();
                spec.after = Some(Cursor::parse(&token, &Filter::all(spec.model), &spec.modification.sort)?);
                spec.modification.is_upsert = false;
                size.grow();
            }
            Err(error) => {
                // Only `apply` names a position. It has stored the error, so a retry continues with the same keys.
                let may_split = spec.part.is_some() && error.operation().is_some();
                if !may_split || !size.shrink_at_limit(size.documents(), &error) {
                    return Err(error);
                }
                if let Some(operation) = &operation {
                    operation.clear_failure();
                }
            }
        }

        parts += 1;
        step = context.step(service, &format!("part {parts}"));
    }
}
