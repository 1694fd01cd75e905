//! The backups in this node's backup directory.
//!
//! - [`schedule`]: the settings of scheduled and continuous backups

pub mod schedule;

use std::fs::File;
use std::io::{Read, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use jettra_client::wire::BackupMade;
use tempfile::TempPath;
use tokio::time::Instant;

use super::access::{ADMINISTER, BACKUP, CHANGE_SCHEMA, Grant, INSPECT, LIST_BACKUPS, RESTORE};
use super::context::Context;
use super::frame::{Need, Writing};
use super::restore::{self, ArchiveChoice, Origin, RestoreOptions, Restored};
use super::shared::{Service, internal};
use super::stream::{Output, Sink, StreamError};
use crate::backup::bucket::Bucket;
use crate::backup::file::{Backup, Manifest};
use crate::backup::repository::Repository;
use crate::backup::shelf::{failed, stamp};
use crate::cluster::{Call, Consistency};
use crate::document::DatabaseName;
use crate::error::{Error, Result};
use crate::formats::compressed;
use crate::sys::age_key::Identities;
use crate::sys::supervise::{DropGuard, Waiting};

/// How long an operation on a backup file waits for the leader before it continues without one.
const LEADER_WAIT: Duration = Duration::from_secs(1);

/// Writes a backup of one database, or of everything, on this node.
pub async fn create(service: &Service, context: &Context, db: Option<DatabaseName>) -> Result<BackupMade> {
    context.principal.require(BACKUP)?;
    if db.as_ref().is_some_and(DatabaseName::is_system) {
        return Err(Error::bad_request("db: system databases are included only in a full backup: leave db out"));
    }
    let cluster = &service.cluster;
    cluster.ready_to_read(&context.call, Consistency::Linearizable, None).await?;
    let consensus = cluster.consensus()?;
    let state = consensus.state();
    state.check_source(consensus.id()).map_err(|e| Error::unavailable(format!("{}: use another node", e.message())))?;
    if let Some(db) = &db
        && state.list_collections(db).is_empty()
    {
        return Err(Error::not_found(format!("there is no database {db}; GET /api/dbs lists them")));
    }
    let (label, is_full) = (db.as_ref().map_or("all", |db| db.as_str()).to_owned(), db.is_none());
    let backup = cluster.backups.write(state, consensus.cluster().to_owned(), db, &label, cluster.time_ms()).await?;
    if is_full {
        cluster.replace_missing_backups(&backup.file).await;
    }
    Ok(backup)
}

/// The contents of this node's backup directory.
pub struct Listing {
    /// The name and size of each backup.
    pub files: Vec<(String, u64)>,
    /// The name of the backup that is being written, and its number of records so far.
    pub in_progress: Option<(String, u64)>,
}

pub fn list(service: &Service, context: &Context) -> Result<Listing> {
    context.principal.require(LIST_BACKUPS)?;
    let directory = &service.cluster.backups;
    let files = directory.names().into_iter().map(|name| {
        let bytes = directory.size(&name).unwrap_or(0);
        (name, bytes)
    });
    Ok(Listing { files: files.collect(), in_progress: directory.under_way() })
}

/// A backup file on this node that the caller may verify.
pub struct LocalBackup {
    path: PathBuf,
    /// Deletes the file after use, if it was fetched from the bucket.
    _fetched: Option<TempPath>,
}

impl LocalBackup {
    /// Finds a backup on this node. This works without a quorum, because deleting a backup may be what frees the disk.
    #[allow(clippy::disallowed_methods, reason = "backups are not simulated")]
    pub async fn find(service: &Service, context: &Context, name: &str) -> Result<Option<Self>> {
        context.principal.require(LIST_BACKUPS)?;
        let cluster = &service.cluster;
        if let Err(error) = cluster.ready_to_read(&Call::internal(LEADER_WAIT), Consistency::Linearizable, None).await {
            tracing::debug!(%error, "accessing a backup without a leader");
        }
        // A node that has halted still serves its backups.
        if let Some(consensus) = cluster.running() {
            Grant::of(&context.principal).check(&consensus.state())?;
        }
        let path = cluster.backups.path(name)?;
        Ok(path.is_file().then_some(LocalBackup { path, _fetched: None }))
    }

    /// Fetches a backup from the schedule's bucket for one operation, if it is there.
    #[allow(clippy::disallowed_methods, reason = "backups are not simulated")]
    pub async fn fetch(service: &Service, context: &Context, name: &str) -> Result<Option<Self>> {
        context.principal.require(LIST_BACKUPS)?;
        let (directory, url) = (service.cluster.backups.clone(), service.cluster.state()?.settings().backup_to.clone());
        if url.is_empty() {
            return Ok(None);
        }
        let bucket = Repository::Bucket(Bucket::open(&url).map_err(Error::unavailable)?);
        let Some(size) = bucket.find(name).await.map_err(Error::unavailable)? else { return Ok(None) };
        let remote = bucket.open(name, size);
        let suffix = service.environment().random.hex::<8>();
        service
            .blocking(move || {
                directory.open()?;
                let path = directory.unfinished(&suffix);
                let download = || {
                    directory.space.check(size)?;
                    let fetched = TempPath::try_from_path(&path)?;
                    directory.space.copy(remote, &File::create_new(&path)?).map(|()| fetched)
                };
                let fetched = download().map_err(|e| failed(&path, &e))?;
                Ok(Some(LocalBackup { path, _fetched: Some(fetched) }))
            })
            .await
    }

    /// A closure that calls this captures the whole backup, and so keeps a fetched file.
    fn path(&self) -> &Path {
        &self.path
    }

    #[allow(clippy::disallowed_methods, reason = "backups are not simulated")]
    pub fn size(&self) -> Result<u64> {
        Ok(std::fs::metadata(&self.path).map_err(|e| failed(&self.path, &e))?.len())
    }

    /// Streams a range of the file's bytes.
    #[allow(clippy::disallowed_methods, reason = "backups are not simulated")]
    pub async fn read(self, service: &Service, context: &Context, range: Range<u64>) -> Result<Output> {
        context.principal.require(BACKUP)?;
        let grant = Grant::of(&context.principal);
        let is_authorized = service.cluster.running().map(|consensus| grant.periodic_check(consensus.state()));
        let copy = move |sink: &mut Sink<()>| {
            let failed = |e: std::io::Error| StreamError::Failed(e.to_string());
            let mut file = File::open(self.path()).map_err(failed)?;
            file.seek(SeekFrom::Start(range.start)).map_err(failed)?;
            sink.start(());
            let (mut rest, mut buffer) = (file.take(range.end - range.start), vec![0; 64 << 10]);
            loop {
                is_authorized.as_ref().map_or(Ok(()), |check| check())?;
                match rest.read(&mut buffer).map_err(failed)? {
                    0 => return Ok(()),
                    read => sink.write(|out| out.extend_from_slice(&buffer[..read]))?,
                }
            }
        };
        Ok(service.stream(crate::limits::SCAN_TURN, copy).await?.1)
    }

    /// Reads the whole file and checks its checksums, and its digests unless it is encrypted and no key is given.
    /// Also returns a warning about the parts that `identities` do not decrypt.
    ///
    /// # Errors
    /// `conflict` if it is corrupt; `bad_request` for the wrong keys.
    pub async fn verify(self, service: &Service, identities: Identities) -> Result<(Manifest, Option<String>)> {
        service
            .blocking(move || {
                let mut backup = Backup::open(self.path()).map_err(Error::conflict)?;
                let warning = if backup.unlock_if_given(&identities).map_err(Error::bad_request)? {
                    backup.verify().and_then(|()| backup.verify_users(&identities)).map_err(Error::conflict)?
                } else {
                    Some("the backup is encrypted: without its key, only the checksum was verified".to_owned())
                };
                Ok((backup.manifest, warning))
            })
            .await
    }

    pub async fn delete(self, service: &Service, context: &Context) -> Result<()> {
        context.principal.require(ADMINISTER)?;
        tokio::fs::remove_file(&self.path).await.map_err(|e| failed(&self.path, &e))?;
        // Without a majority the alarm cannot be written now; the periodic check raises it later.
        tokio::time::timeout(LEADER_WAIT, service.cluster.check_backups()).await.ok();
        Ok(())
    }

    /// Restores a database or a collection from the file.
    pub async fn restore(self, service: &Arc<Service>, context: &Context, options: RestoreOptions) -> Result<Restored> {
        let writing = service.write(context, Need::ClusterFor(RESTORE, &options.db))?;
        run_restore(service, context, writing, Origin::File(self.path.clone()), options).await
    }
}

/// Restores a database or a collection from an archive.
pub async fn restore_archive(
    service: &Arc<Service>,
    context: &Context,
    choice: ArchiveChoice,
    options: RestoreOptions,
) -> Result<Restored> {
    // The node reads with its own credentials, so only an administrator may point it at the data of other clusters.
    let is_own = choice.folder.is_none() && choice.cluster.is_none() && choice.timeline.is_none();
    let writing = service.write(context, Need::ClusterFor(if is_own { RESTORE } else { ADMINISTER }, &options.db))?;
    run_restore(service, context, writing, Origin::Archive(choice), options).await
}

async fn run_restore(
    service: &Arc<Service>,
    context: &Context,
    writing: Writing,
    origin: Origin,
    options: RestoreOptions,
) -> Result<Restored> {
    // An upload may have used all of the request's time.
    let call = Call { deadline: Instant::now() + service.config.request_timeout, ..context.call.clone() };
    service.cluster.ready_to_read(&call, Consistency::Linearizable, None).await?;
    let (_waiting, is_cancelled) = Waiting::new();
    let service = service.clone();
    let call = context.call.clone();
    let key = context.key()?;
    service
        .clone()
        .blocking(move || {
            let options = RestoreOptions { key, ..options };
            service.cluster.status.audit.job(&call, ("restore_db", options.to_string()), |steps| {
                restore::restore(&service, writing, steps, &origin, &options, is_cancelled)
            })
        })
        .await
}

/// The revision at which an earlier attempt of the request has completed its restore, if one has.
pub async fn restored_at(service: &Service, context: &Context) -> Result<Option<u64>> {
    service.earlier_rev(context).await
}

/// Stores an uploaded backup and restores from it. Returns the file's name. The file is kept only if the restore succeeds.
#[allow(clippy::disallowed_methods, reason = "backups are not simulated")]
pub async fn restore_upload(
    service: &Arc<Service>,
    context: &Context,
    options: RestoreOptions,
    compression: String,
    upload: impl Read + Send + 'static,
) -> Result<(String, Restored)> {
    context.principal.require(RESTORE)?;
    let directory = &*service.cluster.backups;
    directory.open()?;
    let (name, mut file) = directory.begin(&format!("uploaded_{}", stamp(service.cluster.time_ms())))?;
    let (path, partial) = (directory.path(&name)?, directory.unfinished(&name));
    let cleanup = DropGuard::new(|| drop(std::fs::remove_file(&path)));
    let (waiting, is_cancelled) = Waiting::new();
    let (target, directory) = (path.clone(), directory.clone());
    let receive = move || {
        let receive = || {
            directory.space.copy(compressed::reader(&compression, upload).map_err(std::io::Error::other)?, &file)?;
            file.flush()?;
            file.sync_all()?;
            crate::sys::files::replace(&partial, &target)?;
            // If the client is gone, `cleanup` may have run before the file got its name.
            if is_cancelled.load(Ordering::Relaxed) {
                std::fs::remove_file(&target)?;
            }
            Ok::<_, std::io::Error>(())
        };
        receive().inspect_err(|_| drop(std::fs::remove_file(&partial)))
    };
    service.environment().blocking.spawn_write(receive).await.map_err(internal)?.map_err(|e| match e.kind() {
        std::io::ErrorKind::StorageFull => failed(&path, &e),
        _ => Error::bad_request(format!("the backup upload failed: {e}")),
    })?;
    drop(waiting);
    let restored = LocalBackup { path: path.clone(), _fetched: None }.restore(service, context, options).await?;
    cleanup.done();
    Ok((name, restored))
}

/// The number of documents that each running restore or undo has written. The user's own come first.
pub fn restores_in_progress(service: &Service, context: &Context) -> Result<Vec<u64>> {
    context.principal.require(CHANGE_SCHEMA)?;
    Ok(service
        .restores
        .progress(&service.cluster.state()?, &context.call.principal, |db| context.principal.can(INSPECT, db)))
}
