//! The data of the workloads, which is the same for every protocol.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

/// The number of documents in most collections of fixed size.
pub const KEYS: u32 = 10_000;
/// Enough documents to exceed a small block cache.
pub const SCATTERED_KEYS: u32 = 300_000;
/// The length of a document's `filling` in bytes.
pub const FILLING_BYTES: usize = 256;
/// Fillings are slices of a pool that is much larger than a compressed block.
const POOL_BYTES: usize = 1 << 20;
const PRIORITIES: u64 = 100;

/// The `_id` of document `number`. Keys have equal lengths and sort as their numbers do.
pub fn key(number: u32) -> String {
    format!("k{number:07}")
}

/// Returns 16 characters that sort after those of earlier calls, including the calls of earlier processes.
pub fn serial() -> String {
    format!("{:016x}", next_number())
}

/// Returns a number that no earlier call returned, including the calls of earlier processes.
pub fn random() -> u64 {
    scatter(next_number())
}

/// Returns a new value for every call, because MongoDB skips a write that would not change the document.
pub fn filling() -> String {
    static POOL: LazyLock<String> = LazyLock::new(|| {
        const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        (0..POOL_BYTES + FILLING_BYTES).map(|n| char::from(LETTERS[scatter(n as u64) as usize % 64])).collect()
    });
    let start = scatter(next_number()) as usize % POOL_BYTES;
    let mut filling = serial();
    filling.push_str(&POOL[start..start + FILLING_BYTES - filling.len()]);
    filling
}

/// Document `number` of a collection of fixed size. Queries search `n`, and `$inc` changes it.
pub fn numbered(number: u32) -> Value {
    json!({ "_id": key(number), "n": number, "filling": filling() })
}

pub fn new_job() -> Value {
    json!({ "_id": serial(), "state": "new", "priority": scatter(next_number()) % PRIORITIES })
}

fn next_number() -> u64 {
    static NEXT: LazyLock<AtomicU64> = LazyLock::new(|| {
        AtomicU64::new(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos() as u64)
    });
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// SplitMix64.
fn scatter(n: u64) -> u64 {
    let n = n.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ (n >> 31)
}
