//! Reads doubles of up to 19 digits without an exponent, such as those of embeddings, with one integer division.

const MAX_DIGITS: usize = 19;
const ONES: u64 = u64::from_le_bytes([1; 8]);

static POWERS_OF_FIVE: [u64; MAX_DIGITS + 1] = {
    let (mut powers, mut n) = ([1; MAX_DIGITS + 1], 1);
    while n <= MAX_DIGITS {
        powers[n] = 5 * powers[n - 1];
        n += 1;
    }
    powers
};

/// The double at the start of checked JSON, and its length. It may decline, and does so near the end of the text.
#[inline]
pub(crate) fn read_double(json: &[u8]) -> Option<(f64, usize)> {
    let sign = usize::from(*json.first()? == b'-');
    let (mut point, mut coefficient, mut places) = (sign, 0_u64, 0);
    while let digit @ b'0'..=b'9' = *json.get(point)? {
        coefficient = coefficient.checked_mul(10)?.checked_add((digit - b'0').into())?;
        point += 1;
    }
    let fraction = json[point..].strip_prefix(b".")?;
    loop {
        let (value, count) = leading_digits(*fraction[places..].first_chunk()?);
        coefficient = coefficient.checked_mul(POWERS_OF_FIVE[count] << count)?.checked_add(value)?;
        places += count;
        if count < 8 {
            break;
        }
    }
    if matches!(fraction.get(places), Some(b'e' | b'E')) {
        return None;
    }
    Some((f64::from_bits(quotient(coefficient, places)?.to_bits() | (sign as u64) << 63), point + 1 + places))
}

/// The value and the number of the digits with which `bytes` begin.
#[inline]
fn leading_digits(bytes: [u8; 8]) -> (u64, usize) {
    let word = u64::from_le_bytes(bytes) ^ (ONES * u64::from(b'0'));
    let count = ((word.wrapping_add(ONES * (128 - 10)) | word) & (ONES * 128)).trailing_zeros() / 8;
    let digits = word.unbounded_shl(64 - 8 * count);
    let pairs = (digits.wrapping_mul(10 << 8 | 1) >> 8) & 0x00FF_00FF_00FF_00FF;
    let fours = (pairs.wrapping_mul(100 << 16 | 1) >> 16) & 0x0000_FFFF_0000_FFFF;
    (fours.wrapping_mul(10_000 << 32 | 1) >> 32, count as usize)
}

/// `coefficient / 10^places`, correctly rounded.
#[inline]
fn quotient(coefficient: u64, places: usize) -> Option<f64> {
    let divisor = *POWERS_OF_FIVE.get(places)?;
    // The shift gives the quotient 62 or 63 bits. Its last bit records a remainder, so that it is rounded only once.
    let shift = (divisor.ilog2() + coefficient.leading_zeros()).checked_sub(1)?;
    let dividend = u128::from(coefficient) << shift;
    let bits = (dividend / u128::from(divisor)) as i64 | i64::from(!dividend.is_multiple_of(divisor.into()));
    let power_of_two = f64::from_bits((1_023 - u64::from(shift) - places as u64) << 52);
    Some(bits as f64 * power_of_two)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns whether the number was read.
    fn check(text: &str) -> bool {
        let Some((value, length)) = read_double(format!("{text},\"é\",1.5]").as_bytes()) else { return false };
        assert_eq!((value.to_bits(), length), (text.parse::<f64>().unwrap().to_bits(), text.len()), "{text}");
        true
    }

    #[test]
    fn extreme_coefficients_are_read() {
        for text in ["0.0", "-0.0", "0.0000000000000000001", "1844674407370955161.5", "1.8446744073709551615"] {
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
            assert!(check(&format!("{value:?}")));
            // Halfway between two doubles, and on either side.
            assert!(["5", "499", "501"].iter().all(|fraction| check(&format!("{whole}.{fraction}"))));
        }
    }
}
