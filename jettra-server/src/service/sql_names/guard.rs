//! The [`WriteGuard`] of a write by id. `apply` evaluates such a write, and does not know the guard.

use bytes::Bytes;

use crate::cluster::Consistency;
use crate::dialect::diagnostics::WriteGuard;
use crate::document::DocumentId;
use crate::error::Result;
use crate::service::context::Context;
use crate::service::frame::{Extent, Writing};
use crate::service::shared::Service;
use crate::state::{Access, Modify};

/// Whether the guard may reject the command or warn about it. If so, this node must evaluate the statement.
pub async fn may_reject(
    service: &Service,
    context: &Context,
    writing: Writing,
    guard: &WriteGuard,
    command: &Modify,
) -> Result<bool> {
    let ids = match &command.access {
        Access::Id(id) => vec![id],
        Access::EitherId(first, second) => vec![first, second],
        _ => return Ok(true),
    };
    // An invalid id matches no document.
    let ids: Vec<DocumentId> = ids.into_iter().filter_map(|id| DocumentId::parse(id).ok()).collect();

    // A document with all the fields confirms their spelling, so a correct statement needs no round trip.
    let mut guard = guard.clone();
    let state = service.cluster.state()?;
    let read_at = state.applied().rev;
    let mut documents = read(service, writing, command, ids.clone()).await?;
    documents.iter().for_each(|document| guard.accept_fields_of(command.model.value(document)));
    if has_mismatch(&guard, &documents) {
        return Ok(true);
    }
    if guard.is_satisfied() {
        return Ok(false);
    }

    // A follower may not have the document or the field yet. A leader with a lease does not wait here.
    service.cluster.ready_to_read(&context.call, Consistency::Lease, None).await?;
    if service.cluster.state()?.applied().rev != read_at {
        documents = read(service, writing, command, ids).await?;
        documents.iter().for_each(|document| guard.accept_fields_of(command.model.value(document)));
    }
    Ok(documents.iter().any(|document| guard.suspects(command.model.value(document))))
}

/// Where a mismatch is an error, the checks of names have already waited for this node to be current.
fn has_mismatch(guard: &WriteGuard, documents: &[Bytes]) -> bool {
    let mut survey = guard.types.survey();
    documents.iter().for_each(|document| survey.observe_match(document));
    survey.has_suspects()
}

async fn read(service: &Service, writing: Writing, command: &Modify, ids: Vec<DocumentId>) -> Result<Vec<Bytes>> {
    let db = command.db.clone();
    let col = command.col.clone();
    let documents = writing.lookup(&service.cluster, Extent::Collection(&db, col.as_str()))?;
    let bodies = service.blocking(move || {
        let mut bodies = Vec::new();
        for id in &ids {
            bodies.extend(documents.get(&db, &col, id)?.map(|document| document.body));
        }
        Ok(bodies)
    });
    bodies.await
}
