//! Turns an `s3://bucket/folder` URL into a client.

use futures_util::future::BoxFuture;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use object_store::path::Path as Key;
use object_store::{ClientConfigKey, ClientOptions, RetryConfig};
use reqwest::StatusCode;
use reqwest::header::CONTENT_RANGE;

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
    let store = store.with_http_connector(Connector).build().map_err(|e| e.to_string())?;
    Ok((store, folder))
}

#[derive(Debug)]
struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(LenientRanges(ReqwestConnector::default().connect(options)?)))
    }
}

/// Accepts a byte range with status 200, as `rclone serve s3` sends it. `object_store` still checks its `Content-Range`.
#[derive(Debug)]
struct LenientRanges(HttpClient);

impl HttpService for LenientRanges {
    // The trait is declared with `async_trait`, which generates this signature.
    fn call<'own, 'future>(&'own self, request: HttpRequest) -> BoxFuture<'future, Result<HttpResponse, HttpError>>
    where
        'own: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            let mut response = self.0.execute(request).await?;
            if response.status() == StatusCode::OK && response.headers().contains_key(CONTENT_RANGE) {
                *response.status_mut() = StatusCode::PARTIAL_CONTENT;
            }
            Ok(response)
        })
    }
}
