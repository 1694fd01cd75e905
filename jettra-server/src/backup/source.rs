//! The source of a restore: one backup, or the scheduled backups and the archive in a bucket or directory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::runtime::Runtime;

use super::bucket::Bucket;
use super::file::Backup;
use super::outage::Retries;
use super::recovery::Inventory;
use super::repository::Repository;
use crate::state::When;
use crate::sys::age_key::Identities;

/// A folder in a bucket or a directory, or one file in it. All methods block.
pub struct Source {
    pub runtime: Runtime,
    pub repository: Repository,
    retries: Retries,
    pub file: Option<PathBuf>,
    /// The keys for encrypted segments.
    pub identities: Identities,
    /// Reports a retry or a skipped file.
    pub warn: fn(&str),
}

impl Source {
    /// A request is retried for up to `retry_for` during an outage of the bucket.
    pub fn open(
        location: &Path,
        retry_for: Duration,
        identities: Identities,
        warn: fn(&str),
    ) -> Result<Source, String> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|e| format!("cannot start threads: {e}: raise the process limit (ulimit -u)"))?;
        let (repository, file) = match location.to_str().filter(|location| location.starts_with("s3://")) {
            Some(url) => {
                let split = url.rsplit_once('/').filter(|(_, name)| name.ends_with(".zip"));
                let bucket =
                    Bucket::open(split.map_or(url, |(folder, _)| folder)).map_err(|why| format!("{url}: {why}"))?;
                bucket.warnings().iter().for_each(|warning| warn(warning));
                (Repository::Bucket(bucket), split.map(|(_, name)| name.into()))
            }
            None if location.is_dir() => (Repository::Directory(location.to_owned()), None),
            None => (Repository::Directory(PathBuf::new()), Some(location.to_owned())),
        };
        Ok(Source { runtime, repository, retries: Retries::new(retry_for, warn), file, identities, warn })
    }

    /// Opens the one backup that the source names, if it is not a folder.
    pub fn single_backup(&self) -> Result<Option<Backup>, String> {
        let Some(file) = &self.file else { return Ok(None) };
        if let Repository::Directory(_) = self.repository {
            return Backup::open(file).map(Some);
        }
        let name = file.to_string_lossy();
        let size = self.request(|| self.repository.find(&name))?;
        self.fetch(&name, size.ok_or_else(|| format!("{}/{name} does not exist", self.repository))?).map(Some)
    }

    pub fn is_folder(&self) -> bool {
        self.file.is_none()
    }

    /// Waits for a request to the repository, with retries.
    pub fn request<T, F: Future<Output = Result<T, String>>>(&self, request: impl Fn() -> F) -> Result<T, String> {
        self.runtime.block_on(self.retries.run(request))
    }

    /// Opens a backup of the folder. One in a bucket is read twice, for its hash and its records, because a local copy
    /// could take more space than the restored data.
    pub fn fetch(&self, name: &str, size: u64) -> Result<Backup, String> {
        if let Repository::Directory(dir) = &self.repository {
            return Backup::open(&dir.join(name));
        }

        let url = format!("{}/{name}", self.repository);
        let file = self.runtime.block_on(async { self.repository.open(name, size) }).with_retries(self.retries.clone());
        Backup::from_file(file, Path::new(&url))
    }

    /// See [`Backup::peek`].
    pub(super) fn peek(&self, name: &str, size: u64) -> Result<Backup, String> {
        let file = self.runtime.block_on(async { self.repository.open(name, size) }).with_retries(self.retries.clone());
        Backup::peek(file, Path::new(&format!("{}/{name}", self.repository)))
    }

    /// The folder that contains this source, or the source itself if it is one.
    pub fn into_folder(mut self) -> Source {
        if let (Some(file), Repository::Directory(dir)) = (self.file.take(), &mut self.repository) {
            *dir = file.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new(".")).to_owned();
        }
        self
    }

    pub fn inventory(&self, tag: &str, when: Option<When>) -> Result<Inventory, String> {
        let mut inventory = self.runtime.block_on(Inventory::read(&self.repository, tag, when, &self.retries))?;
        inventory.unlock(&self.identities);
        Ok(inventory)
    }
}
