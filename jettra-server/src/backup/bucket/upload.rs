//! Uploads a file, in parts if it is large. A part that fails is retried, so that the finished ones are not lost.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use futures_util::{FutureExt as _, TryStreamExt as _};
use object_store::MultipartId;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path as Key;
use parking_lot::Mutex;
use tokio::fs::File;
use tokio::io::AsyncReadExt as _;

use super::Bucket;
use crate::backup::outage::Retries;
use crate::sys::s3::Store;

/// The size of one part of an upload, unless that would exceed [`MAX_PARTS`].
const PART_BYTES: u64 = 8 << 20;
/// The parts of one upload that are in flight together.
const CONCURRENT_PARTS: usize = 4;
/// Slightly below the limit of S3.
const MAX_PARTS: u64 = 9_000;

/// A multipart upload that the store has created.
struct Upload<'a> {
    bucket: &'a Bucket,
    retries: &'a Retries,
    name: &'a str,
    key: &'a Key,
    id: &'a MultipartId,
    file_bytes: u64,
    part_bytes: u64,
    /// The stored parts by their index. They finish in any order.
    parts: Mutex<BTreeMap<usize, PartId>>,
}

impl Bucket {
    /// Uploads the file at `path` atomically, under its own name. `retries` apply once there is progress to lose.
    pub async fn upload(&self, path: &Path, retries: &Retries) -> Result<(), String> {
        let unread = |e: std::io::Error| format!("{}: {e}", path.display());
        let mut file = File::open(path).await.map_err(unread)?;
        let file_bytes = file.metadata().await.map_err(unread)?.len();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let part_bytes = PART_BYTES.max(file_bytes / MAX_PARTS + 1);
        if file_bytes <= part_bytes {
            return self.write(&name, next(&mut file, part_bytes).await.map_err(unread)?.into()).await;
        }

        let key = &self.key(&name);
        let id = &self.send(0, |store| async move { store.create_multipart(key).await }).await?;
        let parts = Mutex::default();
        let upload = &Upload { bucket: self, retries, name: &name, key, id, file_bytes, part_bytes, parts };

        let mut count = 0;
        let put = |chunk: Vec<u8>| {
            count += 1;
            upload.put(count - 1, chunk.into())
        };
        let mut sent = send_parts(file, path, part_bytes, put).boxed().await;
        if sent.is_ok() {
            sent = upload.complete().await;
        }
        if sent.is_err() {
            // Without an abort, the bucket would retain the uploaded parts and bill for them.
            self.send(0, |store| async move { store.abort_multipart(key, id).await }).await.ok();
        }
        sent
    }
}

impl Upload<'_> {
    async fn put(&self, index: usize, chunk: Bytes) -> Result<(), String> {
        let chunk = &chunk;
        let put = |store: Store| async move { store.put_part(self.key, self.id, index, chunk.clone().into()).await };

        // The parts share the link, so each gets the time of all.
        let part = self.retries.run(|| self.bucket.send(self.part_bytes * CONCURRENT_PARTS as u64, put)).await?;
        self.parts.lock().insert(index, part);
        Ok(())
    }

    async fn complete(&self) -> Result<(), String> {
        let parts: Vec<PartId> = self.parts.lock().values().cloned().collect();
        let parts = &parts;
        let complete = |store: Store| async move { store.complete_multipart(self.key, self.id, parts.clone()).await };
        let Err(error) = self.retries.run(|| self.bucket.send(self.part_bytes, complete)).await else { return Ok(()) };

        // If only the response was lost, the store rejects the retry, because the upload no longer exists.
        if self.bucket.size(self.name).await == Ok(Some(self.file_bytes)) { Ok(()) } else { Err(error) }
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
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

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
}
