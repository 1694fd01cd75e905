//! Restores from the scheduled backups and the archive in a folder.
//!
//! The archive is replayed twice. The first pass follows only the catalog, to learn which collections have the requested
//! names at the restore point. The second rebuilds those. The cluster is unchanged until both have succeeded.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::catalog::SourceCatalog;
use super::{ArchiveChoice, Job, RestoreOptions, Restored};
use crate::backup::extract::{Extractor, request_error};
use crate::backup::file::Backup;
use crate::backup::names::cluster_tag;
use crate::backup::source::Source;
use crate::backup::start::{Recovery, Target};
use crate::backup::timeline::Timeline;
use crate::document::DatabaseName;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::state::{Halt, RestoreSelection, Saved, State, When};

/// How long a request to the bucket is retried during an outage.
const RETRY_TIME: Duration = Duration::from_secs(30);

impl Job<'_> {
    pub(super) fn restore_archive(&self, choice: &ArchiveChoice) -> Result<Restored> {
        let options = self.options;
        let warn = |warning: &str| tracing::warn!(warning, "restoring from an archive");
        let source = Source::open(&self.location(choice)?, RETRY_TIME, options.identities.clone(), warn);
        let source = source.map_err(request_error)?;
        if let Some(backup) = source.single_backup().map_err(request_error)? {
            return self.restore_backup(backup);
        }

        let from = DatabaseName::parse(options.from.as_deref().unwrap_or(options.db.as_str()))?;
        let mut extractor = Extractor::new(&self.service.cluster.backups, &self.is_cancelled)?;
        let live = self.service.cluster.state()?;
        let (mut backup, recovery) = start(&source, choice, live, options.at).map_err(request_error)?;
        backup.unlock(&options.identities).map_err(request_error)?;

        let wanted = extractor
            .extract(&mut backup, &recovery, &RestoreSelection::default(), |past| select(past, &from, options))?;
        let cluster = backup.manifest.cluster.clone();
        extractor.extract(&mut backup, &recovery, &wanted, |past| {
            let mut records = past.backup(&past.pin(), Some(&from)).map_err(unreadable)?;
            self.copy(SourceCatalog::default(), from.as_str(), &cluster, past.feature_level(), |take| {
                records
                    .try_for_each(|record| record.map_err(|e| e.to_string()).and_then(|(key, value)| take(key, value)))
            })
        })
    }

    #[allow(clippy::disallowed_methods, reason = "restores are not simulated")]
    fn location(&self, choice: &ArchiveChoice) -> Result<PathBuf> {
        let cluster = &self.service.cluster;
        let Some(folder) = &choice.folder else {
            let url = cluster.state()?.settings().backup_to.clone();
            // With the slash, a folder whose name ends in `.zip` is not taken for a file.
            return Ok(if url.is_empty() { cluster.backups.space.backup_dir.clone() } else { (url + "/").into() });
        };

        let path = Path::new(folder);
        if folder.starts_with("s3://") || (path.is_absolute() && path.is_dir()) {
            return Ok(path.to_owned());
        }
        Err(Error::bad_request(format!(
            "archive: {} is neither s3://bucket/folder nor the absolute path of a directory on {}",
            quote_truncated(folder),
            cluster.name()
        )))
    }
}

/// Opens the full backup to start from. The `live` cluster and its timeline are the defaults.
fn start<'a>(
    source: &'a Source,
    choice: &ArchiveChoice,
    live: State,
    when: Option<When>,
) -> Result<(Backup, Recovery<'a>), String> {
    let own_tag = cluster_tag(&live.cluster_id().unwrap_or_default());
    let own_timeline = Timeline(live.chain().timeline);
    drop(live);

    // The folder of the schedule may be shared, so another cluster is never taken for this one there.
    let prefers_own = choice.folder.is_none() || source.backed_up()?.contains_key(&own_tag);
    let cluster = source.select_cluster(choice.cluster.as_deref().or(prefers_own.then_some(own_tag.as_str())))?;
    let timeline = cluster.select(source, choice.timeline.or((cluster.tag == own_tag).then_some(own_timeline)))?;
    Recovery::for_restore(
        source,
        &Target { cluster: &cluster, timeline, skips_foreign: choice.timeline.is_some(), when },
    )
}

/// The requested collections in a state that has only a catalog.
fn select(past: &State, from: &DatabaseName, options: &RestoreOptions) -> Result<RestoreSelection> {
    let mut catalog = SourceCatalog::default();
    for record in past.backup(&past.pin(), Some(from)).map_err(unreadable)? {
        catalog.take(record.and_then(|(key, value)| Saved::of(&key, &value)).map_err(unreadable)?, from.as_str());
    }

    let missing = match &options.collection {
        _ if catalog.database_id().is_none() => format!("there was no database {}", quote_truncated(from.as_str())),
        Some((col, _)) if !catalog.has_collection(col.as_str()) => {
            format!("{} had no collection {}", quote_truncated(from.as_str()), quote_truncated(col.as_str()))
        }
        _ => return Ok(catalog.wanted(options)),
    };
    let rev = past.applied().rev;
    Err(Error::not_found(format!("{missing} at revision {rev} of the archive: check from, col and at")))
}

/// A failure of the scratch store says nothing about the node's own state.
fn unreadable(halt: Halt) -> Error {
    Error::internal(format!("cannot read the temporary copy of the archive: {halt}"))
}
