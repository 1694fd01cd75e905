//! Undo: restores a collection or database from the recovery window, under a new name.

use std::sync::Arc;

use jettra_client::period;
use jettra_client::wire::{PastPoint, Undo};

use super::{RestoreOptions, Restored, parse_point_in_time};
use crate::auth::Principal;
use crate::backup::file::moment;
use crate::document::DatabaseName;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::service::access::{self, ADMINISTER, CHANGE_SCHEMA, CREATE_DATABASE, INSERT};
use crate::service::context::Context;
use crate::service::frame::{Barrier, Extent, Need};
use crate::service::shared::Service;
use crate::state::{AsOf, Saved, State, When, staging_name};
use crate::sys::supervise::Waiting;

/// The result of an undo.
pub enum Undone {
    Now(Restored),
    /// An earlier attempt of the same request has completed at this revision.
    Earlier(u64),
}

/// Runs an undo that omits the documents of the collections in `skip`.
///
/// # Errors
/// `bad_request` if the point is not retained, `not_found` if the source did not exist then, `conflict` if the name is taken.
pub async fn undo(service: &Arc<Service>, context: &Context, request: Undo, skip: Vec<String>) -> Result<Undone> {
    let principal = context.principal.clone();
    let source = DatabaseName::parse(&request.db)?;
    principal.check(CHANGE_SCHEMA, source.as_str())?;
    access::check_read(&principal, &source)?;
    let options = RestoreOptions { key: context.key()?, ..target(&principal, &request)?.skipping(skip)? };

    // An age counts from the present. A time up to cluster time is not in the future, because writes may have it.
    let now = service.cluster.state()?.clock_reading(service.cluster.time_ms());
    let when =
        point(&request.at, now.present_ms()).or_else(|_| point(&request.at, now.cluster_ms.max(now.clock_ms)))?;

    let writing = service.write(context, Need::Database(INSERT, &options.db))?;
    let state = writing.documents(service, context, Extent::Unknown, Barrier::Linearizable).await?;
    if let Some(rev) = service.earlier_rev(context).await? {
        return Ok(Undone::Earlier(rev));
    }

    let permit = service.imports.clone().try_acquire_owned();
    let permit = permit.map_err(|_| Error::busy("too many imports and undos are running: try again in a moment"))?;
    let (_waiting, is_cancelled) = Waiting::new();
    let service = service.clone();
    let call = context.call.clone();
    service
        .clone()
        .blocking(move || {
            let _permit = permit;
            check_target(&state, &principal, &options)?;
            if let When::Time(at_ms) = when {
                state.check_restore_time(at_ms, state.clock_reading(service.cluster.time_ms()))?;
            }

            let past = state.as_of(when)?;
            let catalog = past.catalog()?;
            let from = resolve_source(&past, &catalog, &principal, &source)?;
            service.cluster.status.audit.job(&call, ("undo", options.to_string()), |steps| {
                super::from_window(&service, writing, steps, (&past, catalog), &from, &options, is_cancelled)
                    .map(Undone::Now)
            })
        })
        .await
}

/// The destination of the request, if the user may write there.
fn target(principal: &Principal, request: &Undo) -> Result<RestoreOptions> {
    if staging_name(&request.name).is_some() {
        let name = quote_truncated(&request.name);
        return Err(Error::bad_request(format!(
            "as: {name} would be dropped as an abandoned restore: choose another name"
        )));
    }
    let (db, collection) = match (&request.col, &request.into) {
        (Some(col), into) => (into.as_ref().unwrap_or(&request.db), (Some(col.as_str()), Some(request.name.as_str()))),
        (None, None) => (&request.name, (None, None)),
        (None, Some(_)) => return Err(Error::bad_request("into: receives one collection, so col is required")),
    };
    let options = RestoreOptions::parse(DatabaseName::parse(db)?, None, collection, None, request.ttl)?;
    match &options.collection {
        Some((_, name)) => access::check_schema_change(principal, &options.db, name)?,
        None => principal.check(CHANGE_SCHEMA, db)?,
    }
    principal.check(INSERT, db)?;
    Ok(RestoreOptions { only_new: true, ..options })
}

/// Fails early if the name is taken. The last command of the restore checks that again.
fn check_target(state: &State, principal: &Principal, options: &RestoreOptions) -> Result<()> {
    let exists = state.value_model(&options.db).is_some();
    let is_taken = match &options.collection {
        Some(_) if !exists => return principal.check(CREATE_DATABASE, options.db.as_str()),
        Some((_, name)) => super::is_taken(state, &options.db, name),
        None => exists,
    };
    if is_taken { Err(Error::conflict(format!("as: {options} exists already: choose another name"))) } else { Ok(()) }
}

fn point(at: &PastPoint, now_ms: u64) -> Result<When> {
    let text = match at {
        PastPoint::Revision(rev) => return Ok(When::Rev(*rev)),
        PastPoint::Time(text) => text,
    };
    let age = || period::parse_ms(text.trim_suffix(" ago"));
    match parse_point_in_time(text).ok().or_else(|| Some(When::Time(now_ms.saturating_sub(age()?)))) {
        Some(When::Time(ms)) if ms > now_ms => Err(Error::bad_request(format!(
            "at: {} is in the future: the cluster's time is {}",
            quote_truncated(text),
            moment(now_ms)
        ))),
        Some(when) => Ok(when),
        None => Err(Error::bad_request(format!(
            "at: {} is not a revision, a time such as 2026-12-17T21:44:00Z or an age such as 10m",
            quote_truncated(text)
        ))),
    }
}

/// The past name of the database that was called `wanted` then or, failing that, is called so now.
///
/// Permissions belong to a database rather than to its name, so those of its present name apply.
fn resolve_source(past: &AsOf, catalog: &[Saved], principal: &Principal, wanted: &DatabaseName) -> Result<String> {
    let mut databases = catalog.iter().filter_map(|saved| match saved {
        Saved::Database { id, name, .. } => Some((*id, name)),
        _ => None,
    });
    let found = databases.clone().find(|(_, name)| *name == wanted.as_str());
    let found = found.or_else(|| databases.find(|(id, _)| past.current_database_name(*id).as_ref() == Some(wanted)));
    let (id, name) =
        found.ok_or_else(|| Error::not_found(format!("at: there was no database {wanted} at that point")))?;
    let is_own = past.current_database_name(id).is_some_and(|current| principal.sees(current.as_str()));
    if !is_own && principal.require(ADMINISTER).is_err() {
        let message =
            format!("the database that was called {wanted} then has been dropped or renamed: ask an administrator");
        return Err(Error::forbidden(message));
    }
    Ok(name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_is_a_revision_a_past_time_or_an_age() {
        let at = |text: &str| point(&text.into(), 100_000).ok();
        assert_eq!(at("7"), Some(When::Rev(7)));
        assert_eq!(["1m", "1 minute ago", "1970-01-01T00:00:40Z"].map(at), [Some(When::Time(40_000)); 3]);
        assert_eq!(["1970-01-01T01:00:00Z", "yesterday", ""].map(at), [None; 3]);
    }
}
