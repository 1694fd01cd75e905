//! The styles that input and results share, as parameters of the terminal's SGR sequence.

pub const BOLD: &str = "1";
pub const DIM: &str = "2";
pub const STRING: &str = "32";
pub const NUMBER: &str = "33";

/// Appends a text, in a style if there is one.
pub fn push(out: &mut String, text: &str, style: Option<&str>) {
    match style.filter(|_| !text.is_empty()) {
        Some(style) => out.extend(["\x1b[", style, "m", text, "\x1b[0m"]),
        None => out.push_str(text),
    }
}
