//! Restores a database or a collection from a backup into a running cluster. The data is written to a staging area and
//! renamed atomically at the end, so the existing data stays available until then and is untouched if the restore fails.
//!
//! - `options`: the options and the result of a restore
//! - `mod`: reads a JettraDB backup; `legacy`: reads a JettraDBVM backup; `window`: reads the recovery window
//! - `archive`: reads the archive of a continuous backup
//! - `catalog`: the collections and definitions to restore
//! - `target`: where either is written; `expected`: what must be there at the end; `cleanup`: what failed restores leave
//! - `ordered`: insertion order
//! - [`undo`]: a restore from the recovery window under a new name; `progress`: the restores that are running

mod archive;
mod catalog;
mod cleanup;
mod expected;
mod legacy;
mod options;
mod ordered;
pub(super) mod progress;
mod target;
pub mod undo;
mod window;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;

use self::catalog::{MAX_NAMES, SourceCatalog};
pub use self::cleanup::clean_up_periodically;
pub(super) use self::cleanup::new_staging_name;
pub use self::options::{ArchiveChoice, RestoreOptions, Restored, parse_point_in_time};
use self::target::Target;
pub(super) use self::window::from_window;
use crate::backup::file::Backup;
use crate::cluster::{Call, redaction};
use crate::document::names::quote_truncated;
use crate::document::{CollectionName, DatabaseName, DocumentId, IdentifiedDocument};
use crate::error::{Error, Result};
use crate::legacy::walk::OldBackup;
use crate::service::frame::Writing;
use crate::service::shared::Service;
use crate::state::{InsertPosition, Past, RULES, RestoreSelection, Saved, State, When};

/// The place from which a restore reads.
pub(super) enum Origin {
    File(PathBuf),
    Archive(ArchiveChoice),
}

/// One restore. All methods block.
struct Job<'a> {
    service: &'a Arc<Service>,
    writing: Writing,
    call: &'a Call,
    options: &'a RestoreOptions,
    is_cancelled: Arc<AtomicBool>,
}

/// Receives the keys and values of a backup's records.
type RecordSink<'a> = &'a mut dyn FnMut(Bytes, Bytes) -> Result<(), String>;

/// Restores a database or a collection. Blocks.
///
/// # Errors
/// `bad_request` for corruption or a missing key; `not_found` if the origin lacks the data; `conflict` if the collection
/// exists.
pub(super) fn restore(
    service: &Arc<Service>,
    writing: Writing,
    call: &Call,
    origin: &Origin,
    options: &RestoreOptions,
    is_cancelled: Arc<AtomicBool>,
) -> Result<Restored> {
    if let Some((_, name)) = &options.collection {
        let taken = is_taken(&service.cluster.state()?, &options.db, name);
        if taken {
            let message =
                format!("database {} already has a collection {name}; choose another name with as", options.db);
            return Err(Error::conflict(message));
        }
    }

    let job = Job { service, writing, call, options, is_cancelled };
    match origin {
        Origin::File(path) => job.restore_file(path),
        Origin::Archive(choice) => job.restore_archive(choice),
    }
}

impl Job<'_> {
    fn restore_file(&self, path: &Path) -> Result<Restored> {
        let options = self.options;
        if let Some(old) = OldBackup::open(path).map_err(Error::bad_request)? {
            if options.at.is_some() {
                return Err(Error::bad_request("at: a JettraDBVM backup does not support point-in-time restore"));
            }
            if !options.skip.is_empty() {
                return Err(Error::bad_request(
                    "skip: not supported for a JettraDBVM backup: select a collection with col",
                ));
            }
            return legacy::restore(self.service, self.writing, self.call, old, options, self.is_cancelled.clone());
        }

        let backup = Backup::open(path).map_err(Error::bad_request)?;
        let is_continued = backup.manifest.continuous && self.is_own(&backup.manifest.cluster)?;
        if is_continued && options.at.is_some_and(|when| backup.manifest.ends_before(when)) {
            return self.restore_archive(&ArchiveChoice::default());
        }
        self.restore_backup(backup)
    }

    fn is_own(&self, cluster: &str) -> Result<bool> {
        Ok(self.service.cluster.state()?.cluster_id().is_some_and(|id| id == cluster))
    }

    fn restore_backup(&self, mut backup: Backup) -> Result<Restored> {
        let options = self.options;
        backup.unlock(&options.identities).map_err(Error::bad_request)?;

        let held = backup.manifest.database.clone();
        let from = options.from.clone().or_else(|| held.clone()).unwrap_or_else(|| options.db.to_string());
        if let Some(held) = held.filter(|held| *held != from) {
            // The backup's catalog lists all databases, including those whose documents it does not contain.
            let message = format!("the backup contains no database {}; it contains {held}", quote_truncated(&from));
            return Err(Error::not_found(message));
        }

        let cluster = backup.manifest.cluster.clone();
        let level = backup.manifest.feature_level;
        let Some(when) = options.at else {
            return self.copy(SourceCatalog::default(), &from, &cluster, level, |take| backup.read_verified(take));
        };
        let state = self.service.cluster.state()?;
        let may_read = DatabaseName::parse(&from).is_ok_and(|db| redaction::may_read(&state, self.call, &db));
        drop(state);

        let (mut past, catalog) = earlier(&mut backup, when, options, &from, may_read)?;
        self.copy(catalog, &from, &cluster, level, |take| {
            backup.read_verified(|key, value| match past.show(key, value).map_err(|e| e.to_string())? {
                Some((key, value)) => take(key, value),
                None => Ok(()),
            })
        })
    }

    /// Restores the database `from` of `cluster` from the records that `read` supplies, which were stored at
    /// `feature_level`. If that fails, even at its end, the staging area is dropped.
    fn copy(
        &self,
        mut catalog: SourceCatalog,
        from: &str,
        cluster: &str,
        feature_level: u64,
        read: impl FnOnce(RecordSink<'_>) -> Result<(), String>,
    ) -> Result<Restored> {
        // A source that was raised from an outdated level has a record that replaces this one.
        catalog.take(Saved::ViewLevel { level: feature_level, until: u64::MAX }, from);
        let begin = |catalog: &mut SourceCatalog| {
            catalog.begin(self.service, self.writing, self.call, self.options, from, self.is_cancelled.clone())
        };

        let mut target: Option<Target> = None;
        let read = read(&mut |key, value| {
            let saved = Saved::of(&key, &value).map_err(|e| e.to_string())?;
            if matches!(saved, Saved::Document { .. }) && target.is_none() {
                // The catalog precedes all documents.
                target = Some(begin(&mut catalog).map_err(in_text)?);
            }
            match (saved, &mut target) {
                (Saved::Document { collection, id, body, inserted }, Some(target)) => {
                    let Some(col) = catalog.copied.get(&collection) else { return Ok(()) };
                    save(target, col, &id, body, inserted).map_err(in_text)
                }
                (saved, _) => {
                    catalog.take(saved, from);
                    Ok(())
                }
            }
        });
        let target = match (read, target) {
            (Ok(()), Some(target)) => target,
            (Ok(()), None) => begin(&mut catalog)?,
            (Err(why), target) => {
                target.into_iter().for_each(Target::give_up);
                return Err(out_of_text(why));
            }
        };

        let mut restored = catalog.finish(target)?;
        if self.is_own(cluster)? {
            catalog.report_access(&self.service.cluster.state()?, self.options, &mut restored);
        }
        Ok(restored)
    }
}

/// Whether a restored collection cannot get this name. Every database has `_rules`, so it is free while it is empty.
pub(super) fn is_taken(state: &State, db: &DatabaseName, name: &CollectionName) -> bool {
    if name.as_str() == RULES { state.count(db, name) > 0 } else { state.has_collection(db, name) }
}

/// The first pass of a point-in-time restore. Returns its result, and an empty catalog for the second pass. Blocks.
fn earlier(
    backup: &mut Backup,
    when: When,
    options: &RestoreOptions,
    from: &str,
    may_read: bool,
) -> Result<(Past, SourceCatalog)> {
    backup.reaches(when).map_err(Error::bad_request)?;

    let mut past = Past::new(when);
    let mut catalog = SourceCatalog::default();
    let mut wanted = None;
    let verified = backup.verify_and(|key, value| {
        // The catalog precedes all documents, so it is complete at the first one.
        if wanted.is_none() && Past::is_of_users(key)? {
            wanted = Some(catalog.wanted(options));
        }
        match &wanted {
            Some(wanted) => past.note(key, value, wanted),
            None => {
                if let Some((key, value)) = past.system_record(key, value)? {
                    catalog.take(Saved::of(&key, &value)?, from);
                }
                past.note(key, value, &RestoreSelection::default())
            }
        }
    });
    verified.map_err(Error::bad_request)?;

    catalog.check_obstacles(options, |id| past.obstacle(id))?;
    let rev = backup.reached(when, &mut past, may_read).map_err(Error::bad_request)?;
    let dropped = catalog.database_id().map(|id| past.dropped(id)).unwrap_or_default();
    check_nothing_dropped(dropped.clone(), options, from)?;

    let mut at_point = SourceCatalog::at(rev, dropped.into_iter().map(str::to_owned).collect());
    if options.collection.is_none() && !past.knows_all_drops() {
        at_point.warn(
            "the backup does not record all drops since the restore point: any collection dropped since then is \
             missing",
        );
    }
    if rev < backup.manifest.rev && !past.has_definitions(rev) {
        at_point.warn(
            "the backup does not record all index changes since the restore point: an index that was dropped since \
             then may be missing, and one that was hidden may still be hidden",
        );
    }
    Ok((past, at_point))
}

/// Fails if a requested collection was dropped after the restore point, whether or not its name is in use again.
fn check_nothing_dropped(mut dropped: BTreeSet<&str>, options: &RestoreOptions, from: &str) -> Result<()> {
    dropped.retain(|name| options.selects(name) && !options.skip.contains(*name));
    let names = dropped.iter().take(MAX_NAMES).copied().map(quote_truncated).collect::<Vec<_>>().join(", ");
    let subject = match dropped.len() {
        0 => return Ok(()),
        1 => format!("the collection {names} was"),
        2..=MAX_NAMES => format!("the collections {names} were"),
        count => format!("the collections {names} and {} more were", count - MAX_NAMES),
    };
    Err(Error::not_found(format!(
        "at: {subject} dropped from {} after that point: use a backup from before the drop, or restore the other \
         collections with skip",
        quote_truncated(from)
    )))
}

fn save(target: &mut Target, col: &CollectionName, id: &str, body: Bytes, inserted: InsertPosition) -> Result<()> {
    target.save_in_order(col, inserted, IdentifiedDocument { id: DocumentId::parse(id)?, json: body })
}

/// Serializes an error, so that it keeps its code on its way through the backup reader, whose errors are strings.
fn in_text(error: Error) -> String {
    serde_json::to_string(&error).unwrap_or_else(|_| error.to_string())
}

fn out_of_text(text: String) -> Error {
    serde_json::from_str(&text).unwrap_or_else(|_| Error::bad_request(text))
}
