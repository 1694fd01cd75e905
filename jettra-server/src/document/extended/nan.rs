//! The decimal NaNs that have a sign or that signal, for which Extended JSON has no text.
//!
//! Every release reads the forms below as NaN. Below [`crate::replay::SIGNED_NAN`], `apply` rewrites them as `NaN`
//! wherever it normalizes text.

/// The most significant byte of each value, without its payload, and the stored form.
const FORMS: [(u8, &[u8]); 3] =
    [(0xFC, NEGATIVE), (0x7E, br#"{"$numberDecimal":"sNaN"}"#), (0xFE, br#"{"$numberDecimal":"-sNaN"}"#)];

/// The stored form of the quiet NaN with a sign.
pub const NEGATIVE: &[u8] = br#"{"$numberDecimal":"-NaN"}"#;

/// The stored form of a value, if it is such a NaN.
pub fn special_form(value: bson::Decimal128) -> Option<&'static [u8]> {
    let [.., top] = value.bytes();
    FORMS.iter().find(|(bits, _)| *bits == top & !1).map(|(_, form)| *form)
}

/// Whether a value is the stored form of such a NaN.
pub fn is_special(json: &[u8]) -> bool {
    FORMS.iter().any(|(_, form)| *form == json)
}
