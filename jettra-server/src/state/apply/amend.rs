//! `amend`: applies an update that was computed outside the log, if its search would still find the same documents.

use std::collections::BTreeSet;

use super::charge_read;
use super::commit::visit_changes_since;
use super::documents::writes;
use crate::document::filter::MeteredFilter;
use crate::document::{CollectionName, DatabaseName, Filter, ValueModel};
use crate::error::{Cause, Error};
use crate::state::command::{Search, Write};
use crate::state::model::{ApplyError, Change, CommandResult, Envelope};
use crate::state::stage::Stage;
use bytes::Bytes;

pub(super) fn amend(
    stage: &mut Stage<'_>,
    matched: u64,
    to_write: &[Write],
    search: Option<&Search>,
    returned: Option<&Bytes>,
) -> Result<CommandResult, ApplyError> {
    if let (Some(search), Some(first)) = (search, to_write.first()) {
        let filter = parse_filter(stage, search, &first.db);
        let found = to_write.iter().map(|write| write.action.id().to_string()).collect();
        let may_match = |document: &Envelope| may_match(stage, &filter, document);
        check_no_phantoms(stage, &first.db, &first.col, search.since, found, may_match)?;
    }
    writes(stage, to_write).map(|answer| match answer {
        CommandResult::Written(written) => CommandResult::Amended {
            matched,
            written,
            document: returned.map(|json| String::from_utf8_lossy(json).into_owned()),
        },
        answer => answer,
    })
}

/// An unparsable filter matches everything, which is safe and deterministic.
fn parse_filter(stage: &Stage<'_>, search: &Search, db: &DatabaseName) -> MeteredFilter {
    let level = stage.core.feature_level;
    let model = stage.core.catalog.model(db.as_str()).unwrap_or(ValueModel::Json);

    let parsed = match &search.environment {
        Some(environment) => MeteredFilter::parse(&search.filter, environment, level, model, &stage.budget),
        None => Filter::parse_replicated(&search.filter, level, model).map(MeteredFilter::basic),
    };
    parsed.unwrap_or_else(|_| MeteredFilter::basic(Filter::all(model)))
}

/// Fails if a document that was saved after revision `since` may match a search, unless it is among the `known` ones.
pub(super) fn check_no_phantoms(
    stage: &Stage<'_>,
    db: &DatabaseName,
    col: &CollectionName,
    since: u64,
    mut known: BTreeSet<String>,
    may_match: impl Fn(&Envelope) -> bool,
) -> Result<(), ApplyError> {
    let db = db.as_str();
    let col = col.as_str();
    let Some(collection) = stage.core.catalog.collection(db, col) else { return Ok(()) };

    let is_relevant = |other_db: &str, other_col: &str| other_db == db && other_col == col;
    let is_complete = visit_changes_since(stage, since, is_relevant, |record, change| {
        let rev = record.first.rev;
        let id = match change {
            Change::Renamed { db: to_db, col: to_col } if to_db == db && to_col == col => {
                return Err(phantom_conflict(db, col, rev));
            }
            Change::Erased if record.db == db && record.col == col => return Err(phantom_conflict(db, col, rev)),
            Change::Saved { id } if record.db == db && record.col == col => id,
            _ => return Ok(()),
        };
        if known.insert(id.clone())
            && let Some(document) = stage.live(collection, id)?
            && may_match(&document)
        {
            return Err(phantom_conflict(db, col, rev));
        }
        Ok(())
    })?;
    if is_complete { Ok(()) } else { Err(phantom_conflict(db, col, stage.rev)) }
}

/// Without the budget to tell, a document counts as a match: a retry has fewer changes to examine.
fn may_match(stage: &Stage<'_>, filter: &MeteredFilter, document: &Envelope) -> bool {
    let body = document.body().map_or(&[][..], |body| body);
    charge_read(stage, Some(document)).and_then(|()| filter.matches(body, &stage.budget)).unwrap_or(true)
}

fn phantom_conflict(db: &str, col: &str, rev: u64) -> ApplyError {
    let message = format!(
        "others have written documents to {db}/{col} that this is about, too: nothing was written; do it again"
    );
    Error::conflict(message).because(Cause::RevisionMismatch, rev).into()
}
