//! Reports the oldest position from which a change stream is complete.

use std::sync::Arc;

use jettra_client::wire::{Position, ResumePoint};
use tokio::time::{Instant, timeout_at};

use super::change_selection::{self, Selection};
use super::changes::{position_at, second_of};
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::service::frame::Need;
use crate::service::{Context, Service};
use crate::state::ResumeSearch;

/// The resume point of a collection, a database or all that the user may read, and the log index that it reflects.
///
/// # Errors
/// `forbidden`, no leader, or `busy` if the node's change streams leave it no turn.
pub async fn find(
    service: &Service,
    context: &Context,
    db: Option<&DatabaseName>,
    col: Option<&CollectionName>,
) -> Result<(ResumePoint, u64)> {
    let catalog = service.read_catalog(context, db.map_or(Need::Login, |db| Need::Read(db, None))).await?;

    let selection = Arc::new(Selection::new(change_selection::scope(db, col), &context.principal));
    let deadline = context.call.deadline;
    let give_up_at = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
    let mut search = ResumeSearch::new(&catalog);

    let oldest = loop {
        // Each step takes its turn among the streams that read the change log.
        let Ok(Ok(permit)) = timeout_at(deadline, service.change_readers.clone().acquire_owned()).await else {
            return Err(Error::busy("too many change streams are reading the change log: try again"));
        };
        if Instant::now() >= give_up_at {
            search.give_up();
        }

        let selection = selection.clone();
        let step = service.read_state(move |state| {
            let _permit = permit;
            let users = state.users();
            let found = search.step(state, |db, col| selection.includes(&users, db, col))?;
            Ok((search, found))
        });
        match step.await? {
            (_, Some(oldest)) => break oldest,
            (unfinished, None) => search = unfinished,
        }
    };

    // If that second may have earlier changes too, a stream must begin with the next one.
    let second = second_of(service, oldest.rev).await?;
    let is_complete = second > 0 && position_at(service, second, 0).await?.rev >= oldest.rev;
    let time = (second + u64::from(!is_complete)) * 1000;
    Ok((ResumePoint::new(Position::after(oldest.rev), time, oldest.is_exact), catalog.index))
}
