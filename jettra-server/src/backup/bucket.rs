//! Copies of backups in a bucket that speaks S3.

use std::path::Path;
use std::sync::Arc;

use futures_util::StreamExt as _;
use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::path::Path as Key;
use object_store::{ObjectStore, ObjectStoreExt};
use tokio::fs::File;
use tokio::io::AsyncReadExt as _;

use crate::sys::s3;

/// Bytes that are sent at once, where that makes no more than [`PARTS`].
const PART: u64 = 8 << 20;
/// Parts that a file may have there, a little less.
const PARTS: u64 = 9_000;

/// A folder in a bucket.
pub struct Bucket {
    store: Arc<AmazonS3>,
    folder: Key,
    url: String,
}

impl Bucket {
    /// The bucket and folder at `s3://bucket/folder`. The credentials and endpoint come from the environment:
    /// `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_REGION`, `AWS_ENDPOINT_URL`.
    ///
    /// # Errors
    /// What is wrong with the address, or the environment.
    pub fn open(url: &str) -> Result<Bucket, String> {
        let (store, folder) = s3::open(url)?;
        Ok(Bucket { store: Arc::new(store), folder, url: url.to_owned() })
    }

    fn failed(&self, e: &dyn std::error::Error) -> String {
        format!("{}: {e}", self.url)
    }

    /// Whether it lets this node in.
    ///
    /// # Errors
    /// What the bucket says.
    pub async fn look(&self) -> Result<(), String> {
        let first = self.store.list(Some(&self.folder)).next().await;
        first.transpose().map(drop).map_err(|e| self.failed(&e))
    }

    /// The names of those files in the folder, not in its sub-folders, that begin with `beginning`. Others may be there in any number.
    ///
    /// # Errors
    /// What the bucket says.
    pub async fn names(&self, beginning: &str) -> Result<Vec<String>, String> {
        // Directory buckets list in any order and accept only prefixes that end in the delimiter, so the whole folder is read.
        let prefix = Some(format!("{}/", self.folder)).filter(|prefix| prefix != "/");
        let (mut names, mut page_token) = (Vec::new(), None);
        loop {
            let options = PaginatedListOptions { delimiter: Some("/".into()), page_token, ..Default::default() };
            let page = self.store.list_paginated(prefix.as_deref(), options).await.map_err(|e| self.failed(&e))?;
            for file in page.result.objects {
                let name = file.location.filename().filter(|name| name.starts_with(beginning));
                names.extend(name.filter(|name| self.folder.clone().join(*name) == file.location).map(str::to_owned));
            }
            page_token = page.page_token;
            if page_token.is_none() {
                return Ok(names);
            }
        }
    }

    /// Copies the file at `path` there, under its own name: whole or not at all.
    ///
    /// # Errors
    /// What the bucket says, or the disk.
    pub async fn keep(&self, path: &Path) -> Result<(), String> {
        let unread = |e: std::io::Error| format!("{}: {e}", path.display());
        let mut file = File::open(path).await.map_err(unread)?;
        let length = file.metadata().await.map_err(unread)?.len();
        let to = self.folder.clone().join(&*path.file_name().unwrap_or_default().to_string_lossy());
        let part = PART.max(length / PARTS + 1);
        if length <= part {
            let whole = next(&mut file, part).await.map_err(unread)?;
            return self.store.put(&to, whole.into()).await.map(drop).map_err(|e| self.failed(&e));
        }
        let mut upload = self.store.put_multipart(&to).await.map_err(|e| self.failed(&e))?;
        let sent = async {
            loop {
                let piece = next(&mut file, part).await.map_err(unread)?;
                if piece.is_empty() {
                    return upload.complete().await.map(drop).map_err(|e| self.failed(&e));
                }
                upload.put_part(piece.into()).await.map_err(|e| self.failed(&e))?;
            }
        };
        let sent = sent.await;
        if sent.is_err() {
            // Parts that have arrived would be kept, and paid for.
            upload.abort().await.ok();
        }
        sent
    }

    /// Removes the file `name`.
    ///
    /// # Errors
    /// What the bucket says.
    pub async fn remove(&self, name: &str) -> Result<(), String> {
        self.store.delete(&self.folder.clone().join(name)).await.map_err(|e| self.failed(&e))
    }
}

/// The next bytes of a file, so many or the last ones.
async fn next(file: &mut File, bytes: u64) -> std::io::Result<Vec<u8>> {
    let mut piece = Vec::new();
    file.take(bytes).read_to_end(&mut piece).await?;
    Ok(piece)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_a_bucket_and_a_folder() {
        for wrong in ["", "dir", "s3://", "s3:///a", "https://a/b", "s3://a/b//c"] {
            assert!(Bucket::open(wrong).is_err(), "{wrong}");
        }
        let bucket = Bucket::open("s3://backups/shop/").map(|bucket| bucket.folder.to_string());
        assert_eq!(bucket, Ok("shop".to_owned()));
    }
}
