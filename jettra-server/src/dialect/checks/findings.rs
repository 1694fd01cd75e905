//! The error of a statement that the data contradicts, and the comments that confirm its findings.

use std::collections::BTreeSet;

use jettra_client::syntax::{self, Kind, Language};

use crate::dialect::text::SourcePosition;
use crate::error::Error;

const KEYWORD: &str = "confirm";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::dialect) struct Finding {
    /// The name or the comparison that it is about. It consists only of words of the statement.
    pub subject: String,
    /// The problem and its remedy.
    pub text: String,
    pub place: Option<SourcePosition>,
    /// Whether it counts only if the write selects a document.
    pub needs_selection: bool,
}

/// The subjects of the comments `/* confirm … */` in a statement, without their white space.
#[derive(Debug, Clone, Default)]
pub(in crate::dialect) struct Confirmations(BTreeSet<String>);

impl Finding {
    pub fn new(subject: impl Into<String>, text: impl Into<String>) -> Finding {
        Finding { subject: subject.into(), text: text.into(), place: None, needs_selection: false }
    }

    /// The comment that confirms it. White space keeps a name from ending the comment.
    fn confirmation(&self) -> String {
        format!("/* {KEYWORD} {} */", self.subject.replace("*/", "* /").replace("/*", "/ *"))
    }
}

impl Confirmations {
    pub fn of_statement(text: &str) -> Confirmations {
        if !text.contains("/*") {
            return Confirmations::default();
        }

        let subject = |comment: &str| {
            let words = comment.strip_prefix("/*")?.strip_suffix("*/")?.trim_start();
            let (first, subject) = words.split_once(char::is_whitespace)?;
            first.eq_ignore_ascii_case(KEYWORD).then(|| without_spaces(subject))
        };
        let comments = syntax::tokens(text, Language::Sql).filter(|token| token.kind == Kind::Comment);
        Confirmations(comments.filter_map(|comment| subject(comment.text)).collect())
    }

    /// Most statements confirm nothing, so the subject is computed only on demand.
    pub fn has(&self, subject: impl FnOnce() -> String) -> bool {
        !self.0.is_empty() && self.0.contains(&without_spaces(&subject()))
    }
}

fn without_spaces(text: &str) -> String {
    text.split_whitespace().collect()
}

/// The error of a statement with at least one finding.
pub(super) fn rejection(findings: &[Finding]) -> Error {
    let comments: Vec<String> = findings.iter().map(Finding::confirmation).collect();
    let text = |(finding, comment): (&Finding, &String)| format!("{} (if it is intended, add {comment})", finding.text);
    let texts: Vec<String> = findings.iter().zip(&comments).map(text).collect();

    let error = Error::bad_request(texts.join(". ")).with("warnings", texts).with("confirm", comments);
    match findings.first().and_then(|finding| finding.place) {
        Some(place) => place.named_in(error),
        None => error,
    }
}
