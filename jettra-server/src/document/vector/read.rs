//! Reads an array of numbers, or a BSON binary vector (subtype 9), as doubles.

use super::MAX_DIMENSIONS;
use crate::document::extended::{StoredBinary, number_text, read_double};
use crate::document::json::skip_value;
use crate::document::value::{Kind, Value};

const VECTOR_SUBTYPE: u8 = 9;
/// The element types of a binary vector, which are its first byte. The second counts the unused bits at its end.
const INT8: u8 = 0x03;
const FLOAT32: u8 = 0x27;
const PACKED_BIT: u8 = 0x10;

/// The type of a vector's components. The numbers of an array count as floats.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ElementType {
    Float,
    Int8,
    Bit,
}

impl ElementType {
    /// The type of a value that [`read`] accepts.
    pub fn of(vector: Value<'_>) -> ElementType {
        let mut bytes = Vec::new();
        if let Some((binary, _)) = StoredBinary::read(vector.bytes()) {
            binary.decode(&mut bytes);
        }

        match bytes[..] {
            [INT8, ..] => ElementType::Int8,
            [PACKED_BIT, ..] => ElementType::Bit,
            _ => ElementType::Float,
        }
    }
}

/// The reason that a value cannot be compared. It is displayed after the name of the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// The value is absent or null.
    Missing,
    NotVector,
    /// The element at this position is not a number within the range of a 32-bit float.
    Element(usize),
    TooLong,
    Length {
        found: usize,
        expected: usize,
    },
    Zero,
}

impl std::fmt::Display for Defect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Defect::Missing | Defect::NotVector => {
                f.write_str("must be a non-empty array of numbers, or a binary vector of float32, int8 or packed bits")
            }
            Defect::Element(n) => {
                write!(f, "has an invalid element at position {n}: use numbers up to 3.4e38, without NaN or infinity")
            }
            Defect::TooLong => write!(f, "has more than {MAX_DIMENSIONS} dimensions"),
            Defect::Length { found, expected } => write!(f, "has {found} dimensions, but the index has {expected}"),
            Defect::Zero => f.write_str("is a zero vector, which has no cosine similarity"),
        }
    }
}

/// Replaces `out` with the components of a vector. Each is zero or within the normal range of a 32-bit float, so no sum
/// of products can overflow or underflow. Smaller magnitudes count as zero.
pub fn read(value: Value<'_>, out: &mut Vec<f64>) -> Result<(), Defect> {
    out.clear();
    match value.kind() {
        Kind::Null => return Err(Defect::Missing),
        Kind::Array => read_array(value, out)?,
        Kind::Binary => read_binary(value, out)?,
        _ => {}
    }
    if out.is_empty() { Err(Defect::NotVector) } else { Ok(()) }
}

#[inline]
fn push(out: &mut Vec<f64>, component: f64) -> Result<(), Defect> {
    if out.len() == MAX_DIMENSIONS {
        return Err(Defect::TooLong);
    }
    if component.is_nan() || component.abs() > f64::from(f32::MAX) {
        return Err(Defect::Element(out.len()));
    }

    out.push(if component.abs() < f64::from(f32::MIN_POSITIVE) { 0.0 } else { component });
    Ok(())
}

fn read_array(array: Value<'_>, out: &mut Vec<f64>) -> Result<(), Defect> {
    let general = |text: &[u8]| {
        let element = array.model().value(&text[..skip_value(text, 0)?]);
        if element.kind() != Kind::Number {
            return None;
        }
        let digits = if element.wrapped_kind().is_some() { number_text(element.bytes()) } else { element.bytes() };
        Some((std::str::from_utf8(digits).ok()?.parse::<f64>().ok()?, element.len()))
    };

    // One byte follows each element: a comma or the closing bracket.
    let mut rest = &array.bytes()[1..];
    while rest.len() > 1 {
        let (component, length) = read_double(rest).or_else(|| general(rest)).ok_or(Defect::Element(out.len()))?;
        push(out, component)?;
        rest = rest.get(length + 1..).unwrap_or_default();
    }
    Ok(())
}

fn read_binary(value: Value<'_>, out: &mut Vec<f64>) -> Result<(), Defect> {
    let binary = StoredBinary::read(value.bytes()).filter(|(binary, _)| binary.subtype == VECTOR_SUBTYPE);
    let (binary, _) = binary.ok_or(Defect::NotVector)?;
    if binary.bytes() > 2 + 4 * MAX_DIMENSIONS {
        return Err(Defect::TooLong);
    }

    let mut bytes = Vec::new();
    binary.decode(&mut bytes);
    match &bytes[..] {
        [FLOAT32, 0, data @ ..] if data.len().is_multiple_of(4) => {
            data.as_chunks().0.iter().try_for_each(|float| push(out, f32::from_le_bytes(*float).into()))
        }
        [INT8, 0, data @ ..] => data.iter().try_for_each(|byte| push(out, byte.cast_signed().into())),
        [PACKED_BIT, padding @ 0..=7, data @ ..] => {
            let bits = (8 * data.len()).saturating_sub(usize::from(*padding));
            (0..bits).try_for_each(|n| push(out, ((data[n / 8] >> (7 - n % 8)) & 1).into()))
        }
        _ => Err(Defect::NotVector),
    }
}
