//! The comments `/* confirm … */`, which accept a finding of the node's checks.
//!
//! The node sees only the text of a query, so those that stand before or after the query are appended to it.

use jettra_client::syntax::{self, Kind, Language};

/// Whether a complete comment is a confirmation.
pub(super) fn is_confirmation(comment: &str) -> bool {
    let first_word = comment.strip_prefix("/*").and_then(|inside| inside.split_whitespace().next());
    first_word.is_some_and(|word| word.eq_ignore_ascii_case("confirm"))
}

/// The confirmations in a text that stands outside a query.
pub(super) fn all_in(text: &str) -> Vec<String> {
    let comments = syntax::tokens(text, Language::JavaScript).filter(|token| token.kind == Kind::Comment);
    comments.filter(|comment| is_confirmation(comment.text)).map(|comment| comment.text.to_owned()).collect()
}

/// The length of the confirmations that `text` starts with. It is 0 if they precede a statement on their line.
pub(super) fn trailing_len(text: &str) -> usize {
    let mut length = 0;
    loop {
        let rest = text[length..].trim_start_matches([' ', '\t']);
        let comment_len = if rest.starts_with("/*") { syntax::comment_len(rest) } else { None };
        let comment = &rest[..comment_len.unwrap_or(0)];
        if !is_confirmation(comment) || comment.contains(syntax::is_line_end) {
            let is_last = rest.is_empty() || rest.starts_with([';', '\n', '\r']) || syntax::starts_comment(rest);
            return if is_last { length } else { 0 };
        }
        length = text.len() - rest.len() + comment.len();
    }
}

/// Appends comments to a query.
pub fn append_comments(query: &mut String, comments: &[impl AsRef<str>]) {
    if comments.is_empty() {
        return;
    }

    let last = syntax::tokens(query, Language::of(query)).last();
    let ends_in_line_comment = last.is_some_and(|token| token.is_blank() && !token.text.starts_with("/*"));
    let mut separator = if ends_in_line_comment { "\n" } else { " " };
    for comment in comments {
        query.extend([separator, comment.as_ref()]);
        separator = " ";
    }
}
