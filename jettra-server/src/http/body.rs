//! Reads request bodies into memory, within the budget that all requests share.

use std::time::Duration;

use axum::body::HttpBody as _;
use axum::http::HeaderMap;
use axum::http::header::CONTENT_LENGTH;
use bytes::Bytes;
use futures_util::TryStreamExt as _;

use crate::error::{Error, Result};
use crate::service::budgets::permit::{Payer, Permit};
use crate::service::budgets::upload::{Received, Upload, too_large};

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

    if declared.is_some_and(|bytes| bytes > max_bytes) {
        return Err(too_large(max_bytes));
    }

    let pieces = body.into_data_stream().map_err(|e| Error::bad_request(format!("the request body is truncated: {e}")));
    let upload = Upload { payer, declared, max_bytes, max_wait: max_wait.min(MAX_UNREAD_WAIT) };
    let Received { bytes, permit, upload_time } = upload.receive(pieces).await?;
    Ok(Body { bytes, permit: Some(permit), upload_time })
}

/// Strips the UTF-8 byte order mark that some editors and programs add.
pub(super) fn strip_bom(body: &Bytes) -> Bytes {
    if body.starts_with("\u{feff}".as_bytes()) { body.slice('\u{feff}'.len_utf8()..) } else { body.clone() }
}
