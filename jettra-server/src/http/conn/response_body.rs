//! Response bodies that count against the memory budget until they are sent, and that report stalled HTTP/2 streams.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};

use crate::error::Result;
use crate::net::connection::Connection;
use crate::service::budgets::response_budget::{BudgetPermit, ResponseBudget, SMALL_RESPONSE_BYTES, exhausted};

/// HTTP/2 receives a body in chunks of this size, as the client reads them.
const CHUNK_BYTES: usize = 16 << 10;

/// The body of an answer that is all there: counted in a `room`, where it is long and nobody has done so. What says that
/// something was done is not refused: it was done.
///
/// # Errors
/// `busy`, where it may.
pub fn whole(
    bytes: Bytes,
    held: Option<BudgetPermit>,
    budget: Option<&ResponseBudget>,
    may_refuse: bool,
    by: &Arc<Connection>,
) -> Result<Body> {
    if !by.has_streams() && (bytes.len() <= SMALL_RESPONSE_BYTES || budget.is_none()) {
        return Ok(Body::from(bytes));
    }
    let held = match (held, budget) {
        (None, Some(budget)) => match budget.try_acquire(bytes.len()) {
            None if may_refuse && bytes.len() > SMALL_RESPONSE_BYTES => return Err(exhausted()),
            held => held,
        },
        (held, _) => held,
    };
    Ok(match by.has_streams() {
        true => Body::new(Watched::new(Chunks { bytes, held: Arc::new(held) }, by)),
        false => Body::from(Bytes::from_owner(Counted { bytes, _held: held })),
    })
}

/// The body of an answer that is written while it is sent.
pub fn written(body: Body, by: &Arc<Connection>) -> Body {
    if by.has_streams() { Body::new(Watched::new(body, by)) } else { body }
}

/// Bytes that count until the last of them is gone.
struct Counted<H> {
    bytes: Bytes,
    _held: H,
}

impl<H> AsRef<[u8]> for Counted<H> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Bytes, a piece at a time.
struct Chunks {
    bytes: Bytes,
    held: Arc<Option<BudgetPermit>>,
}

impl HttpBody for Chunks {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.bytes.is_empty() {
            return Poll::Ready(None);
        }
        let length = self.bytes.len().min(CHUNK_BYTES);
        let bytes = self.bytes.split_to(length);
        let counted = Counted { bytes, _held: self.held.clone() };
        Poll::Ready(Some(Ok(Frame::data(Bytes::from_owner(counted)))))
    }

    fn is_end_stream(&self) -> bool {
        self.bytes.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.bytes.len() as u64)
    }
}

/// A body of HTTP/2, where a connection may go on while one of its streams stands still: tells the connection since
/// when the client has to take something of it.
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
                // Its bytes wait in HTTP/2's own buffer, also when this body is gone.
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

/// Something that the client has to take, until dropped.
struct Waiting {
    by: Arc<Connection>,
    number: u64,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.by.does_not_wait(self.number);
    }
}
