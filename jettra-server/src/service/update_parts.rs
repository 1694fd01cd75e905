//! An update or a delete by filter that may take several commands, as a driver's `updateMany` does.

use super::context::{Context, Namespace};
use super::shared::Service;
use super::update_many::run_part;
use super::update_spec::{UpdateResult, UpdateSpec};
use crate::document::Filter;
use crate::error::Result;
use crate::query::Cursor;

/// Updates in as many commands as the matching documents need. `applied` gets the result of each command, which
/// stays applied if a later one fails.
pub(super) async fn run_in_parts(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
    mut applied: impl FnMut(UpdateResult),
) -> Result<()> {
    let mut spec = UpdateSpec { may_split: context.transaction.is_none(), ..spec };
    let (mut step, mut parts, mut operation) = (context.clone(), 0_u64, None);
    loop {
        let mut part = run_part(service, &step, namespace.clone(), spec.clone(), &mut operation).await?;
        let continuation = part.document.take();
        applied(part);
        let Some(token) = continuation else { return Ok(()) };
        let after = Cursor::parse(&spec.model.value(&token).text(), &Filter::all(spec.model), &spec.modification.sort)?;
        (spec.after, spec.modification.is_upsert) = (Some(after), false);
        parts += 1;
        step = context.step(service, &format!("part {parts}"));
    }
}
