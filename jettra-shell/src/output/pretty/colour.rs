//! The colours of a page of results.

use jettra_client::syntax::{self, Kind, Language};

use crate::text::{self, colour};

/// Colours the header of a table, or the values of indented documents. All other control characters become escapes.
pub fn coloured(page: &str) -> String {
    let is_table = page.starts_with('┌');
    let mut out = String::with_capacity(2 * page.len());
    for (number, line) in text::plain_lines(page).lines().enumerate() {
        match number {
            1 if is_table => header(&mut out, line, colour::BOLD),
            2 if is_table => header(&mut out, line, colour::DIM),
            _ if is_table || line.starts_with('(') => out.push_str(line),
            _ => values(&mut out, line),
        }
        out.push('\n');
    }
    out
}

fn header(out: &mut String, line: &str, style: &str) {
    for part in line.split_inclusive(['│', '┆']) {
        let cell = part.trim_end_matches(['│', '┆']);
        colour::push(out, cell, Some(style));
        out.push_str(&part[cell.len()..]);
    }
}

fn values(out: &mut String, line: &str) {
    for token in syntax::tokens(line, Language::JavaScript) {
        let style = match token.kind {
            _ if line[token.end()..].starts_with([':', '(']) => None,
            Kind::Quoted => Some(colour::STRING),
            Kind::Word => Some(colour::NUMBER),
            _ => matches!(token.text, "-" | "+" | ".").then_some(colour::NUMBER),
        };
        colour::push(out, token.text, style);
    }
}
