//! Reads doubles of up to 19 digits without an exponent, such as those of embeddings, with one wide multiplication.

use fearless_simd::prelude::*;
use fearless_simd::{i16x16, u8x32, u16x16};

const VECTOR_BYTES: usize = 32;
/// The text that [`read_listed_double`] needs: a vector before the number, and one that begins with it.
pub(crate) const SURROUNDING_BYTES: usize = 2 * VECTOR_BYTES;
const MAX_DIGITS: usize = 19;
const ONES: u64 = u64::from_le_bytes([1; 8]);

static POWERS_OF_TEN: [u64; MAX_DIGITS + 1] = {
    let (mut powers, mut n) = ([1; MAX_DIGITS + 1], 1);
    while n <= MAX_DIGITS {
        powers[n] = 10 * powers[n - 1];
        n += 1;
    }
    powers
};
/// For each number of places, `2^shift / 10^places` rounded down to 64 bits, and that shift.
static RECIPROCALS: [(u64, u32); MAX_DIGITS + 1] = {
    let (mut table, mut places) = ([(1 << 63, 63); MAX_DIGITS + 1], 1);
    while places <= MAX_DIGITS {
        let power = POWERS_OF_TEN[places] as u128;
        let shift = 64 + power.ilog2();
        table[places] = (((1 << shift) / power) as u64, shift);
        places += 1;
    }
    table
};

/// The double at the start of checked JSON, and its length. It may decline, and does so near the end of the text.
#[inline(always)]
pub(crate) fn read_double(json: &[u8]) -> Option<(f64, usize)> {
    let sign = usize::from(*json.first()? == b'-');
    let (whole, point) = match json[sign..] {
        [digit @ b'0'..=b'9', b'.', ..] => (u64::from(digit - b'0'), sign + 1),
        [_, b'0'..=b'9', ..] => digits(json[sign..].first_chunk()?).map(|(whole, count)| (whole, sign + count))?,
        _ => return None,
    };
    let fraction = json[point..].strip_prefix(b".")?.first_chunk()?;
    let (value, places) = digits(fraction)?;
    let coefficient = whole.checked_mul(*POWERS_OF_TEN.get(places)?)?.checked_add(value)?;
    if matches!(fraction.get(places), Some(b'e' | b'E')) {
        return None;
    }
    Some((f64::from_bits(quotient(coefficient, places)?.to_bits() | (sign as u64) << 63), point + 1 + places))
}

/// Like [`read_double`], for a number that begins in the middle of `text` and precedes a comma. It takes about half of
/// the instructions if it is inlined into `dispatch!`.
#[inline(always)]
pub(crate) fn read_listed_double<S: Simd>(simd: S, text: &[u8; SURROUNDING_BYTES]) -> Option<(f64, usize)> {
    /// The vector at an offset has that many trailing bytes set.
    static TRAILING: [[u8; VECTOR_BYTES]; 2] = [[0; VECTOR_BYTES], [u8::MAX; VECTOR_BYTES]];

    let number = vector_at(simd, text, VECTOR_BYTES);
    let length = number.simd_eq(b',').to_bitmask().trailing_zeros() as usize;
    let point = number.simd_eq(b'.').to_bitmask().trailing_zeros() as usize;
    let sign = usize::from(text[VECTOR_BYTES] == b'-');
    if length > MAX_DIGITS + "-0.".len() || point >= length {
        return None;
    }

    // Aligns the digits at the end of a vector. Those before the point move one byte further, over the point.
    let places = length - 1 - point;
    let fraction = vector_at(simd, TRAILING.as_flattened(), places);
    let joined = (vector_at(simd, text, length) & fraction) | (vector_at(simd, text, length - 1) & !fraction);
    let digits = (joined ^ b'0') & vector_at(simd, TRAILING.as_flattened(), length - 1 - sign);
    if digits.simd_gt(9).to_bitmask() != 0 {
        return None;
    }

    let pairs: i16x16<S> = ((digits.bitcast::<u16x16<S>>() * (10 << 8 | 1)) >> 8).bitcast();
    let fours = pairs.pairwise_dot_product(i16x16::from_slice(simd, [[100, 1]; 8].as_flattened()));
    let fours = simd.saturating_narrow_i32x8(fours, fours);
    let eights = fours.pairwise_dot_product(i16x16::from_slice(simd, [[10_000, 1]; 8].as_flattened()));
    let low = eights[2] as u64 * POWERS_OF_TEN[8] + eights[3] as u64;
    let coefficient = (eights[1] as u64).checked_mul(POWERS_OF_TEN[16])?.checked_add(low)?;
    Some((f64::from_bits(quotient(coefficient, places)?.to_bits() | (sign as u64) << 63), length))
}

#[inline(always)]
fn vector_at<S: Simd>(simd: S, bytes: &[u8], at: usize) -> u8x32<S> {
    u8x32::from_slice(simd, &bytes[at..at + VECTOR_BYTES])
}

/// The value and the number of the leading digits. The length of a long number is unpredictable, so no branch uses it.
#[inline(always)]
fn digits(text: &[u8; 24]) -> Option<(u64, usize)> {
    let [first, second, third] = text.as_chunks().0 else { return None };
    let word = |bytes: &[u8; 8]| u64::from_le_bytes(*bytes) ^ (ONES * u64::from(b'0'));
    let others = |word: u64| (word.wrapping_add(ONES * (128 - 10)) | word) & (ONES * 128);
    let (first, second, third) = (word(first), word(second), word(third));
    if others(first) != 0 {
        let count = others(first).trailing_zeros() as usize / 8;
        return Some((value_of(first << 8 << (56 - 8 * count)), count));
    }
    let more = (u128::from(others(third)) << 64 | u128::from(others(second))).trailing_zeros() as usize / 8;
    if 8 + more > MAX_DIGITS {
        return None;
    }
    let rest = (u128::from(third) << 64 | u128::from(second)) << 8 << (120 - 8 * more);
    let rest = value_of(rest as u64) * POWERS_OF_TEN[8] + value_of((rest >> 64) as u64);
    Some((value_of(first) * POWERS_OF_TEN[more] + rest, 8 + more))
}

/// The value of eight digits, of which the lowest byte has the first.
#[inline(always)]
fn value_of(digits: u64) -> u64 {
    let pairs = (digits.wrapping_mul(10 << 8 | 1) >> 8) & 0x00FF_00FF_00FF_00FF;
    let fours = (pairs.wrapping_mul(100 << 16 | 1) >> 16) & 0x0000_FFFF_0000_FFFF;
    fours.wrapping_mul(10_000 << 32 | 1) >> 32
}

/// `coefficient / 10^places`, correctly rounded. `None` for zero, and close to halfway between two doubles.
#[inline(always)]
fn quotient(coefficient: u64, places: usize) -> Option<f64> {
    let ((reciprocal, shift), zeros) = (*RECIPROCALS.get(places)?, coefficient.leading_zeros());
    // The two truncations lose less than 2, so the exact value lies between `low` and `low + 2`.
    let low = ((u128::from(coefficient.checked_shl(zeros)?) * u128::from(reciprocal)) >> 66) as i64;
    let power_of_two = f64::from_bits(u64::from(1_023 + 66 - shift - zeros) << 52);
    (low as f64 == (low + 2) as f64).then_some(low as f64 * power_of_two)
}

#[cfg(test)]
mod tests {
    use proptest::proptest;

    use super::*;

    /// Returns whether the number was read.
    fn check(text: &str) -> bool {
        let listed = format!("{:7>VECTOR_BYTES$}{text},{:7>VECTOR_BYTES$}", ".1,", ".");
        let listed = listed.as_bytes().first_chunk().unwrap();
        if let Some((value, length)) =
            fearless_simd::dispatch!(fearless_simd::Level::new(), simd => read_listed_double(simd, listed))
        {
            assert_eq!((value.to_bits(), length), (text.parse::<f64>().unwrap().to_bits(), text.len()), "{text}");
        }

        let Some((value, length)) = read_double(format!("{text},\"é\",1.5,123456789012345678]").as_bytes()) else {
            return false;
        };
        assert_eq!((value.to_bits(), length), (text.parse::<f64>().unwrap().to_bits(), text.len()), "{text}");
        true
    }

    #[test]
    fn extreme_coefficients_are_read() {
        for text in ["-0.5", "0.0000000000000000001", "1844674407370955161.5", "1.8446744073709551615"] {
            assert!(check(text), "{text}");
        }
        assert!(!check("1844674407370955161.6") && !check("1.5e3") && !check("15"));
    }

    proptest! {
        #[test]
        fn doubles_are_those_of_the_standard_library(
            text in r"-?(0|[1-9][0-9]{0,19})\.0{0,4}[0-9]{1,19}(e-?[0-9])?",
            value in 0.01..1.0_f64,
            whole in 1_u64 << 52..1 << 53,
        ) {
            check(&text);
            check(&format!("{value:?}"));
            // Halfway between two doubles, and on either side.
            for fraction in ["5", "499", "501", "49", "51"] { check(&format!("{whole}.{fraction}")); }
        }
    }
}
