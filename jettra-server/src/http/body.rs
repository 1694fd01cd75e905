//! The bodies of requests: read whole, within what all of them together may take of the memory.

use std::sync::Arc;

use axum::body::HttpBody as _;
use axum::http::HeaderMap;
use axum::http::header::CONTENT_LENGTH;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::{Error, Result};
use crate::limits;
use crate::service::budgets::quotas::Quota;

/// A body beyond the limit is read on and thrown away up to here, so that the client reads our answer.
const DISCARD: u64 = 256 << 20;

/// KiB of bodies that are no matter of shares.
pub(super) const SHORT: usize = 64;

/// What the sender of a body may have of the room, in KiB.
pub(super) struct Own<'a> {
    pub(super) all: &'a Quota,
    /// Who that is.
    pub(super) of: &'a str,
    /// A body that is no longer takes nothing of it.
    pub(super) free: usize,
}

/// A body and its share of what all bodies together may take, held until dropped.
pub(super) struct Body {
    pub(super) bytes: Bytes,
    _room: (Option<OwnedSemaphorePermit>, Option<OwnedSemaphorePermit>),
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Body { bytes, _room: (None, None) }
    }
}

/// Reads a body of `limit` bytes at most, within what all bodies together may take: room is taken as
/// the bytes arrive, so announcing them costs the others nothing. Bytes beyond `max_charged` take no room.
pub(super) async fn read(
    bodies: &Arc<Semaphore>,
    own: Option<Own<'_>>,
    headers: &HeaderMap,
    body: axum::body::Body,
    limit: usize,
    max_charged: usize,
) -> Result<Body> {
    let declared = headers.get(CONTENT_LENGTH).and_then(|v| v.to_str().ok()).and_then(|v| v.parse::<usize>().ok());
    if declared == Some(0) || body.is_end_stream() {
        return Ok(Bytes::new().into());
    }
    let mut stream = body.into_data_stream();
    if declared.is_some_and(|n| n > limit) {
        discard(&mut stream).await;
        return Err(too_large(limit));
    }
    let (mut room, mut share): (Option<OwnedSemaphorePermit>, Option<OwnedSemaphorePermit>) = (None, None);
    let mut counted = 0;
    let (mut first, mut more) = (Bytes::new(), BytesMut::new());
    let read = async {
        while let Some(piece) = stream.next().await {
            let piece = piece.map_err(|e| Error::bad_request(format!("the request body is truncated: {e}")))?;
            if first.len() + more.len() + piece.len() > limit {
                discard(&mut stream).await;
                return Err(too_large(limit));
            }
            // By the KiB of all pieces together: many small ones take no more than a large one.
            let needed = u32::try_from((first.len() + more.len() + piece.len()).min(max_charged).div_ceil(1024))
                .unwrap_or(u32::MAX);
            let Ok(part) = bodies.clone().try_acquire_many_owned(needed - counted) else {
                // Others may have the room meanwhile.
                drop((room.take(), share.take(), std::mem::take(&mut first), std::mem::take(&mut more)));
                discard(&mut stream).await;
                return Err(Error::busy("in-flight requests use all of their memory budget: try again in a moment"));
            };
            let (before, now) = (counted as usize, needed as usize);
            if let Some(own) = &own
                && now > own.free
                && before < own.all.per_user()
            {
                // What is longer than a share takes all of it.
                match own.all.try_acquire_for(own.of, now.min(own.all.per_user()).saturating_sub(before.max(own.free)))
                {
                    Ok(taken) => add(&mut share, taken),
                    Err(error) => {
                        drop((part, room.take(), share.take(), std::mem::take(&mut first), std::mem::take(&mut more)));
                        discard(&mut stream).await;
                        return Err(error);
                    }
                }
            }
            counted = needed;
            add(&mut room, part);
            // Most bodies come in one piece, which is then taken as it is.
            if first.is_empty() && more.is_empty() {
                first = piece;
                continue;
            }
            if more.is_empty() {
                more.reserve(declared.unwrap_or(0).max(first.len() + piece.len()));
                more.extend_from_slice(&std::mem::take(&mut first));
            }
            more.extend_from_slice(&piece);
        }
        Ok(())
    };
    tokio::time::timeout(limits::BODY, read)
        .await
        .map_err(|_| Error::bad_request("the body did not arrive within 60 s"))??;
    Ok(Body { bytes: if more.is_empty() { first } else { more.freeze() }, _room: (room, share) })
}

fn add(permits: &mut Option<OwnedSemaphorePermit>, more: OwnedSemaphorePermit) {
    match permits {
        Some(permits) => permits.merge(more),
        None => *permits = Some(more),
    }
}

pub(super) async fn discard(stream: &mut axum::body::BodyDataStream) {
    let drain = async {
        let mut seen = 0;
        while let Some(Ok(piece)) = stream.next().await {
            seen += piece.len() as u64;
            if seen > DISCARD {
                break;
            }
        }
    };
    // Whoever sends slower than this gets a closed connection instead of the answer.
    drop(tokio::time::timeout(std::time::Duration::from_secs(10), drain).await);
}

fn too_large(limit: usize) -> Error {
    Error::too_large(format!("the body exceeds {limit} bytes: send less per request, or raise MaxBodyBytes"))
        .with("limit", limit as u64)
}

/// A body without the mark of UTF-8 that some editors and programs put before a text.
pub(super) fn without_mark(body: &Bytes) -> Bytes {
    if body.starts_with("\u{feff}".as_bytes()) { body.slice('\u{feff}'.len_utf8()..) } else { body.clone() }
}
