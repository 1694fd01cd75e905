//! The HTTP client below `object_store`, which limits and normalizes responses.

use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
    ReqwestConnector,
};
use object_store::{Certificate, ClientOptions};
use reqwest::StatusCode;
use reqwest::header::{CONTENT_RANGE, RANGE};

use super::page;

/// The maximum size of a response, unless a larger byte range was requested.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

#[derive(Debug)]
pub(super) struct Connector {
    /// The CAs to trust in addition to those of the system.
    pub roots: Vec<Certificate>,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let options = self.roots.iter().cloned().fold(options.clone(), ClientOptions::with_root_certificate);
        Ok(HttpClient::new(Transport(ReqwestConnector::default().connect(&options)?)))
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
            let is_listing = request.uri().query().is_some_and(|query| query.split('&').any(|p| p == "list-type=2"));
            let mut response = self.0.execute(request).await?;

            // `rclone serve s3` sends a byte range with status 200. `object_store` still checks its `Content-Range`.
            if response.status() == StatusCode::OK && response.headers().contains_key(CONTENT_RANGE) {
                *response.status_mut() = StatusCode::PARTIAL_CONTENT;
            }

            let response = response.map(|body| limited(body, max_bytes));
            if is_listing && response.status().is_success() { normalize_page(response).await } else { Ok(response) }
        })
    }
}

/// The library passes the extensions of the response on to the caller.
async fn normalize_page(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (mut parts, body) = response.into_parts();
    let normalized = page::normalize(&body.bytes().await?);
    let (xml, end) = normalized.map_err(|problem| HttpError::new_boxed(HttpErrorKind::Decode, problem.into()))?;

    parts.extensions.insert(end);
    Ok(HttpResponse::from_parts(parts, xml.into()))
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
