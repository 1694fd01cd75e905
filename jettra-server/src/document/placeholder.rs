//! Text that stands for a missing or failed value of any type.

const PLACEHOLDERS: [&str; 14] =
    ["", "-", "--", "–", "?", "n/a", "n.a.", "na", "nan", "null", "none", "inf", "-inf", "\\n"];

pub(crate) fn is_placeholder(text: &str) -> bool {
    // Spreadsheet errors are capitals after a hash sign in every language: #N/A, #DIV/0!, #WERT!, #NOM?.
    let is_error = |name: &str| {
        matches!(name, "N/A" | "NV")
            || (name.ends_with(['!', '?'])
                && name.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'/' | b'0' | b'!' | b'?')))
    };
    PLACEHOLDERS.iter().any(|word| text.eq_ignore_ascii_case(word)) || text.strip_prefix('#').is_some_and(is_error)
}
