//! Response bodies that count against the memory budget until they are sent, and that report stalled HTTP/2 streams.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use hyper::body::{Frame, SizeHint};

use crate::error::Result;
use crate::net::connection::Connection;
use crate::service::Service;
use crate::service::budgets::permit::{Permit, SMALL_RESPONSE_BYTES};
use crate::sys::memory::Class;

/// HTTP/2 receives a body in chunks of this size, as the client reads them.
const CHUNK_BYTES: usize = 16 << 10;

/// The body of a complete response. A large one counts against the memory of `service` until it is sent.
pub fn whole(bytes: Bytes, permit: Option<Permit>, service: Option<&Service>, by: &Arc<Connection>) -> Body {
    let remaining = bytes.len();
    let body = match service {
        Some(service) if remaining > SMALL_RESPONSE_BYTES => {
            Chunks { current: Bytes::new(), rest: service.send(bytes, permit), remaining }
        }
        // One connection can hold many of these.
        Some(service) if by.has_streams() => {
            let charge = service.memory().try_acquire(Class::Response, remaining);
            Chunks::of(Bytes::from_owner(Counted { bytes, _held: charge }))
        }
        None if by.has_streams() => Chunks::of(bytes),
        _ => return Body::from(bytes),
    };
    written(Body::new(body), by)
}

/// Wraps a streamed response body. On HTTP/2, the wrapper detects a client that stops reading it.
pub fn written(body: Body, by: &Arc<Connection>) -> Body {
    if by.has_streams() { Body::new(Watched::new(body, by)) } else { body }
}

/// Bytes with a guard that lives until the last reference to them is dropped.
struct Counted<H> {
    bytes: Bytes,
    _held: H,
}

impl<H> AsRef<[u8]> for Counted<H> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A body of known length, a chunk at a time.
struct Chunks {
    current: Bytes,
    rest: BoxStream<'static, Result<Bytes>>,
    remaining: usize,
}

impl Chunks {
    fn of(bytes: Bytes) -> Self {
        Chunks { remaining: bytes.len(), current: bytes, rest: futures_util::stream::empty().boxed() }
    }
}

impl HttpBody for Chunks {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.current.is_empty() {
            let Some(next) = std::task::ready!(self.rest.poll_next_unpin(context)) else { return Poll::Ready(None) };
            self.current = next.map_err(axum::Error::new)?;
        }

        let length = self.current.len().min(CHUNK_BYTES);
        self.remaining -= length;
        Poll::Ready(Some(Ok(Frame::data(self.current.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.remaining == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining as u64)
    }
}

/// An HTTP/2 response body that records how long it has waited for the client. The socket's send timeout is not enough,
/// because one stream can stall while the connection stays active.
struct Watched<B> {
    body: B,
    by: Arc<Connection>,
    number: u64,
}

impl<B> Watched<B> {
    fn new(body: B, by: &Arc<Connection>) -> Self {
        let by = by.clone();
        Watched { body, number: by.waits_for_client(None), by }
    }
}

impl<B: HttpBody<Data = Bytes, Error = axum::Error> + Unpin> HttpBody for Watched<B> {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        match polled {
            Poll::Ready(Some(Ok(frame))) => {
                self.by.waits_for_client(Some(self.number));
                // The frame can outlive this body in HTTP/2's send buffer, so it needs its own stall timer.
                let piece = |bytes| {
                    let (by, number) = (self.by.clone(), self.by.waits_for_client(None));
                    Bytes::from_owner(Counted { bytes, _held: Waiting { by, number } })
                };
                Poll::Ready(Some(Ok(frame.map_data(piece))))
            }
            other => {
                self.by.does_not_wait(self.number);
                other
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<B> Drop for Watched<B> {
    fn drop(&mut self) {
        self.by.does_not_wait(self.number);
    }
}

/// A guard that stops a stall timer when it is dropped.
struct Waiting {
    by: Arc<Connection>,
    number: u64,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.by.does_not_wait(self.number);
    }
}
