//! The operating system's randomness. A node draws from its environment instead.

/// Fills `bytes` with random values.
///
/// # Panics
/// If the operating system provides no randomness, because no secret would be safe.
#[allow(clippy::expect_used)]
pub fn fill(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("the operating system gives randomness");
}

/// `N` random bytes.
pub fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    fill(&mut bytes);
    bytes
}

/// `N` random bytes as hex.
pub fn hex<const N: usize>() -> String {
    hex::encode(bytes::<N>())
}

/// A starting state for [`next_random`].
pub fn fresh_seed() -> u64 {
    u64::from_le_bytes(bytes())
}

/// SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators", 2014). Not for secrets.
///
/// The seed of `$sample` selects the same documents in every release, so this sequence must not change.
pub fn next_random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let mut value = *state;
    value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}
