//! Word boundaries, case and diacritics.

use std::borrow::Cow;

use icu_properties::CodePointSetData;
use icu_properties::props::{
    BinaryProperty, ChangesWhenLowercased, Dash, Diacritic, PatternSyntax, QuotationMark, TerminalPunctuation,
    WhiteSpace,
};
use unicode_normalization::UnicodeNormalization;

use crate::document::unicode;

/// The differences between words that a search respects. An index ignores both.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sensitivity {
    pub case: bool,
    pub diacritics: bool,
}

fn has<P: BinaryProperty>(c: char) -> bool {
    CodePointSetData::new::<P>().contains(c)
}

pub fn is_delimiter(c: char) -> bool {
    match c {
        '_' => false,
        // The last three have Unicode's deprecated property Hyphen.
        '\t'..='\r' | ' ' | '\u{AD}' | '\u{30FB}' | '\u{FF65}' => true,
        _ if c.is_ascii() => c.is_ascii_punctuation(),
        _ => {
            has::<PatternSyntax>(c)
                || has::<WhiteSpace>(c)
                || has::<TerminalPunctuation>(c)
                || has::<Dash>(c)
                || has::<QuotationMark>(c)
        }
    }
}

pub fn fold_case(text: &str, is_turkish: bool) -> String {
    if text.is_ascii() && !is_turkish {
        return text.to_ascii_lowercase();
    }
    let fold = |c: char| match c {
        'I' if is_turkish => 'ı',
        'İ' if !is_turkish => c,
        'ς' => 'σ',
        'µ' => 'μ',
        'ſ' => 's',
        // Existing indexes fold only these ranges.
        ..'\u{A7B0}' | 'Ａ'..='Ｚ' if has::<ChangesWhenLowercased>(c) => unicode::simple_lowercase(c),
        _ => c,
    };
    text.chars().map(fold).collect()
}

pub fn without_diacritics(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.is_ascii() {
        return text;
    }
    let base = |c: char| std::iter::once(c).nfd().filter(|part| part.is_ascii() || !has::<Diacritic>(*part)).nfc();
    text.chars().flat_map(base).collect()
}
