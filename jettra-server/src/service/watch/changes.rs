//! The change feed for clients that poll: each request returns the changes after a position, or waits for some.

use futures_util::FutureExt as _;
use jettra_client::wire::{ErrorCode, Position};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::change_selection::{self, Selection};
use crate::cluster::Stop;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::service::frame::{Barrier, Extent, Need};
use crate::service::shared::internal;
use crate::service::{Context, Service, access};
use crate::state::{Change, Changed, Changes, ChangesLimit, Scope, Subscription, Unread};
use crate::sys::memory::Class;

const READ_LIMIT: ChangesLimit = ChangesLimit { records: 1_024, bytes: 1 << 20 };
/// The longest wait for a turn to read, after which the poll returns nothing.
const MAX_WAIT: std::time::Duration = std::time::Duration::from_secs(2);

/// The position after every write that was acknowledged before this call.
///
/// # Errors
/// `forbidden`, or no leader.
pub async fn now(
    service: &Service,
    context: &Context,
    db: Option<&DatabaseName>,
    col: Option<&CollectionName>,
) -> Result<Position> {
    let reading = service.read(context, db.map_or(Need::Login, |db| Need::Read(db, None))).await?;
    let (documents, _) = reading.feed(db.zip(col)).await?;
    Ok(Position::after(documents.applied().rev))
}

/// The second of cluster time in which a revision was applied.
pub async fn second_of(service: &Service, rev: u64) -> Result<u64> {
    match service.cluster.state()?.recent_second(rev) {
        Some(second) => Ok(second),
        None => service.read_state(move |state| state.second_of(rev)).await,
    }
}

/// The position before the first change from `second` on, omitting those of that second before revision `rev`.
pub async fn position_at(service: &Service, second: u64, rev: u64) -> Result<Position> {
    let first = service.read_state(move |state| state.first_rev_at(second, rev)).await?;
    Ok(Position::after(first.saturating_sub(1)))
}

/// A client's subscription to a collection, a database or all databases, which lasts across its requests.
pub struct Poller {
    db: Option<DatabaseName>,
    scope: Scope,
    subscription: Subscription,
}

/// The result of [`Poller::poll`].
pub struct Polled {
    pub changes: std::vec::IntoIter<Changed>,
    /// There are no other changes up to this position.
    pub through: Position,
    /// Limits the number of requests that hold documents. Drop it before the next poll.
    _permit: Option<OwnedSemaphorePermit>,
}

impl Polled {
    fn empty(through: Position) -> Self {
        Polled { changes: Vec::new().into_iter(), through, _permit: None }
    }
}

impl Poller {
    pub fn new(db: Option<&DatabaseName>, col: Option<&CollectionName>) -> Self {
        let scope = change_selection::scope(db, col);
        let mut subscription = Subscription::default();
        subscription.add(scope.clone());
        Poller { db: db.cloned(), scope, subscription }
    }

    /// Waits until there may be a change after `after`, but not beyond `until`. It does not read the log.
    ///
    /// # Errors
    /// `unauthorized` if the user changes, and `unavailable` if the node stops.
    pub async fn wait(
        &mut self,
        service: &Service,
        context: &Context,
        after: Position,
        until: Instant,
    ) -> Result<Unread> {
        if let Some(db) = &self.db {
            access::check_read(&context.principal, db)?;
        }

        let mut stop = service.cluster.stopped();
        loop {
            let state = service.cluster.state()?;
            access::Grant::of_stream(&context.principal).check(&state)?;
            let unread = self.subscription.unread(state.feed(), after);
            if matches!(unread, Unread::Range { .. }) || Instant::now() >= until {
                return Ok(unread);
            }
            drop(state);

            tokio::select! {
                biased;
                () = tokio::time::sleep_until(until) => {}
                () = self.subscription.changed() => {}
                _ = stop.wait_for(|stop| *stop != Stop::Running) => {
                    return Err(Error::unavailable("this node is stopping: use another node"));
                }
            }
        }
    }

    /// The next changes after `after`. Waits for one until `until`.
    ///
    /// # Errors
    /// `compacted` if they are no longer retained, and those of [`Self::wait`].
    pub async fn poll(
        &mut self,
        service: &Service,
        context: &Context,
        mut after: Position,
        until: Instant,
    ) -> Result<Polled> {
        loop {
            let polled = match self.wait(service, context, after, until).await? {
                Unread::Nothing { through } => return Ok(Polled::empty(through)),
                Unread::Range { after, upto } => self.read(service, context, after, upto).boxed().await?,
            };
            if polled.changes.len() > 0 || Instant::now() >= until {
                return Ok(polled);
            }
            after = polled.through;
        }
    }

    /// Reads one step of the log, or nothing if memory stays short.
    async fn read(&self, service: &Service, context: &Context, after: Position, upto: u64) -> Result<Polled> {
        let Ok(Ok(permit)) = tokio::time::timeout(MAX_WAIT, service.change_readers.clone().acquire_owned()).await
        else {
            return Ok(Polled::empty(after));
        };
        // One large document may become a response for every stream, so streams wait while responses do.
        if service.memory().acquire(Class::Response, READ_LIMIT.bytes, MAX_WAIT).await.is_err() {
            return Ok(Polled::empty(after));
        }

        let db = self.db.as_ref();
        let reading = service.read(context, db.map_or(Need::Login, |db| Need::Read(db, None))).await?;
        let extent = db.zip(self.scope.col.as_deref()).map_or(Extent::Unknown, |(db, col)| Extent::Collection(db, col));
        let documents = reading.documents(extent, Barrier::Passed).await?;

        let selection = Selection::new(self.scope.clone(), &context.principal);
        let read = service
            .blocking(move || Ok((selection.read_all(&documents, after, upto, READ_LIMIT).map_err(internal)?, permit)));
        let (Changes::Run { mut changes, mut through }, permit) = read.await? else {
            return Err(Error::new(
                ErrorCode::Compacted,
                "the changes after this position are no longer kept: read the documents again, and watch from then on",
            ));
        };

        // After the read, so that no change that follows a revocation is returned.
        access::Grant::of_stream(&context.principal).check(&service.cluster.state()?)?;
        // A database that gets the watched name is not a change of the watched one.
        changes.retain(|changed| self.scope.covers_database(&changed.db));
        merge_replacements(&mut changes, &mut through);
        Ok(Polled { changes: changes.into_iter(), through, _permit: Some(permit) })
    }
}

/// The position after which a read begins with the change at `position`.
pub fn preceding(position: Position) -> Position {
    match position.n.checked_sub(1) {
        Some(n) => Position { n, ..position },
        None => Position::after(position.rev - 1),
    }
}

/// Removes the drop that precedes a rename onto an existing collection. If the read ended at a drop, the next one
/// repeats it, so that it sees both.
fn merge_replacements(changes: &mut Vec<Changed>, through: &mut Position) {
    if changes.pop_if(|last| last.change == Change::Dropped && last.position == *through).is_some() {
        *through = preceding(*through);
    }
    changes.dedup_by(|next, dropped| {
        let is_replaced = dropped.change == Change::Dropped
            && next.position.rev == dropped.position.rev
            && matches!(&next.change, Change::Renamed { db, col } if *db == dropped.db && *col == dropped.col);
        if is_replaced {
            std::mem::swap(next, dropped);
        }
        is_replaced
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_is_one_rename_wherever_a_read_ends() {
        let at = |n, col: &str, change| Changed {
            position: Position { rev: 7, n },
            db: "d".to_owned(),
            col: col.to_owned(),
            change,
            doc: None,
            is_new: false,
            collection: 1,
            before: None,
            detail: None,
        };
        let dropped = at(0, "b", Change::Dropped);
        let renamed = at(1, "a", Change::Renamed { db: "d".to_owned(), col: "b".to_owned() });
        for (mut changes, mut through, expected) in [
            (vec![dropped.clone(), renamed.clone()], Position::after(7), (vec![renamed], Position::after(7))),
            (vec![dropped.clone()], dropped.position, (vec![], Position::after(6))),
            (vec![dropped.clone()], Position::after(7), (vec![dropped], Position::after(7))),
        ] {
            merge_replacements(&mut changes, &mut through);
            assert_eq!((changes, through), expected);
        }
    }
}
