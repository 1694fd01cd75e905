//! Numbers in strings, as `$convert` reads them from [`crate::replay::TEXT_CONVERSIONS`] on.

use dec::{Context, Decimal128, Rounding};

/// Respells a number such as `+007`, `.5` or `5.` as JSON. `None` unless the text is a finite decimal number.
pub(super) fn as_json(text: &str) -> Option<String> {
    let (mantissa, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
    let mantissa = unsigned(mantissa);
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let power = exponent.get(1..).map_or("0", unsigned);

    let has_only_digits = [whole, fraction, power].iter().all(|part| part.bytes().all(|byte| byte.is_ascii_digit()));
    if !has_only_digits || power.is_empty() || (whole.is_empty() && fraction.is_empty()) {
        return None;
    }

    let sign = if text.starts_with('-') { "-" } else { "" };
    let point = if fraction.is_empty() { "" } else { "." };
    Some(format!("{sign}{:0>1}{point}{fraction}{exponent}", whole.trim_start_matches('0')))
}

fn unsigned(text: &str) -> &str {
    text.strip_prefix(['+', '-']).unwrap_or(text)
}

/// A finite number, rounded toward zero to 34 digits as in MongoDB. `None` if it overflows or underflows.
pub(super) fn decimal(text: &str) -> Option<Decimal128> {
    let mut context = Context::<Decimal128>::default();
    context.set_rounding(Rounding::Down);

    let number = context.parse(as_json(text)?).ok()?;
    let status = context.status();
    (!status.overflow() && !status.underflow()).then_some(number)
}

/// A hexadecimal float such as `-0x1.8p3`, with up to 32 digits. MongoDB rejects one that begins with `0x`.
pub(super) fn hexadecimal(text: &str) -> Option<f64> {
    let body = unsigned(text).strip_prefix('0')?.strip_prefix(['x', 'X']).filter(|_| !text.starts_with("0x"))?;
    let (mantissa, exponent) = body.split_once(['p', 'P']).unwrap_or((body, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat();
    if digits.starts_with('+') {
        return None;
    }

    let coefficient = u128::from_str_radix(&digits, 16).ok()?;
    let exponent = exponent.parse::<i32>().ok()?.checked_sub(i32::try_from(4 * fraction.len()).ok()?)?;
    let magnitude = libm::scalbn(coefficient as f64, exponent);
    (coefficient == 0 || magnitude.is_normal()).then_some(if text.starts_with('-') { -magnitude } else { magnitude })
}

/// Whether a finite number other than zero would become infinite or zero as a double.
pub(super) fn exceeds_double(text: &str) -> bool {
    let mantissa = text.split(['e', 'E']).next().unwrap_or(text);
    let is_extreme = text.parse().is_ok_and(|number: f64| number.is_infinite() || number == 0.0);

    is_extreme && mantissa.contains(|c| matches!(c, '1'..='9'))
}
