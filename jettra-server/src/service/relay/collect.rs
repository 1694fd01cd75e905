//! Buffers a response for the node that relayed the request.

use bytes::BytesMut;

use crate::error::{Error, Result};
use crate::service::shared::Service;
use crate::sys::memory::{Charge, Class};

/// Larger responses count against the node's memory.
const SMALL_BYTES: usize = 1 << 20;
const MAX_WAIT: std::time::Duration = std::time::Duration::from_secs(2);

/// A response that is being collected. Keep it until the response is sent, because it holds the reserved memory.
#[derive(Default)]
pub struct Collector {
    bytes: BytesMut,
    permit: Option<Charge>,
}

impl Collector {
    /// Appends a chunk.
    ///
    /// # Errors
    /// `too_large` beyond [`Service::MAX_RELAYED_BYTES`]; `busy` if memory stays short.
    pub async fn push(&mut self, service: &Service, chunk: &[u8]) -> Result<()> {
        self.bytes.extend_from_slice(chunk);
        if self.bytes.len() > Service::MAX_RELAYED_BYTES {
            return Err(Error::too_large(format!(
                "the response exceeds {} MiB, the limit for a request through another node: send the request to {}",
                Service::MAX_RELAYED_BYTES >> 20,
                service.cluster.url()
            )));
        }
        // The response is produced under a charge of its own class, so it needs another one here. The maximum is reserved in
        // one step, because two partial reservations could wait for each other.
        if self.permit.is_none() && self.bytes.len() > SMALL_BYTES {
            self.permit = Some(service.memory().acquire(Class::Relayed, Service::MAX_RELAYED_BYTES, MAX_WAIT).await?);
        }
        Ok(())
    }

    /// Takes the collected bytes.
    pub fn take(&mut self) -> BytesMut {
        std::mem::take(&mut self.bytes)
    }
}
