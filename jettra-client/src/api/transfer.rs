//! Import, export, backup and restore.

use std::io::Read;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select};
use reqwest::Method;
use serde_json::json;

use super::upload::{readable, reading, reading_once};
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::identities::Identities;
use crate::import::ImportReport;
use crate::options::{Archive, ReadOptions, Restore};
use crate::request::{Request, Source, place};
use crate::retry::Safety;
use crate::spec::{ExportOptions, ImportOptions};
use crate::task::InFlight;
use crate::wire::{
    BackupFile, BackupMade, BackupPolicy, BackupReport, BackupScheduleChange, BackupVerification, RestoreReport,
    Restored,
};

/// The deadline of calls whose duration depends on the amount of data, such as imports, backups and restores.
pub(super) const LONG_DEADLINE: Duration = Duration::from_secs(24 * 60 * 60);
/// The time for one attempt to set a schedule whose bucket the node tests.
const BUCKET_ATTEMPT: Duration = Duration::from_secs(30);

fn schedule_request(method: Method, body: &serde_json::Value) -> Request {
    let request = Request::write(method, "/api/backup/schedule").json(body);
    if !body["to"].as_str().is_some_and(|to| to.contains("://")) {
        return request;
    }

    // A second attempt leaves a frozen node.
    Request { attempt: Some(BUCKET_ATTEMPT), ..request.with_deadline(2 * BUCKET_ATTEMPT) }
}

/// An export or a backup that is being downloaded.
#[derive(Debug)]
pub struct Download {
    client: JettraClient,
    url: String,
    response: reqwest::Response,
    /// Ends if the node stops responding while a chunk is awaited.
    probes: InFlight<()>,
}

impl Download {
    /// The node's warning about the file, such as the columns of a CSV export that an import would not restore.
    pub fn warning(&self) -> Option<&str> {
        self.response.headers().get("x-jettra-warning")?.to_str().ok()
    }

    /// Returns the next chunk, or `None` at the end. This method is cancel safe.
    ///
    /// # Errors
    /// [`Error::Disconnected`] if the download is interrupted; the file is then incomplete.
    pub async fn next(&mut self) -> Result<Option<Bytes>> {
        let inner = self.client.inner()?;
        let url = &self.url;
        let probe = || {
            let inner = inner.clone();
            let url = url.clone();
            async move {
                inner.hangs(&url).await;
                Ok(())
            }
        };

        let chunk = match select(pin!(self.response.chunk()), pin!(self.probes.resume_or(probe))).await {
            Either::Left((chunk, _)) => chunk.map_err(|error| error.to_string()),
            Either::Right(_) => Err("the node stopped responding".to_owned()),
        };
        self.probes.cancel();
        chunk.map_err(|message| Error::Disconnected { url: url.clone(), message, written: false })
    }
}

/// # Backups and imports
impl JettraClient {
    /// Like [`Collection::import`](crate::Collection::import), for a pipe or any other reader. It is read on a thread
    /// of its own, in constant memory, and must provide 64 KiB per minute.
    ///
    /// `parameters` are those of [`ImportOptions::from_parameters`]. `progress` is called with the number of bytes sent
    /// so far.
    ///
    /// # Errors
    /// As that method. A failure of `reader` is [`Error::Disconnected`].
    pub async fn import_reader(
        &self,
        database: &str,
        collection: &str,
        reader: impl Read + Send + 'static,
        parameters: &[(&str, &str)],
        progress: impl Fn(u64) + Clone + Send + Sync + 'static,
    ) -> Result<ImportReport> {
        let options = ImportOptions::from_parameters(parameters);
        self.import_source((database, collection), reading_once(reader, progress), &options).await
    }

    async fn import_source(
        &self,
        (database, collection): (&str, &str),
        source: Source,
        options: &ImportOptions,
    ) -> Result<ImportReport> {
        let request = place(Request::post("/api/import", Safety::Once), database, collection);
        self.call_json(options.apply(request.with_deadline(LONG_DEADLINE)).sending(source)).await
    }

    pub(super) async fn import_with(
        &self,
        (database, collection): (&str, &str),
        path: &Path,
        options: &ImportOptions,
        progress: impl Fn(u64) + Clone + Send + Sync + 'static,
    ) -> Result<ImportReport> {
        readable(path)?;
        self.import_source((database, collection), reading(path.to_owned(), progress), options).await
    }

    pub(super) async fn export_with(
        &self,
        (database, collection): (&str, &str),
        options: &ExportOptions,
        read: &ReadOptions,
    ) -> Result<Download> {
        let request = place(Request::read("/api/export"), database, collection).reading(read);
        self.download(options.apply(request.with_deadline(read.timeout.unwrap_or(LONG_DEADLINE)))).await
    }

    async fn download(&self, request: Request) -> Result<Download> {
        let opened = self.call(request.streaming()).await?.opened;
        let opened = opened.ok_or_else(|| Error::invalid("the response is not a file"))?;
        Ok(Download { client: self.clone(), url: opened.url, response: opened.response, probes: InFlight::new() })
    }

    /// Backs up one database, or all databases with `None`. The node that receives the request writes the file to its
    /// `BackupDir`. The call has a deadline of 24 hours.
    ///
    /// # Errors
    /// Code `busy` if the node is already writing a backup; `not_found` if the database does not exist.
    pub async fn backup(&self, database: Option<&str>) -> Result<BackupMade> {
        let request = Request::post("/api/backup", Safety::Once).maybe("db", database).with_deadline(LONG_DEADLINE);
        self.call_json(request).await
    }

    /// Lists the backups on all reachable nodes, oldest first.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn backups(&self) -> Result<Vec<BackupFile>> {
        self.call_json(Request::read("/api/backups").param("detail", "true")).await
    }

    /// The backup schedule, with the copies in its bucket, the end of its archive, and warnings about parts that were
    /// turned off.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn backup_report(&self) -> Result<BackupReport> {
        self.call_json(Request::read("/api/backup/schedule")).await
    }

    /// Replaces the backup schedule, and returns it with warnings about parts that were turned off.
    ///
    /// # Errors
    /// Code `bad_request` if the interval is not a duration of at least 10 s, `keep` is 0, or the node cannot access
    /// the bucket.
    pub async fn replace_backup_schedule(&self, policy: &BackupPolicy) -> Result<BackupReport> {
        self.call_json(schedule_request(Method::PUT, &json!(policy))).await
    }

    /// Changes the fields of the backup schedule that `change` names, and keeps the others.
    ///
    /// # Errors
    /// As [`replace_backup_schedule`](Self::replace_backup_schedule).
    pub async fn alter_backup_schedule(&self, change: &BackupScheduleChange) -> Result<BackupReport> {
        self.call_json(schedule_request(Method::PATCH, &json!(change))).await
    }

    /// Downloads the backup with this file name.
    ///
    /// # Errors
    /// Code `not_found` if no reachable node has the file.
    pub async fn download_backup(&self, file: &str) -> Result<Download> {
        self.download(Request::read("/api/backup/download").param("file", file)).await
    }

    /// Downloads a backup from the offset `byte`, counted from 0, to resume an interrupted download.
    ///
    /// # Errors
    /// Code `not_found` if no reachable node has the file; `bad_request` if `byte` is at or beyond its end.
    pub async fn download_backup_from(&self, file: &str, byte: u64) -> Result<Download> {
        let request = Request::read("/api/backup/download").param("file", file);
        self.download(Request { from: byte, ..request }).await
    }

    /// Restores a database or a collection from the backup with this file name. A restored database atomically replaces
    /// the existing one when the restore completes. A restored collection is added to its database. The call has a
    /// deadline of 24 hours.
    ///
    /// # Errors
    /// Code `not_found` if the backup does not exist; `bad_request` if it is corrupt; `conflict` if a single collection
    /// is restored and its name is already in use.
    pub async fn restore_with_report(&self, file: &str, wanted: &Restore) -> Result<RestoreReport> {
        self.request_restore(json!({ "file": file }), wanted).await
    }

    /// Restores a database or a collection from the archive of a continuous backup, as of [`Restore::at`] or its end.
    ///
    /// # Errors
    /// As [`restore_with_report`](Self::restore_with_report); `bad_request` if the archive does not cover the restore
    /// point.
    pub async fn restore_from_archive(&self, archive: &Archive, wanted: &Restore) -> Result<RestoreReport> {
        let folder = archive.folder.as_ref().map_or(json!(true), |folder| json!(folder));
        let body = json!({ "archive": folder, "cluster": archive.cluster, "timeline": archive.timeline });
        self.request_restore(body, wanted).await
    }

    async fn request_restore(&self, mut body: serde_json::Value, wanted: &Restore) -> Result<RestoreReport> {
        for (name, value) in wanted.parameters() {
            body[name] = value.into();
        }
        if wanted.without_ttl {
            body["ttl"] = false.into();
        }
        if !wanted.skip.is_empty() {
            body["skip"] = json!(wanted.skip);
        }

        let request = Request::post("/api/restore", Safety::Once).json(&body).with_deadline(LONG_DEADLINE);
        self.call_json(Request { identities: wanted.identities.clone(), ..request }).await
    }

    /// Returns, for each restore or undo in progress, the number of documents that it has restored so far.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn restoring(&self) -> Result<Vec<u64>> {
        let found: Vec<Restored> = self.call_json(Request::read("/api/restore")).await?;
        Ok(found.into_iter().map(|one| one.documents).collect())
    }

    /// Like [`restore_with_report`](Self::restore_with_report), but uploads the backup from a local file. `tell` is
    /// called with the number of bytes sent so far.
    ///
    /// # Errors
    /// As that method.
    pub async fn restore_file_with_report(
        &self,
        path: impl AsRef<Path>,
        wanted: &Restore,
        tell: impl Fn(u64) + Clone + Send + Sync + 'static,
    ) -> Result<RestoreReport> {
        readable(path.as_ref())?;
        let mut request = Request::post("/api/restore/upload", Safety::Once).with_deadline(LONG_DEADLINE);
        request.identities.clone_from(&wanted.identities);
        for (name, value) in wanted.parameters().chain(wanted.without_ttl.then_some(("ttl", "false"))) {
            request = request.param(name, value);
        }
        if !wanted.skip.is_empty() {
            request = request.param("skip", wanted.skip.join(",").as_str());
        }
        self.call_json(request.sending(reading(path.as_ref().to_owned(), tell))).await
    }

    /// Verifies the checksums of an entire backup. The node that has the file reads it, so nothing is downloaded. The
    /// content of an encrypted backup is checked with `identities`; without them, the result has a warning.
    ///
    /// # Errors
    /// Code `not_found` if no reachable node has the file; `conflict` if the backup is corrupt; `bad_request` for the
    /// wrong keys.
    pub async fn verify_backup_with(&self, file: &str, identities: Option<&Identities>) -> Result<BackupVerification> {
        let mut request = Request::post("/api/backup/verify", Safety::Preparatory).param("file", file);
        request.identities = identities.cloned();
        self.call_json(request.with_deadline(LONG_DEADLINE)).await
    }

    /// Removes a backup.
    ///
    /// # Errors
    /// Code `not_found` if no reachable node has the file.
    pub async fn delete_backup(&self, file: &str) -> Result<()> {
        let request = Request::delete("/api/backup", Safety::Idempotent).param("file", file);
        self.call(request).await.map(drop)
    }
}
