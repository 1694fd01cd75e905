//! A folder in an S3 bucket. Every request has a time limit, and every error is a message that names the bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, TryStreamExt as _};
use object_store::ObjectStoreExt as _;
use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore as _};
use object_store::path::Path as Key;
use tokio::fs::File;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Instant, sleep, timeout};

use crate::sys::s3;
use crate::sys::supervise::contain;

/// The size of one part of an upload, unless that would exceed [`MAX_PARTS`].
const PART_BYTES: u64 = 8 << 20;
/// The parts of one upload that are in flight together.
const CONCURRENT_PARTS: usize = 4;
/// Slightly below the limit of S3.
const MAX_PARTS: u64 = 9_000;
/// The time limit of a request, in addition to the time that its data needs at [`MIN_BYTES_PER_SECOND`].
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const MIN_BYTES_PER_SECOND: u64 = 16 << 10;
/// The approximate size of a full page of a listing.
const PAGE_BYTES: u64 = 128 << 10;
const PROBE_NAME: &str = "probe";
/// The limits that end a listing which would otherwise continue forever.
const MAX_LISTED_NAMES: usize = 20_000_000;
const MAX_PAGES_WITHOUT_PROGRESS: usize = 10_000;
/// An error may quote a whole response.
const MAX_ERROR_CHARS: usize = 700;

/// The direct children of a folder.
#[derive(Default)]
struct Listing {
    files: BTreeMap<String, u64>,
    folders: BTreeSet<String>,
}

impl Listing {
    fn len(&self) -> usize {
        self.files.len() + self.folders.len()
    }
}

/// A folder in an S3-compatible bucket.
#[derive(Clone)]
pub struct Bucket {
    store: Arc<AmazonS3>,
    folder: Key,
    url: String,
}

impl Bucket {
    /// The bucket and folder at `s3://bucket/folder`. The credentials and endpoint come from the environment:
    /// `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_REGION`, `AWS_ENDPOINT_URL`.
    pub fn open(url: &str) -> Result<Bucket, String> {
        let (store, folder) = s3::open(url)?;
        Ok(Bucket { store: Arc::new(store), folder, url: url.trim_end_matches('/').to_owned() })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    pub fn subfolder(&self, name: &str) -> Bucket {
        Bucket { store: self.store.clone(), folder: self.key(name), url: format!("{}/{name}", self.url) }
    }

    fn key(&self, name: &str) -> Key {
        self.folder.clone().join(name)
    }

    /// Waits for a request that transfers about `bytes`. A panic of the library becomes an error.
    async fn send<T>(&self, bytes: u64, request: impl Future<Output = object_store::Result<T>>) -> Result<T, String> {
        let limit = RESPONSE_TIMEOUT + Duration::from_secs(bytes / MIN_BYTES_PER_SECOND);
        // Any response will do, even "not found".
        let probe = || async { drop(contain(self.store.head(&self.key(PROBE_NAME))).await) };
        let started = Instant::now();
        tokio::select! {
            response = contain(request) => match response {
                Ok(response) => response.map_err(|error| self.describe(&error)),
                Err(panic) => Err(format!(
                    "{}: the S3 client failed on a malformed AWS_* variable, credential or response: {panic}",
                    self.url
                )),
            },
            _ = timeout(limit, until_unresponsive(RESPONSE_TIMEOUT, probe)) => {
                Err(format!("{}: no response within {} s", self.url, started.elapsed().as_secs()))
            }
        }
    }

    fn describe(&self, error: &object_store::Error) -> String {
        let cause: String = error.to_string().chars().take(MAX_ERROR_CHARS).collect();

        // The library exposes the error code of S3 only as text.
        let suspects = [
            ("InvalidAccessKeyId", "AWS_ACCESS_KEY_ID"),
            ("SignatureDoesNotMatch", "AWS_SECRET_ACCESS_KEY"),
            ("ExpiredToken", "AWS_SESSION_TOKEN"),
            ("AuthorizationHeaderMalformed", "AWS_REGION and AWS_ACCESS_KEY_ID"),
        ];
        match suspects.iter().find(|(code, _)| cause.contains(code)) {
            Some((_, variable)) => format!("{}: {cause}: check {variable}", self.url),
            None => format!("{}: {cause}", self.url),
        }
    }

    /// Checks that this node may list the folder.
    pub async fn check_access(&self) -> Result<(), String> {
        self.page(None).await.map(drop)
    }

    /// The names and sizes of the files that begin with `beginning`, without those in sub-folders.
    pub async fn list(&self, beginning: &str) -> Result<BTreeMap<String, u64>, String> {
        // Directory buckets list in any order and accept only prefixes that end in the delimiter.
        let mut files = self.listing().await?.files;
        files.retain(|name, _| name.starts_with(beginning));
        Ok(files)
    }

    /// The names of the sub-folders.
    pub async fn folders(&self) -> Result<BTreeSet<String>, String> {
        Ok(self.listing().await?.folders)
    }

    async fn listing(&self) -> Result<Listing, String> {
        let child = |key: &Key| key.filename().filter(|name| self.key(name) == *key).map(str::to_owned);
        let mut listing = Listing::default();
        let mut token = None;
        // The hashes of the tokens since the last page with a new name.
        let mut tokens = BTreeSet::new();

        loop {
            let PaginatedListResult { result, page_token } = self.page(token).await?;
            let known = listing.len();
            listing.files.extend(result.objects.iter().filter_map(|file| Some((child(&file.location)?, file.size))));
            listing.folders.extend(result.common_prefixes.iter().filter_map(child));
            if listing.len() > known {
                tokens.clear();
            }

            // Some stores send an empty token on the last page.
            token = page_token.filter(|token| !token.trim().is_empty());
            let Some(next) = &token else { return Ok(listing) };

            if !tokens.insert(*blake3::hash(next.as_bytes()).as_bytes()) {
                return Err(format!("{}: the listing does not end: the store repeats a continuation token", self.url));
            }
            if tokens.len() > MAX_PAGES_WITHOUT_PROGRESS || listing.len() > MAX_LISTED_NAMES {
                return Err(format!("{}: the listing does not end after {} names", self.url, listing.len()));
            }
        }
    }

    async fn page(&self, page_token: Option<String>) -> Result<PaginatedListResult, String> {
        let prefix = Some(format!("{}/", self.folder)).filter(|prefix| prefix != "/");
        let options = PaginatedListOptions { delimiter: Some("/".into()), page_token, ..Default::default() };
        self.send(PAGE_BYTES, self.store.list_paginated(prefix.as_deref(), options)).await
    }

    /// The part of `range` that a file has, or `None` if there is no such file.
    pub async fn read(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, String> {
        let key = self.key(name);
        self.send(range.end - range.start, async {
            match self.store.get_range(&key, range.clone()).await {
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                // An empty file satisfies no range.
                Err(_) if self.store.head(&key).await?.size == 0 => Ok(Some(Bytes::new())),
                other => other.map(Some),
            }
        })
        .await
    }

    /// Creates or replaces a file atomically.
    pub async fn write(&self, name: &str, bytes: Bytes) -> Result<(), String> {
        self.send(bytes.len() as u64, self.store.put(&self.key(name), bytes.into())).await.map(drop)
    }

    /// Uploads the file at `path` atomically, under its own name.
    pub async fn upload(&self, path: &Path) -> Result<(), String> {
        let unread = |e: std::io::Error| format!("{}: {e}", path.display());
        let mut file = File::open(path).await.map_err(unread)?;
        let length = file.metadata().await.map_err(unread)?.len();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let part = PART_BYTES.max(length / MAX_PARTS + 1);
        if length <= part {
            return self.write(&name, next(&mut file, part).await.map_err(unread)?.into()).await;
        }
        let mut upload = self.send(0, self.store.put_multipart(&self.key(&name))).await?;
        let sent = async {
            // The parts share the link, so each gets the time of all.
            let put = |chunk: Vec<u8>| self.send(part * CONCURRENT_PARTS as u64, upload.put_part(chunk.into()));
            send_parts(file, path, part, put).boxed().await?;
            self.send(part, upload.complete()).await.map(drop)
        };
        let sent = sent.await;
        if sent.is_err() {
            // Without an abort, the bucket would retain the uploaded parts and bill for them.
            self.send(0, upload.abort()).await.ok();
        }
        sent
    }

    pub async fn remove(&self, name: &str) -> Result<(), String> {
        self.send(0, async {
            match self.store.delete(&self.key(name)).await {
                // Another member was faster.
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                other => other,
            }
        })
        .await
    }
}

/// Returns once a probe takes longer than `interval`. That tells a bucket that hangs from a slow transfer.
async fn until_unresponsive<F: Future<Output = ()>>(interval: Duration, mut probe: impl FnMut() -> F) {
    loop {
        sleep(interval).await;
        if timeout(interval, probe()).await.is_err() {
            return;
        }
    }
}

/// Calls `put` for the parts of a file in their order, and runs several of its requests concurrently.
async fn send_parts<F: Future<Output = Result<(), String>>>(
    file: File,
    path: &Path,
    part_bytes: u64,
    put: impl FnMut(Vec<u8>) -> F,
) -> Result<(), String> {
    let parts = futures_util::stream::try_unfold(file, |mut file| async move {
        let chunk = next(&mut file, part_bytes).await.map_err(|e| format!("{}: {e}", path.display()))?;
        Ok::<_, String>((!chunk.is_empty()).then_some((chunk, file)))
    });
    parts.try_for_each_concurrent(CONCURRENT_PARTS, put).await
}

/// Reads the next `bytes` bytes of a file, or fewer at its end.
async fn next(file: &mut File, bytes: u64) -> std::io::Result<Vec<u8>> {
    let mut piece = Vec::new();
    file.take(bytes).read_to_end(&mut piece).await?;
    Ok(piece)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_transfer_is_awaited_for_as_long_as_probes_get_a_response() {
        let mut probes = 0;
        let probe = || {
            probes += 1;
            let hangs = probes == 3;
            async move {
                if hangs {
                    std::future::pending::<()>().await;
                }
            }
        };
        until_unresponsive(Duration::from_millis(1), probe).await;
        assert_eq!(probes, 3);
    }

    #[tokio::test]
    async fn parts_start_in_order_and_are_in_flight_together() {
        let stored = tempfile::NamedTempFile::new().unwrap();
        let bytes: Vec<u8> = (0..=u8::MAX).take(20 * CONCURRENT_PARTS - 1).collect();
        std::fs::write(&stored, &bytes).unwrap();

        let together = &tokio::sync::Barrier::new(CONCURRENT_PARTS);
        let mut sent = Vec::new();
        let put = |chunk: Vec<u8>| {
            sent.extend(chunk);
            together.wait().map(|_| Ok(()))
        };
        let upload = send_parts(File::open(&stored).await.unwrap(), stored.path(), 10, put);

        timeout(Duration::from_secs(60), upload).await.unwrap().unwrap();
        assert_eq!(sent, bytes);
    }

    #[test]
    fn an_address_names_a_bucket_and_a_folder() {
        for wrong in ["", "dir", "s3://", "s3:///a", "https://a/b", "s3://a/b//c", "s3://a b", "s3://a\n", "s3://a?b"] {
            assert!(s3::parse(wrong).is_err(), "{wrong}");
        }

        // `open` would also validate the `AWS_*` variables of the user who runs this test.
        let bucket = s3::parse("s3://backups/shop/").map(|(_, folder)| folder.to_string());
        assert_eq!(bucket, Ok("shop".to_owned()));
    }
}
