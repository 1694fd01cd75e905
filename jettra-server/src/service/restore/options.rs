//! The options and the result of a restore.

use std::collections::BTreeSet;

use crate::auth::{ALL_DATABASES, Permission, Principal};
use crate::backup::timeline::Timeline;
use crate::document::date::Moment;
use crate::document::names::quote_truncated;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::state::{RequestKey, When};
use crate::sys::age_key::Identities;

/// What was restored.
#[derive(Debug, Default)]
pub struct Restored {
    /// The revision at which the restored data has appeared.
    pub rev: u64,
    pub documents: u64,
    /// Skipped files of a JettraDBVM backup, and skipped documents of `_rules`.
    pub failed: u64,
    /// The first skipped items, each with its reason.
    pub errors: Vec<String>,
    /// The TTL indexes that were left out or restored without their expiry, as `collection.index`.
    pub ttl_left_out: Vec<String>,
    /// The ways in which the result may differ from the source.
    pub warnings: Vec<String>,
    /// The users who lost their access when the source was dropped, and cannot access the result.
    pub users_without_access: Vec<String>,
}

/// The maximum number of errors that are reported.
const MAX_ERRORS: usize = 20;

impl Restored {
    pub(super) fn skip(&mut self, name: &str, why: &str) {
        self.failed += 1;
        if self.errors.len() < MAX_ERRORS {
            self.errors.push(format!("{name}: {why}"));
        }
    }
}

/// An archive. The default is the one that this cluster writes.
#[derive(Debug, Clone, Default)]
pub struct ArchiveChoice {
    /// `s3://bucket/folder`, a backup in it, or a directory on this node.
    pub folder: Option<String>,
    pub cluster: Option<String>,
    pub timeline: Option<Timeline>,
}

/// The part of a backup to restore, and its destination.
#[derive(Debug, Clone)]
pub struct RestoreOptions {
    /// The destination database.
    pub db: DatabaseName,
    /// The source database. The default is the backup's only database, or the one with the name of `db`.
    pub from: Option<String>,
    /// The source and destination names, if only one collection is restored.
    pub collection: Option<(CollectionName, CollectionName)>,
    /// The earlier revision or time as of which to restore the data.
    pub at: Option<When>,
    /// The keys of an encrypted backup.
    pub identities: Identities,
    /// Whether TTL indexes are restored.
    pub keeps_ttl: bool,
    /// The collections whose documents are omitted.
    pub skip: BTreeSet<String>,
    /// Whether an existing database is an error instead of being replaced.
    pub(in crate::service) only_new: bool,
    /// The idempotency key of the final step.
    pub(in crate::service) key: Option<RequestKey>,
}

/// Formats the destination for the audit log.
impl std::fmt::Display for RestoreOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.collection {
            Some((_, name)) => write!(f, "{}/{name}", self.db),
            None => self.db.fmt(f),
        }
    }
}

impl RestoreOptions {
    /// Validates the options as a client gave them. `rename_to` is a new name for `collection`, and `at` is a revision or
    /// an RFC 3339 time.
    pub fn parse(
        db: DatabaseName,
        from: Option<String>,
        (collection, rename_to): (Option<&str>, Option<&str>),
        at: Option<&str>,
        keeps_ttl: Option<bool>,
    ) -> Result<Self> {
        db.check_creatable_in(ValueModel::Bson)?;
        let collection = match (collection, rename_to) {
            (Some(collection), name) => {
                let name = CollectionName::parse(name.unwrap_or(collection))?;
                Some((CollectionName::parse(collection)?, name))
            }
            (None, Some(_)) => return Err(Error::bad_request("as: renames one collection, so col is required")),
            (None, None) => None,
        };
        let at = at.map(parse_point_in_time).transpose()?;
        Ok(RestoreOptions {
            db,
            from,
            collection,
            at,
            identities: Identities::default(),
            keeps_ttl: keeps_ttl.unwrap_or(true),
            skip: BTreeSet::new(),
            only_new: false,
            key: None,
        })
    }

    /// Omits the documents of these collections from the restore of a database.
    pub fn skipping(self, collections: Vec<String>) -> Result<Self> {
        if self.collection.is_some() && !collections.is_empty() {
            return Err(Error::bad_request("skip: applies to a whole database, so col must be absent"));
        }
        Ok(RestoreOptions { skip: collections.into_iter().collect(), ..self })
    }

    /// Keeps a user from reading another database by restoring it from a stored backup into their own.
    pub fn limited_to(self, principal: &Principal) -> Result<Self> {
        if !principal.sees(self.db.as_str()) || principal.sees(ALL_DATABASES) {
            return Ok(self);
        }

        let from = self.from.clone().unwrap_or_else(|| self.db.to_string());
        principal.check(Permission::Read, &from)?;
        Ok(RestoreOptions { from: Some(from), ..self })
    }

    /// Whether the restore creates the collection that has this name in the source.
    pub(super) fn selects(&self, name: &str) -> bool {
        self.collection.as_ref().is_none_or(|(only, _)| only.as_str() == name)
    }
}

/// Parses a revision or a time.
pub fn parse_point_in_time(text: &str) -> Result<When> {
    let time = || Some(When::Time(u64::try_from(parse_time(text)?.ms()).ok()?));
    text.parse().ok().map(When::Rev).or_else(time).ok_or_else(|| {
        Error::bad_request(format!(
            "at: {} is neither a revision nor a time such as 2026-12-17T21:44:00Z",
            quote_truncated(text)
        ))
    })
}

/// Parses RFC 3339 and the forms that the shell and the web UI print. Without an offset, the time is UTC.
fn parse_time(text: &str) -> Option<Moment> {
    let (to_minute, rest) = text.split_at_checked("2026-12-17 21:44".len())?;
    let zone = rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == ':' || c == '.');
    let seconds = if zone.len() == rest.len() { ":00" } else { &rest[..rest.len() - zone.len()] };

    let zone = zone.trim_start();
    let offset = zone.strip_prefix("UTC").unwrap_or(zone);
    Moment::parse(&format!("{to_minute}{seconds}{}", if offset.is_empty() { "Z" } else { offset }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_may_omit_its_seconds_and_its_zone() {
        let parse = |time: &str| parse_point_in_time(&format!("2026-12-17{time}")).ok();
        for time in ["T21:44:00Z", " 21:44:00", " 21:44", "T21:44:00.000", " 21:44:00 UTC", " 22:44:00 +01:00"] {
            assert_eq!(parse(time), Some(When::Time(1_797_543_840_000)), "{time}");
        }
        for time in ["", " 21", " 21:44:00 CET", " 09:44 PM", " 21:445", " 21:4é"] {
            assert_eq!(parse(time), None, "{time}");
        }
    }
}
