//! A place that holds scheduled backups and archives: a folder in a bucket, or a directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use tokio::runtime::Handle;

use super::bucket::Bucket;
use super::file::Manifest;
use super::outage::{Retries, is_outage};
use crate::sys::files;
use crate::sys::task;

/// The bytes per request when a whole file is read, and when only its manifest is.
const DOWNLOAD_BYTES: u64 = 8 << 20;
const PEEK_BYTES: u64 = 64 << 10;
/// The number of concurrent requests for small files.
pub const CONCURRENCY: usize = 8;

/// A folder of files. Every error is a message that names it.
#[derive(Clone)]
pub enum Repository {
    Bucket(Bucket),
    Directory(PathBuf),
}

impl std::fmt::Display for Repository {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Repository::Bucket(bucket) => bucket.url().fmt(f),
            Repository::Directory(dir) => dir.display().fmt(f),
        }
    }
}

impl Repository {
    pub fn subfolder(&self, name: &str) -> Repository {
        match self {
            Repository::Bucket(bucket) => Repository::Bucket(bucket.subfolder(name)),
            Repository::Directory(dir) => Repository::Directory(dir.join(name)),
        }
    }

    /// The names and sizes of the files that begin with `beginning`.
    pub async fn list(&self, beginning: &str) -> Result<BTreeMap<String, u64>, String> {
        match self {
            Repository::Bucket(bucket) => bucket.list(beginning).await,
            Repository::Directory(dir) => {
                let mut files = on_disk(dir.clone(), list_directory).await?;
                files.retain(|name, _| name.starts_with(beginning));
                Ok(files)
            }
        }
    }

    /// The size of a file that a listing has omitted, if the file exists nevertheless. Some stores list new files late.
    ///
    /// # Errors
    /// Only an outage. After any other failure, the listing stands.
    pub async fn unlisted_size(&self, name: &str) -> Result<Option<u64>, String> {
        let Repository::Bucket(bucket) = self else { return Ok(None) };
        match bucket.size(name).await {
            Err(error) if !is_outage(&error) => Ok(None),
            result => result,
        }
    }

    /// The size of a file, if it exists.
    pub async fn find(&self, name: &str) -> Result<Option<u64>, String> {
        match self.list(name).await?.remove(name) {
            Some(size) => Ok(Some(size)),
            None => self.unlisted_size(name).await,
        }
    }

    /// The names of the sub-folders.
    pub async fn folders(&self) -> Result<BTreeSet<String>, String> {
        match self {
            Repository::Bucket(bucket) => bucket.folders().await,
            Repository::Directory(dir) => on_disk(dir.clone(), list_subdirectories).await,
        }
    }

    /// The part of `range` that a file has, or `None` if there is no such file.
    pub async fn read(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, String> {
        match self {
            Repository::Bucket(bucket) => bucket.read(name, range).await,
            Repository::Directory(dir) => on_disk(dir.join(name), |path| if_found(read_file(path, range))).await,
        }
    }

    /// Creates or replaces a file atomically and durably.
    pub async fn write(&self, name: &str, bytes: Bytes) -> Result<(), String> {
        match self {
            Repository::Bucket(bucket) => bucket.write(name, bytes).await,
            Repository::Directory(dir) => on_disk(dir.join(name), move |path| write_file(path, &bytes)).await,
        }
    }

    pub async fn remove(&self, names: Vec<String>) -> Result<(), String> {
        let removals = futures_util::stream::iter(names).map(|name| async move {
            match self {
                Repository::Bucket(bucket) => bucket.remove(&name).await,
                Repository::Directory(dir) => {
                    on_disk(dir.join(name), |path| if_found(std::fs::remove_file(path)).map(drop)).await
                }
            }
        });
        removals.buffer_unordered(CONCURRENCY).try_collect().await
    }

    /// The manifest of a backup of `size` bytes. The rest of the file is neither read nor verified.
    pub async fn manifest(&self, name: &str, size: u64) -> Result<Manifest, String> {
        let file = RemoteFile { block_bytes: PEEK_BYTES, ..self.open(name, size) };
        let shown = PathBuf::from(format!("{self}/{name}"));
        task::spawn_blocking(move || Manifest::peek(file, &shown)).await.map_err(|e| e.to_string())?
    }

    /// A reader for a file of `size` bytes. It must be created within a runtime, and it blocks.
    pub fn open(&self, name: &str, size: u64) -> RemoteFile {
        RemoteFile {
            repository: self.clone(),
            runtime: Handle::current(),
            name: name.to_owned(),
            size,
            retries: Retries::default(),
            position: 0,
            block_bytes: DOWNLOAD_BYTES,
            block: None,
        }
    }
}

async fn on_disk<T: Send + 'static>(
    path: PathBuf,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T, String> {
    let work = move || work(&path).map_err(|e| format!("{}: {e}", path.display()));
    task::spawn_blocking(work).await.map_err(|e| e.to_string())?
}

fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

fn list_directory(dir: &Path) -> io::Result<BTreeMap<String, u64>> {
    let mut files = BTreeMap::new();
    for entry in if_found(std::fs::read_dir(dir))?.into_iter().flatten() {
        let entry = entry?;
        if let Some(file) = if_found(std::fs::metadata(entry.path()))?.filter(std::fs::Metadata::is_file) {
            files.insert(entry.file_name().to_string_lossy().into_owned(), file.len());
        }
    }
    Ok(files)
}

fn list_subdirectories(dir: &Path) -> io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for entry in if_found(std::fs::read_dir(dir))?.into_iter().flatten() {
        let entry = entry?;
        if entry.path().is_dir() {
            names.insert(entry.file_name().to_string_lossy().into_owned());
        }
    }
    Ok(names)
}

fn read_file(path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(range.start))?;
    file.take(range.end - range.start).read_to_end(&mut bytes)?;
    Ok(bytes.into())
}

fn write_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let dir = path.parent().unwrap_or(Path::new("."));
    if !dir.exists() {
        std::fs::create_dir_all(dir).and_then(|()| files::sync_parent(dir))?;
    }
    // Nodes that share the directory may write the same file concurrently.
    let mut temporary = tempfile::NamedTempFile::new_in(dir)?;
    temporary.write_all(bytes)?;
    temporary.as_file().sync_all()?;
    files::replace(temporary.path(), path)
}

/// A file of a repository, read in aligned blocks.
pub struct RemoteFile {
    repository: Repository,
    runtime: Handle,
    name: String,
    size: u64,
    retries: Retries,
    position: u64,
    block_bytes: u64,
    /// The offset and the content of the last block.
    block: Option<(u64, Bytes)>,
}

impl RemoteFile {
    /// Retries each block during an outage.
    pub fn with_retries(self, retries: Retries) -> RemoteFile {
        RemoteFile { retries, ..self }
    }
}

impl Read for RemoteFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.position >= self.size {
            return Ok(0);
        }
        let start = self.position - self.position % self.block_bytes;
        if self.block.as_ref().is_none_or(|(offset, _)| *offset != start) {
            let end = self.size.min(start + self.block_bytes);
            let read = self.retries.run(|| self.repository.read(&self.name, start..end));
            self.block = self.runtime.block_on(read).map_err(io::Error::other)?.map(|bytes| (start, bytes));
        }
        let (_, block) = self.block.as_ref().ok_or(ErrorKind::NotFound)?;
        let count = block.get((self.position - start) as usize..).unwrap_or_default().read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for RemoteFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => self.size.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        self.position = position.ok_or(ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
