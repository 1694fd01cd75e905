//! Direct conversions between the most frequent BSON values and their stored form.
//!
//! Each function either declines or agrees exactly with the general code in `typed`, which uses the libraries.

use bson::Decimal128;
use bson::oid::ObjectId;

use crate::document::date::Moment;

const OBJECT_ID: &[u8] = br#"{"$oid":""#;
const DATE: &[u8] = br#"{"$date":""#;
const DECIMAL: &[u8] = br#"{"$numberDecimal":""#;
const LONG: &[u8] = br#"{"$numberLong":""#;
const END: &[u8] = br#""}"#;

/// The longest number, without its sign, that is read here. Its digits fit into 64 bits.
const MAX_NUMBER_BYTES: usize = 19;
/// A double keeps any 15 digits, so they are also its shortest form.
const DOUBLE_DIGITS: usize = 15;
/// With more places than this, a decimal128 may be written with an exponent.
const DECIMAL_PLACES: usize = 6;
const DECIMAL_BIAS: u128 = 6_176;
const DECIMAL_COEFFICIENT_BITS: u32 = 113;

const POWERS_OF_TEN: [f64; DOUBLE_DIGITS + 1] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];
const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";
const ONES: u64 = u64::from_le_bytes([1; 8]);

/// A frequent value of a fixed size.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Common {
    Int(i32),
    Long(i64),
    Double(f64),
    Decimal(Decimal128),
    ObjectId(ObjectId),
    Date(i64),
}

impl Common {
    /// Reads the wrapped value at the start of `json`, if it is in its stored form, and returns its length too.
    #[inline(always)]
    pub fn of_wrapper(json: &[u8]) -> Option<(Common, usize)> {
        let (value, rest) = if let Some(rest) = json.strip_prefix(OBJECT_ID) {
            let (hex, rest) = rest.split_first_chunk()?;
            (Common::ObjectId(object_id(hex)?), rest)
        } else if let Some(rest) = json.strip_prefix(DATE) {
            let (text, rest) = rest.split_first_chunk()?;
            (Common::Date(Moment::parse_canonical(text).map(Moment::ms).filter(|ms| *ms >= 0)?), rest)
        } else if let Some(rest) = json.strip_prefix(DECIMAL) {
            let (number, rest) = Digits::read(rest)?;
            (Common::Decimal(number.decimal()?), rest)
        } else {
            let (number, rest) = Digits::read(json.strip_prefix(LONG)?)?;
            (Common::Long(i32::try_from(number.integer()?).ok()?.into()), rest)
        };
        Some((value, json.len() - rest.strip_prefix(END)?.len()))
    }

    /// Reads a whole value, bare or wrapped, if it is in its stored form.
    #[inline(always)]
    pub fn of(json: &[u8]) -> Option<Common> {
        match json.first()? {
            b'{' => Common::of_wrapper(json).filter(|(_, length)| *length == json.len()).map(|(value, _)| value),
            _ => Common::of_number(json),
        }
    }

    /// Reads a bare number, if it is in its stored form. The result is exact in both value models.
    #[inline(always)]
    pub fn of_number(json: &[u8]) -> Option<Common> {
        if json.len() > MAX_NUMBER_BYTES {
            return None;
        }
        let (number, []) = Digits::read(json)? else { return None };
        number.common()
    }

    /// Like [`Self::of_number`] for a member of a container, with the text after it. Returns its length too.
    #[inline(always)]
    pub fn of_leading_number(json: &[u8]) -> Option<(Common, usize)> {
        let (number, rest @ [b',' | b']' | b'}', ..]) = Digits::read(json)? else { return None };
        Some((number.common()?, json.len() - rest.len()))
    }

    /// Appends the stored form, or returns `None` without writing.
    pub(super) fn write(self, out: &mut Vec<u8>) -> Option<()> {
        match self {
            Common::Int(value) => Digits::of_integer(value.into()).write(out),
            Common::Long(value) if i32::try_from(value).is_err() => Digits::of_integer(value).write(out),
            Common::Long(value) => wrap(out, LONG, |out| Digits::of_integer(value).write(out)),
            Common::Double(_) => return None,
            Common::Decimal(value) => {
                let number = Digits::of_decimal(value)?;
                wrap(out, DECIMAL, |out| number.write(out));
            }
            Common::ObjectId(id) => {
                let hex = id.bytes().map(|byte| [byte >> 4, byte & 15].map(|digit| HEX_DIGITS[usize::from(digit)]));
                wrap(out, OBJECT_ID, |out| out.extend_from_slice(hex.as_flattened()));
            }
            Common::Date(ms) => {
                let moment = Moment::of_ms(ms).filter(|_| ms >= 0)?;
                wrap(out, DATE, |out| out.extend_from_slice(&moment.canonical()));
            }
        }
        Some(())
    }
}

fn wrap(out: &mut Vec<u8>, start: &[u8], write: impl FnOnce(&mut Vec<u8>)) {
    out.extend_from_slice(start);
    write(out);
    out.extend_from_slice(END);
}

#[inline(always)]
fn object_id(hex: &[u8; 24]) -> Option<ObjectId> {
    let mut bytes = [0; 12];
    let mut differences = 0;
    for (out, text) in bytes.as_chunks_mut().0.iter_mut().zip(hex.as_chunks().0) {
        // Only letters have bit 6. The text is valid if writing the values gives it back.
        let word = u64::from_be_bytes(*text);
        let values = ((word & (15 * ONES)) + 9 * (word >> 6 & ONES)) & (15 * ONES);
        let letters = (values + 6 * ONES) >> 4 & ONES;
        differences |= word ^ (values + u64::from(b'0') * ONES + u64::from(b'a' - b'0' - 10) * letters);

        let pairs = (values | values >> 4) & 0x00FF_00FF_00FF_00FF;
        let fours = (pairs | pairs >> 8) & 0x0000_FFFF_0000_FFFF;
        *out = ((fours | fours >> 16) as u32).to_be_bytes();
    }
    (differences == 0).then_some(ObjectId::from_bytes(bytes))
}

/// Extends `number` by the digits from `at` on, and returns their end.
#[inline(always)]
fn append_digits(number: &mut u64, text: &[u8], mut at: usize) -> usize {
    while let Some(digit @ b'0'..=b'9') = text.get(at) {
        *number = number.wrapping_mul(10).wrapping_add(u64::from(digit - b'0'));
        at += 1;
    }
    at
}

/// A short number without an exponent: `coefficient / 10^places`.
#[derive(Clone, Copy)]
pub(crate) struct Digits {
    pub is_negative: bool,
    pub coefficient: u64,
    pub places: usize,
}

impl Digits {
    /// Reads the start of `text` by JSON's grammar, and returns the rest.
    #[inline(always)]
    fn read(text: &[u8]) -> Option<(Digits, &[u8])> {
        let (is_negative, text) = text.strip_prefix(b"-").map_or((false, text), |rest| (true, rest));
        let mut coefficient = 0;
        let point = append_digits(&mut coefficient, text, 0);
        let end = if text.get(point) == Some(&b'.') { append_digits(&mut coefficient, text, point + 1) } else { point };
        let is_valid = (point == 1 || (point > 1 && text[0] != b'0')) && end != point + 1 && end <= MAX_NUMBER_BYTES;
        is_valid.then_some((Digits { is_negative, coefficient, places: end.saturating_sub(point + 1) }, &text[end..]))
    }

    pub fn of_integer(value: i64) -> Digits {
        Digits { is_negative: value < 0, coefficient: value.unsigned_abs(), places: 0 }
    }

    /// The exact sum, with the places that decimal128 gives it. `None` if it needs more than 64 bits.
    pub fn plus(self, other: Digits) -> Option<Digits> {
        debug_assert!(self.places.max(other.places) <= DECIMAL_PLACES);
        let places = self.places.max(other.places);
        let scaled = |number: Digits| {
            let factor = 10_i64.pow((places - number.places) as u32);
            i128::from(number.coefficient) * i128::from(if number.is_negative { -factor } else { factor })
        };

        let sum = scaled(self) + scaled(other);
        let is_negative = sum < 0 || (self.is_negative && other.is_negative);
        Some(Digits { is_negative, coefficient: sum.unsigned_abs().try_into().ok()?, places })
    }

    /// The bits of NaN and infinity read as an exponent above the bias.
    pub fn of_decimal(value: Decimal128) -> Option<Digits> {
        let bits = u128::from_le_bytes(value.bytes());
        let places = DECIMAL_BIAS.checked_sub(bits << 1 >> (DECIMAL_COEFFICIENT_BITS + 1))? as usize;
        let coefficient = (bits % (1 << DECIMAL_COEFFICIENT_BITS)).try_into().ok()?;
        (places <= DECIMAL_PLACES).then_some(Digits { is_negative: bits >> 127 == 1, coefficient, places })
    }

    #[inline(always)]
    fn common(self) -> Option<Common> {
        match self.integer() {
            Some(integer) => Some(i32::try_from(integer).map_or(Common::Long(integer), Common::Int)),
            None => self.double().map(Common::Double),
        }
    }

    #[inline]
    fn integer(self) -> Option<i64> {
        let value = i64::try_from(self.coefficient).ok()? * if self.is_negative { -1 } else { 1 };
        (self.places == 0 && self.is_negative == (value < 0)).then_some(value)
    }

    /// Both operands of the division are exact, so IEEE 754 rounds it correctly on every platform.
    #[inline]
    fn double(self) -> Option<f64> {
        let value = self.coefficient.cast_signed() as f64 / POWERS_OF_TEN.get(self.places)?;
        // Smaller numbers are stored with an exponent.
        let is_shortest =
            self.places == 1 || (self.places > 1 && !self.coefficient.is_multiple_of(10) && value >= 1e-4);
        let is_exact = self.coefficient < 10_u64.pow(DOUBLE_DIGITS as u32);
        (is_shortest && is_exact).then_some(if self.is_negative { -value } else { value })
    }

    #[inline]
    pub fn decimal(self) -> Option<Decimal128> {
        let exponent = (DECIMAL_BIAS - self.places as u128) << DECIMAL_COEFFICIENT_BITS;
        let bits = u128::from(self.is_negative) << 127 | exponent | u128::from(self.coefficient);
        (self.places <= DECIMAL_PLACES).then(|| Decimal128::from_bytes(bits.to_le_bytes()))
    }

    fn write(self, out: &mut Vec<u8>) {
        // Room for 20 digits, the point and the sign.
        let mut text = [b'-'; 22];
        let (mut start, mut rest, mut count) = (text.len(), self.coefficient, 0);
        while rest > 0 || count <= self.places {
            start -= 1;
            text[start] = b'0' + (rest % 10) as u8;
            (rest, count) = (rest / 10, count + 1);
            if count == self.places {
                start -= 1;
                text[start] = b'.';
            }
        }
        out.extend_from_slice(&text[start - usize::from(self.is_negative)..]);
    }
}
