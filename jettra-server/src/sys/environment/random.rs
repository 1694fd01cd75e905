//! A node's source of randomness.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};

use parking_lot::Mutex;

use crate::sys::random;

/// The bits of a version 7 UUID that order the ids of one millisecond.
const UUID_COUNTER_BITS: u32 = 42;

type Fill = dyn Fn(&mut [u8]) + Send + Sync;

/// Random bytes for ids, secrets and jitter.
#[derive(Clone)]
pub struct Random(Arc<Source>);

struct Source {
    fill: Box<Fill>,
    serial_prefix: OnceLock<[u8; 5]>,
    serial_count: AtomicU32,
    /// The time and the counter of the latest version 7 UUID.
    last_uuid: Mutex<u128>,
}

impl Random {
    /// The operating system's generator. Each draw is a system call.
    pub fn system() -> Self {
        // One source for the process, so that all its ids belong to one sequence.
        static SYSTEM: LazyLock<Random> = LazyLock::new(|| Random::new(random::fill));
        SYSTEM.clone()
    }

    /// A source that calls `fill` for each draw. The node's secrets are only as unpredictable as its output.
    pub fn new(fill: impl Fn(&mut [u8]) + Send + Sync + 'static) -> Self {
        Random(Arc::new(Source {
            fill: Box::new(fill),
            serial_prefix: OnceLock::new(),
            serial_count: AtomicU32::new(0),
            last_uuid: Mutex::new(0),
        }))
    }

    /// `N` random bytes.
    pub fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.0.fill)(&mut bytes);
        bytes
    }

    /// `N` random bytes in hexadecimal.
    pub fn hex<const N: usize>(&self) -> String {
        hex::encode(self.bytes::<N>())
    }

    /// A uniformly distributed number.
    pub fn u64(&self) -> u64 {
        u64::from_le_bytes(self.bytes())
    }

    /// A version 4 UUID.
    pub fn uuid(&self) -> uuid::Uuid {
        uuid::Builder::from_random_bytes(self.bytes()).into_uuid()
    }

    /// A version 7 UUID that is greater than all earlier ones of this source, even if the clock has gone back.
    pub(crate) fn uuid_v7(&self, now_ms: u64) -> uuid::Uuid {
        let random = u128::from_le_bytes(self.bytes());

        // Each millisecond starts its counter in the lower half, so it rarely carries into the time.
        let start = u128::from(now_ms) << UUID_COUNTER_BITS;
        let mut last = self.0.last_uuid.lock();
        *last = if start > *last { start | random >> (u128::BITS - UUID_COUNTER_BITS + 1) } else { *last + 1 };

        // The version follows the time, and the variant splits the counter into 12 and 30 bits.
        let time = *last >> UUID_COUNTER_BITS;
        let high = *last >> 30 & 0xfff;
        let low = *last & 0x3fff_ffff;
        uuid::Uuid::from_u128(time << 80 | 7 << 76 | high << 64 | 0b10 << 62 | low << 32 | random & 0xffff_ffff)
    }

    /// The last eight bytes of an ObjectId: five that identify this source, and a counter.
    pub(crate) fn serial(&self) -> [u8; 8] {
        let count = self.0.serial_count.fetch_add(1, Ordering::Relaxed);
        let mut serial = u64::from(count).to_be_bytes();
        serial[..5].copy_from_slice(self.0.serial_prefix.get_or_init(|| self.bytes()));
        serial
    }
}

impl std::fmt::Debug for Random {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Random").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuids_ascend_while_the_clock_stands_still_or_goes_back() {
        for byte in [0, 0x5a, 0xff] {
            let random = Random::new(move |bytes| bytes.fill(byte));
            let ids = [5_000, 5_000, 4_000, 6_000].map(|now_ms| random.uuid_v7(now_ms));

            assert!(ids.is_sorted_by(|earlier, later| earlier < later), "{ids:?}");
            assert!(ids.iter().all(|id| id.get_version_num() == 7 && id.get_variant() == uuid::Variant::RFC4122));
            assert_eq!(ids.map(|id| id.get_timestamp().unwrap().to_unix()), [(5, 0), (5, 0), (5, 0), (6, 0)]);
        }
    }

    #[test]
    fn clones_share_their_serial_numbers() {
        let random = Random::new(|bytes| bytes.fill(9));
        assert_eq!(random.clone().serial(), [9, 9, 9, 9, 9, 0, 0, 0]);
        assert_eq!(random.serial(), [9, 9, 9, 9, 9, 0, 0, 1]);
    }
}
