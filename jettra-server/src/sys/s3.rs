//! Turns an `s3://bucket/folder` URL into a client.

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::path::Path as Key;
use object_store::{ClientConfigKey, RetryConfig};

const SCHEME: &str = "s3://";
/// The timeout of one request, which may upload a large part.
const REQUEST_TIMEOUT: &str = "10m";

/// The client for the bucket of `url`, and the folder in it. Credentials and endpoint come from the environment. Sends no request.
///
/// # Errors
/// The URL or the environment is invalid.
pub fn open(url: &str) -> Result<(AmazonS3, Key), String> {
    let (bucket, folder) = url
        .strip_prefix(SCHEME)
        .map(|rest| rest.split_once('/').unwrap_or((rest, "")))
        .filter(|(bucket, _)| !bucket.is_empty())
        .ok_or_else(|| "expected a URL of the form s3://bucket/folder".to_owned())?;
    let folder = Key::parse(folder.trim_end_matches('/')).map_err(|e| e.to_string())?;
    // One by one: not every store knows how to remove many at once.
    let store = AmazonS3Builder::from_env().with_bucket_name(bucket).with_disable_bulk_delete(true);
    let store = store.with_config(AmazonS3ConfigKey::Client(ClientConfigKey::Timeout), REQUEST_TIMEOUT);
    // More retries would outlast the callers' time limits, which would hide the cause of a failure.
    let store = store.with_retry(RetryConfig { max_retries: 4, ..RetryConfig::default() });
    let store = store.build().map_err(|e| e.to_string())?;
    Ok((store, folder))
}
