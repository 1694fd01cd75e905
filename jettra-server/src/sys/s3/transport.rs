//! The HTTP client below `object_store`, which limits and normalizes responses.

use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
    ReqwestConnector,
};
use reqwest::StatusCode;
use reqwest::header::{CONTENT_RANGE, RANGE};

/// The maximum size of a response, unless a larger byte range was requested.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

#[derive(Debug)]
pub(super) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Transport(ReqwestConnector::default().connect(options)?)))
    }
}

#[derive(Debug)]
struct Transport(HttpClient);

impl HttpService for Transport {
    // The trait is declared with `async_trait`, which generates this signature.
    fn call<'own, 'future>(&'own self, request: HttpRequest) -> BoxFuture<'future, Result<HttpResponse, HttpError>>
    where
        'own: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            let max_bytes = requested_bytes(&request).unwrap_or(0).max(MAX_RESPONSE_BYTES);
            let mut response = self.0.execute(request).await?;

            // `rclone serve s3` sends a byte range with status 200. `object_store` still checks its `Content-Range`.
            if response.status() == StatusCode::OK && response.headers().contains_key(CONTENT_RANGE) {
                *response.status_mut() = StatusCode::PARTIAL_CONTENT;
            }
            Ok(response.map(|body| limited(body, max_bytes)))
        })
    }
}

fn requested_bytes(request: &HttpRequest) -> Option<usize> {
    let range = request.headers().get(RANGE)?.to_str().ok()?;
    let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
    last.parse::<usize>().ok()?.checked_sub(first.parse().ok()?)?.checked_add(1)
}

/// `object_store` allocates as much as `Content-Length` announces, and a failed allocation aborts the process.
fn limited(body: HttpResponseBody, max_bytes: usize) -> HttpResponseBody {
    HttpResponseBody::new(Limited::new(body, max_bytes).map_err(move |error| match error.downcast::<HttpError>() {
        Ok(error) => *error,
        Err(_) => HttpError::new_boxed(HttpErrorKind::Decode, format!("the response exceeds {max_bytes} bytes").into()),
    }))
}
