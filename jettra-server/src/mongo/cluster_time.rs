//! Log indexes as cluster times.

use bson::RawBsonRef;

use super::failure::{Cause, fail};
use crate::document::extended::Typed;
use crate::error::Result;

/// A log index as a cluster time. Drivers treat a time of zero seconds as absent.
pub fn timestamp(index: u64) -> Typed<'static> {
    Typed::Timestamp { seconds: (index >> 32) as u32 + 1, increment: index as u32 }
}

/// The log index of a cluster time from [`timestamp`].
pub fn index_of(time: RawBsonRef<'_>) -> Result<u64> {
    let time = time.as_timestamp().ok_or_else(|| fail(Cause::TYPE_MISMATCH, "a cluster time must be a timestamp"))?;
    Ok(u64::from(time.time.saturating_sub(1)) << 32 | u64::from(time.increment))
}
