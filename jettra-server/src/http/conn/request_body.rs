//! Discards the part of a request body that no handler has read, so that a client that is still sending gets its response.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use tokio::sync::oneshot;

use crate::service::budgets::upload::{MAX_DISCARD_TIME, MAX_DISCARDED_BYTES};
use crate::sys::task;

/// Splits a body into the handler's view of it, and the part that the handler will leave unread.
pub fn lend(body: Incoming) -> (Body, Unread) {
    if body.is_end_stream() {
        return (Body::empty(), Unread(None));
    }
    let (owner, returned) = oneshot::channel();
    (Body::new(Lent { body: Some(body), owner: Some(owner) }), Unread(Some(returned)))
}

/// Receives a body that its handler has dropped before its end.
pub struct Unread(Option<oneshot::Receiver<Incoming>>);

impl Unread {
    /// Discards the rest of the body while the response is sent, so a client that reads early can stop sending.
    /// If the rest exceeds a limit, the connection or the HTTP/2 stream is closed.
    pub fn discard(self) {
        let Some(mut returned) = self.0 else { return };
        let body = match returned.try_recv() {
            Ok(body) => Some(body),
            // The thread of an import may hold the body for a little longer.
            Err(oneshot::error::TryRecvError::Empty) => None,
            Err(oneshot::error::TryRecvError::Closed) => return,
        };

        task::spawn(async move {
            let body = if body.is_some() { body } else { returned.await.ok() };
            if let Some(body) = body {
                tokio::time::timeout(MAX_DISCARD_TIME, read_to_limit(body)).await.ok();
            }
        });
    }
}

async fn read_to_limit(mut body: Incoming) {
    let mut bytes = 0;
    while bytes <= MAX_DISCARDED_BYTES {
        let Some(Ok(frame)) = body.frame().await else { return };
        bytes += frame.data_ref().map_or(0, Bytes::len) as u64;
    }
}

/// A body that returns to its owner if it is dropped before its end.
struct Lent {
    /// `None` after its end or an error.
    body: Option<Incoming>,
    owner: Option<oneshot::Sender<Incoming>>,
}

impl HttpBody for Lent {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if !matches!(frame, Some(Ok(_))) {
            self.body = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or(SizeHint::with_exact(0), Incoming::size_hint)
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        if let Some((body, owner)) = self.body.take().zip(self.owner.take())
            && !body.is_end_stream()
        {
            // The receiver is gone if the client has disconnected.
            owner.send(body).ok();
        }
    }
}
