//! A folder in an S3 bucket. Every request has a time limit, and every error is a message that names the bucket.
//!
//! - `listing`, `upload`: the operations that take several requests
//! - `check`: tests the access when a schedule is set
//! - `errors`: the causes and remedies in messages

mod check;
mod errors;
mod listing;
mod upload;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path as Key;
use object_store::{GetOptions, ObjectStore as _, ObjectStoreExt as _};
use tokio::time::{Instant, sleep, timeout};

use self::errors::{describe, is_rejection};
pub use self::listing::MAX_LISTED_NAMES;
use crate::sys::s3::{self, Client, Store};
use crate::sys::supervise::contain;

/// The time limit of a request, in addition to the time that its data needs at [`MIN_BYTES_PER_SECOND`].
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const MIN_BYTES_PER_SECOND: u64 = 16 << 10;
const PROBE_NAME: &str = "probe";

/// A folder in an S3-compatible bucket.
#[derive(Clone)]
pub struct Bucket {
    client: Arc<Client>,
    folder: Key,
    url: String,
}

impl Bucket {
    /// The bucket and folder at `s3://bucket/folder`. The credentials and endpoint come from the environment:
    /// `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_REGION`, `AWS_ENDPOINT_URL`.
    pub fn open(url: &str) -> Result<Bucket, String> {
        let (client, folder) = s3::open(url)?;
        Ok(Bucket { client: Arc::new(client), folder, url: url.trim_end_matches('/').to_owned() })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// A sentence for each `AWS_*` variable that is set but has no effect.
    pub fn warnings(&self) -> &[String] {
        self.client.warnings()
    }

    pub fn subfolder(&self, name: &str) -> Bucket {
        Bucket { client: self.client.clone(), folder: self.key(name), url: format!("{}/{name}", self.url) }
    }

    fn key(&self, name: &str) -> Key {
        self.folder.clone().join(name)
    }

    /// Sends a request that transfers about `bytes`. During a rotation, it is repeated with the other keys.
    async fn send<T, F>(&self, bytes: u64, request: impl Fn(Store) -> F) -> Result<T, String>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let store = self.client.current().await;
        let error = match self.wait(&store, bytes, request(store.clone())).await {
            Err(error) if is_rejection(&error) => error,
            result => return result.inspect(|_| self.client.accept(&store, None)),
        };

        let Some(other) = self.client.alternative(&store).await else { return Err(error) };
        let result = self.wait(&other, bytes, request(other.clone())).await;
        match result {
            Err(second) if is_rejection(&second) => Err(error),
            result => result.inspect(|_| self.client.accept(&other, Some(&store))),
        }
    }

    /// Waits for a request that transfers about `bytes`. A panic of the library becomes an error.
    async fn wait<T>(
        &self,
        store: &Store,
        bytes: u64,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, String> {
        let limit = RESPONSE_TIMEOUT + Duration::from_secs(bytes / MIN_BYTES_PER_SECOND);
        // Any response will do, even "not found".
        let probe = || async { drop(contain(store.head(&self.key(PROBE_NAME))).await) };
        let started = Instant::now();
        tokio::select! {
            response = contain(request) => match response {
                Ok(response) => response.map_err(|error| format!("{}: {}", self.url, describe(&error, &self.client))),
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

    /// The size of a file, or `None` if there is no such file. Unlike a listing, this is current in every store.
    pub async fn size(&self, name: &str) -> Result<Option<u64>, String> {
        let key = &self.key(name);
        self.send(0, |store| async move {
            // The response to `HEAD` has no body, so its error would not say why.
            let first_byte = GetOptions { range: Some((0..1_u64).into()), ..GetOptions::default() };
            match store.get_opts(key, first_byte).await {
                Ok(file) => Ok(Some(file.meta.size)),
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(_) if is_empty(&store, key).await => Ok(Some(0)),
                Err(error) => Err(error),
            }
        })
        .await
    }

    /// The part of `range` that a file has, or `None` if there is no such file.
    pub async fn read(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, String> {
        let key = &self.key(name);
        let range = &range;
        self.send(range.end - range.start, |store| async move {
            match store.get_range(key, range.clone()).await {
                Err(object_store::Error::NotFound { .. }) => Ok(None),
                Err(_) if is_empty(&store, key).await => Ok(Some(Bytes::new())),
                other => other.map(Some),
            }
        })
        .await
    }

    /// Creates or replaces a file atomically.
    pub async fn write(&self, name: &str, bytes: Bytes) -> Result<(), String> {
        let key = &self.key(name);
        let bytes = &bytes;
        self.send(bytes.len() as u64, |store| async move { store.put(key, bytes.clone().into()).await.map(drop) }).await
    }

    pub async fn remove(&self, name: &str) -> Result<(), String> {
        let key = &self.key(name);
        self.send(0, |store| async move {
            match store.delete(key).await {
                // Another member was faster.
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                other => other,
            }
        })
        .await
    }
}

/// An empty file satisfies no range, and stores report that in different ways.
async fn is_empty(store: &Store, key: &Key) -> bool {
    store.head(key).await.is_ok_and(|file| file.size == 0)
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
