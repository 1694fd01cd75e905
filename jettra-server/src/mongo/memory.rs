//! Receives messages and sends replies within the node's memory.

use std::io;

use bytes::BytesMut;
use futures_util::{StreamExt as _, TryStreamExt as _};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::client::Client;
use super::frame::{HEADER_BYTES, Header};
use super::server::Server;
use crate::error::{Error, Result};
use crate::limits;
use crate::service::Service;
use crate::service::budgets::permit::{Payer, Permit, SMALL_RESPONSE_BYTES};
use crate::service::budgets::upload::{Received, Upload};
use crate::sys::memory::{Charge, Class};

/// Messages up to this size are read without a login or a charge.
pub const SMALL_MESSAGE_BYTES: usize = 16 << 10;
/// The charge of a message covers its JSON up to this multiple of its size.
const COVERED_GROWTH: usize = 3;
const READ_BYTES: usize = 64 << 10;
/// This much of a reply is copied after its header. A longer one is sent in chunks.
const COPIED_REPLY_BYTES: usize = 128 << 10;

/// The bytes of a message from a connection, and their charge.
#[derive(Default)]
pub struct RawBody<'a> {
    pub bytes: &'a [u8],
    pub permit: Option<&'a mut Permit>,
}

/// Reads the body of a message that is not small.
pub async fn receive(
    server: &Server,
    client: &Client,
    header: &Header,
    stream: &mut (impl AsyncRead + Unpin + Send),
) -> Result<Received> {
    let service = &server.service;
    let bytes = HEADER_BYTES + header.body_bytes;
    let limit = server.max_message_bytes();
    if bytes > limit {
        return Err(Error::too_large(format!("the message has {bytes} bytes, and the limit is {limit}")));
    }

    let pieces = futures_util::stream::try_unfold(stream.take(header.body_bytes as u64), async |mut rest| {
        if rest.limit() == 0 {
            return Ok(None);
        }
        let mut piece = BytesMut::with_capacity(READ_BYTES.min(rest.limit() as usize));
        match rest.read_buf(&mut piece).await {
            Ok(1..) => Ok(Some((piece.freeze(), rest))),
            _ => Err(Error::bad_request("the message is truncated")),
        }
    });

    // The time limit of the command is not known yet.
    let principal = client.principal(service).await?;
    let payer = Payer { service, class: Class::Request, quota: service.quotas.bodies.of(&principal) };
    let max_wait = limits::BODY.max(service.config.request_timeout);
    Upload { payer, declared: Some(header.body_bytes), max_bytes: limit, max_wait }.receive(pieces.boxed()).await
}

/// Sends the reply to a message.
pub async fn send(
    server: &Server,
    header: &Header,
    reply: Vec<u8>,
    stream: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    let is_small = reply.len() <= SMALL_RESPONSE_BYTES;
    let may_copy = !is_small && reply.len() <= COPIED_REPLY_BYTES;
    let charge = may_copy.then(|| server.service.memory().try_acquire(Class::Response, reply.len())).flatten();

    let copied = if is_small || charge.is_some() { reply.len() } else { 0 };
    let frame = header.reply_start(&reply[..copied], reply.len());
    server.counters.bytes_out.add(frame.len() + reply.len() - copied);

    if copied == reply.len() {
        drop(reply);
        stream.write_all(&frame).await?;
    } else {
        let mut chunks = server.service.send(reply.into_boxed_slice().into(), None).map_err(io::Error::other);
        stream.write_all(&frame).await?;
        while let Some(chunk) = chunks.try_next().await? {
            stream.write_all(&chunk).await?;
        }
    }
    stream.flush().await
}

/// Reserves further memory for a message that may be much longer as JSON. For a write, the write queue does that.
pub async fn reserve_growth(service: &Service, body: &[u8]) -> Result<Option<Charge>> {
    let bytes = growth_bytes(body);
    if bytes == 0 {
        return Ok(None);
    }
    service.memory().acquire(Class::Decoded, bytes, limits::BODY).await.map(Some)
}

/// The amount by which a message may outgrow its charge as JSON.
pub fn growth_bytes(body: &[u8]) -> usize {
    if body.len() > SMALL_MESSAGE_BYTES { uncovered_bytes(body) } else { 0 }
}

/// A control character takes six bytes in JSON. Other bytes of that range are counted too, which saves parsing.
fn uncovered_bytes(body: &[u8]) -> usize {
    // Sums of bytes are vectorized.
    let count =
        |chunk: &[u8]| usize::from(chunk.iter().fold(0_u8, |sum, byte| sum.wrapping_add(u8::from(*byte < b' '))));
    let controls: usize = body.chunks(128).map(count).sum();
    (body.len() + 5 * controls).saturating_sub(COVERED_GROWTH * body.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_message_that_may_grow_much_needs_further_memory() {
        let all_bytes: Vec<u8> = (0..=u8::MAX).collect();
        assert_eq!(uncovered_bytes(&all_bytes), 0);
        assert_eq!(uncovered_bytes(&[1; 1_000]), 3_000);
    }
}
