//! Reads request bodies into memory, within the budget that all requests share.

use std::time::Duration;

use axum::body::HttpBody as _;
use axum::http::HeaderMap;
use axum::http::header::CONTENT_LENGTH;
use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use jettra_client::wire::ErrorCode;

use crate::error::{Error, Result};
use crate::service::budgets::permit::{Payer, Permit};
use crate::service::budgets::upload::{Received, Upload, too_large};

/// Up to this many bytes of a rejected body are read and discarded, so that the client gets to read the error.
const MAX_DISCARDED_BYTES: u64 = 256 << 20;
/// Clients such as reqwest drop a connection whose data is not read for 30 s, and would then not see the error.
const MAX_UNREAD_WAIT: Duration = Duration::from_secs(20);

/// A body and its memory, held until dropped.
pub(super) struct Body {
    pub(super) bytes: Bytes,
    pub(super) permit: Option<Permit>,
    /// See [`Received::upload_time`].
    pub(super) upload_time: Duration,
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Body { bytes, permit: None, upload_time: Duration::ZERO }
    }
}

/// Reads a body of at most `max_bytes`, and waits up to `max_wait` for its memory.
pub(super) async fn read(
    payer: Payer<'_>,
    headers: &HeaderMap,
    body: axum::body::Body,
    max_bytes: usize,
    max_wait: Duration,
) -> Result<Body> {
    let declared = headers.get(CONTENT_LENGTH).and_then(|v| v.to_str().ok()).and_then(|v| v.parse::<usize>().ok());
    if declared == Some(0) || body.is_end_stream() {
        return Ok(Bytes::new().into());
    }

    let mut stream = body.into_data_stream();
    let received = if declared.is_some_and(|bytes| bytes > max_bytes) {
        Err(too_large(max_bytes))
    } else {
        let pieces = (&mut stream).map_err(|e| Error::bad_request(format!("the request body is truncated: {e}")));
        Upload { payer, declared, max_bytes, max_wait: max_wait.min(MAX_UNREAD_WAIT) }.receive(pieces).await
    };

    if received.as_ref().is_err_and(|error| error.code() != ErrorCode::BadRequest) {
        discard(&mut stream).boxed().await;
    }
    received.map(|Received { bytes, permit, upload_time }| Body { bytes, permit: Some(permit), upload_time })
}

pub(super) async fn discard(stream: &mut axum::body::BodyDataStream) {
    let drain = async {
        let mut seen = 0;
        while let Some(Ok(piece)) = stream.next().await {
            seen += piece.len() as u64;
            if seen > MAX_DISCARDED_BYTES {
                break;
            }
        }
    };
    // A client that takes longer sees a closed connection instead of the response.
    drop(tokio::time::timeout(Duration::from_secs(10), drain).await);
}

/// Strips the UTF-8 byte order mark that some editors and programs add.
pub(super) fn strip_bom(body: &Bytes) -> Bytes {
    if body.starts_with("\u{feff}".as_bytes()) { body.slice('\u{feff}'.len_utf8()..) } else { body.clone() }
}
