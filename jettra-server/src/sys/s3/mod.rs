//! Turns an `s3://bucket/folder` URL into a client.
//!
//! - `client`: follows the keys in files as they are replaced
//! - `environment`: validates the `AWS_*` variables
//! - `transport`: limits and normalizes responses; `page`: those of listings
//! - `trust`: reads `AWS_CA_BUNDLE`

mod client;
mod environment;
mod page;
mod transport;
mod trust;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::path::Path as Key;
use object_store::{Certificate, ClientConfigKey, RetryConfig};

pub use self::client::{Client, Store};
use self::environment::Environment;
pub use self::page::PageEnd;
use self::transport::Connector;
use super::supervise::panic_text;

const SCHEME: &str = "s3://";
/// The timeout of one request, which may upload a large part.
const REQUEST_TIMEOUT: &str = "10m";

/// The bucket and the folder in `url`.
pub fn parse(url: &str) -> Result<(&str, Key), String> {
    let (bucket, folder) = url
        .strip_prefix(SCHEME)
        .map(|rest| rest.split_once('/').unwrap_or((rest, "")))
        .filter(|(bucket, _)| !bucket.is_empty())
        .ok_or_else(|| "expected a URL of the form s3://bucket/folder".to_owned())?;

    // The name becomes part of each request's URL without being escaped.
    if let Some(invalid) = bucket.chars().find(|c| c.is_control() || " ?#<>`".contains(*c)) {
        return Err(format!("a bucket name cannot contain {invalid:?}"));
    }

    let folder = Key::parse(folder.trim_end_matches('/')).map_err(|e| e.to_string())?;
    Ok((bucket, folder))
}

/// The client for the bucket of `url`, and the folder in it. Credentials and endpoint come from the environment.
/// Sends no request.
///
/// # Errors
/// The URL or the environment is invalid. The message names the variable.
pub fn open(url: &str) -> Result<(Client, Key), String> {
    let (bucket, folder) = parse(url)?;
    Ok((Client::new(bucket)?, folder))
}

fn connect(environment: &Environment, bucket: &str, roots: &[Certificate]) -> Result<AmazonS3, String> {
    environment.configure(|builder| build(builder, bucket, roots))
}

fn build(builder: AmazonS3Builder, bucket: &str, roots: &[Certificate]) -> Result<AmazonS3, String> {
    let builder = builder
        .with_bucket_name(bucket)
        // Not every store supports bulk deletes.
        .with_disable_bulk_delete(true)
        .with_config(AmazonS3ConfigKey::Client(ClientConfigKey::Timeout), REQUEST_TIMEOUT)
        // More retries would outlast the callers' time limits, which would hide the cause of a failure.
        .with_retry(RetryConfig { max_retries: 4, ..RetryConfig::default() })
        .with_http_connector(Connector { roots: roots.to_vec() });

    match std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| builder.build())) {
        Ok(built) => built.map_err(|e| e.to_string()),
        Err(panic) => Err(panic_text(&*panic).to_owned()),
    }
}
