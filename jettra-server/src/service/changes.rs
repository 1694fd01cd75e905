//! The change feed for clients that poll: each request returns the changes after a position, or waits for some.

use std::time::{Duration, Instant};

use jettra_client::wire::{ErrorCode, Position};

use super::{Context, Service, access};
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::state::{Change, Changed, Changes, ChangesLimit};

const STEP: ChangesLimit = ChangesLimit { records: 1_024, bytes: 1 << 20 };
/// The pause before looking again, so that writes to other collections do not wake a request for each of them.
const PAUSE: Duration = Duration::from_millis(5);

/// The position after every write that was acknowledged before this call.
///
/// # Errors
/// `forbidden`, or no leader.
pub async fn now(service: &Service, context: &Context, db: &DatabaseName) -> Result<Position> {
    access::check_read(&context.principal, db)?;
    service.wait_until_readable(context).await?;
    Ok(Position::after(service.cluster.state()?.applied().rev))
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

/// The next changes of a collection or a whole database, and the position up to which there are no others. Waits for one
/// until `until`.
///
/// # Errors
/// `compacted` if the changes after `after` are no longer kept; `unauthorized` if the user changes during the wait.
pub async fn poll(
    service: &Service,
    context: &Context,
    (db, col): (&DatabaseName, Option<&CollectionName>),
    mut after: Position,
    until: Instant,
) -> Result<(Vec<Changed>, Position)> {
    access::check_read(&context.principal, db)?;
    let (is_restricted, watched) = (context.principal.databases.is_some(), db.as_str());
    loop {
        let (db, col) = (db.clone(), col.cloned());
        let read = service.read_state(move |state| {
            let applied = state.applied();
            let wanted = |other_db: &str, other_col: &str| {
                other_db == db.as_str() && col.as_ref().is_none_or(|col| other_col == col.as_str())
            };
            let changes = match is_restricted {
                true => state.changes_within(db.as_str(), after, applied.rev, wanted, STEP)?,
                false => state.changes(after, applied.rev, wanted, STEP)?,
            };
            Ok((changes, applied))
        });
        let (Changes::Run { mut changes, mut through }, applied) = read.await? else {
            return Err(Error::new(
                ErrorCode::Compacted,
                "the changes after this position are no longer kept: read the documents again, and watch from then on",
            ));
        };
        // After the read, so that no change that follows a revocation is returned.
        access::Grant::of(&context.principal).check(&service.cluster.state()?)?;
        // A database that gets the watched name is not a change of the watched one.
        changes.retain(|changed| changed.db == watched);
        merge_replacements(&mut changes, &mut through);
        after = through;
        let left = until.saturating_duration_since(Instant::now());
        if !changes.is_empty() || left.is_zero() {
            return Ok((changes, through));
        }
        if through >= Position::after(applied.rev) {
            tokio::time::sleep(PAUSE).await;
            service.cluster.consensus()?.wait_applied(applied.index.map_or(0, |index| index + 1), left).await;
        }
    }
}

/// Removes the drop that precedes a rename onto an existing collection. If the read ended at a drop, the next one
/// repeats it, so that it sees both.
fn merge_replacements(changes: &mut Vec<Changed>, through: &mut Position) {
    if changes.pop_if(|last| last.change == Change::Dropped && last.position == *through).is_some() {
        *through = match through.n.checked_sub(1) {
            Some(n) => Position { n, ..*through },
            None => Position::after(through.rev - 1),
        };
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
