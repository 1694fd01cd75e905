//! Reserves the memory of messages and replies.

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;

use super::client::Client;
use super::server::Server;
use crate::error::{Error, Result};
use crate::limits;
use crate::service::budgets::quotas::QuotaPermit;
use crate::service::budgets::response_budget::{self, BudgetPermit, SMALL_RESPONSE_BYTES};

/// Messages up to this size need neither a login nor a part of the memory budget.
const SMALL_MESSAGE_BYTES: usize = 16 << 10;
/// The reservation of a message covers its JSON up to this multiple of its size.
const COVERED_GROWTH: usize = 3;

/// Reserves the memory for a message before it is read.
pub async fn reserve_message(
    server: &Server,
    client: &Client,
    bytes: usize,
) -> Result<Option<(OwnedSemaphorePermit, QuotaPermit)>> {
    if bytes <= SMALL_MESSAGE_BYTES {
        return Ok(None);
    }
    let service = &server.service;
    let limit = server.max_message_bytes();
    if bytes > limit {
        return Err(Error::too_large(format!("the message has {bytes} bytes, and the limit is {limit}")));
    }
    let kib = bytes.div_ceil(1024).min(service.config.max_in_flight_bytes / 1024);
    let quota =
        service.quotas.bodies.acquire(&client.principal(service).await?, kib, service.config.request_timeout).await?;
    let permit =
        timeout(service.config.request_timeout, service.request_budget.clone().acquire_many_owned(kib as u32)).await;
    let permit = permit.ok().and_then(Result::ok).ok_or_else(requests_exhausted)?;
    Ok(Some((permit, quota)))
}

/// Reserves the memory of a finished reply until it is sent.
pub async fn reserve_reply(server: &Server, bytes: usize) -> Result<Option<BudgetPermit>> {
    if bytes <= SMALL_RESPONSE_BYTES {
        return Ok(None);
    }
    let _waiting = server.waiting_replies.try_acquire(bytes).ok_or_else(response_budget::exhausted)?;
    server.service.response_budget.acquire_with_priority(bytes, response_budget::MAX_WAIT).await.map(Some)
}

/// Reserves further memory for a message that may be much longer as JSON.
pub async fn reserve_growth(server: &Server, body: &[u8]) -> Result<Option<BudgetPermit>> {
    let bytes = if body.len() > SMALL_MESSAGE_BYTES { uncovered_bytes(body) } else { 0 };
    if bytes == 0 {
        return Ok(None);
    }
    server.message_growth.acquire(bytes, limits::BODY).await.map(Some).map_err(|_| requests_exhausted())
}

/// A control character takes six bytes in JSON. Other bytes of that range are counted too, which saves parsing.
fn uncovered_bytes(body: &[u8]) -> usize {
    // Sums of bytes are vectorized.
    let count =
        |chunk: &[u8]| usize::from(chunk.iter().fold(0_u8, |sum, byte| sum.wrapping_add(u8::from(*byte < b' '))));
    let controls: usize = body.chunks(128).map(count).sum();
    (body.len() + 5 * controls).saturating_sub(COVERED_GROWTH * body.len())
}

fn requests_exhausted() -> Error {
    Error::busy("in-flight requests use all of their memory budget: try again in a moment")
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
