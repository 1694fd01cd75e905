//! Reads the body of a response within a size limit.

use bytes::{Bytes, BytesMut};

/// The maximum size of an unauthenticated response.
pub(super) const MAX_UNAUTHENTICATED_BYTES: usize = 16 << 10;

pub(super) async fn read_bounded(mut response: reqwest::Response, limit: usize) -> Result<Bytes, String> {
    let mut whole = BytesMut::new();
    while let Some(chunk) = response.chunk().await.map_err(|e| e.to_string())? {
        if whole.len() + chunk.len() > limit {
            return Err(format!("the response exceeds {limit} bytes"));
        }
        if whole.is_empty() && response.content_length() == Some(chunk.len() as u64) {
            return Ok(chunk);
        }
        whole.extend_from_slice(&chunk);
    }
    Ok(whole.freeze())
}
