//! Restores a JettraDBVM backup. Invalid files are reported and skipped, and the rest is restored.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use jettra_client::wire::ErrorCode;

use super::options::{RestoreOptions, Restored};
use super::target::{Finished, Target};
use crate::cluster::{Call, redaction};
use crate::document::validation::rule::Rules;
use crate::document::{CollectionName, IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::legacy::walk::{self, Holds, OldBackup, OldFile};
use crate::service::frame::Writing;
use crate::service::shared::Service;
use crate::state::RULES;

/// Collects the files that cannot be restored.
struct Skipped {
    restored: Restored,
    /// Whether the caller may read the restored database.
    may_read: bool,
}

impl Skipped {
    fn fail(&mut self, file: &OldFile, why: &str) {
        if self.may_read || file.holds == Holds::Indexes {
            self.restored.skip(&file.name, why);
        } else {
            // The file is named after its document, and the reason may quote ids and values.
            let name = format!("{}/{}", file.col, redaction::HIDDEN);
            self.restored.skip(&name, "was skipped; its name and the reason need the permission to read the database");
        }
    }

    /// Passes on the result of processing `file`. An error that the file caused is recorded and becomes `None`.
    fn note<T>(&mut self, file: &OldFile, made: Result<T>) -> Result<Option<T>> {
        match made {
            Err(e) if matches!(e.code(), ErrorCode::BadRequest | ErrorCode::Conflict | ErrorCode::TooLarge) => {
                self.fail(file, e.message());
                Ok(None)
            }
            made => made.map(Some),
        }
    }
}

/// Restores the part of the backup that `options` selects. Blocks the thread.
pub(super) fn restore(
    service: &Arc<Service>,
    writing: Writing,
    call: &Call,
    mut old: OldBackup,
    options: &RestoreOptions,
    is_cancelled: Arc<AtomicBool>,
) -> Result<Restored> {
    let mut files = old.files();
    if let Some((from, _)) = &options.collection {
        files.retain(|file| file.col == from.as_str());
        if files.is_empty() {
            return Err(Error::not_found(format!("the backup contains no collection {from}")));
        }
    }
    // Any empty ZIP looks like this, so it must not replace a database.
    if files.is_empty() && !service.cluster.state()?.list_collections(&options.db).is_empty() {
        return Err(Error::conflict(format!(
            "the backup is empty, and nothing was restored; to replace {} with an empty database, drop it first",
            options.db
        )));
    }

    let may_read = redaction::may_read(&service.cluster.state()?, call, &options.db);
    let mut skipped = Skipped { restored: Restored::default(), may_read };
    let mut engine = None;
    for file in files.extract_if(.., |file| file.col == "_engine") {
        let json = skipped.note(&file, read(&mut old, &file))?;
        engine = engine.or_else(|| Some(ValueModel::Json.value(&json?).member("name")?.text().into_owned()));
    }
    let mut target =
        Target::begin(service.clone(), writing, call.clone(), options, engine, ValueModel::Json, is_cancelled)?;
    target.skips = true;
    if let Err(error) = fill(&mut target, &mut old, &files, &mut skipped) {
        target.give_up();
        return Err(error);
    }
    let Finished { rev, report, skipped_rules, ttl_left_out } = target.finish()?;
    skipped_rules.iter().for_each(|rules| skipped.fail(&files[rules.number as usize], &rules.why));
    report.errors.iter().for_each(|refused| skipped.fail(&files[refused.line as usize], &refused.message));

    let mut restored = skipped.restored;
    restored.failed += report.failed - report.errors.len() as u64;
    Ok(Restored { rev, documents: report.count, ttl_left_out, ..restored })
}

fn read(old: &mut OldBackup, file: &OldFile) -> Result<Vec<u8>> {
    old.read(&file.name).map_err(Error::bad_request)
}

/// Creates the indexes, then writes the documents. A document's position in `files` identifies it in errors.
fn fill(target: &mut Target, old: &mut OldBackup, files: &[OldFile], skipped: &mut Skipped) -> Result<()> {
    for file in files.iter().filter(|file| file.holds == Holds::Indexes) {
        let defined = read(old, file).and_then(|json| walk::indexes(&json).map_err(Error::bad_request));
        for index in skipped.note(file, defined)?.unwrap_or_default() {
            let definition = IndexDefinition::parse(index.definition().to_string().as_bytes());
            let made = definition.and_then(|definition| target.index(&CollectionName::parse(&file.col)?, &definition));
            skipped.note(file, made)?;
        }
    }
    target.index_for_rules_there()?;
    // Write the rules first: JettraDBVM stored them without the indexes that they need here.
    let (rules, others): (Vec<_>, Vec<_>) = files.iter().enumerate().partition(|(_, file)| file.col == RULES);
    let mut has_any = false;
    for (number, file) in rules.into_iter().chain(others) {
        let id = match &file.holds {
            Holds::Document(id) => id,
            Holds::Indexes => continue,
            Holds::Unknown => {
                skipped.fail(file, walk::UNKNOWN);
                continue;
            }
        };
        let document = read(old, file).and_then(|json| {
            let (col, document) = (CollectionName::parse(&file.col)?, walk::document(id, json)?);
            if col.as_str() == RULES {
                target.index_for(&Rules::parse(&document.json)?)?;
            }
            Ok((col, document))
        });
        if let Some((col, document)) = skipped.note(file, document)? {
            target.save(&col, number as u64, document)?;
            has_any = true;
        }
    }
    // A backup without any readable document must not replace the existing data.
    match skipped.restored.errors.first().filter(|_| !has_any) {
        Some(first) => Err(Error::bad_request(format!(
            "no document of the backup can be read, and nothing was restored; its files are <collection>/<id>.jdb: {first}"
        ))),
        None => Ok(()),
    }
}
